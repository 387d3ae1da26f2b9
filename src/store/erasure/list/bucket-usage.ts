/**
 * The number and size of a bucket's objects over all sets, from the drives' key indexes. Each drive's sums are exact
 * for what it holds, but the drives of a set differ while a write is in flight or after one has missed a write. A small
 * bucket is then counted key by key. For a larger one, each number is decided by plurality until the drives are healed.
 */

import { Pace } from "#base/core/pace.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import { addUsage, type BucketUsage, countsOf, usageOf } from "#store/storage/drive/usage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { queryDrives } from "../set/query-drives.ts";
import { readQuorum } from "../set/quorum.ts";
import { isPlaceholder, type ListedKey, type ListPage, type Store } from "../store.ts";
import type { BucketUsageFacts } from "./metrics.ts";

/** Lists the first keys of the bucket with all their versions. */
type FirstPage = () => Promise<ListPage>;

/** The most versions that are counted one by one: a page, because writes to a bucket with a quota wait for it. */
const COUNTED_MAX = 1000;
/** Buckets summed per drive call. A call blocks the drive's thread for a millisecond or two. */
export const SUMMED_AT_ONCE = 250;
/** Up to this many buckets are queried individually for a total, which stays exact while drives differ. */
const SINGLY_MAX = 32;
const QUERIED_AT_ONCE = 16;

type Usages = Pick<Store, "usage"> & { readonly activeSets: readonly ErasureSet[] };

/**
 * The usage of a bucket; null = some set has too few drives with a complete index. `page`: null = never count key by
 * key.
 */
export async function bucketUsage(
  sets: readonly ErasureSet[],
  bucket: string,
  page: FirstPage | null,
): Promise<BucketUsage | null> {
  const parts = await Promise.all(sets.map((set) => usageOnSet(set, (drive) => drive.usage(bucket))));
  const known = parts.filter((part) => part !== null);
  if (known.length < parts.length) return null;

  const reported = addUsage(known.map(({ usage }) => usage));
  const isExact = known.every(({ isAgreed }) => isAgreed);
  if (isExact || page === null || reported.versions + reported.deleteMarkers > COUNTED_MAX) return reported;

  try {
    const { entries, isTruncated } = await page();
    return isTruncated ? reported : countKeys(entries.filter((entry) => !isPlaceholder(entry)));
  } catch (error) {
    if (error instanceof QuorumError) return reported;
    throw error;
  }
}

function countKeys(entries: readonly ListedKey[]): BucketUsage {
  const sums = new Map<number, number>();
  for (const { versions } of entries) {
    const counts = countsOf(versions);
    for (let i = 0; i + 1 < counts.length; i += 2) {
      const sum = counts[i] as number;
      const amount = counts[i + 1] as number;
      sums.set(sum, (sums.get(sum) ?? 0) + amount);
    }
  }
  return usageOf(sums);
}

/** The usage on one set. `isAgreed`: all responding drives agree. Null: too few drives have a complete index. */
async function usageOnSet(
  set: ErasureSet,
  call: (drive: Drive) => Promise<DriveOutcome<BucketUsage | null>>,
): Promise<{ readonly usage: BucketUsage; readonly isAgreed: boolean } | null> {
  const needed = readQuorum(set.size);
  const responses = await queryDrives(set, {
    needed,
    ofAll: true,
    call,
    extract: (outcome) => (outcome.ok ? outcome.value : null),
  });

  const [first] = responses;
  if (first === undefined || responses.length < needed) return null;
  if (responses.every((usage) => isSame(usage, first))) return { usage: first, isAgreed: true };

  const agreed = (of: (usage: BucketUsage) => number): number => plurality(responses.map(of));
  const each = (of: (usage: BucketUsage) => ReadonlyMap<string, number>): ReadonlyMap<string, number> =>
    new Map([...of(first).keys()].map((name) => [name, agreed((usage) => of(usage).get(name) ?? 0)]));
  const usage = {
    objects: agreed(({ objects }) => objects),
    versions: agreed(({ versions }) => versions),
    deleteMarkers: agreed(({ deleteMarkers }) => deleteMarkers),
    bytes: agreed(({ bytes }) => bytes),
    sizes: each(({ sizes }) => sizes),
    versionCounts: each(({ versionCounts }) => versionCounts),
  };
  return { usage, isAgreed: false };
}

