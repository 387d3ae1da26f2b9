/**
 * walkPage: one page of a listing from a walk over the directories. It serves while too few drives have a key index,
 * and for system documents, which no index contains.
 */
import { compareKeys } from "../../core/key-order.ts";
import { groupOf } from "../../storage/drive/index-page.ts";
import type { VersionSummary } from "../../storage/xl-meta/version-summary.ts";
import { combine } from "../read/locate.ts";
import type { ListedKey, ListPage, ListRequest } from "../read/store.ts";
import { listedVersions } from "../read/stored-version.ts";
import { REMAINS } from "../repair/clear-damage.ts";
import { AFTER_ALL, type WalkCursor, type WalkedKey, type WalkOptions } from "./list-keys.ts";
import { walkKeys } from "./walk-keys.ts";

export async function walkPage(options: WalkOptions, request: ListRequest): Promise<ListPage> {
  const entries: ListedKey[] = [];
  const commonPrefixes: string[] = [];
  const cursor: WalkCursor = { after: request.after, inclusive: request.inclusive };
  if (request.delimiter !== "" && request.after !== "") skipGroup(cursor, request);
  let next = request.after;
  let count = 0;
  for await (const found of walkKeys(options, cursor)) {
    const versions = shownOf(options, found, request.allVersions);
    const [latest] = versions;
    if (latest === undefined || (!request.allVersions && latest.isDeleteMarker)) continue;
    const group = groupOf(found.key, request);
    // The walk goes by directories. If the delimiter is not a slash, it may meet keys of a group that is listed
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

function shownOf(options: WalkOptions, { place, readings }: WalkedKey, all: boolean): readonly VersionSummary[] {
  return readings.length === 0 ? REMAINS : listedVersions(combine(options.setsOf(place), readings), all);
}

/** If the marker is a common prefix, an earlier page returned that prefix, and all keys below it are skipped. */
function skipGroup(cursor: WalkCursor, request: ListRequest): void {
  if (!request.after.startsWith(request.prefix) || compareKeys(request.after, request.prefix) <= 0) return;
  const group = groupOf(request.after, request);
  if (group !== null && group === request.after) cursor.after = group + AFTER_ALL;
}
