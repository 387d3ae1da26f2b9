/**
 * Pace divides long work on the JavaScript thread into slices of SLICE_MS and lets other ready work run between them.
 * Jobs that share a Pace take turns: one slice of one job runs in each turn of the event loop.
 */

export interface PaceDeps {
  elapsedMs(): number;
  /** Resolves when all other work that was ready has run. */
  yieldNow(): Promise<void>;
}

const SLICE_MS = 2;

export class Pace {
  private started: number;
  /** The turn of the job that paused last. */
  private turn: Promise<void> = Promise.resolve();

  constructor(private readonly clock: PaceDeps) {
    this.started = clock.elapsedMs();
  }

  /** Yields to the event loop if the time slice is used up. Call it between two steps of the work. */
  async pause(): Promise<void> {
    if (this.clock.elapsedMs() - this.started < SLICE_MS) return;
    this.turn = this.next(this.turn);
    await this.turn;
  }

  private async next(before: Promise<void>): Promise<void> {
    await before;
    await this.clock.yieldNow();
    this.started = this.clock.elapsedMs();
  }
}
