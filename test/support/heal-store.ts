/** Heals a whole store in this process, as `sherd heal` does on stopped drives. */
import { HealTally } from "#app/cli/heal-tally.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { createLog } from "#base/observe/log.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { type HealItem, healPath } from "#store/heal/heal-path.ts";

export interface HealStoreOptions {
  readonly deep: boolean;
  readonly signal?: AbortSignal;
  /** Called after each version. */
  readonly onProgress?: (tally: HealTally) => void;
}

/** Returns the counts of buckets and versions, and a line for each that has failed. */
export async function healStore(pools: Pools, { deep, signal = NEVER_ABORTED, onProgress }: HealStoreOptions) {
  const sets = pools.activeSets;
  const log = createLog({
    json: true,
    quiet: true,
    clock: (sets[0] as (typeof sets)[0]).clock,
    write: () => undefined,
  });
  const tally = new HealTally();
  const failures: string[] = [];

  const emit = (item: HealItem): Promise<void> => {
    if (tally.add(item) === "failed") failures.push(`${item.bucket}/${item.key}: ${item.detail}`);
    onProgress?.(tally);
    return Promise.resolve();
  };

  const order = { bucket: "", prefix: "", isRecursive: true, isDeep: deep, isDryRun: false, withUploads: true, sets };
  await healPath(pools, order, { signal, log, emit });
  return { ...tally.counts, failures };
}
