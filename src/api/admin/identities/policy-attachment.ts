/**
 * Admin API: canned policies, and the users and groups to which they are attached. Source: docs/reference/admin.md
 * §3.3.
 */
import { isDn, normalDn } from "#base/core/formats/dn.ts";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { type JsonObject, policyNames } from "#domain/iam/documents.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import type { IamState, MappingKind } from "#domain/iam/iam-state.ts";
import {
  attachedTo,
  changeAttached,
  type PolicyHolder,
  policyDocument,
  putPolicy,
  removePolicy,
  setAttached,
} from "#domain/iam/policies.ts";
import { POLICY_BYTES_MAX } from "#domain/iam/policy/policy.ts";
import { addRevision, removeRevisions } from "#domain/iam/policy-history.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply, textField, textsField } from "../call.ts";
import { AdminError } from "../errors.ts";
import { jsonObjectOf } from "../long-json.ts";
import { requireRightsInDocument, requireRightsInPolicies } from "../rights.ts";

export async function addCannedPolicy(call: AdminCall): Promise<AdminReply> {
  const document = policyDocument(await call.body(POLICY_BYTES_MAX));
  await storePolicy(call, call.parameter("name"), document);
  return emptyReply();
}

/** Stores a policy if the caller has its permissions, and those of the policy that it replaces. */
export async function storePolicy(call: AdminCall, name: string, document: JsonObject): Promise<void> {
  const replaced = await call.change(async (change) => {
    call.requireNotDenied("CreatePolicy");
    requireRightsInDocument(call, document);
    requireRightsInPolicies(call, [name]);

    const before = change.state.policies.get(name)?.document;
    await putPolicy(change, name, document);
    return before;
  });
  if (replaced === undefined || Bun.deepEquals(replaced, document)) return;

  const revision = { document: replaced, replacedMs: call.node.clock.nowMs(), replacedBy: call.ownUser };
  await changeHistory(call, (documents) => addRevision(documents, name, revision));
}

/**
 * Updates a policy's history, and only logs a failure. The policy has been changed already, so a failure here must not
 * be reported as a failure of that change.
 */
async function changeHistory(
  { context }: AdminCall,
  work: (documents: ConfigDocuments) => Promise<void>,
): Promise<void> {
  try {
    await work(context.iam.options.documents);
  } catch (error) {
    context.node.log.debug("policy history not saved", { message: messageOf(error) });
  }
}

export function infoCannedPolicy(call: AdminCall): Promise<AdminReply<"GET info-canned-policy">> {
  const name = call.parameter("name");
  const policy = call.context.iam.state.policies.get(name);
  if (policy === undefined) throw new IamError("NoSuchPolicy", "The canned policy does not exist.");

  const TEXT = "text/plain; charset=utf-8";
  if (call.optional("v") !== "2") return Promise.resolve(jsonReply(policy.document, TEXT));

  const info = {
    PolicyName: name,
    Policy: policy.document,
    CreateDate: formatRfc3339(policy.createdNs),
    UpdateDate: formatRfc3339(policy.updatedNs),
  };
  return Promise.resolve(jsonReply(info, TEXT));
}

export async function listCannedPolicies(call: AdminCall): Promise<AdminReply<"GET list-canned-policies">> {
  const body = await jsonObjectOf(call, call.context.iam.state.policies, ({ document }) => document);
  return { status: 200, headers: [["Content-Type", "application/json"]], body };
}

export async function removeCannedPolicy(call: AdminCall): Promise<AdminReply> {
  const name = call.parameter("name");
  await call.change(async (change) => {
    requireRightsInPolicies(call, [name]);
    await removePolicy(change, name);
  });

  await changeHistory(call, (documents) => removeRevisions(documents, name));
  return emptyReply();
}

/** A user or group as a request names it. */
interface NamedHolder {
  readonly kind: "user" | "group";
  readonly name: string;
}

/**
 * Returns whether a user or group belongs to the LDAP server. If LDAP is configured, an unknown user is taken for one
 * of LDAP, and so is an unknown group with a DN.
 */
function isOfLdap({ context }: AdminCall, { kind, name }: NamedHolder): boolean {
  if (context.providers.ldap === null) return false;

  const { groups, identities } = context.iam.state;
  return kind === "group" ? isDn(name) && !groups.has(name) : !identities.user.has(name);
}

export async function setUserOrGroupPolicy(call: AdminCall): Promise<AdminReply> {
  const kind = call.optional("isGroup") === "true" ? "group" : "user";
  const named = { kind, name: call.parameter("userOrGroup") } as const;
  const policies = policyNames(call.optional("policyName"));

  requireRightToAttach(call); // before the LDAP server is queried
  const how = policies.length === 0 ? "detach" : "attach";
  const target = isOfLdap(call, named) ? await ldapTarget(call, named, how) : named;

  await call.change(async (change) => {
    requireRightToAttach(call);
    requireRightsInPolicies(call, [...policies, ...attachedTo(change.state, target)]);
    await setAttached(change, target, policies);
  });
  return emptyReply();
}

/** Checks that the caller may attach policies. The two actions are synonyms: either can allow, and either can deny. */
function requireRightToAttach(call: AdminCall): void {
  if (!call.may("UpdatePolicyAssociation")) call.requireNow("AttachUserOrGroupPolicy");
  requireAttachingNotDenied(call);
}

