/**
 * Decides how a new version is stored, stages it, and computes its metadata, ETag and checksum. The request, the bucket
 * or the server can ask for encryption. The server's rules decide on compression.
 * Source: docs/internals/format.md §5.12, §5.13, docs/reference/s3.md §4.14.
 */

import { type ChecksumRecord, encodeChecksumRecords, isKnownToMinio } from "#base/codec/checksum.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { defaultEncryption } from "#domain/bucket/encryption.ts";
import type { Staged, StagedDigests, StageRequest } from "#store/erasure/store.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import {
  ENCRYPTED_MULTIPART,
  type KeyBinding,
  newObjectKey,
  opaqueEtag,
  partKey,
  sealEtag,
  sealSide,
} from "../context/object-key.ts";
import type { CompressionRules } from "../context/transforms.ts";
import type { Encryption, EncryptionInfo } from "../context/types.ts";
import { ACTUAL_SIZE_KEY, COMPRESSION_KEY, CRC_KEY, OWN_CRC_KEY } from "../context/version-info.ts";
import { encryptionInfo } from "./content.ts";
import { EncodedBody } from "./encoded-body.ts";

const S2 = "klauspost/compress/s2";
const NONCE_BYTES = 12;
const NOTHING: ReadonlyMap<string, Uint8Array> = new Map();
const COMPRESSED: ReadonlyMap<string, Uint8Array> = new Map([[COMPRESSION_KEY, Buffer.from(S2)]]);

/** Objects of up to this many bytes are not compressed. */
const SIZE_MIN = 4096;
/** Extensions of formats that are compressed already. */
const NEVER_EXTENSIONS = [".gz", ".bz2", ".rar", ".zip", ".7z", ".xz", ".mp4", ".mkv", ".mov", ".jpg", ".png", ".gif"];
const NEVER_TYPES = [
  "video/*",
  "audio/*",
  "application/zip",
  "application/x-gzip",
  "application/x-zip-compressed",
  "application/x-compress",
  "application/x-spoon",
];

/** How the content of a version or part is encoded. Dispose it to overwrite the object key. */
export class VersionCoding implements Disposable {
  constructor(
    readonly objectKey: Uint8Array | null,
    readonly isCompressed: boolean,
    readonly encryption: EncryptionInfo | null,
    /** MetaSys entries that the coding adds: the encrypted object key, and the compression. */
    readonly metaSys: ReadonlyMap<string, Uint8Array>,
  ) {}

  /** Returns MetaSys of a new version. `sizeBytes` is the size of the client's content. */
  versionMeta(
    ctx: ObjectContext,
    version: {
      readonly internal: ReadonlyMap<string, Uint8Array> | undefined;
      readonly sizeBytes: number;
      readonly record: ChecksumRecord | null;
    },
  ): Map<string, Uint8Array> {
    const metaSys = new Map(version.internal);
    for (const [name, value] of this.metaSys) metaSys.set(name, value);
    for (const [name, value] of this.crcEntry(ctx, version.record)) metaSys.set(name, value);
    if (this.isCompressed) metaSys.set(ACTUAL_SIZE_KEY, Buffer.from(String(version.sizeBytes)));
    return metaSys;
  }

  /** Returns the ETag as it is stored and as clients see it. */
  etag(ctx: ObjectContext, md5: Uint8Array): { readonly stored: string; readonly shown: string } {
    const plain = md5.toHex();
    if (this.objectKey === null) return { stored: plain, shown: plain };

    const stored = sealEtag(ctx.transforms, this.objectKey, md5);
    return { stored, shown: this.encryption?.kind === "SSE-S3" ? plain : opaqueEtag(stored) };
  }

  /** Returns the MetaSys entry for a checksum. It is an empty list if there is no checksum. */
  crcEntry(ctx: ObjectContext, record: ChecksumRecord | null): readonly (readonly [string, Uint8Array])[] {
    if (record === null) return [];

    const bytes = encodeChecksumRecords([record]);
    const key = isKnownToMinio(record.algorithm) ? CRC_KEY : OWN_CRC_KEY;
    if (this.objectKey === null) return [[key, bytes]];
    return [[key, sealSide(ctx.transforms, this.objectKey, "object-checksum", bytes)]];
  }

  [Symbol.dispose](): void {
    this.objectKey?.fill(0);
  }
}

export interface NewContent {
  readonly place: KeyBinding;
  readonly bucket: Bucket;
  readonly contentType: string;
  /** The size, or an upper bound of it. */
  readonly sizeBytes: number;
  readonly encryption: Encryption | undefined;
}

/**
 * Returns the coding of a new object, or of an upload, whose parts all use it. It only waits if the object is
 * encrypted.
 */
export function newCoding(
  ctx: ObjectContext,
  what: NewContent,
  isUpload = false,
): VersionCoding | Promise<VersionCoding> {
  const { transforms } = ctx;
  const encryption = what.encryption ?? defaultOf(ctx, what.bucket);
  const compressed = shouldCompress(transforms.compression, {
    key: what.place.key,
    contentType: what.contentType,
    sizeBytes: isUpload ? Number.MAX_SAFE_INTEGER : what.sizeBytes,
    encryption: encryption?.kind ?? null,
  });

  const metaSys = compressed ? COMPRESSED : NOTHING;
  return encryption === undefined
    ? new VersionCoding(null, compressed, null, metaSys)
    : encrypted(ctx, { place: what.place, encryption, compressed, metaSys, isUpload });
}

