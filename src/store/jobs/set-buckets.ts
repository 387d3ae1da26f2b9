/** The buckets of one erasure set, so that work on a set does not depend on any other set. */

import { compareKeys } from "#base/core/key-order.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { queryDrives } from "#store/erasure/set/query-drives.ts";
import { readQuorum } from "#store/erasure/set/quorum.ts";

export interface SetBucket {
  readonly name: string;
  /** False: it exists only if drives that are offline or being rebuilt had it too. */
  readonly isCertain: boolean;
}

/** Every bucket that exists or may exist, in key order. Throws QuorumError if fewer than half of the drives respond. */
export async function bucketsOfSet(set: ErasureSet): Promise<readonly SetBucket[]> {
  const needed = readQuorum(set.size);
  const listed = await queryDrives(set, {
    needed,
    ofAll: true,
    call: (drive) => drive.listBuckets(),
    extract: (outcome) => (outcome.ok ? outcome.value : null),
  });

  const responseCount = listed.length;
  if (responseCount < needed) {
    const message = `${responseCount} of ${needed} needed drives list the buckets`;
    throw new QuorumError("ReadQuorum", message, { responseCount, needed });
  }

  return [...Map.groupBy(listed.flat(), ({ name }) => name)]
    .filter(([, votes]) => votes.length + set.size - responseCount >= needed)
    .map(([name, votes]) => ({ name, isCertain: votes.length >= needed }))
    .sort((a, b) => compareKeys(a.name, b.name));
}
