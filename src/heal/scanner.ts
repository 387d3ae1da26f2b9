/**
 * ScanJob makes rounds over a set. A round first compares the drives by ranges of their key indexes, which takes
 * seconds. Then it visits every directory. It checks that all drives have the same versions and data files of the right
 * size, that key index and tree agree, and that nothing is orphaned.
 *
 * Incomplete keys go to the heal queue. Orphans are removed if it is proven that nothing refers to them
 * (`erasure/repair/orphans.ts`). Dangling versions go to quarantine when they are still dangling after the grace
 * period. Nothing readable is removed.
 */
import { forEachLimit } from "../core/map-limit.ts";
import { recheckUnlessLost } from "../erasure/list/stale-rows.ts";
import type { HintStore } from "../erasure/repair/hint-store.ts";
import type { Dangling } from "../erasure/repair/inspect-key.ts";
import { removeOrphans, removeStaleUploads } from "../erasure/repair/orphans.ts";
import { quarantineId, quarantineVersions } from "../erasure/repair/quarantine-version.ts";
import { readViews, type VisitedDirectory } from "../erasure/repair/walk-set.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "../jobs/job.ts";
import type { JobKind } from "../jobs/runner.ts";
import { bucketsOfSet } from "../jobs/set-buckets.ts";
import { hasPassed, type JobStatus } from "../jobs/status.ts";
import { walkKeys } from "../jobs/walk-keys.ts";
import { LastMinute } from "../observe/metrics/last-minute.ts";
import type { ObjectPath } from "../storage/drive/drive.ts";
import { isBucketDirectory, isUploadKey, SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import type { HealFacts } from "./metrics.ts";
import { RangeComparison } from "./range-compare.ts";
import { inspectOrRepair, type RepairDeps, repairKey } from "./repair-key.ts";

/** Directories or keys per second, by the names of MinIO's scanner speeds. */
const SPEEDS = { fastest: 1_000_000, fast: 4_000, default: 500, slow: 100, slowest: 20 } as const;
const POLL_MS_MAX = 60_000;
const INDEX_KEYS = 256;
const DOUBTFUL_MAX = 1_000;
/** Number of objects that are looked up in a drive's index together. */
const BATCH_KEYS = 256;

export interface ScanSettings {
  readonly scanSpeed: keyof typeof SPEEDS;
  /** Pause between two rounds. */
  readonly scanIntervalMs: number;
  /** Minimum age of orphans, and how long a version must have been dangling, before the scanner acts. */
  readonly scanGraceMs: number;
  readonly staleUploadMs: number;
}
export type ScannerTotals = { -readonly [K in Exclude<keyof HealFacts["scan"], "sets">]: number };

export function scanKind({ scanSpeed, scanIntervalMs }: ScanSettings): JobKind {
  const speed = { operationsPerSecond: SPEEDS[scanSpeed], bytesPerSecond: 2 ** 40 };
  return { name: "scan", scope: "leased", pollMs: Math.min(POLL_MS_MAX, scanIntervalMs), speed };
}

export function noScannerTotals(): ScannerTotals {
  const seen = { objects: 0, directories: 0, versions: 0, buckets: 0, rounds: 0 };
  return { ...seen, damaged: 0, orphans: 0, uploads: 0, staged: 0, quarantined: 0, indexRows: 0 };
}

export class ScanJob implements Job {
  /** The end of a bucket is handled between two visits. */
  readonly concurrency = 1;
  /** Since the start of the process. */
  readonly totals = noScannerTotals();
  readonly lastMinute = { objects: new LastMinute(), versions: new LastMinute() };
  readonly tracedAs = { type: "scanner", name: "scanner.ScanObject" } as const;
  /** By position: objects of one bucket in the drive's directory tree that are yet to be looked up in its index. */
  private readonly unchecked: readonly string[][];
  private uncheckedBucket = "";
  private readonly createdAtElapsedMs: number;

  constructor(
    readonly set: ErasureSet,
    private readonly hintStore: HintStore,
    private readonly settings: ScanSettings,
    private readonly deps: RepairDeps,
  ) {
    this.unchecked = set.drives.map(() => []);
    this.createdAtElapsedMs = set.clock.elapsedMs();
  }

  /** `isForced`: the heal queue has lost a report. */
  due({ endedMs }: JobStatus, isForced: boolean): string | null {
    const isDue = endedMs === null || hasPassed(this.settings.scanIntervalMs, endedMs, this.set.clock.nowMs());
    return isDue || isForced ? "" : null;
  }

  /** Compares the key indexes. Buckets without a complete index on every drive are left to the walk. */
  async begin(pass: Pass): Promise<void> {
    const { set, deps } = this;
    const ranges = new RangeComparison(set, pass);

    let keysHealed = 0;
    const repair = async ({ key }: Entry): Promise<void> => {
      await repairKey(set, key, deps, { deep: false }).then(
        ({ healed }) => {
          if (healed.length > 0) keysHealed++;
        },
        () => set.resources.damage.report({ ...key, why: "differs" }), // the heal queue retries and logs
      );
    };
    for (const { name } of await bucketsOfSet(set)) {
      if (isBucketDirectory(name)) await forEachLimit(ranges.differences(name), 1, repair);
    }

    this.totals.damaged += keysHealed;
    if (keysHealed > 0) {
      deps.log.info("inconsistent keys healed", { ...set.logFields, ranges: ranges.different, keysHealed });
    }
  }

  entries(pass: Pass): AsyncIterable<Entry> {
    return walkKeys(this.set, pass, { directories: true, afterBucket: (bucket) => this.endOfBucket(bucket, pass) });
  }

  async visit(entry: Entry, { status }: Pass): Promise<void> {
    const { set, totals, deps } = this;
    const { key } = entry;
    const views = entry.views ?? (await readViews(set, key));
    const isObject = views.some((view) => view?.hasMeta === true);

    if (isUploadKey(key)) {
      if (isObject && (await repairKey(set, key, deps, { deep: false })).healed.length > 0) status.found++;
      return;
    }

    totals[isObject ? "objects" : "directories"]++;
    const untouchedSinceNs = this.nsAgo(this.settings.scanGraceMs);
    const orphans = await removeOrphans(set, key, views, { locks: deps.locks, untouchedSinceNs });
    totals.orphans += orphans;
    status.found += orphans;
    if (orphans > 0) {
      deps.log.info("orphaned data removed", { bucket: key.bucket, key: key.path, directories: orphans });
    }
    if (!isObject) return;

    const startedMs = set.clock.elapsedMs();
    const condition = await inspectOrRepair(set, key, deps, { deep: false });
    const endedMs = set.clock.elapsedMs();
    this.lastMinute.objects.add(endedMs, 1, endedMs - startedMs);
    this.lastMinute.versions.add(endedMs, condition?.versions ?? 0, endedMs - startedMs);
    if (condition === null) return;

    const { lacking, dangling, versions } = condition;
    totals.versions += versions;
    if (key.bucket !== SYSTEM_BUCKET) await this.indexSeen({ key, views }, status);

    if (lacking.length > 0) {
      totals.damaged++;
      status.found++;
      set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
    }
    if (dangling.length > 0 && !this.hintStore.hasHint(key)) await this.classifyDangling(key, dangling, status);
  }

  async end({ status }: Pass): Promise<void> {
    const { set, totals, settings, deps } = this;
    const checked = await set.each((drive) => drive.maintenance.checkIndex());
    const damaged = checked.filter((o) => o.ok && !o.value).length;
    const swept = await set.each((drive) => drive.maintenance.sweepStaging(this.nsAgo(settings.scanGraceMs)));
    const staged = swept.reduce((sum, o) => sum + (o.ok ? o.value : 0), 0);
    const uploads = await this.expireUploads();

    totals.staged += staged;
    totals.uploads += uploads;
    totals.rounds++;
    status.found += staged + uploads + damaged;

    const { round, keys, found, startedMs } = status;
    const seconds = Math.round((set.clock.nowMs() - startedMs) / 1000);
    const fields = { ...set.logFields, round, keys, found, seconds };
    if (found > 0) deps.log.info("scan finished", fields);
    else deps.log.debug("scan finished", fields);
  }

  /** No client could add a part while the server was down, so after a start they get time to resume their uploads. */
  private async expireUploads(): Promise<number> {
    const { scanGraceMs, staleUploadMs } = this.settings;
    const uptimeMs = this.set.clock.elapsedMs() - this.createdAtElapsedMs;
    if (uptimeMs < Math.min(scanGraceMs, staleUploadMs)) return 0;
    return removeStaleUploads(this.set, this.deps.locks, this.nsAgo(staleUploadMs));
  }

  /** Records dangling versions, and quarantines those that were first seen more than the grace period ago. */
  private async classifyDangling(key: ObjectPath, dangling: readonly Dangling[], status: JobStatus): Promise<void> {
    if (key.bucket === SYSTEM_BUCKET) return; // system documents are not versioned

    const { locks, log } = this.deps;
    const graceMs = this.settings.scanGraceMs;
    const now = this.set.cautiousTime.nowMs();
    const doubtful = new Map(status.firstSeen);

    const expired = dangling.filter((version) => {
      const since = doubtful.get(quarantineId(key, version));
      return since !== undefined && now - since >= graceMs && version.modTimeNs < this.nsAgo(graceMs);
    });

    for (const version of dangling) {
      const id = quarantineId(key, version);
      if (!doubtful.has(id)) doubtful.set(id, now);
    }

    if (expired.length > 0) {
      const moved = await quarantineVersions(this.set, key, expired, locks);
      this.totals.quarantined += moved;
      for (const version of expired) doubtful.delete(quarantineId(key, version));
      if (moved > 0) log.warn("dangling version quarantined", { bucket: key.bucket, key: key.path, parts: moved });
    }

    status.firstSeen = [...doubtful].slice(-DOUBTFUL_MAX);
  }

  /** Collects the objects in the drives' trees, to check that the drives' indexes have them. */
  private async indexSeen({ key, views }: Pick<VisitedDirectory, "key" | "views">, status: JobStatus): Promise<void> {
    if (key.bucket !== this.uncheckedBucket) await this.checkAll(status); // a retry may be of another bucket
    this.uncheckedBucket = key.bucket;

    for (const [position, paths] of this.unchecked.entries()) {
      if (views[position]?.hasMeta === true) paths.push(key.path);
      if (paths.length >= BATCH_KEYS) await this.check(position, status);
    }
  }

  private async checkAll(status: JobStatus): Promise<void> {
    for (const position of this.unchecked.keys()) await this.check(position, status);
  }

  private async check(position: number, status: JobStatus): Promise<void> {
    const bucket = this.uncheckedBucket;
    const paths = this.unchecked[position]?.splice(0) ?? [];
    if (paths.length === 0) return;

    const added = await this.set.drives[position]?.maintenance.indexMissing(bucket, paths);
    const rows = added?.ok === true ? added.value : 0;
    this.totals.indexRows += rows;
    status.found += rows;
    if (rows > 0) this.deps.log.warn("missing key index rows added", { bucket, rows, position });
  }

  private async endOfBucket(bucket: string, pass: Pass): Promise<void> {
    this.totals.buckets++;
    await this.checkAll(pass.status);

    let rows = 0;
    for (const drive of this.set.drives) {
      for (let after: string | null = ""; drive !== null && after !== null; ) {
        const verified = await drive.maintenance.verifyIndex(bucket, after, INDEX_KEYS);
        if (!verified.ok || verified.value === null) break;

        await pass.pace(1 + verified.value.keys);
        rows += verified.value.repaired;
        for (const key of verified.value.vanished) if (await recheckUnlessLost(this.set, bucket, key)) rows++;
        after = verified.value.last;
      }
    }

    this.totals.indexRows += rows;
    pass.status.found += rows;
    if (rows > 0) this.deps.log.warn("stale key index rows corrected", { bucket, rows });
  }

  private nsAgo(ms: number): bigint {
    return BigInt(this.set.cautiousTime.nowMs() - ms) * 1_000_000n;
  }
}
