/**
 * Requests and results of the object layer, which implements S3's semantics without HTTP. Each operation is a function
 * `(ctx: ObjectContext, request: …Request) => Promise<…Result>` in the file named above its types. Times with the
 * suffix Ns are nanoseconds since 1970. Keys are as the client wrote them.
 */

import type { ChecksumName as Algorithm, DigestResult, ChecksumType as Extent } from "#base/codec/checksum.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import type { Due } from "#domain/bucket/lifecycle.ts";
import type { RequestedLock } from "#domain/bucket/object-lock.ts";
import type { ListedVersion, StoredVersion } from "#store/erasure/store.ts";
import type { UserRights } from "./user-rights.ts";

/** Digests to compute, as flags of codec.h. */
type DigestFlags = number;
export type Digests = DigestResult;

export type ChecksumName = Algorithm;
export type ChecksumType = Extent;

/**
 * A checksum as clients see it. `value` is base64 without the suffix `-N` of composites. `parts` is the number of
 * parts, or 0 if the object was not uploaded in parts.
 */
export interface Checksum {
  readonly algorithm: ChecksumName;
  readonly type: ChecksumType;
  readonly value: string;
  readonly parts: number;
}

/**
 * The body of an upload. The object layer reads it, computes the digests that it asks for, and verifies it before the
 * commit.
 */
export interface ObjectBody extends ByteSource {
  /** Length of the payload. For aws-chunked it is the decoded length. */
  readonly sizeBytes: number;
  /** Whether `sizeBytes` is only an upper bound. Forms do not declare their file's length. */
  readonly sizeIsMax?: boolean;
  /** Digests that `verify` needs. */
  readonly digests: DigestFlags;
  /** Algorithm of the client's checksum, or null if there is none. Its value may follow in a trailer. */
  readonly declares: ChecksumName | null;
  /** Verifies the body once, after the last byte and before the commit. Throws if a digest or the trailer is wrong. */
  verify(digests: Digests): void;
  /** Returns the checksum to store, or null if there is none. Call after `verify`. */
  checksum(): { readonly algorithm: ChecksumName; readonly value: string } | null;
}

/** Conditions of RFC 9110. ETags have no quotes, and "*" is kept. */
export interface Conditions {
  readonly ifMatch?: readonly string[];
  readonly ifNoneMatch?: readonly string[];
  readonly ifModifiedSinceMs?: number;
  readonly ifUnmodifiedSinceMs?: number;
  /**
   * For deletes: the size that the version must have. `ifMatchModTimeMs` is the same for its time, compared by the
   * second.
   */
  readonly ifMatchSizeBytes?: number;
  readonly ifMatchModTimeMs?: number;
}

export type EncryptionKind = "SSE-C" | "SSE-S3" | "SSE-KMS";

/** The encryption of a new version. */
export type Encryption =
  | { readonly kind: "SSE-S3" }
  | {
      readonly kind: "SSE-KMS";
      /** null for the KMS's default key. */
      readonly keyId: string | null;
      /** JSON in base64, as the client sent it. "" if there is none. */
      readonly context: string;
    }
  /** The client's key, 32 bytes. */
  | { readonly kind: "SSE-C"; readonly key: Uint8Array };

/** The encryption of an existing version, as response headers show it. */
export interface EncryptionInfo {
  readonly kind: EncryptionKind;
  /** "" for SSE-C. */
  readonly keyId: string;
  /** JSON in base64, or "". */
  readonly context: string;
  /** MD5 of the client's key in base64. "" unless it is SSE-C. */
  readonly customerKeyMd5: string;
}

