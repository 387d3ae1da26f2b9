/**
 * DeleteObject removes a version, or creates a delete marker if the bucket is versioned and the request names no
 * version. Source: docs/s3.md §4.7.
 */
import type { Bucket } from "../bucket/catalog.ts";
import { isProtected } from "../bucket/object-lock.ts";
import { modeOf } from "../bucket/versioning.ts";
import type { CommitRequest, Remains, StoredVersion } from "../erasure/read/store.ts";
import { isOfDamage } from "../erasure/repair/clear-damage.ts";
import { bucketOf, knownBucket, type ObjectContext } from "./context/context.ts";
import { type EtagOf, etagForConditions } from "./context/known-etag.ts";
import { checkKey } from "./context/names.ts";
import { hasWriteConditions, judgeWrite, preconditionFailed } from "./context/precondition.ts";
import type { Conditions, DeleteObjectRequest, DeleteObjectResult } from "./context/types.ts";
import { actualSize, modTimeMs } from "./context/version-info.ts";
import { demandReplaceable, hasObjectLock, locked } from "./object-lock.ts";
import { NULL_VERSION } from "./put-object.ts";
import { VersionWrite } from "./write-version.ts";

export async function deleteObject(
  ctx: ObjectContext,
  request: DeleteObjectRequest,
  isAgain = false,
): Promise<DeleteObjectResult> {
  checkKey(request.key);
  const bucket = knownBucket(ctx, request.bucket) ?? (await bucketOf(ctx, request.bucket));
  const write = new VersionWrite(ctx, bucket, request);
  try {
    return await remove(ctx, request, bucket, write);
  } catch (error) {
    if (isAgain || !isOfDamage(error) || !(await write.clearDamage(remainsOf(request, bucket)))) throw error;
    return await deleteObject(ctx, request, true);
  }
}

async function remove(
  ctx: ObjectContext,
  request: DeleteObjectRequest,
  bucket: Bucket,
  write: VersionWrite,
): Promise<DeleteObjectResult> {
  const { conditions, key, versionId: named } = request;
  const mode = modeOf(bucket.versioning, key);
  const etagOf = await etagForConditions(ctx, request, conditions, named);
  const removal: CommitRequest["decide"] = (current) => {
    demandDeletable(conditions, current, etagOf);
    if (current === null) return null;
    demandUnlocked(ctx, request, current);
    return { kind: "delete-version", versionId: current.versionId };
  };
  if (named !== undefined) {
    const change = await write.commit({ versionId: named }, removal);
    return { versionId: named, isDeleteMarker: change?.before?.isDeleteMarker === true };
  }
  if (bucket.unreadable !== undefined) throw bucket.unreadable; // the effect depends on the bucket's versioning
  if (mode === "unversioned" || key.endsWith("/")) {
    if (hasWriteConditions(conditions)) await write.commit("latest", removal);
    else await write.commit({ versionId: NULL_VERSION }, removal, !hasObjectLock(bucket));
    return { versionId: null, isDeleteMarker: false };
  }
  const versionId = mode === "enabled" ? ctx.rng.uuid() : NULL_VERSION;
  const change = await write.commit("latest", (current, versionOf) => {
    demandDeletable(conditions, current, etagOf);
    if (current === null && hasWriteConditions(conditions)) return null; // the conditions are about an existing version
    demandReplaceable(ctx, versionId, versionOf);
    return { kind: "delete-marker", versionId };
  });
  return change === null ? { versionId: null, isDeleteMarker: false } : { versionId, isDeleteMarker: true };
}

/**
 * Returns what to do with versions that are too damaged to be read. They are kept if they may be locked, or if the
 * request has conditions that cannot be checked.
 */
function remainsOf({ conditions }: DeleteObjectRequest, bucket: Bucket): Remains {
  if (hasObjectLock(bucket) || hasWriteConditions(conditions)) return "keep";
  return bucket.versioning.status === "" ? "remove" : "set aside";
}

/** Throws if the version is under retention or legal hold. */
export function demandUnlocked(ctx: ObjectContext, request: DeleteObjectRequest, current: StoredVersion): void {
  if (isProtected(current.metaUsr, ctx.time.nowMs(), request.bypassGovernance)) throw locked(current);
}

/**
 * Throws unless the conditions allow the deletion. If-Match requires that the key exists, also with `*`
 * (docs/s3.md §4.1). Conditions on size and time hold if the key does not exist, as on AWS. A delete marker counts as
 * existing for `*`, but has no ETag, size or time that could match.
 */
export function demandDeletable(conditions: Conditions, current: StoredVersion | null, etagOf: EtagOf): void {
  if (current === null ? conditions.ifMatch === undefined : current.isDeleteMarker && isAnything(conditions)) return;
  const asksMore = conditions.ifMatchSizeBytes !== undefined || conditions.ifMatchModTimeMs !== undefined;
  const found =
    current === null || current.isDeleteMarker
      ? null
      : { etag: etagOf(current), modTimeMs: modTimeMs(current), sizeBytes: actualSize(current) };
  const verdict = judgeWrite(conditions, found);
  if (verdict !== "go") throw preconditionFailed(verdict === "absent" ? "If-Match" : verdict);
  if (asksMore && current?.isDeleteMarker === true) throw preconditionFailed("x-amz-if-match-size");
}

function isAnything({ ifMatch, ifNoneMatch, ifMatchSizeBytes, ifMatchModTimeMs }: Conditions): boolean {
  const asksMore = ifNoneMatch !== undefined || ifMatchSizeBytes !== undefined || ifMatchModTimeMs !== undefined;
  return !asksMore && ifMatch?.includes("*") === true;
}
