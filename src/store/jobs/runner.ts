/**
 * JobRunner runs one kind of job on every erasure set (ADR 0060). It owns the lease, the status record, the throttle
 * and the schedule. Each set has a loop of its own, so that a set that is slow or has no quorum delays no other.
 */

import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { ClientLoadFacts } from "./client-load.ts";
import { JOB_BACKOFF, untilRetry } from "./failed-keys.ts";
import type { Job, Speed } from "./job.ts";
import { JobRun } from "./job-run.ts";
import type { JobFacts } from "./metrics.ts";
import { emptyStatus, type JobStatus, loadStatus, nextPass, noteOf } from "./status.ts";
import { Throttle } from "./throttle.ts";

/** The pause of a leased job while another node has the lease. */
const UNLEASED_MS = 60_000;

/** The parts of a job that all sets share. */
export interface JobKind {
  /** Names the job in logs and metrics, and the folder of its status. */
  readonly name: string;
  /**
   * "leased": the node that holds the set's lease runs it, and its successor resumes from its status. "node": every
   * node runs it, with its own status. "memory": as "node", but the job has its own durable list of work; the status is
   * not saved and failed keys are not retried.
   */
  readonly scope: "leased" | "node" | "memory";
  /** How often `Job.due` is polled. */
  readonly pollMs: number;
  /** Null: full speed. */
  readonly speed: Speed | null;
}

export interface RunnerDeps {
  /** False for the sets of a pool that has not joined yet or is drained: no job runs there. Default: true. */
  readonly isInUse?: (set: ErasureSet) => boolean;
  /** A signal that aborts when this node loses the set's lease. Null: it does not hold the lease now. */
  readonly lease: (set: ErasureSet) => AbortSignal | null;
  /** A view of the clock whose long turns are reported under the name of the job. */
  readonly clockOf: (job: string) => Clock;
  readonly log: Log;
  readonly loops: Loops;
  readonly load: ClientLoadFacts;
  /** Returns the event-loop lag, in seconds. */
  readonly eventLoopLag: () => number;
}

export class JobRunner<J extends Job> {
  readonly loops: readonly SetLoop<J>[];

  constructor(
    readonly kind: JobKind,
    readonly jobs: readonly J[],
    deps: RunnerDeps,
  ) {
    const share = (): number => 1 / Math.max(1, this.loops?.filter(({ isRunning }) => isRunning).length ?? 1);
    this.loops = jobs.map((job) => new SetLoop(kind, job, deps, share));
  }

  on(set: ErasureSet): SetLoop<J> | undefined {
    return this.loops.find(({ job }) => job.set === set);
  }

  start(): void {
    for (const loop of this.loops) loop.start();
  }

  /** Checks at once on every set whether a pass is due. See `SetLoop.wake`. */
  wake(how?: "forced"): void {
    for (const loop of this.loops) loop.wake(how);
  }

  async stop(): Promise<void> {
    await Promise.all(this.loops.map((loop) => loop.stop()));
  }

