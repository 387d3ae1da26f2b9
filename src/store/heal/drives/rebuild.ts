/**
 * RebuildJob fills the empty drives that this node has in a set. It walks the set once, also across restarts; keys that
 * fail are retried alone. A drive is complete, and votes like the others, when no failed key is left. A lost version is
 * no failure: waiting would not bring it back.
 */

import { delayAfter } from "#base/core/backoff.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { bucketDirectoryTime } from "#store/erasure/pools/bucket-directories.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import { JOB_BACKOFF } from "#store/jobs/failed-keys.ts";
import type { Entry, Job, Pass } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { walkKeys } from "#store/jobs/walk-keys.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { REBUILD_ID_NOTE } from "#store/storage/repair/rebuild-flag.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { HealStore } from "../heal-path.ts";
import { type HealWork, NO_WORK } from "../heal-work.ts";
import { type RepairDeps, type Repaired, repairKey } from "../repair-key.ts";
import type { ManagedSet } from "./managed-set.ts";
import { HealProgress, RebuildLog } from "./rebuild-log.ts";

/** Not throttled: redundancy takes priority over latency. */
export const REBUILD: JobKind = { name: "rebuild", scope: "node", pollMs: 60_000, speed: null };

/** A small key spends most of its heal waiting for fsyncs, which concurrent keys share. */
const KEYS_AT_ONCE = 12;
const READ_AHEAD = 32;

export interface RebuildDeps extends RepairDeps {
  readonly store: Pick<HealStore, "listBuckets">;
}

/** A drive that is being filled. */
interface Target {
  readonly slot: DriveSlot;
  readonly position: number;
  /** The opened drive. It changes when the disk is removed, even if the same one comes back. */
  readonly drive: DriveSlot["drive"];
  /** Random, and kept on the drive, so that a cursor is never applied to another empty disk in the same place. */
  readonly id: string;
}

export class RebuildJob implements Job {
  readonly concurrency = KEYS_AT_ONCE;
  readonly set: ErasureSet;
  progress = new HealProgress();
  /** Walks that were repeated because more keys failed than can be listed. */
  repeats = 0;
  private targets: readonly Target[] = [];
  /** Null while no rebuild is running. */
  private lines: RebuildLog | null = null;
  private startedMs = 0;
  /** Keys that count neither as objects nor towards the speed: system documents, and those of an earlier process. */
  private documents = 0;
  private doneBefore = 0;

  constructor(
    private readonly managed: ManagedSet,
    private readonly deps: RebuildDeps,
  ) {
    this.set = managed.set;
  }

  get isActive(): boolean {
    return this.lines !== null;
  }

  get work(): HealWork {
    if (!this.isActive) return NO_WORK;

    const { keys, failed, bytes, bucket, key } = this.progress;
    const now = keys - this.documents;
    const done = this.doneBefore + now;
    // The elapsed time of an earlier process is unknown, so the current speed is used for it.
    const ms = Math.round((this.set.clock.elapsedMs() - this.startedMs) * (now > 0 ? done / now : 1));
    const each = Math.round(bytes / Math.max(1, this.targets.length));
    return { ms, done, failed, bytes: each, retries: this.repeats, bucket, key };
  }

  async due(status: JobStatus, isForced: boolean): Promise<string | null> {
    this.targets = await this.findTargets();
    const id = this.id;
    if (id === "") return null;
    if (status.id !== id || status.endedMs === null) return id;

    const backoffMs = delayAfter(JOB_BACKOFF, this.repeats + 4);
    const mayRepeat = isForced || hasPassed(backoffMs, status.endedMs, this.set.clock.nowMs());
    if (status.dropped === 0 || !mayRepeat) return null;

    this.repeats++;
    return id;
  }

  begin({ status }: Pass): void {
    this.progress = new HealProgress();
    this.lines = this.newLines();
    this.startedMs = this.set.clock.elapsedMs();
    this.documents = 0;
    this.doneBefore = status.keys;
  }

  async *entries(pass: Pass): AsyncGenerator<Entry> {
    // A set that has lost most drives has lost its buckets too. Any set may be asked which buckets exist, so the lost
    // set must get the buckets from another set.
    if (this.set.trusted.size > 0) {
      for (const { name } of await this.deps.store.listBuckets()) await this.makeBucket(name);
    }

    for await (const entry of walkKeys(this.set, pass, { buckets: true, readAhead: READ_AHEAD })) {
      this.requireTargets();
      this.progress.failed = pass.status.failed.length + pass.status.dropped;
      this.lines?.progress(this.progress);
      yield entry;
    }
  }

