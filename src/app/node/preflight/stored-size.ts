/** Estimates what a pool holds from this node's drives of it, without a server. Writes nothing. Sizes are in bytes. */
import { countSharers, type SharedSpace, shareOf, VERSION_BYTES } from "#base/core/shared-space.ts";
import { driveFiles } from "#base/sys/drive-facts.ts";
import { filesBelow } from "#base/sys/folder-count.ts";
import { peekSums } from "#base/sys/sqlite-peek.ts";
import type { Holding } from "#store/move/resize-room.ts";
import { indexPath, isBucketDirectory } from "#store/storage/drive/paths.ts";
import { usageOf } from "#store/storage/drive/usage.ts";
import { COMPLETE } from "#store/storage/index/drive-index.ts";

/** Files and folders that are examined on a drive without a current key index: some seconds on a hard disk. */
const WALKED_MAX = 3_000;

export interface SizedDrive extends SharedSpace {
  readonly path: string;
}

export interface StoredSize extends Holding {
  /** Null: the objects could not be counted, and the size is of all that is used on the file systems. */
  readonly versions: number | null;
}

interface Count {
  readonly bytes: number;
  readonly versions: number;
}

/**
 * Estimates how much a pool stores. `sets` has this node's formatted drives of each set. Sets without a local drive are
 * assumed to be like the others.
 */
export function storedSizeOf(sets: readonly (readonly SizedDrive[])[], dataShards: number): StoredSize {
  const own = sets.filter((set) => set.length > 0);
  const overAllSets = (amounts: readonly number[]): number =>
    (amounts.reduce((sum, amount) => sum + amount, 0) * sets.length) / Math.max(1, own.length);

  const sharers = countSharers(own);
  const usedOn = (drive: SizedDrive): number => {
    const { totalBytes, freeBytes } = shareOf(drive, sharers);
    return totalBytes - freeBytes;
  };
  const usedBytes = dataShards * overAllSets(own.map((set) => Math.max(...set.map(usedOn))));

  const counts = own.flatMap(([first]) => countOn((first as SizedDrive).path, dataShards) ?? []);
  if (counts.length < own.length) return { dataBytes: usedBytes, overheadBytes: 0, versions: null };

  // Used space includes other programs' files, and the key index knows nothing of compression. The lesser counts.
  const versions = Math.round(overAllSets(counts.map((count) => count.versions)));
  const bytes = overAllSets(counts.map((count) => count.bytes));
  const overheadBytes = Math.min(versions * VERSION_BYTES, usedBytes / dataShards);
  return { dataBytes: Math.min(bytes, usedBytes - dataShards * overheadBytes), overheadBytes, versions };
}

/**
 * Counts the versions and bytes on a drive, by its key index or by a walk. MinIO's drives have no key index, and that
 * of a running server lags, which matters only in a small store.
 */
function countOn(path: string, dataShards: number): Count | null {
  const index = peekSums(indexPath(path));
  if (index?.notes.get(COMPLETE) !== "yes") return walk(path, dataShards);

  const { bytes, versions, deleteMarkers } = usageOf(index.sums);
  const indexed = { bytes, versions: versions + deleteMarkers };
  return index.isBehind ? (walk(path, dataShards) ?? indexed) : indexed;
}

function walk(path: string, dataShards: number): Count | null {
  const buckets = driveFiles.names(path).filter(isBucketDirectory);
  const folders = buckets.map((bucket) => `${path}/${bucket}`);
  const files = filesBelow(folders, WALKED_MAX);
  if (files === null) return null;

  // A new version has its shards in place before its xl.meta.
  const named = (wanted: string): number => files.filter(({ name }) => name === wanted).length;
  const shardBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
  return { bytes: dataShards * shardBytes, versions: Math.max(named("xl.meta"), named("part.1")) };
}
