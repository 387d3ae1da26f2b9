/**
 * One page of a listing from one drive's key index, in key order. Keys with a common prefix become one entry, and a
 * seek skips the rest of them. In-doubt keys are flagged, even if the index does not show them. A page may be short:
 * only `resume` indicates whether there is more.
 */
import { compareKeys, endOfPrefix } from "#base/core/key-order.ts";
import type { TableRow } from "#base/sys/ordered-table.ts";
import { groupOf, type IndexEntry, type IndexListRequest, type IndexPage } from "../drive/index-page.ts";
import { isShown } from "./index-row.ts";
import type { IndexSlice, KeyIndex } from "./key-index.ts";

/** Maximum rows scanned for one page, listed or not. */
const SCANNED_MAX = 4096;
/** Rows to read after a seek. One is enough where one common prefix follows another. */
const ROWS_AFTER_A_SEEK = 1;

/** Lists one page of the index. `doubts` are the bucket's keys that are in doubt on this drive. */
export function listIndex(index: KeyIndex, request: IndexListRequest, doubts: readonly string[]): IndexPage {
  const { prefix, limit } = request;
  const before = prefix === "" ? null : endOfPrefix(prefix);
  const entries: IndexEntry[] = [];
  let [from, inclusive] = startOf(request);
  let scanned = 0;
  let step = request.delimiter === "" ? limit : Math.min(limit, ROWS_AFTER_A_SEEK);

  for (;;) {
    const withExtra = request.allVersions;
    const range = { bucket: request.bucket, from, inclusive, before, limit: Math.max(1, step), withExtra };
    const slice = withDoubts(index.range(range), range, doubts);

    // The first key after the common prefix that was just listed; null = none was.
    let seek: string | null = null;
    for (const row of slice.rows) {
      scanned++;
      const group = groupOf(row.key, request);
      if (group !== null && row.inDoubt !== true && !isShown(row.value, request.allVersions)) continue;

      entries.push({ key: row.key, group, value: row.value, extra: row.extra, inDoubt: row.inDoubt === true });
      if (group === null) {
        if (entries.length < limit) continue;
        return { entries, resume: row.key, resumeInclusive: false };
      }

      seek = endOfPrefix(group);
      if (seek === null) return lastPage(entries);
      if (entries.length >= limit) return { entries, resume: seek, resumeInclusive: true };
      break;
    }

    if (seek !== null) {
      from = seek;
      inclusive = true;
      step = ROWS_AFTER_A_SEEK;
    } else if (slice.resume !== null) {
      from = slice.resume;
      inclusive = false;
      step = Math.min(step * 4, limit);
    } else {
      return lastPage(entries);
    }
    if (scanned >= SCANNED_MAX) return { entries, resume: from, resumeInclusive: inclusive };
  }
}

function lastPage(entries: readonly IndexEntry[]): IndexPage {
  return { entries, resume: null, resumeInclusive: false };
}

function startOf({ prefix, after, inclusive }: IndexListRequest): [from: string, inclusive: boolean] {
  return compareKeys(after, prefix) < 0 || (after === prefix && inclusive) ? [prefix, true] : [after, inclusive];
}

interface Row extends TableRow {
  readonly inDoubt?: boolean;
}

function withDoubts(
  { rows, resume }: IndexSlice,
  range: { readonly from: string; readonly inclusive: boolean; readonly before: string | null },
  doubts: readonly string[],
): { readonly rows: readonly Row[]; readonly resume: string | null } {
  const inRange = (key: string): boolean => {
    const order = compareKeys(key, range.from);
    if (order < 0 || (order === 0 && !range.inclusive)) return false;
    if (resume !== null && compareKeys(key, resume) > 0) return false;
    return range.before === null || compareKeys(key, range.before) < 0;
  };

  const here = doubts.filter(inRange);
  if (here.length === 0) return { rows, resume };

  const wanted = new Set(here);
  const out: Row[] = rows.map((row) => ({ ...row, inDoubt: wanted.delete(row.key) }));
  for (const key of wanted) out.push({ key, value: "", extra: null, inDoubt: true });
  return { rows: out.sort((a, b) => compareKeys(a.key, b.key)), resume };
}
