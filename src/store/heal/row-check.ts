/**
 * Merges a stretch of a walk with the drives' key indexes, and corrects the rows that are missing, wrong, or without a
 * file. The walk has read each xl.meta already, so only a key whose row differs is read again.
 */
import { compareKeys } from "#base/core/key-order.ts";
import { recheckUnlessLost } from "#store/erasure/list/stale-rows.ts";
import type { DriveView } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import type { Drive, ObjectPath } from "#store/storage/drive/drive.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { rangesOfStretch } from "./walk-order.ts";

const PAGE_ROWS = 160;

export interface Stretch {
  readonly bucket: string;
  /** The path before the first entry, and that of the last; null = the walk has reached the end of the bucket. */
  readonly from: string;
  readonly to: string | null;
  /** Their views have the hashes of the rows. */
  readonly entries: readonly Entry[];
}

/** Key -> hash of its row, by position. Null: the drive fails, or has no complete index. */
type Rows = readonly (ReadonlyMap<string, bigint> | null)[];

/** Returns the number of corrections. Drives that fail are left out. */
export async function correctRows(set: ErasureSet, pass: Pass, stretch: Stretch): Promise<number> {
  const { bucket, entries } = stretch;
  const walked = new Map(entries.map(({ key, views }) => [decodeKey(key.path), views ?? []]));
  /** The keys whose rows need no further look, by position. */
  const settled = set.drives.map(() => new Set<string>());
  let corrected = 0;

  for await (const page of pagesOf(set, pass, stretch)) {
    const withoutFile = new Set<string>();
    for (const [position, rows] of page.entries()) {
      for (const key of rows === null ? walked.keys() : []) settled[position]?.add(key);

      for (const [key, hash] of rows ?? []) {
        const view = walked.get(key)?.[position];
        if (view === null) continue;
        if (view?.row == null) withoutFile.add(key);
        else if (view.row === hash) settled[position]?.add(key);
      }
    }

    // Also the keys that were written after the walk listed their folder, or that it finds under another path.
    for (const key of withoutFile) {
      await pass.pace(1);
      if (await recheckUnlessLost(set, bucket, key)) corrected++;
    }
  }

  for (const { key, views = [] } of entries) {
    const name = decodeKey(key.path);
    const corrections = set.drives.flatMap((drive, position) => {
      const view = views[position];
      const isOpen = drive !== null && view?.hasMeta === true && settled[position]?.has(name) === false;
      return isOpen ? [correctRow(drive, key, view)] : [];
    });
    if (corrections.length === 0) continue;

    corrected += (await Promise.all(corrections)).filter(Boolean).length;
    await pass.pace(1);
  }
  return corrected;
}

async function* pagesOf(set: ErasureSet, pass: Pass, { bucket, from, to }: Stretch): AsyncGenerator<Rows> {
  for (const range of rangesOfStretch(from, to)) {
    for (let after: string | undefined = range.after; after !== undefined; ) {
      await pass.pace(1);
      const request = { bucket, after, last: range.last, limit: PAGE_ROWS };
      const outcomes = await set.each((drive) => drive.maintenance.indexRange(request, true));
      const pages = outcomes.map((outcome) => (outcome.ok ? outcome.value : null));
      yield pages.map((page) => page?.rows ?? null);

      const ends: string[] = pages.flatMap((page) => page?.last ?? []);
      after = ends.sort(compareKeys)[0];
    }
  }
}

/** Makes a drive correct a key's index row from the current xl.meta. Returns whether the row was missing or wrong. */
async function correctRow({ maintenance }: Drive, { bucket, path }: ObjectPath, view: DriveView): Promise<boolean> {
  const added = await maintenance.indexMissing(bucket, [path]);
  if (added.ok && added.value > 0) return true;
  if (view.row === null) return false; // the row of an unreadable file may be the only proof of a lost version

  const rechecked = await maintenance.recheckRow(bucket, decodeKey(path));
  return rechecked.ok && rechecked.value;
}
