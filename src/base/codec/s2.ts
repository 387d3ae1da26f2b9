/**
 * S2 streams, the format of MinIO's compressed objects: chunks with a header of 4 bytes, and in them blocks of up to 4
 * MiB with a CRC-32C. This file has the framing and the index; native/coding/s2.c codes the blocks in the pool. Source:
 * docs/internals/format.md §5.12, Snappy's framing format.
 */

export const S2_BLOCK_BYTES = 1024 * 1024;
const S2_BLOCK_BYTES_MAX = 4 * 1024 * 1024;
/** Header, CRC, and the most that an incompressible block grows by. */
export const S2_CHUNK_BYTES_MAX = 8 + S2_BLOCK_BYTES_MAX + S2_BLOCK_BYTES_MAX / 6 + 64;
export const S2_STREAM_START = Uint8Array.from([0xff, 6, 0, 0, ...Buffer.from("S2sTwO")]);
const SNAPPY_START = Uint8Array.from([0xff, 6, 0, 0, ...Buffer.from("sNaPpY")]);
// The types of chunk.
const COMPRESSED = 0;
const UNCOMPRESSED = 1;
const FIRST_SKIPPABLE = 0x80;
const STREAM_IDENTIFIER = 0xff;
const PADDING = 0xfe;

const CRC_BYTES = 4;
/** Encrypted streams are padded to a multiple of this, so that their size reveals less. */
const PADDED_TO = 256;

export type S2Chunk =
  | {
      readonly kind: "block";
      readonly isCompressed: boolean;
      readonly plainBytes: number;
      readonly crc: number;
      readonly body: Uint8Array;
    }
  | { readonly kind: "skip" };

/** Reads the length of a chunk's body from its header. */
export function chunkBytes(header: Uint8Array): number {
  return (header[1] as number) | ((header[2] as number) << 8) | ((header[3] as number) << 16);
}

/** Parses a chunk. Returns null if it is not valid. */
export function parseChunk(chunk: Uint8Array): S2Chunk | null {
  const type = chunk[0] as number;
  if (type === STREAM_IDENTIFIER) {
    const isStart = [S2_STREAM_START, SNAPPY_START].some((start) => Buffer.compare(start, chunk) === 0);
    return isStart ? { kind: "skip" } : null;
  }
  if (type >= FIRST_SKIPPABLE) return { kind: "skip" };
  if (type > UNCOMPRESSED || chunk.length < 4 + CRC_BYTES) return null;

  const crc = new DataView(chunk.buffer, chunk.byteOffset, chunk.length).getUint32(4, true);
  const body = chunk.subarray(4 + CRC_BYTES);
  const plainBytes = type === UNCOMPRESSED ? body.length : plainSizeOf(body);
  if (plainBytes === null || plainBytes > S2_BLOCK_BYTES_MAX) return null;
  return { kind: "block", isCompressed: type === COMPRESSED, plainBytes, crc, body };
}

/** Reads the length at the beginning of a compressed block. */
function plainSizeOf(body: Uint8Array): number | null {
  let size = 0;
  for (let i = 0; i < 4; i++) {
    const byte = body[i];
    if (byte === undefined) return null;
    size += (byte & 0x7f) * 2 ** (7 * i);
    if (byte < 0x80) return size;
  }
  return null;
}

/** Makes the chunk that pads a stream of `bytes` to a multiple of PADDED_TO. Readers skip it. */
export function paddingFor(bytes: number): Uint8Array {
  let missing = (PADDED_TO - (bytes % PADDED_TO)) % PADDED_TO;
  if (missing === 0) return new Uint8Array(0);
  if (missing < 4) missing += PADDED_TO;

  const chunk = new Uint8Array(missing);
  chunk[0] = PADDING;
  chunk[1] = (missing - 4) & 0xff;
  chunk[2] = (missing - 4) >> 8;
  return chunk;
}

/** A seek point: its offset in the stream and in the plain data. */
export interface S2Start {
  readonly storedOffset: number;
  readonly plainOffset: number;
}

const INDEX_ENTRIES_MAX = 65_536;

/** Decodes a stored index. Returns null if it is damaged. */
export function readIndex(index: Uint8Array): readonly S2Start[] | null {
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let i = 0; i < 8; i++) {
      const byte = index[at];
      at++;
      if (byte === undefined) return Number.NaN;
      value += (byte & 0x7f) * 2 ** (7 * i);
      if (byte < 0x80) return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
    }
    return Number.NaN;
  };

  const plainTotal = varint();
  const storedTotal = varint();
  const blockBytes = varint();
  const count = varint();
  const hasPlain = index[at];
  at++;

  const isWhole = [plainTotal, storedTotal, blockBytes, count].every((n) => Number.isSafeInteger(n) && n >= 0);
  if (!isWhole || count > INDEX_ENTRIES_MAX || (hasPlain !== 0 && hasPlain !== 1)) return null;

  const plain: number[] = [];
  for (let i = 0; i < count; i++) {
    const delta = hasPlain === 1 ? varint() : 0;
    const predicted = i === 0 ? 0 : (plain[i - 1] as number) + blockBytes;
    plain.push(delta + predicted);
  }

  const entries: S2Start[] = [];
  let predicted = Math.floor(blockBytes / 2);
  for (let i = 0; i < count; i++) {
    const delta = varint();
    const storedOffset = i === 0 ? delta : delta + (entries[i - 1] as S2Start).storedOffset + predicted;
    if (i > 0) predicted += Math.trunc(delta / 2);

    const plainOffset = plain[i] as number;
    const before = entries[i - 1];
    const isOrdered = before === undefined || (plainOffset > before.plainOffset && storedOffset > before.storedOffset);
    if (!isOrdered || !(storedOffset >= 0 && plainOffset >= 0 && storedOffset < storedTotal)) return null;
    entries.push({ storedOffset, plainOffset });
  }
  return entries;
}
