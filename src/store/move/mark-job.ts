/**
 * MarkJob sets the pool mark on the keys of a set that have none yet: those that MinIO wrote, that predate the second
 * pool, or that were moved here. The mark proves that no other pool holds the key, so requests skip the other pools
 * (docs/internals/special-cases.md §9).
 */

import type { Log } from "#base/observe/log.ts";
import { isMoving } from "#store/erasure/layout/layout.ts";
import { markKey } from "#store/erasure/pools/mark-key.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { waitForIndexes } from "#store/jobs/walk-keys.ts";
import { isPoolLocal, isUploadKey, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { MarkingFacts } from "./metrics.ts";

/** A key loses its mark when the marked version is deleted, and gets it back with the next version or pass. */
const REPEAT_MS = 7 * 24 * 60 * 60_000;

export const MARKING: JobKind = {
  name: "mark",
  scope: "leased",
  pollMs: 60_000,
  speed: { operationsPerSecond: 4_000, bytesPerSecond: Number.POSITIVE_INFINITY, driveShare: DRIVE_SHARE.routine },
};

export class MarkJob implements Job {
  /** Commits that run together share their fsyncs. */
  readonly concurrency = 8;
  readonly visitWeight = 1 / this.concurrency;

  constructor(
    readonly set: ErasureSet,
    private readonly deps: { readonly pools: Pools; readonly log: Log },
  ) {}

  /**
   * Returns the id of the pass that should run now, or null. A new pass begins with each era, and whenever a drain or a
   * rebalance has begun or ended.
   */
  due({ id, endedMs, startedMs }: JobStatus): string | null {
    if (!this.isWanted) return null;

    const { passId } = this;
    const isDone = id === passId && endedMs !== null;
    return isDone && !hasPassed(REPEAT_MS, startedMs, this.set.clock.nowMs()) ? null : passId;
  }

  /**
   * Returns the progress of the marking, or null if the set's keys are not to be marked. While a mover runs, unmarked
   * keys keep arriving.
   */
  factsOf({ id, endedMs, keys, found, failed, dropped }: JobStatus): MarkingFacts | null {
    const { activeSets, layout } = this.deps.pools;
    if (!this.isWanted || !activeSets.includes(this.set)) return null;

    const isStable = !layout.current.pools.some(({ state }) => isMoving(state));
    const isDone = isStable && id === this.passId && endedMs !== null && failed.length + dropped === 0;
    return { pool: this.set.poolIndex, set: this.set.setIndex, keys, spreadKeys: found, isDone };
  }

  private get passId(): string {
    const { markEra, layout } = this.deps.pools;
    const moves = layout.current.pools.flatMap(({ state, drain }) => (drain === null ? [] : [`${drain.id} ${state}`]));
    const givers = layout.current.rebalance?.givers.map(({ endedMs: ms }) => ms);

    const causes = JSON.stringify([markEra, moves, givers, layout.current.rebalance?.stoppedMs]);
    return Bun.hash.xxHash64(causes).toString(16);
  }

  /** Whether the set's keys should be marked. In a rebalance source, the mover would have to remove each mark again. */
  private get isWanted(): boolean {
    const { pools } = this.deps;
    return pools.hasSeveralPools && pools.markEra !== null && !isMoving(pools.stateOf(this.set));
  }

  begin({ signal }: Pass): Promise<void> {
    return waitForIndexes(this.set, signal, "most");
  }

  async visit({ key }: Entry, pass: Pass): Promise<void> {
    if (isUploadKey(key) || isPoolLocal(key) || !this.isWanted) return;

    // MinIO keeps caches below `buckets/` under the same name in every pool. They do not shadow each other.
    const dropsShadowed =
      key.bucket !== SYSTEM_BUCKET || key.path.startsWith("config/") || key.path.endsWith("/.metadata.bin");

    const marking = await markKey(this.deps.pools, key, dropsShadowed);
    if (marking === "spread" && dropsShadowed) pass.status.found++;
    if (marking === "marked") await pass.pace(2);
  }

  end({ status: { keys, found } }: Pass): void {
    if (this.isWanted) this.deps.log.info("keys marked", { ...this.set.logFields, keys, inSeveralPools: found });
  }
}
