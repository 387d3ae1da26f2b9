/**
 * Backfill queues versions that no commit has marked: those older than their rule, those written while a node did not
 * know the rule yet, and all of them for a resync (ADR 0080). Every change of a bucket's rules starts one scan for each
 * target. All nodes watch the open scans. Each bucket has one task, which advances its scans by a page.
 *
 * A bucket that has changed is `watched`. When its time comes, `due` visits it and reads its scans. If one can go on,
 * the bucket is `ready`, and the runner calls `run` for it on the node that has its lease.
 */

import { Emitter } from "#base/core/emitter.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter, ONCE_A_MINUTE } from "#base/observe/log-limiter.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { listQueues } from "#store/erasure/list/outbox-queues.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import type { TaskId, TaskJob, TaskKind, TaskPass, TaskShare } from "#store/jobs/task.ts";
import type { TaskRunner } from "#store/jobs/task-runner.ts";
import { queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { awaitsPausedRule, needsStatus, scanPage } from "./backfill-scan.ts";
import { changeScans, newScan, readScans, type Scan, scansPath } from "./backfill-state.ts";
import type { RuleCache } from "./rule-cache.ts";
import type { TargetStates } from "./target-states.ts";

/** By then every node marks its commits by a new rule. A pass that began earlier is repeated. */
const RULES_SETTLED_MS = 30_000;
/** A scan pauses while its target has this many pending versions, so that new changes do not wait behind it. */
const PENDING_MAX = 10_000;
const RECHECK_MS = 1_000;
const RECHECK_MS_PER_BUCKET = 10;
/** A bucket whose visit or page has failed waits this many times as long. */
const RECHECKS_AFTER_FAILURE = 5;

/** A key costs one operation to read, and one for each version that is queued. Under load: 1,000 keys per second. */
const BACKFILL: TaskKind = {
  name: "backfill",
  pollMs: 3_600_000,
  speed: { operationsPerSecond: 20_000, bytesPerSecond: Number.MAX_SAFE_INTEGER },
  concurrency: 4,
};

export interface BackfillDeps {
  readonly objects: ObjectContext;
  readonly pools: Pick<Pools, "activeSets">;
  readonly ruleCache: RuleCache;
  readonly targetStates: TargetStates;
  readonly jobs: Pick<JobTable, "addTasks">;
  readonly log: Log;
  /** Called with the name of a queue that has new entries. */
  readonly onQueued: (queue: string) => void;
}

/** Returns whether a scan has yet to visit some keys. */
export function isScanning({ endedMs, skippedKeys }: Scan): boolean {
  return endedMs === null || skippedKeys > 0;
}

export class Backfill implements TaskJob {
  dueInMs = Number.POSITIVE_INFINITY;
  /** Emits the name of a bucket when this node has found all its scans finished. */
  readonly finished = new Emitter<string>();
  /** Buckets that have changed or have an open scan, with the elapsed time at which to visit them. */
  private readonly watched = new Map<string, number>();
  /** Buckets that are known to have had rules, and so may have a document. */
  private readonly scansByBucket = new Map<string, readonly Scan[]>();
  /** Buckets whose last visit has found a scan that can go on, in the order of their turns. */
  private readonly ready = new Set<string>();
  private readonly runner: TaskRunner;
  private readonly limiter: LogLimiter;
  private mustListBuckets = true;

  constructor(private readonly deps: BackfillDeps) {
    this.runner = deps.jobs.addTasks(BACKFILL, this);
    this.limiter = new LogLimiter(deps.objects.clock, ONCE_A_MINUTE);
  }

  stop(): Promise<void> {
    return this.runner.stop();
  }

  /** Notes that the rules or scans of a bucket may have changed. Null means all buckets. */
  changed(bucket: string | null): void {
    if (bucket === null) this.mustListBuckets = true;
    else this.watched.set(bucket, 0);
    this.runner.wake();
  }

  /**
   * The scans of a bucket, including those that its rules call for and that have not been stored yet. Throws
   * QuorumError if too few drives respond.
   */
  async scans(bucket: Bucket): Promise<readonly Scan[]> {
    return this.reconciled(bucket, await readScans(this.deps.objects.store, bucket));
  }

  /** Returns whether the bucket has an unfinished scan, as of this node's last visit to the bucket. */
  isScanning(bucket: string): boolean {
    return this.knownScans(bucket).some(isScanning);
  }

  /** Returns the bucket's scans, as of this node's last visit to the bucket. */
  knownScans(bucket: string): readonly Scan[] {
    return this.scansByBucket.get(bucket) ?? [];
  }

  /** Whether a scan may still queue the version. A scan that this node has not seen finished counts as open. */
  willQueue(bucket: Bucket, key: string, version: StoredVersion): boolean {
    const { ruleCache } = this.deps;
    if (ruleCache.rules(bucket).length === 0) return false;

    const context = { ruleCache, bucket };
    return this.reconciled(bucket, this.knownScans(bucket.name)).some((scan) => {
      const isOpen = isScanning(scan) || scan.restartMs !== null;
      return (isOpen && needsStatus(context, scan, key, version)) || awaitsPausedRule(context, scan, key, version);
    });
  }

  /** Visits the watched buckets whose time has come, also on a node that has no lease. */
  async due(share: TaskShare, signal: AbortSignal): Promise<TaskId[]> {
    const { clock } = this.deps.objects;
    if (this.mustListBuckets) await this.listBuckets(signal);

    // A page that is being scanned would save its progress after a visit has removed the document.
    for (const [name, atMs] of [...this.watched]) {
      if (atMs > clock.elapsedMs() || share.isBusy(name)) continue;

      await this.step(name, signal, (recheckMs) => this.visit(name, recheckMs));
    }

    let nextMs = this.mustListBuckets ? clock.elapsedMs() + RECHECK_MS : Number.POSITIVE_INFINITY;
    for (const [name, atMs] of this.watched) {
      if (atMs < nextMs && !share.isBusy(name)) nextMs = atMs;
    }
    this.dueInMs = nextMs - clock.elapsedMs();

    for (const name of this.ready) if (!share.owns(name)) this.ready.delete(name);
    return Array.from(this.ready, (bucket) => ({ bucket, name: "" }));
  }

  async run({ bucket: name }: TaskId, pass: TaskPass): Promise<void> {
    this.ready.delete(name);
    await this.step(name, pass.signal, (recheckMs) => this.advanceAll(name, recheckMs, pass));
  }

  private async listBuckets(signal: AbortSignal): Promise<void> {
    const { objects, ruleCache } = this.deps;
    this.mustListBuckets = false;

    try {
      for await (const { name, settings } of objects.buckets.list()) {
        if (signal.aborted) return;
        if (settings === null || ruleCache.rules(settings).length > 0) this.watched.set(name, 0);
      }
      for (const name of this.scansByBucket.keys()) this.watched.set(name, 0);
    } catch (error) {
      this.mustListBuckets = true;
      if (!signal.aborted) this.report("", error);
    }
  }

  /** Runs `work` and schedules the bucket's next visit. `work` returns the time until then; null = no visit. */
  private async step(
    name: string,
    signal: AbortSignal,
    work: (recheckMs: number) => Promise<number | null>,
  ): Promise<void> {
    if (signal.aborted) return;

    const recheckMs = Math.max(RECHECK_MS, this.watched.size * RECHECK_MS_PER_BUCKET);
    this.watched.delete(name);

    const waitMs = await work(recheckMs).catch((error: unknown) => {
      if (!signal.aborted) this.report(name, error);
      return RECHECKS_AFTER_FAILURE * recheckMs;
    });

    // A change that arrived meanwhile has put the bucket back already.
    if (waitMs === null || this.watched.has(name)) return;
    this.watched.set(name, this.deps.objects.clock.elapsedMs() + waitMs);
  }

  /** Reads the bucket's scans, or removes them if it has no rule left. Returns the time until the next visit. */
  private async visit(name: string, recheckMs: number): Promise<number | null> {
    const { objects, ruleCache, targetStates } = this.deps;
    const bucket = await objects.buckets.get(name);
    if (bucket === null || ruleCache.rules(bucket).length === 0) {
      targetStates.forget(name);
      if (this.scansByBucket.has(name)) await objects.store.changeDocument(scansPath(name), () => null);
      this.scansByBucket.delete(name);
      return null;
    }

    const scans = await this.scans(bucket);
    this.scansByBucket.set(name, scans);
    await targetStates.of(bucket); // so that the metrics know its targets
    if (!scans.some(isScanning)) this.finished.emit(name);

    const soonestMs = Math.min(...scans.map((scan) => this.waitMs(scan)));
    if (soonestMs > 0) return Number.isFinite(soonestMs) ? soonestMs : null;

    this.ready.add(name);
    return recheckMs;
  }

  /** The time until the scan goes on. Infinite if it needs no further pass. */
  private waitMs({ endedMs, restartMs }: Scan): number {
    if (endedMs === null) return 0;
    return Math.max(0, (restartMs ?? Number.POSITIVE_INFINITY) - this.deps.objects.clock.nowMs());
  }

  /** Drops the scans of targets without a rule, and starts a backfill for each target whose rules have changed. */
  private reconciled(bucket: Bucket, stored: readonly Scan[]): readonly Scan[] {
    const nowMs = this.deps.objects.clock.nowMs();
    return this.deps.ruleCache.ruleSets(bucket).flatMap(({ rules, sinceNs }) => {
      const arns = new Set(rules.map(({ arn }) => arn));
      return [...arns].flatMap((arn) => scansOfTarget(stored, arn, sinceNs, nowMs));
    });
  }

  private async advanceAll(name: string, recheckMs: number, pass: TaskPass): Promise<number> {
    const { objects, ruleCache } = this.deps;
    const bucket = await objects.buckets.get(name);
    if (bucket === null || ruleCache.rules(bucket).length === 0) return 0;

    const scans = await changeScans(objects.store, bucket, (stored) => this.reconciled(bucket, stored));
    let isPaused = true;
    for (const scan of scans) {
      if (this.waitMs(scan) > 0) continue;

      const hasAdvanced = await this.advance(bucket, scan, pass);
      if (hasAdvanced) isPaused = false;
    }

    return isPaused ? recheckMs : 0;
  }

  /** Scans one page and saves the progress. Returns false if the scan has to pause. */
  private async advance(bucket: Bucket, stored: Scan, pass: TaskPass): Promise<boolean> {
    const { objects, ruleCache, pools, log, onQueued } = this.deps;
    const queue = queueName({ bucket: bucket.name, state: "pending", arn: stored.arn });
    const { queues } = await listQueues(pools.activeSets, queue);
    if ((queues.find(({ name }) => name === queue)?.versions ?? 0) >= PENDING_MAX) return false;

    const isEnabled = ruleCache.rules(bucket).some((rule) => rule.arn === stored.arn && rule.isEnabled);
    if (!isEnabled && stored.kind === "resync") return false;

    const restarts = stored.restartMs !== null && stored.restartMs <= objects.clock.nowMs();
    const from = restarts ? { ...stored, cursor: "", endedMs: null, restartMs: null, skippedKeys: 0 } : stored;
    const next = isEnabled
      ? await scanPage({ objects, ruleCache, bucket, signal: pass.signal }, from, pass)
      : { ...from, endedMs: objects.clock.nowMs(), restartMs: null };
    await changeScans(objects.store, bucket, (scans) => scans.map((one) => (Bun.deepEquals(one, stored) ? next : one)));

    const { arn: target, kind, queued, skippedKeys } = next;
    const isNotable = skippedKeys > 0 || (next.restartMs === null && queued.count > 0);
    if (next.endedMs !== null && isNotable) {
      log.info("replication scan finished", { bucket: bucket.name, target, kind, queued: queued.count, skippedKeys });
    }

    if (queued.count > stored.queued.count) {
      onQueued(queue);
      // Afterwards, because only the commits tell how many versions need a status.
      await pass.pace(queued.count - stored.queued.count);
    }
    return true;
  }

  private report(bucket: string, error: unknown): void {
    if (this.limiter.shouldLog()) this.deps.log.warn("replication scan delayed", { bucket, message: messageOf(error) });
  }
}

/** The stored scans of a target, with a new backfill if its rules, which date from `sinceNs`, have changed. */
function scansOfTarget(stored: readonly Scan[], arn: string, sinceNs: bigint, nowMs: number): Scan[] {
  const own = stored.filter((scan) => scan.arn === arn);
  const before = own.find(({ kind }) => kind === "backfill");
  // A node with stale settings must not undo the scan of newer rules.
  if (before !== undefined && BigInt(before.id) >= sinceNs) return own;

  const sinceMs = Number(sinceNs / 1_000_000n);
  const settledMs = Math.min(sinceMs, nowMs) + RULES_SETTLED_MS;
  const backfill = newScan({
    arn,
    kind: "backfill",
    id: `${sinceNs}`,
    startedMs: nowMs,
    // Versions imported or received before the target existed count as existing objects. Later replicas are not
    // forwarded.
    replicasBeforeMs: before?.replicasBeforeMs ?? sinceMs,
    restartMs: nowMs < settledMs ? settledMs : null,
  });
  return [backfill, ...own.filter((scan) => scan !== before)];
}
