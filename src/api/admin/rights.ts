/**
 * Prevents privilege escalation: determines the permissions that an admin operation would grant or revoke, and checks
 * that the caller has them (`iam/grants.ts`). Every operation that changes users, keys, groups or policies calls these
 * functions inside its change, so that they see the state being changed.
 */

import { Pace } from "#base/core/pace.ts";
import { CANNED_POLICIES, CONSOLE_ADMIN } from "#domain/iam/canned-policies.ts";
import { claimsOf, type JsonObject, policyNames, type StoredIdentity } from "#domain/iam/documents.ts";
import { isOfCaller, mayGrant, type Right } from "#domain/iam/grants.ts";
import { ACCOUNT_NUMBER } from "#domain/iam/policy/account.ts";
import { Budget } from "#domain/iam/policy/budget.ts";
import { parsePolicy, type Statement } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { canonicalIdOf } from "#domain/iam/principal.ts";
import type { AdminCall } from "./call.ts";
import { AdminError } from "./errors.ts";

/** All permissions that policies can give. */
const ALL = parsePolicy(JSON.stringify(CANNED_POLICIES.get(CONSOLE_ADMIN))).statements;

function requireRight(call: AdminCall, right: Right): void {
  if (!mayGrant(call.principal, right)) {
    throw new AdminError("AccessDenied", "Access Denied: this needs permissions that the caller does not have.");
  }
}

/** Checks that the caller has every permission. Throws AccessDenied otherwise. */
export function requireEverything(call: AdminCall): void {
  requireRight(call, ALL);
}

/**
 * Requires the permissions in a policy document. Throws AccessDenied if the caller lacks any, and PolicyError if the
 * document is invalid.
 */
export function requireRightsInDocument(call: AdminCall, document: JsonObject): void {
  requireRight(call, parsePolicy(JSON.stringify(document)).statements);
}

/**
 * Requires the permissions in the named policies. Names without a policy are skipped. Throws AccessDenied if the caller
 * lacks a permission.
 */
export function requireRightsInPolicies(call: AdminCall, names: readonly string[]): void {
  const policies = call.context.iam.known.policiesNamed([...new Set(names)]);
  const statements = policies.flatMap((policy) => policy.statements);
  requireRight(call, statements);
}

export interface Holder {
  /** A user of the deployment or of a provider, or root. */
  readonly user: string;
  /** Groups that the provider names. */
  readonly groups?: readonly string[];
  /** Claims of the token of the holder's key. */
  readonly claims?: JsonObject;
}

/** Returns the holder to whom a key belongs. */
export function holderOf(key: StoredIdentity): Holder {
  return { user: key.parentUser, groups: key.groups, claims: claimsOf(key) };
}

/**
 * Requires all permissions of a holder, including those that a disabled holder would have. Throws AccessDenied if the
 * caller lacks any.
 */
export function requireRightsOf(call: AdminCall, { user, groups = [], claims = {} }: Holder): void {
  const { iam } = call.context;
  if (user === iam.options.root.accessKey) requireRight(call, "root");
  else requireRightsInPolicies(call, iam.known.namesHeldBy(user, groups, claims));
}

/**
 * Requires the permissions in which keys of the caller's own user may exceed the caller. That happens only with OpenID,
 * where each role and each token gives its own policies. Throws AccessDenied if the caller lacks a permission.
 */
export function requireRightsInOwnKeys(call: AdminCall, keys: readonly StoredIdentity[]): void {
  if (!call.principal.claims.has("jwt:sub")) return;

  const { known } = call.context.iam;
  const own = call.principal.policies;
  const namesOf = (key: StoredIdentity): string =>
    (known.effectiveNames(key.parentUser, key.groups, claimsOf(key)) ?? []).join(",");

  for (const names of new Set(keys.map(namesOf))) {
    const theirs = known.policiesNamed(policyNames(names));
    const given = theirs.filter((policy) => !own.includes(policy)).flatMap(({ statements }) => statements);
    const lacked = own.filter((policy) => !theirs.includes(policy)).flatMap(({ statements }) => statements);
    requireRight(call, [...given, ...lacked.filter(({ effect }) => effect === "Deny")]);
  }
}

/**
 * Requires all permissions of a holder, and those that bucket policies give to it by name. For operations after which
 * the caller can act as the holder, because it knows the secret key.
 */
export function requireRightsToActAs(call: AdminCall, holder: Holder, granted: BucketStatements): void {
  requireRightsOf(call, holder);

  const { user, groups = [] } = holder;
  const { state } = call.context.iam;
  const id = canonicalIdOf(user);
  const names = new Set([
    user,
    id,
    `CanonicalUser:${id}`,
    `arn:aws:iam:::user/${user}`,
    `arn:aws:iam::${ACCOUNT_NUMBER}:user/${user}`,
    `arn:aws:iam:::user/${id}`,
    `arn:aws:iam::${id}:user/${user}`,
    `arn:aws:iam::${id}:root`,
  ]);

  const requester = { user, groups: [...state.groupsOf(user), ...groups] };
  // A resource such as `b/${aws:username}/*` gives a user that does not exist yet no access to existing data.
  const isKnown = state.identities.user.has(user);
  const isGivenToUser = (statement: Statement): boolean =>
    statement.principals?.list.some((name) => names.has(name)) === true ||
    isChosenByCondition(statement, requester) ||
    (isKnown && statement.resources?.list.some(({ variables }) => variables.some(isOfCaller)) === true);
  requireGivenByBuckets(call, granted, isGivenToUser);
}

