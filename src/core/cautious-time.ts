/**
 * CautiousTime is the wall-clock time used by everything that hides or deletes data (ADR 0064). It follows the system
 * clock, except across a forward jump of more than 72 hours. After such a jump it runs at twice real speed until it
 * catches up. A wrong clock is indistinguishable from a long shutdown, so this errs on the side of keeping data.
 */
import { z } from "zod";

const HOUR_MS = 3_600_000;
const JUMP_MS_MAX = 72 * HOUR_MS;
/** A store is rarely shut down for longer. Below this gap, stamps follow the clock, which is probably right. */
const STAMP_GAP_MS_MAX = 180 * 24 * HOUR_MS;
/** An earlier time comes from a clock that had not been set, so a jump from it is not suspicious. */
const EARLIEST_MS = Date.UTC(2020, 0);
const NS_PER_MS = 1_000_000n;
/** Tolerance between two readings of the same clock. */
const LAG_MS_MIN = 60_000;

/** Times are in ms since the Unix epoch. */
export const CLOCK_FACTS = z.object({ clockMs: z.number(), believedMs: z.number(), isBelieved: z.boolean() });

export class CautiousTime {
  /** The latest trusted time, in ms since the Unix epoch. It never decreases. Null if no time is known yet. */
  reachedMs: number | null = null;
  private lastElapsedMs: number;
  /** Stamps up to this value need no check, which saves most of them a clock read. */
  private stampLimitNs = 0n;

  constructor(private readonly clock: { nowMs(): number; elapsedMs(): number }) {
    this.lastElapsedMs = clock.elapsedMs();
  }

  /** Records a time, in ms since the Unix epoch, that is known to have passed. */
  observe(ms: number): void {
    this.nowMs();
    if (this.reachedMs === null) this.stampLimitNs = 0n;
    this.reachedMs = Math.max(this.reachedMs ?? ms, ms);
  }

  /** Milliseconds since 1970. Never ahead of the clock. Before the first `observe` it is the clock. */
  nowMs(): number {
    const wallMs = this.clock.nowMs();
    const elapsedMs = this.clock.elapsedMs();
    const passedMs = elapsedMs - this.lastElapsedMs;
    this.lastElapsedMs = elapsedMs;

    if (this.reachedMs === null) return wallMs;
    const isPlausible = this.reachedMs < EARLIEST_MS || wallMs <= this.reachedMs + passedMs + JUMP_MS_MAX;
    this.reachedMs = isPlausible ? Math.max(this.reachedMs, wallMs) : this.reachedMs + 2 * passedMs;
    return Math.floor(Math.min(wallMs, this.reachedMs));
  }

  facts(): z.infer<typeof CLOCK_FACTS> {
    const believedMs = this.nowMs();
    const clockMs = this.clock.nowMs();
    return { clockMs, believedMs, isBelieved: clockMs - believedMs <= LAG_MS_MIN };
  }

  /**
   * Returns the time for a stamp, given the clock's `wallNs`; both are ns since the Unix epoch. Stamps never decrease,
   * so a single stamp from a clock that is years ahead would keep all later ones away from the clock.
   */
  stampNs(wallNs: bigint): bigint {
    if (wallNs <= this.stampLimitNs) return wallNs;

    const nowMs = this.nowMs();
    this.stampLimitNs = BigInt(Math.floor(nowMs) + STAMP_GAP_MS_MAX) * NS_PER_MS;
    return wallNs <= this.stampLimitNs ? wallNs : BigInt(nowMs) * NS_PER_MS;
  }
}
