/** ObjectBytes: the size of all versions in the store, for a status that is asked for every few seconds. */
import { SharedResult } from "#base/core/shared-result.ts";
import type { Clock } from "#base/sys/clock.ts";
import { bucketNames, totalUsage } from "#store/erasure/list/bucket-usage.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";

/** Counting costs time for each bucket, so its result is kept longer the more there are. */
const KEPT_MS_PER_BUCKET = 10;

export class ObjectBytes {
  private readonly result: SharedResult<number | null>;
  private bucketCount = 0;

  constructor(
    private readonly pools: Pools,
    clock: Clock,
  ) {
    this.result = new SharedResult(() => clock.elapsedMs());
  }

  /**
   * Returns the cached size of all objects in bytes, or null if too few drives are online with a complete key index.
   */
  get(): Promise<number | null> {
    return this.result.get(KEPT_MS_PER_BUCKET * this.bucketCount, () => this.count());
  }

  private async count(): Promise<number | null> {
    const names = await bucketNames(this.pools);
    if (names === null) return null;

    this.bucketCount = names.length;
    const { total, isComplete } = await totalUsage(this.pools, names);
    return isComplete ? total.bytes : null;
  }
}
