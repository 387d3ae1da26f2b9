/**
 * CopyObject creates a new version with the content of another one. Metadata and tags are copied or replaced by their
 * directives. Source: docs/reference/s3.md §4.6, §3.4.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { modeOf } from "#domain/bucket/versioning.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { CopiedBody } from "./coding/copied-body.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import { checkKey } from "./context/names.ts";
import { evaluateReadConditions, preconditionFailed } from "./context/precondition.ts";
import { RESTORE_KEYS } from "./context/remote-data.ts";
import type {
  AcceptedWrite,
  CopyObjectRequest,
  CopyObjectResult,
  CopySource,
  OpenedObject,
  VersionInfo,
} from "./context/types.ts";
import {
  actualSize,
  modTimeMs,
  REDIRECT_LOCATION_KEY,
  STORAGE_CLASS_KEY,
  TAGGING_KEY,
} from "./context/version-info.ts";
import { openObject } from "./get-object.ts";
import { requireLockable } from "./object-lock.ts";
import { NULL_VERSION, putObject, requireConditions } from "./put-object.ts";

/** Metadata that is not copied, because it belongs to the source version. */
const NOT_COPIED = [
  "etag",
  ...RESTORE_KEYS,
  "X-Amz-Replication-Status",
  "x-amz-storage-class",
  "X-Amz-Tagging",
  REDIRECT_LOCATION_KEY,
];
const LOCK_PREFIX = "x-amz-object-lock-";
/** Attempts for a copy onto the same key. An attempt fails only if another change of the key succeeds meanwhile. */
const ATTEMPTS_MAX = 10;

/** A concurrent write has changed what a copy onto the same key takes from its source. */
class SourceChanged extends Error {}

/** Opens the source of a copy and checks its conditions. Throws ObjectError, whose details name the source. */
export async function openSource(ctx: ObjectContext, source: CopySource): Promise<OpenedObject> {
  try {
    const opened = await openObject(ctx, { ...source, conditions: {} });
    const { info } = opened;
    const failed = evaluateReadConditions(source.conditions, { etag: info.etag, modTimeMs: modTimeMs(info) });
    if (failed === null) {
      source.onOpened?.(info);
      return opened;
    }

    await opened[Symbol.asyncDispose]();
    throw preconditionFailed(`x-amz-copy-source-${failed}`);
  } catch (error) {
    throw error instanceof ObjectError ? ofSource(error, source) : error;
  }
}

function ofSource(error: ObjectError, { bucket, key, versionId }: CopySource): ObjectError {
  if (error.code !== "DeleteMarker") {
    return new ObjectError(error.code, error.message, { ...error.detail, bucket, key }, { cause: error });
  }
  if (versionId === undefined) return new ObjectError("NoSuchKey", error.message, { bucket, key });
  return new ObjectError(
    "InvalidRequest",
    "The source of a copy request may not specifically refer to a delete marker by version id.",
  );
}

/**
 * Copies a version to a new version of the target key. Throws ObjectError if the source cannot be opened or the write
 * is refused, and QuorumError if too few drives respond or the key keeps changing.
 */
export async function copyObject(ctx: ObjectContext, request: CopyObjectRequest): Promise<CopyObjectResult> {
  checkKey(request.key);

  // Concurrent copies would use up each other's attempts, because rewriting an object can change its stored ETag.
  const name = `${request.bucket}/${request.key}`;
  using _ = updatesLatest(request) ? await ctx.selfCopies.acquire(name, request.by.signal) : null;

  // The client may have received the version id already, so all attempts must use the same id.
  let newVersionId: string | undefined;
  const onAccepted = (write: AcceptedWrite): void => {
    if (write.versionId !== null && write.versionId !== NULL_VERSION) newVersionId = write.versionId;
    request.onAccepted?.(write);
  };

  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      return await copyOnce(ctx, { ...request, onAccepted }, newVersionId);
    } catch (error) {
      if (!(error instanceof SourceChanged)) throw error;
    }
  }
  throw new QuorumError("WriteQuorum", "the object kept changing while it was copied onto itself");
}

