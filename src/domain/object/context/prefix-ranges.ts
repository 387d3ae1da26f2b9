/** Turns a list of prefixes and a cursor into listings. */

import { compareKeys } from "#base/core/key-order.ts";
import { mergedPrefixes } from "#domain/bucket/lifecycle-plan.ts";
import { isPrefix } from "./names.ts";

/** The listings that cover the keys below `prefixes` after `cursor`, in order and without overlap. None means all. */
export function rangesOf(prefixes: readonly string[], cursor: string): { prefix: string; after: string }[] {
  return mergedPrefixes(prefixes.length === 0 ? [""] : prefixes)
    .filter((prefix) => isPrefix(prefix) && (cursor.startsWith(prefix) || compareKeys(cursor, prefix) < 0))
    .map((prefix) => ({ prefix, after: cursor.startsWith(prefix) ? cursor : "" }));
}
