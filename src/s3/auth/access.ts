/**
 * Access decides whether a caller may do something. All operations use it, for every key. It combines the identity's
 * policies, the session policy, the bucket policy and access control lists (ACLs). An explicit Deny in any policy wins.
 * Rules (docs/adr/0009-authorization.md):
 * - Root may do everything, whatever the bucket policy says.
 * - So may a peer in site replication. It has authorized its clients by the same policies, which know nothing of it.
 * - By default all users are one account. Then an identity policy, a bucket policy or an ACL suffices.
 * - If the server's option makes each user an account, access to another account's resources also needs the bucket
 *   policy or an ACL.
 * - For anonymous callers, only bucket policies and ACLs count.
 */
import type { AccessSettings, Ownership } from "../../bucket/access-settings.ts";
import { type Acl, allows, type Permission } from "../../bucket/acl.ts";
import type { Bucket } from "../../bucket/catalog.ts";
import { type AccessRequest, allowsSome, evaluate, type Policy, type Verdict } from "../../iam/policy/policy.ts";
import { isPublicPolicy } from "../../iam/policy/public-policy.ts";
import { type Accounts, isUnrestricted, type Principal, ROOT_ACCOUNT_ID } from "../../iam/principal.ts";
import { ObjectError } from "../../object/context/errors.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import type { AccessFacts } from "./access-facts.ts";
import type { RequestValues } from "./request-values.ts";

/** A permission that is needed: at least one of the actions is allowed, and none is denied. */
export interface Wanted {
  readonly anyOf: readonly [string, ...string[]];
  /** Whether `anyOf` is a plain action and its counterpart for versions. By AWS's rule only the latter counts. */
  readonly hasVersionAction?: boolean;
  /** An action that the operation implies. It needs no Allow, but a Deny of it counts. */
  readonly implies?: string;
  /** "" for the service. */
  readonly bucket: string;
  /** "" for the bucket itself. */
  readonly key: string;
  readonly versionId?: string | undefined;
  /** The bucket is to be created. Settings of an existing bucket of this name are ignored. */
  readonly isNew?: boolean;
  /**
   * The permission to set an ACL on a new object. It must be granted only if the bucket has ACLs and the caller belongs
   * to the owner's account. Otherwise it suffices that no policy denies it.
   */
  readonly isForOwner?: boolean;
  /** Replaces the query's `prefix` in conditions. */
  readonly prefix?: string;
  /** The bucket's settings, if the caller has them already. */
  readonly settings?: Bucket;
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

