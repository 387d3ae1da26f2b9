/**
 * Finds candidate keys below a directory by listing directories only. It reads no `xl.meta`, so it suits a caller that
 * reads every key anyway, and concurrent writes do not disturb it. Throws QuorumError.
 */
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { namesOnQuorum } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { ATTEMPTS, unknownRemovals, watchPools } from "./concurrent-removals.ts";
import { escapedKeys, type WalkOptions } from "./walk-page.ts";

const LISTINGS_AT_ONCE = 32;
/** A drive remembers only its latest removals, so a long walk collects them after at most this many directories. */
const LISTINGS_A_WATCH = 1024;

type IsLeaf = (key: string) => boolean;
type Directory = readonly [ErasureSet, string];

/**
 * Returns, in arbitrary order, all committed keys below `options.prefix` (which ends with a slash), plus some names
 * that are not keys. Does not descend below a name for which `isLeaf` is true. Throws QuorumError if too few drives
 * respond, or know what was deleted during the walk.
 */
export async function candidateKeys(options: WalkOptions, isLeaf: IsLeaf): Promise<string[]> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const keys = await watchedWalk(options, isLeaf);
    if (keys !== null) return keys;
  }
  throw unknownRemovals(options.bucket);
}

/**
 * Walks the directories once, and returns the candidate keys. A key that moves from a pool not yet walked into one
 * already walked is in no listing of a directory. So every key that was removed during the walk is a candidate too.
 * Null: too few drives know which those are.
 */
async function watchedWalk(options: WalkOptions, isLeaf: IsLeaf): Promise<string[] | null> {
  const { prefix } = options;
  let watch = await watchPools(options);
  const found = new Set(await escapedKeys(options));
  // A directory is listed only in the sets that showed it, so the cost does not grow with their number.
  const open = options.activeSets.map((set): Directory => [set, prefix.slice(0, -1)]);

  for (;;) {
    for (const key of await walkSome(options, isLeaf, open)) found.add(key);

    // The next watch begins before this one ends, so that no removal falls between them.
    const next = open.length > 0 ? await watchPools(options) : null;
    const removed = await watch();
    if (removed === null) return null;

    for (const key of removed) {
      if (key.startsWith(prefix)) found.add(cutAtLeaf(key, prefix, isLeaf));
    }
    if (next === null) return [...found];
    watch = next;
  }
}

/** Takes up to LISTINGS_A_WATCH directories from `open`, adds those below them, and returns the names that it saw. */
async function walkSome({ bucket }: WalkOptions, isLeaf: IsLeaf, open: Directory[]): Promise<string[]> {
  const found: string[] = [];
  for (let count = 0; count < LISTINGS_A_WATCH && open.length > 0; count += LISTINGS_AT_ONCE) {
    const listings = open.splice(-LISTINGS_AT_ONCE).map(async ([set, directory]) => {
      for await (const name of namesOnQuorum(set, bucket, directory)) {
        const path = `${directory}/${name}`;
        const key = decodeKey(path);
        found.push(key);
        if (!isLeaf(key)) open.push([set, path]);
      }
    });
    await Promise.all(listings);
  }
  return found;
}

/** The name at which the walk would have stopped on its way to the key. */
function cutAtLeaf(key: string, prefix: string, isLeaf: IsLeaf): string {
  for (let end = key.indexOf("/", prefix.length); end >= 0; end = key.indexOf("/", end + 1)) {
    if (isLeaf(key.slice(0, end))) return key.slice(0, end);
  }
  return key;
}
