/**
 * walkKeys: the entries of one erasure set after a cursor: system documents and open uploads, then the buckets. It
 * lists the union of all drives, because an empty drive in a quorum could hide a key that another drive lacks too.
 */
import { delayAfter } from "#base/core/backoff.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { POOL_META_PATH } from "#store/erasure/layout/pool-meta.ts";
import { walkSet } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline, readQuorum } from "#store/erasure/set/quorum.ts";
import { HEALED_SYSTEM_FOLDERS, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { Entry, Pass } from "./job.ts";
import { bucketsOfSet } from "./set-buckets.ts";

/** The erasure-coded paths in the system bucket. Its other files belong to one drive. */
const SYSTEM_ROOTS: readonly string[] = [...HEALED_SYSTEM_FOLDERS, POOL_META_PATH];
const INDEX_POLLS = { firstMs: 20, maxMs: 2_000 };

export interface WalkKeysOptions {
  /** Also yield each bucket, before its keys. */
  readonly buckets?: boolean;
  /** Also yield directories without an object. */
  readonly directories?: boolean;
  /** Directories that are read ahead. Default: 1, so that `Entry.views` is fresh. */
  readonly readAhead?: number;
  /** The views have the hashes of the key's index rows. */
  readonly withRows?: boolean;
  /** Replaces the walk of each client bucket: yields its entries after `after.path`. */
  readonly inBucket?: ((after: Entry["key"]) => AsyncIterable<Entry>) | undefined;
}

/**
 * Yields the entries of a set after the pass's cursor, beginning with the system bucket. Throws QuorumError when the
 * set has no quorum, and on abort.
 */
export async function* walkKeys(set: ErasureSet, pass: Pass, options: WalkKeysOptions = {}): AsyncGenerator<Entry> {
  const { bucket: atBucket, path: atPath } = pass.status;
  const buckets = await bucketsOfSet(set);

  const isInBuckets = atBucket !== "" && atBucket !== SYSTEM_BUCKET;
  if (!isInBuckets) yield* walkBucket(set, pass, { bucket: SYSTEM_BUCKET, path: atPath }, options);

  for (const { name: bucket, isCertain } of buckets) {
    if (isInBuckets && compareKeys(bucket, atBucket) < 0) continue;
    if (options.buckets === true && isCertain) yield { key: { bucket, path: "" }, isObject: false };

    const after = { bucket, path: bucket === atBucket ? atPath : "" };
    yield* options.inBucket?.(after) ?? walkBucket(set, pass, after, options);
  }
}

/** The entries of one bucket after `after.path`. Throws QuorumError when the set has no quorum, and on abort. */
export async function* walkBucket(
  set: ErasureSet,
  pass: Pass,
  { bucket, path: after }: Entry["key"],
  { directories = false, readAhead = 1, withRows = false }: WalkKeysOptions = {},
): AsyncGenerator<Entry> {
  const onUnlisted = (directory: Entry["key"]): void => skipUnlisted(set, pass, directory);

  const visits = walkSet(set, {
    bucket,
    directory: "",
    after,
    pace: () => pass.pace(1),
    readsAtOnce: readAhead,
    withRows,
    enters: (path) => bucket !== SYSTEM_BUCKET || SYSTEM_ROOTS.includes(path.split("/", 1)[0] as string),
    onUnlisted,
  });

  for await (const visit of visits) {
    requireQuorum(set);
    if (visit.isUnread) onUnlisted(visit.key);
    if (visit.isObject || directories) yield visit;
  }
  requireQuorum(set);
}

/**
 * Records a directory that no drive can list as a failure, so that the pass can go on with the ones after it. Throws
 * QuorumError if the whole set cannot be read.
 */
export function skipUnlisted(set: ErasureSet, pass: Pass, directory: Entry["key"]): void {
  requireQuorum(set);
  pass.skip(directory, new QuorumError("ReadQuorum", "no complete drive can read the directory"));
}

/**
 * Waits until all drives, or most, have stopped building their key indexes. A build reads every directory, and a second
 * walk would only compete with it. A build that fails or has no room is not waited for. Throws on abort.
 */
export async function waitForIndexes(set: ErasureSet, signal: AbortSignal, of: "all" | "most"): Promise<void> {
  for (let polls = 1; ; polls++) {
    const outcomes = await set.each((drive) => drive.maintenance.isIndexing());
    const building = outcomes.filter((outcome) => outcome.ok && outcome.value).length;
    if (building === 0 || (of === "most" && 2 * building < set.size)) return;

    await set.clock.sleep(delayAfter(INDEX_POLLS, polls), signal);
  }
}

/**
 * Checks that the set can be read, and throws QuorumError otherwise. Checked after each listing: while only an empty
 * drive responds, a bucket appears empty, and the cursor would skip keys that were never seen.
 */
export function requireQuorum(set: ErasureSet): void {
  const online = set.present().filter((position) => isOnline(set.drives[position] ?? null));
  const complete = online.filter((position) => !set.rebuilding.has(position)).length;
  if (online.length >= set.dataShards && complete >= readQuorum(set.size)) return;

  throw new QuorumError(
    "ReadQuorum",
    `no read quorum: ${online.length} of ${set.size} drives are online, ${complete} of them complete`,
  );
}
