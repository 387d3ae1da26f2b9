/**
 * The stamps (logical timestamps of writes) that a node accepts from a peer (docs/internals/protocol.md). Stamps
 * have 63 bits and so end in the year 2262. Nothing can supersede the maximum stamp, and a drive's floor would spread
 * it to all keys, so the last sixteenth of the remaining time is refused. The limit advances with the clock: under a
 * fixed limit, a stamp just below it would be the new maximum.
 */
import type { Clock } from "#base/sys/clock.ts";
import type { Stamp } from "./drive.ts";

const END = 2n ** 63n;
/** The limit in 1970. Ordinary stamps are checked without reading the clock. */
const FIRST_LIMIT = END - END / 16n;

/** True if a stamp is not negative, and is below the limit that the clock allows. */
export function isInRange(stamp: Stamp, clock: Pick<Clock, "nowMs">): boolean {
  if (stamp < FIRST_LIMIT) return stamp >= 0n;
  return stamp < FIRST_LIMIT + (BigInt(clock.nowMs()) * 1_000_000n) / 16n;
}
