/**
 * Chooses the requests for one version, delete marker or purge. sherd and MinIO keep version ids and recognize a
 * repetition. Plain S3 assigns its own ids and orders by arrival, so the sender has to keep track of both (ADR 0080).
 */

import { type ChecksumName, checksumAlgorithmOf, checksumToBase64, Digest } from "#base/codec/checksum.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { bareEtag, isAmbiguousKey, type Replica } from "#base/remote/replica.ts";
import type { PutResult, ReplicaTarget } from "#base/remote/replica-target.ts";
import type { PutOptions, ReplicaContent } from "#base/remote/replica-upload.ts";
import { isReplaced } from "#domain/bucket/catalog.ts";
import { generationOf } from "#domain/bucket/metadata-format.ts";
import { bucketOf, noSuchBucket } from "#domain/object/context/context.ts";
import { displacedId } from "#domain/object/context/null-versions.ts";
import { encryptionKind } from "#domain/object/context/object-key.ts";
import { SETTING_NAMES, SETTINGS, settingOf, timeOf, UPLOAD_KEY } from "#domain/object/context/replication-meta.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { openReplica, type ReplicaSource } from "./replica-source.ts";
import { editStatus, type KeyContext, noteOf, REMOTE_ID_KEY } from "./status-edits.ts";
import type { TargetState } from "./target-state.ts";

/** The upload of a larger version is recorded, so that it survives a failure. That costs one commit. */
const RESUMABLE_BYTES_MIN = 16 * 1024 * 1024;

export interface VersionTransfer extends KeyContext {
  readonly signal: AbortSignal;
  readonly targetState: TargetState;
  readonly remote: ReplicaTarget;
  readonly version: StoredVersion;
  /** The key's newer versions. Needed for plain S3 only. */
  readonly newer: readonly StoredVersion[];
  /** The version, if it is open already. */
  readonly reader: VersionReader | undefined;
  /** Opens the version if there is no `reader`. Returns null if the version is gone. */
  open(): Promise<VersionReader | null>;
}

export interface Sent {
  /**
   * "present": the target is up to date without new content. "skipped": the version must not go to this target.
   * "superseded": it was removed or replaced here before anything was sent.
   */
  readonly outcome: "stored" | "present" | "skipped" | "superseded";
  /** The id that plain S3 has assigned. */
  readonly remoteId?: string | undefined;
}

/**
 * Sends a version, delete marker or purge to the target. Throws RemoteError if a request fails, UnsendableVersion if
 * the target cannot take the version, and errors from reading the version.
 */
export async function sendVersion(transfer: VersionTransfer): Promise<Sent> {
  const { objects, bucket, version, remote } = transfer;
  // A purge is for whichever bucket has the version: the replacement of a bucket waits for it, or takes the version
  // over.
  if (remote.kind !== "sherd" || version.isPurged) return await sendTo(transfer);

  // The version was read after `bucket`, so it may belong to a new bucket of that name.
  if (isReplaced(bucket, await bucketOf(objects, bucket.name))) throw noSuchBucket(bucket.name);
  return await sendTo({ ...transfer, remote: remote.forGeneration(generationOf(bucket.metadata)) });
}

async function sendTo(transfer: VersionTransfer): Promise<Sent> {
  const { version, remote, targetState, key, signal } = transfer;
  // MinIO cannot have the key. A purge that failed would stay queued for ever.
  if (version.isPurged && remote.kind === "minio" && isAmbiguousKey(key)) return { outcome: "present" };

  const versionId = remote.kind === "minio" ? await idAtMinio(transfer) : version.versionId;
  const remoteId = remote.kind === "s3" ? noteOf(version, REMOTE_ID_KEY, targetState.target.arn) : versionId;
  if (version.isPurged) return await sendPurge(transfer, remoteId);

  const isAtPlainTarget =
    remote.kind === "s3" && remoteId !== undefined && (await remote.head(key, remoteId, signal)) !== null;
  if (remote.kind === "s3" && !isAtPlainTarget && (await wouldHideNewer(transfer))) return { outcome: "skipped" };

  if (version.isDeleteMarker) {
    if (isAtPlainTarget) return { outcome: "present" };
    return sentOf(remote, await remote.putMarker({ ...version, key, versionId }, signal));
  }
  return await sendObject(transfer, versionId, isAtPlainTarget ? remoteId : undefined);
}

/**
 * Returns the version id to use at a MinIO target. MinIO applies a request for the id "null" to whichever null version
 * it has. If that is another one than ours, ours travels under its derived id, so that MinIO's is neither overwritten
 * nor purged (ADR 0078).
 */
