/**
 * Turns an open version into what `remote/` sends. Compressed, SSE-S3 and SSE-KMS versions travel as plaintext, and the
 * target encrypts them again. SSE-C versions travel as stored, because only the client has their key.
 */

import { OperatingError } from "#base/core/errors.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { headerValue } from "#base/remote/client.ts";
import { evenParts } from "#base/remote/copy/version-copy.ts";
import type { Replica, ReplicaSettings, Setting, TargetKind } from "#base/remote/replica.ts";
import { contentOf } from "#domain/object/coding/content.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ENCRYPTED_MULTIPART, encryptionKind, type KeyBinding } from "#domain/object/context/object-key.ts";
import { throughTier } from "#domain/object/context/remote-data.ts";
import { SETTINGS, type SettingName, settingOf, textOf } from "#domain/object/context/replication-meta.ts";
import type { EncryptionInfo, VersionInfo } from "#domain/object/context/types.ts";
import { actualSize, COMPRESSION_KEY, CRC_KEY, OWN_CRC_KEY } from "#domain/object/context/version-info.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";

/** The version can never be sent to this target. The message is the reason that operators see. */
export class UnsendableVersion extends OperatingError<"Unsendable"> {
  constructor(reason: string) {
    super("Unsendable", reason);
  }
}

export interface Destination {
  readonly kind: TargetKind;
  readonly bucket: string;
  /** "" keeps the version's. */
  readonly storageClass: string;
}

export interface ReplicaSource extends Disposable {
  readonly replica: Replica;
  /** Writes the part with this index, or everything if the replica has no parts. */
  write(index: number, sink: ByteSink): Promise<void>;
}

const MIB = 1024 * 1024;
const PART_BYTES_MIN = 5 * MIB;
const PUT_BYTES_MAX = 5 * 1024 * MIB;
const COPIED_HEADER =
  /^(?:content-(?:type|language|encoding|disposition)|cache-control|expires|x-(?:amz|minio)-meta-(?!x-amz-unencrypted-).*)$/;
const REDIRECT = "x-amz-website-redirect-location";
const STORAGE_CLASS = "x-amz-storage-class";
const SEALED_CHECKSUMS = [
  [CRC_KEY, "x-minio-replication-ssec-crc"],
  [OWN_CRC_KEY, "x-sherd-replication-ssec-crc"],
] as const;
const SSE = "x-amz-server-side-encryption";

/**
 * Opens a version for sending. Throws UnsendableVersion if the destination cannot take the version, and ObjectError or
 * KmsError if the content cannot be opened.
 */
export async function openReplica(
  objects: ObjectContext,
  place: KeyBinding,
  reader: VersionReader,
  to: Destination,
): Promise<ReplicaSource> {
  const { version } = reader;
  const { versionId, modTimeNs } = version;
  const common = { key: place.key, versionId, modTimeNs, settings: replicaSettings(version) };
  const headers = metadataHeaders(version, to);

  if (encryptionKind(version.metaSys) === "SSE-C") {
    const sealed = sealedFields(version, place, to);
    const replica = { ...common, ...sealed, headers: { ...headers, ...sealed.headers } };
    return { replica, write: writerOf(replica, throughTier(objects, reader)), [Symbol.dispose]: () => undefined };
  }

  const content = await contentOf(objects, place, reader, undefined);
  const { info } = content;
  const isMd5 = /^[0-9a-f]{32}$/.test(info.etag) && info.encryption?.kind !== "SSE-KMS";
  const replica: Replica = {
    ...common,
    ...layoutOf(info, to.kind),
    etag: info.etag,
    size: info.sizeBytes,
    md5: isMd5 ? info.etag : undefined,
    headers: { ...headers, ...encryptionHeaders(info.encryption, to.kind) },
  };
  return { replica, write: writerOf(replica, content), [Symbol.dispose]: () => content.close() };
}

function writerOf({ parts, size }: Replica, content: Pick<VersionReader, "stream">): ReplicaSource["write"] {
  const offsets = [0];
  for (const part of parts ?? [{ size }]) offsets.push((offsets.at(-1) as number) + part.size);

  return async (index, sink) => {
    const [start = 0, end = 0] = offsets.slice(index, index + 2);
    if (end > start) await content.stream(sink, start, end - start);
  };
}

/**
 * Chooses the parts and the checksum of a replica. Keeps the version's own parts, unless the target would refuse their
 * sizes.
 */
function layoutOf(info: VersionInfo, kind: TargetKind): Pick<Replica, "parts" | "checksum"> {
  const stored = kind === "minio" && info.internal.has(OWN_CRC_KEY) ? null : info.checksum;
  const checksum = stored === null ? null : { algorithm: stored.algorithm, type: stored.type, value: stored.value };

  const isMultipart = info.isMultipart || info.parts.length > 1;
  const hasSmallParts = info.parts.slice(0, -1).some(({ sizeBytes }) => sizeBytes < PART_BYTES_MIN);
  if (isMultipart && (kind === "sherd" || !hasSmallParts)) {
    const parts = info.parts.map(({ number, sizeBytes }, i) => ({
      number,
      size: sizeBytes,
      checksum: checksum === null ? null : (info.partChecksums[i] ?? null),
    }));
    return { parts, checksum };
  }

  if (kind === "s3" && info.sizeBytes > PUT_BYTES_MAX) return { parts: evenParts(info.sizeBytes), checksum: null };
  return { parts: null, checksum: checksum?.type === "FULL_OBJECT" ? checksum : null };
}

