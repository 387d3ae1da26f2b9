/**
 * ComparisonJob (anti-entropy) compares a set's drives and heals what differs, when it is unknown what a drive has
 * missed: after a crash, a long outage, or a period under MinIO. Buckets are compared by their key indexes, once those
 * are built, and walked only if a drive cannot build one. System documents are not indexed and are always walked.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { bucketsOfSet } from "#store/jobs/set-buckets.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { requireQuorum, waitForIndexes, walkBucket } from "#store/jobs/walk-keys.ts";
import { type Drive, DriveError, type ObjectPath } from "#store/storage/drive/drive.ts";
import { isBucketDirectory, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { type BucketDeps, makeBuckets } from "./hints/hint-replay.ts";
import type { OrphanedHints } from "./hints/orphaned-hints.ts";
import { RangeComparison } from "./range-compare.ts";
import { type RepairDeps, repairKey } from "./repair-key.ts";

export const COMPARISON: JobKind = {
  name: "compare",
  scope: "node",
  pollMs: 5_000,
  speed: { operationsPerSecond: 2_000, bytesPerSecond: 2 ** 40, driveShare: DRIVE_SHARE.urgent },
};
/** After this many keys a walk checks whether the indexes, which build much faster, are complete by now. */
const INDEX_CHECK_KEYS = 10_000;
const READ_AHEAD = 8;

export interface ComparisonDeps extends RepairDeps, BucketDeps {
  /** Absent: no other node writes to the drives. */
  readonly left?: OrphanedHints | undefined;
  /** True while missed writes are replayed on the set. The comparison would heal the same keys a second time. */
  readonly isReplaying: () => boolean;
}

export class ComparisonJob implements Job {
  readonly concurrency = 4;
  /** Only the search rests. A visit restores redundancy. */
  readonly visitWeight = 0;
  /** Comparisons that have ended since the start of the process. */
  comparisons = 0;
  /** Positions of the drives that have been online since the pass began. */
  private positions: readonly number[] = [];
  private ranges: RangeComparison | null = null;

  constructor(
    readonly set: ErasureSet,
    private readonly hintStore: HintStore,
    private readonly deps: ComparisonDeps,
  ) {}

  /**
   * Returns the id of a new pass if a comparison should run now, or null. A comparison is never resumed: the keys
   * before its cursor may differ again after what interrupted it.
   */
  due({ round }: Pass["status"]): string | null {
    const { set, hintStore, deps } = this;
    const isNeeded =
      this.online().some((i) => hintStore.needsComparison(i)) || deps.left?.needsComparison(set) === true;
    if (!isNeeded || deps.isReplaying()) return null;

    requireQuorum(set);
    return String(round + 1);
  }

  async begin(): Promise<void> {
    await this.hintStore.meetLateDrives();
    if (this.hintStore.isRefused) throw new QuorumError("ReadQuorum", "half of the drives are stale");

    const { log } = this.deps;
    // After a takeover, operators wait for the comparison. Otherwise it follows any return of a drive.
    if (this.hintStore.hasForeignWrites) log.info("drive comparison started", this.set.logFields);
    else log.debug("drive comparison started", this.set.logFields);

    await this.hintStore.flush(); // frees the space of dropped hints for new ones
    this.hintStore.comparisonBegins();
    this.positions = this.online();
  }

  async *entries(pass: Pass): AsyncGenerator<Entry> {
    const pace: Pass["pace"] = (operations) => {
      this.dropOffline();
      return pass.pace(operations);
    };
    const watched: Pass = {
      signal: pass.signal,
      status: pass.status,
      pace,
      report: () => pass.report(),
      skip: (directory, error) => pass.skip(directory, error),
    };
    const ranges = new RangeComparison(this.set, watched);
    this.ranges = ranges;

    const buckets = await bucketsOfSet(this.set);
    const certain = buckets.filter(({ isCertain }) => isCertain).map(({ name }) => name);
    for (const position of this.positions) await makeBuckets(this.set.drives[position] as Drive, certain, this.deps);

    yield* walkBucket(this.set, watched, { bucket: SYSTEM_BUCKET, path: "" });

    await waitForIndexes(this.set, pass.signal, "all");
    for (const { name } of buckets) if (isBucketDirectory(name)) yield* this.entriesOf(name, ranges, watched);
    requireQuorum(this.set);
  }

  private async *entriesOf(bucket: string, ranges: RangeComparison, pass: Pass): AsyncGenerator<Entry> {
    if (yield* ranges.differences(bucket)) return;

    let walked = 0;
    for await (const entry of walkBucket(this.set, pass, { bucket, path: "" }, { readAhead: READ_AHEAD })) {
      yield entry;
      walked++;

      const isIndexed = walked % INDEX_CHECK_KEYS === 0 && (await ranges.isIndexed(bucket));
      if (isIndexed && (yield* ranges.differences(bucket))) return;
    }
  }

  /**
   * Repairs one key. Each key that a drive still lacks afterwards is recorded as a hint, so the drive counts as lagging
   * until it is healed.
   */
  async visit({ key }: Entry, { status }: Pass): Promise<void> {
    try {
      const { healed, lacking } = await repairKey(this.set, key, this.deps, { deep: false });
      if (healed.length > 0) status.found++;
      this.addHint(key, lacking);
    } catch (error) {
      if (error instanceof DriveError) this.addHint(key, (await inspectKey(this.set, key, { deep: false })).lacking);
      throw error;
    }
  }

  async end({ status }: Pass): Promise<void> {
    const { set, hintStore, deps } = this;
    this.dropOffline();
    this.comparisons++;

    const isTakeover = hintStore.hasForeignWrites; // false once the drives count as compared
    hintStore.compared(this.positions);
    deps.left?.compared(set);
    await hintStore.flush();
    await hintStore.clearForeignNotes();

    const fields = {
      ...set.logFields,
      ranges: this.ranges?.ranges ?? 0,
      different: this.ranges?.different ?? 0,
      keysHealed: status.found,
      keysFailed: status.failed.length + status.dropped,
      drives: this.positions.length,
    };
    if (isTakeover || fields.keysHealed + fields.keysFailed > 0) deps.log.info("drive comparison finished", fields);
    else deps.log.debug("drive comparison finished", fields);
  }

  private addHint(key: ObjectPath, positions: readonly number[]): void {
    if (positions.length > 0) this.hintStore.addHint({ key, stamp: this.set.clock.nowNs(), removed: [] }, positions);
  }

  private online(): readonly number[] {
    return this.set.present().filter((position) => isOnline(this.set.drives[position] ?? null));
  }

  private dropOffline(): void {
    this.positions = this.positions.filter((position) => isOnline(this.set.drives[position] ?? null));
  }
}
