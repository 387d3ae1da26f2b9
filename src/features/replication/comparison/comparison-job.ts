/**
 * ComparisonJob compares replicated buckets with their targets (ADR 0080). It has one task for each target of a bucket,
 * which runs one slice of a pass, so a large bucket delays no other.
 */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { OperatingError } from "#base/core/errors.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import type { TaskId, TaskJob, TaskKind, TaskPass, TaskShare } from "#store/jobs/task.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { isScanning } from "../backfill.ts";
import type { Scan } from "../backfill-state.ts";
import type { Replicator, ReplicatorDeps } from "../replicator.ts";
import type { TargetState } from "../target-state.ts";
import type { RemoteTarget } from "../targets.ts";
import {
  addDifference,
  type Comparison,
  type ComparisonPass,
  comparisonWith,
  differencesIn,
  isPassDue,
  newPass,
  placeOf,
  readComparisons,
  removeComparisons,
  saveComparison,
  type TargetVerdict,
  verdictOf,
} from "./comparison-state.ts";
import { RangeComparer } from "./range-comparer.ts";
import { TargetServers } from "./target-servers.ts";

const SLICE_MS = 5_000;
/** It begins short, because a new bucket reaches the other sites a moment after its first comparison is due. */
const RETRY: Backoff = { firstMs: 250, maxMs: 600_000 };
/** The least time between passes, and how often the job checks whether one that found differences is due again. */
const PAUSE_MS = 1_000;

/** At most 20,000 equal keys per second, and a tenth of that while clients are served. */
const TARGET_COMPARISON: TaskKind = {
  name: "compare-targets",
  pollMs: 10_000,
  speed: { operationsPerSecond: 1_000, bytesPerSecond: Number.MAX_SAFE_INTEGER, driveShare: DRIVE_SHARE.urgent },
  concurrency: 4,
  retry: RETRY,
};

/** Adds the job, and lets the status of replication report its results. */
export function addComparisons(replicator: Replicator, jobs: Pick<JobTable, "addTasks">): void {
  const { ruleCache, targetStates, backfill, status } = replicator;
  const { objects, transport, log } = replicator.deps;
  const job = new ComparisonJob(objects.clock, {
    objects,
    transport,
    ruleCache,
    targetStates,
    backfill,
    status,
    servers: new TargetServers({ transport, clock: objects.clock }, replicator.stopSignal),
    log,
    onQueued: (queue) => replicator.queued(queue),
  });
  const runner = jobs.addTasks(TARGET_COMPARISON, job);

  backfill.finished.listen((bucket) => {
    if (runner.owns(bucket)) runner.wake();
  });
  status.useVerdicts(() => job.verdicts().filter(({ bucket }) => runner.owns(bucket)));
}

interface ComparisonDeps
  extends Pick<Replicator, "ruleCache" | "targetStates" | "backfill" | "status">,
    Pick<ReplicatorDeps, "objects" | "transport" | "log"> {
  readonly servers: TargetServers;
  /** Called with the name of a queue that has new entries. */
  readonly onQueued: (queue: string) => void;
}

interface FinishedScans {
  readonly backfill: Scan;
  /** Changes with the bucket, its rules, the target's address, and each resync. */
  readonly revision: string;
}

/** What the job remembers of one target of one bucket. Times are elapsed ms. */
interface Visited {
  readonly comparison: Comparison;
  readonly atMs: number;
  /** Consecutive failed attempts, and the end of their backoff. */
  readonly failures: number;
  readonly notBeforeMs: number;
  /** Aborts when this node loses the lease. The next holder may have newer results. */
  readonly lease: AbortSignal;
}

class ComparisonJob implements TaskJob {
  dueInMs = Number.POSITIVE_INFINITY;
  /** By bucket, then by ARN. */
  private readonly visited = new Map<string, Map<string, Visited>>();

  constructor(
    private readonly clock: Clock,
    private readonly deps: ComparisonDeps,
  ) {}

  verdicts(): TargetVerdict[] {
    const nowMs = this.clock.nowMs();
    return [...this.visited].flatMap(([bucket, targets]) =>
      Array.from(targets, ([arn, { comparison }]) => ({ bucket, arn, ...verdictOf(comparison, nowMs) })),
    );
  }

