/** Brake limits the requests that fail in a row, so that a target in trouble is spared. Times are elapsed ms. */

const ENTRIES_PER_PAUSE = 32;
export const PAUSE_MIN_MS = 100;
/** A pause is this part of the time since the last success, so a short outage is soon over. */
const PAUSE_SHARE = 1 / 16;

export class Brake {
  /** No request starts before this time. */
  untilMs = 0;
  /** Entries that have failed since the last pause. */
  private failures = 0;
  /** The first failure after the last success. */
  private sinceMs: number | null = null;

  /** Ends the pause and forgets the failures. Call it after a success. */
  release(): void {
    this.untilMs = 0;
    this.failures = 0;
    this.sinceMs = null;
  }

  failed(entries: number, nowMs: number, pauseMaxMs: number): void {
    this.sinceMs ??= nowMs;
    this.failures += entries;
    if (this.failures < ENTRIES_PER_PAUSE) return;

    this.failures = 0;
    const pauseMs = Math.min(pauseMaxMs, (nowMs - this.sinceMs) * PAUSE_SHARE);
    this.untilMs = nowMs + Math.max(PAUSE_MIN_MS, pauseMs);
  }
}
