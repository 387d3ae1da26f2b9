/**
 * SeekPoints remembers where the blocks of an opened object's compressed parts begin. Without an index, each range
 * costs a read of its whole part. A reader of many ranges, such as a query of a Parquet file, then pays that only once.
 */
import { chunkBytes, parseChunk, S2_BLOCK_BYTES, type S2Start } from "#base/codec/s2.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";

/** About 1 MiB of memory, and 32 GiB of content. */
const POINTS_MAX = 32 * 1024;
const HEADER_BYTES = 4;
/** A block's header, its CRC, and the longest form of its plain length. */
const HEAD_BYTES = HEADER_BYTES + 4 + 4;
const COMPRESSED = 0;
const UNCOMPRESSED = 1;

export class SeekPoints {
  private readonly parts = new Map<number, readonly S2Start[]>();
  private count = 0;

  /** Returns the points of a part in order, or null if it has not been read yet. */
  of(part: number): readonly S2Start[] | null {
    return this.parts.get(part) ?? null;
  }

  remember(part: number, points: readonly S2Start[]): void {
    if (this.count + points.length > POINTS_MAX) {
      this.parts.clear();
      this.count = 0;
    }
    this.parts.set(part, points);
    this.count += points.length;
  }
}

/** Returns the part of a compressed stream of `storedBytes` that holds a range of its content. */
export function storedRange(
  points: readonly S2Start[],
  storedBytes: number,
  { offset, length }: { readonly offset: number; readonly length: number },
): { readonly start: S2Start; readonly end: number } {
  const inside = points.filter(({ storedOffset }) => storedOffset < storedBytes);
  const start = inside.findLast(({ plainOffset }) => plainOffset <= offset);
  const end = inside.find(({ plainOffset }) => plainOffset >= offset + length);
  return { start: start ?? { storedOffset: 0, plainOffset: 0 }, end: end?.storedOffset ?? storedBytes };
}

/** Passes on a compressed stream from its start, and notes where its blocks begin. It reads only their first bytes. */
export class PointFinder implements ByteSink {
  private readonly points: S2Start[] = [];
  private readonly head = new Uint8Array(HEAD_BYTES);
  private storedOffset = 0;
  private plainOffset = 0;
  /** The bytes of the current chunk that have passed. */
  private passed = 0;
  private isDamaged = false;

  constructor(private readonly inner: ByteSink) {}

  get client(): ByteSink["client"] {
    return this.inner.client;
  }

  write(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length && !this.isDamaged; ) {
      const wanted = this.passed < HEADER_BYTES ? HEADER_BYTES : HEADER_BYTES + chunkBytes(this.head);
      const taken = bytes.subarray(at, at + wanted - this.passed);
      if (this.passed < HEAD_BYTES) this.head.set(taken.subarray(0, HEAD_BYTES - this.passed), this.passed);
      this.passed += taken.length;
      at += taken.length;

      if (this.passed === HEADER_BYTES + chunkBytes(this.head)) this.endChunk();
    }
    return this.inner.write(bytes);
  }

  /**
   * Returns the seek points, or null unless exactly `storedBytes` of valid chunks have passed. A repeated write would
   * shift the points.
   */
  pointsOf(storedBytes: number): readonly S2Start[] | null {
    return this.storedOffset === storedBytes && this.passed === 0 ? this.points : null;
  }

  private endChunk(): void {
    const plainBytes = this.plainBytes();
    if (plainBytes === null) {
      this.isDamaged = true;
      return;
    }

    const { storedOffset, plainOffset } = this;
    const isFarEnough = plainOffset - (this.points.at(-1)?.plainOffset ?? 0) >= S2_BLOCK_BYTES;
    if (plainBytes > 0 && isFarEnough) this.points.push({ storedOffset, plainOffset });

    this.storedOffset += this.passed;
    this.plainOffset += plainBytes;
    this.passed = 0;
  }

  /** The length of the content of the chunk that has passed, or null if its head is not valid. */
  private plainBytes(): number | null {
    const type = this.head[0];
    if (type !== COMPRESSED && type !== UNCOMPRESSED) return 0;

    const chunk = parseChunk(this.head.subarray(0, this.passed));
    if (chunk?.kind !== "block") return null;
    return chunk.isCompressed ? chunk.plainBytes : chunk.plainBytes + Math.max(0, this.passed - HEAD_BYTES);
  }
}
