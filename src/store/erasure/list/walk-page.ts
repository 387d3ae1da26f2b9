/**
 * One page of a listing from a walk over the directories of all sets, in the byte order of keys. Used while too few
 * drives have a key index, and for system documents, which no index contains.
 *
 * A directory with an xl.meta is an object, and may have further keys below it. Escaped keys have their own directory
 * (storage/drive/key-path.ts), which is walked alongside the directory tree. Each set queries enough drives to see
 * every committed key. There is no state between pages, so a page is correct however old its marker is.
 */

import type { Cancellation } from "#base/core/cancellation.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { noop } from "#base/core/noop.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Drive, DriveError, DriveOutcome, KeyState, ObjectPath } from "#store/storage/drive/drive.ts";
import { groupOf } from "#store/storage/drive/index-page.ts";
import { decodeKey, ESCAPED, encodeKey, isEscaped, isWholeKey, unescaped } from "#store/storage/drive/key-path.ts";
import type { VersionSummary } from "#store/storage/xl-meta/version-summary.ts";
import { readKey } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import { combine, isSameReading, listedVersions, locateKey, readPools } from "../read/locate.ts";
import { isCorruptMetaError, isUnrecoverable, PLACEHOLDER } from "../repair/clear-damage.ts";
import { pagesOnQuorum, smallFolderOnQuorum } from "../set/directory-names.ts";
import { UnreadablePath, unreadablePathError } from "../set/drive-reasons.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { ListedKey, ListPage, ListRequest } from "../store.ts";
import { type Item, isInTree, itemsOf, pagesOfItems } from "./folder-items.ts";

const READS_AT_ONCE = 32;
const READ_AHEAD = 64;
const ESCAPED_AT_ONCE = 4_096;
/** Appended to a prefix, it sorts after every key with that prefix. */
const AFTER_ALL = "\u{10FFFF}";

interface WalkedKey {
  readonly key: string;
  /** The sets that were read. A pool may have been drained since, so `setsOf` may no longer match the readings. */
  readonly sets: readonly ErasureSet[];
  /** One reading per pool; empty = the key is unreadable. */
  readonly readings: readonly KeyReading[];
}

interface WalkCursor {
  /** Keys up to this one are skipped. The reader of the walk may move it forward at any time. */
  after: string;
  /** True: the key `after` itself is yielded too. */
  inclusive: boolean;
}

export interface WalkOptions {
  /** The set of a key in each pool. */
  setsOf(key: ObjectPath): readonly ErasureSet[];
  readonly activeSets: readonly ErasureSet[];
  /** See `Deciding`. */
  readonly replayRemovals?: (key: ObjectPath) => Promise<void>;
  readonly bucket: string;
  readonly prefix: string;
  /** See `ListRequest`. */
  readonly skipsUnreadable?: boolean | undefined;
  readonly signal: Cancellation;
}

/** Returns the same page as `listPage`, without using an index. Throws QuorumError, and on abort. */
export async function walkPage(options: WalkOptions, request: ListRequest): Promise<ListPage> {
  const entries: ListedKey[] = [];
  const commonPrefixes: string[] = [];
  const cursor: WalkCursor = { after: request.after, inclusive: request.inclusive };
  if (request.delimiter !== "" && request.after !== "") skipGroup(cursor, request);

  let next = request.after;
  let count = 0;
  for await (const found of walkKeys(options, cursor)) {
    const versions = shownOf(found, request.allVersions);
    const [latest] = versions;
    if (latest === undefined || (!request.allVersions && latest.isDeleteMarker)) continue;

    const group = groupOf(found.key, request);
    // The walk proceeds by directory. If the delimiter is not a slash, it may reach keys of a group that is listed
    // already.
    if (group !== null && (commonPrefixes.at(-1) === group || group === request.after)) continue;
    if (count >= request.limit) return { entries, commonPrefixes, isTruncated: true, next };

    if (group !== null) {
      commonPrefixes.push(group);
      next = group;
      cursor.after = group + AFTER_ALL;
      cursor.inclusive = false;
    } else {
      entries.push({ key: found.key, versions: request.allVersions ? versions : versions.slice(0, 1) });
      next = found.key;
    }
    count++;
  }
  return { entries, commonPrefixes, isTruncated: false, next };
}

function shownOf({ sets, readings }: WalkedKey, all: boolean): readonly VersionSummary[] {
  return readings.length === 0 ? PLACEHOLDER : listedVersions(combine(sets, readings), all);
}

