/** Replica describes a version that is sent to another deployment, and the headers that carry it there. */
import { formatRfc3339 } from "#base/core/formats/go-time.ts";

/** sherd and MinIO keep the id, time and ETag of a replica. Plain S3 assigns its own. */
export type TargetKind = "sherd" | "minio" | "s3";

/**
 * Whether a server is known never to take a key for another one. `server` is its Server header. A sherd that drops
 * leading slashes refuses such a key from other servers.
 */
export function keepsAnyKey(kind: TargetKind, server = ""): boolean {
  return kind === "sherd" || server === "AmazonS3";
}

/** Whether MinIO takes the key for another one: `/a` for `a`, and `a__XLDIR__` for `a/`. It refuses other odd keys. */
export function isAmbiguousKey(key: string): boolean {
  return key.startsWith("/") || key.endsWith("__XLDIR__");
}

/** The generation of the sender's bucket. A site refuses the request of a peer if its own bucket has another one. */
export const BUCKET_GENERATION = "x-sherd-bucket-generation";

export interface VersionRef {
  readonly key: string;
  /** A UUID or "null". For a version that is on plain S3 already: the id that it has there. */
  readonly versionId: string;
  readonly modTimeNs: bigint;
}

/** A setting that can change after the version was written. `timeNs` is its last change; the greater one wins. */
export interface Setting<T> {
  readonly value: T;
  readonly timeNs: bigint;
}

/** A setting is null if the version never had it. */
export interface ReplicaSettings {
  /** URL-encoded, as in `x-amz-tagging`. Empty if the tags were removed. */
  readonly tags: Setting<string> | null;
  /** `until` is in RFC 3339. The value is null if the retention was cleared. */
  readonly retention: Setting<{ readonly mode: string; readonly until: string } | null> | null;
  readonly legalHold: Setting<"ON" | "OFF"> | null;
}

export interface ReplicaChecksum {
  /** Such as "CRC32C". */
  readonly algorithm: string;
  /** Base64, without the `-N` of a composite checksum. */
  readonly value: string;
  readonly type: "FULL_OBJECT" | "COMPOSITE";
}

export interface ReplicaPart {
  readonly number: number;
  /** Bytes that are sent. */
  readonly size: number;
  /** Base64, in the algorithm of the replica's checksum. */
  readonly checksum: string | null;
  /** Hex MD5 of the bytes that are sent, if it is known. The target verifies it. */
  readonly md5?: string | undefined;
}

export interface Replica extends VersionRef {
  /** Without quotes. The target stores it as it is. */
  readonly etag: string;
  /** Bytes that are sent. For SSE-C these are the encrypted ones. */
  readonly size: number;
  /** The size that clients see, if it is not `size`. */
  readonly plainSize?: number | undefined;
  /** Hex MD5 of the bytes that are sent in a single PUT, if it is known. The target verifies it. */
  readonly md5?: string | undefined;
  /** Content headers, user metadata, storage class and encryption, in the form of `RemoteClient`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly checksum: ReplicaChecksum | null;
  /** Null for a version that was written by a single PUT. */
  readonly parts: readonly ReplicaPart[] | null;
  readonly settings: ReplicaSettings;
}

export const REPLICATION_REQUEST = { "x-minio-source-replication-request": "true" } as const;
export const AS_REPLICA = { ...REPLICATION_REQUEST, "x-amz-replication-status": "REPLICA" } as const;
/** Makes the server answer from its own data, without reading through to its targets. */
export const NO_PROXY = { "x-minio-source-proxy-request": "false" } as const;
export const SOURCE_MTIME = "x-minio-source-mtime";
export const SOURCE_ETAG = "x-minio-source-etag";
export const SOURCE_DELETE_MARKER = "x-minio-source-deletemarker";
export const HOLD_TIME = "x-minio-source-replication-legalhold-timestamp";

/** Returns the headers for tags, retention and hold. Only sherd accepts a retention that has ended. */
export function settingHeaders(settings: ReplicaSettings, kind: TargetKind, nowMs: number): Record<string, string> {
  const { tags, retention, legalHold } = settings;
  const headers: Record<string, string> = {};
  if (tags !== null && tags.value !== "") headers["x-amz-tagging"] = tags.value;
  if (retention?.value != null && (kind === "sherd" || Date.parse(retention.value.until) > nowMs)) {
    headers["x-amz-object-lock-mode"] = retention.value.mode;
    headers["x-amz-object-lock-retain-until-date"] = retention.value.until;
  }
  if (legalHold !== null) headers["x-amz-object-lock-legal-hold"] = legalHold.value;

  if (kind === "s3") return headers;
  if (tags !== null) headers["x-minio-source-replication-tagging-timestamp"] = formatRfc3339(tags.timeNs);
  if (retention !== null) headers["x-minio-source-replication-retention-timestamp"] = formatRfc3339(retention.timeNs);
  if (legalHold !== null) headers[HOLD_TIME] = formatRfc3339(legalHold.timeNs);
  return headers;
}

/** Returns the headers by which the target verifies a body. Each argument may be missing. */
export function integrityHeaders(algorithm?: string, checksum?: string | null, md5?: string): Record<string, string> {
  return {
    ...(algorithm === undefined || checksum == null ? {} : { [`x-amz-checksum-${algorithm.toLowerCase()}`]: checksum }),
    ...(md5 === undefined ? {} : { "content-md5": Buffer.from(md5, "hex").toString("base64") }),
  };
}

/** Returns an ETag without its quotes. */
export function bareEtag(etag: string | undefined): string {
  return (etag ?? "").replaceAll('"', "");
}
