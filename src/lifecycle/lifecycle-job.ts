/**
 * LifecycleJob runs the lifecycle passes of the buckets that hash to one erasure set, on the node that holds the set's
 * lease. A pass covers all pools, because a key's versions may reside in several. One entry of the job is one slice of
 * a bucket's pass, and the bucket's own state holds the cursor (ADR 0095).
 */
import type { Bucket } from "../bucket/catalog.ts";
import { QuorumError } from "../core/quorum-error.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "../jobs/job.ts";
import type { JobKind } from "../jobs/runner.ts";
import type { JobStatus } from "../jobs/status.ts";
import { startLifecycle } from "../object/buckets.ts";
import { BucketPass, type BucketPassDeps } from "./bucket-pass.ts";
import { type BucketState, loadState, nextPassMs, revisionOf, STATE_FOLDER, usesQueues } from "./bucket-state.ts";
import type { BucketsWithRules } from "./buckets-with-rules.ts";

/** Under load the throttle allows a tenth: 2,000 removals or 64,000 searched keys per second. */
export const LIFECYCLE: JobKind = {
  name: "lifecycle",
  scope: "leased",
  pollMs: 10_000,
  speed: { operationsPerSecond: 20_000, bytesPerSecond: Number.MAX_SAFE_INTEGER },
};

/** After this many slices the job checks for changed rules again. */
const SLICES_A_ROUND = 16;

export interface LifecycleJobDeps extends BucketPassDeps {
  readonly bucketsWithRules: BucketsWithRules;
  /** The set whose lease holder runs the passes of a bucket. */
  readonly setOf: (bucket: string) => ErasureSet | undefined;
  readonly wake: (set: ErasureSet) => void;
}

export class LifecycleJob implements Job {
  readonly concurrency = 4;
  /** The states of this set's buckets as this node last saw them, least recently visited first. */
  readonly states = new Map<string, BucketState>();
  private dueBuckets: readonly string[] = [];

  constructor(
    readonly set: ErasureSet,
    private readonly deps: LifecycleJobDeps,
  ) {}

  async due(status: JobStatus): Promise<string | null> {
    const { bucketsWithRules, setOf, objects } = this.deps;
    const own = new Map([...(await bucketsWithRules.current())].filter(([name]) => setOf(name) === this.set));
    for (const name of [...this.states.keys()]) if (!own.has(name)) await this.forget(name);
    const nowMs = objects.time.nowMs();
    const backingOff = new Set(status.failed.map(({ bucket }) => bucket));
    const isChanged = (name: string): boolean => {
      const { running, last } = this.states.get(name) ?? {};
      return (running ?? last)?.revision !== revisionOf(own.get(name) as Bucket);
    };
    const scheduled = [...this.states].filter(
      ([name, state]) => nextPassMs(own.get(name) as Bucket, state, nowMs) <= nowMs,
    );
    const due = new Set([...[...own.keys()].filter(isChanged), ...scheduled.map(([name]) => name)]);
    this.dueBuckets = [...due.difference(backingOff)].slice(0, SLICES_A_ROUND);
    // Failures that did not fit into the backoff list wait for the next poll.
    if (this.dueBuckets.length > 0 && status.dropped === 0) this.deps.wake(this.set);
    return this.dueBuckets.length === 0 ? null : "slices";
  }

  entries(): Entry[] {
    return this.dueBuckets.map((bucket) => ({ key: { bucket, path: "" }, isObject: false }));
  }

  async visit({ key: { bucket: name } }: Entry, pass: Pass): Promise<void> {
    const { objects, bucketsWithRules } = this.deps;
    const bucket = await objects.buckets.get(name);
    bucketsWithRules.invalidate(name);
    if (bucket === null || !bucket.lifecycle.some(({ isEnabled }) => isEnabled)) return;
    // Another node may have held the lease since the last visit.
    const state = await loadState(objects.store, name);
    const isFirstVisit = !this.states.has(name);
    this.states.delete(name);
    this.states.set(name, state);
    const nowMs = objects.time.nowMs();
    // The queues of the previous process, or of the previous holder of the lease, may be lost.
    const nextMs = isFirstVisit && usesQueues(bucket, state, nowMs) ? 0 : nextPassMs(bucket, state, nowMs);
    if (nextMs > nowMs) return;
    if (nextMs > 0 && state.last?.isDryRun === true) await startLifecycle(objects, bucket);
    else await new BucketPass(this.deps, bucket, state, pass).runSlice();
  }

  private async forget(name: string): Promise<void> {
    const { objects, setOf } = this.deps;
    this.states.delete(name);
    if (setOf(name) !== this.set) return;
    try {
      const bucket = await objects.buckets.get(name);
      if (bucket === null || bucket.lifecycle.length === 0)
        await objects.store.removeDocument(`${STATE_FOLDER}${name}.json`);
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error; // a leftover state matches no later revision
    }
  }
}