function metadataHeaders({ metaUsr }: StoredVersion, to: Destination): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [stored, value] of metaUsr) {
    const name = stored.toLowerCase();
    if (name === STORAGE_CLASS || (name === REDIRECT && to.kind !== "minio")) {
      headers[name] = headerValue(value);
    } else if (COPIED_HEADER.test(name)) {
      headers[name] = name.startsWith("x-") ? userValue(value, to.kind) : headerValue(value);
    }
  }

  if (to.storageClass !== "") headers[STORAGE_CLASS] = to.storageClass;
  return headers;
}

/**
 * Encodes a value of user metadata. Uses an encoded word (RFC 2047) for text that a header cannot carry, or that the
 * target would decode.
 */
function userValue(text: string, kind: TargetKind): string {
  const isAltered = /\p{Cc}|^ | $/u.test(text) || (kind === "sherd" && text.includes("=?"));
  const needsEncoding = isAltered || (kind === "s3" && Buffer.byteLength(text) !== text.length);
  return needsEncoding ? `=?UTF-8?b?${Buffer.from(text).toString("base64")}?=` : headerValue(text);
}

function encryptionHeaders(encryption: EncryptionInfo | null, kind: TargetKind): Record<string, string> {
  if (encryption === null) return {};
  if (encryption.kind === "SSE-S3") return { [SSE]: "AES256" };
  // Our key names mean nothing to another vendor's KMS, so it uses the bucket's default key.
  if (kind === "s3") return { [SSE]: "aws:kms" };

  const { keyId, context } = encryption;
  return {
    [SSE]: "aws:kms",
    [`${SSE}-aws-kms-key-id`]: keyId.startsWith("arn:") ? keyId : `arn:aws:kms:${keyId}`,
    ...(kind === "sherd" && context !== "" ? { [`${SSE}-context`]: context } : {}),
  };
}

/** Why an SSE-C version cannot go to this target. Null if it can, or is not SSE-C. */
export function sealedObstacle({ metaSys }: StoredVersion, bucket: string, to: Destination): string | null {
  if (encryptionKind(metaSys) !== "SSE-C") return null;
  if (to.kind === "s3") return "a plain S3 target cannot receive SSE-C versions";
  if (to.bucket !== bucket) {
    return "the key of an SSE-C version is bound to the bucket name, which the target must share";
  }
  return metaSys.has(COMPRESSION_KEY) ? "a compressed SSE-C version would be unreadable at the target" : null;
}

function sealedFields(version: StoredVersion, place: KeyBinding, to: Destination) {
  const { metaSys } = version;
  const obstacle = sealedObstacle(version, place.bucket, to);
  if (obstacle !== null) throw new UnsendableVersion(obstacle);

  const headers: Record<string, string> = {};
  for (const name of ["Iv", "Seal-Algorithm", "Sealed-Key"]) {
    const value = textOf(metaSys, `X-Minio-Internal-Server-Side-Encryption-${name}`);
    headers[`x-minio-replication-server-side-encryption-${name.toLowerCase()}`] = value;
  }

  for (const [name, header] of SEALED_CHECKSUMS) {
    const checksum = metaSys.get(name);
    if (checksum !== undefined) headers[header] = Buffer.from(checksum).toString("base64");
  }

  const isMultipart = metaSys.has(ENCRYPTED_MULTIPART);
  if (isMultipart) headers["x-minio-replication-encrypted-multipart"] = "";

  const parts = version.parts.map(({ number, sizeBytes }) => ({ number, size: sizeBytes, checksum: null }));
  return {
    headers,
    etag: version.metaUsr.get("etag") ?? "",
    size: version.sizeBytes,
    plainSize: actualSize(version),
    checksum: null,
    parts: isMultipart ? parts : null,
  };
}

function replicaSettings(version: StoredVersion): ReplicaSettings {
  const setting = <T>(name: SettingName, convert: (values: readonly string[]) => T): Setting<T> | null => {
    const { values, timeNs } = settingOf(version, name);
    const wasEverSet = values[0] !== "" || version.metaSys.has(SETTINGS[name].timeKey);
    return wasEverSet ? { value: convert(values), timeNs } : null;
  };

  return {
    tags: setting("tags", ([tagging = ""]) => headerValue(tagging)),
    retention: setting("retention", ([mode = "", until = ""]) => (mode === "" ? null : { mode, until })),
    legalHold: setting("legalHold", ([status]) => (status === "ON" ? "ON" : "OFF")),
  };
}
