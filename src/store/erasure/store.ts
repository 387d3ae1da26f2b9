/**
 * Store: the interface through which the object and bucket layers use all drives as one. Below it are pools, sets,
 * quorums and shards. Above it are the S3 semantics: versioning, conditions, names and documents.
 *
 * A key is what the client wrote. A version id is "null" or a UUID as text. Times are ns since 1970. A method returns a
 * value for "not found", and throws QuorumError if too few drives respond or can store a change.
 */

import type { DigestResult } from "#base/codec/checksum.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import type { PartNumbers, Stamp } from "#store/storage/drive/drive.ts";
import type { BucketUsage } from "#store/storage/drive/usage.ts";
import type { VersionSummary } from "#store/storage/xl-meta/version-summary.ts";

/** The number and size of what a bucket holds. */
export type StoredUsage = BucketUsage;

export interface StoredPart {
  readonly number: number;
  /** Bytes as stored. They equal `actualBytes` unless the part is compressed or encrypted. */
  readonly sizeBytes: number;
  readonly actualBytes: number;
  /** The index of a compressed part, as stored. */
  readonly index?: Uint8Array | null;
}

/** A version that a quorum of drives agrees on. */
export interface StoredVersion {
  readonly versionId: string;
  readonly modTimeNs: bigint;
  /** The stamp of the commit that wrote it. Unlike the time, it differs between any two writes of one id. */
  readonly writeStamp: Stamp;
  readonly isDeleteMarker: boolean;
  /** A tombstone: the version was deleted, and its entry stays for replication. Clients never see it. */
  readonly isPurged: boolean;
  readonly isLatest: boolean;
  readonly sizeBytes: number;
  readonly parts: readonly StoredPart[];
  /** MetaUsr of xl.meta: etag, content-type, X-Amz-Meta-*, X-Amz-Tagging, x-amz-storage-class and others. */
  readonly metaUsr: ReadonlyMap<string, string>;
  /** MetaSys of xl.meta: x-minio-internal-* and others. */
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
  /** UUID text; "" for delete markers. */
  readonly dataDir: string;
  readonly dataShards: number;
  readonly parityShards: number;
  /** True if the data is stored in xl.meta. */
  readonly isInline: boolean;
  /** The number of versions of the key, without free versions. */
  readonly versionCount: number;
}

/** A version that is open for reading. Its files stay until it is disposed. */
export interface VersionReader extends AsyncDisposable {
  readonly version: StoredVersion;
  /** The whole content, verified, if it was inline; else null. */
  readonly inline: Uint8Array | null;
  /**
   * Writes the stored bytes [offset, offset + length) to the sink. They are verified, and rebuilt where a shard is bad.
   */
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
}

/** The versions of a key as one read found them, for a caller that opens many. Dispose it after its readers. */
export interface KeyReader extends Disposable {
  /** Like `Store.readAllVersions`. */
  readonly versions: readonly StoredVersion[];
  /** Opens a version as it was read. If its data have been removed since, this is `Store.openVersion`. */
  open(versionId: string): Promise<VersionReader | null>;
}

/**
 * The shards of one part, which no reader sees before a commit. They are synced on the drives, or in memory if they are
 * inline. Disposing removes what was not committed.
 */
export interface Staged extends AsyncDisposable {
  /** Bytes as stored. */
  readonly sizeBytes: number;
  readonly digests: StagedDigests;
  /** Writes the bytes to the sink. Only for data that are not inline, and before a commit. */
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
}

export type StagedDigests = DigestResult;

