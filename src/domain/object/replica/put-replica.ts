/**
 * Stores a version that another site sends, in one piece or as an upload. It keeps its id, time, ETag and checksum.
 * The default checksum does not apply, and the bucket's default retention only where it cannot travel back (ADR 0078).
 */

import { type ChecksumName, type ChecksumType, DIGEST } from "#base/codec/checksum.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import {
  defaultRetention,
  LOCK_MODE_KEY,
  LOCK_UNTIL_KEY,
  type Retention,
  retentionOf,
} from "#domain/bucket/object-lock.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { newCoding, stageContent, VersionCoding } from "../coding/new-coding.ts";
import { sealedPlainSize } from "../coding/upload-coding.ts";
import { bucketOf, type ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import { etagForConditions } from "../context/known-etag.ts";
import { checkKey } from "../context/names.ts";
import { localId } from "../context/null-versions.ts";
import { opaqueEtag } from "../context/object-key.ts";
import { hasWriteConditions } from "../context/precondition.ts";
import { checkQuota } from "../context/quota.ts";
import {
  isNew,
  isSameObject,
  mergedSettings,
  type ReplicaId,
  replicaExistsError,
  requireVersioned,
} from "../context/replica-rules.ts";
import { KEPT_UNTIL_KEY, replicaEntries, SETTING_NAMES, SETTINGS, timeEntry } from "../context/replication-meta.ts";
import type { Conditions, CreateUploadResult, Encryption, EncryptionInfo, ObjectBody } from "../context/types.ts";
import { userMetadata } from "../context/version-info.ts";
import { displacingNull, type RequireVacant } from "../displace-null.ts";
import { liftingExpiry, requireUnhidden } from "../lift-expiry.ts";
import { beginUpload } from "../multipart.ts";
import { retentionStartMs } from "../object-lock.ts";
import { fullChecksum, NULL_VERSION, OBJECT_BYTES_MAX, requireConditions } from "../put-object.ts";
import { VersionWrite } from "../write-version.ts";
import {
  type ReplicaVersionTarget,
  requireLockableSettings,
  type SentSettings,
  timedSettings,
} from "./replica-changes.ts";

/** Above this size the key is read before the body, so that a repeated request is refused without its data. */
const UNCHECKED_BYTES_MAX = 1024 * 1024;

export interface NewReplica extends ReplicaVersionTarget {
  /** Content headers and user metadata, under their stored names. */
  readonly metadata: ReadonlyMap<string, string>;
  readonly settings: SentSettings;
  readonly storageClass: string;
  /** If absent, the bucket's default applies. */
  readonly encryption: Encryption | undefined;
  /** For SSE-C: the MetaSys entries with the sealed key. The body is then ciphertext, and is stored as it comes. */
  readonly seal: ReadonlyMap<string, Uint8Array> | null;
}

export interface PutReplicaRequest extends NewReplica, ReplicaId {
  /** The ETag at the source; "" = the MD5 of the body. */
  readonly etag: string;
  readonly body: ObjectBody;
  /** On the key's latest version. Servers send none, but a policy may have admitted the request because of them. */
  readonly conditions?: Conditions;
}

/**
 * Returns the ETag and the encryption that clients see. Throws PreconditionFailed if the version is not new; its
 * settings are merged then, because a sender may have changed them between two attempts.
 */
export async function putReplica(
  ctx: ObjectContext,
  request: PutReplicaRequest,
): Promise<{ readonly etag: string; readonly encryption: EncryptionInfo | null }> {
  const { body, versionId, seal, conditions = {} } = request;
  const bucket = await admit(ctx, request);

  if (body.sizeBytes > OBJECT_BYTES_MAX) {
    throw new ObjectError("EntityTooLarge", "Your proposed upload exceeds the maximum allowed object size.");
  }
  if (body.sizeBytes > UNCHECKED_BYTES_MAX || bucket.metadata.documents.quota.length > 0) {
    await refuseKnown(ctx, bucket, request);
  }

  const sizeBytes = seal === null ? body.sizeBytes : sealedPlainSize(body.sizeBytes);
  await checkQuota(ctx, bucket, sizeBytes);
  const write = new VersionWrite(ctx, bucket, { ...request, origin: "replica" }, sizeBytes);
  using coding = await codingOf(ctx, bucket, request, sizeBytes);
  await using content = await stageContent(
    ctx,
    {
      bucket: request.bucket,
      key: request.key,
      body,
      sizeBytes: body.sizeBytes,
      ...(seal === null ? {} : { clientBytes: () => sizeBytes }),
      digests: body.digests | DIGEST.md5,
      storageClass: request.storageClass,
      inline: versionId === NULL_VERSION ? "unversioned" : "versioned",
      signal: request.by.signal,
    },
    coding,
  );
  body.verify(content.digests);

  const etag = keptEtag(request, coding.etag(ctx, content.digests.md5));
  const checksum = seal === null ? body.checksum() : null;
  const record = checksum === null ? null : fullChecksum(checksum);
  const { metaUsr, internal } = metadataOf(ctx, bucket, request, etag.stored);
  const metaSys = coding.versionMeta(ctx, { internal, sizeBytes, record });

  const etagOf = await etagForConditions(ctx, request, conditions);
  write.shown = { etag: etag.shown, sizeBytes };

  const commit = (requireVacant: RequireVacant) =>
    write.commit(hasWriteConditions(conditions) ? "latest" : { versionId }, (latest, versionOf) => {
      if (hasWriteConditions(conditions)) requireConditions(conditions, latest, etagOf);

      const id = localId(bucket, request, versionOf);
      const held = versionOf(id.versionId, true);
      if (held !== null && !isNew(id, held)) return mergeInto(ctx, held, id, request.settings);

      requireVacant(id.versionId, versionOf);
      requireUnhidden(bucket, id.modTimeNs, versionOf);
      return { kind: "put", ...id, staged: content.staged, metaUsr, metaSys };
    });

  const change = await liftingExpiry(ctx, bucket, request, () => displacingNull(ctx, bucket, request, commit));
  if (change?.kind !== "put") throw replicaExistsError();
  return { etag: etag.shown, encryption: coding.encryption };
}

export interface ReplicaUploadRequest extends NewReplica {
  readonly checksumAlgorithm: ChecksumName | null;
  readonly checksumType: ChecksumType | null;
}

/**
 * Begins the upload of a replica. Its time and ETag come with the Complete, so a null version is only compared then.
 * Throws like `putReplica`.
 */
export async function createReplicaUpload(
  ctx: ObjectContext,
  request: ReplicaUploadRequest,
): Promise<CreateUploadResult> {
  const bucket = await admit(ctx, request);
  if (request.versionId !== NULL_VERSION) await refuseKnown(ctx, bucket, request);

  using coding = await codingOf(ctx, bucket, request, null);
  const checksum = request.seal === null ? {} : { checksumAlgorithm: null, checksumType: null };
  return await beginUpload(ctx, bucket, { ...request, ...checksum, ...metadataOf(ctx, bucket, request, "") }, coding);
}

async function admit(ctx: ObjectContext, request: NewReplica): Promise<Bucket> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);
  requireVersioned(bucket, request.versionId);
  requireLockableSettings(bucket, request.settings);
  return bucket;
}

