/**
 * Finds bucket directories. Every bucket has one on every set, so any set with a read quorum suffices and a lost set
 * hides no bucket. Callers pass the sets of the first pool: a pool added later gets the directories only gradually.
 */

import { QuorumError } from "#base/core/quorum-error.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { queryDrives, WHY_TOO_FEW } from "../set/query-drives.ts";
import { isOnline, readQuorum } from "../set/quorum.ts";

/** The buckets, sorted by name. Throws QuorumError if no set has a read quorum. */
export async function listBucketDirectories(sets: readonly ErasureSet[]): Promise<readonly { name: string }[]> {
  const { responses, needed } = await queryOneSet(sets, (drive) => drive.listBuckets());

  const votes = new Map<string, number>();
  for (const buckets of responses) {
    for (const { name } of buckets) votes.set(name, (votes.get(name) ?? 0) + 1);
  }

  const names = [...votes.keys()].filter((name) => (votes.get(name) as number) >= needed);
  return names.sort().map((name) => ({ name }));
}

/**
 * The earliest modification time of a bucket's directories, in ns since 1970; null = there is no such bucket. Throws
 * QuorumError if no set has a read quorum.
 */
export async function bucketDirectoryTime(sets: readonly ErasureSet[], bucket: string): Promise<bigint | null> {
  const { responses, needed } = await queryOneSet(sets, (drive) => drive.statBucket(bucket));
  const times = responses.filter((time) => time !== null);
  return times.length < needed ? null : (times.sort((a, b) => Number(a - b))[0] ?? null);
}

/** Queries the healthiest set, falling back to the next while fewer than half of a set's drives respond. */
async function queryOneSet<T>(
  sets: readonly ErasureSet[],
  call: (drive: Drive) => Promise<DriveOutcome<T>>,
): Promise<{ readonly responses: readonly T[]; readonly needed: number }> {
  const needed = readQuorum((sets[0] as ErasureSet).size);
  const healthiestFirst = sets.toSorted((a, b) => usableDrives(b) - usableDrives(a));

  let most = 0;
  for (const set of healthiestFirst) {
    const responses = await queryDrives(set, { needed, ofAll: true, call, extract: (one) => (one.ok ? one : null) });
    if (responses.length >= needed) return { responses: responses.map(({ value }) => value), needed };
    most = Math.max(most, responses.length);
  }

  const explanation = `${most} of ${needed} needed drives list the buckets: ${WHY_TOO_FEW}`;
  throw new QuorumError("ReadQuorum", explanation, { responses: most, needed });
}

/** A trusted drive does not count, because the drive lacks the buckets until its rebuild has created them. */
function usableDrives({ drives, rebuilding, trusted }: ErasureSet): number {
  return drives.filter((drive, i) => isOnline(drive) && !rebuilding.has(i) && !trusted.has(i)).length;
}
