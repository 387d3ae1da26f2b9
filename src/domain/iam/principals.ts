/**
 * Principals builds the principal of an access key from the IAM state, with its policies compiled, and caches it until
 * the state changes. Disabled and expired keys have no principal, nor have keys whose user is gone. Keys of a disabled
 * user and members of a disabled group have one without any permissions, whatever bucket policies allow. A policy that
 * cannot be parsed denies everything to its holders. Source: docs/internals/format.md §7.4, docs/reference/s3.md §2.10.
 */

import { isSignedBy } from "#base/core/formats/jwt.ts";
import { parseStrictJson } from "#base/core/formats/strict-json.ts";
import { Generations } from "#base/core/generations.ts";
import type { Clock } from "#base/sys/clock.ts";
import {
  claimsOf,
  isObject,
  issuedMsOf,
  type JsonObject,
  policyNames,
  type StoredIdentity,
  tokenPolicies,
} from "./documents.ts";
import { IamError } from "./iam-error.ts";
import type { DocumentName, IamState, IdentityKind } from "./iam-state.ts";
import { parentKindOf } from "./key-parent.ts";
import { type Policy, parsePolicy } from "./policy/policy.ts";
import { PolicyError } from "./policy/policy-error.ts";
import { conditionKey } from "./policy/policy-text.ts";
import {
  type Account,
  ANONYMOUS,
  canonicalIdOf,
  type FoundIdentity,
  findAgain,
  type Identities,
  type Principal,
  ROOT_ACCOUNT_ID,
  ROOT_DISPLAY_NAME,
  rootPrincipal,
} from "./principal.ts";
import { isLinkKey, isOfOldSecret, makerOf } from "./secret-binding.ts";
import { clientTokenOf } from "./session-token.ts";
import { sharedBy } from "./shared-link.ts";

const KEPT_MAX = 10_000;
const KEPT_BYTES_MAX = 32 * 1024 * 1024;
const DENY_ALL = parsePolicy(
  JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Deny", Action: ["*"], Resource: ["*"] }] }),
);
const UNREADABLE: JsonObject = { Statement: "unreadable" };
/** How MinIO writes an empty policy. */
export const NO_POLICY: JsonObject = { Version: "", Statement: null };

/** Whether the key exists but can do nothing, as when its user or one of its groups is disabled. */
export function isSuspended({ sessionPolicy }: Principal): boolean {
  return sessionPolicy === DENY_ALL;
}

/**
 * Whether the key that signed a request has since been removed, disabled or given another secret. An expiry is no
 * revocation: as on AWS, a download that has begun outlasts it.
 */
export function isRevoked(identities: Identities, signer: FoundIdentity, nowMs: number): boolean {
  if ((signer.expiresMs ?? Number.POSITIVE_INFINITY) <= nowMs) return false;

  try {
    const present = findAgain(identities, signer);
    return present === null || isSuspended(present.principal);
  } catch (error) {
    if (error instanceof IamError) return false; // this node cannot tell at the moment
    throw error;
  }
}

export interface RootCredentials {
  readonly accessKey: string;
  readonly secretKey: string;
}

interface Kept {
  readonly found: FoundIdentity;
  readonly expiresMs: number | null;
  /** The service account that a link ends with, as it was then. */
  readonly maker?: StoredIdentity | undefined;
}

/** The bytes that a key's owner can choose: its inline policy, and the claims of a session. */
function weightOf({ found }: Kept): number {
  return (found.principal.sessionPolicy?.weightBytes ?? 0) + 4 * (found.sessionToken?.length ?? 0);
}

export class Principals implements Identities {
  private readonly kept = new Generations<Kept>(KEPT_MAX, undefined, { max: KEPT_BYTES_MAX, of: weightOf });
  private readonly compiled = new Map<string, Policy>();
  private accounts: Map<string, Account> | null = null;
  private readonly rootFound: FoundIdentity;

  constructor(
    private readonly state: IamState,
    private readonly root: RootCredentials,
    /** Role ARN of an OpenID provider → policy names. */
    private readonly roles: ReadonlyMap<string, readonly string[]>,
    private readonly clock: Clock,
  ) {
    this.rootFound = {
      secretKey: root.secretKey,
      sessionToken: null,
      principal: rootPrincipal(root.accessKey),
    };
    state.onChange = (changed) => this.invalidate(changed);
  }

  /** Invalidates the cache entries that depend on a document. Keys change often, and affect only their own entry. */
  private invalidate(changed: DocumentName): void {
    if (changed.type === "identity" && changed.kind !== "user") {
      this.kept.delete(changed.name);
      return;
    }

    this.kept.clear();
    if (changed.type === "policy") this.compiled.delete(changed.name);
    if (changed.type === "identity" && this.accounts !== null) this.updateAccount(this.accounts, changed.name);
  }

