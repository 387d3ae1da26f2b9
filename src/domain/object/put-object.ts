/**
 * PutObject: stages the body, verifies it, takes the key's lock and commits. The body is staged before the lock is
 * taken, so that a slow client does not hold it. If anything fails, no version becomes visible.
 */

import { type ChecksumName, type ChecksumRecord, checksumFromBase64, DIGEST } from "#base/codec/checksum.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { modeOf } from "#domain/bucket/versioning.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { type DescribedContent, linkContent } from "./coding/linked-content.ts";
import { newCoding, stageContent, type VersionCoding } from "./coding/new-coding.ts";
import { bucketOf, knownBucket, type ObjectContext } from "./context/context.ts";
import { withDefaultChecksum } from "./context/default-checksum.ts";
import { ObjectError } from "./context/errors.ts";
import { expiryOfNew } from "./context/expiry.ts";
import { etagForConditions } from "./context/known-etag.ts";
import { checkKey } from "./context/names.ts";
import { evaluateWriteConditions, preconditionFailed } from "./context/precondition.ts";
import { checkQuota } from "./context/quota.ts";
import type { Checksum, Conditions, OpenedObject, PutObjectRequest, PutObjectResult } from "./context/types.ts";
import { modTimeMs, userMetadata } from "./context/version-info.ts";
import { lockOfNewVersion, readsForWrite, requireLockable, requireReplaceable } from "./object-lock.ts";
import { VersionWrite } from "./write-version.ts";

export const OBJECT_BYTES_MAX = 5 * 2 ** 40;
export const NULL_VERSION = "null";
/** Receiving a body of this size costs less than checking the quota both before the body and at the commit. */
const UNCHECKED_BYTES_MAX = 64 * 1024;

/** What is decided about a new version before its content is staged. */
interface PutTarget {
  readonly bucket: Bucket;
  readonly versionId: string;
  readonly coding: VersionCoding;
}

/** A concurrent write came first. Unverified bytes must not replace that write's content. */
class SourceReplaced extends Error {}

/**
 * Stores the body as a new version, and resolves once that is durable. Throws ObjectError, QuorumError, or the body's
 * own error.
 */
export async function putObject(ctx: ObjectContext, request: PutObjectRequest): Promise<PutObjectResult> {
  const { storageClass, sameContentAs } = request;
  checkKey(request.key);
  const bucket = knownBucket(ctx, request.bucket) ?? (await bucketOf(ctx, request.bucket));
  requireAdmissible(bucket, request);

  const body = withDefaultChecksum(ctx, request.body);
  if (body.sizeBytes > UNCHECKED_BYTES_MAX) await checkQuota(ctx, bucket, body.sizeBytes);

  const mode = modeOf(bucket.versioning, request.key);
  using coding = await newCoding(ctx, {
    place: request,
    bucket,
    contentType: request.metadata.get("content-type") ?? "",
    sizeBytes: body.sizeBytes,
    encryption: request.encryption,
  });

  const versionId = mode === "enabled" ? (request.newVersionId ?? ctx.rng.uuid()) : NULL_VERSION;
  request.onAccepted?.({ versionId: mode === "enabled" ? versionId : null, encryption: coding.encryption });

  const target = { bucket, versionId, coding };
  const linked = sameContentAs === undefined ? null : await putLinked(ctx, request, target, sameContentAs);
  if (linked !== null) return linked;

  await using content = await stageContent(
    ctx,
    {
      bucket: request.bucket,
      key: request.key,
      body,
      sizeBytes: body.sizeBytes,
      sizeIsMax: body.sizeIsMax === true,
      digests: body.digests | DIGEST.md5,
      storageClass,
      inline: mode === "enabled" ? "versioned" : "unversioned",
      signal: request.by.signal,
    },
    coding,
  );
  body.verify(content.digests);

  const etag = coding.etag(ctx, content.digests.md5);
  const given = body.checksum();
  const record = given === null ? null : fullChecksum(given);

  const checksum: Checksum | null = given === null ? null : { ...given, type: "FULL_OBJECT", parts: 0 };
  const { staged, sizeBytes } = content;
  const metaSys = coding.versionMeta(ctx, { internal: request.internal, sizeBytes, record });
  return await commitContent(ctx, request, target, { staged, sizeBytes, etag, checksum, metaSys });
}

