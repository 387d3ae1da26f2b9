/**
 * AccessFacts looks up what authorization needs: a bucket's settings and compiled policy, and the ACL and tags of a
 * version. The server has one. Settings are cached as long as the bucket's metadata document that they were parsed
 * from. Compiled policies have a limit of their own, because they can take 500 times the bytes of their documents.
 */

import { Generations } from "#base/core/generations.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import { type AccessSettings, accessSettings, type Ownership } from "#domain/bucket/access-settings.ts";
import { ACL_KEY, type Acl, ANONYMOUS_ID, byAccount, decodeAcl } from "#domain/bucket/acl.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { BucketMetadataFile } from "#domain/bucket/metadata-format.ts";
import { type Policy, parsePolicy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { PolicyTurns } from "#domain/iam/policy/policy-turns.ts";
import { type Accounts, type Identities, NO_OTHER_ACCOUNTS, ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";
import { WireError } from "../wire/wire-error.ts";

const DENY_ALL = '{"Statement":[{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}]}';
const NO_POLICIES: readonly Policy[] = [];
const POLICIES_MAX = 10_000;
const POLICIES_WEIGHT = {
  max: 32 * 1024 * 1024,
  of: ([policy]: readonly [Policy], document: string) => policy.weightBytes + document.length,
};

/** What policies and ACLs see of a version. */
export interface VersionAccess {
  readonly metaUsr: ReadonlyMap<string, string>;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
}

/** Returns what policies and ACLs see of an opened version. */
export function accessOf({ tagging, internal }: VersionInfo): VersionAccess {
  return { metaUsr: new Map([[TAGGING_KEY, tagging]]), metaSys: internal };
}

/** Where a wildcard grants the actions of replication: nowhere, in buckets without object lock, or everywhere. */
type ReplicationWildcard = "off" | "unlocked" | "on";

export interface AccessOptions {
  readonly objectOwnership: Ownership;
  readonly versionActions: "either" | "aws";
  /** Default: "unlocked". */
  readonly replicationWildcard?: ReplicationWildcard;
}

/** What a bucket's metadata says about access. */
interface BucketAccess {
  readonly settings: AccessSettings;
  /** The document of its policy, or "". */
  readonly policy: string;
}

export class AccessFacts {
  private readonly policies = new Generations<readonly [Policy]>(POLICIES_MAX, undefined, POLICIES_WEIGHT);
  private readonly known = new WeakMap<BucketMetadataFile, BucketAccess>();

  /** Whether each user is an account of its own. Otherwise all users belong to root's account. */
  readonly hasAccounts: boolean;
  /** The accounts that can be grantees in access control lists. */
  readonly accounts: Accounts;
  readonly defaultOwnership: Ownership;
  /** Whether a request that names a version needs the action for versions, as on AWS. */
  readonly needsVersionActions: boolean;
  readonly replicationWildcard: ReplicationWildcard;
  readonly turns = new PolicyTurns({
    yieldNow: () => this.objects.clock.yieldNow(),
    busyError: () => new WireError("SlowDownRead", "Too many requests with costly policies. Reduce your request rate."),
  });
  private readonly warnings: LogLimiter;

  constructor(
    private readonly objects: ObjectContext,
    identities: Identities,
    { objectOwnership: defaultOwnership, versionActions, replicationWildcard = "unlocked" }: AccessOptions,
    private readonly log: Log,
    /** Whether a peer in site replication signs with this access key. */
    readonly isSiteKey: (accessKey: string) => boolean = () => false,
  ) {
    this.defaultOwnership = defaultOwnership;
    this.needsVersionActions = versionActions === "aws";
    this.replicationWildcard = replicationWildcard;
    this.hasAccounts = defaultOwnership === "ObjectWriter";
    this.accounts = this.hasAccounts ? identities : NO_OTHER_ACCOUNTS;
    this.warnings = new LogLimiter(objects.clock, ONCE);
  }

  /** Returns the account of a canonical id, as it is stored or shown. */
  accountOf = (id: string): string => (this.hasAccounts || id === ANONYMOUS_ID ? id : ROOT_ACCOUNT_ID);

  /** Logs a warning, once per process, when a client sends a canned ACL for a bucket without ACLs. */
  listIgnored(bucket: string, canned: string): void {
    if (!this.warnings.shouldLog()) return;

    this.log.warn("x-amz-acl ignored: ACLs are disabled for this bucket", {
      bucket,
      acl: canned,
      hint:
        "to allow public access, use a bucket policy, " +
        "or enable ACLs in the bucket's ownership controls. Logged only once.",
    });
  }

  /** Logs a warning, once per process and condition key, when a policy needs a value that a proxy hides. */
  onUnknownValue = (key: string, address: string): void => {
    if (!this.warnings.shouldLog(key)) return;

    const hint =
      key === "s3:tlsversion"
        ? "set the minimum TLS version in the proxy, and remove the condition"
        : "if this address is your proxy, list it in --trusted-proxies, and check --proxy-header";
    this.log.warn("policy condition cannot be checked behind a proxy", { condition: key, address, hint });
  };

  async bucket(name: string): Promise<Bucket | null> {
    return await this.objects.buckets.get(name);
  }

  settings(bucket: Bucket): AccessSettings {
    return this.of(bucket).settings;
  }

  /** Returns the bucket's policy, or an empty array. */
  policyOf(bucket: Bucket): readonly Policy[] {
    const document = this.of(bucket).policy;
    if (document === "") return NO_POLICIES;

    let policies = this.policies.get(document);
    if (policies === undefined) {
      policies = [this.compiled(document)];
      this.policies.set(document, policies);
    }
    return policies;
  }

  /**
   * Reads a version for an access decision. Returns null if there is no such version or if it is a delete marker.
   * `versionId` is as the client wrote it.
   */
  async version(at: {
    readonly bucket: string;
    readonly key: string;
    readonly versionId?: string | undefined;
  }): Promise<VersionAccess | null> {
    const version = await this.objects.store.readVersion(at.bucket, at.key, at.versionId?.toLowerCase() || undefined);
    return version === null || version.isDeleteMarker ? null : version;
  }

  aclOf({ metaSys }: VersionAccess, bucketOwner: string): Acl {
    return byAccount(decodeAcl(metaSys.get(ACL_KEY), bucketOwner), this.accountOf);
  }

  /** Compiles a policy. An invalid one may have contained denials, so it denies everything to everyone but root. */
  private compiled(document: string): Policy {
    try {
      return parsePolicy(document, "resource");
    } catch (error) {
      if (error instanceof PolicyError) return parsePolicy(DENY_ALL, "resource");
      throw error;
    }
  }

  private of({ metadata }: Bucket): BucketAccess {
    const known = this.known.get(metadata);
    if (known !== undefined) return known;

    const document = metadata.own.get("ownPolicy") ?? metadata.documents.policy;
    const policy = Buffer.from(document).toString();

    const stored = accessSettings(metadata, ROOT_ACCOUNT_ID);
    const { accountOf } = this;
    const settings = { ...stored, owner: accountOf(stored.owner), acl: byAccount(stored.acl, accountOf) };

    const parsed = { settings, policy };
    this.known.set(metadata, parsed);
    return parsed;
  }
}
