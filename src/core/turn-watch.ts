/**
 * TurnWatch finds the work that blocks the JavaScript thread. Work calls `enter` with its name when it starts and when
 * it resumes after a wait. A timer beats while any work is named. If two of these events are more than LONG_MS apart,
 * one turn of the event loop took that long, and the work named at the first event is its cause. If the thread had the
 * processor for less than half of the time and less than LONG_MS, the cause is the machine instead.
 * Times are in milliseconds.
 */

export const LONG_MS = 50;
/** Interval of the beat. A turn may appear longer than it was by as much. */
const BEAT_MS = 10;
/** The timer stops after this many beats without work, so that an idle server sleeps. */
const QUIET_BEATS = 2;
/** The cause that is reported when the thread did not get the processor. */
export const MACHINE = "machine";

export interface WatchDeps {
  elapsedMs(): number;
  /** Processor time used by the thread. */
  cpuMs(): number;
  /** Calls `run` after `ms`. The returned function cancels the call. */
  after(ms: number, run: () => void): () => void;
}

export class TurnWatch {
  /** Name of the current work, or "" if it has none. */
  working = "";
  /** Time of the last event, or NaN while the timer is stopped. */
  private lastMs = Number.NaN;
  /** Processor time at the last beat. */
  private lastCpuMs = 0;
  private quietBeats = 0;
  private stopTimer: (() => void) | null = null;

  /** `told` is called for each long turn. */
  constructor(
    private readonly deps: WatchDeps,
    private readonly told: (operation: string, ms: number) => void,
  ) {}

  /** Names the work that the thread does from now on. */
  enter(operation: string): void {
    this.heard();
    this.working = operation;
    this.quietBeats = 0;
    if (this.stopTimer === null) this.beatLater();
  }

  stop(): void {
    this.stopTimer?.();
    this.stopTimer = null;
    this.lastMs = Number.NaN;
  }

  private heard(): void {
    const now = this.deps.elapsedMs();
    const ms = now - this.lastMs;
    this.lastMs = now;
    if (!(ms > LONG_MS)) return;
    const ranMs = this.deps.cpuMs() - this.lastCpuMs;
    this.told(ranMs < Math.min(ms / 2, LONG_MS) ? MACHINE : this.working, ms);
  }

  private beatLater(): void {
    this.lastCpuMs = this.deps.cpuMs();
    this.stopTimer = this.deps.after(BEAT_MS, this.beat);
  }

  private readonly beat = (): void => {
    this.heard();
    this.working = "";
    this.quietBeats++;
    if (this.quietBeats < QUIET_BEATS) this.beatLater();
    else this.stop();
  };
}