  find(accessKey: string): FoundIdentity | null {
    if (accessKey === this.root.accessKey) return this.rootFound;

    const known = this.kept.get(accessKey);
    if (known !== undefined && this.isValid(known)) return known.found;

    const made = this.make(accessKey);
    if (made === null || !this.isValid(made)) {
      this.kept.delete(accessKey);
      return null;
    }

    this.kept.set(accessKey, made);
    return made.found;
  }

  private isValid({ expiresMs, maker }: Kept): boolean {
    if (expiresMs !== null && expiresMs <= this.clock.nowMs()) return false;
    if (maker === undefined) return true;

    const isUsable = maker.isEnabled && (maker.expiresNs === null || maker.expiresNs > this.clock.nowNs());
    return isUsable && this.state.identities.service.get(maker.accessKey) === maker;
  }

  accountById(canonicalId: string): Account | null {
    return this.allAccounts().get(canonicalId) ?? null;
  }

  accountByName(userName: string): Account | null {
    if (userName === this.root.accessKey) return this.accountById(ROOT_ACCOUNT_ID);
    const name = this.state.identities.user.has(userName) ? userName : this.state.userByMail(userName);
    return name === undefined ? null : { canonicalId: canonicalIdOf(name), displayName: name };
  }

  /**
   * Returns the policies that apply to a user or to an identity of a provider. Null if the user or one of its groups is
   * disabled.
   */
  policyNamesOf(user: string, groups: readonly string[] = []): readonly string[] | null {
    const { state } = this;
    const identity = state.identities.user.get(user);
    if (identity !== undefined && !identity.isEnabled) return null;

    const own = identity === undefined ? state.mapped("sts", user) : state.mapped("user", user);
    const names = new Set(own);
    for (const group of new Set([...state.groupsOf(user), ...groups])) {
      if (state.groups.get(group)?.isEnabled === false) return null;
      for (const name of state.mapped("group", group)) names.add(name);
    }
    return [...names].sort();
  }

  /**
   * Returns all policies of a user, of its groups and of a token's `claims`, including those of disabled users and
   * groups.
   */
  namesHeldBy(user: string, groups: readonly string[], claims: JsonObject): readonly string[] {
    const { state } = this;
    const ofGroups = [...state.groupsOf(user), ...groups].flatMap((group) => state.mapped("group", group));
    const { roleArn, policy } = claims;
    return [
      ...state.mapped("user", user),
      ...state.mapped("sts", user),
      ...ofGroups,
      ...(typeof roleArn === "string" ? (this.roles.get(roleArn) ?? []) : []),
      ...(tokenPolicies(claims) ?? []),
      ...(typeof policy === "string" ? policyNames(policy) : []),
    ];
  }

  /** Compiles the named policies. Names without a policy are skipped. */
  policiesNamed(names: readonly string[]): readonly Policy[] {
    return names.flatMap((name) => {
      const known = this.compiled.get(name);
      if (known !== undefined) return [known];

      const stored = this.state.policies.get(name);
      if (stored === undefined) return [];

      const made = compiledOrDenied(stored.document);
      this.compiled.set(name, made);
      return [made];
    });
  }

  private make(accessKey: string): Kept | null {
    const entry = this.state.find(accessKey);
    if (entry === null || !entry.identity.isEnabled) return null;

    const { kind, identity } = entry;
    const expiresMs = identity.expiresNs === null ? null : Number(identity.expiresNs / 1_000_000n);
    if (kind === "sts" && !isSignedBy(identity.sessionToken, this.root.secretKey)) return null;
    if (isOfOldSecret(this.state, identity)) return null;

    const principal = kind === "user" ? this.user(accessKey) : this.child(kind, identity);
    if (principal === null) return null;

    const sessionToken = kind === "sts" ? clientTokenOf(identity) : null;
    const found = { secretKey: identity.secretKey, sessionToken, principal, expiresMs };
    const maker = makerOf(this.state, identity) ?? undefined;
    if (kind !== "service" || expiresMs === null || !isLinkKey(identity)) return { found, expiresMs, maker };

    const shared = sharedBy(claimsOf(identity));
    return { found: { ...found, isLink: true, shortLink: shared && { ...shared, expiresMs } }, expiresMs, maker };
  }

  private user(accessKey: string): Principal {
    const names = this.policyNamesOf(accessKey);
    return {
      ...ANONYMOUS,
      accessKey,
      kind: "user",
      userName: accessKey,
      groups: this.state.groupsOf(accessKey),
      policies: this.policiesNamed(names ?? []),
      sessionPolicy: names === null ? DENY_ALL : null,
      canonicalId: canonicalIdOf(accessKey),
    };
  }