/**
 * The statements of each bucket policy. Null if they were not read: a check that needs them then requires all
 * permissions.
 */
export type BucketStatements = readonly (readonly Statement[])[] | null;

/**
 * Reads the policies of all buckets. That takes long with many, so it is done before the change that needs them. Throws
 * if the settings of a bucket cannot be read.
 */
export async function bucketStatements(call: AdminCall): Promise<BucketStatements> {
  if (mayGrant(call.principal, ALL)) return null;

  const pace = new Pace(call.node.clock);
  const found: (readonly Statement[])[] = [];
  for await (const { name } of call.node.objects.buckets.list()) {
    // Throws if the settings cannot be read: an unknown policy may give anything.
    const metadata = (await call.node.objects.buckets.get(name))?.metadata;
    if (metadata === undefined) continue;

    const document = metadata.own.get("ownPolicy") ?? metadata.documents.policy;
    if (document.length > 0) found.push(statementsOf(document));
    await pace.pause();
  }
  return found;
}

/** Requires the permissions in those statements of all bucket policies for which `isSelected` is true. */
function requireGivenByBuckets(
  call: AdminCall,
  granted: BucketStatements,
  isSelected: (statement: Statement) => boolean,
): void {
  if (granted === null) requireEverything(call);

  for (const statements of granted ?? []) {
    const selected = statements.filter(isSelected);
    if (selected.length > 0) requireRight(call, selected);
  }
}

/**
 * Whether a statement selects this user through conditions on the caller's identity. A condition that also depends on
 * anything else, or that costs too much, is assumed to hold.
 */
function isChosenByCondition(
  { conditions }: Statement,
  { user, groups }: { readonly user: string; readonly groups: readonly string[] },
): boolean {
  const known = new Map<string, readonly string[]>([
    ["aws:username", [user]],
    ["aws:userid", [user]],
    ["aws:principalarn", [`arn:aws:iam::${ACCOUNT_NUMBER}:user/${user}`]],
    ["aws:groups", groups],
  ]);

  const choosing = conditions.filter(({ needs }) => needs.some(isOfCaller));
  const budget = new Budget();
  const holdsAll = (): boolean =>
    choosing.every((one) => one.needs.some((key) => !known.has(key)) || one.holds(known, budget));
  return choosing.length > 0 && budget.run(holdsAll, true);
}

/** Returns the statements of a bucket policy. A policy that cannot be parsed grants nothing. */
function statementsOf(document: Uint8Array): readonly Statement[] {
  try {
    return parsePolicy(document, "resource").statements;
  } catch (error) {
    if (error instanceof PolicyError) return [];
    throw error;
  }
}

/**
 * Requires the permissions to remove a holder's key. Root's keys can be removed by callers who have all permissions
 * that policies can give.
 */
export function requireRightsToRemoveKeysOf(call: AdminCall, holder: Holder): void {
  if (holder.user === call.context.iam.options.root.accessKey) requireEverything(call);
  else requireRightsOf(call, holder);
}

/** Requires the permissions of another user, and those that its sessions have by their groups, roles and tokens. */
export function requireRightsToRevoke(call: AdminCall, user: string, sessions: readonly StoredIdentity[]): void {
  requireRightsToRemoveKeysOf(call, { user });
  if (mayGrant(call.principal, ALL)) return;

  const { known } = call.context.iam;
  const groups = [...new Set(sessions.flatMap((session) => session.groups))];
  const ofTokens = sessions.flatMap((session) => known.namesHeldBy(user, [], claimsOf(session)));
  requireRightsInPolicies(call, [...known.namesHeldBy(user, groups, {}), ...ofTokens]);
}

/**
 * Requires the permissions of a group, those that bucket policies give to it, and all permissions of the members who
 * join or leave it. Throws AccessDenied if the caller lacks any.
 */
export function requireGroupRights(
  call: AdminCall,
  group: string,
  members: readonly string[],
  granted: BucketStatements,
): void {
  requireRightsInPolicies(call, call.context.iam.state.mapped("group", group));

  const { known, options } = call.context.iam;
  if (members.includes(options.root.accessKey)) requireRight(call, "root");
  // Members share their policies, so each distinct policy is compared once.
  for (const name of new Set(members.flatMap((user) => known.namesHeldBy(user, [], {})))) {
    requireRightsInPolicies(call, [name]);
  }

  const isGivenToGroup = (statement: Statement): boolean =>
    statement.conditions.some(({ needs }) => needs.includes("aws:groups")) &&
    isChosenByCondition(statement, { user: "", groups: [group] });
  requireGivenByBuckets(call, granted, isGivenToGroup);
}