  async due(share: TaskShare): Promise<TaskId[]> {
    const { servers } = this.deps;
    await this.forgetStale(share);

    const targetStates = this.deps.targetStates.known(null).filter(({ bucket }) => share.owns(bucket));
    const compared = targetStates
      .filter((state) => this.visitOf(state)?.comparison.last != null)
      .map(({ target }) => target);
    await servers.probe(compared);

    const ready: TargetState[] = [];
    const isRepeating = targetStates.some((state) => (this.visitOf(state)?.comparison.repeats ?? 0) > 0);
    let soonestMs = isRepeating ? PAUSE_MS : Number.POSITIVE_INFINITY;
    for (const state of targetStates.filter((one) => this.isDue(one))) {
      const waitMs = this.waitMs(state);
      if (waitMs === 0) ready.push(state);
      else soonestMs = Math.min(soonestMs, waitMs);
    }
    this.dueInMs = Math.max(RETRY.firstMs, soonestMs);

    const lastVisitMs = (state: TargetState): number => this.visitOf(state)?.atMs ?? -1;
    ready.sort((a, b) => lastVisitMs(a) - lastVisitMs(b));
    return ready.map(({ bucket, target }) => ({ bucket, name: target.arn }));
  }

  async run({ bucket: name, name: arn }: TaskId, pass: TaskPass): Promise<void> {
    const { targetStates, objects } = this.deps;
    const state = targetStates.known(name).find(({ target }) => target.arn === arn);
    if (state === undefined || this.waitMs(state) > 0) return;

    // Counted as a failure until it has succeeded, so that no error can make the job spin.
    const before = this.visitOf(state);
    const failures = (before?.failures ?? 0) + 1;
    this.remember(state, before?.comparison ?? comparisonWith(state.target, []), failures, pass.signal);

    const bucket = await objects.buckets.get(name);
    if (bucket === null) return;

    const stored = comparisonWith(state.target, await readComparisons(objects.store, bucket));
    const comparison = structuredClone(stored);
    comparison.problem = await this.attemptSlice(bucket, state, comparison, pass);

    const arns = targetStates.known(name).map(({ target }) => target.arn);
    if (!Bun.deepEquals(comparison, stored)) await saveComparison(objects.store, bucket, comparison, arns);
    this.remember(state, comparison, comparison.problem === "" ? 0 : failures, pass.signal);
  }

  /** Advances `comparison` if a pass is due. Returns why that failed, or "". */
  private async attemptSlice(
    bucket: Bucket,
    state: TargetState,
    comparison: Comparison,
    pass: TaskPass,
  ): Promise<string> {
    const { clock } = this;
    const scans = this.finishedScans(state);
    if (scans === null || !this.isPassDue(state, comparison, scans)) return "";
    if (state.target.kind === "s3") return "the target is not sherd";

    const beganMs = clock.elapsedMs();
    try {
      await this.runSlice(bucket, state.target, comparison, scans, pass);
      return "";
    } catch (error) {
      if (!(error instanceof OperatingError)) throw error;

      const isUnanswered = error instanceof RemoteError && (error.code === "Unreachable" || error.code === "Timeout");
      if (isUnanswered) this.deps.servers.unreachable(state.target, clock.elapsedMs() - beganMs);

      return state.health.isBeingSetUp ? "the site is being set up" : error.message;
    }
  }

  private async runSlice(
    bucket: Bucket,
    target: RemoteTarget,
    comparison: Comparison,
    scans: FinishedScans,
    run: TaskPass,
  ): Promise<void> {
    const { objects, transport, ruleCache, onQueued } = this.deps;
    const { clock } = this;
    const comparer = new RangeComparer({
      objects,
      ruleCache,
      bucket,
      target,
      client: new RemoteClient(target.endpoint, { transport, clock }),
      backfill: scans.backfill,
      signal: run.signal,
      pace: (operations) => run.pace(operations),
      timed: (step) => run.timed(step),
    });

    const { revision } = scans;
    if (comparison.running?.revision !== revision) {
      const startedMs = clock.nowMs();
      comparison.running = newPass({ revision, startedMs, targetStartedMs: await comparer.targetTimeMs() });
    }

    const pass = comparison.running;
    const endMs = clock.elapsedMs() + SLICE_MS;
    while (clock.elapsedMs() < endMs) {
      const { next, versions, expired, differences } = await comparer.compareAfter(pass.after);
      pass.versions += versions;
      pass.expired += expired;
      for (const difference of differences) addDifference(pass, difference);
      if (differences.some(({ kind }) => kind === "queued")) {
        onQueued(queueName({ bucket: bucket.name, state: "pending", arn: target.arn }));
      }

      if (next === null) return this.endPass(bucket, comparison, pass);
      pass.after = next;
    }
  }

