/**
 * Reads that ask the drives of one set: pollDrives and queryDrives. There are three ways to ask a set; they differ in
 * which drives are waited for.
 *
 * - `ErasureSet.each` asks every drive and waits for every answer. Repairs use it.
 * - `pollDrives` and `queryDrives` serve reads. A drive that hangs (storage/drive/wait-limits.ts) is waited for only
 *   where the others cannot answer in its place.
 * - `writeToDrives` (write-to-drives.ts) takes one step of a write. A drive that hangs is left out once enough others
 *   have taken the step, and is given later what it misses. `callDrives` does the same for fences and rollbacks. COMMIT
 *   has a form of its own, `CommitRound`, because small writes consist of little else.
 */
import type { Drive, DriveOutcome } from "../../storage/drive/drive.ts";
import type { PendingAnswer } from "./drive-timeouts.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { deleteQuorum, readQuorum } from "./quorum.ts";

type Take<T> = (position: number, outcome: DriveOutcome<T>) => void;

/** Asks every drive, hands over the answers that come in time, and returns the questions that are still open. */
export function pollDrives<T>(
  set: ErasureSet,
  ask: (drive: Drive) => Promise<DriveOutcome<T>>,
  take: Take<T>,
): Promise<readonly PendingAnswer<DriveOutcome<T>>[]> {
  return set.readTimeout.hear(asked(set, set.present(), ask), take);
}

function asked<T>(
  set: ErasureSet,
  positions: readonly number[],
  ask: (drive: Drive) => Promise<DriveOutcome<T>>,
): PendingAnswer<DriveOutcome<T>>[] {
  return positions.map((position) => ({ position, answer: ask(set.drives[position] as Drive) }));
}

/**
 * How many drives a listing asks. A read quorum shows every committed key. If a version needs more shards than that, a
 * majority is asked where it is at hand, so that a lost version on exactly half of the drives is listed too.
 */
export function listersOf(set: ErasureSet): number {
  const healthy = set.byNode.filter((position) => set.hindrance(position) === 0).length;
  return Math.max(readQuorum(set.size), Math.min(healthy, set.dataShards, deleteQuorum(set.size)));
}

export interface DriveQuery<T, R> {
  /** The number of good answers that are enough. */
  readonly needed: number;
  /** True: every drive is asked at once, and each answer that comes in time is taken. False: only as many as needed. */
  readonly ofAll: boolean;
  readonly ask: (drive: Drive) => Promise<DriveOutcome<T>>;
  /** The value of a good answer; null = the answer does not count. */
  readonly told: (outcome: DriveOutcome<T>) => R | null;
}

/**
 * Asks as many drives as are needed, and another for each that fails or hangs. Returns the good answers: fewer than
 * needed when no drive is left to ask. A drive that is being rebuilt is not asked, because what it lacks proves
 * nothing.
 */
export async function queryDrives<T, R>(set: ErasureSet, query: DriveQuery<T, R>): Promise<R[]> {
  const { needed, ofAll, ask } = query;
  const order = set
    .present()
    .filter((position) => !set.rebuilding.has(position))
    .sort((a, b) => set.hindrance(a) - set.hindrance(b));
  const found: R[] = [];
  const slow: PendingAnswer<DriveOutcome<T>>[] = [];
  const take: Take<T> = (position, outcome) => {
    // The position may have got an empty drive since it was asked.
    const told = set.rebuilding.has(position) ? null : query.told(outcome);
    if (told !== null) found.push(told);
  };
  for (let at = 0; at < order.length && found.length < needed; ) {
    const positions = order.slice(at, ofAll ? order.length : at + needed - found.length);
    at += positions.length;
    slow.push(...(await set.readTimeout.hear(asked(set, positions, ask), take)));
  }
  for (const { position, answer } of slow) {
    if (found.length >= needed) break;
    take(position, await answer);
  }
  return found;
}
