/**
 * Access decides whether a caller may do something. All operations use it, for every key. It combines the identity's
 * policies, the session policy, the bucket policy and access control lists (ACLs). An explicit Deny in any policy wins.
 * Rules (docs/internals/adr/0009-authorization.md):
 * - Root may do everything, whatever the bucket policy says.
 * - So may a peer in site replication. It has authorized its clients by the same policies, which know nothing of it.
 * - By default all users are one account. Then an identity policy, a bucket policy or an ACL suffices.
 * - If the server's option makes each user an account, access to another account's resources also needs the bucket
 *   policy or an ACL.
 * - For anonymous callers, only bucket policies and ACLs count.
 */

import type { AccessSettings, Ownership } from "#domain/bucket/access-settings.ts";
import { ACL_KEY, type Acl, allows, type Permission } from "#domain/bucket/acl.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { ACCOUNT_NUMBER } from "#domain/iam/policy/account.ts";
import {
  type AccessRequest,
  allowsSome,
  evaluate,
  type Policy,
  type PolicyVerdict,
  type Reach,
} from "#domain/iam/policy/policy.ts";
import { isPublicPolicy } from "#domain/iam/policy/public-policy.ts";
import { VERSION_ACTIONS } from "#domain/iam/policy/related-actions.ts";
import { type Accounts, ANONYMOUS, isUnrestricted, type Principal, ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { VersionCheck } from "#domain/object/context/types.ts";
import type { RequestHeaders } from "#domain/object/context/user-rights.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import type { AccessFacts, VersionAccess } from "./access-facts.ts";
import type { RequestValues } from "./request-values.ts";

/** A permission that is needed: at least one of the actions is allowed, and none is denied. */
export interface WantedAccess {
  readonly anyOf: readonly [string, ...string[]];
  /** Whether `anyOf` is a plain action and its counterpart for versions. By AWS's rule only the latter counts. */
  readonly hasVersionAction?: boolean;
  /** An action that the operation implies. It needs no Allow, but a Deny of it counts. */
  readonly implies?: string;
  /** Whether the action needs no Allow, so that only a Deny counts. */
  readonly unlessDenied?: boolean;
  /** Whether a policy of the caller itself must spell out the action. `s3:*` could write such a bucket policy. */
  readonly needsName?: boolean;
  /** "" for the service. */
  readonly bucket: string;
  /** "" for the bucket itself. */
  readonly key: string;
  /** Asks for all versions of the key, or of the keys that begin with it. */
  readonly reach?: Reach | undefined;
  /** "" if the request names no version of this object, whatever its query says. */
  readonly versionId?: string | undefined;
  /** The bucket is to be created. Settings of an existing bucket of this name are ignored. */
  readonly isNew?: boolean;
  /**
   * The permission to set an ACL on a new object. It must be granted only if the bucket has ACLs and the caller belongs
   * to the owner's account. Otherwise it suffices that no policy denies it.
   */
  readonly isForOwner?: boolean;
  /** Replaces the query's `prefix` in conditions. */
  readonly prefix?: string | undefined;
  /** For a part of a request: the headers of a request that does only this. They replace the real headers and query. */
  readonly headers?: RequestHeaders;
  /** The bucket's settings, if the caller has them already. */
  readonly settings?: Bucket;
}

/** Returns the actions that decide a request with this version id. */
export function actionsOn(
  action: string,
  versionId: string | undefined,
): Pick<WantedAccess, "anyOf" | "hasVersionAction"> {
  const versioned = versionId === undefined || versionId === "" ? undefined : VERSION_ACTIONS.get(action);
  return versioned === undefined ? { anyOf: [action] } : { anyOf: [action, versioned], hasVersionAction: true };
}

/** Everything needed to authorize any of the actions on one resource. */
interface Subject {
  readonly settings: AccessSettings | null;
  readonly attached: readonly Policy[];
  readonly values: RequestValues;
  /**
   * The ACL that applies: the version's for actions on objects, otherwise the bucket's. null if the bucket has no ACLs,
   * or if there is no such version.
   */
  readonly acl: Acl | null;
  /** The canonical id of the resource's owner. */
  readonly owner: string;
}

export class Access {
  /** Whether a decision depended on the tags or the ACL of a version. */
  hasReadVersion = false;

  constructor(
    private readonly facts: AccessFacts,
    readonly principal: Principal,
    readonly values: RequestValues,
    /** Used instead of the cached bucket of this name. */
    private readonly stored: Bucket | null = null,
  ) {}

  /** Returns the bucket as the decisions see it. */
  bucket(name: string): Promise<Bucket | null> {
    return this.stored?.name === name ? Promise.resolve(this.stored) : this.facts.bucket(name);
  }

  /**
   * Checks that the caller has every wanted access. Otherwise throws AccessDenied, or NoSuchBucket to an anonymous
   * caller if the bucket does not exist. Returns the verdicts that count only for the version that they saw. They
   * belong into the request's permit.
   */
  async require(...all: readonly WantedAccess[]): Promise<readonly VersionCheck[]> {
    const checks: VersionCheck[] = [];
    for (const wanted of all) if ((await this.verdict(wanted, checks)) !== "allow") throw denied(wanted);
    return checks;
  }

  /** Whether `may` returns true for everything. */
  get mayEverything(): boolean {
    return isUnrestricted(this.principal);
  }

  /** Whether the caller is another site of this site's group. */
  get isSitePeer(): boolean {
    const { canonicalId, accessKey } = this.principal;
    return canonicalId === ROOT_ACCOUNT_ID && this.facts.isSiteKey(accessKey);
  }

  /**
   * Returns whether the caller has the access now. Throws like `verdict`. The key may be overwritten afterwards. To use
   * its version, ask `require` or `mayUse`.
   */
  async may(wanted: WantedAccess): Promise<boolean> {
    return (await this.verdict(wanted)) === "allow";
  }

  /** Whether only the bucket's settings allow it, and allow it to everybody. */
  isOnlyPublic(wanted: WantedAccess, bucket: Bucket): boolean {
    if (this.decide(wanted, null, null) === "allow") return false;

    const anybody = new Access(this.facts, ANONYMOUS, this.values.withPrincipal(ANONYMOUS));
    return anybody.decide(wanted, bucket, null) === "allow";
  }

  /** Like `may`, for a version that the request has read already. */
  async mayUse(wanted: WantedAccess, version: VersionAccess): Promise<boolean> {
    return (
      this.mayEverything || (await this.decideInTurn(wanted, await this.bucket(wanted.bucket), version)) === "allow"
    );
  }

  /**
   * Looks up the bucket and, if policies or ACLs need it, the version. Then it decides. An Allow that depends on the
   * version is added to `checks`. Throws NoSuchBucket to an anonymous caller if the bucket does not exist.
   */
  async verdict(wanted: WantedAccess, checks?: VersionCheck[]): Promise<PolicyVerdict> {
    const { principal } = this;
    if (this.mayEverything || this.isSitePeer) return "allow";

    const isThere = wanted.bucket !== "" && wanted.isNew !== true;
    const bucket = isThere ? (wanted.settings ?? (await this.bucket(wanted.bucket))) : null;
    if (isThere && bucket === null && principal.kind === "anonymous") {
      throw new ObjectError("NoSuchBucket", "The specified bucket does not exist", { bucket: wanted.bucket });
    }
    if (bucket === null || !this.dependsOnVersion(wanted, bucket)) return this.decideInTurn(wanted, bucket, null);

    this.hasReadVersion = true;
    const version = await this.facts.version(wanted);
    const verdict = await this.decideInTurn(wanted, bucket, version);
    if (verdict === "allow") checks?.push(this.checkOf(wanted, bucket, version));
    return verdict;
  }

  /** Runs a few decisions. If they are costly, they wait for the caller's turn. `work` must have no side effects. */
  inTurn<T>(work: () => T): T | Promise<T> {
    return this.facts.turns.inTurn(this.values, work);
  }

  private decideInTurn(
    wanted: WantedAccess,
    bucket: Bucket | null,
    version: VersionAccess | null,
  ): PolicyVerdict | Promise<PolicyVerdict> {
    return this.inTurn(() => this.decide(wanted, bucket, version));
  }

  /**
   * Returns a check that repeats a decision on the version that is finally used. The check cannot wait for a turn, so
   * it evaluates the policies again only if they would see a difference.
   */
  private checkOf(wanted: WantedAccess, bucket: Bucket, allowed: VersionAccess | null): VersionCheck {
    const seen = tagsAndAclOf(allowed);
    return versionCheck(
      wanted,
      (version) => tagsAndAclOf(version) === seen || this.decide(wanted, bucket, version) === "allow",
    );
  }

  /**
   * The one function that decides rights on buckets and objects. It reads nothing, so it can run under a key's lock.
   * `bucket` and `version` are null if they do not exist. Throws SlowDownRead if the process is overloaded with costly
   * policies (`PolicyTurns`).
   */
  decide(wanted: WantedAccess, bucket: Bucket | null, version: VersionAccess | null): PolicyVerdict {
    if (this.mayEverything || this.isSitePeer) return "allow";
    return this.facts.turns.decide(() => this.combinedVerdict(wanted, bucket, version), "deny");
  }

  private combinedVerdict(wanted: WantedAccess, bucket: Bucket | null, version: VersionAccess | null): PolicyVerdict {
    const subject = this.subjectOf(wanted, bucket, version);
    if (wanted.implies !== undefined && this.verdictOn(wanted.implies, wanted, subject) === "deny") return "deny";

    // On MinIO a Deny of GetObjectVersion also covers the latest version.
    const isPlainRead = wanted.anyOf[0] === "s3:GetObject" && !this.facts.needsVersionActions;
    if (isPlainRead && this.verdictOn("s3:GetObjectVersion", wanted, subject) === "deny") return "deny";

    const actions =
      wanted.hasVersionAction === true && this.facts.needsVersionActions ? wanted.anyOf.slice(1) : wanted.anyOf;
    const verdicts = actions.map((action) => this.verdictOn(action, wanted, subject));
    if (verdicts.includes("deny")) return "deny";
    if (verdicts.includes("allow") || wanted.unlessDenied === true) return "allow";
    if (isPlainRead && this.readsByVersionAction(wanted, subject)) return "allow";
    return wanted.isForOwner === true && !this.isOwnersWithLists(subject) ? "allow" : "none";
  }

  /**
   * Returns whether s3:GetObjectVersion allows the read. On MinIO an Allow of GetObjectVersion also covers the latest
   * version. The action must be spelled out, or `NotAction: s3:GetObject` would allow what it leaves out.
   */
  private readsByVersionAction(wanted: WantedAccess, subject: Subject): boolean {
    return this.verdictOn("s3:GetObjectVersion", { ...wanted, needsName: true }, subject) === "allow";
  }

  /**
   * Whether the caller might be allowed one of these actions on some key in the bucket. Operations whose keys are in
   * the body call this before reading it. It is always true for authenticated callers; each key is authorized later.
   */
  async mayBeAllowed(anyOf: WantedAccess["anyOf"], bucket: string): Promise<boolean> {
    if (this.principal.kind !== "anonymous") return true;
    if (await this.may({ anyOf, bucket, key: "" })) return true; // granted by an ACL

    const found = await this.bucket(bucket);
    return found !== null && this.facts.policyOf(found).some((policy) => allowsSome(policy, anyOf));
  }

  /** Whether a policy allows one of the actions on anything, under any conditions. `bucket` may be "". */
  async isAllowedSomewhere(anyOf: WantedAccess["anyOf"], bucket: string): Promise<boolean> {
    if (await this.may({ anyOf, bucket, key: "" })) return true;

    const found = bucket === "" ? null : await this.bucket(bucket);
    const policies = this.applicablePolicies(found === null ? [] : this.facts.policyOf(found));
    return policies.some((policy) => allowsSome(policy, anyOf));
  }

  /** Whether the bucket has ACLs and the caller belongs to the owner's account. */
  private isOwnersWithLists({ acl, owner }: Subject): boolean {
    return acl !== null && owner === this.account;
  }

  /** Whether a wildcard such as `s3:*` does not grant the actions of replication on this bucket. */
  async needsNamedSender(name: string): Promise<boolean> {
    const rule = this.facts.replicationWildcard;
    if (rule !== "unlocked") return rule === "off";

    const bucket = await this.bucket(name);
    return bucket !== null && hasObjectLock(bucket);
  }

  /** The caller's account, or "" if anonymous. */
  get account(): string {
    const { canonicalId } = this.principal;
    return canonicalId === "" ? "" : this.facts.accountOf(canonicalId);
  }

  /** Returns the account of a stored canonical id. */
  accountOf(id: string): string {
    return this.facts.accountOf(id);
  }

  ownershipOf(settings: AccessSettings): Ownership {
    return settings.ownership ?? (settings.isOwnershipRemoved ? "ObjectWriter" : this.facts.defaultOwnership);
  }

  /** Whether a policy that applies here uses condition keys with this prefix, for example "s3:object-lock-". */
  async usesConditionKeys(keyPrefix: string, bucketName: string): Promise<boolean> {
    const bucket = await this.bucket(bucketName);
    const policies = this.applicablePolicies(bucket === null ? [] : this.facts.policyOf(bucket));
    return policies.some((policy) => policy.needs(keyPrefix));
  }

  /** Returns the version's tags, URL-encoded. "" means that there are none. */
  async taggingOf(wanted: WantedAccess): Promise<string> {
    return (await this.facts.version(wanted))?.metaUsr.get(TAGGING_KEY) ?? "";
  }

  async exists(wanted: WantedAccess): Promise<boolean> {
    return (await this.facts.version(wanted)) !== null;
  }

  /** Returns the canonical id of a bucket's owner, or null if there is no such bucket. */
  async ownerOf(name: string): Promise<string | null> {
    const bucket = await this.bucket(name);
    return bucket === null ? null : this.settings(bucket).owner;
  }

  /** Whether ListBuckets counts a bucket as the caller's own. Null: its settings, and so its owner, are unknown. */
  ownsBucket(bucket: Bucket | null): boolean {
    if (!this.hasAccounts || this.principal.canonicalId === ROOT_ACCOUNT_ID) return true;
    return bucket !== null && this.settings(bucket).owner === this.principal.canonicalId;
  }

  settings(bucket: Bucket): AccessSettings {
    return this.facts.settings(bucket);
  }

  policiesOf(bucket: Bucket): readonly Policy[] {
    return this.facts.policyOf(bucket);
  }

  /** The accounts that can be grantees in ACLs. */
  get accounts(): Accounts {
    return this.facts.accounts;
  }

  /** Whether each user is an account of its own. */
  get hasAccounts(): boolean {
    return this.facts.hasAccounts;
  }

  /** The ownership setting of buckets that have none. */
  get defaultOwnership(): Ownership {
    return this.facts.defaultOwnership;
  }

  listIgnored(bucket: string, canned: string): void {
    this.facts.listIgnored(bucket, canned);
  }

  /** Whether the tags or the ACL of the version can change the verdict. */
  private dependsOnVersion(wanted: WantedAccess, bucket: Bucket): boolean {
    if (wanted.key === "") return false;
    if (isOfObject(wanted) && this.hasLists(this.facts.settings(bucket))) return true;
    return this.applicablePolicies(this.facts.policyOf(bucket)).some((policy) => policy.needs(EXISTING_TAGS));
  }

  private hasLists(settings: AccessSettings): boolean {
    return this.ownershipOf(settings) !== "BucketOwnerEnforced";
  }

  private subjectOf(wanted: WantedAccess, bucket: Bucket | null, version: VersionAccess | null): Subject {
    const { facts } = this;
    const attached = bucket === null ? [] : facts.policyOf(bucket);
    let values = this.valuesFor(wanted, attached, version);
    if (facts.hasAccounts) values = values.withOwner(bucket === null ? this.account : facts.settings(bucket).owner);
    if (bucket === null) return { settings: null, attached, values, acl: null, owner: "" };

    const settings = facts.settings(bucket);
    const { owner } = settings;
    if (!this.hasLists(settings)) return { settings, attached, values, acl: null, owner };
    if (!isOfObject(wanted)) return { settings, attached, values, acl: settings.acl, owner };

    const acl = version === null ? null : facts.aclOf(version, owner);
    return { settings, attached, values, acl, owner: acl?.owner ?? owner };
  }

  /** Returns all policies that apply to the request. */
  private applicablePolicies(attached: readonly Policy[]): readonly Policy[] {
    const { policies, sessionPolicy } = this.principal;
    return sessionPolicy === null ? [...policies, ...attached] : [...policies, sessionPolicy, ...attached];
  }

  private valuesFor(wanted: WantedAccess, attached: readonly Policy[], version: VersionAccess | null): RequestValues {
    const { headers, prefix, versionId } = wanted;
    let values = headers === undefined ? this.values : this.values.withHeaders(headers, wanted.anyOf[0]);
    if (prefix !== undefined) values = values.withPrefix(prefix);

    const isNeeded = (key: string): boolean => this.applicablePolicies(attached).some((policy) => policy.needs(key));
    if (versionId !== undefined && isNeeded(VERSION)) values = values.withVersion(versionId);
    if (version !== null && isNeeded(EXISTING_TAGS)) {
      values = values.withExistingTags(version.metaUsr.get(TAGGING_KEY) ?? "");
    }
    return values;
  }

  private verdictOn(action: string, wanted: WantedAccess, subject: Subject): PolicyVerdict {
    const { principal } = this;
    const { budget } = this.facts.turns;
    const question = questionOf(action, wanted, { principal, values: subject.values });
    const byIdentity =
      principal.canonicalId === ROOT_ACCOUNT_ID ? "allow" : evaluate(principal.policies, question, budget);
    const byPolicy = evaluate(subject.attached, question, budget);
    if (byPolicy === "deny" || byIdentity === "deny") return "deny";

    const bySession =
      principal.sessionPolicy === null ? "allow" : evaluate([principal.sessionPolicy], question, budget);
    if (bySession !== "allow") return bySession;
    if (wanted.needsName === true && byIdentity !== "allow") return "none";

    const byResource = (byPolicy === "allow" && this.policyCounts(subject)) || this.listAllows(action, subject);
    if (principal.kind === "anonymous") return byResource ? "allow" : "none";

    const isOwn = !this.hasAccounts || subject.settings === null || subject.owner === principal.canonicalId;
    if (isOwn) return byResource || byIdentity === "allow" ? "allow" : "none";
    return byResource && byIdentity === "allow" ? "allow" : "none";
  }

  /**
   * Whether the bucket policy applies. With RestrictPublicBuckets, a public policy applies only to the owner's account.
   */
  private policyCounts({ settings, attached }: Subject): boolean {
    if (settings?.block?.RestrictPublicBuckets !== true || !attached.some(isPublicPolicy)) return true;
    return this.principal.kind !== "anonymous" && settings.owner === this.account;
  }

  private listAllows(action: string, { acl, settings }: Subject): boolean {
    const permission = OBJECT_PERMISSIONS.get(action) ?? BUCKET_PERMISSIONS.get(action);
    if (acl === null || permission === undefined) return false;

    const ignorePublic = settings?.block?.IgnorePublicAcls === true || settings?.block?.RestrictPublicBuckets === true;
    return allows(acl, permission, this.principal.canonicalId, ignorePublic);
  }
}

const EXISTING_TAGS = "s3:existingobjecttag/";
const VERSION = "s3:versionid";

const BUCKET_PERMISSIONS: ReadonlyMap<string, Permission> = new Map([
  ["s3:ListBucket", "READ"],
  ["s3:HeadBucket", "READ"],
  ["s3:ListBucketVersions", "READ"],
  ["s3:ListBucketMultipartUploads", "READ"],
  ["s3:PutObject", "WRITE"],
  ["s3:DeleteObject", "WRITE"],
  ["s3:AbortMultipartUpload", "WRITE"],
  ["s3:ListMultipartUploadParts", "WRITE"],
  ["s3:GetBucketAcl", "READ_ACP"],
  ["s3:PutBucketAcl", "WRITE_ACP"],
]);

/** Actions that depend on the ACL and the owner of the object instead of the bucket's. */
const OBJECT_PERMISSIONS: ReadonlyMap<string, Permission> = new Map([
  ["s3:GetObject", "READ"],
  ["s3:GetObjectVersion", "READ"],
  ["s3:GetObjectAttributes", "READ"],
  ["s3:GetObjectVersionAttributes", "READ"],
  ["s3:GetObjectAcl", "READ_ACP"],
  ["s3:GetObjectVersionAcl", "READ_ACP"],
  ["s3:PutObjectAcl", "WRITE_ACP"],
  ["s3:PutObjectVersionAcl", "WRITE_ACP"],
]);

/** Whether the ACL and the owner of the object decide, instead of the bucket's. */
function isOfObject({ key, reach, isForOwner, anyOf }: WantedAccess): boolean {
  const isBucket = key === "" && reach === undefined;
  return !isBucket && isForOwner !== true && anyOf.some((action) => OBJECT_PERMISSIONS.has(action));
}

/** Returns all that a decision reads of a version, as a text that can be compared. */
function tagsAndAclOf(version: VersionAccess | null): string | null {
  if (version === null) return null;
  return `${version.metaSys.get(ACL_KEY)?.toBase64() ?? "-"} ${version.metaUsr.get(TAGGING_KEY) ?? ""}`;
}

function questionOf(
  action: string,
  wanted: WantedAccess,
  by: { readonly principal: Principal; readonly values: RequestValues },
): AccessRequest {
  const path = wanted.key === "" && wanted.reach === undefined ? wanted.bucket : `${wanted.bucket}/${wanted.key}`;
  return {
    action,
    resource: `arn:aws:s3:::${path}`,
    principalNames: namesOf(by.principal),
    values: by.values,
    reach: wanted.reach,
    needsName: wanted.needsName,
  };
}

/** Returns the names by which the `Principal` of a bucket policy can mean the caller: account, user or ARN. */
function namesOf({ kind, canonicalId, userName, parentUser }: Principal): readonly string[] {
  if (kind === "anonymous") return [];

  const user = parentUser === "" ? userName : parentUser;
  return [
    canonicalId,
    `CanonicalUser:${canonicalId}`,
    user,
    `arn:aws:iam:::user/${user}`,
    `arn:aws:iam::${ACCOUNT_NUMBER}:user/${user}`,
    `arn:aws:iam:::user/${canonicalId}`,
    `arn:aws:iam::${canonicalId}:user/${user}`,
    `arn:aws:iam::${canonicalId}:root`,
  ];
}

/** Returns AccessDenied. If a missing permission is the reason, the trace names it, by the first of its actions. */
export function denied(wanted?: WantedAccess): WireError {
  const denial = wanted && { action: wanted.anyOf[0], bucket: wanted.bucket, key: wanted.prefix ?? wanted.key };
  return new WireError("AccessDenied", S3_ERRORS.AccessDenied.message, { denial });
}

/** Returns a check of the version that `wanted` names. */
export function versionCheck(
  wanted: WantedAccess,
  isAllowed: (version: VersionAccess | null) => boolean,
): VersionCheck {
  const { bucket, key, versionId } = wanted;
  return {
    bucket,
    key,
    versionId: versionId?.toLowerCase() || undefined,
    require(version) {
      if (!isAllowed(version)) throw denied(wanted);
    },
  };
}
