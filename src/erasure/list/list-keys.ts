/**
 * walkTree: lists keys without an index, by a walk over the directories of all sets in the byte order of keys. A
 * directory with an xl.meta is an object, and further keys may lie below it. Each set asks enough drives to see every
 * committed key. Nothing is kept between pages, so a page is correct however old its marker is. Escaped keys are not in
 * the tree; walk-keys.ts adds them.
 */
import type { Cancellation } from "../../core/cancellation.ts";
import { compareKeys } from "../../core/key-order.ts";
import type { DriveOutcome, KeyState, ObjectPath } from "../../storage/drive/drive.ts";
import { decodeKey, ESCAPED, encodeKey, isEscaped } from "../../storage/drive/key-path.ts";
import type { KeyReading } from "../read/judge-key.ts";
import { readKey } from "../read/read-version.ts";
import { isBeyondReading, isOfDamage } from "../repair/clear-damage.ts";
import { namesOnEnough } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

const LOOK_AHEAD = 64;
/** Appended to a prefix, it sorts after every key with that prefix. */
export const AFTER_ALL = "\u{10FFFF}";

export interface WalkedKey {
  readonly key: string;
  readonly place: ObjectPath;
  /** One reading for each pool; empty = the key is damaged beyond reading. */
  readonly readings: readonly KeyReading[];
}
export interface WalkCursor {
  /** Keys up to this one are skipped. The reader of the walk may move it forward at any time. */
  after: string;
  /** True: the key `after` itself is yielded too. */
  inclusive: boolean;
}
export interface WalkOptions {
  /** The set of a key in each pool. */
  setsOf(key: ObjectPath): readonly ErasureSet[];
  readonly allSets: readonly ErasureSet[];
  readonly bucket: string;
  readonly prefix: string;
  readonly signal: Cancellation;
}

interface Look {
  readonly place: ObjectPath;
  /** One reading for each pool; empty = the key is damaged beyond reading. */
  readonly readings: readonly KeyReading[];
  readonly directories: ReadonlySet<string>;
}

/** Yields the keys of the tree that start with the prefix. */
export async function* walkTree(options: WalkOptions, cursor: WalkCursor): AsyncGenerator<WalkedKey> {
  const slash = options.prefix.lastIndexOf("/");
  const directory = slash < 0 ? "" : options.prefix.slice(0, slash);
  const names = await namesIn(options, directory);
  // The key "a/" is the directory "a__XLDIR__" in the parent. With the prefix "a/" it belongs to the listing too.
  const own = options.prefix === `${directory}/` ? encodeKey(options.prefix) : ESCAPED;
  if (!isEscaped(own)) {
    const look = await lookAt(options, own);
    if (wanted(cursor, options.prefix) && holdsVersions(look)) yield walked(options.prefix, look);
  }
  yield* walkNames(options, cursor, directory === "" ? "" : `${directory}/`, names);
}

export function wanted(cursor: WalkCursor, key: string): boolean {
  const order = compareKeys(key, cursor.after);
  return order > 0 || (order === 0 && cursor.inclusive);
}

function walked(key: string, { place, readings }: Look): WalkedKey {
  return { key, place, readings };
}

function holdsVersions(look: Look): boolean {
  return look.readings.length === 0 || look.readings.some(mayHaveVersions);
}

export function mayHaveVersions({ merged }: KeyReading): boolean {
  return merged.versions.length + merged.undecided.length > 0;
}

interface Item {
  readonly sort: string;
  readonly name: string;
  readonly below: boolean;
}

