/**
 * TreeCheck has what the scanner and the scrub do in every directory of their walks: it corrects the key indexes
 * (row-check.ts), and removes orphans if it is proven that nothing refers to them (`erasure/repair/orphans.ts`).
 * Dangling versions go to quarantine when they are still dangling after the grace period. Nothing readable is removed.
 */
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import type { Dangling } from "#store/erasure/repair/inspect-key.ts";
import { removeOrphans } from "#store/erasure/repair/orphans.ts";
import { quarantineId, quarantineVersions } from "#store/erasure/repair/quarantine-version.ts";
import { readViews } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import type { JobStatus } from "#store/jobs/status.ts";
import { walkBucket } from "#store/jobs/walk-keys.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { RepairDeps } from "./repair-key.ts";
import { correctRows } from "./row-check.ts";

const DOUBTFUL_MAX = 1_000;
/** Directories whose rows are looked up in a drive's index together. */
const STRETCH_ENTRIES = 128;

export interface TreeCheckDeps extends RepairDeps {
  readonly hintStore: HintStore;
  /** Minimum age of orphans, and how long a version must have been dangling, before they are removed. */
  readonly graceMs: number;
}

export class TreeCheck {
  /** Since the start of the process. */
  readonly totals = { orphans: 0, quarantined: 0, indexRows: 0 };

  constructor(
    private readonly set: ErasureSet,
    private readonly deps: TreeCheckDeps,
  ) {}

  /**
   * The directories of a client bucket after `after.path`. Their rows are corrected before they are yielded, so the
   * cursor of the pass covers the indexes too.
   */
  async *walk(pass: Pass, after: ObjectPath): AsyncGenerator<Entry> {
    const { set, totals, deps } = this;
    const { bucket } = after;
    let from = after.path;
    const entries: Entry[] = [];

    const endStretch = async (to: string | null): Promise<Entry[]> => {
      const rows = await correctRows(set, pass, { bucket, from, to, entries });
      totals.indexRows += rows;
      if (rows > 0) deps.log.warn("stale key index rows corrected", { bucket, rows });
      return entries.splice(0);
    };

    for await (const entry of walkBucket(set, pass, after, { directories: true, withRows: true })) {
      entries.push(entry);
      if (entries.length < STRETCH_ENTRIES) continue;

      yield* await endStretch(entry.key.path);
      from = entry.key.path;
    }
    yield* await endStretch(null);
  }

  /** Removes the orphans of a directory. Returns whether some drive has an xl.meta in it. */
  async tidy({ key, views: walked }: Entry): Promise<boolean> {
    const { set, totals } = this;
    const { locks, log, graceMs } = this.deps;
    const views = walked ?? (await readViews(set, key));

    const orphans = await removeOrphans(set, key, views, { locks, untouchedSinceNs: nsAgo(set, graceMs) });
    totals.orphans += orphans;
    if (orphans > 0) log.info("orphaned data removed", { bucket: key.bucket, key: key.path, directories: orphans });

    return views.some((view) => view?.hasMeta === true);
  }

  /** Records dangling versions, and quarantines those that were first seen more than the grace period ago. */
  async classify(key: ObjectPath, dangling: readonly Dangling[], status: JobStatus): Promise<void> {
    const { set, totals } = this;
    const { hintStore, locks, log, graceMs } = this.deps;
    if (key.bucket === SYSTEM_BUCKET) return; // system documents are not versioned
    if (dangling.length === 0 || hintStore.hasHint(key)) return;

    const now = set.cautiousTime.nowMs();
    const doubtful = new Map(status.firstSeen);
    const expired = dangling.filter((version) => {
      const since = doubtful.get(quarantineId(key, version));
      return since !== undefined && now - since >= graceMs && version.modTimeNs < nsAgo(set, graceMs);
    });

    for (const version of dangling) {
      const id = quarantineId(key, version);
      if (!doubtful.has(id)) doubtful.set(id, now);
    }
    status.firstSeen = [...doubtful].slice(-DOUBTFUL_MAX);
    if (expired.length === 0) return;

    const moved = await quarantineVersions(set, key, expired, locks);
    totals.quarantined += moved;
    if (moved > 0) log.warn("dangling version quarantined", { bucket: key.bucket, key: key.path, parts: moved });

    const settled = new Set(expired.map((version) => quarantineId(key, version)));
    status.firstSeen = status.firstSeen.filter(([id]) => !settled.has(id));
  }
}

/** A time in the past, in ns since 1970, which a jump of the clock does not advance. */
export function nsAgo(set: ErasureSet, ms: number): bigint {
  return BigInt(set.cautiousTime.nowMs() - ms) * 1_000_000n;
}