/**
 * Moves the cursor past the marker's common prefix. If the marker is a common prefix, an earlier page returned that
 * prefix, and all keys below it are skipped.
 */
function skipGroup(cursor: WalkCursor, request: ListRequest): void {
  if (!request.after.startsWith(request.prefix) || compareKeys(request.after, request.prefix) <= 0) return;
  const group = groupOf(request.after, request);
  if (group !== null && group === request.after) cursor.after = group + AFTER_ALL;
}

/** Yields every key with the prefix in order: those of the directory tree, merged with the escaped ones. */
async function* walkKeys(options: WalkOptions, cursor: WalkCursor): AsyncGenerator<WalkedKey> {
  const escaped = walkEscaped(options, cursor, { path: ESCAPED, start: "" });
  const walks = isInTree(options.prefix) ? [walkTree(options, cursor), escaped] : [escaped];
  try {
    const heads = await Promise.all(walks.map((walk) => walk.next()));
    for (;;) {
      let first = -1;
      for (const [i, head] of heads.entries()) {
        if (head.done !== true && (first < 0 || comesBefore(head.value, heads[first]?.value as WalkedKey))) first = i;
      }

      const head = heads[first];
      if (head === undefined || head.done === true) return;
      if (wanted(cursor, head.value.key)) yield head.value; // the reader may have moved the cursor since
      heads[first] = await (walks[first] as (typeof walks)[number]).next();
    }
  } finally {
    for (const walk of walks) await walk.return(undefined);
  }
}

function comesBefore(a: WalkedKey, b: WalkedKey): boolean {
  return compareKeys(a.key, b.key) < 0;
}

// ---- the directory tree

interface DirectoryRead {
  readonly sets: readonly ErasureSet[];
  /** One reading per pool; empty = the key is unreadable. */
  readonly readings: readonly KeyReading[];
  /** Null: too many for one listing. */
  readonly directories: ReadonlySet<string> | null;
}

/** Yields the keys of the directory tree that start with the prefix. */
async function* walkTree(options: WalkOptions, cursor: WalkCursor): AsyncGenerator<WalkedKey> {
  const slash = options.prefix.lastIndexOf("/");
  const directory = slash < 0 ? "" : options.prefix.slice(0, slash);
  const names = await smallFolderOnQuorum(options.activeSets, { bucket: options.bucket, path: directory });

  // The key "a/" is the directory "a__XLDIR__" in the parent. With the prefix "a/" it belongs to the listing too.
  const own = options.prefix === `${directory}/` ? encodeKey(options.prefix) : ESCAPED;
  if (!isEscaped(own)) {
    const read = await readDirectory(options, own);
    if (wanted(cursor, options.prefix) && holdsVersions(read)) yield walked(options.prefix, read);
  }

  yield* walkNames(options, cursor, directory === "" ? "" : `${directory}/`, names);
}

function wanted(cursor: WalkCursor, key: string): boolean {
  const order = compareKeys(key, cursor.after);
  return order > 0 || (order === 0 && cursor.inclusive);
}

function walked(key: string, { sets, readings }: DirectoryRead): WalkedKey {
  return { key, sets, readings };
}

function holdsVersions({ readings }: Pick<WalkedKey, "readings">): boolean {
  return readings.length === 0 || readings.some(mayHaveVersions);
}

function mayHaveVersions({ merged }: KeyReading): boolean {
  return merged.versions.length + merged.undecided.length > 0;
}

/**
 * Yields the keys in and below one directory. `names` has all names in the directory, or is null if there are so many
 * that they must be listed in pages.
 */
async function* walkNames(
  options: WalkOptions,
  cursor: WalkCursor,
  base: string,
  names: Iterable<string> | null,
): AsyncGenerator<WalkedKey> {
  const folder = { bucket: options.bucket, base, prefix: options.prefix };
  const pages = names === null ? pagesOfItems(options.activeSets, folder, cursor.after) : [itemsOf(folder, names)];

  for await (const items of pages) {
    options.signal.throwIfAborted();
    const reads = new ReadAhead(options, base, items, cursor);
    for (const [i, item] of items.entries()) {
      options.signal.throwIfAborted();
      if (cursor.after === base + AFTER_ALL) return;
      if (skips(cursor, item)) continue;

      const read = await reads.get(i);
      if (item.below) {
        if (read.directories?.size !== 0) yield* walkNames(options, cursor, item.sort, read.directories);
        reads.drop(item.name);
      } else if (holdsVersions(read) && wanted(cursor, item.sort)) {
        yield walked(item.sort, read);
      }
    }
  }
}

