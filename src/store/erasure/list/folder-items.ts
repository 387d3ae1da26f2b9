/**
 * Turns the names in a directory into the steps of a listing, in the order of their keys.
 *
 * That is not the order of the names. The keys below `a` come after the key `a-b`. And the key `a/`, whose name is
 * `a__XLDIR__`, comes before `a0`. So a step can belong to a page that lacks its name. Such a name is always a
 * beginning of the name at the page's edge, and is simply tried: reading a key that does not exist finds nothing.
 */
import { compareKeys } from "#base/core/key-order.ts";
import { decodeKey, ESCAPED, encodeKey, formerPath, isEscaped } from "#store/storage/drive/key-path.ts";
import { pagesOnQuorum } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

/** One step: the key that a name stands for, or the keys below it. */
export interface Item {
  /** The key, or the beginning of the keys below. */
  readonly sort: string;
  readonly name: string;
  readonly below: boolean;
}

export interface Folder {
  readonly bucket: string;
  /** The path of the directory: "", or ending in a slash. */
  readonly base: string;
  /** The prefix of the listing. */
  readonly prefix: string;
}

/** The steps for all names of a directory that can lead to keys with the prefix. */
export function itemsOf(folder: Folder, names: Iterable<string>): Item[] {
  return sorted(visibleItems(folder, names));
}

/**
 * Yields the steps of `itemsOf` for a directory of any size, page by page. Steps before the key `marker` may be left
 * out.
 */
export async function* pagesOfItems(
  sets: readonly ErasureSet[],
  folder: Folder,
  marker: string,
): AsyncGenerator<readonly Item[]> {
  const { bucket, base, prefix } = folder;
  const start = compareKeys(marker, prefix) > 0 ? marker : prefix;
  if (compareKeys(start, base) > 0 && !start.startsWith(base)) return;

  const after = start.startsWith(base) ? (start.slice(base.length).split("/", 1)[0] as string) : "";
  let waiting = visibleItems(folder, earlierNames(base, after));
  let done = "";

  for await (const { names, reach } of pagesOnQuorum(sets, { bucket, path: base.slice(0, -1) }, after)) {
    if (names.length === 0 && reach !== null) {
      yield [];
      continue;
    }

    const tried = reach === null ? [] : visibleItems(folder, laterNames(base, reach)).filter(({ below }) => !below);
    const fresh = [...visibleItems(folder, names), ...tried].filter(({ sort }) => compareKeys(sort, done) > 0);
    const items = sorted([...waiting, ...fresh]);
    if (reach === null) return yield items;

    done = base + reach;
    waiting = items.filter(({ sort }) => compareKeys(sort, done) > 0);
    yield items.slice(0, items.length - waiting.length);
    if (!done.startsWith(prefix) && compareKeys(done, prefix) > 0) return;
  }
}

/** The names up to `name` that may have keys from `name` on. */
function earlierNames(base: string, name: string): string[] {
  const beginnings = beginningsOf(name, (next) => next < "/");
  return [...beginnings, name].filter((one) => isInTree(`${base}${one}/`));
}

/** The names after `name` that stand for keys before it. */
function laterNames(base: string, name: string): string[] {
  const keys = beginningsOf(name, (next) => next > "/" && next <= "_").map((one) => `${base}${one}/`);
  const paths = keys.map((key) => formerPath(key) ?? encodeKey(key)).filter((path) => !isEscaped(path));
  return paths.map((path) => path.slice(base.length)).filter((one) => compareKeys(one, name) > 0);
}

function beginningsOf(name: string, isCutBefore: (next: string) => boolean): string[] {
  const beginnings: string[] = [];
  for (let end = 1; end < name.length; end++) {
    if (isCutBefore(name[end] as string)) beginnings.push(name.slice(0, end));
  }
  return beginnings;
}

/**
 * True if keys of the directory tree can start with the prefix. If they cannot, its directories belong to other keys.
 */
export function isInTree(prefix: string): boolean {
  const some = `${prefix.slice(0, prefix.lastIndexOf("/") + 1)}k`;
  return !isEscaped(encodeKey(some)) || formerPath(some) !== null;
}

function visibleItems({ base, prefix }: Folder, names: Iterable<string>): Item[] {
  const items: Item[] = [];
  for (const name of names) {
    if (name === ESCAPED) continue;
    items.push({ sort: decodeKey(base + name), name, below: false }, { sort: `${base}${name}/`, name, below: true });
  }
  return items.filter(({ sort, below }) => sort.startsWith(prefix) || (below && prefix.startsWith(sort)));
}

function sorted(items: Item[]): Item[] {
  return items.sort((a, b) => compareKeys(a.sort, b.sort) || Number(a.below) - Number(b.below));
}