export function requireAttachingNotDenied(call: AdminCall): void {
  for (const action of ["UpdatePolicyAssociation", "AttachUserOrGroupPolicy"]) call.requireNotDenied(action);
}

/**
 * Returns the handler that attaches or detaches policies. `whose` selects users and groups of the deployment, or those
 * of the LDAP server.
 */
export function changePolicies(
  how: "attach" | "detach",
  whose: "builtin" | "ldap",
): (call: AdminCall) => Promise<AdminReply> {
  return async (call) => await change(call, how, whose);
}

async function change(call: AdminCall, how: "attach" | "detach", whose: "builtin" | "ldap"): Promise<AdminReply> {
  requireRightToAttach(call);
  const body = await call.openedJson();
  requireRightToAttach(call); // before the LDAP server is queried

  const user = textField(body, "user");
  const group = textField(body, "group");
  const policies = textsField(body, "policies");
  if ((user === "") === (group === "") || policies.length === 0) {
    throw new AdminError("InvalidRequest", "Policies, and either a user or a group, must be given.");
  }

  const named: NamedHolder = group === "" ? { kind: "user", name: user } : { kind: "group", name: group };
  const target = whose === "ldap" ? await ldapTarget(call, named, how) : named;

  const changed = await call.change(async (writer) => {
    requireRightToAttach(call);
    requireRightsInPolicies(call, policies);
    return await changeAttached(writer, target, [...new Set(policies)], how);
  });

  const updatedAt = formatRfc3339(call.node.clock.nowNs());
  return await call.sealed({ [how === "attach" ? "policiesAttached" : "policiesDetached"]: changed, updatedAt });
}

/**
 * Finds a group by DN, or a user by DN or login name. Only the directory knows the case of a DN's values, under which
 * a sign-in looks for policies. What it no longer has can still lose its policies.
 */
async function ldapTarget(
  call: AdminCall,
  { kind, name }: NamedHolder,
  how: "attach" | "detach",
): Promise<PolicyHolder> {
  const { ldap } = call.context.providers;
  if (ldap === null) throw new AdminError("XMinioLDAPNotEnabled", "LDAP is not configured.");

  const given: PolicyHolder = { kind: kind === "group" ? "ldap-group" : "sts", name: normalDn(name) };
  if (how === "detach" && attachedTo(call.context.iam.state, given).length > 0) return given;

  const dn = kind === "group" || isDn(name) ? await ldap.locate(kind, name) : (await ldap.find(name))?.dn;
  if (typeof dn === "string") return { ...given, name: normalDn(dn) };
  if (how === "detach" && isDn(name)) return given;
  throw new IamError(kind === "group" ? "NoSuchGroup" : "NoSuchUser", `The LDAP server has no such ${kind}.`);
}

// ---- policy entities

export async function policyEntities(call: AdminCall): Promise<AdminReply<"GET idp/builtin/policy-entities">> {
  for (const action of ["ListGroups", "ListUsers", "ListUserPolicies"]) call.requireNow(action);

  const users = call.all("user");
  const groups = call.all("group");
  const policies = call.all("policy");
  const wantsAll = users.length + groups.length + policies.length === 0;

  const { state } = call.context.iam;
  const userMappings = users.sort().flatMap((user) => ofUser(state, user));
  return await call.sealed({
    timestamp: formatRfc3339(call.node.clock.nowNs()),
    userMappings: unlessEmpty(userMappings),
    groupMappings: unlessEmpty(ofGroups(state, groups.sort())),
    policyMappings: policies.length > 0 || wantsAll ? unlessEmpty(await ofPolicies(call, policies)) : undefined,
  });
}

function unlessEmpty<T>(entries: readonly T[]): readonly T[] | undefined {
  return entries.length === 0 ? undefined : entries;
}

function policiesOf(state: IamState, user: string): string[] {
  return [...new Set([...state.mapped("user", user), ...state.mapped("sts", user)])].sort();
}

function ofUser(state: IamState, user: string) {
  const policies = policiesOf(state, user);
  const memberOf = ofGroups(state, state.groupsOf(user));
  if (policies.length === 0 && memberOf.length === 0) return [];

  return [{ user, policies: policies.length === 0 ? null : policies, memberOfMappings: unlessEmpty(memberOf) }];
}

function ofGroups(state: IamState, groups: readonly string[]) {
  return groups.flatMap((group) => {
    const policies = [...state.mapped("group", group)].sort();
    return policies.length === 0 ? [] : [{ group, policies }];
  });
}

/** Returns the holders of the wanted policies, or of all policies if none is named. */
async function ofPolicies(call: AdminCall, wanted: readonly string[]) {
  const { state } = call.context.iam;
  const pace = new Pace(call.node.clock);
  const found = [];
  for (const policy of [...new Set(wanted.length > 0 ? wanted : state.attachedPolicies())].sort()) {
    await pace.pause();
    const names = (...kinds: MappingKind[]): readonly string[] | null => {
      const holders = new Set(kinds.flatMap((kind) => [...state.holdersOf(kind, policy)]));
      return holders.size === 0 ? null : [...holders].sort();
    };

    const users = names("user", "sts");
    const groups = names("group");
    if (users !== null || groups !== null) found.push({ policy, users, groups });
  }
  return found;
}
