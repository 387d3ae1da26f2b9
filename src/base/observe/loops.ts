/**
 * A Loop runs background work in rounds, one at a time. The next round begins after a pause, or when the loop is woken.
 * A round that throws is logged, and the loop goes on. Loops holds all loops of a process, so that the metrics and
 * `sherd status` show those that hang or keep failing. Times are elapsed milliseconds.
 */
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { messageOf } from "#base/core/message-of.ts";
import { type Clock, untilNextTick } from "#base/sys/clock.ts";
import type { Log } from "./log.ts";

/** As a pause: no timer runs. */
export const UNTIL_WOKEN = Number.POSITIVE_INFINITY;

/** Failures that span less than this are left to the retries. */
const FAILING_MS = 60_000;
const STALLED_MS = 15 * 60_000;

export interface LoopOptions {
  /** A label of the metrics, so it names no set, bucket or target. Loops that do the same work share it. */
  readonly name: string;
  /** The pause after a round. */
  readonly everyMs: number | (() => number);
  /** Pauses end at a multiple of their length on the wall clock, so that idle loops wake the process together. */
  readonly isAligned?: boolean;
  /** The part of the pause that `wake` does not cut short. `tookMs` is the duration of the round. Default: none. */
  readonly minGapMs?: number | ((tookMs: number) => number);
  /** The pause after rounds that have thrown. Default: `everyMs`. */
  readonly retry?: Backoff;
  /** A round may take hours, so its duration never makes the loop count as stuck. */
  readonly hasLongRounds?: boolean;
  /** A view of the clock that attributes long turns to this work. Default: the clock of Loops. */
  readonly clock?: Clock;
  /** `signal` aborts when the loop is stopped. What the round throws after that is ignored. */
  readonly round: (signal: AbortSignal) => Promise<void> | void;
  /** Takes what a round has thrown. Default: the warning "background task failed". */
  readonly onFailure?: (error: unknown) => void;
}

/** The rounds that have thrown since the last one that has not. */
export interface Failures {
  readonly count: number;
  /** Of the last one. */
  readonly message: string;
  readonly firstMs: number;
  readonly lastMs: number;
}

export interface StuckLoop {
  readonly name: string;
  readonly forMs: number;
  /** The last error. Null if a round does not end. */
  readonly failure: string | null;
}

/** All loops of one name. The counts are since the process started. */
export interface LoopFacts {
  readonly name: string;
  readonly rounds: number;
  readonly errors: number;
  /** The age of the oldest round that is running; 0 without one. */
  readonly runningMs: number;
  readonly stuck: readonly StuckLoop[];
}

interface Group {
  /** Those that have started and not ended. */
  readonly members: Set<Loop>;
  rounds: number;
  errors: number;
}

export class Loops {
  private readonly groups = new Map<string, Group>();

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
  ) {}

  /** Returns a loop that has not started. */
  add(options: LoopOptions): Loop {
    const { name, clock = this.clock } = options;
    const group = this.groups.get(name) ?? { members: new Set(), rounds: 0, errors: 0 };
    this.groups.set(name, group);

    const warn = (error: unknown): void => {
      this.log.warn("background task failed", { what: name, message: messageOf(error) });
    };
    return new Loop({ ...options, clock, onFailure: options.onFailure ?? warn }, group);
  }

  /** Leaves out the names of which no loop has started. */
  facts(): LoopFacts[] {
    const started = [...this.groups].filter(([, { members, rounds }]) => members.size + rounds > 0);
    return started.map(([name, { members, rounds, errors }]) => {
      const loops = [...members];
      const runningMs = loops.reduce((most, loop) => Math.max(most, loop.runningMs), 0);
      return { name, rounds, errors, runningMs, stuck: loops.flatMap((loop) => loop.stuck ?? []) };
    });
  }
}

export class Loop {
  /** Null unless the last round has thrown. */
  failures: Failures | null = null;
  /** Whether `wake` was called since the last round began. */
  isWoken = false;

  private readonly stopping = new AbortController();
  private running: Promise<void> | null = null;
  private roundBeganMs: number | null = null;
  /** Ends the current sleep. `wake` may do so only after the gap. */
  private endSleep: (() => void) | null = null;
  private isInGap = false;
  /** The callers of `runRound` that wait for the next round. */
  private awaited: PromiseWithResolvers<void> | null = null;

  /** Creates a loop in a group. Use `Loops.add` instead of calling this directly. */
  constructor(
    private readonly options: LoopOptions & Required<Pick<LoopOptions, "clock" | "onFailure">>,
    private readonly group: Group,
  ) {}

