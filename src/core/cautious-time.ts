/**
 * CautiousTime: the time of day for everything that hides or removes data (ADR 0064). It follows the system clock,
 * except across a jump ahead of more than 72 hours. After such a jump it runs at twice the real speed until it meets
 * the clock. A wrong clock and a long standstill look the same from here, so this errs on the side of keeping data.
 */
const HOUR_MS = 3_600_000;
const JUMP_MS_MAX = 72 * HOUR_MS;
/** A store rarely stands still for longer. Below this gap new objects get the clock's date, which is probably right. */
const STAMP_GAP_MS_MAX = 180 * 24 * HOUR_MS;
/** An earlier time comes from a clock that was not set yet, and says nothing against the next one. */
const EARLIEST_MS = Date.UTC(2020, 0);
const NS_PER_MS = 1_000_000n;

export class CautiousTime {
  /** The highest time that was believed, in ms since 1970. It never goes back. Null: nothing is known yet. */
  reachedMs: number | null = null;
  private lastElapsedMs: number;
  /** Saves most stamps a look at the clocks. */
  private stampLimitNs = 0n;

  constructor(private readonly clock: { nowMs(): number; elapsedMs(): number }) {
    this.lastElapsedMs = clock.elapsedMs();
  }

  /** Takes a time, in ms since 1970, that is known to have passed. */
  witness(ms: number): void {
    this.nowMs();
    if (this.reachedMs === null) this.stampLimitNs = 0n;
    this.reachedMs = Math.max(this.reachedMs ?? ms, ms);
  }

  /** Milliseconds since 1970. Never ahead of the clock. Before the first `witness` it is the clock. */
  nowMs(): number {
    const [wallMs, elapsedMs] = [this.clock.nowMs(), this.clock.elapsedMs()];
    const passedMs = elapsedMs - this.lastElapsedMs;
    this.lastElapsedMs = elapsedMs;
    if (this.reachedMs === null) return wallMs;
    const isBelieved = this.reachedMs < EARLIEST_MS || wallMs <= this.reachedMs + passedMs + JUMP_MS_MAX;
    this.reachedMs = isBelieved ? Math.max(this.reachedMs, wallMs) : this.reachedMs + 2 * passedMs;
    return Math.floor(Math.min(wallMs, this.reachedMs));
  }

  /**
   * The time for a stamp, from the clock's `wallNs`; both in ns since 1970. Stamps never go back, so a single one from
   * a clock that is years ahead would date every later object in those years.
   */
  stampNs(wallNs: bigint): bigint {
    if (wallNs <= this.stampLimitNs) return wallNs;
    const nowMs = this.nowMs();
    this.stampLimitNs = BigInt(Math.floor(nowMs) + STAMP_GAP_MS_MAX) * NS_PER_MS;
    return wallNs <= this.stampLimitNs ? wallNs : BigInt(nowMs) * NS_PER_MS;
  }
}
