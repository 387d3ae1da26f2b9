/** Reads what a client sends into memory. Sizes are in bytes. */

import type { Cancellation } from "../cancellation.ts";
import type { ByteSource } from "./byte-stream.ts";

/** Returns all bytes of the source, or null as soon as they are more than `bytesMax`. */
export async function readWhole(source: ByteSource, bytesMax: number): Promise<Buffer | null> {
  // One buffer grows by doubling. A list of pieces would take a hundred bytes for each piece of one byte.
  let scratch = Buffer.alloc(0);
  let length = 0;

  for (let piece = await source.next(); piece !== null; piece = await source.next()) {
    const needed = length + piece.length;
    if (needed > bytesMax) return null;

    if (needed > scratch.length) {
      const larger = Buffer.alloc(Math.min(bytesMax, Math.max(needed, 2 * scratch.length)));
      larger.set(scratch);
      scratch = larger;
    }

    scratch.set(piece, length);
    length = needed;
  }
  return scratch.subarray(0, length);
}

/**
 * Like `readWhole`, for a text that is parsed next. It counts against its client's share of memory, and is returned in
 * a turn with the budget to parse it. Otherwise a client could send the last bytes of a thousand texts at once.
 */
export async function readText(source: ByteSource, bytesMax: number, by: Cancellation): Promise<Buffer | null> {
  const text = await readWhole(new HeldSource(source, by), bytesMax);
  if (text !== null) await by.turnToParse?.(text.length);
  return text;
}

/** A source whose reader keeps the bytes in memory. They count against their client's share. */
export class HeldSource implements ByteSource {
  heldBytes = 0;

  constructor(
    private readonly source: ByteSource,
    private readonly by: Cancellation,
  ) {}

  async next(): Promise<Uint8Array | null> {
    const piece = await this.source.next();
    this.heldBytes += piece?.length ?? 0;
    this.by.holds?.(this.heldBytes);
    return piece;
  }
}
