/** A job with a single task for the whole store, which one node runs at its start, and then at intervals. */
import type { Clock } from "#base/sys/clock.ts";
import { JOB_BACKOFF } from "./failed-keys.ts";
import type { Speed } from "./job.ts";
import { hasPassed } from "./status.ts";
import { type TaskId, type TaskJob, type TaskKind, type TaskPass, WHOLE_STORE } from "./task.ts";

const POLL_MS = 60_000;

export interface PeriodicWork {
  readonly name: string;
  /** The pause after a run that has succeeded. A node that gains the lease does not know of the others' runs. */
  readonly everyMs: number;
  /** Null: full speed. */
  readonly speed: Speed | null;
  /** Default: always. */
  readonly isWanted?: () => boolean;
  readonly run: (pass: TaskPass) => Promise<void>;
}

export function periodicKind({ name, speed }: PeriodicWork): TaskKind {
  return { name, speed, pollMs: POLL_MS, concurrency: 1, retry: { firstMs: JOB_BACKOFF.firstMs, maxMs: POLL_MS } };
}

export class PeriodicJob implements TaskJob {
  /** In ms since 1970. */
  private endedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly work: PeriodicWork,
    private readonly clock: Clock,
  ) {}

  due(): TaskId[] {
    return this.isDue ? [{ bucket: WHOLE_STORE, name: "" }] : [];
  }

  async run(_: TaskId, pass: TaskPass): Promise<void> {
    if (!this.isDue) return;

    await this.work.run(pass);
    this.endedMs = this.clock.nowMs();
  }

  private get isDue(): boolean {
    const { everyMs, isWanted } = this.work;
    return isWanted?.() !== false && hasPassed(everyMs, this.endedMs, this.clock.nowMs());
  }
}
