/**
 * Returns the content of a stored version as clients know it: decrypted and decompressed. It also decrypts the ETag and
 * the checksum. Content that is neither encrypted nor compressed is passed on without another step. Source:
 * docs/internals/format.md §5.12, §5.13.
 */

import { PACKAGE_BYTES, plainSize, SEALED_PACKAGE_BYTES } from "#base/codec/dare.ts";
import { readIndex, type S2Start } from "#base/codec/s2.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import {
  ENCRYPTED_MULTIPART,
  encryptionKind,
  type KeyBinding,
  KMS_CONTEXT,
  KMS_KEY_ID,
  keyMd5,
  opaqueEtag,
  openObjectKey,
  openSide,
  partKey,
  shownEtag,
} from "../context/object-key.ts";
import { throughTier } from "../context/remote-data.ts";
import type { Transforms } from "../context/transforms.ts";
import type { EncryptionInfo, EncryptionKind, VersionInfo } from "../context/types.ts";
import { COMPRESSION_KEY, versionInfo } from "../context/version-info.ts";
import { DECOMPRESS_BYTES, DecompressSink } from "./decompress-sink.ts";
import { DECRYPT_BYTES_MAX, DecryptSink, sealedRange } from "./decrypt-sink.ts";
import { PointFinder, SeekPoints, storedRange } from "./seek-points.ts";

export interface VersionContent {
  readonly info: VersionInfo;
  /** The whole content if it is in memory, otherwise null. */
  readonly inline: Uint8Array | null;
  /** Writes `length` bytes from `offset` on to the sink. */
  stream(sink: ByteSink, offset: number, length: number): Promise<void>;
  /** Overwrites the key. Do not call `stream` afterwards. */
  close(): void;
}

/** Opens the content of a version. Throws ObjectError if a key is needed and missing, wrong or not available. */
export function contentOf(
  ctx: ObjectContext,
  place: KeyBinding,
  opened: VersionReader,
  customerKey: Uint8Array | undefined,
): VersionContent | Promise<VersionContent> {
  const reader = throughTier(ctx, opened);
  const { version } = reader;
  const kind = encryptionKind(version.metaSys);
  const isCompressed = version.metaSys.has(COMPRESSION_KEY);

  if (kind === null && customerKey !== undefined && !version.isDeleteMarker) {
    throw new ObjectError("InvalidRequest", "The encryption parameters are not applicable to this object.");
  }

  if (kind === null && !isCompressed) return new PlainContent(versionInfo(place.bucket, place.key, version), reader);
  return codedContent(ctx, place, reader, { kind, isCompressed, customerKey });
}

async function codedContent(
  ctx: ObjectContext,
  place: KeyBinding,
  reader: VersionReader,
  coding: { kind: EncryptionKind | null; isCompressed: boolean; customerKey: Uint8Array | undefined },
): Promise<VersionContent> {
  const { version } = reader;
  const { kind, isCompressed, customerKey } = coding;
  const { transforms } = ctx;

  const objectKey = kind === null ? null : await openObjectKey(transforms, place, version.metaSys, customerKey ?? null);
  const info =
    objectKey === null
      ? versionInfo(place.bucket, place.key, version)
      : infoWithKey(ctx, place, version, objectKey, customerKey);

  const seekPoints = isCompressed ? new SeekPoints() : null;
  return {
    info,
    inline: null,
    stream: (sink, offset, length) =>
      streamParts(transforms, reader, { objectKey, seekPoints, info }, { sink, offset, length }),
    close: () => objectKey?.fill(0),
  };
}

class PlainContent implements VersionContent {
  constructor(
    readonly info: VersionInfo,
    private readonly reader: VersionReader,
  ) {}

  get inline(): Uint8Array | null {
    return this.reader.inline;
  }

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    return this.reader.stream(sink, offset, length);
  }

  close(): void {
    /* intentionally empty: there is no key */
  }
}

/** Returns how a version is encrypted, for response headers. `customerKey` is the client's key for SSE-C. */
export function encryptionInfo(
  metaSys: ReadonlyMap<string, Uint8Array>,
  customerKey: Uint8Array | undefined,
): EncryptionInfo | null {
  const kind = encryptionKind(metaSys);
  if (kind === null) return null;

  const of = (name: string): string => Buffer.from(metaSys.get(name) ?? []).toString("utf8");
  return {
    kind,
    keyId: kind === "SSE-C" ? "" : of(KMS_KEY_ID),
    context: of(KMS_CONTEXT),
    customerKeyMd5: kind === "SSE-C" && customerKey !== undefined ? keyMd5(customerKey) : "",
  };
}

function infoWithKey(
  { transforms }: ObjectContext,
  place: KeyBinding,
  version: StoredVersion,
  objectKey: Uint8Array,
  customerKey: Uint8Array | undefined,
): VersionInfo {
  const encryption = encryptionInfo(version.metaSys, customerKey);
  const stored = version.metaUsr.get("etag") ?? "";
  return versionInfo(place.bucket, place.key, version, {
    etag: encryption === null ? opaqueEtag(stored) : shownEtag(transforms.codec, encryption.kind, objectKey, stored),
    encryption,
    open: (sealed) => openSide(transforms.codec, objectKey, "object-checksum", sealed),
  });
}