  /** Throws AccessDenied, or NoSuchBucket to an anonymous caller if the bucket does not exist. */
  async demand(wanted: Wanted): Promise<void> {
    if (!(await this.may(wanted))) throw denied();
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

  async may(wanted: Wanted): Promise<boolean> {
    const { principal } = this;
    if (this.mayEverything || this.isSitePeer) return true;
    const isThere = wanted.bucket !== "" && wanted.isNew !== true;
    const bucket = isThere ? (wanted.settings ?? (await this.bucket(wanted.bucket))) : null;
    if (isThere && bucket === null && principal.kind === "anonymous")
      throw new ObjectError("NoSuchBucket", "The specified bucket does not exist", { bucket: wanted.bucket });
    const subject = await this.subjectOf(wanted, bucket);
    const actions =
      wanted.hasVersionAction === true && this.facts.needsVersionActions ? wanted.anyOf.slice(1) : wanted.anyOf;
    const verdicts = actions.map((action) => this.verdictOn(action, wanted, subject));
    if (wanted.implies !== undefined && this.verdictOn(wanted.implies, wanted, subject) === "deny") return false;
    if (verdicts.includes("deny")) return false;
    return verdicts.includes("allow") || (wanted.isForOwner === true && !this.isOwnersWithLists(subject));
  }

  /**
   * Whether the caller might be allowed one of these actions on some key in the bucket. Operations whose keys are in
   * the body call this before reading it. It is always true for authenticated callers; each key is authorized later.
   */
  async mayBeAllowed(anyOf: Wanted["anyOf"], bucket: string): Promise<boolean> {
    if (this.principal.kind !== "anonymous") return true;
    if (await this.may({ anyOf, bucket, key: "" })) return true; // granted by an ACL
    const found = await this.bucket(bucket);
    return found !== null && this.facts.policyOf(found).some((policy) => allowsSome(policy, anyOf));
  }

  /** Whether the bucket has ACLs and the caller belongs to the owner's account. */
  private isOwnersWithLists({ acl, owner }: Subject): boolean {
    return acl !== null && owner === this.account;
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
    return this.applicablePolicies(bucket === null ? [] : this.facts.policyOf(bucket)).some((policy) =>
      policy.needs(keyPrefix),
    );
  }
  /** Returns the version's tags, URL-encoded. "" means that there are none. */
  async taggingOf(wanted: Wanted): Promise<string> {
    return (await this.facts.version(wanted, ""))?.tagging ?? "";
  }
  async exists(wanted: Wanted): Promise<boolean> {
    return (await this.facts.version(wanted, "")) !== null;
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

  private async subjectOf(wanted: Wanted, bucket: Bucket | null): Promise<Subject> {
    const { facts } = this;
    const attached = bucket === null ? [] : facts.policyOf(bucket);
    const values = this.valuesFor(wanted, attached);
    if (bucket === null) return { settings: null, attached, values, acl: null, owner: "" };
    const settings = facts.settings(bucket);
    const hasLists = this.ownershipOf(settings) !== "BucketOwnerEnforced";
    const isOfObject =
      wanted.key !== "" && wanted.isForOwner !== true && wanted.anyOf.some((action) => OBJECT_PERMISSIONS.has(action));
    const needsTags = wanted.key !== "" && this.applicablePolicies(attached).some((p) => p.needs(EXISTING_TAGS));
    const needsVersion = needsTags || (hasLists && isOfObject);
    this.hasReadVersion ||= needsVersion;
    const version = needsVersion ? await facts.version(wanted, settings.owner) : null;
    const acl = !hasLists ? null : isOfObject ? (version?.acl ?? null) : settings.acl;
    return {
      settings,
      attached,
      values: needsTags ? values.withExistingTags(version?.tagging ?? "") : values,
      acl,
      owner: isOfObject ? (acl?.owner ?? settings.owner) : settings.owner,
    };
  }

  /** Returns all policies that apply to the request. */
  private applicablePolicies(attached: readonly Policy[]): readonly Policy[] {
    const { policies, sessionPolicy } = this.principal;
    return sessionPolicy === null ? [...policies, ...attached] : [...policies, sessionPolicy, ...attached];
  }

  private valuesFor({ prefix, versionId }: Wanted, attached: readonly Policy[]): RequestValues {
    const values = prefix === undefined ? this.values : this.values.withPrefix(prefix);
    const isRequested =
      versionId !== undefined && versionId !== "" && this.applicablePolicies(attached).some((p) => p.needs(VERSION));
    return isRequested ? values.withVersion(versionId) : values;
  }

  private verdictOn(action: string, wanted: Wanted, subject: Subject): Verdict {
    const { principal } = this;
    const question = questionOf(action, wanted, { principal, values: subject.values });
    const byIdentity = principal.canonicalId === ROOT_ACCOUNT_ID ? "allow" : evaluate(principal.policies, question);
    const byPolicy = evaluate(subject.attached, question);
    if (byPolicy === "deny" || byIdentity === "deny") return "deny";
    const bySession = principal.sessionPolicy === null ? "allow" : evaluate([principal.sessionPolicy], question);
    if (bySession !== "allow") return bySession;
    const byResource = (byPolicy === "allow" && this.policyCounts(subject)) || this.listAllows(action, subject);
    const isOwn = !this.hasAccounts || subject.settings === null || subject.owner === principal.canonicalId;
    if (principal.kind === "anonymous") return byResource ? "allow" : "none";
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

function questionOf(
  action: string,
  wanted: Wanted,
  by: { readonly principal: Principal; readonly values: RequestValues },
): AccessRequest {
  const path = wanted.key === "" ? wanted.bucket : `${wanted.bucket}/${wanted.key}`;
  return {
    action,
    resource: `arn:aws:s3:::${path}`,
    principalNames: namesOf(by.principal),
    values: by.values,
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
    `arn:aws:iam:::user/${canonicalId}`,
    `arn:aws:iam::${canonicalId}:user/${user}`,
    `arn:aws:iam::${canonicalId}:root`,
  ];
}

export function denied(): WireError {
  return new WireError("AccessDenied", S3_ERRORS.AccessDenied.message);
}
