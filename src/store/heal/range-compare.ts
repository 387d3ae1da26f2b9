/**
 * Finds the keys in which the drives of a set differ (anti-entropy), by hashes of ranges of their key indexes. Equal
 * ranges need no read of any key.
 */
import { compareKeys } from "#base/core/key-order.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import type { IndexRangeRequest, IndexRangeResponse } from "#store/storage/drive/drive.ts";
import { encodeKey } from "#store/storage/drive/key-path.ts";

const RANGE_KEYS = 1_000;
/** Operations that hashing one range on every drive counts for. It takes milliseconds of the JavaScript thread. */
export const RANGE_OPERATIONS = 25;

interface ComparedRange {
  readonly differing: readonly string[];
  /** Its last key; null = it reaches the end of the bucket. */
  readonly last: string | null;
}

export class RangeComparison {
  /** Numbers of ranges whose hashes were compared, and of those that differed. */
  ranges = 0;
  different = 0;
  /** The rows that the ranges have covered. */
  rows = 0;

  constructor(
    private readonly set: ErasureSet,
    private readonly pass: Pick<Pass, "pace">,
  ) {}

  /** Whether every responding drive has a complete index of the bucket. */
  async isIndexed(bucket: string): Promise<boolean> {
    return (await this.query({ bucket, after: "", last: null, limit: 1 }, false)) !== null;
  }

  /** Yields the keys of a bucket that differ. Returns false, unfinished, if a drive has no complete index. */
  async *differences(bucket: string): AsyncGenerator<Entry, boolean> {
    for (let after: string | null = ""; after !== null; ) {
      const range = await this.next(bucket, after);
      if (range === null) return false;

      for (const key of range.differing) {
        await this.pass.pace(1);
        yield { key: { bucket, path: encodeKey(key) } };
      }
      after = range.last;
    }
    return true;
  }

  /** Compares the range that follows a key. Null: a drive has no complete index. */
  async next(bucket: string, after: string): Promise<ComparedRange | null> {
    await this.pass.pace(RANGE_OPERATIONS);
    const first = await this.query({ bucket, after, last: null, limit: RANGE_KEYS }, false);
    if (first === null) return null;
    this.rows += Math.max(0, ...first.map(({ keys }) => keys));

    // Each drive returns a range of its own length. The shortest one is covered by all drives.
    const ends = first.flatMap(({ last }) => (last === null ? [] : [last])).sort(compareKeys);
    const last = ends[0] ?? null;
    const isSameRange = first.every((one) => one.last === last);
    const range = { bucket, after, last, limit: Number.MAX_SAFE_INTEGER };

    const differing = await this.differing(range, isSameRange ? first : null);
    return differing === null ? null : { differing, last };
  }

  /**
   * Returns the keys of a range whose index rows differ between drives, or null if the drives cannot be compared.
   * `known`: the drives' hashes of the range, if the caller has them.
   */
  private async differing(
    range: IndexRangeRequest,
    known: readonly IndexRangeResponse[] | null,
  ): Promise<readonly string[] | null> {
    const hashed = known ?? (await this.query(range, false));
    if (hashed === null) return null;

    this.ranges++;
    if (hashed.every(({ hash, keys }) => hash === hashed[0]?.hash && keys === hashed[0].keys)) return [];

    this.different++;
    const listed = await this.query(range, true);
    if (listed === null) return null;

    const keys = new Set(listed.flatMap(({ rows }) => [...(rows?.keys() ?? [])]));
    const differs = (key: string): boolean => listed.some(({ rows }) => rows?.get(key) !== listed[0]?.rows?.get(key));
    return [...keys].filter(differs).sort(compareKeys);
  }

  /**
   * The responses of the online drives. Null if one of them fails or has no complete index: it would otherwise count as
   * compared without having taken part.
   */
  private async query(request: IndexRangeRequest, withRows: boolean): Promise<readonly IndexRangeResponse[] | null> {
    const outcomes = await this.set.each((drive) => drive.maintenance.indexRange(request, withRows));

    const responses: IndexRangeResponse[] = [];
    for (const [position, outcome] of outcomes.entries()) {
      if (outcome.ok && outcome.value !== null) responses.push(outcome.value);
      else if (outcome.ok || isOnline(this.set.drives[position] ?? null)) return null;
    }
    return responses;
  }
}