async function encrypted(
  { transforms }: ObjectContext,
  what: {
    readonly place: KeyBinding;
    readonly encryption: Encryption;
    readonly compressed: boolean;
    readonly metaSys: ReadonlyMap<string, Uint8Array>;
    readonly isUpload: boolean;
  },
): Promise<VersionCoding> {
  const { encryption, compressed } = what;
  const metaSys = new Map(what.metaSys);
  const made = await newObjectKey(transforms, what.place, encryption);
  for (const [name, value] of made.metaSys) metaSys.set(name, value);
  if (what.isUpload) metaSys.set(ENCRYPTED_MULTIPART, new Uint8Array(0));

  const info = encryptionInfo(metaSys, encryption.kind === "SSE-C" ? encryption.key : undefined);
  return new VersionCoding(made.objectKey, compressed, info, metaSys);
}

function defaultOf({ transforms }: ObjectContext, bucket: Bucket): Encryption | undefined {
  const stored = bucket.metadata.documents.encryption;
  const byBucket = stored.length === 0 ? null : orderedBy(bucket.name, stored);
  if (byBucket?.algorithm === "aws:kms") return { kind: "SSE-KMS", keyId: byBucket.keyId, context: "" };
  return byBucket !== null || transforms.encryptAll ? { kind: "SSE-S3" } : undefined;
}

/**
 * Parses the bucket's default encryption. Throws if that is not possible, because the content must not be stored in
 * plaintext then.
 */
function orderedBy(bucket: string, document: Uint8Array): ReturnType<typeof defaultEncryption> {
  try {
    return defaultEncryption(document);
  } catch (cause) {
    throw new ObjectError(
      "InvalidBucketState",
      "The bucket's default encryption cannot be read.",
      { bucket },
      { cause },
    );
  }
}

/** Decides by size, extension and content type, as in MinIO's options. */
function shouldCompress(
  rules: CompressionRules | null,
  object: {
    readonly key: string;
    readonly contentType: string;
    readonly sizeBytes: number;
    readonly encryption: Encryption["kind"] | null;
  },
): boolean {
  // SSE-C replicates as ciphertext, and the protocol cannot tell the target that it is compressed.
  if (object.encryption === "SSE-C") return false;
  if (rules === null || object.sizeBytes <= SIZE_MIN) return false;
  if (object.encryption !== null && !rules.encrypted) return false;

  const key = object.key.toLowerCase();
  const type = object.contentType.toLowerCase();
  if (NEVER_EXTENSIONS.some((e) => key.endsWith(e)) || NEVER_TYPES.some((t) => matchesType(t, type))) return false;

  if (rules.extensions.length === 0 && rules.types.length === 0) return true;
  return (
    rules.extensions.some((e) => key.endsWith(e.toLowerCase())) ||
    rules.types.some((t) => matchesType(t.toLowerCase(), type))
  );
}

function matchesType(pattern: string, type: string): boolean {
  return pattern.endsWith("*") ? type.startsWith(pattern.slice(0, -1)) : type === pattern;
}

/** Whether the parts of an upload are compressed. */
export function uploadIsCompressed(metaSys: ReadonlyMap<string, Uint8Array>): boolean {
  return metaSys.has(COMPRESSION_KEY);
}

export interface StagedContent extends AsyncDisposable {
  readonly staged: Staged;
  /** Size of the client's content. */
  readonly sizeBytes: number;
  readonly digests: StagedDigests;
}

/** Stages a body as its coding says. `part` is the number of a part of an upload. */
export async function stageContent(
  ctx: ObjectContext,
  request: Omit<StageRequest, "body" | "sizeBytes"> & { readonly body: ByteSource; readonly sizeBytes: number },
  coding: VersionCoding,
  part?: number,
): Promise<StagedContent> {
  const { objectKey } = coding;
  if (objectKey === null && !coding.isCompressed) {
    const staged = await ctx.store.stage(request);
    const { sizeBytes, digests } = staged;
    return { staged, sizeBytes, digests, [Symbol.asyncDispose]: () => staged[Symbol.asyncDispose]() };
  }

  const { transforms } = ctx;
  const key = objectKey === null || part === undefined ? objectKey : partKey(objectKey, part);
  const nonce = transforms.rng.fill(new Uint8Array(NONCE_BYTES));
  await using body = new EncodedBody(transforms, request, {
    encryption: key === null ? null : { key, nonce },
    isCompressed: coding.isCompressed,
  });

  const staged = await ctx.store.stage({
    ...request,
    body,
    sizeBytes: body.storedBytes,
    clientBytes: () => body.clientBytes,
    digests: 0,
  });

  try {
    const digests = await body.digests();
    return { staged, sizeBytes: body.clientBytes, digests, [Symbol.asyncDispose]: () => staged[Symbol.asyncDispose]() };
  } catch (error) {
    await staged[Symbol.asyncDispose]();
    throw error;
  }
}