export interface StageRequest {
  readonly bucket: string;
  readonly key: string;
  readonly body: ByteSource;
  /**
   * Bytes to store. Null: the size is known only when the body ends, and the body gives blocks of 1 MiB, of which only
   * the last may be shorter.
   */
  readonly sizeBytes: number | null;
  /** The body may be shorter than `sizeBytes`. Such an object is never stored inline. */
  readonly sizeIsMax?: boolean;
  /**
   * The number of bytes that the client sent, if it differs from what is stored. Before the end of the body: the most
   * that it may be. It decides whether the data go inline.
   */
  readonly clientBytes?: () => number;
  /** Digest flags of codec.h; MD5 is 1. */
  readonly digests: number;
  /** "STANDARD" or "REDUCED_REDUNDANCY": decides parity. */
  readonly storageClass: string;
  /**
   * Whether data may go into xl.meta: "never" for a part of an upload. "versioned" divides the size limit by 8, as
   * MinIO does (docs/internals/format.md §5.9).
   */
  readonly inline: "never" | "unversioned" | "versioned";
  readonly signal: Cancellation;
  /** For a part: the upload, whose pool, set and distribution the part must use. */
  readonly upload?: UploadRef;
}

export interface LinkRequest {
  readonly bucket: string;
  readonly key: string;
  /** A version of the key that the caller keeps open. */
  readonly version: StoredVersion;
  /** Whether every shard is read and checked against its hashes. It must be true for a version with parity. */
  readonly verifies: boolean;
  readonly signal: Cancellation;
}

/** A new version or delete marker. It replaces whatever has its id; `decide` must check if that is wanted. */
interface NewEntry {
  /** "null" or a UUID. */
  readonly versionId: string;
  /**
   * The modification time of its source, for replicas and moved versions. Default: the stamp of the commit. A time
   * ahead of the clock pushes the key's later stamps ahead too, so callers must bound it.
   */
  readonly modTimeNs?: bigint | undefined;
}

/** The effect of a commit on one key. */
export type VersionChange =
  | (NewEntry & {
      readonly kind: "put";
      readonly staged: Staged;
      readonly metaUsr: ReadonlyMap<string, string>;
      readonly metaSys: ReadonlyMap<string, Uint8Array>;
    })
  | (NewEntry & { readonly kind: "delete-marker"; readonly metaSys?: ReadonlyMap<string, Uint8Array> })
  /** Also removes a tombstone. */
  | { readonly kind: "delete-version"; readonly versionId: string }
  /**
   * All of these versions must exist. One commit removes one at least, and usually all: `Committed.removed` says which.
   */
  | { readonly kind: "delete-versions"; readonly versionIds: readonly string[] }
  | VersionPatch
  /**
   * All of these versions must exist. One commit patches the first few, usually all: `Committed.patched` says which.
   */
  | { readonly kind: "patch-versions"; readonly patches: readonly VersionPatch[] };

export interface VersionPatch {
  readonly kind: "patch";
  readonly versionId: string;
  /** null removes the key. */
  readonly metaUsr?: ReadonlyMap<string, string | null>;
  readonly metaSys?: ReadonlyMap<string, Uint8Array | null>;
}

export interface Committed {
  readonly versionId: string;
  readonly modTimeNs: bigint;
  /** The stamp of the commit. It orders the changes of a key across all nodes. 0 if there was nothing to change. */
  readonly stamp: Stamp;
  /** For "delete-versions": the ids that this commit removed. */
  readonly removed?: readonly string[];
  /** For "patch-versions": the ids that this commit patched. */
  readonly patched?: readonly string[];
}

/** The versions of a key, as they were read under the key's lock. There are none if nothing was read. */
export interface VersionLookup {
  /** Null: no such version. `withPurged`: a tombstone is returned too. */
  (versionId: string, withPurged?: boolean): StoredVersion | null;
  /** Returns all versions of the key, like `Store.readAllVersions`. */
  all(): readonly StoredVersion[];
}

