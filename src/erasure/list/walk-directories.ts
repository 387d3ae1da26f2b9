/**
 * Finds candidate keys below a directory by listing directories only. It reads no `xl.meta`, so it suits a caller that
 * reads every key anyway, and concurrent writes do not disturb it. Throws QuorumError.
 */
import { decodeKey } from "../../storage/drive/key-path.ts";
import { namesOnQuorum } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { escapedKeys, type WalkOptions } from "./walk-page.ts";

const LISTINGS_AT_ONCE = 32;

/**
 * Returns, in arbitrary order, all committed keys below `options.prefix` (which ends with a slash), plus some names
 * that are not keys. Does not descend below a name for which `isLeaf` is true.
 */
export async function candidateKeys(options: WalkOptions, isLeaf: (key: string) => boolean): Promise<string[]> {
  const found = new Set(await escapedKeys(options));
  // A directory is listed only in the sets that showed it, so the cost does not grow with their number.
  const open = options.activeSets.map((set): [ErasureSet, string] => [set, options.prefix.slice(0, -1)]);

  while (open.length > 0) {
    const listings = open.splice(-LISTINGS_AT_ONCE).map(async ([set, directory]) => {
      for (const name of await namesOnQuorum(set, options.bucket, directory)) {
        const path = `${directory}/${name}`;
        const key = decodeKey(path);
        found.add(key);
        if (!isLeaf(key)) open.push([set, path]);
      }
    });
    await Promise.all(listings);
  }
  return [...found];
}
