/** Which keys and versions the prefixes and filters of a batch job select. */
import { mergedPrefixes } from "../bucket/lifecycle-plan.ts";
import type { Glob } from "../core/formats/glob.ts";
import { compareKeys } from "../core/key-order.ts";
import { isPrefix } from "../object/context/names.ts";
import type { Filter } from "./definition.ts";
import type { JobRecord } from "./job-store.ts";

/** The listings that cover the keys below `prefixes` after `cursor`, in order and without overlap. */
export function rangesOf(prefixes: readonly string[], cursor: string): { prefix: string; after: string }[] {
  return mergedPrefixes(prefixes.length === 0 ? [""] : prefixes)
    .filter((prefix) => isPrefix(prefix) && (cursor.startsWith(prefix) || compareKeys(cursor, prefix) < 0))
    .map((prefix) => ({ prefix, after: cursor.startsWith(prefix) ? cursor : "" }));
}

/** Whether a version's time meets the filter. A version that is newer than the job never does. */
export function isInTime(filter: Partial<Filter>, { startedMs, agesFromMs }: JobRecord, modTimeMs: number): boolean {
  const { newerThan, olderThan, createdAfter, createdBefore } = filter;
  if (modTimeMs > startedMs) return false;

  const ageMs = agesFromMs - modTimeMs;
  if (olderThan && ageMs <= olderThan) return false;
  if (newerThan && ageMs >= newerThan) return false;

  if (createdAfter !== undefined && modTimeMs <= createdAfter) return false;
  return createdBefore === undefined || modTimeMs < createdBefore;
}

/** Whether a version's tags and metadata meet `how` of the filter's. Names are compared without case. */
export function hasLabels(
  filter: Pick<Filter, "tags" | "metadata">,
  how: "every" | "some",
  version: { readonly tagging: string; readonly metadata: Iterable<readonly [string, string]> },
): boolean {
  const meets = (wanted: readonly { key: string; value: Glob }[], given: Iterable<readonly [string, string]>) =>
    wanted.length === 0 ||
    wanted[how](({ key, value }) =>
      [...given].some(([name, text]) => name.toLowerCase() === key.toLowerCase() && value.matches(text)),
    );

  return meets(filter.tags, new URLSearchParams(version.tagging)) && meets(filter.metadata, version.metadata);
}
