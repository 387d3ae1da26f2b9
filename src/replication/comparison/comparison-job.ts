/**
 * ComparisonJob compares the replicated buckets that hash to one erasure set with their targets, on the node that holds
 * the set's lease (ADR 0130). One entry of the job is one slice of a pass, so a large bucket delays no other.
 */
import type { Bucket } from "../../bucket/catalog.ts";
import { type Backoff, delayAfter } from "../../core/backoff.ts";
import { OperatingError } from "../../core/errors.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "../../jobs/job.ts";
import type { JobKind } from "../../jobs/runner.ts";
import type { JobStatus } from "../../jobs/status.ts";
import { RemoteClient } from "../../remote/client.ts";
import { RemoteError } from "../../remote/errors.ts";
import { queueName } from "../../storage/xl-meta/outbox-queue.ts";
import { isScanning } from "../backfill.ts";
import type { Scan } from "../backfill-state.ts";
import type { Replicator } from "../replicator.ts";
import type { TargetLink } from "../target-link.ts";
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

/** At most 20,000 equal keys per second, and a tenth of that while clients are served. */
const TARGET_COMPARISON: JobKind = {
  name: "compare-targets",
  scope: "leased",
  pollMs: 10_000,
  speed: { operationsPerSecond: 1_000, bytesPerSecond: Number.MAX_SAFE_INTEGER },
};

const SLICE_MS = 5_000;
/** After this many slices the job checks again what is due. */
const SLICES_A_ROUND = 32;
/** It begins short, because a new bucket reaches the other sites a moment after its first comparison is due. */
const RETRY: Backoff = { firstMs: 250, maxMs: 600_000 };
/** The least time between passes, and how often the job checks whether one that found differences is due again. */
const PAUSE_MS = 1_000;

/** Runs jobs in the background. */
export interface JobRegistry {
  add(
    kind: JobKind,
    jobOf: (of: { readonly set: ErasureSet }) => ComparisonJob,
  ): { readonly loops: readonly { readonly job: ComparisonJob; readonly status: JobStatus | null; wake(): void }[] };
}

/** Registers the job, and lets the status of replication report its results. */
export function addComparisons(replicator: Replicator, jobs: JobRegistry): void {
  const { objects, transport } = replicator.deps;
  const servers = new TargetServers({ transport, clock: objects.clock }, replicator.stopSignal);
  const wake = (bucket: string): void => loops.find(({ job }) => job.owns(bucket))?.wake();
  const { loops } = jobs.add(TARGET_COMPARISON, ({ set }) => new ComparisonJob(set, { replicator, servers, wake }));

  replicator.backfill.finished.listen(wake);
  replicator.status.verdicts = () => loops.flatMap(({ job, status }) => (status === null ? [] : job.verdicts()));
}

interface ComparisonDeps {
  readonly replicator: Replicator;
  readonly servers: TargetServers;
  /** Wakes the job that owns the bucket. */
  readonly wake: (bucket: string) => void;
}

/** What the job remembers of one target of one bucket. Times are elapsed ms. */
interface Visited {
  readonly comparison: Comparison;
  readonly atMs: number;
  /** Consecutive failed attempts, and the end of their backoff. */
  readonly failures: number;
  readonly notBeforeMs: number;
}

export class ComparisonJob implements Job {
  readonly concurrency = 4;
  private dueInMs = Number.POSITIVE_INFINITY;
  /** By bucket, then by ARN. */
  private readonly visited = new Map<string, Map<string, Visited>>();
  private dueLinks: readonly TargetLink[] = [];
  /** The runner's number of the last round on this node. */
  private round = 0;

  constructor(
    readonly set: ErasureSet,
    private readonly deps: ComparisonDeps,
  ) {}

  owns(bucket: string): boolean {
    const { allSets } = this.deps.replicator.deps.pools;
    return allSets[Bun.hash.crc32(bucket) % allSets.length] === this.set;
  }

  verdicts(): TargetVerdict[] {
    const nowMs = this.set.clock.nowMs();
    return [...this.visited].flatMap(([bucket, targets]) =>
      Array.from(targets, ([arn, { comparison }]) => ({ bucket, arn, ...verdictOf(comparison, nowMs) })),
    );
  }

