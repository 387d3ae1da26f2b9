/** Anti-entropy by key indexes: what the hash of a range covers, and that equal ranges need no read of any key. */
import { expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { RANGE_OPERATIONS, RangeComparison } from "#store/heal/range-compare.ts";
import type { DriveOutcome, IndexRangeRequest, IndexRangeResponse } from "#store/storage/drive/drive.ts";

test("a range of a thousand keys counts as many I/O operations, because it takes as much time", async () => {
  const ends = ["k1", "k2", null];
  const indexRange = ({ after, limit }: IndexRangeRequest): Promise<DriveOutcome<IndexRangeResponse | null>> => {
    const last = limit > 1_000 ? null : (ends[after === "" ? 0 : Number(after.slice(1))] ?? null);
    return Promise.resolve(good({ hash: "same", keys: 1_000, last, rows: null } as unknown as IndexRangeResponse));
  };
  const drives = [0, 1].map(() => ({ state: "ok", maintenance: { indexRange } }));
  const each = (work: (drive: unknown) => Promise<unknown>): Promise<unknown[]> => Promise.all(drives.map(work));
  const set = { drives, each } as unknown as ErasureSet;
  const inspections: number[] = [];
  const pace = (count: number): Promise<void> => {
    inspections.push(count);
    return Promise.resolve();
  };
  const comparison = new RangeComparison(set, { pace });
  expect(await Array.fromAsync(comparison.differences("bucket"))).toEqual([]);
  expect(comparison).toMatchObject({ ranges: 3, different: 0 });
  expect(inspections).toEqual([RANGE_OPERATIONS, RANGE_OPERATIONS, RANGE_OPERATIONS]);
  expect(RANGE_OPERATIONS).toBeGreaterThanOrEqual(10);
});