/** Metadata of a new version. */
export interface NewMetadata {
  /**
   * Headers of the content and user metadata, with the names under which MetaUsr stores them
   * (docs/internals/format.md §5.10).
   */
  readonly metadata: ReadonlyMap<string, string>;
  /** Tags, URL-encoded. "" if there are none. */
  readonly tagging: string;
  /** STANDARD or REDUCED_REDUNDANCY. */
  readonly storageClass: string;
  /** If absent, the bucket's default applies. */
  readonly encryption?: Encryption | undefined;
  /** More entries of MetaSys, for example an ACL. */
  readonly internal?: ReadonlyMap<string, Uint8Array>;
  /** The retention and legal hold that the client asks for. */
  readonly lock: RequestedLock;
}

export interface VersionInfo {
  readonly bucket: string;
  readonly key: string;
  /** A UUID or "null". */
  readonly versionId: string;
  /** Whether it is the key's current version. */
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
  readonly modTimeNs: bigint;
  readonly sizeBytes: number;
  /** Without quotes. */
  readonly etag: string;
  readonly storageClass: string;
  readonly metadata: ReadonlyMap<string, string>;
  /** MetaSys as it is stored. */
  readonly internal: ReadonlyMap<string, Uint8Array>;
  readonly tagging: string;
  readonly parts: readonly { readonly number: number; readonly sizeBytes: number }[];
  readonly isMultipart: boolean;
  readonly checksum: Checksum | null;
  /** null if it is not encrypted. */
  readonly encryption: EncryptionInfo | null;
  /** Checksums of the parts in base64, in the order of `parts`. Empty if they are not stored. */
  readonly partChecksums: readonly string[];
}

/** The user who sent a request. `signal` is cancelled when the client disconnects. */
export interface Caller {
  /** null for anonymous callers. */
  readonly accessKey: string | null;
  readonly signal: Cancellation;
  /** Absent if the caller cannot lose its permissions: root, and the server itself. */
  readonly permit?: Permit | undefined;
  /** Set if the request is a replicated write. */
  readonly sender?: Sender | undefined;
  /** Absent if the server acts on its own. */
  readonly source?: RequestSource | undefined;
}

/** What events and the audit log report about a request or a batch job. */
export interface RequestSource {
  /** The name of the S3 operation, or `batch:` and the type of the job. */
  readonly operation: string;
  /** The event of the version that it writes or patches. Without one, a write is a Put and a patch has no event. */
  readonly event?: `s3:Object${"Created" | "Restore"}:${string}` | undefined;
  readonly id: string;
  readonly address: string;
  readonly userAgent: string;
  /** The user who owns the caller's service account or session. Otherwise "". */
  readonly parentUser: string;
}

/** The server or program that sends a replicated write. */
export interface Sender {
  /** "site": a peer in site replication. "import": `sherd import`. "rule": a bucket's rule on any other server. */
  readonly kind: "site" | "import" | "rule";
  /** False if only a wildcard such as `s3:*` lets it replicate. It may be any user, so its changes have events. */
  readonly isNamed: boolean;
  /** What it may do by ordinary requests, as of now. */
  rights(): UserRights;
}

/** The permissions under which a request was admitted. They are checked again when its change is committed. */
export interface Permit {
  /**
   * Whether nothing that the permissions depend on has changed since they were checked. Throws if the key was revoked.
   */
  isCurrent(): boolean;
  /** Checks the permissions against the present state. Throws if the caller has lost them. */
  renew(): Promise<void>;
  /** What the permissions ask of the versions that the request uses. Default: nothing. */
  readonly versionChecks?: readonly VersionCheck[];
}

/**
 * A verdict that depends on a version's tags, ACL or existence. The key can be overwritten after the verdict, so it is
 * made again on the version that is opened (get-object.ts), and under the key's lock (write-version.ts).
 */
export interface VersionCheck {
  readonly bucket: string;
  readonly key: string;
  /** undefined stands for the latest version. */
  readonly versionId: string | undefined;
  /** Checks that the caller may use this version, and throws otherwise. Null means no version, or a delete marker. */
  require(version: Pick<StoredVersion, "metaUsr" | "metaSys"> | null): void;
}

