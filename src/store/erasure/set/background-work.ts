/**
 * BackgroundWork: tracks work that continues after the response to its client. Shutdown waits for all of it, and a
 * bucket's removal for the work on that bucket's keys. Failures go to the constructor's callback.
 */

import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";

/** Work that creates its completion promise only on demand: a promise per write would cost too much. */
export interface Unfinished {
  readonly bucket: string;
  finished(): Promise<void>;
}

export class BackgroundWork {
  /** The running work, each with its bucket; "" = no bucket. */
  private readonly running = new Map<Promise<void>, string>();
  private readonly held = new Set<Unfinished>();

  constructor(private readonly failed: (error: unknown) => void) {}

  track(work: Promise<unknown>, bucket = ""): void {
    const tracked = work.then(
      () => {
        this.running.delete(tracked);
      },
      (error: unknown) => {
        this.running.delete(tracked);
        this.failed(error);
      },
    );
    this.running.set(tracked, bucket);
  }

  /** Counts the work as running until `release`. */
  hold(work: Unfinished): void {
    this.held.add(work);
  }

  release(work: Unfinished): void {
    this.held.delete(work);
  }

  get size(): number {
    return this.running.size + this.held.size;
  }

  /** Resolves when nothing runs. */
  async idle(): Promise<void> {
    while (this.size > 0) await Promise.all([...this.running.keys(), ...[...this.held].map((work) => work.finished())]);
  }

  /** Resolves when the work that runs now on keys of the bucket has finished, or after `atMostMs`. */
  async finished(bucket: string, atMostMs: number, clock: Clock): Promise<void> {
    const own = [...this.running].flatMap(([work, of]) => (of === bucket ? [work] : []));
    for (const work of this.held) if (work.bucket === bucket) own.push(work.finished());
    if (own.length > 0) await withTimeout(clock, atMostMs, Promise.all(own));
  }
}
