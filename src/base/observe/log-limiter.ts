/**
 * LogLimiter keeps a single cause from flooding the log: a drive that rejects writes fails every key with the same
 * message. Its owner asks `shouldLog` before it writes the line.
 */
import { Generations } from "#base/core/generations.ts";
import type { Clock } from "#base/sys/clock.ts";

/** At most `lines` for each cause, within `periodMs` of the first of them. */
export interface LogLimit {
  readonly lines: number;
  readonly periodMs: number;
}

/** For failures of single keys or requests, of which a few examples help. */
const A_FEW: LogLimit = { lines: 5, periodMs: 10 * 60_000 };
export const ONCE_A_MINUTE: LogLimit = { lines: 1, periodMs: 60_000 };
/** For a condition that lasts. Call `reset` when it has ended. */
export const ONCE: LogLimit = { lines: 1, periodMs: Number.POSITIVE_INFINITY };

const CAUSES_MAX = 200;

export class LogLimiter {
  private readonly causes = new Generations<{ count: number; readonly sinceMs: number }>(CAUSES_MAX);

  constructor(
    private readonly clock: Pick<Clock, "elapsedMs">,
    private readonly limit = A_FEW,
  ) {}

  /** Counts a line with this cause, and returns whether it is within the limit. */
  shouldLog(cause = ""): boolean {
    const nowMs = this.clock.elapsedMs();
    const known = this.causes.get(cause);
    if (known !== undefined && nowMs - known.sinceMs < this.limit.periodMs) {
      known.count++;
      return known.count <= this.limit.lines;
    }

    this.causes.set(cause, { count: 1, sinceMs: nowMs });
    return true;
  }

  /** Makes every cause news again. */
  reset(): void {
    if (this.causes.size > 0) this.causes.clear();
  }
}