  /** Does what is due on every set, without the loops. Throws the first error, when all sets have ended. */
  async round(signal: AbortSignal): Promise<void> {
    const outcomes = await Promise.allSettled(this.loops.map((loop) => loop.round(signal)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  facts(): JobFacts[] {
    return this.loops.map(({ job: { set }, status, isRunning, error }) => ({
      job: this.kind.name,
      pool: set.poolIndex,
      set: set.setIndex,
      isRunning,
      isSuspended: error !== "",
      failedKeys: status === null ? 0 : status.failed.length + status.dropped,
    }));
  }
}

/** A job on one set. */
export class SetLoop<J extends Job> {
  /** Null until it is loaded, and while another node has the lease. */
  status: JobStatus | null = null;
  /** True during a pass. */
  isRunning = false;
  private isForced = false;
  private lease: AbortSignal | null = null;
  private readonly clock: Clock;
  private readonly loop: Loop;
  private readonly throttle: Throttle | null;
  private readonly causes: LogLimiter;
  private readonly suspensions: LogLimiter;
  private readonly note: string | null;

  /** Creates the loop that runs a job on one set. `share`: the part of the job's speed that this set may use now. */
  constructor(
    private readonly kind: JobKind,
    readonly job: J,
    private readonly deps: RunnerDeps,
    share: () => number,
  ) {
    const { name, scope, speed, pollMs } = kind;
    const clock = deps.clockOf(name);
    this.clock = clock;
    this.causes = new LogLimiter(clock);
    this.suspensions = new LogLimiter(clock, ONCE);
    this.throttle = speed === null ? null : new Throttle({ ...deps, clock, speed: () => scaled(speed, share()) });
    const folder = scope === "leased" ? name : `${name}-${job.set.resources.stamps.node}`;
    this.note = scope === "memory" ? null : noteOf(folder);

    this.loop = deps.loops.add({
      name,
      clock,
      hasLongRounds: true,
      everyMs: () => this.pauseMs(),
      retry: { firstMs: JOB_BACKOFF.firstMs, maxMs: Math.min(pollMs, JOB_BACKOFF.maxMs) },
      round: async (signal) => {
        await this.round(signal);
        this.suspensions.reset();
      },
      onFailure: (error) => this.suspended(error),
    });
  }

  /** Why the job cannot continue; "" = it can. */
  get error(): string {
    return this.loop.failures?.message ?? "";
  }

  start(): void {
    this.loop.start();
  }

  /** Checks at once whether a pass is due. "forced": also ends all backoffs, and passes `isForced` to `Job.due`. */
  wake(how?: "forced"): void {
    this.isForced ||= how === "forced";
    this.loop.wake();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /** Runs the pass and the retries that are due, if this node may. */
  async round(stop: AbortSignal): Promise<void> {
    const lease = this.kind.scope === "leased" ? this.deps.lease(this.job.set) : NEVER_ABORTED;
    if (this.lease?.aborted === true) this.status = null; // another node may have moved the cursor
    this.lease = lease;
    if (lease === null || this.deps.isInUse?.(this.job.set) === false) return;

    try {
      await this.work(lease === NEVER_ABORTED ? stop : AbortSignal.any([lease, stop]));
    } catch (error) {
      if (!lease.aborted || stop.aborted) throw error;
    }
  }

  private async work(signal: AbortSignal): Promise<void> {
    const { job, note, throttle } = this;
    this.status ??= note === null ? emptyStatus() : await loadStatus(job.set, note);

    const { isForced } = this;
    this.isForced = false;
    if (isForced) {
      for (const failed of this.status.failed) failed.retryMs = 0;
    }

    const id = await job.due(this.status, isForced);
    const isResumed = this.status.round > 0 && this.status.endedMs === null && this.status.id === id;
    if (id !== null && !isResumed) this.status = nextPass(this.status, id, this.clock.nowMs());

    const onFailure = (key: ObjectPath, error: unknown): void => this.failed(key, error);
    const run = new JobRun(job, this.status, { signal, throttle, note, onFailure });
    if (id !== null) {
      this.isRunning = true;
      await run.finishPass().finally(() => {
        this.isRunning = false;
      });
    }

    await run.retry();
    await job.idle?.(this.status);
  }

  private suspended(error: unknown): void {
    const message = messageOf(error);
    if (!this.suspensions.shouldLog(message)) return;
    this.deps.log.warn("background job suspended", { ...this.place, message });
  }

  private pauseMs(): number {
    const { pollMs } = this.kind;
    // Most sets are leased by other nodes. A lease that this node gains wakes the loop.
    if (this.lease === null) return Math.max(pollMs, UNLEASED_MS);
    // No round retries the failed keys of a drained pool, so they would be due for ever.
    if (this.deps.isInUse?.(this.job.set) === false) return pollMs;

    const nowMs = this.clock.nowMs();
    const failed = this.lease?.aborted === false ? (this.status?.failed ?? []) : [];
    return Math.min(pollMs, this.job.takeDelayMs?.() ?? pollMs, ...failed.map((key) => untilRetry(key, nowMs)));
  }

  private failed({ bucket, path }: ObjectPath, error: unknown): void {
    // Messages name their key, so all failures count as one cause: a full drive fails every key.
    if (!this.causes.shouldLog()) return;

    this.deps.log.warn("background job failed on a key", {
      ...this.place,
      bucket,
      key: path,
      message: messageOf(error),
    });
  }

  private get place(): { readonly job: string; readonly pool: number; readonly set: number } {
    return { job: this.kind.name, ...this.job.set.logFields };
  }
}

/** Sets share no drives, so each keeps the whole `driveShare`. */
function scaled(speed: Speed, share: number): Speed {
  const { operationsPerSecond, bytesPerSecond } = speed;
  return { ...speed, operationsPerSecond: operationsPerSecond * share, bytesPerSecond: bytesPerSecond * share };
}