export interface CommitRequest {
  readonly bucket: string;
  readonly key: string;
  /**
   * Decides what to do. Called under the key's lock with the version that `reads` names; null = no such version. A
   * delete marker is a version. Returns null if there is nothing to do. It may throw an ObjectError, and then nothing
   * changes.
   */
  decide(current: StoredVersion | null, versionOf: VersionLookup): VersionChange | null;
  /**
   * The state passed to `decide`. "none": nothing is read, and `decide` gets null. "latest": the latest version.
   * {versionId}: that version. A removal that depends on other versions than those that it removes must read "latest".
   */
  readonly reads: "none" | "latest" | { readonly versionId: string };
  /**
   * True: the request removes the version that `reads` names if it exists, and the response does not depend on its
   * state. `decide` may then first see an older state of that version, and `commit` may report a removal made by
   * another request.
   */
  readonly isPlainRemoval?: boolean;
  /** True: the key may have older versions. If a put replaces an unreadable key, their remains go into quarantine. */
  readonly isVersioned?: boolean;
  readonly signal: Cancellation;
}

export interface CompleteRequest extends Pick<CommitRequest, "reads" | "isVersioned" | "signal"> {
  readonly ref: UploadRef;
  /** The id of the version that `decide` puts. */
  readonly versionId: string;
  readonly parts: readonly UploadPart[];
  /**
   * Decides what to commit, like CommitRequest.decide. It returns a put of `staged`, or throws and leaves the upload
   * open.
   */
  decide(current: StoredVersion | null, versionOf: VersionLookup, staged: Staged): VersionChange | null;
}

/** A version as a listing shows it. Sizes are those that the client sent. */
export type ListedVersion = VersionSummary;

export interface ListedKey {
  readonly key: string;
  /** Newest first. Only the latest one if `allVersions` is false. */
  readonly versions: readonly ListedVersion[];
}

/** Returns whether an entry stands for a key whose versions are unknown, because its metadata is damaged. */
export function isPlaceholder({ versions }: ListedKey): boolean {
  return versions[0]?.isPlaceholder === true;
}

export interface ListPage {
  /** In byte order. */
  readonly entries: readonly ListedKey[];
  readonly commonPrefixes: readonly string[];
  readonly isTruncated: boolean;
  /** The last key or common prefix that was examined. The next page starts strictly after it. */
  readonly next: string;
}

export interface ListRequest {
  readonly bucket: string;
  readonly prefix: string;
  /** "" or any string. */
  readonly delimiter: string;
  /** The listing starts strictly after this key. If it is a common prefix, all keys below it are skipped. */
  readonly after: string;
  /** With `allVersions`: begins with the key `after` itself, to continue within its versions. */
  readonly inclusive: boolean;
  /**
   * The most entries and common prefixes together. Keys whose latest version is a delete marker count only with
   * `allVersions`.
   */
  readonly limit: number;
  readonly allVersions: boolean;
  /**
   * True: a path that the drives cannot read gets a placeholder, and the keys below it are omitted. Only for work that
   * can safely miss keys. Default: such a path fails the listing.
   */
  readonly skipsUnreadable?: boolean | undefined;
  readonly signal: Cancellation;
}

/** How a delete treats the remains of a key that is too damaged to be read. */
export type DamagedKeyPolicy = "keep" | "quarantine" | "remove";

/** Names a multipart upload in progress. `handle` is opaque to callers and contains its pool and set. */
export interface UploadRef {
  readonly bucket: string;
  readonly key: string;
  readonly uploadId: string;
  readonly handle: unknown;
}

export interface UploadState {
  readonly ref: UploadRef;
  readonly initiatedNs: bigint;
  /** The version id that was reserved when the upload began. */
  readonly versionId: string;
  readonly metaUsr: ReadonlyMap<string, string>;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
}

/** One uploaded part, from part.N.meta (docs/internals/format.md §6.2). */
export interface UploadPart {
  readonly number: number;
  readonly etag: string;
  readonly sizeBytes: number;
  readonly actualBytes: number;
  readonly modTimeNs: bigint;
  /** Checksum algorithm -> checksum in base64. */
  readonly checksums: ReadonlyMap<string, string>;
  /** The number of parity shards, if drives were unavailable and it is not that of the upload. */
  readonly parity?: number | undefined;
}

/**
 * Receives a document and its modification time in ns since 1970, and returns the new content; null = absent. Returning
 * the same buffer changes nothing. It may be called several times, and may throw.
 */
