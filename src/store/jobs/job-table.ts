/** JobTable holds the background jobs of a node. Each feature adds its own, and they start and stop together. */

import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Job } from "./job.ts";
import type { JobFacts } from "./metrics.ts";
import { PeriodicJob, type PeriodicWork, periodicKind } from "./periodic-task.ts";
import { type JobKind, JobRunner } from "./runner.ts";
import type { TaskJob, TaskKind } from "./task.ts";
import { TaskRunner, type TaskRunnerDeps } from "./task-runner.ts";

/** Background work that schedules itself, such as a KeyQueue. */
export interface BackgroundWorker {
  start(): void;
  stop(): Promise<void>;
}

interface Runner extends BackgroundWorker {
  wake(how?: "forced"): void;
  facts(): JobFacts[];
}

/** All jobs must be added before `start`. */
export class JobTable {
  private readonly runners: { readonly runner: Runner; readonly isLeased: boolean }[] = [];
  private readonly workers: BackgroundWorker[] = [];

  constructor(private readonly deps: TaskRunnerDeps) {}

  /** Adds a job that works on erasure sets. `jobs` has one for each configured set. */
  add<J extends Job>(kind: JobKind, jobs: readonly J[]): JobRunner<J> {
    const isInUse = (set: ErasureSet): boolean => this.deps.pools.activeSets.includes(set);
    const runner = new JobRunner(kind, jobs, { ...this.deps, isInUse });
    this.runners.push({ runner, isLeased: kind.scope === "leased" });
    return runner;
  }

  /** Adds a job that belongs to no set. */
  addTasks(kind: TaskKind, job: TaskJob): TaskRunner {
    const runner = new TaskRunner(kind, job, this.deps);
    this.runners.push({ runner, isLeased: true });
    return runner;
  }

  /** Adds work that one node does for the whole store, again and again. */
  addPeriodic(work: PeriodicWork): TaskRunner {
    return this.addTasks(periodicKind(work), new PeriodicJob(work, this.deps.clockOf(work.name)));
  }

  addWorker(worker: BackgroundWorker): void {
    this.workers.push(worker);
  }

  start(): void {
    for (const member of this.members()) member.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.members().map((member) => member.stop()));
  }

  /** Wakes the leased jobs, after this node has gained the lease of a set. */
  leaseAcquired(): void {
    for (const { runner, isLeased } of this.runners) if (isLeased) runner.wake();
  }

  /** Wakes all jobs when a drive is back online: suspended jobs resume, and repairs end their backoff. */
  driveReturned(): void {
    for (const { runner, isLeased } of this.runners) runner.wake(isLeased ? undefined : "forced");
  }

  facts(): JobFacts[] {
    return this.runners.flatMap(({ runner }) => runner.facts());
  }

  private members(): BackgroundWorker[] {
    return [...this.runners.map(({ runner }) => runner), ...this.workers];
  }
}