async function* walkNames(
  options: WalkOptions,
  cursor: WalkCursor,
  base: string,
  names: Iterable<string>,
): AsyncGenerator<WalkedKey> {
  const items: Item[] = [];
  for (const name of names) {
    if (name === ESCAPED) continue;
    items.push({ sort: decodeKey(base + name), name, below: false }, { sort: `${base}${name}/`, name, below: true });
  }
  const visible = items.filter((item) =>
    item.below ? overlaps(item.sort, options.prefix) : item.sort.startsWith(options.prefix),
  );
  visible.sort((a, b) => compareKeys(a.sort, b.sort) || Number(a.below) - Number(b.below));
  const looks = new LookAhead(options, base, visible, cursor);
  for (const [i, item] of visible.entries()) {
    options.signal.throwIfAborted();
    if (cursor.after === base + AFTER_ALL) return;
    if (skips(cursor, item)) continue;
    const look = await looks.get(i);
    if (!item.below) {
      if (holdsVersions(look) && wanted(cursor, item.sort)) yield walked(item.sort, look);
    } else if (look.directories.size > 0) yield* walkNames(options, cursor, item.sort, look.directories);
    if (item.below) looks.drop(item.name);
  }
}

function overlaps(directory: string, prefix: string): boolean {
  return directory.startsWith(prefix) || prefix.startsWith(directory);
}

function skips(cursor: WalkCursor, item: Item): boolean {
  if (cursor.after === "") return false;
  if (!item.below) return !wanted(cursor, item.sort);
  if (cursor.after === item.sort + AFTER_ALL) return true;
  return compareKeys(item.sort, cursor.after) <= 0 && !cursor.after.startsWith(item.sort);
}

/** Reads the next names of a directory before they are needed, a bounded number at a time. */
class LookAhead {
  private readonly looks = new Map<string, Promise<Look>>();
  private reach = 0;

  constructor(
    private readonly options: WalkOptions,
    private readonly base: string,
    private readonly items: readonly Item[],
    private readonly cursor: WalkCursor,
  ) {}

  async get(index: number): Promise<Look> {
    this.reach = Math.max(this.reach, index);
    while (this.reach < this.items.length && this.looks.size < LOOK_AHEAD) {
      const item = this.items[this.reach++] as Item;
      if (!skips(this.cursor, item)) this.looks.set(item.name, this.start(item.name));
    }
    return await this.start((this.items[index] as Item).name);
  }

  drop(name: string): void {
    this.looks.delete(name);
  }

  private start(name: string): Promise<Look> {
    let look = this.looks.get(name);
    if (look === undefined) {
      // The oldest entry is behind the walk. If it is a directory that is still to be entered, it is read again.
      if (this.looks.size >= LOOK_AHEAD * 2) this.looks.delete(this.looks.keys().next().value as string);
      look = lookAt(this.options, this.base + name);
      look.then(nothing, nothing); // marks a failure as handled: the promise is awaited when its turn comes
      this.looks.set(name, look);
    }
    return look;
  }
}
function nothing(): void {
  /* deliberately nothing */
}

async function lookAt(options: WalkOptions, path: string): Promise<Look> {
  const directories = new Set<string>();
  const key: ObjectPath = { bucket: options.bucket, path };
  const own = options.setsOf(key);
  const reading = Promise.all(
    own.map((set) =>
      readKey(set, key, false, async (drive): Promise<DriveOutcome<KeyState>> => {
        const answer = await drive.look(key);
        if (!answer.ok) return answer;
        for (const name of answer.value.directories) directories.add(name);
        return { ok: true, value: answer.value.state };
      }),
    ),
  );
  const readings = await reading.catch(async (error: unknown): Promise<readonly KeyReading[]> => {
    if (isOfDamage(error) && (await isBeyondReading(own, key))) return [];
    throw error;
  });
  // Keys below this one may lie in other sets, and only those show their directories.
  for (const set of options.allSets) {
    if (own.includes(set)) continue;
    for (const name of await namesOnEnough(set, options.bucket, path)) directories.add(name);
  }
  for (const reading of readings)
    for (const meta of reading.metas) for (const dir of meta?.dataDirs() ?? []) directories.delete(dir);
  return { place: key, readings, directories };
}

export async function namesIn(options: WalkOptions, directory: string): Promise<Set<string>> {
  const names = new Set<string>();
  await Promise.all(
    options.allSets.map(async (set) => {
      for (const name of await namesOnEnough(set, options.bucket, directory)) names.add(name);
    }),
  );
  return names;
}
