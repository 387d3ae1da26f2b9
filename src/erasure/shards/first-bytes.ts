/**
 * FirstBytes collects the beginning of a block before memory of a pool is taken for it, so that a client that sends
 * almost nothing holds none. What it has collected counts against the client's share.
 */
import type { Cancellation } from "../../core/cancellation.ts";
import type { ByteSource } from "../../core/streams/byte-stream.ts";

/** A collected byte counts as this many: the small pieces that brought it leave garbage and holes in the heap. */
const COST_FACTOR = 3;

export class FirstBytes implements Disposable {
  private scratch: Uint8Array<ArrayBuffer> | null = null;

  constructor(
    private readonly body: ByteSource,
    private readonly by: Cancellation,
  ) {}

  /** Returns `from` and the bytes that follow it: at least `wanted`, unless the body ends. Null: there are none. */
  async collect(from: Uint8Array | null, wanted: number): Promise<Uint8Array | null> {
    const first = from ?? (await this.body.next());
    if (first === null || first.length >= wanted) return first;

    // A chunk is valid only until the next one is requested.
    let bytes = this.join(first, null, wanted);
    while (bytes.length < wanted) {
      const more = await this.body.next();
      if (more === null) break;
      bytes = this.join(bytes, more, wanted);
    }

    return bytes;
  }

  /** The memory doubles up to `wanted`, so that a client that trickles causes few copies. */
  private join(bytes: Uint8Array, more: Uint8Array | null, wanted: number): Uint8Array {
    const length = bytes.length + (more?.length ?? 0);
    let { scratch } = this;

    if (more === null || scratch === null || length > scratch.length) {
      scratch = new Uint8Array(Math.max(length, Math.min(wanted, 2 * length)));
      scratch.set(bytes);
      this.free();
      this.scratch = scratch;
      this.by.holds?.(COST_FACTOR * scratch.length);
    }

    if (more !== null) scratch.set(more, length - more.length);
    return scratch.subarray(0, length);
  }

  /** Frees the bytes at once. Until a garbage collection, those of dropped clients would exceed all budgets. */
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
