/** The progress of a set's mover, stored in its job status so that every node can read it. Times are ms since 1970. */
import { z } from "zod";
import { entryOf, type Layout, type PoolName } from "#store/erasure/layout/layout.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { type JobStatus, loadStatus, noteOf } from "#store/jobs/status.ts";

export const MOVER = "mover";

const count = z.number().default(0);
const MOVE_RECORD = z.object({
  /** The id of the drain or the rebalance. */
  id: z.string(),
  /** Copied so far. A crash loses the last few seconds of the count. */
  versions: count,
  bytes: count,
  /** The rates of the last seconds, and when they were measured. */
  versionsPerSecond: count,
  bytesPerSecond: count,
  measuredMs: count,
  /** True once the first pass of a drain has ended. That pass takes the keys from the key indexes. */
  hasListed: z.boolean().default(false),
  /** Passes in a row that moved nothing, and when the first of them ended. */
  idlePasses: count,
  idleSinceMs: count,
  /** The open uploads that the last pass found, and the keys of some of them. */
  uploads: count,
  uploadKeys: z.array(z.string()).default(() => []),
  /** When any of these uploads last began or got a part; 0 = not known. */
  uploadActiveMs: count,
  /** Why a pool without keys is not drained yet; "" = no reason is known. */
  obstacle: z.string().default(""),
  /** Why the mover waits for room, and since when; null = it does not. */
  pause: z.object({ reason: z.string(), sinceMs: z.number() }).nullable().default(null),
  /** The obstacle does not go away by itself. */
  needsOperator: z.boolean().default(false),
});
export type MoveRecord = z.infer<typeof MOVE_RECORD>;

/** The record of this move in a status, or a new one. */
export function recordIn(status: JobStatus, id: string): MoveRecord {
  const record = MOVE_RECORD.safeParse(status.own).data;
  return record?.id === id ? record : MOVE_RECORD.parse({ id });
}

/** The id of the drain or rebalance that takes keys out of the pool now; null = there is none. */
export function moveIdOf(layout: Layout, pool: PoolName): string | null {
  const entry = entryOf(layout, pool);
  if (entry?.state === "giving") return layout.rebalance?.id ?? null;
  if (entry?.state === "draining" || entry?.state === "sealed") return entry.drain?.id ?? null;
  return null;
}

/** The status that the mover of the set has saved last. Throws QuorumError. */
export function loadMoverStatus(set: ErasureSet): Promise<JobStatus> {
  return loadStatus(set, noteOf(MOVER));
}
