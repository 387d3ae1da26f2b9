/**
 * Reads and writes `.metadata.bin`, MinIO's configuration of a bucket: four bytes, then a msgpack map with 25 keys.
 * Configurations are stored as the original XML or JSON documents; an empty one is unset. Times are in ns since 1970;
 * GO_ZERO_TIME means unset. Keys that older files lack get defaults, and unknown keys are kept. Documents are views of
 * the input. Throws FormatError. Source: docs/internals/format.md §7.2.
 */
import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";

/** Configuration → key of its document, in the order of the file. */
const DOCUMENT_KEYS = {
  policy: "PolicyConfigJSON",
  notification: "NotificationConfigXML",
  lifecycle: "LifecycleConfigXML",
  objectLock: "ObjectLockConfigXML",
  versioning: "VersioningConfigXML",
  encryption: "EncryptionConfigXML",
  tagging: "TaggingConfigXML",
  quota: "QuotaConfigJSON",
  replication: "ReplicationConfigXML",
  targets: "BucketTargetsConfigJSON",
  /** Sealed keys of an encrypted `targets` document. */
  targetsMeta: "BucketTargetsConfigMetaJSON",
} as const;
export type BucketDocument = keyof typeof DOCUMENT_KEYS;

const TIME_KEYS = {
  policy: "PolicyConfigUpdatedAt",
  objectLock: "ObjectLockConfigUpdatedAt",
  encryption: "EncryptionConfigUpdatedAt",
  tagging: "TaggingConfigUpdatedAt",
  quota: "QuotaConfigUpdatedAt",
  replication: "ReplicationConfigUpdatedAt",
  versioning: "VersioningConfigUpdatedAt",
  lifecycle: "LifecycleConfigUpdatedAt",
  notification: "NotificationConfigUpdatedAt",
  targets: "BucketTargetsConfigUpdatedAt",
  targetsMeta: "BucketTargetsConfigMetaUpdatedAt",
} as const satisfies Record<BucketDocument, string>;

/** Documents for which MinIO has no key. They are stored in a separate file (`own-documents.ts`). */
export type OwnDocument =
  | "cors"
  /**
   * Part of the lifecycle configuration: the minimum size of objects that change their tier, if it is not the default.
   */
  | "transitionMinimum"
  /** The digest of the lifecycle rules that may remove data (lifecycle-start.ts). */
  | "lifecycleStarted"
  | "website"
  /** A policy that MinIO could not read. `policy` is empty then. */
  | "ownPolicy"
  /** Tags that MinIO could not read. `tagging` is empty then. */
  | "ownTagging"
  | "publicAccessBlock"
  | "ownershipControls"
  /** Account that created the bucket. If unset, the bucket belongs to root. */
  | "owner"
  | "acl";
export type OwnDocuments = ReadonlyMap<OwnDocument, Uint8Array>;

export const BUCKET_DOCUMENTS = Object.keys(DOCUMENT_KEYS) as readonly BucketDocument[];
const TIMES = Object.keys(TIME_KEYS) as readonly BucketDocument[];
const DOCUMENT_BY_KEY: ReadonlyMap<string, BucketDocument> = new Map(
  BUCKET_DOCUMENTS.map((name) => [DOCUMENT_KEYS[name], name]),
);
const TIME_BY_KEY: ReadonlyMap<string, BucketDocument> = new Map(TIMES.map((name) => [TIME_KEYS[name], name]));

const KEY_COUNT = 25;
const HEADER_BYTES = 4;
const EMPTY: Uint8Array = new Uint8Array(0);

export interface BucketMetadataFile {
  readonly name: string;
  /** Creation time. It is GO_ZERO_TIME in files from before 2021; the directory's time applies then. */
  readonly created: bigint;
  /** A field of old MinIO releases. It is always false in new files. */
  readonly lockEnabled: boolean;
  readonly documents: Readonly<Record<BucketDocument, Uint8Array>>;
  readonly updatedAt: Readonly<Record<BucketDocument, bigint>>;
  /** Documents from the separate file (`own-documents.ts`). */
  readonly own: OwnDocuments;
  /** Keys of newer releases, with their values as msgpack. */
  readonly unknownKeys: ReadonlyMap<string, Uint8Array>;
}

function forEachDocument<T>(value: T): Record<BucketDocument, T> {
  return Object.fromEntries(BUCKET_DOCUMENTS.map((name) => [name, value])) as Record<BucketDocument, T>;
}

/** Returns the metadata of a new bucket. */
export function newBucketMetadata(name: string, created: bigint): BucketMetadataFile {
  return {
    name,
    created,
    lockEnabled: false,
    documents: forEachDocument(EMPTY),
    updatedAt: forEachDocument(GO_ZERO_TIME),
    own: new Map(),
    unknownKeys: new Map(),
  };
}

/** Returns the metadata with one document replaced. An empty document removes it. */
export function withDocument(
  file: BucketMetadataFile,
  which: BucketDocument,
  document: Uint8Array,
  updatedAt: bigint,
): BucketMetadataFile {
  return {
    ...file,
    documents: { ...file.documents, [which]: document },
    updatedAt: { ...file.updatedAt, [which]: updatedAt },
  };
}

/** Key that says that the bucket has sherd-specific documents. MinIO drops it when it writes the file. */
export const HAS_OWN_KEY = "SherdDocuments";
const TRUE: Uint8Array = Uint8Array.of(0xc3);

export function namesOwnDocuments(file: BucketMetadataFile): boolean {
  return file.unknownKeys.has(HAS_OWN_KEY);
}

