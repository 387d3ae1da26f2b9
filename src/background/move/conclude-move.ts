/**
 * concludeMove ends the drain or the rebalance of a pool when the movers of all its sets have nothing left to do. Their
 * status records only indicate when to try. Only the emptiness check (prove-empty.ts) establishes that a pool is
 * drained.
 */
import { messageOf } from "../../core/message-of.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { finishDrain, finishRebalanceSource, sealPool } from "../../erasure/move/layout-changes.ts";
import { sealAndProve } from "../../erasure/move/prove-empty.ts";
import type { LayoutStore } from "../../erasure/pools/layout-store.ts";
import type { Pool } from "../../erasure/pools/pool-layout.ts";
import type { Pools } from "../../erasure/pools/pools.ts";
import type { ErasureSet } from "../../erasure/set/erasure-set.ts";
import type { JobStatus } from "../../jobs/status.ts";
import type { Log } from "../../observe/log.ts";
import { loadMoverStatus, recordIn } from "./move-record.ts";

export interface ConcludeDeps {
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  readonly log: Log;
}

/** `first`: the status of the pool's first set. Returns why a pool that seems empty is not drained, or "". */
export async function concludeMove(pool: Pool, first: JobStatus, deps: ConcludeDeps): Promise<string> {
  try {
    return await conclude(pool, first, deps);
  } catch (error) {
    if (error instanceof QuorumError) return messageOf(error);
    throw error;
  }
}

async function conclude(pool: Pool, first: JobStatus, { pools, layoutStore, log }: ConcludeDeps): Promise<string> {
  const { id } = first;
  const { clock, poolIndex } = pool.sets[0] as ErasureSet;
  const isRebalanceSource = pools.layout.stateOf(pool) === "giving";
  const isDone = (status: JobStatus): boolean =>
    status.id === id &&
    status.endedMs !== null &&
    (isRebalanceSource || status.found + status.failed.length + status.dropped === 0);
  if (!isDone(first)) return "";
  const statuses = [first, ...(await Promise.all(pool.sets.slice(1).map(loadMoverStatus)))];
  if (!statuses.every(isDone)) return "";
  const moved = { versions: 0, bytes: 0 };
  for (const { versions, bytes } of statuses.map((status) => recordIn(status, id))) {
    moved.versions += versions;
    moved.bytes += bytes;
  }
  if (isRebalanceSource) {
    await layoutStore.change((layout) => finishRebalanceSource(layout, pool.id, id, clock.nowMs()));
    log.info("a pool has reached its rebalance target", { pool: poolIndex, ...moved });
    return "";
  }
  // The layout comes first: once a drive is sealed, the drain can no longer be canceled.
  await layoutStore.change((layout) => sealPool(layout, pool.id, id, clock.nowMs()));
  if (pools.layout.stateOf(pool) !== "sealed") return "";
  for (const set of pool.sets) {
    const found = await sealAndProve(set);
    if (found !== null) return `drives of set ${set.setIndex + 1} still have ${found}`;
  }
  await layoutStore.change((layout) => finishDrain(layout, pool.id, moved, clock.nowMs()));
  log.info("a pool is drained", { pool: poolIndex, argument: pool.argument, ...moved });
  return "";
}