function skips(cursor: WalkCursor, item: Item): boolean {
  if (cursor.after === "") return false;
  if (!item.below) return !wanted(cursor, item.sort);
  if (cursor.after === item.sort + AFTER_ALL) return true;
  return compareKeys(item.sort, cursor.after) <= 0 && !cursor.after.startsWith(item.sort);
}

/** Prefetches the next names of a directory, a bounded number at a time. */
class ReadAhead {
  private readonly reads = new Map<string, Promise<DirectoryRead>>();
  private reach = 0;

  constructor(
    private readonly options: WalkOptions,
    private readonly base: string,
    private readonly items: readonly Item[],
    private readonly cursor: WalkCursor,
  ) {}

  async get(index: number): Promise<DirectoryRead> {
    this.reach = Math.max(this.reach, index);
    while (this.reach < this.items.length && this.reads.size < READ_AHEAD) {
      const item = this.items[this.reach] as Item;
      this.reach++;
      if (!skips(this.cursor, item)) this.reads.set(item.name, this.start(item.name));
    }
    return await this.start((this.items[index] as Item).name);
  }

  drop(name: string): void {
    this.reads.delete(name);
  }

  private start(name: string): Promise<DirectoryRead> {
    let read = this.reads.get(name);
    if (read === undefined) {
      // The walk has passed the oldest entry. If it is a directory that is still to be entered, it is read again.
      if (this.reads.size >= READ_AHEAD * 2) this.reads.delete(this.reads.keys().next().value as string);
      read = readDirectory(this.options, this.base + name);
      read.then(noop, noop); // marks a rejection as handled: the promise is awaited later
      this.reads.set(name, read);
    }
    return read;
  }
}

async function readDirectory(options: WalkOptions, path: string): Promise<DirectoryRead> {
  try {
    return await readKeyAndNames(options, path);
  } catch (error) {
    if (options.skipsUnreadable !== true || !(error instanceof UnreadablePath)) throw error;
    return { sets: [], readings: [], directories: new Set() };
  }
}

async function readKeyAndNames(options: WalkOptions, path: string): Promise<DirectoryRead> {
  const directories = new Set<string>();
  let isLarge = false;
  const key: ObjectPath = { bucket: options.bucket, path };
  const own = options.setsOf(key);
  const readings = await readSets(own, key, async (drive) => {
    const response = await drive.readWithChildren(key);
    if (!response.ok) return response;

    for (const name of response.value.directories) directories.add(name);
    isLarge ||= response.value.hasMore;
    return { ok: true, value: response.value.state };
  });

  // Keys below this one may be in other sets, and only those show their directories.
  for (const set of options.activeSets) {
    if (isLarge || own.includes(set)) continue;
    const names = await smallFolderOnQuorum([set], key);
    for (const name of names ?? []) directories.add(name);
    isLarge ||= names === null;
  }

  for (const { metas } of readings) {
    for (const meta of metas) {
      for (const dir of meta?.dataDirs() ?? []) directories.delete(dir);
    }
  }
  return { sets: own, readings, directories: isLarge ? null : directories };
}

/**
 * Reads a key in its set of each pool. Returns no readings if the key is damaged beyond repair. Throws QuorumError,
 * which gives the cause if drives cannot read the key's files.
 */
async function readSets(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  read: (drive: Drive) => Promise<DriveOutcome<KeyState>>,
): Promise<readonly KeyReading[]> {
  const failures: DriveError[] = [];
  const readAndRecord = async (drive: Drive): Promise<DriveOutcome<KeyState>> => {
    const response = await read(drive);
    if (!response.ok) failures.push(response.error);
    return response;
  };

  try {
    const reading = Promise.all(sets.map((set) => readKey(set, key, false, readAndRecord)));
    return await (sets.length === 1 ? reading : confirmed(sets, key, reading));
  } catch (error) {
    if (isCorruptMetaError(error) && (await isUnrecoverable(sets, key))) return [];

    const lacksResponses = error instanceof QuorumError && "responses" in error.detail;
    throw (lacksResponses ? unreadablePathError(key, failures, error.detail) : null) ?? error;
  }
}

/**
 * Reads a key again to confirm its first readings. Readings of several pools may be from different instants, and show a
 * shadowed copy (docs/internals/special-cases.md §6).
 */
