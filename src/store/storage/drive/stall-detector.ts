/**
 * StallDetector notices that a drive has stopped completing writes to its commit log. Only the drive's owner sees the
 * writes of all nodes. It reports the result in its heartbeats, so that the nodes need not each wait for their own
 * timeouts, one after the other, while they queue for a key (ADR 0023).
 */
import type { Clock } from "#base/sys/clock.ts";
import { WAIT_MS } from "./wait-limits.ts";

const POLL_MS = 100;
const SLOW_MS = WAIT_MS.spare / 2;

/**
 * "stalled": writes are pending, and none has completed for `WAIT_MS.spare`. "slow": the same for half of that time,
 * now or a moment ago.
 */
export const WRITE_PROGRESS = ["ok", "slow", "stalled"] as const;
export type WriteProgress = (typeof WRITE_PROGRESS)[number];

export class StallDetector {
  private pending = 0;
  /** Counts polls, not time, so that a pause of this process makes no drive look stalled. */
  private pollsWithoutProgress = 0;
  private isArmed = false;
  private slowUntilMs = 0;

  constructor(private readonly clock: Pick<Clock, "after" | "elapsedMs">) {}

  get progress(): WriteProgress {
    const waitedMs = this.pollsWithoutProgress * POLL_MS;
    if (waitedMs > WAIT_MS.spare) return "stalled";
    return waitedMs > SLOW_MS || this.clock.elapsedMs() < this.slowUntilMs ? "slow" : "ok";
  }

  began(): void {
    this.pending++;
    if (!this.isArmed) this.arm();
  }

  ended(): void {
    this.pending--;
    // Otherwise the last few drives to finish under load would look like the only slow ones.
    if (this.pollsWithoutProgress * POLL_MS > SLOW_MS) this.slowUntilMs = this.clock.elapsedMs() + WAIT_MS.spare;
    this.pollsWithoutProgress = 0;
    if (this.pending > 0 && !this.isArmed) this.arm();
  }

  private arm(): void {
    this.isArmed = true;
    this.clock.after(POLL_MS, () => {
      this.isArmed = false;
      if (this.pending === 0) return;
      this.pollsWithoutProgress++;
      if (this.progress !== "stalled") this.arm();
    });
  }
}
