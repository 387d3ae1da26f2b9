/**
 * Compares a key index with the drive's directory tree or with another drive's index. Key ranges are compared by a hash
 * of the drive-independent fields; individual keys only where the hashes differ.
 */
import { compareKeys } from "#base/core/key-order.ts";
import type { TableRow } from "#base/sys/ordered-table.ts";
import type { ObjectPath } from "../drive/drive.ts";
import type { FoundMeta } from "../xl-meta/xl-meta.ts";
import { indexRow, isOfReadableFile } from "./index-row.ts";
import type { KeyIndex } from "./key-index.ts";
import { RowCache } from "./row-cache.ts";

const VERIFIED_KEYS = 1_000;

export interface RowDifference {
  readonly key: string;
  readonly kind: "missing-in-index" | "missing-in-tree" | "differs";
}

/**
 * Compares the rows between `after` and `last` (included; null = to the end) with the rows that were found, in order.
 * Equal hashes cost no comparison of keys.
 */
export function verifyRange(
  index: KeyIndex,
  range: { readonly bucket: string; readonly after: string; readonly last: string | null },
  found: readonly Pick<TableRow, "key" | "value">[],
): readonly RowDifference[] {
  const { rows } = readRange(index, { ...range, limit: Number.MAX_SAFE_INTEGER });
  if (rows.length === found.length && hashOf(rows) === hashOf(found)) return [];

  const out: RowDifference[] = [];
  let at = 0;
  for (const row of rows) {
    for (; at < found.length && compareKeys(keyAt(found, at), row.key) < 0; at++) {
      out.push({ key: keyAt(found, at), kind: "missing-in-index" });
    }

    if (at < found.length && keyAt(found, at) === row.key) {
      if (found[at]?.value !== row.value) out.push({ key: row.key, kind: "differs" });
      at++;
    } else {
      out.push({ key: row.key, kind: "missing-in-tree" });
    }
  }

  for (; at < found.length; at++) out.push({ key: keyAt(found, at), kind: "missing-in-index" });
  return out;
}

function keyAt(rows: readonly Pick<TableRow, "key">[], at: number): string {
  return (rows[at] as Pick<TableRow, "key">).key;
}

function readRange(
  index: KeyIndex,
  range: { readonly bucket: string; readonly after: string; readonly last: string | null; readonly limit: number },
): { readonly rows: readonly TableRow[]; readonly resume: string | null } {
  const rows: TableRow[] = [];
  for (let from = range.after; ; ) {
    const left = Math.min(VERIFIED_KEYS, range.limit - rows.length);
    const request = { bucket: range.bucket, from, inclusive: false, before: null, limit: left, withExtra: false };
    const slice = index.range(request);

    for (const row of slice.rows) {
      if (range.last !== null && compareKeys(row.key, range.last) > 0) return { rows, resume: null };
      rows.push(row);
    }

    if (slice.resume === null || rows.length >= range.limit) return { rows, resume: slice.resume };
    from = slice.resume;
  }
}

/** Hashes rows. Each key's length is included, so that different lists never serialize alike. */
function hashOf(rows: readonly Pick<TableRow, "key" | "value">[]): bigint {
  let hash = 0n;
  for (const { key, value } of rows) hash = Bun.hash.xxHash64(`${key.length} ${key}${value}`, hash) as bigint;
  return hash;
}

/** The hash that `hashRange` gives for a key whose row agrees with this xl.meta. Null: the file is not readable. */
export function expectedRowHash(path: ObjectPath, meta: FoundMeta): bigint | null {
  const { key, value } = indexRow(path, meta, 0n, new RowCache());
  return value !== null && isOfReadableFile(value) ? hashOf([{ key, value }]) : null;
}

/**
 * The hash of a range, to be compared with another drive's. `withRows`: with a hash for each key, to find the keys that
 * differ.
 */
export function hashRange(
  index: KeyIndex,
  request: { readonly bucket: string; readonly after: string; readonly last: string | null; readonly limit: number },
  withRows: boolean,
): { hash: bigint; keys: number; last: string | null; rows: ReadonlyMap<string, bigint> | null } {
  const { rows, resume } = readRange(index, request);
  const each = withRows ? new Map(rows.map((row) => [row.key, hashOf([row])])) : null;
  return { hash: hashOf(rows), keys: rows.length, last: resume, rows: each };
}
