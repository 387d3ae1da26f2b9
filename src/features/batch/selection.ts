/** Which versions the filters of a batch job select. */
import type { Glob } from "#base/core/formats/glob.ts";
import type { Filter } from "./definition.ts";
import type { JobRecord } from "./job-store.ts";

/** Whether a version's time meets the filter. */
export function isInTime(filter: Partial<Filter>, { agesFromMs }: JobRecord, modTimeMs: number): boolean {
  const { newerThan, olderThan, createdAfter, createdBefore } = filter;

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
