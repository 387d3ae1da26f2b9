/**
 * JobRun: one run of a job on its set. It visits entries concurrently, keeps the cursor behind the oldest visit in
 * flight, retries failed keys once their backoff has passed, and saves the status at checkpoints.
 */
import { forEachLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { forgetFailure, noteFailure, untilRetry } from "./failed-keys.ts";
import type { Deadline, Entry, Job, Pass } from "./job.ts";
import { emptyStatus, type JobStatus, nextPass, saveStatus } from "./status.ts";
import { floorOf, NO_FLOOR, type Throttle } from "./throttle.ts";
import { TimedPass } from "./timed-pass.ts";
import { walkKeys } from "./walk-keys.ts";

const CHECKPOINT_MS = 30_000;

/** The part of a Job that a single pass needs. */
export type PassJob = Omit<Job, "due" | "idle">;

export interface JobRunDeps {
  readonly signal: AbortSignal;
  /** Null: full speed. */
  readonly throttle: Throttle | null;
  /** The state file in which the status is saved. Null: it stays in memory. */
  readonly note: string | null;
  readonly onFailure: (key: ObjectPath, error: unknown) => void;
}

/** Makes one pass at full speed and saves nothing, for work that an operator waits for. */
export async function runOnce(job: PassJob, deps: Pick<JobRunDeps, "signal" | "onFailure">): Promise<JobStatus> {
  const status = nextPass(emptyStatus(), "", job.set.clock.nowMs());
  await new JobRun(job, status, { ...deps, throttle: null, note: null }).finishPass();
  return status;
}

export class JobRun implements Pass {
  readonly signal: AbortSignal;
  private readonly clock: Clock;
  private readonly slices: Pace;
  private deadline: Deadline | null = null;
  private checkpointMs: number;
  private savedMs: number;
  private isAtCheckpoint = false;

  constructor(
    private readonly job: PassJob,
    readonly status: JobStatus,
    private readonly deps: JobRunDeps,
  ) {
    this.signal = deps.signal;
    this.clock = job.set.clock;
    this.slices = new Pace(this.clock);
    this.savedMs = this.clock.elapsedMs();
    this.checkpointMs = this.savedMs;
  }

  /** Waits until the throttle allows this much work, and counts the work. Throws the signal's reason when it aborts. */
  async pace(operations: number, bytes = 0): Promise<void> {
    const { signal, status, deadline } = this;
    signal.throwIfAborted();

    const floor = deadline === null ? NO_FLOOR : floorOf(deadline, status, this.clock.nowMs());
    await this.deps.throttle?.take(operations, bytes, signal, floor);
    // At full speed over cached data nothing else waits, and a job would occupy the event loop until a cache miss.
    await this.slices.pause();

    status.operations += operations;
    status.bytes += bytes;
  }

  /** Continues from the cursor to the end. Throws on abort and if the entries cannot be listed; the cursor is saved. */
  async finishPass(): Promise<void> {
    const { job, status } = this;
    try {
      this.deadline = (await job.deadline?.()) ?? null;
      await job.begin?.(this);

      const walk = this.timed(1);
      await this.visitAll(walk.timing(job.entries?.(walk) ?? walkKeys(job.set, walk)));
      await job.end?.(this);

      status.bucket = "";
      status.path = "";
      status.endedMs = this.clock.nowMs();
    } finally {
      await this.save();
    }
  }

  /** Visits the failed keys whose backoff has passed. Throws the signal's reason when it aborts. */
  async retry(): Promise<void> {
    const nowMs = this.clock.nowMs();
    const due = this.status.failed.filter((failed) => untilRetry(failed, nowMs) === 0);
    if (due.length === 0) return;

    await forEachLimit(due, this.job.concurrency, async ({ bucket, path }) => {
      await this.pace(1);
      await this.visit({ key: { bucket, path } });
    });
    await this.save();
  }

  private async visitAll(entries: AsyncIterable<Entry>): Promise<void> {
    const { status } = this;
    /** For each visit in flight, oldest first: the entry before it. */
    const running = new Map<Entry, ObjectPath>();
    let newest: ObjectPath = { bucket: status.bucket, path: status.path };

    await forEachLimit(entries, this.job.concurrency, async (entry) => {
      running.set(entry, newest);
      newest = entry.key;
      await this.visit(entry);
      running.delete(entry);

      const { bucket, path } = running.values().next().value ?? newest;
      status.bucket = bucket;
      status.path = path;
      if (entry.isObject !== false) status.keys++;

      if (!this.isAtCheckpoint && this.isDue(this.checkpointMs)) await this.checkpoint();
    });
    this.signal.throwIfAborted();
  }

  private async visit(entry: Entry): Promise<void> {
    this.signal.throwIfAborted();

    const startedMs = this.clock.elapsedMs();
    const pass = this.timed(this.job.visitWeight ?? 1);
    try {
      await this.job.visit(entry, pass);
      forgetFailure(this.status, entry.key);
      this.trace(entry, startedMs);
    } catch (error) {
      this.signal.throwIfAborted();
      this.trace(entry, startedMs, messageOf(error));

      // Without a saved status the key would never be retried.
      if (this.deps.note !== null) noteFailure(this.status, entry.key, messageOf(error), this.clock.nowMs());
      this.deps.onFailure(entry.key, error);
    }
    pass.stop();
  }

  private timed(weight: number): TimedPass {
    return new TimedPass(this, this.clock, (ms) => this.deps.throttle?.charge(ms * weight));
  }

  private trace({ key, isObject }: Entry, startedMs: number, error?: string): void {
    const { tracedAs, set } = this.job;
    if (tracedAs === undefined || isObject === false || set.resources.spans?.wants(tracedAs.type) !== true) return;

    const durationMs = this.clock.elapsedMs() - startedMs;
    set.resources.spans.publish({ ...tracedAs, path: `${key.bucket}/${key.path}`, durationMs, error });
  }

  private async checkpoint(): Promise<void> {
    this.isAtCheckpoint = true;
    await this.save();
    await this.retry();
    this.deadline = (await this.job.deadline?.()) ?? null;
    this.checkpointMs = this.clock.elapsedMs();
    this.isAtCheckpoint = false;
  }

  async report(): Promise<void> {
    if (this.isDue(this.savedMs)) await this.save();
  }

  skip(directory: ObjectPath, error: unknown): void {
    this.status.dropped++;
    this.deps.onFailure(directory, error);
  }

  private isDue(lastMs: number): boolean {
    return this.clock.elapsedMs() - lastMs >= (this.job.checkpointMs ?? CHECKPOINT_MS);
  }

  private async save(): Promise<void> {
    this.savedMs = this.clock.elapsedMs();
    if (this.deps.note !== null) await saveStatus(this.job.set, this.deps.note, this.status);
  }
}
