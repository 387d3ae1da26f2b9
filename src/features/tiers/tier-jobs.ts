/** The background jobs of tiers: the sweep of the journal, and a walk that finds what MinIO has left unfinished. */
import type { KeyQueue } from "#base/core/key-queue.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { RESTORE_KEY, remoteIn } from "#domain/object/context/remote-data.ts";
import { removeFreeVersion } from "#store/erasure/move/rewrite-version.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { storedVersion } from "#store/erasure/read/locate.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { PeriodicWork } from "#store/jobs/periodic-task.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { waitForIndexes } from "#store/jobs/walk-keys.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { JOURNAL_FOLDERS } from "./journal.ts";
import type { TierWork } from "./tier-work.ts";

const SWEEP_MS = 10 * 60_000;
const WALK_MS = 30 * 24 * 3_600_000;
const speed = { operationsPerSecond: 500, bytesPerSecond: 2 ** 40 };

export const TIER_WALK: JobKind = {
  name: "tier-walk",
  scope: "leased",
  pollMs: 60_000,
  speed: { ...speed, driveShare: DRIVE_SHARE.routine },
};

export interface TierJobDeps {
  readonly objects: ObjectContext;
  readonly pools: Pools;
  readonly work: TierWork;
}

/** Finds the records that their own node has not settled, as after a crash, and adds their paths to `records`. */
export function journalSweep({ objects, pools }: Omit<TierJobDeps, "work">, records: KeyQueue): PeriodicWork {
  const run = async (pass: TaskPass): Promise<void> => {
    for (const folder of JOURNAL_FOLDERS) {
      for (const path of await pools.listDocuments(folder)) {
        await pass.pace(1);
        await records.caughtUp();
        if (!records.has(path)) records.add(path);
      }
    }
  };
  return { name: "tier-sweep", everyMs: SWEEP_MS, speed, isWanted: () => objects.hooks.tiers.mayExist, run };
}

/** Finds MinIO's free versions and restored copies, which no listing shows and the journal does not know. */
export class WalkJob implements Job {
  readonly concurrency = 4;

  constructor(
    readonly set: ErasureSet,
    private readonly deps: TierJobDeps,
  ) {}

  due({ endedMs }: JobStatus): string | null {
    const { objects, pools } = this.deps;
    if (!objects.hooks.tiers.mayExist || !pools.activeSets.includes(this.set)) return null;
    return endedMs === null || hasPassed(WALK_MS, endedMs, this.set.clock.nowMs()) ? "" : null;
  }

  begin({ signal }: Pass): Promise<void> {
    return waitForIndexes(this.set, signal, "most");
  }

  async visit({ key }: Entry): Promise<void> {
    const { objects, pools, work } = this.deps;
    if (key.bucket === SYSTEM_BUCKET) return;

    const { pools: holders } = await pools.locate(key);
    const reading = holders.find(({ set }) => set === this.set)?.reading;
    if (reading === undefined) return;

    const place = { bucket: key.bucket, key: decodeKey(key.path) };
    for (const merged of reading.merged.versions) {
      const { metaSys, metaUsr, versionId } = storedVersion(reading, merged, { isLatest: false, versionCount: 0 });
      if (merged.header.isFreeVersion) {
        await work.deleteUnnamed(place, [remoteIn(metaSys)]);
        await removeFreeVersion(pools, this.set, key, versionId);
      } else if (metaUsr.has(RESTORE_KEY)) {
        const settleSoon = await objects.hooks.tiers.journalRestore(place, versionId);
        settleSoon();
      }
    }
  }
}
