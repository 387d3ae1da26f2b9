/**
 * Read fan-out to the drives of one set. There are three ways to call a set, which differ in which drives they wait
 * for.
 *
 * - `ErasureSet.each` calls every drive and waits for every response. Repairs use it.
 * - `pollDrives` and `queryDrives` serve reads. A hung drive (storage/drive/wait-limits.ts) is waited for only if the
 *   others cannot respond in its place.
 * - `writeToDrives` (write-to-drives.ts) runs one step of a write. A hung drive is skipped once enough others have
 *   succeeded, and catches up later. `callDrives` does the same for fences and rollbacks. COMMIT has its own
 *   implementation, `CommitRound`, because it dominates small writes.
 */
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import type { PendingCall } from "./drive-timeouts.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { takeUntil } from "./overdue-calls.ts";
import { majorityOf, readQuorum } from "./quorum.ts";

type Take<T> = (position: number, outcome: DriveOutcome<T>) => void;

/** Calls every drive, passes the timely responses to `take`, and returns the calls that are still pending. */
export function pollDrives<T>(
  set: ErasureSet,
  call: (drive: Drive) => Promise<DriveOutcome<T>>,
  take: Take<T>,
): Promise<readonly PendingCall<DriveOutcome<T>>[]> {
  return set.readTimeout.collect(startCalls(set, set.present(), call), take);
}

function startCalls<T>(
  set: ErasureSet,
  positions: readonly number[],
  call: (drive: Drive) => Promise<DriveOutcome<T>>,
): PendingCall<DriveOutcome<T>>[] {
  return positions.map((position) => ({ position, response: call(set.drives[position] as Drive) }));
}

/**
 * How many drives a listing queries. A read quorum shows every committed key. If a version needs more shards than that,
 * a majority is queried where available, so that a lost version on exactly half of the drives is listed too.
 */
export function listersOf(set: ErasureSet): number {
  const healthy = set.byNode.filter((position) => set.readPenalty(position) === 0).length;
  return Math.max(readQuorum(set.size), Math.min(healthy, set.dataShards, majorityOf(set.size)));
}

/** The reason for a client, if `queryDrives` returns too few responses. */
export const WHY_TOO_FEW = "the other drives are offline, failing or being rebuilt";

export interface DriveQuery<T, R> {
  /** The number of usable responses that suffices. */
  readonly needed: number;
  /** True: every drive is called at once, and every timely response is used. False: only as many as needed. */
  readonly ofAll: boolean;
  readonly call: (drive: Drive) => Promise<DriveOutcome<T>>;
  /** The value of a usable response; null = the response does not count. */
  readonly extract: (outcome: DriveOutcome<T>, position: number) => R | null;
}

/**
 * A hedged read: calls as many drives as needed, and another for each that fails or hangs. Returns the usable
 * responses, which are fewer than needed if it runs out of drives. A drive under rebuild is skipped, because what it
 * lacks proves nothing.
 */
export async function queryDrives<T, R>(set: ErasureSet, query: DriveQuery<T, R>): Promise<R[]> {
  const { needed, ofAll, call } = query;
  const order = set
    .present()
    .filter((position) => !set.rebuilding.has(position))
    .sort((a, b) => set.readPenalty(a) - set.readPenalty(b));

  const found: R[] = [];
  const slow: PendingCall<DriveOutcome<T>>[] = [];
  const take: Take<T> = (position, outcome) => {
    // The drive may have been replaced since the call was made.
    const value = set.rebuilding.has(position) ? null : query.extract(outcome, position);
    if (value !== null) found.push(value);
  };

  for (let at = 0; at < order.length && found.length < needed; ) {
    const positions = order.slice(at, ofAll ? order.length : at + needed - found.length);
    at += positions.length;
    slow.push(...(await set.readTimeout.collect(startCalls(set, positions, call), take)));
  }

  const isEnough = (): boolean => found.length >= needed;
  const takeNeeded: Take<T> = (position, outcome) => {
    if (!isEnough()) take(position, outcome);
  };
  if (!isEnough()) await takeUntil(slow, takeNeeded, isEnough);
  return found;
}
