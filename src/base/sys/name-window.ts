/**
 * NameWindow: the smallest names of a directory that fit into a fixed memory, in the order of their bytes. The step
 * `gatherNames` fills and sorts it. The layout is `struct name_window` of `codec/native/pool/folder-steps.h`.
 */
import { compareKeys } from "#base/core/key-order.ts";

/** Offsets in the memory. It begins with the number of names. */
export const WINDOW_AT = { ceiling: 8, text: 264 } as const;

/** A name takes its bytes and five more. Nothing but `memory` may be used before the window is complete. */
export class NameWindow {
  readonly memory: Buffer;

  /** Allocates a window of `bytes` bytes, which must be at least 4,096. */
  constructor(bytes: number) {
    this.memory = Buffer.from(new ArrayBuffer(bytes - (bytes % 4)));
  }

  /** Empties the window, so that it can be filled again. */
  cleared(): this {
    this.memory.fill(0, 0, WINDOW_AT.text);
    return this;
  }

  /** True if larger names were left out. */
  get isCut(): boolean {
    return this.memory[WINDOW_AT.ceiling] !== 0;
  }

  /** The first names after `after`, and whether the window has no further ones. */
  namesAfter(after: string, limit: number): { readonly names: string[]; readonly isAtEnd: boolean } {
    const count = this.memory.readUInt32LE(0);
    let first = 0;
    for (let end = count; first < end; ) {
      const middle = (first + end) >>> 1;
      if (compareKeys(this.nameAt(middle, count), after) <= 0) first = middle + 1;
      else end = middle;
    }

    const length = Math.min(limit, count - first);
    return {
      names: Array.from({ length }, (_, i) => this.nameAt(first + i, count)),
      isAtEnd: first + length === count,
    };
  }

  private nameAt(index: number, count: number): string {
    const { memory } = this;
    const start = WINDOW_AT.text + memory.readUInt32LE(memory.length - 4 * (count - index));
    return memory.toString("utf8", start, memory.indexOf(0, start));
  }
}
