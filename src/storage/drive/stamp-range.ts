/**
 * The stamps that a node believes of another one (docs/protocol.md §1). Stamps have 63 bits, which end in the year
 * 2262. Nothing can follow the last one, and a drive's floor would spread it to all keys. So the last sixteenth of the
 * time until then is refused. This limit moves on with the clock: a stamp just below a fixed one would be the last.
 */
import type { Clock } from "../../sys/clock.ts";
import type { Stamp } from "./drive.ts";

const END = 2n ** 63n;
/** The limit in 1970. Usual stamps are judged without a look at the clock. */
const FIRST_LIMIT = END - END / 16n;

export function isInRange(stamp: Stamp, clock: Pick<Clock, "nowMs">): boolean {
  return stamp < FIRST_LIMIT ? stamp >= 0n : stamp < FIRST_LIMIT + (BigInt(clock.nowMs()) * 1_000_000n) / 16n;
}
