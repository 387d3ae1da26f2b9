/**
 * SpareBuffers is a free list of buffers, because faulting in fresh pages costs more than copying into them. Unlike a
 * BlockPool it never blocks, and a buffer that is not returned is simply garbage-collected.
 */
const GRAIN = 128 * 1024;
/** The smallest buffer. */
const SMALL_BYTES = 4 * 1024;
/** Larger buffers are not kept. */
const KEPT_MAX = 2 * 1024 * 1024;
const KEPT_BYTES = 32 * 1024 * 1024;

export class SpareBuffers {
  private readonly free = new Map<number, ArrayBuffer[]>();
  private keptBytes = 0;

  constructor(private readonly keptBytesMax = KEPT_BYTES) {}

  /** Returns a buffer of `bytes` with undefined contents. */
  take(bytes: number): Uint8Array {
    const size = sizeFor(bytes);
    const kept = this.free.get(size)?.pop();
    if (kept !== undefined) this.keptBytes -= size;
    return new Uint8Array(kept ?? new ArrayBuffer(size), 0, bytes);
  }

  /** Returns a buffer to the free list. The caller must not use it afterwards. */
  give(region: Uint8Array): void {
    const buffer = region.buffer as ArrayBuffer;
    const size = buffer.byteLength;
    if (size !== sizeFor(size) || size > KEPT_MAX || this.keptBytes + size > this.keptBytesMax) return;

    const list = this.free.get(size);
    if (list === undefined) this.free.set(size, [buffer]);
    else list.push(buffer);
    this.keptBytes += size;
  }

  /** Leaves the free buffers to the garbage collector. */
  trim(): void {
    this.free.clear();
    this.keptBytes = 0;
  }
}

/** Rounds a size up to a size class: a power of two up to GRAIN, and a multiple of GRAIN above that. */
function sizeFor(bytes: number): number {
  if (bytes > GRAIN) return Math.ceil(bytes / GRAIN) * GRAIN;
  return bytes <= SMALL_BYTES ? SMALL_BYTES : 2 ** (32 - Math.clz32(bytes - 1));
}
