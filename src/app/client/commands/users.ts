/** The commands `admin user …` and `admin group …`. */
import type { UserInfo } from "#base/responses/identities.ts";
import { AdminApi } from "../admin-api.ts";
import type { Call, Fields } from "../call.ts";
import { keysOf } from "./alias.ts";

type Status = "enabled" | "disabled";

export async function addUser(call: Call): Promise<void> {
  const [accessKey = "", secretKey = ""] = await keysOf(call, call.operands.slice(1));
  await new AdminApi(call).sendSealed("PUT", "add-user", { accessKey }, { secretKey, status: "enabled" });

  await call.say(`Added user \`${accessKey}\` successfully.`, { accessKey, secretKey, userStatus: "enabled" });
}

export async function listUsers(call: Call): Promise<void> {
  const api = new AdminApi(call);
  const users = await api.getSealed("list-users");

  for (const [name, user] of Object.entries(users)) {
    const line = `${user.status.padEnd(9)}  ${name.padEnd(20)}  ${(user.policyName ?? "").padEnd(20)}`;
    await call.say(line, call.has("json") ? await fieldsOf(api, name, user) : {});
  }
}

export async function userInfo(call: Call): Promise<void> {
  const api = new AdminApi(call);
  const accessKey = call.operand(1);
  const user = await api.get("user-info", { accessKey });

  const { status, policyName = "", memberOf = [] } = user;
  const lines = [`AccessKey: ${accessKey}`, `Status: ${status}`, `PolicyName: ${policyName}`];
  const fields = call.has("json") ? await fieldsOf(api, accessKey, user) : {};
  await call.say([...lines, `MemberOf: [${memberOf.join(" ")}]`], fields);
}

async function fieldsOf(api: AdminApi, accessKey: string, user: UserInfo): Promise<Fields> {
  const groups: Fields[] = [];
  for (const name of user.memberOf ?? []) {
    const { policy } = await api.get("group", { group: name });
    groups.push({ name, policies: policy === "" ? undefined : policy.split(",") });
  }

  const memberOf = groups.length > 0 ? groups : undefined;
  return { accessKey, policyName: user.policyName || undefined, userStatus: user.status, memberOf };
}

export async function setUser(call: Call, status: Status): Promise<void> {
  const accessKey = call.operand(1);
  await new AdminApi(call).send("PUT", "set-user-status", { accessKey, status });
  await call.say(`The user \`${accessKey}\` is ${status}.`, { accessKey });
}

export async function removeUser(call: Call): Promise<void> {
  const accessKey = call.operand(1);
  await new AdminApi(call).send("DELETE", "remove-user", { accessKey });
  await call.say(`Removed user \`${accessKey}\` successfully.`, { accessKey });
}

export async function addMembers(call: Call): Promise<void> {
  const fields = await changeMembers(call, false);
  await call.say(`Added ${call.operands.slice(2).join(", ")} to the group \`${fields.groupName}\`.`, fields);
}

export async function removeMembers(call: Call): Promise<void> {
  const fields = await changeMembers(call, true);
  const members = fields.members === undefined ? "" : `${fields.members.join(", ")} from `;
  await call.say(`Removed ${members}the group \`${fields.groupName}\`.`, fields);
}

async function changeMembers(call: Call, isRemove: boolean) {
  const [, group = "", ...members] = call.operands;
  const body = Buffer.from(JSON.stringify({ group, members, isRemove }));
  await new AdminApi(call).send("PUT", "update-group-members", {}, body);

  return { groupName: group, members: members.length > 0 ? members : undefined };
}

export async function listGroups(call: Call): Promise<void> {
  const groups = await new AdminApi(call).get("groups");
  await call.say(groups, { groups });
}

export async function groupInfo(call: Call): Promise<void> {
  const groupName = call.operand(1);
  const { status, policy, members } = await new AdminApi(call).get("group", { group: groupName });

  const lines = [
    `Group: ${groupName}`,
    `Status: ${status}`,
    `Policy: ${policy}`,
    `Members: ${members?.join(",") ?? ""}`,
  ];
  await call.say(lines, { groupName, members, groupStatus: status, groupPolicy: policy });
}

export async function setGroup(call: Call, status: Status): Promise<void> {
  const groupName = call.operand(1);
  await new AdminApi(call).send("PUT", "set-group-status", { group: groupName, status });
  await call.say(`The group \`${groupName}\` is ${status}.`, { groupName, groupStatus: status });
}
