/**
 * compareSet finds keys in which the drives of a set differ, and heals them (anti-entropy). It is used for drives whose
 * debts are not known. It compares hashes of ranges of the key indexes. If a drive has no complete index of a bucket,
 * the bucket is walked instead. System documents are not indexed; there are few of them, and each is examined.
 */

import { compareKeys } from "../core/key-order.ts";
import type { Locks } from "../core/locks.ts";
import { messageOf } from "../core/message-of.ts";
import { healKey } from "../erasure/repair/heal-version.ts";
import { walkSet } from "../erasure/repair/walk-set.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { IndexRangeAnswer, IndexRangeAsked } from "../storage/drive/drive-upkeep.ts";
import { encodeKey } from "../storage/drive/key-path.ts";
import { HEALED_SYSTEM_FOLDERS, SYSTEM_BUCKET } from "../storage/drive/paths.ts";

const RANGE_KEYS = 1_000;
/** Looks that hashing one range on every drive counts for. It takes milliseconds of the JavaScript thread. */
export const RANGE_LOOKS = 25;

export interface CompareOptions {
  readonly locks: Locks;
  readonly signal: AbortSignal;
  readonly buckets: readonly string[];
  /** Waits until so many more looks may be made. */
  readonly pace: (looks: number) => Promise<void>;
  readonly onFailure: (bucket: string, path: string, message: string) => void;
  /**
   * Compares indexes only. Buckets without a complete index on every drive are skipped, and so are system documents.
   */
  readonly indexed?: boolean;
}
export interface Compared {
  /** Number of ranges whose hashes were compared. */
  readonly ranges: number;
  /** Number of ranges whose hashes differed. */
  readonly different: number;
  readonly keysHealed: number;
  readonly keysFailed: number;
  /** Positions of the drives that were there during the whole comparison. */
  readonly positions: readonly number[];
}

/** Compares and heals. Throws on abort, and if no drive can list a bucket. */
export async function compareSet(set: ErasureSet, options: CompareOptions): Promise<Compared> {
  return await new Comparison(set, options).run();
}

class Comparison {
  private ranges = 0;
  private different = 0;
  private keysHealed = 0;
  private keysFailed = 0;

  constructor(
    private readonly set: ErasureSet,
    private readonly options: CompareOptions,
  ) {}

  async run(): Promise<Compared> {
    const there = this.present();
    const mayWalk = this.options.indexed !== true;
    if (mayWalk) for (const folder of HEALED_SYSTEM_FOLDERS) await this.walk(SYSTEM_BUCKET, folder);
    for (const bucket of this.options.buckets)
      if (!(await this.byRanges(bucket)) && mayWalk) await this.walk(bucket, "");
    const still = new Set(this.present());
    const { ranges, different, keysHealed, keysFailed } = this;
    return { ranges, different, keysHealed, keysFailed, positions: there.filter((position) => still.has(position)) };
  }

  private present(): number[] {
    return [...this.set.drives.keys()].filter((i) => {
      const drive = this.set.drives[i];
      return drive != null && drive.state !== "faulty";
    });
  }

  /** Compares a bucket by ranges. Returns false if a drive has no complete index. */
  private async byRanges(bucket: string): Promise<boolean> {
    for (let after = ""; ; ) {
      this.options.signal.throwIfAborted();
      await this.options.pace(RANGE_LOOKS);
      const first = await this.ask({ bucket, after, last: null, limit: RANGE_KEYS }, false);
      if (first === null) return false;
      // Each drive returns a range of its own length. The shortest one is covered by all drives.
      const ends = first.flatMap(({ last }) => (last === null ? [] : [last])).sort(compareKeys);
      const last = ends[0] ?? null;
      if (!(await this.range(bucket, after, last))) return false;
      if (last === null) return true;
      after = last;
    }
  }

  private async range(bucket: string, after: string, last: string | null): Promise<boolean> {
    const asked = { bucket, after, last, limit: Number.MAX_SAFE_INTEGER };
    const answers = await this.ask(asked, false);
    if (answers === null) return false;
    this.ranges++;
    if (answers.every(({ hash, keys }) => hash === answers[0]?.hash && keys === answers[0].keys)) return true;
    this.different++;
    const told = await this.ask(asked, true);
    if (told === null) return false;
    const keys = new Set(told.flatMap(({ rows }) => [...(rows?.keys() ?? [])]));
    for (const key of [...keys].sort(compareKeys)) {
      const rows = told.map((answer) => answer.rows?.get(key));
      if (rows.some((row) => row !== rows[0])) await this.heal(bucket, encodeKey(key));
    }
    return true;
  }

  /** Returns the answers of the drives that respond, or null if one of them has no complete index. */
  private async ask(asked: IndexRangeAsked, withRows: boolean): Promise<readonly IndexRangeAnswer[] | null> {
    const outcomes = await this.set.each((drive) => drive.upkeep.indexRange(asked, withRows));
    const answers = outcomes.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
    return answers.every((answer) => answer !== null) ? answers : null;
  }

  private async walk(bucket: string, directory: string): Promise<void> {
    const pace = (): Promise<void> => this.options.pace(1);
    for await (const { key, isObject } of walkSet(this.set, { bucket, directory, after: "", pace }))
      if (isObject) await this.heal(bucket, key.path);
  }

  private async heal(bucket: string, path: string): Promise<void> {
    this.options.signal.throwIfAborted();
    await this.options.pace(1);
    try {
      const { healed } = await healKey(this.set, { bucket, path }, this.options.locks, { deep: false });
      if (healed.length > 0) this.keysHealed++;
    } catch (error) {
      if (this.options.signal.aborted) throw error;
      this.keysFailed++;
      this.options.onFailure(bucket, path, messageOf(error));
    }
  }
}
