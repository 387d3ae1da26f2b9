/**
 * ScrubJob reads every shard of a set and verifies its hash, once in each period. A flipped bit is thus found while
 * enough good shards are left. Damaged keys go to the heal queue. It is the one job that regularly walks the whole
 * set, so it also does what tree-check.ts says.
 */
import { countSharers } from "#base/core/shared-space.ts";
import { sharesOf } from "#store/erasure/pools/set-space.ts";
import type { KeyCondition } from "#store/erasure/repair/inspect-key.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Deadline, Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { DRIVE_SHARE } from "#store/jobs/throttle.ts";
import { waitForIndexes, walkKeys } from "#store/jobs/walk-keys.ts";
import { isUploadKey } from "#store/storage/drive/paths.ts";
import { inspectOrRepair, type RepairDeps } from "./repair-key.ts";
import type { TreeCheck } from "./tree-check.ts";

const POLL_MS_MAX = 60_000;
const DAY_MS = 24 * 60 * 60_000;
const OPERATIONS_PER_SECOND = 2_000;
/** The speed of a set that is so small that its period needs less. */
const BYTES_PER_SECOND_MIN = 256 * 1024;
const NOTHING_FOUND: KeyCondition = { lacking: [], late: [], dangling: [], versions: 0 };

export interface ScrubSettings {
  /** The period. 0 turns the scrub off. */
  readonly scrubDays: number;
  /** Limit for one set. Null: as fast as the period needs. */
  readonly scrubBytesPerSecond: number | null;
}

export function scrubKind({ scrubDays, scrubBytesPerSecond }: ScrubSettings): JobKind {
  const bytesPerSecond = scrubBytesPerSecond ?? BYTES_PER_SECOND_MIN;
  const speed = { operationsPerSecond: OPERATIONS_PER_SECOND, bytesPerSecond, driveShare: DRIVE_SHARE.routine };
  return { name: "scrub", scope: "leased", pollMs: Math.min(POLL_MS_MAX, scrubDays * DAY_MS), speed };
}

export class ScrubJob implements Job {
  readonly tracedAs = { type: "scanner", name: "scanner.ScrubObject" } as const;
  /** A key is read from one drive at a time, so several keys are needed to use several drives. */
  readonly concurrency = 4;
  readonly visitWeight: number;
  /** Since the start of the process. */
  readonly totals = { objects: 0, bytes: 0, damaged: 0, rounds: 0 };
  /** By endpoint: when damage was last found on the drive, on the monotonic clock. */
  readonly damagedMs = new Map<string, number>();
  readonly periodMs: number;

  constructor(
    readonly set: ErasureSet,
    readonly check: TreeCheck,
    private readonly settings: ScrubSettings,
    private readonly deps: RepairDeps,
  ) {
    this.periodMs = settings.scrubDays * DAY_MS;
    this.visitWeight = 1 / set.size;
  }

  due({ startedMs, endedMs }: JobStatus): string | null {
    return endedMs === null || hasPassed(this.periodMs, startedMs, this.set.clock.nowMs()) ? "" : null;
  }

  async deadline(): Promise<Deadline> {
    const spaces = (await this.set.each((drive) => drive.space())).map((space) => (space.ok ? space.value : null));
    const used = sharesOf(spaces, countSharers([spaces])).map((share) => share?.usedBytes ?? 0);

    return {
      withinMs: this.periodMs,
      bytes: used.reduce((sum, bytes) => sum + bytes, 0),
      bytesPerSecondMax: this.settings.scrubBytesPerSecond ?? Number.POSITIVE_INFINITY,
    };
  }

  begin({ signal }: Pass): Promise<void> {
    return waitForIndexes(this.set, signal, "most");
  }

  entries(pass: Pass): AsyncIterable<Entry> {
    return walkKeys(this.set, pass, { inBucket: (after) => this.check.walk(pass, after) });
  }

  async visit(entry: Entry, pass: Pass): Promise<void> {
    const { key } = entry;
    if (isUploadKey(key)) return; // its parts are scrubbed when they have become an object
    if (!(await this.check.tidy(entry))) return;

    const pace = (bytes: number): Promise<void> => {
      this.totals.bytes += bytes;
      return pass.pace(0, bytes);
    };
    const inspect = async (): Promise<KeyCondition> =>
      (await inspectOrRepair(this.set, key, this.deps, { deep: true, pace })) ?? NOTHING_FOUND;

    const { lacking: suspects, dangling } = await inspect();
    this.totals.objects++;
    await this.check.classify(key, dangling, pass.status);
    if (suspects.length === 0) return;

    // A commit that has reached only some drives looks like damage, and would raise a false alarm about the others.
    const again = await inspect();
    const lacking = again.lacking.filter((position) => suspects.includes(position));
    if (lacking.length === 0) return;
    this.set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "shard" });

    // Another node's write may still be under way, and only that node has the hints for the drives that missed it.
    const late = this.set.isShared ? again.late : [];
    const damaged = lacking.filter((position) => !late.includes(position) && !this.hasMissed(position, key));
    if (damaged.length === 0) return;

    this.totals.damaged++;
    pass.status.found++;
    const drives = damaged.flatMap((position) => this.set.drives[position]?.endpoint ?? []);
    for (const endpoint of drives) this.damagedMs.set(endpoint, this.set.clock.elapsedMs());
    this.deps.log.warn("scrub found damage", { bucket: key.bucket, key: key.path, drives: drives.join(" ") });
  }

  /** Whether a hint explains what the drive lacks, as after a write while its node was starting. */
  private hasMissed(position: number, key: Entry["key"]): boolean {
    const { hints } = this.set;
    return hints?.behind(key)?.has(position) === true && hints.unaccounted()?.has(position) !== true;
  }

  end({ status: { round, keys, bytes, found, startedMs } }: Pass): void {
    const { logFields, clock } = this.set;
    this.totals.rounds++;

    const hours = Math.round((clock.nowMs() - startedMs) / 36_000) / 100;
    const fields = { ...logFields, round, keys, bytes, damaged: found, hours };
    if (found > 0) this.deps.log.info("scrub finished", fields);
    else this.deps.log.debug("scrub finished", fields);
  }
}
