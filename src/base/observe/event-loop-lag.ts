/**
 * EventLoopLag measures how late a timer fires, which is how long other work held the JavaScript thread. It probes
 * twice a second and keeps the maximum of the last minute, because a scrape sees a single moment. Values are in
 * seconds.
 */
import { Emitter } from "#base/core/emitter.ts";
import { type Clock, untilNextTick } from "#base/sys/clock.ts";

const PROBE_MS = 500;
const PROBES_KEPT = 120;
const PAUSE_SECONDS = 1;

export class EventLoopLag {
  /** Emits when the process resumes after a pause that was long enough for its peers to consider it offline. */
  readonly pauses = new Emitter();
  private readonly kept = new Float64Array(PROBES_KEPT);
  private next = 0;
  private dueMs = Number.POSITIVE_INFINITY;
  private stopTimer: (() => void) | null = null;

  constructor(private readonly clock: Clock) {}

  start(): void {
    if (this.stopTimer === null) this.probe();
  }

  stop(): void {
    this.stopTimer?.();
    this.stopTimer = null;
    this.dueMs = Number.POSITIVE_INFINITY;
  }

  /** True between the end of a pause and `pauses`: requests that arrived meanwhile may be handled before the timer. */
  get isResuming(): boolean {
    return this.clock.elapsedMs() - this.dueMs >= PAUSE_SECONDS * 1000;
  }

  get lastSeconds(): number {
    return this.kept[(this.next + PROBES_KEPT - 1) % PROBES_KEPT] as number;
  }

  get maxSeconds(): number {
    return this.kept.reduce((most, lag) => Math.max(most, lag), 0);
  }

  private probe(): void {
    const waitMs = untilNextTick(this.clock, PROBE_MS);
    this.dueMs = this.clock.elapsedMs() + waitMs;

    this.stopTimer = this.clock.after(waitMs, () => {
      this.kept[this.next] = Math.max(0, this.clock.elapsedMs() - this.dueMs) / 1000;
      this.next = (this.next + 1) % PROBES_KEPT;

      this.probe();
      if (this.lastSeconds >= PAUSE_SECONDS) this.pauses.emit();
    });
  }
}
