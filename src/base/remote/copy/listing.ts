/**
 * Lists the versions of a bucket key by key, and merges two such listings. Memory is bounded by one page and the
 * versions of one key. Throws RemoteError.
 */

import { compareKeys } from "#base/core/key-order.ts";
import { RemoteError } from "../errors.ts";
import type { ListEntry, ListPosition, ListScope, RemoteListRequest, RemotePage } from "../list-page.ts";
import { RemoteBucket } from "../remote-bucket.ts";
import { bareEtag } from "../replica.ts";
import { type RemotePrefix, withRetries } from "./server.ts";
import { settingsText } from "./version-details.ts";

export interface RemoteListedVersion {
  readonly versionId: string;
  readonly isMarker: boolean;
  readonly modTimeMs: number;
  /** Empty for a marker. */
  readonly etag: string;
  readonly size: number;
  /** Tags, retention and hold as `settingsText` gives them. Null if the listing does not show them. */
  readonly settings: string | null;
}

export interface RemoteListedKey {
  readonly key: string;
  /** Newest first. */
  readonly versions: readonly RemoteListedVersion[];
}

export interface KeyPair {
  readonly key: string;
  readonly a: readonly RemoteListedVersion[];
  readonly b: readonly RemoteListedVersion[];
}

/** 10,000 parts of 5 GiB. */
const OBJECT_BYTES_MAX = 10_000 * 5 * 1024 ** 3;
/** The versions of a key are held together, and their texts keep their pages in memory. */
const KEY_PAGES_BYTES_MAX = 256 * 1024 * 1024;

/**
 * Yields the keys of a place in order, beginning after the key `after`. Throws RemoteError if a request fails or the
 * listing is invalid.
 */
export function listKeys(place: RemotePrefix, scope: ListScope, after = ""): AsyncGenerator<RemoteListedKey> {
  return keysOf(place, { scope, prefix: place.prefix, after: after || undefined });
}

/** Whether a place has no entries in this scope. Throws RemoteError if the request fails. */
export async function isEmpty(place: RemotePrefix, scope: ListScope): Promise<boolean> {
  const { page } = await readPage(place, { scope, prefix: place.prefix, keysMax: 2 });
  return page.entries.length === 0 && !page.isTruncated;
}

/** Returns the versions that one key has now. Throws like `listKeys`. */
export async function listKey(
  place: RemotePrefix,
  scope: ListScope,
  key: string,
): Promise<readonly RemoteListedVersion[]> {
  // The key is the first of all that begin with it.
  for await (const listed of keysOf(place, { scope, prefix: key, delimiter: "/", keysMax: 100 })) {
    return listed.key === key ? listed.versions : [];
  }
  return [];
}

/**
 * Pairs the keys of two listings. If a server lists a key out of order, that key comes twice, each time with one side
 * empty. So callers list a key again before they trust a difference.
 */
export async function* mergeKeys(
  a: AsyncIterator<RemoteListedKey>,
  b: AsyncIterator<RemoteListedKey>,
): AsyncGenerator<KeyPair> {
  const next = async (keys: AsyncIterator<RemoteListedKey>): Promise<RemoteListedKey | undefined> =>
    (await keys.next()).value;

  let [inA, inB] = await Promise.all([next(a), next(b)]);
  for (let first = inA ?? inB; first !== undefined; first = inA ?? inB) {
    const key = inB !== undefined && compareKeys(inB.key, first.key) < 0 ? inB.key : first.key;
    yield { key, a: inA?.key === key ? inA.versions : [], b: inB?.key === key ? inB.versions : [] };
    [inA, inB] = await Promise.all([inA?.key === key ? next(a) : inA, inB?.key === key ? next(b) : inB]);
  }
}

async function* keysOf(place: RemotePrefix, request: RemoteListRequest): AsyncGenerator<RemoteListedKey> {
  let current = null as { key: string; versions: RemoteListedVersion[]; pageBytes: number } | null;
  let position: ListPosition | undefined;
  const visited = new Set<number | bigint>();

  do {
    const { page, hasSettings } = await readPage(place, { ...request, position });
    if (current !== null) current.pageBytes += page.bytes;
    if (current !== null && current.pageBytes > KEY_PAGES_BYTES_MAX) {
      throw badListing(place, `has too many versions of ${JSON.stringify(current.key)}`);
    }

    for (const entry of page.entries) {
      const { key } = entry;
      // The other side would be changed outside of the prefix that the operator has named.
      if (!key.startsWith(place.prefix)) throw badListing(place, "has a key outside of its prefix");

      if (current?.key !== key) {
        if (current !== null) yield current;
        current = { key, versions: [], pageBytes: 0 };
      }
      current.versions.push(versionOf(entry, hasSettings));
    }

    // With a delimiter a page may hold nothing but folders, which come after the one key that is looked for.
    if (request.delimiter !== undefined && page.entries.length === 0 && page.folders.length > 0) break;
    position = nextPosition(place, page, visited);
  } while (position !== undefined);

  if (current !== null) yield current;
}

async function readPage(
  place: RemotePrefix,
  request: RemoteListRequest,
): Promise<{ page: RemotePage; hasSettings: boolean }> {
  const bucket = new RemoteBucket(place.client, place.bucket);
  const options = { signal: place.signal, timeoutMs: 600_000 };
  const read = async (hasMetadata: boolean) => {
    const page = await withRetries(place, () => bucket.list({ ...request, encodesKeys: true, hasMetadata }, options));
    return { page, hasSettings: hasMetadata };
  };

  if (place.kind === "s3") return await read(false);

  // MinIO makes element names of metadata names, so one odd name spoils the XML of its page.
  return await read(true).catch((error: unknown) =>
    error instanceof RemoteError && error.code === "BadResponse" ? read(false) : Promise.reject(error),
  );
}

/**
 * Returns the position of the next page, or undefined after the last page. `visited` has the hashes of the earlier
 * positions, and gets that of the next one.
 */
function nextPosition(
  place: RemotePrefix,
  { isTruncated, next }: RemotePage,
  visited: Set<number | bigint>,
): ListPosition | undefined {
  if (!isTruncated) return undefined;

  const hash = next === undefined ? null : Bun.hash(JSON.stringify(next));
  if (hash === null || visited.has(hash)) throw badListing(place, "does not advance");
  visited.add(hash);
  return next;
}

function badListing({ name, bucket }: RemotePrefix, fault: string): RemoteError {
  return new RemoteError("BadResponse", `the listing of ${name}/${bucket} ${fault}`);
}

function versionOf(entry: ListEntry, hasSettings: boolean): RemoteListedVersion {
  const { versionId, isMarker, modTimeMs, size, metadata } = entry;
  if (Number.isNaN(modTimeMs)) throw new RemoteError("BadResponse", "a listing has a version without a time");
  if (isMarker) return { versionId, isMarker, modTimeMs, etag: "", size: 0, settings: "" };

  if (!Number.isInteger(size) || size < 0 || size > OBJECT_BYTES_MAX) {
    throw new RemoteError("BadResponse", "a listing has a version with an impossible size");
  }

  const settings = hasSettings && metadata !== null ? settingsText(metadata) : null;
  return { versionId, isMarker, modTimeMs, etag: bareEtag(entry.etag), size, settings };
}

/** Whether two versions have the same content, based on their listing entries. */
export function hasSameContent(a: RemoteListedVersion, b: RemoteListedVersion): boolean {
  return a.isMarker === b.isMarker && a.etag === b.etag && a.size === b.size;
}