  private endPass(bucket: Bucket, comparison: Comparison, pass: ComparisonPass): void {
    const isEqual = differencesIn(pass) === 0;
    const isNews = !isEqual && differencesIn(pass) !== differencesIn(comparison.last);
    comparison.last = { ...pass, after: "", endedMs: this.clock.nowMs() };
    comparison.running = null;
    comparison.repeats = isEqual ? 0 : comparison.repeats + 1;

    const fields = { bucket: bucket.name, target: comparison.arn, ...pass.found };
    if (isNews) this.deps.log.warn("replication target differs", fields);
  }

  private isDue(state: TargetState): boolean {
    const visited = this.visitOf(state);
    if (visited === undefined || visited.failures > 0) return true;

    const scans = this.finishedScans(state);
    return scans !== null && this.isPassDue(state, visited.comparison, scans);
  }

  private isPassDue({ target }: TargetState, comparison: Comparison, { revision }: FinishedScans): boolean {
    const { status, servers } = this.deps;
    const nowMs = this.clock.nowMs();
    const startedMs = nowMs - status.uptimeMs;
    return isPassDue(comparison, { revision, nowMs, startedMs, targetStartedMs: servers.startedMs(target) });
  }

  private waitMs(state: TargetState): number {
    const backoffMs = (this.visitOf(state)?.notBeforeMs ?? 0) - this.clock.elapsedMs();
    return Math.max(0, backoffMs, this.deps.servers.pauseMs(state.target));
  }

  /**
   * Returns a target's finished scans, or null while a backfill or resync still queues versions, which a comparison
   * would find missing.
   */
  private finishedScans({ bucket, target }: TargetState): FinishedScans | null {
    const scans = this.deps.backfill.knownScans(bucket).filter(({ arn }) => arn === target.arn);
    const backfill = scans.find(({ kind }) => kind === "backfill");
    if (backfill === undefined || scans.some(isScanning)) return null;

    // With the time, because the scans of a site have the same id in a bucket that was removed and made again.
    const names = scans.map(({ id, startedMs }) => `${id}@${startedMs}`);
    return { backfill, revision: [placeOf(target), ...names].join() };
  }

  private visitOf({ bucket, target }: TargetState): Visited | undefined {
    return this.visited.get(bucket)?.get(target.arn);
  }

  private remember(
    { bucket, target }: TargetState,
    comparison: Comparison,
    failures: number,
    lease: AbortSignal,
  ): void {
    const atMs = this.clock.elapsedMs();
    // Passes are apart even without failures, because nodes with different clocks can make one due again at once.
    const pauseMs = comparison.running === null && comparison.last !== null ? PAUSE_MS : 0;
    const backoffMs = failures === 0 ? pauseMs : delayAfter(RETRY, failures);

    const targets = this.visited.get(bucket) ?? new Map<string, Visited>();
    targets.set(target.arn, { comparison, atMs, failures, notBeforeMs: atMs + backoffMs, lease });
    this.visited.set(bucket, targets);
  }

  private async forgetStale(share: TaskShare): Promise<void> {
    const { targetStates, objects } = this.deps;
    for (const [bucket, targets] of this.visited) {
      // A slice that is still running would save its comparison again.
      if (share.isBusy(bucket)) continue;

      const arns = share.owns(bucket) ? targetStates.known(bucket).map(({ target }) => target.arn) : [];
      for (const [arn, { lease }] of targets) {
        if (lease.aborted || !arns.includes(arn)) targets.delete(arn);
      }
      if (targets.size > 0) continue;

      this.visited.delete(bucket);
      if (targetStates.known(bucket).length === 0) await removeComparisons(objects.store, bucket);
    }
  }
}
