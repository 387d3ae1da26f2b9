/**
 * LifecycleJob has one task for each bucket with rules. A task runs one slice of the bucket's pass, and the bucket's
 * own state holds the cursor. A pass covers all pools, because a key's versions may reside in several (ADR 0095).
 */

import { QuorumError } from "#base/core/quorum-error.ts";
import { startLifecycle } from "#domain/object/buckets.ts";
import type { TaskId, TaskJob, TaskKind, TaskPass, TaskShare } from "#store/jobs/task.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { BucketPass, type BucketPassDeps } from "./bucket-pass.ts";
import { type BucketState, loadState, nextPassMs, STATE_FOLDER, summaryOf, usesQueues } from "./bucket-state.ts";
import type { BucketsWithRules } from "./buckets-with-rules.ts";

/** Under load the throttle allows a tenth: 2,000 removals or 64,000 searched keys per second. Only searches rest. */
export const LIFECYCLE: TaskKind = {
  name: "lifecycle",
  pollMs: 10_000,
  speed: { operationsPerSecond: 20_000, bytesPerSecond: Number.MAX_SAFE_INTEGER, driveShare: DRIVE_SHARE.urgent },
  concurrency: 4,
};

export interface LifecycleJobDeps extends BucketPassDeps {
  readonly bucketsWithRules: BucketsWithRules;
}

export class LifecycleJob implements TaskJob {
  /** The states of the buckets as this node last saw them, least recently visited first. */
  readonly states = new Map<string, BucketState>();

  constructor(private readonly deps: LifecycleJobDeps) {}

  /** Returns the buckets that are due for a pass. Buckets whose rules have changed go first. The others take turns. */
  async due(share: TaskShare): Promise<TaskId[]> {
    if (!share.ownsAny()) {
      // Or a process that never gets a lease would collect the name of every bucket that changes.
      this.deps.bucketsWithRules.invalidate(null);
      return [];
    }

    const buckets = await this.deps.bucketsWithRules.current();
    for (const name of [...this.states.keys()]) {
      // A slice that is still running would save the state again.
      if (!buckets.has(name) && !share.isBusy(name)) await this.forget(name, share);
    }

    const due = new Set<string>();
    for (const [name, { revision }] of buckets) {
      if (share.owns(name) && this.hasChanged(name, revision)) due.add(name);
    }

    const nowMs = this.deps.objects.time.nowMs();
    for (const [name, state] of this.states) {
      const rules = buckets.get(name);
      if (rules !== undefined && share.owns(name) && nextPassMs(rules, state, nowMs) <= nowMs) due.add(name);
    }
    return Array.from(due, (bucket) => ({ bucket, name: "" }));
  }

  async run({ bucket: name }: TaskId, pass: TaskPass): Promise<void> {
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
    const rules = summaryOf(bucket);
    // The queues of the previous process, or of the previous holder of the lease, may be lost.
    const nextMs = isFirstVisit && usesQueues(rules, state, nowMs) ? 0 : nextPassMs(rules, state, nowMs);
    if (nextMs > nowMs) return;

    if (nextMs > 0 && state.last?.isDryRun === true) await startLifecycle(objects, bucket);
    else await BucketPass.resume(this.deps, bucket, state, pass).runSlice();
  }

  private hasChanged(name: string, revision: string): boolean {
    const { running, last } = this.states.get(name) ?? {};
    return (running ?? last)?.revision !== revision;
  }

  private async forget(name: string, share: TaskShare): Promise<void> {
    const { objects } = this.deps;
    this.states.delete(name);
    if (!share.owns(name)) return;

    try {
      const bucket = await objects.buckets.get(name);
      if (bucket === null || bucket.lifecycle.length === 0) {
        await objects.store.removeDocument(`${STATE_FOLDER}${name}.json`);
      }
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error; // a leftover state matches no later revision
    }
  }
}