interface Decoding {
  readonly objectKey: Uint8Array | null;
  /** null if the content is not compressed. */
  readonly seekPoints: SeekPoints | null;
  readonly info: VersionInfo;
}

interface Wanted {
  readonly sink: ByteSink;
  readonly offset: number;
  readonly length: number;
}

async function streamParts(
  transforms: Transforms,
  reader: VersionReader,
  coding: Decoding,
  wanted: Wanted,
): Promise<void> {
  if (wanted.length === 0) return;
  const { version } = reader;
  const { seekPoints } = coding;

  // Acquire all memory at once, before the erasure reader holds blocks. Otherwise concurrent reads could deadlock.
  const packages = seekPoints !== null ? Number.POSITIVE_INFINITY : Math.ceil(wanted.length / PACKAGE_BYTES) + 1;
  const decrypting = coding.objectKey === null ? 0 : Math.min(DECRYPT_BYTES_MAX, packages * SEALED_PACKAGE_BYTES);
  const memoryBytes = decrypting + (seekPoints === null ? 0 : DECOMPRESS_BYTES);
  using memory: Block = await transforms.readBlocks.acquire(memoryBytes, wanted.sink.client);

  let storedStart = 0;
  let start = 0;
  const isMultipart = version.metaSys.has(ENCRYPTED_MULTIPART);

  for (const [i, part] of version.parts.entries()) {
    const bytes = coding.info.parts[i]?.sizeBytes ?? 0;
    const from = Math.max(0, wanted.offset - start);
    const to = Math.min(bytes, wanted.offset + wanted.length - start);
    if (from < to) {
      const key = coding.objectKey === null || !isMultipart ? coding.objectKey : partKey(coding.objectKey, part.number);
      const stored = { storedStart, storedBytes: part.sizeBytes, key };
      const range = { sink: wanted.sink, offset: from, length: to - from, memory: memory.bytes };

      if (seekPoints === null) {
        await streamPart(transforms, reader, stored, range);
      } else {
        const known = seekPoints.of(i) ?? indexOf(transforms, coding, part.index ?? null);
        const found = await streamCompressedPart(transforms, reader, { ...stored, points: known }, range);
        if (found !== null && to - from < bytes) seekPoints.remember(i, found);
      }
    }

    storedStart += part.sizeBytes;
    start += bytes;
  }
}

/** Returns the index into a part's compressed stream, or null. Without it the part is decompressed from its start. */
function indexOf({ codec }: Transforms, { objectKey }: Decoding, stored: Uint8Array | null): readonly S2Start[] | null {
  if (stored === null || stored.length === 0) return null;
  const index = objectKey === null ? stored : openSide(codec, objectKey, "compression-index", stored);
  return index === null ? null : readIndex(index);
}

interface StoredPart {
  readonly storedStart: number;
  readonly storedBytes: number;
  readonly key: Uint8Array | null;
}

/** The size of a part after decryption. */
function innerBytesOf({ key, storedBytes }: StoredPart): number {
  const innerBytes = key === null ? storedBytes : plainSize(storedBytes);
  if (innerBytes === null) throw new ObjectError("ObjectTampered", "A part has a size that encryption cannot produce.");
  return innerBytes;
}

/**
 * Streams a range of a compressed part. Without `part.points` it reads the whole part, and returns the points that it
 * has found. Otherwise null.
 */
async function streamCompressedPart(
  transforms: Transforms,
  reader: VersionReader,
  part: StoredPart & { readonly points: readonly S2Start[] | null },
  wanted: Wanted & { memory: Uint8Array },
): Promise<readonly S2Start[] | null> {
  const { start, end } = storedRange(part.points ?? [], innerBytesOf(part), wanted);
  const range = { skip: wanted.offset - start.plainOffset, left: wanted.length };
  const decompress = new DecompressSink(transforms.jobs, wanted.sink, wanted.memory, range);
  const finder = part.points === null ? new PointFinder(decompress) : null;

  await streamPart(transforms, reader, part, {
    sink: finder ?? decompress,
    offset: start.storedOffset,
    length: end - start.storedOffset,
    memory: wanted.memory.subarray(DECOMPRESS_BYTES),
  });
  await decompress.end();
  return finder?.pointsOf(end) ?? null;
}

/** Streams a range of a part, decrypted but not decompressed. */
async function streamPart(
  { jobs }: Transforms,
  reader: VersionReader,
  part: StoredPart,
  { sink, offset, length, memory }: Wanted & { memory: Uint8Array },
): Promise<void> {
  if (part.key === null) return await reader.stream(sink, part.storedStart + offset, length);

  const innerBytes = innerBytesOf(part);
  if (offset + length > innerBytes) throw new ObjectError("ObjectTampered", "A part is shorter than its object says.");

  using decrypt = new DecryptSink(jobs, sink, memory, { key: part.key, plainBytes: innerBytes, offset, length });
  const sealed = sealedRange(innerBytes, offset, length);
  await reader.stream(decrypt, part.storedStart + sealed.offset, sealed.length);
  await decrypt.end();
}