  /** Whether a round is under way. */
  get isRunning(): boolean {
    return this.roundBeganMs !== null;
  }

  get runningMs(): number {
    return this.roundBeganMs === null ? 0 : this.options.clock.elapsedMs() - this.roundBeganMs;
  }

  /** How long the loop has hung or failed, and why. Null while the loop does its work. */
  get stuck(): StuckLoop | null {
    const { name, clock, hasLongRounds = false } = this.options;
    const { failures, runningMs } = this;
    if (!hasLongRounds && runningMs >= STALLED_MS) return { name, forMs: runningMs, failure: null };

    // A retry that has run for a while has got past what failed.
    if (failures === null || (hasLongRounds && runningMs >= FAILING_MS)) return null;
    if (failures.lastMs - failures.firstMs < FAILING_MS) return null;
    return { name, forMs: clock.elapsedMs() - failures.firstMs, failure: failures.message };
  }

  /**
   * Begins the first round within this call, or after a pause of `afterMs`. Earlier calls of `wake` do not shorten it.
   * A loop starts only once, and not after it was stopped.
   */
  start(afterMs?: number): void {
    if (this.group.members.has(this) || this.stopping.signal.aborted) return;

    this.isWoken = false;
    this.group.members.add(this);
    this.running = this.run(afterMs);
  }

  /** Begins the next round now, or as soon as the current one and its gap have ended. */
  wake(): void {
    this.isWoken = true;
    if (!this.isInGap) this.endSleep?.();
  }

  /** Starts or wakes the loop. Resolves when a round that began after the call has ended, or the loop has stopped. */
  runRound(): Promise<void> {
    if (this.stopping.signal.aborted) return Promise.resolve();

    this.awaited ??= Promise.withResolvers();
    const { promise } = this.awaited;
    this.wake();
    this.start();
    return promise;
  }

  /** Aborts the current round, and waits for its end. */
  async stop(): Promise<void> {
    this.cancel();
    await this.running;
  }

  /** Like `stop`, without waiting. A round may call it to be the last one. */
  cancel(): void {
    this.stopping.abort(new Error(`${this.options.name} stops`));
    this.endSleep?.();
  }

  private async run(afterMs: number | undefined): Promise<void> {
    const { clock, round, minGapMs = 0 } = this.options;
    const { signal } = this.stopping;
    if (afterMs !== undefined) await this.pause(this.aligned(afterMs), 0);

    while (!signal.aborted) {
      const beganMs = clock.elapsedMs();
      const { awaited } = this;
      this.awaited = null;
      this.isWoken = false;
      this.roundBeganMs = beganMs;

      try {
        await round(signal);
        this.failures = null;
      } catch (error) {
        if (!signal.aborted) this.failed(error);
      }
      this.roundBeganMs = null;
      this.group.rounds++;
      awaited?.resolve();
      if (signal.aborted) break;

      const gapMs = typeof minGapMs === "number" ? minGapMs : minGapMs(clock.elapsedMs() - beganMs);
      await this.pause(this.nextPauseMs(), Math.max(0, gapMs));
    }

    this.group.members.delete(this);
    this.awaited?.resolve();
  }

  private failed(error: unknown): void {
    const lastMs = this.options.clock.elapsedMs();
    const { count, firstMs } = this.failures ?? { count: 0, firstMs: lastMs };
    this.failures = { count: count + 1, message: messageOf(error), firstMs, lastMs };

    this.group.errors++;
    this.options.onFailure(error);
  }

  private nextPauseMs(): number {
    const { everyMs, retry } = this.options;
    if (this.failures !== null && retry !== undefined) return delayAfter(retry, this.failures.count);
    return this.aligned(typeof everyMs === "number" ? everyMs : everyMs());
  }

  private aligned(ms: number): number {
    const { clock, isAligned = false } = this.options;
    return isAligned && ms !== UNTIL_WOKEN ? untilNextTick(clock, ms) : ms;
  }

  private async pause(ms: number, gapMs: number): Promise<void> {
    if (gapMs > 0) {
      this.isInGap = true;
      await this.sleep(gapMs);
      this.isInGap = false;
      if (ms <= gapMs) return;
    }

    // A pause of 0 takes a timer too, so that a loop that is always due leaves the thread to others.
    if (!this.isWoken && !this.stopping.signal.aborted) await this.sleep(Math.max(0, ms - gapMs));
  }

  private sleep(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      this.endSleep = null;
      cancelTimer?.();
      resolve();
    };

    const cancelTimer = ms === UNTIL_WOKEN ? null : this.options.clock.after(ms, end);
    this.endSleep = end;
    return promise;
  }
}