  async due(status: JobStatus): Promise<string | null> {
    const { replicator, servers } = this.deps;
    // Another node has held the lease, and may have newer results.
    if (status.round !== this.round) this.visited.clear();
    await this.forgetRemoved();

    const links = replicator.links.known(null).filter(({ bucket }) => this.owns(bucket));
    const compared = links.filter((link) => this.visitOf(link)?.comparison.last != null).map(({ target }) => target);
    await servers.probe(compared);

    const due = links.filter((link) => this.isDue(link));
    const soonestMs = due.reduce((least, link) => Math.min(least, this.waitMs(link)), Number.POSITIVE_INFINITY);
    const isRepeating = links.some((link) => (this.visitOf(link)?.comparison.repeats ?? 0) > 0);
    this.dueInMs = Math.max(RETRY.firstMs, isRepeating ? Math.min(PAUSE_MS, soonestMs) : soonestMs);

    const lastVisitMs = (link: TargetLink): number => this.visitOf(link)?.atMs ?? -1;
    const ready = due.filter((link) => this.waitMs(link) === 0).sort((a, b) => lastVisitMs(a) - lastVisitMs(b));
    this.dueLinks = ready.slice(0, SLICES_A_ROUND);
    if (ready[0] === undefined) return null;
    this.deps.wake(ready[0].bucket);
    return "slices";
  }

  takeDelayMs(): number {
    return this.dueInMs;
  }

  begin({ status }: Pass): void {
    this.round = status.round;
  }

  entries(): Entry[] {
    return this.dueLinks.map(({ bucket, target }) => ({ key: { bucket, path: target.arn }, isObject: false }));
  }

  async visit({ key: { bucket: name, path: arn } }: Entry, pass: Pass): Promise<void> {
    const { links, deps } = this.deps.replicator;
    const link = links.known(name).find(({ target }) => target.arn === arn);
    if (link === undefined || this.waitMs(link) > 0) return;

    // Counted as a failure until it has succeeded, so that no error can make the job spin.
    const before = this.visitOf(link);
    const failures = (before?.failures ?? 0) + 1;
    this.remember(link, before?.comparison ?? comparisonWith(link.target, []), failures);
    const bucket = await deps.objects.buckets.get(name);
    if (bucket === null) return;

    const stored = comparisonWith(link.target, await readComparisons(deps.objects.store, bucket));
    const comparison = structuredClone(stored);
    comparison.problem = await this.attemptSlice(bucket, link, comparison, pass);

    const arns = links.known(name).map(({ target }) => target.arn);
    if (!Bun.deepEquals(comparison, stored)) await saveComparison(deps.objects.store, bucket, comparison, arns);
    this.remember(link, comparison, comparison.problem === "" ? 0 : failures);
  }

  /** Advances `comparison` if a pass is due. Returns why that failed, or "". */
  private async attemptSlice(bucket: Bucket, link: TargetLink, comparison: Comparison, pass: Pass): Promise<string> {
    const { clock } = this.set;
    const scans = this.finishedScans(link);
    if (scans === null || !this.isPassDue(link, comparison, scans)) return "";
    if (link.target.kind === "s3") return "the target is not sherd";

    const beganMs = clock.elapsedMs();
    try {
      await this.runSlice(bucket, link.target, comparison, scans, pass);
      return "";
    } catch (error) {
      if (!(error instanceof OperatingError)) throw error;
      if (error instanceof RemoteError && (error.code === "Unreachable" || error.code === "Timeout"))
        this.deps.servers.unreachable(link.target, clock.elapsedMs() - beganMs);
      return error.message;
    }
  }

  private async runSlice(
    bucket: Bucket,
    target: RemoteTarget,
    comparison: Comparison,
    scans: FinishedScans,
    run: Pass,
  ): Promise<void> {
    const { replicator } = this.deps;
    const { objects, transport } = replicator.deps;
    const { clock } = objects;
    const comparer = new RangeComparer({
      objects,
      book: replicator.book,
      bucket,
      target,
      client: new RemoteClient(target.endpoint, { transport, clock }),
      backfill: scans.backfill,
      signal: run.signal,
      pace: (operations) => run.pace(operations),
    });

    const { revision } = scans;
    if (comparison.running?.revision !== revision) {
      const startedMs = clock.nowMs();
      comparison.running = newPass({ revision, startedMs, targetStartedMs: await comparer.targetTimeMs() });
    }

    const pass = comparison.running;
    for (const endMs = clock.elapsedMs() + SLICE_MS; clock.elapsedMs() < endMs; ) {
      const { next, versions, expired, differences } = await comparer.compareAfter(pass.after);
      pass.versions += versions;
      pass.expired += expired;
      for (const difference of differences) addDifference(pass, difference);
      if (differences.some(({ kind }) => kind === "queued"))
        replicator.queued(queueName({ bucket: bucket.name, state: "pending", arn: target.arn }));

      if (next === null) return this.endPass(bucket, comparison, pass);
      pass.after = next;
    }
  }