  private child(kind: Exclude<IdentityKind, "user">, identity: StoredIdentity): Principal | null {
    const parent = identity.parentUser;
    const claims = claimsOf(identity);
    const parentKind = parentKindOf(this.state, this.root.accessKey, identity);
    if (parentKind === null || (kind === "service" && claims["parent"] !== parent)) return null; // it has no owner

    const isRoots = parentKind === "root";
    const groups = [...new Set([...this.state.groupsOf(parent), ...identity.groups])];
    const names = isRoots ? [] : this.effectiveNames(parent, identity.groups, claims);
    const restriction = kind === "service" ? servicePolicy(claims) : sessionPolicy(claims);
    return {
      accessKey: identity.accessKey,
      kind: kind === "service" ? "service-account" : "sts",
      userName: identity.accessKey,
      parentUser: parent,
      groups,
      policies: this.policiesNamed(names ?? []),
      sessionPolicy: names === null ? DENY_ALL : restriction,
      claims: conditionClaims(claims, identity.groups),
      canonicalId: isRoots ? ROOT_ACCOUNT_ID : canonicalIdOf(parent),
      issuedMs: kind === "sts" ? issuedMsOf(identity) : undefined,
    };
  }

  /**
   * Returns the policies of the role in the claims, or of the session's own token, or of the user, or those that the
   * provider's claim names. Null if the user or one of its groups is disabled.
   */
  effectiveNames(parent: string, groups: readonly string[], claims: JsonObject): readonly string[] | null {
    const role = claims["roleArn"];
    if (typeof role === "string") return this.roles.get(role) ?? [];

    // The mapping of an OpenID user has the policies of its latest sign-in, which may have been with a stronger token.
    const ofToken = tokenPolicies(claims);
    if (ofToken !== null) return ofToken;

    const names = this.policyNamesOf(parent, groups);
    if (names === null || names.length > 0) return names;

    const claimed = claims["policy"];
    return typeof claimed === "string" && !this.state.identities.user.has(parent) ? policyNames(claimed) : [];
  }

  private allAccounts(): ReadonlyMap<string, Account> {
    if (this.accounts !== null) return this.accounts;

    const accounts = new Map([[ROOT_ACCOUNT_ID, { canonicalId: ROOT_ACCOUNT_ID, displayName: ROOT_DISPLAY_NAME }]]);
    for (const name of this.state.identities.user.keys()) this.updateAccount(accounts, name);
    this.accounts = accounts;
    return accounts;
  }

  private updateAccount(accounts: Map<string, Account>, name: string): void {
    const canonicalId = canonicalIdOf(name);
    if (this.state.identities.user.has(name)) accounts.set(canonicalId, { canonicalId, displayName: name });
    else accounts.delete(canonicalId);
  }
}

export function compiledOrDenied(document: JsonObject): Policy {
  try {
    return parsePolicy(JSON.stringify(document));
  } catch (error) {
    if (error instanceof PolicyError) return DENY_ALL;
    throw error;
  }
}

/** Returns the session policy in a token's claims, or null if there is none. */
export function inlineDocument(claims: JsonObject): JsonObject | null {
  const encoded = claims["sessionPolicy"];
  if (encoded === undefined) return null;

  try {
    const document = parseStrictJson(Buffer.from(String(encoded), "base64").toString("utf8")) ?? {};
    return isObject(document) ? document : UNREADABLE;
  } catch (error) {
    if (error instanceof SyntaxError) return UNREADABLE;
    throw error;
  }
}

/** Whether a policy is `{}`, or what MinIO writes for that. A service account with it has its parent's permissions. */
export function isEmptyPolicy(document: unknown): boolean {
  return Bun.deepEquals(document, {}) || Bun.deepEquals(document, NO_POLICY);
}

function servicePolicy(claims: JsonObject): Policy | null {
  if (claims["sa-policy"] === "inherited-policy") return null;
  const document = inlineDocument(claims);
  if (claims["sa-policy"] !== "embedded-policy") return DENY_ALL; // an unknown kind of policy
  return document === null || isEmptyPolicy(document) ? null : compiledOrDenied(document);
}

function sessionPolicy(claims: JsonObject): Policy | null {
  const document = inlineDocument(claims);
  if (document === null) return null;
  return isEmptyPolicy(document) ? DENY_ALL : compiledOrDenied(document);
}

const LDAP_CLAIMS: Readonly<Record<string, string>> = { ldapUser: "ldap:user", ldapUsername: "ldap:username" };

/** Converts a token's claims to condition keys and values. */
export function conditionClaims(
  claims: JsonObject,
  groups: readonly string[],
): Map<string, string | readonly string[]> {
  const isText = (entry: unknown): entry is string => typeof entry === "string";
  const found = new Map<string, string | readonly string[]>();
  for (const [name, value] of Object.entries(claims)) {
    const key = LDAP_CLAIMS[name] ?? conditionKey(`jwt:${name}`);

    // Condition keys ignore case, but a claim "Sub" must not replace the claim "sub".
    if (found.has(key) && key !== `jwt:${name}`) continue;

    if (typeof value === "string") found.set(key, value);
    else if (typeof value === "number" || typeof value === "boolean") found.set(key, String(value));
    else if (Array.isArray(value)) found.set(key, value.filter(isText));
  }
  if (found.has("ldap:user")) found.set("ldap:groups", groups);
  return found;
}