async function copyOnce(
  ctx: ObjectContext,
  request: CopyObjectRequest,
  newVersionId: string | undefined,
): Promise<CopyObjectResult> {
  const bucket = await bucketOf(ctx, request.bucket);
  requireLockable(bucket, request.lock);

  await using source = await openSource(ctx, request.source);
  const { info } = source;
  requireChange(request, info, bucket);

  const metadata = new Map(request.replaceMetadata ?? copiedMetadata(info));
  if (request.redirectLocation !== null) metadata.set(REDIRECT_LOCATION_KEY, request.redirectLocation);
  const algorithm = request.checksumAlgorithm ?? info.checksum?.algorithm ?? "CRC64NVME";
  await using body = new CopiedBody(source, 0, info.sizeBytes, algorithm, request.by.signal.client);

  const { by, conditions, encryption, internal, key, lock } = request;
  const nullId = modeOf(bucket.versioning, key) === "suspended" ? NULL_VERSION : null; // a copy's response shows it
  const sourceVersionId = info.versionId === NULL_VERSION ? null : info.versionId;
  const made = await putObject(ctx, {
    onAccepted: (write) => request.onAccepted?.({ ...write, versionId: write.versionId ?? nullId, sourceVersionId }),
    bucket: request.bucket,
    key,
    by,
    body,
    sameContentAs: mayKeepBytes(request, info) ? source : undefined,
    newVersionId,
    requireBase: updatesLatest(request) ? (latest) => requireSameSource(request, source.version, latest) : undefined,
    conditions,
    metadata,
    tagging: request.replaceTagging ?? info.tagging,
    storageClass: request.storageClass ?? info.storageClass,
    lock,
    encryption,
    ...(internal === undefined ? {} : { internal }),
  });

  return {
    ...made,
    versionId: made.versionId ?? nullId,
    sourceHasChecksum: info.checksum !== null,
    sourceVersionId,
  };
}

function isOntoItself({ bucket, key, source }: CopyObjectRequest): boolean {
  return bucket === source.bucket && key === source.key;
}

/** Returns whether the copy reads the key's latest version in order to replace that version. */
function updatesLatest(request: CopyObjectRequest): boolean {
  return isOntoItself(request) && request.source.versionId === undefined;
}

/**
 * Checks that a copy of `latest` would equal the copy of `source`, and throws SourceChanged otherwise. Concurrent
 * copies that replace the metadata, as caches send for a popular key, therefore do not make each other retry.
 *
 * Race: (1) the copy opens its source; (2) another client overwrites or deletes the key, and gets 200; (3) the copy
 * commits. Without this check, the old content would return.
 */
function requireSameSource(request: CopyObjectRequest, source: StoredVersion, latest: StoredVersion | null): void {
  if (latest === null || latest.isDeleteMarker) throw new SourceChanged();
  if (!Bun.deepEquals(takenFrom(request, source), takenFrom(request, latest))) throw new SourceChanged();
}

/** Returns what identifies a version's content, and the metadata that the copy does not replace. */
function takenFrom(request: CopyObjectRequest, version: StoredVersion): object {
  const { metaUsr } = version;
  return {
    etag: metaUsr.get("etag"),
    sizeBytes: actualSize(version),
    metadata: request.replaceMetadata ?? copiedMetadata({ metadata: metaUsr }),
    tagging: request.replaceTagging ?? metaUsr.get(TAGGING_KEY),
    storageClass: request.storageClass ?? metaUsr.get(STORAGE_CLASS_KEY),
  };
}

/**
 * Returns whether a copy may keep the stored bytes, as far as the request is concerned. linked-content.ts compares the
 * codings.
 */
function mayKeepBytes(request: CopyObjectRequest, { checksum, encryption }: VersionInfo): boolean {
  if (!isOntoItself(request)) return false;

  // Copying an encrypted object without new metadata is the way to give it a new object key.
  if (encryption !== null && request.replaceMetadata === null && request.replaceTagging === null) return false;

  const wanted = request.checksumAlgorithm;
  return wanted === null || (checksum?.algorithm === wanted && checksum.type === "FULL_OBJECT");
}

/** Returns the metadata that a copy takes from its source. */
export function copiedMetadata({ metadata }: Pick<VersionInfo, "metadata">): Map<string, string> {
  return new Map([...metadata].filter(([name]) => !NOT_COPIED.includes(name) && !name.startsWith(LOCK_PREFIX)));
}

/**
 * Refuses, with InvalidCopy, a copy of an object onto itself without any change. Naming a storage class counts as a
 * change, even if it is the current one. So does a default encryption of the bucket, because a copy is the way to apply
 * it to existing objects. The request's conditions are checked first.
 */
function requireChange(request: CopyObjectRequest, info: VersionInfo, bucket: Bucket): void {
  if (!isOntoItself(request)) return;

  const changes =
    request.replaceMetadata !== null ||
    request.replaceTagging !== null ||
    request.redirectLocation !== null ||
    request.source.versionId !== undefined ||
    request.encryption !== undefined ||
    request.storageClass !== null ||
    bucket.metadata.documents.encryption.length > 0 ||
    info.encryption?.kind === "SSE-C"; // the copy is stored without the customer's key
  if (changes) return;

  requireConditions(request.conditions, info, () => info.etag);
  throw new ObjectError(
    "InvalidCopy",
    "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
  );
}
