/**
 * TimedPass is the view of a pass that one line of work gets: the walk, or one visit. The time between its calls of
 * `pace` is spent on the drives, and is charged to the throttle. Concurrent lines do not count each other's rests.
 */
import type { Clock } from "#base/sys/clock.ts";
import type { Entry, Pass } from "./job.ts";
import type { JobStatus } from "./status.ts";

/** A longer step has waited for a lock or for a drive that hangs. */
const STEP_MS_MAX = 2_000;

export class TimedPass implements Pass {
  readonly signal: AbortSignal;
  readonly status: JobStatus;
  /** Null while the work waits for the throttle or for the runner. */
  private sinceMs: number | null;

  constructor(
    private readonly pass: Pass,
    private readonly clock: Clock,
    private readonly charge: (ms: number) => void,
  ) {
    this.signal = pass.signal;
    this.status = pass.status;
    this.sinceMs = clock.elapsedMs();
  }

  async pace(operations: number, bytes?: number): Promise<void> {
    this.stop();
    await this.pass.pace(operations, bytes);
    this.sinceMs = this.clock.elapsedMs();
  }

  report(): Promise<void> {
    return this.pass.report();
  }

  skip(directory: Entry["key"], error: unknown): void {
    this.pass.skip(directory, error);
  }

  /** Yields the entries, and leaves out the time that their consumer takes. */
  async *timing(entries: Iterable<Entry> | AsyncIterable<Entry>): AsyncGenerator<Entry> {
    for await (const entry of entries) {
      this.stop();
      yield entry;
      this.sinceMs = this.clock.elapsedMs();
    }
  }

  stop(): void {
    if (this.sinceMs !== null) this.charge(Math.min(STEP_MS_MAX, this.clock.elapsedMs() - this.sinceMs));
    this.sinceMs = null;
  }
}