/** Where a change comes from: a client's request, another site's replication, or the server's own housekeeping. */
export type Origin = "client" | "replica" | "server";

/** The feature on whose behalf the server makes a change. */
export type Cause = "lifecycle";

export interface ObjectTarget {
  readonly cause?: Cause | undefined;
  readonly bucket: string;
  readonly key: string;
  readonly by: Caller;
  /** Default: "client". */
  readonly origin?: Origin | undefined;
}

/** The properties of a write once it has passed its checks, before its data are written. */
export interface AcceptedWrite {
  /** null if the response names no version. */
  readonly versionId: string | null;
  readonly encryption: EncryptionInfo | null;
  /** The version that a copy reads. */
  readonly sourceVersionId?: string | null;
}

/** A write that can take long. */
export interface LongWrite {
  readonly onAccepted?: ((write: AcceptedWrite) => void) | undefined;
}

// ---- put-object.ts: putObject
export interface PutObjectRequest extends ObjectTarget, NewMetadata, LongWrite {
  /** The version's time, if the bucket has never had versioning. Otherwise, and by default, the time of the write. */
  readonly modTimeNs?: bigint;
  readonly body: ObjectBody;
  readonly conditions: Conditions;
  /** An open version of this key with the same content as `body`. Its stored bytes are reused if possible. */
  readonly sameContentAs?: OpenedObject | undefined;
  /** The id of the new version, if versioning is enabled. By default it is random. */
  readonly newVersionId?: string | undefined;
  /**
   * Checks that `current` is the version on which the write is based, and throws otherwise. Null means that there is no
   * current version.
   */
  readonly requireBase?: ((current: StoredVersion | null) => void) | undefined;
}

export interface PutObjectResult {
  readonly etag: string;
  /** null if versioning is not enabled. Then the response has no version id. */
  readonly versionId: string | null;
  readonly checksum: Checksum | null;
  readonly modTimeNs: bigint;
  /** null if it is not encrypted. */
  readonly encryption: EncryptionInfo | null;
  /** When the bucket's lifecycle rules remove the version, or null. */
  readonly expiry: Due | null;
}

// ---- append-object.ts: appendObject
export interface AppendObjectRequest extends ObjectTarget, NewMetadata {
  /** The current size of the object, where the client's bytes begin. */
  readonly offset: number;
  readonly body: ObjectBody;
  readonly conditions: Conditions;
  /** Throws unless the caller may write a version with the tags, ACL, storage class and encryption of `current`. */
  readonly authorizeKept: (current: VersionInfo) => Promise<void>;
}

export interface AppendObjectResult extends PutObjectResult {
  /** Size of the whole object. */
  readonly sizeBytes: number;
}

// ---- get-object.ts: openObject
// It throws ObjectError: NoSuchBucket, NoSuchKey, NoSuchVersion, DeleteMarker (detail: versionId, modTimeNs, named),
// NotModified and PreconditionFailed (detail: info). It also throws QuorumError.
export interface OpenObjectRequest extends Pick<ObjectTarget, "bucket" | "key"> {
  readonly versionId?: string | undefined;
  /** The client's key for SSE-C. */
  readonly customerKey?: Uint8Array | undefined;
  readonly conditions: Conditions;
  /** Whether only metadata is needed. The content is not opened then. */
  readonly withoutContent?: boolean;
}

export interface OpenedObject extends AsyncDisposable {
  readonly info: VersionInfo;
  readonly version: StoredVersion;
  /** When the bucket's lifecycle rules remove the version, or null. */
  readonly expiry: Due | null;
  /** Whether the bucket is or was versioned. Then responses show the id of a null version, too. */
  readonly isVersioned: boolean;
  /** Writes `length` bytes from `offset` on to the sink. Throws QuorumError if they cannot be read. */
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
  /** The whole content if it is already in memory, otherwise null. */
  readonly inline: Uint8Array | null;
}

