/** Exponential backoff. Times are in milliseconds. */

/** Delays that double from `firstMs` up to `maxMs`. */
export interface Backoff {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** The delay after this many failed attempts, counted from 1. */
export function delayAfter({ firstMs, maxMs }: Backoff, failures: number): number {
  return Math.min(maxMs, firstMs * 2 ** (failures - 1));
}