type Arriving = NewReplica & Partial<ReplicaId>;

/** Checks that a replica is new. Otherwise merges its settings, and throws PreconditionFailed. */
async function refuseKnown(ctx: ObjectContext, bucket: Bucket, request: Arriving): Promise<void> {
  const { versionId, modTimeNs = 0n } = request;

  let isKnown = false;
  await new VersionWrite(ctx, bucket, { ...request, origin: "replica" }).commit({ versionId }, (_, versionOf) => {
    const id = localId(bucket, { ...request, modTimeNs }, versionOf);
    const held = versionOf(id.versionId, true);
    isKnown = !isNew(id, held);
    return held !== null && isKnown ? mergeInto(ctx, held, id, request.settings) : null;
  });
  if (isKnown) throw replicaExistsError();
}

function mergeInto(
  ctx: ObjectContext,
  held: StoredVersion,
  id: ReplicaId,
  settings: SentSettings,
): VersionChange | null {
  if (!isSameObject(id, held)) return null;
  return mergedSettings(held, timedSettings(settings, held.modTimeNs), ctx.time.nowMs());
}

/**
 * Chooses the compression and encryption of a replica. `sizeBytes` is null for a multipart upload. Ciphertext must be
 * neither compressed nor encrypted again.
 */
function codingOf(
  ctx: ObjectContext,
  bucket: Bucket,
  request: NewReplica,
  sizeBytes: number | null,
): VersionCoding | Promise<VersionCoding> {
  if (request.seal !== null) return new VersionCoding(null, false, null, request.seal);

  const contentType = request.metadata.get("content-type") ?? "";
  const content = { place: request, bucket, contentType, sizeBytes: sizeBytes ?? 0, encryption: request.encryption };
  return newCoding(ctx, content, sizeBytes === null);
}

/** Chooses the stored and the shown ETag of a replica. A sealed ETag is only kept beside the key that sealed it. */
function keptEtag(
  { etag, seal }: PutReplicaRequest,
  own: { readonly stored: string; readonly shown: string },
): { readonly stored: string; readonly shown: string } {
  const shown = opaqueEtag(etag);
  if (etag === "" || shown === own.shown) return own;
  return { stored: seal === null ? shown : etag, shown };
}

function metadataOf(
  ctx: ObjectContext,
  bucket: Bucket,
  request: NewReplica,
  etag: string,
): { readonly metaUsr: Map<string, string>; readonly internal: Map<string, Uint8Array> } {
  const { metadata, settings, storageClass } = request;
  const metaUsr = userMetadata(metadata, { etag, tagging: "", storageClass });
  metaUsr.set("X-Amz-Replication-Status", "REPLICA"); // as MinIO stores it

  const internal = replicaEntries(ctx.clock.nowNs());
  for (const name of SETTING_NAMES) {
    const { values, timeNs } = settings[name];
    for (const [i, entry] of SETTINGS[name].names.entries()) if (values[i]) metaUsr.set(entry, values[i]);
    if (timeNs !== null) internal.set(SETTINGS[name].timeKey, timeEntry(timeNs));
  }

  const retention = retentionOnArrival(ctx, bucket, request);
  if (retention !== null) {
    metaUsr.set(LOCK_MODE_KEY, retention.mode);
    metaUsr.set(LOCK_UNTIL_KEY, retention.until);
    internal.set(KEPT_UNTIL_KEY, Buffer.from(retention.until));
  }
  return { metaUsr, internal };
}

/**
 * The bucket's default retention, for a replica that a one-way rule sends without one. A bucket that replicates would
 * send it on with the next change of a tag, and lock the source's version. Sites and imports make equal copies.
 */
function retentionOnArrival(ctx: ObjectContext, bucket: Bucket, { key, by, settings }: NewReplica): Retention | null {
  const bringsRetention = settings.retention.values.some((value) => value !== "");
  if (bringsRetention || by.sender?.kind !== "rule" || ctx.hooks.replicates(bucket, key)) return null;
  return retentionOf(defaultRetention(bucket.metadata.documents.objectLock, retentionStartMs(ctx)));
}
