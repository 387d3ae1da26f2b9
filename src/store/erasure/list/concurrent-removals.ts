/**
 * A listing page reads the pools at different instants. A key that is overwritten into a pool already read, and dropped
 * from one not yet read, would be missing although it existed throughout. Keys that lose a version while the page is
 * built are therefore reread (docs/internals/special-cases.md §6).
 */
import { compareKeys } from "#base/core/key-order.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { groupOf } from "#store/storage/drive/index-page.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { listedVersions, locateKey, placeOf } from "../read/locate.ts";
import { isCorruptMetaError } from "../repair/clear-damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { queryDrives } from "../set/query-drives.ts";
import { readQuorum } from "../set/quorum.ts";
import type { ListedKey, ListPage, ListRequest } from "../store.ts";
import type { WalkOptions } from "./walk-page.ts";

export const ATTEMPTS = 4;
const READS_AT_ONCE = 32;

type MakePage = (options: WalkOptions, request: ListRequest) => Promise<ListPage>;

/**
 * Returns the page that `make` makes, corrected if there are several pools. Throws QuorumError if too few drives
 * respond, or if too few know what was deleted during the listing.
 */
export function pageOverPools(options: WalkOptions, request: ListRequest, make: MakePage): Promise<ListPage> {
  return hasOnePool(options) ? make(options, request) : correctedPage(options, request, make);
}

function hasOnePool({ activeSets }: WalkOptions): boolean {
  return activeSets[0]?.poolIndex === activeSets.at(-1)?.poolIndex;
}

async function correctedPage(options: WalkOptions, request: ListRequest, make: MakePage): Promise<ListPage> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const watch = await watchPools(options);
    const page = await make(options, request);
    const removed = await watch();
    if (removed === null) continue;

    const keys = removed.filter((key) => isInRange(key, request, page));
    if (keys.length === 0) return page;

    const corrected = await withKeysReadAgain(options, request, page, keys);
    if (!corrected.isTruncated || corrected.entries.length + corrected.commonPrefixes.length > 0) return corrected;
    return await correctedPage(options, { ...request, after: corrected.next, inclusive: false }, make);
  }

  throw unknownRemovals(request.bucket);
}

export function unknownRemovals(bucket: string): QuorumError {
  return new QuorumError("ReadQuorum", `too few drives know what was deleted from ${bucket} during the listing`);
}

/**
 * Returns a function that lists the keys of the bucket that may have changed their pool since this call; null = too few
 * drives know.
 */
export async function watchPools(options: WalkOptions): Promise<() => Promise<readonly string[] | null>> {
  const sets = hasOnePool(options) ? [] : options.activeSets;
  const watches = await Promise.all(sets.map((set) => watchRemovals(set, options.bucket)));

  return async () => {
    const removed = await Promise.all(watches.map((watch) => watch()));
    return removed.every((paths) => paths !== null) ? [...new Set(removed.flat())].map(decodeKey) : null;
  };
}

/**
 * Returns a function that lists the paths removed since this call; null = too few drives know to cover every removal.
 */
async function watchRemovals(set: ErasureSet, bucket: string): Promise<() => Promise<readonly string[] | null>> {
  const query = { needed: readQuorum(set.size), ofAll: true };
  const tokens = new Map<Drive, string>();
  let hasBegun = false;
  await queryDrives(set, {
    ...query,
    call: async (drive) => {
      const response = await drive.removals(bucket, null);
      if (response.ok && !hasBegun) tokens.set(drive, response.value.token); // a late token would hide earlier removals
      return response;
    },
    extract: (outcome) => (outcome.ok ? outcome.value : null),
  });
  hasBegun = true;

  return async () => {
    const responses = await queryDrives(set, {
      ...query,
      call: (drive) => drive.removals(bucket, tokens.get(drive) ?? null),
      extract: (outcome) => (outcome.ok ? outcome.value.paths : null),
    });
    return responses.length < query.needed ? null : responses.flat();
  };
}

function isInRange(key: string, request: ListRequest, page: ListPage): boolean {
  if (!key.startsWith(request.prefix)) return false;

  const group = groupOf(key, request);
  if (group !== null && (group === request.after || page.commonPrefixes.includes(group))) return false;

  const order = compareKeys(key, request.after);
  if (order < 0 || (order === 0 && !request.inclusive)) return false;
  return !page.isTruncated || compareKeys(group ?? key, page.next) <= 0;
}

async function withKeysReadAgain(
  options: WalkOptions,
  request: ListRequest,
  page: ListPage,
  keys: readonly string[],
): Promise<ListPage> {
  // By key or common prefix; null = a common prefix.
  const items = new Map<string, ListedKey | null>(page.entries.map((entry) => [entry.key, entry]));
  for (const group of page.commonPrefixes) items.set(group, null);

  await mapLimit(keys, READS_AT_ONCE, async (key) => {
    const versions = await versionsOf(options, request, key);
    if (versions === null) return;

    const [latest] = versions;
    const isShown = latest !== undefined && (request.allVersions || !latest.isDeleteMarker);
    const group = groupOf(key, request);
    if (!isShown) {
      if (group === null) items.delete(key);
    } else if (group === null) {
      items.set(key, { key, versions: request.allVersions ? versions : [latest] });
    } else {
      items.set(group, null);
    }
  });

  const names = [...items.keys()].sort(compareKeys).slice(0, request.limit);
  const isCut = names.length < items.size;
  return {
    entries: names.flatMap((name) => items.get(name) ?? []),
    commonPrefixes: names.filter((name) => items.get(name) === null),
    isTruncated: page.isTruncated || isCut,
    next: isCut ? (names.at(-1) ?? page.next) : page.next,
  };
}

/** Reads a key's versions for a listing. Returns null for a damaged key, which the page has dealt with already. */
async function versionsOf(
  options: WalkOptions,
  request: ListRequest,
  key: string,
): Promise<ListedKey["versions"] | null> {
  try {
    const path = await placeOf(options, request.bucket, key);
    return listedVersions(await locateKey(options.setsOf(path), path), request.allVersions);
  } catch (error) {
    if (isCorruptMetaError(error)) return null;
    throw error;
  }
}