  private endPass(bucket: Bucket, comparison: Comparison, pass: ComparisonPass): void {
    const isEqual = differencesIn(pass) === 0;
    const isNews = !isEqual && differencesIn(pass) !== differencesIn(comparison.last);
    comparison.last = { ...pass, after: "", endedMs: this.set.clock.nowMs() };
    comparison.running = null;
    comparison.repeats = isEqual ? 0 : comparison.repeats + 1;

    const fields = { bucket: bucket.name, target: comparison.arn, ...pass.found };
    if (isNews) this.deps.replicator.deps.log.warn("replication target differs", fields);
  }

  private isDue(link: TargetLink): boolean {
    const visited = this.visitOf(link);
    if (visited === undefined || visited.failures > 0) return true;
    const scans = this.finishedScans(link);
    return scans !== null && this.isPassDue(link, visited.comparison, scans);
  }

  private isPassDue({ target }: TargetLink, comparison: Comparison, { revision }: FinishedScans): boolean {
    const { replicator, servers } = this.deps;
    const nowMs = this.set.clock.nowMs();
    const startedMs = nowMs - replicator.status.uptimeMs;
    return isPassDue(comparison, { revision, nowMs, startedMs, targetStartedMs: servers.startedMs(target) });
  }

  private waitMs(link: TargetLink): number {
    const backoffMs = (this.visitOf(link)?.notBeforeMs ?? 0) - this.set.clock.elapsedMs();
    return Math.max(0, backoffMs, this.deps.servers.pauseMs(link.target));
  }

  /** Null while a backfill or resync still queues versions, which a comparison would find missing. */
  private finishedScans({ bucket, target }: TargetLink): FinishedScans | null {
    const scans = this.deps.replicator.backfill.knownScans(bucket).filter(({ arn }) => arn === target.arn);
    const backfill = scans.find(({ kind }) => kind === "backfill");
    if (backfill === undefined || scans.some(isScanning)) return null;

    // With the time, because the scans of a site have the same id in a bucket that was removed and made again.
    const names = scans.map(({ id, startedMs }) => `${id}@${startedMs}`);
    return { backfill, revision: [placeOf(target), ...names].join() };
  }

  private visitOf({ bucket, target }: TargetLink): Visited | undefined {
    return this.visited.get(bucket)?.get(target.arn);
  }

  private remember({ bucket, target }: TargetLink, comparison: Comparison, failures: number): void {
    const atMs = this.set.clock.elapsedMs();
    // Passes are apart even without failures, because nodes with different clocks can make one due again at once.
    const pauseMs = comparison.running === null && comparison.last !== null ? PAUSE_MS : 0;
    const backoffMs = failures === 0 ? pauseMs : delayAfter(RETRY, failures);
    const targets = this.visited.get(bucket) ?? new Map<string, Visited>();
    targets.set(target.arn, { comparison, atMs, failures, notBeforeMs: atMs + backoffMs });
    this.visited.set(bucket, targets);
  }

  private async forgetRemoved(): Promise<void> {
    const { links, deps } = this.deps.replicator;
    for (const [bucket, targets] of this.visited) {
      const arns = this.owns(bucket) ? links.known(bucket).map(({ target }) => target.arn) : [];
      for (const arn of targets.keys()) if (!arns.includes(arn)) targets.delete(arn);
      if (targets.size > 0) continue;

      this.visited.delete(bucket);
      if (links.known(bucket).length === 0) await removeComparisons(deps.objects.store, bucket);
    }
  }
}

interface FinishedScans {
  readonly backfill: Scan;
  /** Changes with the bucket, its rules, the target's address, and each resync. */
  readonly revision: string;
}