// ---- copy-object.ts: copyObject
export interface CopySource {
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string;
  readonly conditions: Conditions;
  /** The client's key for a source with SSE-C. */
  readonly customerKey?: Uint8Array | undefined;
  /** Called before the source's content is read. */
  readonly onOpened?: (info: VersionInfo) => void;
}

export interface CopyObjectRequest extends ObjectTarget, LongWrite {
  readonly source: CopySource;
  /** If absent, the bucket's default applies. */
  readonly encryption?: Encryption | undefined;
  readonly conditions: Conditions;
  /** null copies the source's metadata. */
  readonly replaceMetadata: ReadonlyMap<string, string> | null;
  /** null copies the source's tags. */
  readonly replaceTagging: string | null;
  /** The copy's redirect location in a website. The source's is never copied. */
  readonly redirectLocation: string | null;
  /** null keeps the source's storage class. */
  readonly storageClass: string | null;
  readonly checksumAlgorithm: ChecksumName | null;
  /** More entries of MetaSys, for example an ACL. The source's are not copied. */
  readonly internal?: ReadonlyMap<string, Uint8Array>;
  readonly lock: RequestedLock;
}

export interface CopyObjectResult extends PutObjectResult {
  readonly sourceHasChecksum: boolean;
  readonly sourceVersionId: string | null;
}

// ---- delete-object.ts: deleteObject
export interface DeleteObjectRequest extends ObjectTarget {
  readonly versionId?: string;
  /** Whether retention in governance mode is bypassed. The caller's permission must have been checked. */
  readonly bypassGovernance: boolean;
  readonly conditions: Conditions;
}

export interface DeleteObjectResult {
  /** The removed version or the new delete marker. null if the response has no version id. */
  readonly versionId: string | null;
  readonly isDeleteMarker: boolean;
}

// ---- list-objects.ts: listObjects (V1 and V2), listVersions
export interface ListObjectsRequest {
  readonly bucket: string;
  readonly prefix: string;
  readonly delimiter: string;
  /** The page begins after this name. */
  readonly after: string;
  readonly maxKeys: number;
  readonly signal: Cancellation;
}

export interface ListedObject {
  readonly key: string;
  readonly isLatest: boolean;
  readonly version: ListedVersion;
}

export interface ListObjectsResult {
  readonly objects: readonly ListedObject[];
  readonly commonPrefixes: readonly string[];
  readonly isTruncated: boolean;
  /** The last key or prefix of this page, after which the next page begins. */
  readonly nextAfter: string;
}

export interface ListVersionsRequest extends Omit<ListObjectsRequest, "after"> {
  readonly keyMarker: string;
  readonly versionIdMarker: string;
}

export interface ListVersionsResult {
  readonly versions: readonly ListedObject[];
  readonly commonPrefixes: readonly string[];
  readonly isTruncated: boolean;
  readonly nextKeyMarker: string;
  readonly nextVersionIdMarker: string;
}

// ---- tagging.ts: getTagging, putTagging
export interface TaggingRequest extends ObjectTarget {
  readonly versionId?: string;
}

// ---- object-lock.ts: lockedVersion, putRetention, putLegalHold
export type LockChange = TaggingRequest;

// ---- multipart.ts: createUpload, uploadPart, uploadPartCopy, listParts, completeUpload, abortUpload; list-uploads.ts
export interface CreateUploadRequest extends ObjectTarget, NewMetadata {
  readonly checksumAlgorithm: ChecksumName | null;
  readonly checksumType: ChecksumType | null;
}

export interface CreateUploadResult {
  readonly uploadId: string;
  readonly encryption: EncryptionInfo | null;
  readonly checksumAlgorithm: ChecksumName | null;
  readonly checksumType: ChecksumType | null;
  /** When the bucket's lifecycle rules abort the upload, or null. */
  readonly abort: Due | null;
}

