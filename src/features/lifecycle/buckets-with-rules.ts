/** The buckets that have enabled lifecycle rules. Only changed buckets are read again, apart from a periodic check. */

import { QuorumError } from "#base/core/quorum-error.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Bucket, Buckets } from "#domain/bucket/catalog.ts";
import { type RuleSummary, summaryOf } from "./bucket-state.ts";

/** Finds a change whose node died before it was announced. */
const RELIST_MS = 10 * 60_000;

export class BucketsWithRules {
  /** Not the buckets themselves, whose settings would escape the limit of their cache. */
  private readonly known = new Map<string, RuleSummary>();
  private changed = new Set<string>();
  /** By `elapsedMs`. Null: all buckets must be listed. */
  private listedMs: number | null = null;

  constructor(
    private readonly buckets: Buckets,
    private readonly clock: Clock,
  ) {}

  /** Records that a bucket's settings have changed. Null means all buckets. */
  invalidate(name: string | null): void {
    if (name === null) {
      this.listedMs = null;
      this.changed.clear();
    } else {
      this.changed.add(name);
    }
  }

  /**
   * Returns the buckets that have rules, except those whose settings cannot be read. Calls must not overlap. Throws
   * QuorumError if the buckets cannot be listed.
   */
  async current(): Promise<ReadonlyMap<string, RuleSummary>> {
    if (this.listedMs === null || this.clock.elapsedMs() - this.listedMs >= RELIST_MS) await this.relist();

    const names = this.changed;
    this.changed = new Set();
    for (const name of names) {
      try {
        this.note(name, await this.buckets.get(name));
      } catch (error) {
        if (!(error instanceof QuorumError)) throw error;
        this.known.delete(name);
        this.changed.add(name);
      }
    }
    return this.known;
  }

  private async relist(): Promise<void> {
    this.listedMs = this.clock.elapsedMs();
    const gone = new Set(this.known.keys());

    try {
      for await (const { name, settings } of this.buckets.list()) {
        gone.delete(name);
        if (settings === null) this.changed.add(name);
        else this.note(name, settings);
      }
    } catch (error) {
      this.listedMs = null;
      throw error;
    }

    for (const name of gone) this.known.delete(name);
  }

  private note(name: string, bucket: Bucket | null): void {
    if (bucket?.lifecycle.some(({ isEnabled }) => isEnabled) === true) this.known.set(name, summaryOf(bucket));
    else this.known.delete(name);
  }
}
