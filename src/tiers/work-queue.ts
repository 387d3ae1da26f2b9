/** A bounded queue of work in memory. What it drops or fails on is found again by a pass or a sweep. */
import { forEachLimit } from "../core/map-limit.ts";
import { RoundWorker, type WorkerOptions } from "../jobs/worker.ts";

const ITEMS_MAX = 20_000;
const ITEMS_AT_ONCE = 4;
const IDLE_MS = 3_600_000;

export class WorkQueue {
  readonly worker: RoundWorker;
  private readonly items = new Map<string, () => Promise<void>>();

  constructor(
    options: Pick<WorkerOptions, "name" | "clock" | "log">,
    private readonly onFailure: (error: unknown) => void,
  ) {
    this.worker = new RoundWorker({ ...options, everyMs: IDLE_MS, round: (signal) => this.drain(signal) });
  }

  get length(): number {
    return this.items.size;
  }

  /** Work with the same `id` as waiting work replaces it. */
  add(id: string, work: () => Promise<void>): void {
    if (this.items.size < ITEMS_MAX) this.items.set(id, work);
    this.worker.wake();
  }

  private drain(signal: AbortSignal): Promise<void> {
    return forEachLimit([...this.items], ITEMS_AT_ONCE, async ([id, work]) => {
      signal.throwIfAborted();
      this.items.delete(id);
      await work().catch((error: unknown) => signal.aborted || this.onFailure(error));
    });
  }
}
