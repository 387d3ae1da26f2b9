/**
 * CautiousTime is the wall-clock time used by everything that hides or deletes data (ADR 0064). It follows the system
 * clock, except across a jump of more than 72 hours. A wrong clock is indistinguishable from a long shutdown, so after
 * such a jump it continues from the last trusted time. After a smaller step back, it lags by that step. In both cases
 * it trusts the clock again when the clock has advanced by 72 hours, whether or not the server was running.
 */
import { z } from "zod";

const HOUR_MS = 3_600_000;
const JUMP_MS_MAX = 72 * HOUR_MS;
/** How long an operator has to correct a wrong clock. */
const DOUBT_MS = 72 * HOUR_MS;
/** S3 allows the clocks of clients and servers to differ by this much. A smaller step back is ignored. */
export const S3_SKEW_MS_MAX = 15 * 60_000;
/** A store is rarely shut down for longer. Below this gap, stamps follow the clock, which is probably right. */
const STAMP_GAP_MS_MAX = 180 * 24 * HOUR_MS;
/** An earlier time comes from a clock that had not been set, so a jump from it is not suspicious. */
const EARLIEST_MS = Date.UTC(2020, 0);
const NS_PER_MS = 1_000_000n;
/** Tolerance between two readings of the same clock. */
const LAG_MS_MIN = 60_000;

/** Times are in ms since the Unix epoch. */
export const CLOCK_FACTS = z.object({ clockMs: z.number(), believedMs: z.number(), isBelieved: z.boolean() });

/** A period in which the clock is not trusted. Both times are readings of that clock, in ms since the Unix epoch. */
export interface ClockDoubt {
  readonly sinceMs: number;
  readonly lastSeenMs: number;
}

export class CautiousTime {
  /** Counts the calls of `accept`. A time that was recorded in an earlier era is void. */
  era = 0;
  /** Null while the clock is trusted. As of the last `nowMs`. */
  doubt: ClockDoubt | null = null;
  /** The latest trusted time, in ms since the Unix epoch. Only `accept` lowers it. Null if no time is known yet. */
  reachedMs: number | null = null;
  /**
   * The largest step back that the clock has made since the last `accept`, up to 72 hours; in ms. Versions have got the
   * clock's date meanwhile, and so may be this much younger than they seem.
   */
  marginMs = 0;
  /** At the last `nowMs`, the clock was more than 72 hours before `reachedMs`. */
  private isClockBehind = false;
  private lastElapsedMs: number;
  /** Stamps up to this value need no check, which saves most of them a clock read. */
  private stampLimitNs = 0n;

  /**
   * Wraps a clock that may jump. While `isContradicted` returns true, the clock is known to be wrong, and no doubt ends
   * by itself.
   */
  constructor(
    private readonly clock: { nowMs(): number; elapsedMs(): number },
    private readonly isContradicted = (): boolean => false,
  ) {
    this.lastElapsedMs = clock.elapsedMs();
  }

  /** Records a time, in ms since the Unix epoch, that is known to have passed, and a margin that was found then. */
  observe(ms: number, marginMs = 0): void {
    this.nowMs();
    this.marginMs = Math.max(this.marginMs, marginMs);
    if (this.reachedMs === null) this.stampLimitNs = 0n;
    this.reachedMs = Math.max(this.reachedMs ?? ms, ms);
  }

  /** Trusts this time, in ms since the Unix epoch, and begins a new era. */
  accept(ms: number): void {
    this.era++;
    this.lastElapsedMs = this.clock.elapsedMs();
    this.reachedMs = ms;
    this.isClockBehind = false;
    this.marginMs = 0;
    this.stampLimitNs = 0n;
  }

  /**
   * The earliest date that a new version may get, in ms since 1970, as of the last `nowMs`. A version with an earlier
   * date would expire early.
   */
  get earliestDateMs(): number {
    return this.isClockBehind ? (this.reachedMs ?? 0) : 0;
  }

  /** Milliseconds since 1970. Never ahead of the clock. Before the first `observe` it is the clock. */
  nowMs(): number {
    const wallMs = this.clock.nowMs();
    const elapsedMs = this.clock.elapsedMs();
    const passedMs = elapsedMs - this.lastElapsedMs;
    this.lastElapsedMs = elapsedMs;

    if (this.reachedMs === null) return wallMs;

    const wasSet = this.reachedMs >= EARLIEST_MS;
    const expectedMs = this.reachedMs + passedMs;
    const behindMs = expectedMs - wallMs;
    const isAhead = wasSet && wallMs > expectedMs + JUMP_MS_MAX;
    this.isClockBehind = behindMs > JUMP_MS_MAX;

    const hasSteppedBack = wasSet && !this.isClockBehind && behindMs > S3_SKEW_MS_MAX;
    if (hasSteppedBack) this.marginMs = Math.max(this.marginMs, Math.ceil(behindMs));

    this.reachedMs = isAhead || this.isClockBehind ? expectedMs : Math.max(this.reachedMs, wallMs);
    if (isAhead || this.isClockBehind || this.marginMs > 0) this.reviewDoubt(wallMs, passedMs);
    else this.doubt = null;

    return Math.floor(Math.min(wallMs, this.reachedMs)) - this.marginMs;
  }

  /** When the clock will be trusted again, by its own reading in ms since the Unix epoch. Null if it is trusted. */
  get doubtEndMs(): number | null {
    return this.doubt === null ? null : this.doubt.sinceMs + DOUBT_MS;
  }

  /** Begins, continues or ends the doubt. `passedMs` is the running time since the last reading of the clock. */
  private reviewDoubt(wallMs: number, passedMs: number): void {
    const { doubt } = this;
    this.doubt = { sinceMs: wallMs, lastSeenMs: wallMs };
    if (doubt === null || wallMs < EARLIEST_MS || this.isContradicted()) return;

    const expectedMs = doubt.lastSeenMs + passedMs;
    if (wallMs < expectedMs - S3_SKEW_MS_MAX) return;

    if (wallMs > expectedMs + JUMP_MS_MAX) {
      // Only the new jump is doubted. Otherwise a store that runs once a week would fall behind for ever.
      this.accept(Math.max(expectedMs, this.reachedMs ?? 0));
    } else if (wallMs < doubt.sinceMs + DOUBT_MS) {
      this.doubt = { sinceMs: doubt.sinceMs, lastSeenMs: wallMs };
    } else {
      this.accept(wallMs);
      this.doubt = null;
    }
  }

  facts(): z.infer<typeof CLOCK_FACTS> {
    const believedMs = Math.max(this.nowMs(), this.earliestDateMs);
    const clockMs = this.clock.nowMs();
    return { clockMs, believedMs, isBelieved: Math.abs(clockMs - believedMs) <= LAG_MS_MIN };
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
