/**
 * walkKeys: yields every key of a bucket in order, without an index. It merges two walks: over the tree (list-keys.ts)
 * and over the escaped keys (storage/drive/key-path.ts). The name of an escaped key is cut into directories after a
 * fixed number of characters, so that the decoded names of a directory have the order of the keys below them.
 */
import { compareKeys } from "../../core/key-order.ts";
import {
  decodeKey,
  ESCAPED,
  encodeKey,
  formerPath,
  isEscaped,
  isWholeKey,
  unescaped,
} from "../../storage/drive/key-path.ts";
import { readKey } from "../read/read-version.ts";
import {
  mayHaveVersions,
  namesIn,
  type WalkCursor,
  type WalkedKey,
  type WalkOptions,
  walkTree,
  wanted,
} from "./list-keys.ts";

const READS_AT_ONCE = 32;

export async function* walkKeys(options: WalkOptions, cursor: WalkCursor): AsyncGenerator<WalkedKey> {
  const escaped = walkEscaped(options, cursor, { path: ESCAPED, start: "" });
  const walks = isInTree(options.prefix) ? [walkTree(options, cursor), escaped] : [escaped];
  try {
    const heads = await Promise.all(walks.map((walk) => walk.next()));
    for (;;) {
      let first = -1;
      for (const [i, head] of heads.entries())
        if (head.done !== true && (first < 0 || comesBefore(head.value, heads[first]?.value as WalkedKey))) first = i;
      const head = heads[first];
      if (head === undefined || head.done === true) return;
      if (wanted(cursor, head.value.key)) yield head.value; // the reader may have moved the cursor since
      heads[first] = await (walks[first] as (typeof walks)[number]).next();
    }
  } finally {
    for (const walk of walks) await walk.return(undefined);
  }
}

/** True if keys of the tree can start with the prefix. If they cannot, its directories belong to other keys. */
function isInTree(prefix: string): boolean {
  const some = `${prefix.slice(0, prefix.lastIndexOf("/") + 1)}k`;
  return !isEscaped(encodeKey(some)) || formerPath(some) !== null;
}

function comesBefore(a: WalkedKey, b: WalkedKey): boolean {
  return compareKeys(a.key, b.key) < 0;
}

interface Folder {
  readonly path: string;
  /** The beginning of every key in the folder. */
  readonly start: string;
}

async function* walkEscaped(options: WalkOptions, cursor: WalkCursor, folder: Folder): AsyncGenerator<WalkedKey> {
  const items = [...(await namesIn(options, folder.path))]
    .map((name) => ({ path: `${folder.path}/${name}`, start: folder.start + unescaped(name), isKey: isWholeKey(name) }))
    .filter(({ start, isKey }) => start.startsWith(options.prefix) || (!isKey && options.prefix.startsWith(start)))
    .sort((a, b) => compareKeys(a.start, b.start) || Number(b.isKey) - Number(a.isKey));
  for (let at = 0; at < items.length; ) {
    options.signal.throwIfAborted();
    const item = items[at] as (typeof items)[number];
    if (!item.isKey) {
      at++;
      if (!isBehind(cursor, item.start)) yield* walkEscaped(options, cursor, item);
      continue;
    }
    const keys: string[] = [];
    for (; at < items.length && keys.length < READS_AT_ONCE && items[at]?.isKey === true; at++)
      if (wanted(cursor, items[at]?.start as string)) keys.push(items[at]?.path as string);
    for (const found of await Promise.all(keys.map((path) => readAt(options, path))))
      if (found.readings.some(mayHaveVersions) && wanted(cursor, found.key)) yield found;
  }
}

/** True if the cursor is past every key with this beginning. */
function isBehind({ after }: WalkCursor, start: string): boolean {
  return compareKeys(start, after) < 0 && !after.startsWith(start);
}

async function readAt(options: WalkOptions, path: string): Promise<WalkedKey> {
  const place = { bucket: options.bucket, path };
  const readings = await Promise.all(options.setsOf(place).map((set) => readKey(set, place)));
  return { key: decodeKey(path), place, readings };
}