/** Commits links to the stored bytes of `source`. Returns null, and changes nothing, if the body must be written. */
async function putLinked(
  ctx: ObjectContext,
  request: PutObjectRequest,
  target: PutTarget,
  source: OpenedObject,
): Promise<PutObjectResult | null> {
  await using content = await linkContent(ctx, request, source, target);
  if (content === null) return null;
  if (content.isVerified) return await commitContent(ctx, request, target, content);

  const requireBase = (current: StoredVersion | null): void => {
    request.requireBase?.(current);
    if (current?.writeStamp !== source.version.writeStamp) throw new SourceReplaced();
  };
  try {
    return await commitContent(ctx, { ...request, requireBase }, target, content);
  } catch (error) {
    if (error instanceof SourceReplaced) return null;
    throw error;
  }
}

async function commitContent(
  ctx: ObjectContext,
  request: PutObjectRequest,
  target: PutTarget,
  { staged, sizeBytes, etag, checksum, metaSys }: DescribedContent,
): Promise<PutObjectResult> {
  const { tagging, storageClass } = request;
  const { bucket, coding } = target;
  const etagOf = await etagForConditions(ctx, request, request.conditions);

  const present = knownBucket(ctx, bucket.name) ?? (await bucketOf(ctx, bucket.name));
  const versionId = needsOwnId(present, request.key, target.versionId) ? ctx.rng.uuid() : target.versionId;
  const reads = request.requireBase === undefined ? readsForWrite(bucket, versionId, request.conditions) : "latest";
  const write = new VersionWrite(ctx, bucket, request, sizeBytes);
  write.shown = { etag: etag.shown, sizeBytes };
  const change = await write.commit(reads, (current, versionOf) => {
    requireConditions(request.conditions, current, etagOf);
    request.requireBase?.(current);
    requireReplaceable(ctx, versionId, versionOf);

    const lock = lockOfNewVersion(ctx, bucket, request.lock);
    return {
      kind: "put",
      versionId,
      staged,
      modTimeNs: write.isVersioned() ? undefined : request.modTimeNs,
      metaUsr: userMetadata(request.metadata, { etag: etag.stored, tagging, storageClass, lock }),
      metaSys,
    };
  });

  const modTimeNs = change?.after.modTimeNs ?? 0n;
  return {
    etag: etag.shown,
    versionId: versionId === NULL_VERSION ? null : versionId,
    checksum,
    modTimeNs,
    encryption: coding.encryption,
    expiry: expiryOfNew(bucket, request.key, { sizeBytes, tagging, modTimeNs }),
  };
}

/**
 * Whether a client's write that began as the null version must get an id of its own. `bucket` has the present settings.
 *
 * Race: (1) a user who may only write begins an upload; (2) versioning is enabled; (3) the user completes the upload,
 * at any later time. Without a new id, it would replace the null version, which versioning protects by then.
 */
export function needsOwnId(bucket: Bucket, key: string, versionId: string): boolean {
  return versionId === NULL_VERSION && modeOf(bucket.versioning, key) === "enabled";
}

/**
 * Makes the checks that do not need the content. Throws EntityTooLarge above the size limit, and InvalidRequest for a
 * lock in a bucket without object lock.
 */
function requireAdmissible(bucket: Bucket, { body, lock }: PutObjectRequest): void {
  if (body.sizeBytes > OBJECT_BYTES_MAX) {
    throw new ObjectError("EntityTooLarge", "Your proposed upload exceeds the maximum allowed object size.");
  }
  requireLockable(bucket, lock);
}

/** Returns the stored form of the checksum of a version that was written in one piece. */
export function fullChecksum({ algorithm, value }: { algorithm: ChecksumName; value: string }): ChecksumRecord {
  return {
    algorithm,
    type: "FULL_OBJECT",
    value: checksumFromBase64(algorithm, value),
    parts: 0,
    partValues: [],
    trailing: false,
  };
}

/**
 * Checks the conditions of a write. Throws NoSuchKey if they need an object that does not exist, and PreconditionFailed
 * if a condition does not hold.
 */
export function requireConditions<V extends Pick<StoredVersion, "isDeleteMarker" | "modTimeNs">>(
  conditions: Conditions,
  current: V | null,
  etagOf: (version: V) => string,
): void {
  const found =
    current === null || current.isDeleteMarker ? null : { etag: etagOf(current), modTimeMs: modTimeMs(current) };
  const verdict = evaluateWriteConditions(conditions, found);
  if (verdict === "absent") throw new ObjectError("NoSuchKey", "The specified key does not exist.");
  if (verdict !== "go") throw preconditionFailed(verdict);
}
