/**
 * ObjectContext has what all operations of the object layer need. The server has one, built in node/assembly/.
 */

import type { Codec } from "#base/codec/native.ts";
import type { Locks } from "#base/core/locks.ts";
import type { SpanSink } from "#base/observe/live/trace.ts";
import type { ObjectAudit } from "#base/observe/targets/audit-entry.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Bucket, Buckets, SettingsTarget } from "#domain/bucket/catalog.ts";
import type { Store } from "#store/erasure/store.ts";
import type { CommitHooks } from "./commit-hooks.ts";
import { ObjectError } from "./errors.ts";
import { checkBucketName } from "./names.ts";
import type { QuotaLedger } from "./quota.ts";
import type { Transforms } from "./transforms.ts";
import type { ChecksumName, VersionCheck } from "./types.ts";
import type { UserRights } from "./user-rights.ts";

export interface ObjectContext {
  readonly store: Store;
  readonly buckets: Buckets;
  readonly codec: Codec;
  readonly clock: Clock;
  /** The time by which versions expire and retention ends (core/cautious-time.ts). */
  readonly time: { nowMs(): number; readonly earliestDateMs?: number };
  readonly rng: Rng;
  readonly transforms: Transforms;
  /** "" if none is configured. */
  readonly region: string;
  /** Serializes requests that complete or abort the same upload, by upload id. */
  readonly ending: Locks;
  /** Serializes this process's copies of an object onto itself, by `bucket/key`. */
  readonly selfCopies: Locks;
  readonly hooks: CommitHooks;
  readonly quotas: QuotaLedger;
  /** The checksum algorithm for uploads without a checksum. null if they get none. */
  readonly defaultChecksum: ChecksumName | null;
  /** Whether versions under COMPLIANCE retention keep their data on the drives, out of the tiers. */
  readonly complianceStaysLocal: boolean;
  /** Only in the context of one request: checks its permissions inside a change of a bucket's settings. */
  readonly confirm?: SettingsTarget["confirm"];
  /** Only in the context of one request: what its caller may do now. */
  readonly rights?: () => UserRights;
  /** Only in the context of one request, and only if it has some: its verdicts that depend on a version. */
  readonly versionChecks?: readonly VersionCheck[];
  /** Receives traces of this work. Default: none are made. */
  readonly spans?: SpanSink | undefined;
  /** Default: no entries are made. */
  readonly audit?: ObjectAudit | undefined;
}

/** Returns a bucket as the target of a change that is made for the request of this context. */
export function settingsTarget(ctx: ObjectContext, { name }: Pick<Bucket, "name">): SettingsTarget {
  return { name, confirm: ctx.confirm };
}

/** Returns the bucket. Throws NoSuchBucket. */
export async function bucketOf(ctx: ObjectContext, name: string): Promise<Bucket> {
  checkBucketName(name);
  const bucket = await ctx.buckets.get(name);
  if (bucket === null) throw noSuchBucket(name);
  return bucket;
}

export function noSuchBucket(name: string): ObjectError {
  return new ObjectError("NoSuchBucket", "The specified bucket does not exist", { bucket: name });
}

/**
 * Returns the bucket without waiting, or null if it was not looked up recently or does not exist. Throws like
 * `checkBucketName`.
 */
export function knownBucket(ctx: ObjectContext, name: string): Bucket | null {
  checkBucketName(name);
  return ctx.buckets.known(name);
}
