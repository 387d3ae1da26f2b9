/** The commands `admin policy …`. */
import { UsageError } from "#app/config/usage-error.ts";
import type { Names } from "#base/responses/identities.ts";
import { AdminApi } from "../admin-api.ts";
import type { Call, Fields } from "../call.ts";
import { unless } from "../connection.ts";

/** Who keeps the users: the server, or a directory. */
export type Provider = "builtin" | "ldap";

export async function create(call: Call): Promise<void> {
  const name = call.operand(1);
  const document = Buffer.from(await call.document(call.operand(2)));
  await new AdminApi(call).send("PUT", "add-canned-policy", { name }, document);

  await call.say(`Created policy \`${name}\` successfully.`, fieldsOf(name));
}

export async function list(call: Call): Promise<void> {
  const policies = await new AdminApi(call).get("list-canned-policies");
  for (const name of Object.keys(policies).sort()) await call.say(name, fieldsOf(name));
}

export async function info(call: Call): Promise<void> {
  const name = call.operand(1);
  const policyInfo = await new AdminApi(call).get("info-canned-policy", { name, v: "2" });
  await call.say(JSON.stringify(policyInfo), fieldsOf(name, policyInfo));
}

export async function remove(call: Call): Promise<void> {
  const name = call.operand(1);
  await new AdminApi(call).send("DELETE", "remove-canned-policy", { name });
  await call.say(`Removed policy \`${name}\` successfully.`, fieldsOf(name));
}

function fieldsOf(policy: string, policyInfo: Fields = { PolicyName: "", Policy: null }): Fields {
  return { policy, policyInfo, isGroup: false };
}

export async function attach(call: Call, provider: Provider = "builtin"): Promise<void> {
  const { policies, holder, text } = await change(call, "attach", provider);
  await call.say([`Attached Policies: [${policies.join(" ")}]`, `To ${text}`], {
    policiesAttached: policies,
    ...holder,
  });
}

export async function detach(call: Call, provider: Provider = "builtin"): Promise<void> {
  const { policies, holder, text } = await change(call, "detach", provider);
  const lines = [`Detached Policies: [${policies.join(" ")}]`, `From ${text}`];
  await call.say(lines, { policiesDetached: policies, ...holder });
}

/** Attaches or detaches policies. A change that is in effect already succeeds, so that a script can run again. */
async function change(call: Call, verb: "attach" | "detach", provider: Provider) {
  const holder = { user: call.text("user"), group: call.text("group") };
  if (call.texts("user").length + call.texts("group").length !== 1) throw new UsageError("give one --user or --group");

  const policies = call.operands.slice(1);
  const request = new AdminApi(call).sendSealed("POST", `idp/${provider}/policy/${verb}`, {}, { policies, ...holder });
  await unless("XMinioAdminPolicyChangeAlreadyApplied", request);

  return { policies, holder, text: holder.user === undefined ? `Group: ${holder.group}` : `User: ${holder.user}` };
}

export async function replace(call: Call): Promise<void> {
  const policyName = call.operand(1);
  const [, kind, userOrGroup] = /^(user|group)=(.+)$/s.exec(call.operand(2)) ?? [];
  if (userOrGroup === undefined) throw new UsageError("the last operand is user=NAME or group=NAME");

  const isGroup = kind === "group";
  await new AdminApi(call).send("PUT", "set-user-or-group-policy", { policyName, userOrGroup, isGroup: `${isGroup}` });
  await call.say(`The ${kind} \`${userOrGroup}\` has \`${policyName}\`.`, { policy: policyName, userOrGroup, isGroup });
}

export async function entities(call: Call): Promise<void> {
  const flags = ["user", "group", "policy"] as const;
  if (flags.some((flag) => call.texts(flag).length > 1)) throw new UsageError("give each flag once");

  const query = Object.fromEntries(flags.map((flag) => [flag, call.text(flag)]));
  const result = await new AdminApi(call).getSealed("idp/builtin/policy-entities", query);

  const { userMappings = [], groupMappings = [], policyMappings = [] } = result;
  const text = (names: Names): string => names?.join(", ") || "none";
  const lines = [
    ...userMappings.map(({ user, policies }) => `User ${user}: ${text(policies)}`),
    ...groupMappings.map(({ group, policies }) => `Group ${group}: ${text(policies)}`),
    ...policyMappings.map(
      ({ policy, users, groups }) => `Policy ${policy}: users ${text(users)}; groups ${text(groups)}`,
    ),
  ];
  await call.say(lines, { result });
}
