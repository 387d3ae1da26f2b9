/**
 * TaskRunner runs a job that belongs to no set (task.ts). Its loop only asks what is due. The tasks run beside it,
 * and a free slot takes the next one, so a task that is stuck delays no other. Times are elapsed milliseconds.
 */
import { assert, present } from "#base/core/assert.ts";
import { delayAfter } from "#base/core/backoff.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import { LogLimiter, ONCE } from "#base/observe/log-limiter.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { JOB_BACKOFF } from "./failed-keys.ts";
import type { JobFacts } from "./metrics.ts";
import type { RunnerDeps } from "./runner.ts";
import { type TaskId, type TaskJob, type TaskKind, type TaskPass, type TaskShare, WHOLE_STORE } from "./task.ts";
import { Throttle } from "./throttle.ts";

export interface TaskRunnerDeps extends Omit<RunnerDeps, "isInUse"> {
  /** Tasks are spread over `activeSets`, which leaves out the pools that are drained or have not joined. */
  readonly pools: Pick<Pools, "activeSets" | "configuredSets">;
}

interface Running {
  readonly task: TaskId;
  /** Under whose lease it runs. */
  readonly set: ErasureSet;
  readonly ended: Promise<void>;
}

interface Failure {
  readonly task: TaskId;
  readonly attempts: number;
  readonly retryMs: number;
  readonly message: string;
}

export class TaskRunner implements TaskShare {
  private readonly clock: Clock;
  private readonly loop: Loop;
  private readonly throttle: Throttle | null;
  private readonly slices: Pace;
  private readonly taskErrors: LogLimiter;
  private readonly pollErrors: LogLimiter;
  private readonly stopping = new AbortController();