export type DocumentChange = (
  current: Uint8Array | null,
  modTimeNs: bigint,
) => Promise<Uint8Array | null> | Uint8Array | null;

/**
 * All drives as one store. Unless its docstring says otherwise, a method throws QuorumError if too few drives respond
 * or can store its change. QuorumErrorCode describes the cases.
 */
export interface Store {
  /** Whether other nodes write to the same drives. */
  readonly isShared: boolean;

  // ---- buckets
  /** Makes the directories of a bucket where they are missing, unless they were removed at a newer stamp. */
  makeBucket(bucket: string, stamp?: Stamp): Promise<void>;
  /**
   * Removes the directories of a bucket, unless they were made at a newer stamp. "not-empty": the bucket has an object,
   * a version or a delete marker. "in-use": drives hold something of it that does not count, or not yet.
   */
  removeBucket(bucket: string, stamp?: Stamp): Promise<"gone" | "not-empty" | "in-use" | ForeignFile>;
  /** The time of a bucket's directory in ns since 1970; null = it has none. */
  statBucket(bucket: string): Promise<bigint | null>;
  /** The buckets that have a directory, sorted by name. */
  listBuckets(): Promise<readonly { readonly name: string }[]>;

  // ---- small system objects, path below .minio.sys (e.g. "buckets/b/.metadata.bin")
  readDocument(path: string): Promise<Uint8Array | null>;
  /**
   * True if the document reads as absent although a drive has a settled copy. Either that drive missed the removal, or
   * the other drives lost the file: only the caller can know whether the document may have been removed.
   */
  hasStrayCopy(path: string): Promise<boolean>;
  /** Replaces the document, whatever it is. */
  writeDocument(path: string, bytes: Uint8Array): Promise<void>;
  removeDocument(path: string): Promise<void>;
  /**
   * Reads a possibly corrupt document, and returns a function that removes it unless it has been written since. What
   * cannot be decoded is quarantined.
   */
  prepareDiscard(path: string): Promise<() => Promise<void>>;
  /**
   * Compare-and-swap of a document: if another change came first, `change` is called again with its result. Any number
   * of nodes may change a document concurrently. Returns null if `change` changed nothing.
   */
  changeDocument(path: string, change: DocumentChange): Promise<Committed | null>;
  /**
   * Returns the paths of the documents with a prefix, in order. With `isLeaf` it is much cheaper, for callers that read
   * them all: the prefix is a folder, the order is arbitrary, the result also has paths without a document, and nothing
   * below a leaf is listed.
   */
  listDocuments(prefix: string, isLeaf?: (path: string) => boolean): Promise<readonly string[]>;

