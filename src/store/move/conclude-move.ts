/**
 * concludeMove ends the drain or the rebalance of a pool when the movers of all its sets have nothing left to do. Their
 * status records only indicate when to try. Only the emptiness check (prove-empty.ts) establishes that a pool is
 * drained.
 */
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import { entryOf, type Layout } from "#store/erasure/layout/layout.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import type { LayoutStore } from "#store/erasure/membership/layout-store.ts";
import { finishDrain, finishRebalanceSource, sealPool } from "#store/erasure/move/layout-changes.ts";
import { sealAndProve } from "#store/erasure/move/prove-empty.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { countQuarantine, firstQuarantined } from "#store/erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { JobStatus } from "#store/jobs/status.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { loadMoverStatus, recordIn } from "./move-record.ts";

export interface ConcludeDeps {
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  readonly log: Log;
}

/** Why a pool that seems empty is not drained; "" = no reason is known. */
export interface Conclusion {
  readonly obstacle: string;
  readonly needsOperator?: boolean;
}

const NO_OBSTACLE: Conclusion = { obstacle: "" };
const NAMED_MAX = 5;

/**
 * Tries to conclude the move out of a pool, and reports a missing quorum as an obstacle. `first` is the status of the
 * pool's first set.
 */
export async function concludeMove(pool: Pool, first: JobStatus, deps: ConcludeDeps): Promise<Conclusion> {
  try {
    return await conclude(pool, first, deps);
  } catch (error) {
    if (error instanceof QuorumError) return { obstacle: messageOf(error) };
    throw error;
  }
}

async function conclude(pool: Pool, first: JobStatus, { pools, layoutStore, log }: ConcludeDeps): Promise<Conclusion> {
  const { id } = first;
  const { clock, poolIndex } = pool.sets[0] as ErasureSet;
  const isRebalanceSource = pools.layout.stateOf(pool) === "giving";
  const isDone = (status: JobStatus): boolean =>
    status.id === id &&
    status.endedMs !== null &&
    (isRebalanceSource || status.found + status.failed.length + status.dropped === 0);
  if (!isDone(first)) return NO_OBSTACLE;

  const statuses = [first, ...(await Promise.all(pool.sets.slice(1).map(loadMoverStatus)))];
  if (!statuses.every(isDone)) return NO_OBSTACLE;

  const moved = { versions: 0, bytes: 0 };
  for (const { versions, bytes } of statuses.map((status) => recordIn(status, id))) {
    moved.versions += versions;
    moved.bytes += bytes;
  }

  if (isRebalanceSource) {
    const after = await layoutStore.change((layout) => finishRebalanceSource(layout, pool.id, id, clock.nowMs()));
    log.info("a pool has reached its rebalance target", { pool: poolIndex + 1, ...moved });
    if (after.rebalance?.givers.every(({ endedMs }) => endedMs !== null) === true) log.info("rebalance finished");
    return NO_OBSTACLE;
  }

  // Before the seal, so that the operator can still cancel the drain and restore them.
  const quarantined = await quarantineOf(pool, pools, recordIn(first, id).obstacle);
  if (quarantined !== null) return quarantined;

  // The layout comes first: once a drive is sealed, the drain can no longer be canceled.
  await layoutStore.change((layout) => sealPool(layout, pool.id, id, clock.nowMs()));
  if (pools.layout.stateOf(pool) !== "sealed") return NO_OBSTACLE;

  for (const set of pool.sets) {
    const found = await sealAndProve(set);
    if (found !== null) return { obstacle: `drives of set ${set.setIndex + 1} still have ${JSON.stringify(found)}` };
  }

  const quarantinedSince = await quarantineOf(pool, pools, recordIn(first, id).obstacle);
  if (quarantinedSince !== null) return quarantinedSince;

  const after = await layoutStore.change((layout) => finishDrain(layout, pool.id, moved, clock.nowMs()));
  log.info("a pool is drained", { pool: poolIndex + 1, argument: pool.argument, ...moved });
  if (endsResize(after, pool)) log.info("resize finished");
  return NO_OBSTACLE;
}

function endsResize(layout: Layout, pool: Pool): boolean {
  const sources = layout.resize?.from ?? [];
  return sources.includes(pool.id) && sources.every((id) => entryOf(layout, { id })?.state === "drained");
}

/**
 * Reports a pool's quarantine as an obstacle to ending its drain. Versions in quarantine have too few shards to be
 * read, so they cannot move. They would be erased with the pool's drives, and only the operator may decide that. Null:
 * there are none, or the operator has decided.
 */
async function quarantineOf(pool: Pool, { layout }: Pools, reported: string): Promise<Conclusion | null> {
  if (entryOf(layout.current, pool)?.drain?.leavesQuarantine === true) return null;

  const counts = await Promise.all(pool.sets.map(countQuarantine));
  const count = counts.reduce((sum, one) => sum + one, 0);
  const set = pool.sets[counts.findIndex((one) => one > 0)];
  if (set === undefined) return null;

  const cause = `${count} version${count === 1 ? " is" : "s are"} in quarantine and cannot move`;
  // This is polled, and the names cost reads.
  if (reported.startsWith(cause)) return { obstacle: reported, needsOperator: true };

  const remedy = "Restore or drop them with `sherd quarantine`, or repeat `sherd pool drain` with --leave-quarantine";
  return { obstacle: `${cause}, such as ${await quarantinedKeys(set)}. ${remedy}`, needsOperator: true };
}

/**
 * Names the first keys in a set's quarantine, for a message. Names are quoted, because a key may have control
 * characters.
 */
async function quarantinedKeys(set: ErasureSet): Promise<string> {
  const versions = (await firstQuarantined(set, NAMED_MAX)).flat().map(({ version }) => version);
  const names = new Set(versions.map(({ bucket, path }) => JSON.stringify(`${bucket}/${decodeKey(path)}`)));
  return [...names].sort().join(", ");
}