export interface UploadPartRequest extends ObjectTarget {
  readonly uploadId: string;
  readonly partNumber: number;
  readonly body: ObjectBody;
  /** The client's key for an upload with SSE-C. */
  readonly customerKey?: Uint8Array | undefined;
}

export interface PartInfo {
  readonly partNumber: number;
  readonly etag: string;
  readonly sizeBytes: number;
  readonly modTimeNs: bigint;
  readonly checksum: { readonly algorithm: ChecksumName; readonly value: string } | null;
}

export interface StoredPartInfo extends PartInfo {
  readonly encryption: EncryptionInfo | null;
}

export interface UploadPartCopyRequest extends ObjectTarget, LongWrite {
  readonly customerKey?: Uint8Array | undefined;
  readonly uploadId: string;
  readonly partNumber: number;
  readonly source: CopySource;
  /** First and last byte, both included. null for the whole source. */
  readonly range: { readonly first: number; readonly last: number } | null;
}

export interface UploadPartCopyResult extends StoredPartInfo {
  readonly sourceVersionId: string | null;
}

export interface ListPartsRequest extends ObjectTarget {
  readonly uploadId: string;
  readonly partNumberMarker: number;
  readonly maxParts: number;
  /** The key of an upload with SSE-C. Without the key, the parts are listed without checksums. */
  readonly customerKey?: Uint8Array | undefined;
}

export interface ListPartsResult {
  readonly parts: readonly PartInfo[];
  readonly isTruncated: boolean;
  readonly nextPartNumberMarker: number;
  readonly storageClass: string;
  /** MetaSys of the upload. */
  readonly internal: ReadonlyMap<string, Uint8Array>;
  readonly checksumAlgorithm: ChecksumName | null;
  readonly checksumType: ChecksumType | null;
}

export interface CompleteUploadRequest extends ObjectTarget, LongWrite {
  /** The fields that a replica keeps from its source. `etag`: "" = that of the parts. */
  readonly replica?: {
    readonly modTimeNs: bigint;
    readonly etag: string;
    /** MetaSys entries with the encrypted checksum, for SSE-C. */
    readonly sealedChecksum: ReadonlyMap<string, Uint8Array>;
  };
  readonly customerKey?: Uint8Array | undefined;
  readonly uploadId: string;
  readonly parts: readonly {
    readonly partNumber: number;
    readonly etag: string;
    readonly checksum: { readonly algorithm: ChecksumName; readonly value: string } | null;
  }[];
  readonly conditions: Conditions;
  /** The checksum of the whole object that the client sent, or null. */
  readonly checksum: { readonly algorithm: ChecksumName; readonly value: string } | null;
  readonly checksumType: ChecksumType | null;
  /** The value of `x-amz-mp-object-size`, or null. */
  readonly objectSizeBytes: number | null;
}

export interface ListUploadsRequest {
  readonly bucket: string;
  readonly prefix: string;
  readonly delimiter: string;
  readonly keyMarker: string;
  readonly uploadIdMarker: string;
  readonly maxUploads: number;
}

export interface UploadInfo {
  readonly key: string;
  readonly uploadId: string;
  readonly initiatedNs: bigint;
  /** MetaSys of the upload. */
  readonly internal: ReadonlyMap<string, Uint8Array>;
  /** The storage class that the client named, or null. As in MinIO, listings show none then. */
  readonly storageClass: string | null;
  readonly checksumAlgorithm: ChecksumName | null;
  readonly checksumType: ChecksumType | null;
}

export interface ListUploadsResult {
  readonly uploads: readonly UploadInfo[];
  readonly commonPrefixes: readonly string[];
  readonly isTruncated: boolean;
  readonly nextKeyMarker: string;
  readonly nextUploadIdMarker: string;
}

// ---- buckets.ts: listBuckets, createBucket, headBucket, deleteBucket, getVersioning, putVersioning
export interface BucketInfo {
  readonly name: string;
  readonly createdNs: bigint;
}