export function namingOwnDocuments(file: BucketMetadataFile): BucketMetadataFile {
  return { ...file, unknownKeys: new Map([...file.unknownKeys, [HAS_OWN_KEY, TRUE]]) };
}

/** Key of the bucket's generation, if that is not 0. MinIO drops it when it writes the file. */
export const GENERATION_KEY = "SherdGeneration";

/**
 * Tells a bucket from earlier ones of the same name in a group of sites: it is higher than theirs, and the same on
 * every site (ADR 0079). A name's first bucket has 0, and so has every bucket that was made outside of a group.
 */
export function generationOf(file: BucketMetadataFile): number {
  const stored = file.unknownKeys.get(GENERATION_KEY);
  return stored === undefined ? 0 : new MsgpackReader(stored).int();
}

/** Returns the metadata of a new bucket with its generation. */
export function withGeneration(file: BucketMetadataFile, generation: number): BucketMetadataFile {
  if (generation === 0) return file;

  const writer = new MsgpackWriter(16);
  writer.int(generation);
  return { ...file, unknownKeys: new Map(file.unknownKeys).set(GENERATION_KEY, writer.finish()) };
}

/** Key of the id of the policy's last change by an administrator, in a group of sites. */
export const POLICY_REVOCATION_KEY = "SherdPolicyRevocation";

/**
 * Returns the revocation id of the bucket policy, or "" if it has none. Between sites, a policy with a new id wins over
 * concurrent changes that keep the old id (ADR 0079).
 */
export function policyRevocationOf(file: BucketMetadataFile): string {
  const stored = file.unknownKeys.get(POLICY_REVOCATION_KEY);
  return stored === undefined ? "" : new MsgpackReader(stored).str();
}

/** Returns the metadata with this id. "" keeps the one that it has. */
export function withPolicyRevocation(file: BucketMetadataFile, id: string): BucketMetadataFile {
  if (id === "") return file;

  const writer = new MsgpackWriter(64);
  writer.str(id);
  return { ...file, unknownKeys: new Map(file.unknownKeys).set(POLICY_REVOCATION_KEY, writer.finish()) };
}

/** Keys in which Silo, a fork of MinIO, stores a bucket's CORS rules and the time of their last change. */
export const SILO_CORS_KEYS = ["CorsConfigXML", "CorsConfigUpdatedAt"] as const;

/** Returns the CORS document that Silo has stored. It is empty if there is none, or if it was deleted. */
export function siloCorsOf(file: BucketMetadataFile): Uint8Array {
  const stored = file.unknownKeys.get(SILO_CORS_KEYS[0]);
  if (stored === undefined) return EMPTY;

  const reader = new MsgpackReader(stored);
  return reader.takeNil() ? EMPTY : reader.bin();
}

/** Returns the metadata without Silo's CORS document; `file` itself if it has none. */
export function withoutSiloCors(file: BucketMetadataFile): BucketMetadataFile {
  if (siloCorsOf(file).length === 0) return file;

  const unknownKeys = new Map(file.unknownKeys);
  for (const key of SILO_CORS_KEYS) unknownKeys.delete(key);
  return { ...file, unknownKeys };
}

/**
 * Decodes `.metadata.bin` (docs/internals/format.md §7.2). Documents are views of `bytes`. Throws FormatError if the
 * document is damaged or has an unknown version.
 */
export function decodeBucketMetadata(bytes: Uint8Array): BucketMetadataFile {
  const [format0, format1, version0, version1] = bytes;
  if (bytes.length <= HEADER_BYTES || format0 !== 1 || format1 !== 0 || version0 !== 1 || version1 !== 0) {
    throw new FormatError("bucket metadata: unknown format or version");
  }

  const reader = new MsgpackReader(bytes, HEADER_BYTES);
  const count = reader.mapHeader();

  let name = "";
  let created = GO_ZERO_TIME;
  let lockEnabled = false;
  const documents = forEachDocument(EMPTY);
  const updatedAt = forEachDocument(GO_ZERO_TIME);
  const unknownKeys = new Map<string, Uint8Array>();

  for (let index = 0; index < count; index++) {
    const key = reader.str();
    const document = DOCUMENT_BY_KEY.get(key);
    const time = TIME_BY_KEY.get(key);
    if (document !== undefined) documents[document] = reader.takeNil() ? EMPTY : reader.bin();
    else if (time !== undefined) updatedAt[time] = reader.time();
    else if (key === "Name") name = reader.str();
    else if (key === "Created") created = reader.time();
    else if (key === "LockEnabled") lockEnabled = reader.bool();
    else unknownKeys.set(key, reader.skip());
  }

  return { name, created, lockEnabled, documents, updatedAt, own: new Map(), unknownKeys };
}

export function encodeBucketMetadata(file: BucketMetadataFile): Uint8Array {
  const writer = new MsgpackWriter(2048);
  writer.raw(Uint8Array.of(1, 0, 1, 0));
  writer.mapHeader(KEY_COUNT + file.unknownKeys.size);

  writer.str("Name");
  writer.str(file.name);
  writer.str("Created");
  writer.time(file.created);
  writer.str("LockEnabled");
  writer.bool(file.lockEnabled);

  for (const document of BUCKET_DOCUMENTS) {
    writer.str(DOCUMENT_KEYS[document]);
    writer.bin(file.documents[document]);
  }
  for (const time of TIMES) {
    writer.str(TIME_KEYS[time]);
    writer.time(file.updatedAt[time]);
  }
  for (const [key, value] of file.unknownKeys) {
    writer.str(key);
    writer.raw(value);
  }

  return writer.finish();
}
