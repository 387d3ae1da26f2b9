/**
 * Reads from pool.bin which pools are drained, and updates the file when the pools of the command line are not those
 * that it names.
 */
import { QuorumError } from "../../core/quorum-error.ts";
import type { Log } from "../../observe/log.ts";
import { decodePoolMeta, encodePoolMeta, POOL_META_PATH, type PoolStatus, reconcilePools } from "./pool-meta.ts";
import type { Pools } from "./pools.ts";

export interface KnownPools {
  readonly pools: readonly PoolStatus[];
  /** True if every pool that was asked has the file. */
  readonly isEverywhere: boolean;
}

/**
 * Reads pool.bin. `each`: the formatted pools, one by one. `isAlone`: the command line names a single pool. Throws
 * QuorumError if it names several, a pool cannot read the file, and no other pool has it.
 */
export async function knownPools(
  each: readonly Pools[],
  { isAlone, log }: { readonly isAlone: boolean; readonly log: Log },
): Promise<KnownPools> {
  const found: (Uint8Array | null)[] = [];
  let failure: QuorumError | null = null;
  for (const pool of each)
    try {
      found.push(await pool.readDocument(POOL_META_PATH));
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      failure = error;
    }
  if (failure !== null) {
    // A single pool cannot be drained. Of several, each has a copy, so a lost set of one need not stop the start.
    if (!isAlone && found.every((one) => one === null)) throw failure;
    log.warn("pool.bin cannot be read", { message: failure.message });
  }
  const bytes = found.find((one) => one !== null) ?? null;
  return { pools: bytes === null ? [] : decodePoolMeta(bytes), isEverywhere: !found.includes(null) };
}

/**
 * Returns the indices of the drained pools. `names`: the pools' arguments, in order. Writes a changed pool.bin to each
 * pool.
 */
export async function suspendedPools(
  known: KnownPools,
  each: readonly Pools[],
  names: readonly string[],
  nowNs: bigint,
): Promise<ReadonlySet<number>> {
  const now = reconcilePools(known.pools, names, nowNs);
  const pools = now ?? known.pools;
  if ((now !== null || !known.isEverywhere) && (names.length > 1 || known.pools.length > 0))
    for (const pool of each) await pool.writeDocument(POOL_META_PATH, encodePoolMeta(pools));
  return new Set(pools.flatMap((pool, i) => (pool.decommission === null ? [] : [i])));
}