function isSame(a: BucketUsage, b: BucketUsage): boolean {
  const text = ({ objects, versions, deleteMarkers, bytes, sizes, versionCounts }: BucketUsage): string =>
    [objects, versions, deleteMarkers, bytes, ...sizes.values(), ...versionCounts.values()].join(" ");
  return text(a) === text(b);
}

/** The most frequent number. Ties go to the largest, because k copies make a version count. */
function plurality(numbers: readonly number[]): number {
  const votes = new Map<number, number>();
  for (const number of numbers) votes.set(number, (votes.get(number) ?? 0) + 1);
  let best = numbers[0] ?? 0;
  for (const [number, count] of votes) {
    const most = votes.get(best) ?? 0;
    if (count > most || (count === most && number > best)) best = number;
  }
  return best;
}

/** Yields the names in batches, and lets other work run between them. */
async function* batchesOf(pools: Usages, names: readonly string[], size: number): AsyncGenerator<readonly string[]> {
  const pace = new Pace((pools.activeSets[0] as ErasureSet).clock);
  for (let at = 0; at < names.length; at += size) {
    await pace.pause();
    yield names.slice(at, at + size);
  }
}

export interface TotalUsage {
  readonly total: BucketUsage;
  /** False: buckets are missing from the total, because too few drives have a complete key index. */
  readonly isComplete: boolean;
}

/** The usage of each of these buckets for which it is known, and their total. */
export async function usageOfEach(
  pools: Usages,
  names: readonly string[],
): Promise<TotalUsage & { readonly buckets: BucketUsageFacts[] }> {
  const buckets: BucketUsageFacts[] = [];
  for await (const some of batchesOf(pools, names, QUERIED_AT_ONCE)) {
    const usages = await Promise.all(some.map((name) => pools.usage(name)));
    for (const [i, usage] of usages.entries()) {
      if (usage !== null) buckets.push({ bucket: some[i] as string, ...usage });
    }
  }
  return { buckets, total: addUsage(buckets), isComplete: buckets.length === names.length };
}

/** The usage of these buckets together. The drives add it up, so that it costs few calls. */
export async function totalUsage(pools: Usages, names: readonly string[]): Promise<TotalUsage> {
  if (names.length <= SINGLY_MAX) return await usageOfEach(pools, names);

  const parts: (BucketUsage | undefined)[] = [];
  for await (const some of batchesOf(pools, names, SUMMED_AT_ONCE)) {
    const ofSets = await Promise.all(pools.activeSets.map((set) => usageOnSet(set, (drive) => drive.usageSum(some))));
    parts.push(...ofSets.map((one) => one?.usage));
  }
  return { total: addUsage(parts.filter((part) => part !== undefined)), isComplete: !parts.includes(undefined) };
}

/** The names of all buckets. Null while the drives cannot list them. */
export async function bucketNames(pools: Pick<Store, "listBuckets">): Promise<readonly string[] | null> {
  const buckets = await pools.listBuckets().catch(nullIfUnavailable);
  return buckets?.map(({ name }) => name) ?? null;
}

/** The usage of every bucket for which it is known. Empty while the drives cannot list the buckets. */
export async function usageOfBuckets(pools: Usages & Pick<Store, "listBuckets">): Promise<BucketUsageFacts[]> {
  return (await usageOfEach(pools, (await bucketNames(pools)) ?? [])).buckets;
}

/** Versions, including delete markers, and bytes that these sets have of these buckets. Null: an index is missing. */
export async function storedOn(
  sets: readonly ErasureSet[],
  buckets: readonly string[],
): Promise<{ versions: number; bytes: number } | null> {
  const sum = { versions: 0, bytes: 0 };
  for (let at = 0; at < buckets.length; at += SUMMED_AT_ONCE) {
    const some = buckets.slice(at, at + SUMMED_AT_ONCE);
    for (const one of await Promise.all(sets.map((set) => usageOnSet(set, (drive) => drive.usageSum(some))))) {
      if (one === null) return null;
      const { versions, deleteMarkers, bytes } = one.usage;
      sum.versions += versions + deleteMarkers;
      sum.bytes += bytes;
    }
  }
  return sum;
}
