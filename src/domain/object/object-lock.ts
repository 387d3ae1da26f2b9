/**
 * Object lock for versions: initial retention and legal hold, later changes of them, and protection of null versions
 * against being replaced. All checks run under the key's lock. Source: docs/reference/s3.md §4.11.
 */

import type { Bucket } from "#domain/bucket/catalog.ts";
import {
  isProtected,
  LOCK_HOLD_KEY,
  LOCK_MODE_KEY,
  LOCK_UNTIL_KEY,
  lockMetadata,
  mayChangeRetention,
  type RequestedLock,
  type Retention,
  retentionOf,
} from "#domain/bucket/object-lock.ts";
import type { CommitRequest, StoredVersion, VersionLookup } from "#store/erasure/store.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import { checkKey } from "./context/names.ts";
import { hasWriteConditions } from "./context/precondition.ts";
import { mustStayLocal, remoteDataOf } from "./context/remote-data.ts";
import { changeTimeEntry } from "./context/replication-meta.ts";
import type { Conditions, LockChange, TaggingRequest, VersionInfo } from "./context/types.ts";
import { patchVersion } from "./patch-version.ts";
import { getTagging } from "./tagging.ts";

const NULL_VERSION = "null";

/** Whether object lock is turned on for the bucket. */
export function hasObjectLock(bucket: Bucket): boolean {
  return bucket.metadata.documents.objectLock.length > 0;
}

/** Returns the lock metadata of a new version: what the client wants, or the bucket's default retention. */
export function lockOfNewVersion(
  ctx: ObjectContext,
  bucket: Bucket,
  requested: RequestedLock,
): ReadonlyMap<string, string> {
  requireLockable(bucket, requested);
  return lockMetadata(bucket.metadata.documents.objectLock, requested, retentionStartMs(ctx));
}

/** When a default retention begins, in ms since 1970. A clock that is far behind would end it early. */
export function retentionStartMs({ clock, time }: ObjectContext): number {
  return Math.max(clock.nowMs(), time.earliestDateMs ?? 0);
}

/**
 * Refuses, with InvalidRequest, a retention or legal hold in a bucket without object lock. Called before the body is
 * read.
 */
export function requireLockable(bucket: Bucket, requested: RequestedLock): void {
  if ((requested.retention !== null || requested.legalHold !== null) && !hasObjectLock(bucket)) {
    throw new ObjectError("InvalidRequest", "Bucket is missing Object Lock Configuration", { bucket: bucket.name });
  }
}

/** Returns what a write must read before it commits. A null version that would be replaced can be locked. */
export function readsForWrite(bucket: Bucket, versionId: string, conditions: Conditions): CommitRequest["reads"] {
  return hasWriteConditions(conditions) || (versionId === NULL_VERSION && hasObjectLock(bucket)) ? "latest" : "none";
}

/** Refuses, with ObjectError, a write that would replace a locked null version. No permission allows that. */
export function requireReplaceable(ctx: ObjectContext, versionId: string, versionOf: VersionLookup): void {
  const replaced = versionId === NULL_VERSION ? versionOf(versionId) : null;
  if (replaced !== null && isProtected(replaced.metaUsr, ctx.time.nowMs(), false)) throw locked(ctx, replaced);
}

/** Returns the error for a change that object lock forbids. The error says so if only a doubted clock is the cause. */
export function locked({ time, clock }: ObjectContext, { versionId, metaUsr }: StoredVersion): ObjectError {
  const isDelayed = isProtected(metaUsr, time.nowMs(), false) && !isProtected(metaUsr, clock.nowMs(), false);
  const cause = isDelayed ? " The server does not trust its clock yet: see sherd clock." : "";
  return new ObjectError("ObjectLocked", `Access Denied because object protected by object lock.${cause}`, {
    versionId,
  });
}

/**
 * Returns the version whose retention or legal hold is requested. Throws like `getTagging`, and InvalidRequest if the
 * bucket has no object lock.
 */
export async function lockedVersion(ctx: ObjectContext, request: TaggingRequest): Promise<VersionInfo> {
  const info = await getTagging(ctx, request);
  await lockBucket(ctx, request);
  return info;
}

async function lockBucket(ctx: ObjectContext, request: TaggingRequest): Promise<void> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);
  if (!hasObjectLock(bucket)) {
    throw new ObjectError("InvalidRequest", "Bucket is missing Object Lock Configuration", { bucket: bucket.name });
  }
}

/**
 * Sets the retention, or removes it if it is null. Returns the id of the changed version. Throws ObjectError if the
 * date is in the past, if the current retention forbids the change, or if a version in a tier may not come under
 * COMPLIANCE.
 */
export async function putRetention(
  ctx: ObjectContext,
  request: LockChange & { readonly retention: Retention | null; readonly bypassGovernance: boolean },
): Promise<{ readonly versionId: string }> {
  const { retention } = request;
  if (retention !== null && Date.parse(retention.until) <= ctx.clock.nowMs()) {
    throw new ObjectError("InvalidArgument", "The retain until date must be in the future!", {
      argumentName: "RetainUntilDate",
    });
  }

  const change = new Map([
    [LOCK_MODE_KEY, retention?.mode ?? null],
    [LOCK_UNTIL_KEY, retention?.until ?? null],
  ]);
  return await patch(ctx, request, change, (current) => {
    const now = ctx.time.nowMs();
    if (!mayChangeRetention(retentionOf(current.metaUsr), retention, now, request.bypassGovernance)) {
      throw locked(ctx, current);
    }

    // One that is under COMPLIANCE in a tier already, as MinIO may have left it, can only gain by a later date.
    const isNew = retention?.mode === "COMPLIANCE" && !mustStayLocal(ctx, current.metaUsr, now);
    if (isNew && ctx.complianceStaysLocal && remoteDataOf(current) !== null) {
      throw new ObjectError(
        "InvalidObjectState",
        "COMPLIANCE cannot protect data in a tier. Recall the version first.",
      );
    }
  });
}

/**
 * Sets a version's legal hold. Returns the id of the changed version. Throws ObjectError if the bucket has no object
 * lock, or if the version is missing or a delete marker.
 */
export async function putLegalHold(
  ctx: ObjectContext,
  request: LockChange & { readonly legalHold: "ON" | "OFF" },
): Promise<{ readonly versionId: string }> {
  return await patch(ctx, request, new Map([[LOCK_HOLD_KEY, request.legalHold]]), () => undefined);
}

async function patch(
  ctx: ObjectContext,
  request: LockChange,
  metaUsr: ReadonlyMap<string, string | null>,
  requireAllowed: (current: StoredVersion) => void,
): Promise<{ readonly versionId: string }> {
  await lockBucket(ctx, request);
  return await patchVersion(ctx, request, (current) => {
    requireAllowed(current);
    const setting = metaUsr.has(LOCK_HOLD_KEY) ? "legalHold" : "retention";
    return { metaUsr, metaSys: changeTimeEntry(current, setting, ctx.clock.nowNs()) };
  });
}
