/**
 * TurnWatch finds the work that blocks the event loop. Work calls `enter` with its name when it starts and when it
 * resumes after a wait. A timer ticks while any work is named. If two of these events are more than LONG_MS apart, one
 * event loop iteration ("turn") took that long, and it is attributed to the work named at the first event. If the
 * thread was on the CPU for less than half of that time and less than LONG_MS, it is attributed to the machine instead.
 * Times are in milliseconds.
 */

const LONG_MS = 50;
/** Tick interval. A turn may be overestimated by this much. */
const TICK_MS = 10;
/** The timer stops after this many ticks without work, so that an idle server sleeps. */
const IDLE_TICKS = 2;
/** The cause that is reported when the thread did not get the processor. */
const MACHINE = "machine";

export interface WatchDeps {
  elapsedMs(): number;
  /** CPU time used by the thread. */
  cpuMs(): number;
  /** Calls `run` after `ms`. The returned function cancels the call. */
  after(ms: number, run: () => void): () => void;
}

export class TurnWatch {
  /** Name of the current work, or "" if it has none. */
  working = "";
  /** Time of the last event, or NaN while the timer is stopped. */
  private lastMs = Number.NaN;
  /** CPU time at the last tick. */
  private lastCpuMs = 0;
  private idleTicks = 0;
  private stopTimer: (() => void) | null = null;

  /**
   * Creates a watch for long turns of the event loop. `report` is called for each long turn, with its duration and the
   * CPU time that the thread has used in it.
   */
  constructor(
    private readonly deps: WatchDeps,
    private readonly report: (operation: string, ms: number, ranMs: number) => void,
  ) {}

  /** Names the work that the thread does from now on. */
  enter(operation: string): void {
    this.recordEvent();
    this.working = operation;
    this.idleTicks = 0;
    if (this.stopTimer === null) this.scheduleTick();
  }

  stop(): void {
    this.stopTimer?.();
    this.stopTimer = null;
    this.lastMs = Number.NaN;
  }

  private recordEvent(): void {
    const now = this.deps.elapsedMs();
    const ms = now - this.lastMs;
    this.lastMs = now;
    if (!(ms > LONG_MS)) return;

    const ranMs = this.deps.cpuMs() - this.lastCpuMs;
    this.report(ranMs < Math.min(ms / 2, LONG_MS) ? MACHINE : this.working, ms, Math.min(ms, ranMs));
  }

  private scheduleTick(): void {
    this.lastCpuMs = this.deps.cpuMs();
    this.stopTimer = this.deps.after(TICK_MS, this.tick);
  }

  private readonly tick = (): void => {
    this.recordEvent();
    this.working = "";
    this.idleTicks++;
    if (this.idleTicks < IDLE_TICKS) this.scheduleTick();
    else this.stop();
  };
}
