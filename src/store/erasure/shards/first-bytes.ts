/**
 * FirstBytes collects the beginning of a block before memory of a pool is taken for it, so that a client that sends
 * almost nothing holds none. What it has collected counts against the client's share.
 */
import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSource, ChunkDecoding, Scatter } from "#base/core/streams/byte-stream.ts";

/** A collected byte counts as this many: the small pieces that brought it leave garbage and holes in the heap. */
const COST_FACTOR = 3;
/** Only a fast client sends such a piece. */
const LARGE_PIECE_BYTES = 256 * 1024;

/** All of the body must be read through it. */
export class FirstBytes implements ByteSource, Disposable {
  private scratch: Uint8Array<ArrayBuffer> | null = null;
  /** The piece that ended a collection. A copy would make a fast client hold, and count for, twice as much. */
  private unread: Uint8Array | null = null;

  constructor(
    private readonly body: ByteSource,
    private readonly by: Cancellation,
  ) {}

  next(): Promise<Uint8Array | null> {
    const { unread } = this;
    if (unread === null) return this.body.next();

    this.unread = null;
    return Promise.resolve(unread);
  }

  receive(into: Scatter, from: number, chunks?: ChunkDecoding): Promise<number> | null {
    if (this.unread !== null) return null;
    return this.body.receive?.(into, from, chunks) ?? null;
  }

  /**
   * Waits until `wanted` bytes have arrived, counting `from`, or the body has ended. Returns the first of them, and
   * `next` returns the others. Null: there are none.
   */
  async collect(from: Uint8Array | null, wanted: number): Promise<Uint8Array | null> {
    const first = from ?? (await this.next());
    if (first === null || first.length >= wanted) return first;

    // A chunk is valid only until the next one is requested.
    let bytes = this.join(first, null, wanted);
    while (bytes.length < wanted) {
      const more = await this.next();
      if (more === null) break;

      if (bytes.length + more.length > wanted) {
        this.unread = more;
        if (more.length < LARGE_PIECE_BYTES) this.by.holds?.(COST_FACTOR * (bytes.buffer.byteLength + more.length));
        break;
      }

      bytes = this.join(bytes, more, wanted);
    }

    return bytes;
  }

  /**
   * Joins `bytes` and `more` in the scratch buffer. The memory doubles up to `wanted`, so that a client that trickles
   * causes few copies.
   */
  private join(bytes: Uint8Array, more: Uint8Array | null, wanted: number): Uint8Array {
    const length = bytes.length + (more?.length ?? 0);
    let { scratch } = this;

    if (scratch === null || length > scratch.length) {
      scratch = new Uint8Array(Math.min(wanted, 2 * length));
      scratch.set(bytes);
      this.free();
      this.scratch = scratch;
      this.by.holds?.(COST_FACTOR * scratch.length);
    }

    if (more !== null) scratch.set(more, length - more.length);
    return scratch.subarray(0, length);
  }

  /**
   * Frees what `collect` has returned. Call it before the next collection. Until a garbage collection, the bytes of
   * dropped clients would exceed all budgets.
   */
  free(): void {
    if (this.scratch === null) return;

    this.scratch.buffer.transfer(0);
    this.scratch = null;
    this.by.holds?.(0);
  }

  [Symbol.dispose](): void {
    this.free();
  }
}
