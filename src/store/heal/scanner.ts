/**
 * ScanJob makes short rounds over a set, whose cost does not grow with the number of objects. A round compares some
 * ranges of the drives' key indexes, and visits the system documents, the open uploads and a sample of the objects.
 * Ranges and sample continue where the last round stopped, so a small set is checked whole each time. The full walk of
 * a large one is the scrub's.
 *
 * A visit checks that all drives have the same versions and data files of the right size, and what tree-check.ts says.
 * Incomplete keys go to the heal queue.
 */
import { z } from "zod";
import { compareKeys } from "#base/core/key-order.ts";
import { LastMinute } from "#base/observe/metrics/last-minute.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { bucketsOfSet } from "#store/jobs/set-buckets.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { waitForIndexes, walkBucket } from "#store/jobs/walk-keys.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { encodeKey } from "#store/storage/drive/key-path.ts";
import { isBucketDirectory, isUploadKey, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { RangeComparison } from "./range-compare.ts";
import { inspectOrRepair, type RepairDeps, repairKey } from "./repair-key.ts";
import type { TreeCheck } from "./tree-check.ts";

/** Directories or keys per second, by the names of MinIO's scanner speeds. */
const SPEEDS = { fastest: 1_000_000, fast: 4_000, default: 500, slow: 100, slowest: 20 } as const;
const POLL_MS_MAX = 60_000;
/** What a round compares and visits. Each takes a cold hard disk one or two minutes. */
const ROUND = { rows: 250_000, directories: 10_000 };
/** Each finding extends the sample, so that it does not end while one key in a hundred is damaged. */
const DIRECTORIES_A_FINDING = 100;
/** The id of a round that visits every directory. */
const WHOLE = "whole";

const BEGINNING = { bucket: "", path: "" };
const CURSOR = z.object({ bucket: z.string(), path: z.string() });
/** Where the comparison and the sample continue. The path of `ranges` is a key of the index. */
const CURSORS = z.object({ ranges: CURSOR, sample: CURSOR }).catch({ ranges: BEGINNING, sample: BEGINNING });

export interface ScanSettings {
  readonly scanSpeed: keyof typeof SPEEDS;
  /** Pause between two rounds. */
  readonly scanIntervalMs: number;
  /** Minimum age of orphans and staged files, and how long a version must have been dangling, before removal. */
  readonly scanGraceMs: number;
  readonly staleUploadMs: number;
  /** The size of a round. Default: ROUND. */
  readonly scanRound?: typeof ROUND;
}

export function scanKind({ scanSpeed, scanIntervalMs }: ScanSettings): JobKind {
  const speed = { operationsPerSecond: SPEEDS[scanSpeed], bytesPerSecond: 2 ** 40, driveShare: DRIVE_SHARE.routine };
  return { name: "scan", scope: "leased", pollMs: Math.min(POLL_MS_MAX, scanIntervalMs), speed };
}

export class ScanJob implements Job {
  readonly concurrency = 1;
  /** Since the start of the process. */
  readonly totals = { objects: 0, directories: 0, versions: 0, buckets: 0, rounds: 0, damaged: 0 };
  readonly lastMinute = { objects: new LastMinute(), versions: new LastMinute() };
  readonly tracedAs = { type: "scanner", name: "scanner.ScanObject" } as const;
  /** The value of `findings` that the status includes. */
  private counted = 0;

  constructor(
    readonly set: ErasureSet,
    readonly check: TreeCheck,
    private readonly settings: ScanSettings,
    private readonly deps: RepairDeps,
  ) {}

  /**
   * Returns the id of the pass that should run now, or null. `isForced`: the heal queue has lost a report, which can be
   * of any key.
   */
  due({ id, endedMs }: JobStatus, isForced: boolean): string | null {
    if (isForced) return WHOLE;
    if (endedMs === null) return id;
    return hasPassed(this.settings.scanIntervalMs, endedMs, this.set.clock.nowMs()) ? "" : null;
  }

  begin({ signal }: Pass): Promise<void> {
    return waitForIndexes(this.set, signal, "most");
  }

  async *entries(pass: Pass): AsyncGenerator<Entry> {
    const { set } = this;
    const { status } = pass;
    const { bucket, path } = status;

    const buckets = (await bucketsOfSet(set)).map(({ name }) => name);
    const isInSample = bucket !== "" && bucket !== SYSTEM_BUCKET;
    if (isInSample) return yield* this.sample(pass, buckets, { bucket, path });

    const ranges = await this.compareRanges(pass, buckets, CURSORS.parse(status.own).ranges);
    const cursors = { ...CURSORS.parse(status.own), ranges };
    status.own = cursors;

    yield* walkBucket(set, pass, { bucket: SYSTEM_BUCKET, path }, { directories: true });
    yield* this.sample(pass, buckets, status.id === WHOLE ? BEGINNING : cursors.sample);
  }

  /** Heals the keys that differ, and returns where to continue. Skips buckets while a drive has no complete index. */
  private async compareRanges(pass: Pass, buckets: readonly string[], from: ObjectPath): Promise<ObjectPath> {
    const ranges = new RangeComparison(this.set, pass);
    const { rows } = this.settings.scanRound ?? ROUND;

    for (const { bucket, path } of startsAfter(buckets.filter(isBucketDirectory), from)) {
      for (let after: string | null = path; after !== null; ) {
        if (ranges.rows >= rows) return { bucket, path: after };

        const range = await ranges.next(bucket, after);
        for (const key of range?.differing ?? []) await this.repair({ bucket, path: encodeKey(key) }, pass);
        after = range?.last ?? null;
      }
    }
    return BEGINNING;
  }

  private async repair(key: ObjectPath, pass: Pass): Promise<void> {
    await pass.pace(1);
    try {
      const { healed } = await repairKey(this.set, key, this.deps, { deep: false });
      if (healed.length > 0) this.totals.damaged++;
    } catch {
      this.set.resources.damage.report({ ...key, why: "differs" }); // the heal queue retries and logs
    }
  }

  private async *sample(pass: Pass, buckets: readonly string[], from: ObjectPath): AsyncGenerator<Entry> {
    const { status } = pass;
    const { directories } = this.settings.scanRound ?? ROUND;
    const findingsBefore = this.findings;
    const continueAfter = ({ bucket, path }: ObjectPath): void => {
      status.own = { ...CURSORS.parse(status.own), sample: { bucket, path } };
    };

    let visited = 0;
    for (const after of startsAfter(buckets, from)) {
      for await (const entry of this.check.walk(pass, after)) {
        yield entry;
        visited++;

        const wanted = directories + DIRECTORIES_A_FINDING * (this.findings - findingsBefore);
        if (visited >= wanted && status.id !== WHOLE) return continueAfter(entry.key);
      }
      this.totals.buckets++;
    }
    continueAfter(BEGINNING);
  }

  async visit(entry: Entry, pass: Pass): Promise<void> {
    const { set, totals, check, deps } = this;
    const { key } = entry;
    await pass.pace(0); // the rest that the last visit has earned

    const isObject = await check.tidy(entry);
    if (isUploadKey(key)) {
      if (isObject && (await repairKey(set, key, deps, { deep: false })).healed.length > 0) pass.status.found++;
      return;
    }

    totals[isObject ? "objects" : "directories"]++;
    if (!isObject) return;

    const startedMs = set.clock.elapsedMs();
    const condition = await inspectOrRepair(set, key, deps, { deep: false });
    const endedMs = set.clock.elapsedMs();
    this.lastMinute.objects.add(endedMs, 1, endedMs - startedMs);
    this.lastMinute.versions.add(endedMs, condition?.versions ?? 0, endedMs - startedMs);
    if (condition === null) return;

    totals.versions += condition.versions;
    if (condition.lacking.length > 0) {
      totals.damaged++;
      set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
    }
    await check.classify(key, condition.dangling, pass.status);
  }

  async end({ status }: Pass): Promise<void> {
    const { set, totals, deps } = this;
    const checked = await set.each((drive) => drive.maintenance.checkIndex());
    const damaged = checked.filter((o) => o.ok && !o.value).length;

    totals.rounds++;
    status.found += damaged + this.findings - this.counted;
    this.counted = this.findings;

    const { round, keys, found, startedMs } = status;
    const seconds = Math.round((set.clock.nowMs() - startedMs) / 1000);
    const fields = { ...set.logFields, round, keys, found, seconds };
    if (found > 0) deps.log.info("scan finished", fields);
    else deps.log.debug("scan finished", fields);
  }

  /** The number of problems that the scanner has found since the process started. */
  private get findings(): number {
    const { orphans, quarantined, indexRows } = this.check.totals;
    return this.totals.damaged + orphans + quarantined + indexRows;
  }
}

/** Returns the path after which the scan continues, for each bucket that is not wholly before the cursor. */
function startsAfter(buckets: readonly string[], cursor: ObjectPath): ObjectPath[] {
  const left = buckets.filter((bucket) => compareKeys(bucket, cursor.bucket) >= 0);
  return left.map((bucket) => ({ bucket, path: bucket === cursor.bucket ? cursor.path : "" }));
}