  async visit({ key }: Entry): Promise<void> {
    if (key.path === "") return await this.healBucket(key.bucket);
    if (key.bucket === SYSTEM_BUCKET) this.documents++;

    const errorCount = this.errorCount;
    const { lacking, isUndecided } = await this.heal(key);
    // A heal skips an unresponsive drive without reporting an error.
    if (this.errorCount !== errorCount) throw new Error("a call to the drive under rebuild failed");
    if (isUndecided) {
      throw new QuorumError("ReadQuorum", "an offline drive is needed to decide whether a version is committed");
    }

    // The key changed during its heal, and may do so every time. A hint stops the drive from voting on this key only.
    const behind = this.targets.flatMap(({ position }) => (lacking.includes(position) ? [position] : []));
    if (behind.length > 0) this.managed.hintStore.addHint({ key, stamp: this.set.clock.nowNs(), removed: [] }, behind);
  }

  end({ status }: Pass): void {
    this.progress.failed = status.failed.length + status.dropped;
    if (this.progress.failed > 0) this.lines?.end(this.progress);
  }

  async idle(status: JobStatus): Promise<void> {
    this.progress.failed = status.failed.length + status.dropped;
    const isWalked = this.id !== "" && status.id === this.id && status.endedMs !== null;
    if (!isWalked || this.progress.failed > 0) return;

    await this.managed.hintStore.flush();
    this.requireTargets();
    await this.managed.markRebuilt(this.targets.map(({ slot }) => slot));

    (this.lines ?? this.newLines()).end(this.progress); // after a restart only retries may have been left
    this.lines = null;
    this.repeats = 0;
  }

  private async heal(key: ObjectPath): Promise<Repaired> {
    const { progress } = this;
    try {
      const repaired = await repairKey(this.set, key, this.deps, { deep: false, isRebuild: true });
      if (repaired.healed.length > 0) progress.healed++;
      if (repaired.lost.length > 0) progress.lost++;
      progress.bytes += repaired.bytes;
      return repaired;
    } finally {
      progress.keys++;
      progress.bucket = key.bucket;
      progress.key = key.path;
    }
  }

  private async healBucket(bucket: string): Promise<void> {
    // Check that the bucket still exists. Race: (1) the walk lists the bucket; (2) a client deletes it; (3) the drives
    // refuse to re-create it, so the entry is retried; (4) after a restart they have forgotten the delete. Without this
    // check, the rebuild would never end before that restart, and would then bring the bucket back.
    if ((await bucketDirectoryTime([this.set], bucket)) !== null) await this.makeBucket(bucket);
  }

  private async makeBucket(bucket: string): Promise<void> {
    const outcomes = await this.set.each((drive) => drive.makeBucket(bucket));
    this.progress.bucketsMade += outcomes.filter(({ ok }) => ok).length;

    for (const [position, made] of outcomes.entries()) {
      const isTarget = this.targets.some((target) => target.position === position);
      if (isTarget && !made.ok && made.error.code !== "Exists") throw made.error;
    }
  }

  private newLines(): RebuildLog {
    const { logFields, clock } = this.set;
    return new RebuildLog(this.deps.log, clock, { what: "replaced drive", ...logFields });
  }

  private get id(): string {
    return this.targets.map(({ id }) => id).join();
  }

  private get errorCount(): number {
    return this.targets.reduce((sum, { slot }) => sum + slot.guard.errorCount, 0);
  }

  private requireTargets(): void {
    const gone = this.targets.find(({ slot, drive }) => slot.drive !== drive || !isOnline(slot.guard));
    if (gone !== undefined) throw new Error(`${gone.slot.endpoint} went offline during its rebuild`);
  }

  /** The drives to rebuild that are online. One on which the id cannot be written is left for later. */
  private async findTargets(): Promise<readonly Target[]> {
    const targets: Target[] = [];
    for (const [position, slot] of this.managed.slots.entries()) {
      const { drive, guard } = slot;
      if (!slot.isReplaced || drive === null || !isOnline(guard)) continue;

      const note = await guard.maintenance.readNote(REBUILD_ID_NOTE);
      const known = note.ok && note.value !== null ? Buffer.from(note.value).toString() : null;
      const id = known ?? this.set.resources.rng.uuid();
      const isStored =
        known !== null || (await guard.maintenance.writeNote(REBUILD_ID_NOTE, Buffer.from(id), false)).ok;
      if (isStored) targets.push({ slot, position, drive, id });
    }
    return targets;
  }
}
