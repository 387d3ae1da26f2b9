/**
 * Lateness: how well each drive of a set keeps up with commits. A write waits a little for a lagging drive, and the
 * backlog of a hung drive is bounded in memory (ADR 0023).
 */
import { assert } from "#base/core/assert.ts";
import { DeadlineWatch } from "#base/core/deadline-watch.ts";
import type { Clock } from "#base/sys/clock.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";

/** A drive that is late with more bytes than this is behind: a write waits for it a little longer. */
const BEHIND_BYTES = 1024 * 1024;
/** A drive that is late with more bytes than this is skipped, and gets hints for the commits that it misses. */
const FULL_BYTES = 16 * 1024 * 1024;

/** The interval at which a commit that waits for spare shards checks its remaining drives, in ms. */
export const STRAGGLER_POLL_MS = 100;

/** A round that stops waiting for its late drives when its grace period ends. */
export interface GraceWaiter {
  endGracePeriod(): void;
}

export class Lateness {
  private leaving: GraceWaiter[] = [];
  private readonly bytes: number[] = [];
  /** By position: when the drive last responded, or began to be late. Milliseconds of `Clock.elapsedMs`. */
  private readonly movedMs: number[] = [];
  /** By position: how many commits the drive has responded to. This distinguishes a slow drive from a hung one. */
  readonly responseCounts: number[];
  /** By position: the drive failed its last commit, so the next one is planned without it. */
  readonly isFailing: boolean[];
  /** By position: abandoned commits that are still pending. */
  readonly givenUp: number[];
  readonly stragglers: DeadlineWatch;

  /** Starts to track a set of `size` drives. */
  constructor(
    size: number,
    private readonly clock: Clock,
  ) {
    this.responseCounts = new Array<number>(size).fill(0);
    this.isFailing = new Array<boolean>(size).fill(false);
    this.givenUp = new Array<number>(size).fill(0);
    this.stragglers = new DeadlineWatch((ms, run) => clock.after(ms, run), STRAGGLER_POLL_MS);
    for (let i = 0; i < size; i++) {
      this.bytes.push(0);
      this.movedMs.push(0);
    }
  }

  /** Calls `endGracePeriod` after `WAIT_MS.commitGrace`. One timer serves all waiters. */
  startGracePeriod(graceWaiter: GraceWaiter): void {
    this.leaving.push(graceWaiter);
    if (this.leaving.length > 1) return;

    this.clock.after(WAIT_MS.commitGrace, () => {
      const now = this.leaving;
      this.leaving = [];
      for (const each of now) each.endGracePeriod();
    });
  }

  add(position: number, bytes: number): void {
    if (this.of(position) === 0) this.movedMs[position] = this.clock.elapsedMs();
    this.bytes[position] = this.of(position) + bytes;
  }

  take(position: number, bytes: number): void {
    assert(bytes <= this.of(position), "a backlog shrinks only by what was added to it");
    this.bytes[position] = this.of(position) - bytes;
    this.movedMs[position] = this.clock.elapsedMs();
  }

  of(position: number): number {
    return this.bytes[position] as number;
  }

  /** Whether the drive has a large backlog but still responds. */
  isBehind(position: number): boolean {
    return this.of(position) > BEHIND_BYTES && !this.isHanging(position);
  }

  isHanging(position: number): boolean {
    if ((this.givenUp[position] as number) > 0) return true;
    return this.of(position) > 0 && this.clock.elapsedMs() - (this.movedMs[position] as number) >= WAIT_MS.commit;
  }

  isFull(position: number): boolean {
    return this.of(position) > FULL_BYTES;
  }
}