  /** The tasks that were due at the last poll and have not begun, the most urgent last. */
  private waiting = new Map<ErasureSet, TaskId[]>();
  /** Both by `keyOf`. */
  private readonly running = new Map<string, Running>();
  private readonly failures = new Map<string, Failure>();
  /** When the first backoff ends that had not ended at the last poll. */
  private nextRetryMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly kind: TaskKind,
    private readonly job: TaskJob,
    private readonly deps: TaskRunnerDeps,
  ) {
    const { name, pollMs, speed } = kind;
    const clock = deps.clockOf(name);
    this.clock = clock;
    this.throttle = speed === null ? null : new Throttle({ ...deps, clock, speed: () => speed });
    this.slices = new Pace(clock);
    this.taskErrors = new LogLimiter(clock);
    this.pollErrors = new LogLimiter(clock, ONCE);

    this.loop = deps.loops.add({
      name,
      clock,
      everyMs: () => Math.min(pollMs, job.dueInMs ?? pollMs, this.nextRetryMs - clock.elapsedMs()),
      retry: { firstMs: JOB_BACKOFF.firstMs, maxMs: pollMs },
      round: (signal) => this.poll(signal),
      onFailure: (error) => this.pollFailed(messageOf(error)),
    });
  }

  start(): void {
    this.loop.start();
  }

  /** Asks at once what is due. */
  wake(): void {
    this.loop.wake();
  }

  /** Aborts the running tasks, and waits for their end. */
  async stop(): Promise<void> {
    this.stopping.abort(new Error(`${this.kind.name} stops`));
    await Promise.all([this.loop.stop(), ...this.running.values().map(({ ended }) => ended)]);
  }

  owns(bucket: string): boolean {
    return this.holds(this.setOf(bucket));
  }

  ownsAny(): boolean {
    return this.deps.pools.activeSets.some((set) => this.holds(set));
  }

  isBusy(bucket: string): boolean {
    return this.running.values().some(({ task }) => task.bucket === bucket);
  }

  /** The most failures in a row of any task that this node still has to run. */
  get failedAttempts(): number {
    const own = this.failures.values().filter(({ task }) => this.owns(task.bucket));
    return own.reduce((most, { attempts }) => Math.max(most, attempts), 0);
  }

  /** One row for each set, about the tasks under its lease. */
  facts(): JobFacts[] {
    const failuresBySet = Map.groupBy(this.failures.values(), ({ task }) => this.setOf(task.bucket));

    return this.deps.pools.configuredSets.map((set) => {
      const isHeld = this.holds(set);
      const failures = isHeld ? (failuresBySet.get(set) ?? []) : [];
      const failedKeys = failures.filter(({ task }) => task.bucket !== WHOLE_STORE).length;
      return {
        job: this.kind.name,
        pool: set.poolIndex,
        set: set.setIndex,
        isRunning: this.runningUnder(set) > 0,
        isSuspended: (isHeld && this.loop.failures !== null) || failedKeys < failures.length,
        failedKeys,
      };
    });
  }

  private async poll(signal: AbortSignal): Promise<void> {
    const due = new Map((await this.job.due(this, signal)).map((task) => [keyOf(task), task]));
    const nowMs = this.clock.elapsedMs();

    this.nextRetryMs = Number.POSITIVE_INFINITY;
    for (const [key, { retryMs }] of this.failures) {
      if (retryMs > nowMs) {
        due.delete(key);
        this.nextRetryMs = Math.min(this.nextRetryMs, retryMs);
      } else if (!due.has(key) && !this.running.has(key)) {
        this.failures.delete(key);
      }
    }
    for (const key of this.running.keys()) due.delete(key);

    this.waiting = Map.groupBy([...due.values()].reverse(), ({ bucket }) => this.setOf(bucket));
    for (const set of this.waiting.keys()) this.fillSlots(set);
  }

  private fillSlots(set: ErasureSet): void {
    const lease = this.deps.lease(set);
    if (lease === null || this.stopping.signal.aborted) {
      this.waiting.delete(set);
      return;
    }

    while (this.runningUnder(set) < this.kind.concurrency) {
      const task = this.waiting.get(set)?.pop();
      if (task === undefined) return;
      this.begin(task, set, lease);
    }
  }

  private begin(task: TaskId, set: ErasureSet, lease: AbortSignal): void {
    const key = keyOf(task);
    assert(!this.running.has(key), "a node runs a task only once at a time");

    const stop = this.stopping.signal;
    const signal = lease === NEVER_ABORTED ? stop : AbortSignal.any([lease, stop]);
    const ended = this.attempt(task, signal).then(() => {
      this.running.delete(key);
      this.fillSlots(set);
      // Not after each task: `due` may look at every bucket, and all of them may be due.
      if ((this.waiting.get(set)?.length ?? 0) === 0) this.wake();
    });
    this.running.set(key, { task, set, ended });
  }

  private async attempt(task: TaskId, signal: AbortSignal): Promise<void> {
    const pace: TaskPass["pace"] = async (operations, bytes = 0) => {
      signal.throwIfAborted();
      await this.throttle?.take(operations, bytes, signal);
      await this.slices.pause();
    };

    const timed: TaskPass["timed"] = (step) => {
      const startedMs = this.clock.elapsedMs();
      return step.finally(() => this.throttle?.charge(this.clock.elapsedMs() - startedMs));
    };

    try {
      await this.job.run(task, { signal, pace, timed });
      this.failures.delete(keyOf(task));
    } catch (error) {
      if (!signal.aborted) this.taskFailed(task, messageOf(error));
    }
  }

  /**
   * Records and logs a task's failure, and sets the time of its retry. The failure of a task of the whole store counts
   * as that of the job, and any other as that of one key.
   */
  private taskFailed(task: TaskId, message: string): void {
    const { name: job, retry = JOB_BACKOFF } = this.kind;
    const last = this.failures.get(keyOf(task));
    const attempts = (last?.attempts ?? 0) + 1;
    const retryMs = this.clock.elapsedMs() + delayAfter(retry, attempts);
    this.failures.set(keyOf(task), { task, attempts, retryMs, message });

    const { bucket, name: key } = task;
    const set = this.setOf(bucket);
    if (bucket === WHOLE_STORE) {
      if (message !== last?.message) this.logSuspension(set, message);
    } else if (this.taskErrors.shouldLog()) {
      this.deps.log.warn("background job failed on a key", { job, ...set.logFields, bucket, key, message });
    }
  }

  private pollFailed(message: string): void {
    if (this.loop.failures?.count === 1) this.pollErrors.reset();

    const set = this.deps.pools.activeSets.find((one) => this.holds(one));
    if (set !== undefined && this.pollErrors.shouldLog(message)) this.logSuspension(set, message);
  }

  private logSuspension(set: ErasureSet, message: string): void {
    this.deps.log.warn("background job suspended", { job: this.kind.name, ...set.logFields, message });
  }

  /** Returns the set whose lease covers a bucket's tasks. The hash of WHOLE_STORE is 0. */
  private setOf(bucket: string): ErasureSet {
    const { activeSets } = this.deps.pools;
    return present(activeSets[Bun.hash.crc32(bucket) % activeSets.length], "a set in use");
  }

  private holds(set: ErasureSet): boolean {
    return this.deps.lease(set) !== null && this.deps.pools.activeSets.includes(set);
  }

  private runningUnder(set: ErasureSet): number {
    return this.running.values().reduce((count, one) => count + Number(one.set === set), 0);
  }
}

function keyOf({ bucket, name }: TaskId): string {
  return `${bucket}/${name}`;
}