async function idAtMinio({ version, remote, key, signal }: VersionTransfer): Promise<string> {
  const { versionId, modTimeNs } = version;
  const derived = displacedId(modTimeNs);
  if (key.endsWith("/") || (versionId !== "null" && versionId !== derived)) return versionId;

  if ((await remote.head(key, derived, signal)) !== null) return derived;
  const there = await remote.head(key, "null", signal);
  if (there === null) return versionId;

  // MinIO shows whole seconds. The ETag of an encrypted version is stored sealed, and a marker has none.
  const etag = version.isDeleteMarker || encryptionKind(version.metaSys) !== null ? null : version.metaUsr.get("etag");
  const isSame =
    Date.parse(there.headers.get("last-modified") ?? "") === Number(modTimeNs / 1_000_000_000n) * 1000 &&
    (version.isPurged || there.isMarker === version.isDeleteMarker) &&
    (etag === null || etag === bareEtag(there.headers.get("etag")));
  return isSame ? "null" : derived;
}

async function sendPurge(
  { version, remote, targetState, key, signal }: VersionTransfer,
  remoteId: string | undefined,
): Promise<Sent> {
  const uploadId = noteOf(version, UPLOAD_KEY, targetState.target.arn);
  if (uploadId !== undefined) await remote.abortUpload(key, uploadId);

  const holdTimeNs = timeOf(version.metaSys, SETTINGS.legalHold.timeKey);
  if (remoteId !== undefined) {
    await remote.purge({ key, versionId: remoteId, modTimeNs: version.modTimeNs, holdTimeNs }, signal);
  }
  return { outcome: "present" };
}

/**
 * Returns whether the target has a newer version already. On plain S3 an old version that arrives late would become the
 * latest.
 */
async function wouldHideNewer({ newer, remote, targetState, key, signal }: VersionTransfer): Promise<boolean> {
  for (const version of newer) {
    const remoteId = version.isPurged ? undefined : noteOf(version, REMOTE_ID_KEY, targetState.target.arn);
    if (remoteId !== undefined && (await remote.head(key, remoteId, signal)) !== null) return true;
  }
  return false;
}

/**
 * Sends a version under the id `versionId`. If a plain S3 target already has the version under `plainId`, only the
 * settings are sent.
 */
async function sendObject(transfer: VersionTransfer, versionId: string, plainId: string | undefined): Promise<Sent> {
  const { objects, bucket, key, version, remote, targetState, signal } = transfer;
  await using opened = transfer.reader === undefined ? await transfer.open() : null;
  const reader = transfer.reader ?? opened;
  if (reader?.version.modTimeNs !== version.modTimeNs) return { outcome: "superseded" };

  const destination = { ...targetState.target, kind: remote.kind };
  using source = await openReplica(objects, { bucket: bucket.name, key }, reader, destination);

  if (plainId !== undefined) {
    const copied = await remote.copySettings({ ...source.replica, versionId: plainId }, signal);
    return { outcome: copied === "copied" ? "present" : "superseded" };
  }

  const content: ReplicaContent = (index, sink) => source.write(index, targetState.metered(sink, signal));
  const partChecksum = (index: number, name: string) => checksumOfPart(transfer, source, index, name as ChecksumName);

  const options = { ...putOptions(transfer, source.replica), partChecksum };
  const hasChanges = SETTING_NAMES.some((name) => settingOf(reader.version, name).timeNs !== version.modTimeNs);
  const send = (replica: Replica): Promise<PutResult> =>
    hasChanges && remote.kind !== "s3"
      ? remote.sendSettings(replica, content, options)
      : remote.put(replica, content, options);

  try {
    return sentOf(remote, await send({ ...source.replica, versionId }));
  } catch (error) {
    // An imported version can have an ETag that only looks like an MD5.
    const isBadDigest = error instanceof RemoteError && error.s3Code === "BadDigest";
    if (!isBadDigest || source.replica.md5 === undefined) throw error;

    return sentOf(remote, await send({ ...source.replica, versionId, md5: undefined }));
  }
}

/** Reads the part with this index, and returns its checksum in base64. */
async function checksumOfPart(
  { objects, signal }: VersionTransfer,
  source: ReplicaSource,
  index: number,
  name: ChecksumName,
): Promise<string> {
  const algorithm = checksumAlgorithmOf(name);
  const digest = new Digest(objects.codec, algorithm.flag);
  const write = (bytes: Uint8Array): Promise<void> => {
    signal.throwIfAborted();
    return Promise.resolve(digest.update(bytes));
  };

  await source.write(index, { write });
  return checksumToBase64(digest.final()[algorithm.digest]);
}

function sentOf({ kind }: ReplicaTarget, { outcome, versionId }: PutResult): Sent {
  return { outcome, remoteId: kind === "s3" ? versionId : undefined };
}

function putOptions(transfer: VersionTransfer, { size }: Replica): PutOptions {
  const { version, targetState, signal } = transfer;
  const { arn } = targetState.target;
  if (size <= RESUMABLE_BYTES_MIN) return { signal };

  const onUpload = async (uploadId: string): Promise<void> => {
    await editStatus(transfer, version.versionId, (statuses, now) => {
      // A null version may have been replaced, and must not resume an upload with the parts of another.
      if (now.modTimeNs === version.modTimeNs) statuses.note(UPLOAD_KEY, arn, uploadId);
    });
  };

  return { signal, uploadId: noteOf(version, UPLOAD_KEY, arn), onUpload };
}
