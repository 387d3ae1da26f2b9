/**
 * DriveHeal brings the drives of a set to a complete state: buckets, system objects and objects. The rebuild of a
 * replaced drive is built on it, and `sherd heal` runs it once over all sets (`healDrives`).
 */
import type { Locks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import { createLog, type Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import { bucketDirectoryTime } from "#store/erasure/pools/bucket-directories.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { Entry, Pass } from "#store/jobs/job.ts";
import { type PassJob, runOnce } from "#store/jobs/job-run.ts";
import { walkKeys } from "#store/jobs/walk-keys.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { type RepairDeps, type Repaired, repairKey } from "../repair-key.ts";

const KEYS_AT_ONCE = 4;
const READ_AHEAD = 32;
const LOG_EVERY_MS = 10_000;

/** The part of Pools that heals use. */
export interface HealStore {
  readonly activeSets: readonly ErasureSet[];
  readonly locks: Locks;
  listBuckets(): Promise<readonly { readonly name: string }[]>;
}

export interface DriveHealDeps extends RepairDeps {
  readonly store: Pick<HealStore, "listBuckets">;
}

export class HealProgress {
  /** Numbers of keys that were examined, healed and failed, of keys with a lost version, and bytes written. */
  keys = 0;
  healed = 0;
  failed = 0;
  lost = 0;
  bytes = 0;
  /** Buckets that were made on a drive that lacked them. */
  bucketsMade = 0;
  /** The key examined last. */
  bucket = "";
  key = "";
}

export class DriveHeal implements PassJob {
  progress = new HealProgress();

  constructor(
    readonly set: ErasureSet,
    protected readonly deps: DriveHealDeps & { readonly deep: boolean },
    readonly concurrency = KEYS_AT_ONCE,
  ) {}

  async *entries(pass: Pass): AsyncGenerator<Entry> {
    // A set that has lost most drives has lost its buckets too. Any set may be asked which buckets exist, so the lost
    // set must get the buckets from another set.
    if (this.set.trusted.size > 0) {
      for (const { name } of await this.deps.store.listBuckets()) await this.makeBucket(name);
    }

    yield* walkKeys(this.set, pass, { buckets: true, readAhead: READ_AHEAD });
  }

  async visit({ key }: Entry): Promise<void> {
    if (key.path === "") await this.healBucket(key.bucket);
    else await this.heal(key);
  }

  protected async heal(key: ObjectPath, isRebuild = false): Promise<Repaired> {
    const { progress, deps } = this;
    try {
      const repaired = await repairKey(this.set, key, deps, { deep: deps.deep, isRebuild });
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
      if (!made.ok && made.error.code !== "Exists" && this.needsBuckets(position)) throw made.error;
    }
  }

  /** Whether failing to create a bucket on the drive at this position is an error. */
  protected needsBuckets(position: number): boolean {
    return isOnline(this.set.drives[position] ?? null);
  }
}

/** Writes the log lines of a rebuild: its start, its progress every 10 s, and its end. */
export class RebuildLog {
  private readonly startedMs: number;
  private loggedMs: number;

  /** Logs the start of a rebuild. `fields` are added to every line. */
  constructor(
    private readonly log: Log,
    private readonly clock: Clock,
    private readonly fields: Readonly<Record<string, string | number>>,
  ) {
    this.startedMs = clock.elapsedMs();
    this.loggedMs = this.startedMs;
    log.info("rebuild started", fields);
  }

  progress(progress: HealProgress): void {
    if (this.clock.elapsedMs() - this.loggedMs < LOG_EVERY_MS) return;
    this.loggedMs = this.clock.elapsedMs();
    this.log.info("rebuild progress", { ...this.fields, ...progress, seconds: this.seconds });
  }

  end({ keys, healed, failed, lost, bytes, bucketsMade }: HealProgress): void {
    const facts = { ...this.fields, keys, healed, failed, lost, bytes, bucketsMade, seconds: this.seconds };
    if (failed === 0) this.log.info("rebuild finished", facts);
    else this.log.warn("rebuild finished, some keys failed", facts);
  }

  private get seconds(): number {
    return Math.round((this.clock.elapsedMs() - this.startedMs) / 1000);
  }
}

export interface HealDrivesOptions {
  /** Whether to read and verify every shard, instead of only checking that it exists. */
  readonly deep: boolean;
  readonly signal: AbortSignal;
  readonly keysAtOnce?: number;
  /** Default: nothing is logged. */
  readonly log?: Log;
  /** Called after each key. */
  readonly onProgress?: (progress: HealProgress) => void;
  /** Called for a key that failed, and with an empty bucket for a set that could not be walked to its end. */
  readonly onFailure?: (bucket: string, path: string, error: unknown) => void;
}

/** Heals all sets at the same time. Failures are counted and stop nothing else. Throws on abort. */
export async function healDrives(store: HealStore, options: HealDrivesOptions): Promise<HealProgress> {
  const { deep, signal } = options;
  const progress = new HealProgress();

  const onFailure = ({ bucket, path }: ObjectPath, error: unknown): void => {
    progress.failed++;
    options.log?.warn("rebuild of a key failed", { bucket, key: path, message: messageOf(error) });
    options.onFailure?.(bucket, path, error);
  };

  const healSet = async (set: ErasureSet): Promise<void> => {
    const log = options.log ?? createLog({ json: true, quiet: true, clock: set.clock, write: () => undefined });
    const heal = new DriveHeal(set, { store, locks: store.locks, log, deep }, options.keysAtOnce);
    heal.progress = progress;

    const job: PassJob = {
      set,
      concurrency: heal.concurrency,
      entries: (pass) => heal.entries(pass),
      visit: (entry) => heal.visit(entry).finally(() => options.onProgress?.({ ...progress })),
    };

    try {
      await runOnce(job, { signal, onFailure });
    } catch (error) {
      if (!signal.aborted) onFailure({ bucket: "", path: "" }, error);
    }
  };

  await Promise.all(store.activeSets.map(healSet));
  signal.throwIfAborted();
  return progress;
}