  // ---- versions
  /** The version with this id, or the latest one without an id, delete markers included; null = there is none. */
  readVersion(bucket: string, key: string, versionId?: string): Promise<StoredVersion | null>;
  /** All versions of a key, with delete markers and tombstones, newest first. */
  readAllVersions(bucket: string, key: string): Promise<readonly StoredVersion[]>;
  /** Finds a version like `readVersion`, and opens it. A delete marker opens without content. */
  openVersion(bucket: string, key: string, versionId?: string): Promise<VersionReader | null>;
  /** Reads a key once, and returns a reader that can open any of its versions. The caller must dispose the reader. */
  openKey(bucket: string, key: string): Promise<KeyReader>;
  /** Encodes a body and stages its shards for a later commit. Also throws the errors of the body. */
  stage(request: StageRequest): Promise<Staged>;
  /**
   * Stages the stored bytes and the parts of an open version again, for a put under the same key. Returns null if the
   * version has been replaced or removed.
   */
  stageCopy(bucket: string, key: string, source: VersionReader): Promise<Staged | null>;
  /**
   * Stages hard links to the shard files of a version, for a put under the same key and storage class. Returns null if
   * the data must be written instead: they are inline, damaged or replaced, a new version would get another pool or
   * parity, or a drive cannot make links.
   */
  stageLinks(request: LinkRequest): Promise<Staged | null>;
  /**
   * Heals or re-encodes a version unless it has spare shards. A failed write can leave one without, so call this before
   * you acknowledge a version that you have only found, or drop its source. The caller must not hold the key's lock.
   * Throws QuorumError if too few drives are left, or if the version has been replaced or removed.
   */
  ensureDurable(bucket: string, key: string, version: StoredVersion): Promise<void>;
  /**
   * Repairs or removes the damage for which drives have refused a delete. Returns true if the delete may be retried.
   */
  clearDamage(bucket: string, key: string, onDamage: DamagedKeyPolicy): Promise<boolean>;
  /**
   * Cleans up after a delete that found nothing: corrects the key index, and removes data folders of the key if no
   * drive has an xl.meta of it.
   */
  clearAbsent(bucket: string, key: string): Promise<void>;
  /**
   * Locks a key and commits the change that `request.decide` returns. Returns null if `decide` returned null. Besides
   * QuorumError, it throws the errors of `decide`, the signal's reason, and the refusal of the KeyGate. After
   * QuorumError OutcomeUnknown the change may still take effect.
   */
  commit(request: CommitRequest): Promise<Committed | null>;
  list(request: ListRequest): Promise<ListPage>;
  /** The exact usage of a bucket; null = some set has no complete key index. */
  usage(bucket: string): Promise<StoredUsage | null>;

  // ---- uploads
  createUpload(request: {
    readonly bucket: string;
    readonly key: string;
    readonly versionId: string;
    readonly storageClass: string;
    readonly metaUsr: ReadonlyMap<string, string>;
    readonly metaSys: ReadonlyMap<string, Uint8Array>;
  }): Promise<UploadState>;
  /** The version that an upload of sherd has become; null = there is none, or it was replaced or removed. */
  completedVersion(bucket: string, key: string, uploadId: string): Promise<StoredVersion | null>;
  /** Reads the state of an open upload. Returns null if the bucket and key have no such upload. */
  openUpload(bucket: string, key: string, uploadId: string): Promise<UploadState | null>;
  /**
   * All uploads whose key starts with `prefix`, sorted by key. One that is in two pools appears twice. `skips` is
   * called just before a key's uploads are read. `pause` is called between reads, and may throw to end the listing. The
   * first listing after a start reads one upload of every key to learn its name.
   */
  listUploads(
    bucket: string,
    prefix: string,
    pause: () => Promise<void>,
    skips: (key: string) => boolean,
  ): AsyncIterable<UploadState>;
  /** Stores staged data as a part of an upload. Also throws QuorumError if the upload has ended. */
  putPart(ref: UploadRef, staged: Staged, part: Omit<UploadPart, "modTimeNs">): Promise<UploadPart>;
  /** Parts in ascending order: all, or only those with these numbers. */
  listParts(ref: UploadRef, only?: PartNumbers): Promise<readonly UploadPart[]>;
  /**
   * Commits a put whose data are the listed parts, and then removes the upload. Also throws the errors of
   * `request.decide`, and QuorumError if the upload has ended.
   */
  completeUpload(request: CompleteRequest): Promise<Committed>;
  abortUpload(ref: UploadRef): Promise<void>;
  /**
   * Aborts the uploads of a bucket that `shouldAbort` picks. That reads every upload of the store, so it continues in
   * the background after two seconds. Never throws: what it misses is removed as a stale upload.
   */
  abortUploads(bucket: string, shouldAbort: (upload: UploadState) => boolean): Promise<void>;
}

/** A file that another program has put into a bucket's folder, and that keeps the bucket from being removed. */
export interface ForeignFile {
  /** Its path below the drive. */
  readonly foreignFile: string;
}

/** The path of a bucket's metadata file, relative to `.minio.sys`. */
export function bucketDocumentPath(bucket: string): string {
  return `buckets/${bucket}/.metadata.bin`;
}