async function confirmed(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  first: Promise<readonly KeyReading[]>,
): Promise<readonly KeyReading[]> {
  const before = combine(sets, await first);
  const second = await readPools(sets, key, false);
  const { pools } = isSameReading(before, second) ? second : await locateKey(sets, key);
  return pools.map(({ reading }) => reading);
}

// ---- escaped keys

interface Folder {
  readonly path: string;
  /** The beginning of every key in the folder. */
  readonly start: string;
}

/** A key, or a folder of longer keys. */
interface EscapedItem extends Folder {
  readonly isKey: boolean;
}

/**
 * Yields the escaped keys. Their names are cut into directories after a fixed number of characters, so that the decoded
 * names of a directory have the order of the keys below them.
 */
async function* walkEscaped(options: WalkOptions, cursor: WalkCursor, folder: Folder): AsyncGenerator<WalkedKey> {
  for (let done: EscapedItem | null = null; ; ) {
    const items = await nextEscaped(options, cursor, folder, done);
    yield* walkEscapedItems(options, cursor, items);
    if (items.length < ESCAPED_AT_ONCE) return;
    done = items.at(-1) as EscapedItem;
  }
}

/** The first items of a folder after `done`. Escaping changes the order, so this takes all pages of its names. */
async function nextEscaped(
  options: WalkOptions,
  cursor: WalkCursor,
  folder: Folder,
  done: EscapedItem | null,
): Promise<readonly EscapedItem[]> {
  const { activeSets, bucket, prefix } = options;
  const isWanted = ({ start, isKey }: EscapedItem): boolean => {
    if (isKey) return start.startsWith(prefix) && wanted(cursor, start);
    return (start.startsWith(prefix) || prefix.startsWith(start)) && !isBehind(cursor, start);
  };

  let first: EscapedItem[] = [];
  for await (const { names } of pagesOnQuorum(activeSets, { bucket, path: folder.path })) {
    options.signal.throwIfAborted();
    const last = first[ESCAPED_AT_ONCE - 1];
    const items = names
      .map((name) => ({
        path: `${folder.path}/${name}`,
        start: folder.start + unescaped(name),
        isKey: isWholeKey(name),
      }))
      .filter((item) => isWanted(item) && (done === null || compareEscaped(item, done) > 0))
      .filter((item) => last === undefined || compareEscaped(item, last) < 0);
    if (items.length > 0) first = [...first, ...items].sort(compareEscaped).slice(0, ESCAPED_AT_ONCE);
  }
  return first;
}

function compareEscaped(a: EscapedItem, b: EscapedItem): number {
  return compareKeys(a.start, b.start) || Number(b.isKey) - Number(a.isKey);
}

async function* walkEscapedItems(
  options: WalkOptions,
  cursor: WalkCursor,
  items: readonly EscapedItem[],
): AsyncGenerator<WalkedKey> {
  for (let at = 0; at < items.length; ) {
    options.signal.throwIfAborted();
    const item = items[at] as EscapedItem;
    if (!item.isKey) {
      at++;
      if (!isBehind(cursor, item.start)) yield* walkEscaped(options, cursor, item);
      continue;
    }

    const keys: string[] = [];
    for (; at < items.length && keys.length < READS_AT_ONCE && items[at]?.isKey === true; at++) {
      if (wanted(cursor, items[at]?.start as string)) keys.push(items[at]?.path as string);
    }
    for (const found of await Promise.all(keys.map((path) => readAt(options, path)))) {
      if (holdsVersions(found) && wanted(cursor, found.key)) yield found;
    }
  }
}

/** Returns the escaped keys with the prefix. */
export async function escapedKeys(options: WalkOptions): Promise<string[]> {
  const walk = walkEscaped(options, { after: "", inclusive: false }, { path: ESCAPED, start: "" });
  return await Array.fromAsync(walk, ({ key }) => key);
}

/** True if the cursor is past every key with this beginning. */
function isBehind({ after }: WalkCursor, start: string): boolean {
  return compareKeys(start, after) < 0 && !after.startsWith(start);
}

async function readAt(options: WalkOptions, path: string): Promise<WalkedKey> {
  const place = { bucket: options.bucket, path };
  const sets = options.setsOf(place);
  const readings = await readSets(sets, place, (drive) => drive.read(place));
  return { key: decodeKey(path), sets, readings };
}
