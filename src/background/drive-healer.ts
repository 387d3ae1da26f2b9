/**
 * healDrives brings drives to a complete state: buckets, system objects and objects. It is used for replaced drives
 * and by `sherd heal`.
 *
 * It lists the keys of all drives of a set, not of a quorum, because an empty drive in the quorum could hide a key that
 * another drive lacks as well. Each key is healed under its own lock (`heal-version.ts`). A key that fails is counted
 * and logged, and the walk goes on.
 */

import type { Locks } from "../core/locks.ts";
import { messageOf } from "../core/message-of.ts";
import { QuorumError } from "../core/quorum-error.ts";
import { POOL_META_PATH } from "../erasure/pools/pool-meta.ts";
import { healKey } from "../erasure/repair/heal-version.ts";
import { lookAt, walkSet } from "../erasure/repair/walk-set.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Log } from "../observe/log.ts";
import type { ObjectPath } from "../storage/drive/drive.ts";
import { HEALED_SYSTEM_FOLDERS, SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import type { Clock } from "../sys/clock.ts";

const KEYS_AT_ONCE = 4;
const LOOKS_AT_ONCE = 32;
/** Another node may replace the shards that a heal reads, and one key that fails makes a rebuild begin again. */
const TRIES = 4;
const LOG_EVERY_MS = 10_000;

/** The part of Pools that `healDrives` uses. */
export interface HealStore {
  readonly allSets: readonly ErasureSet[];
  readonly locks: Locks;
  listBuckets(): Promise<readonly { readonly name: string }[]>;
}

export interface HealProgress {
  /** Numbers of keys that were examined, healed and failed, and bytes written. */
  readonly keys: number;
  readonly healed: number;
  readonly failed: number;
  readonly bytes: number;
  /** Buckets that were made on a drive that lacked them. */
  readonly bucketsMade: number;
  /** The key examined last. */
  readonly bucket: string;
  readonly key: string;
}

export interface HealDrivesOptions {
  /** Whether to read and verify every shard, instead of only checking that it exists. */
  readonly deep: boolean;
  readonly signal: AbortSignal;
  /** The sets to heal. Default: all. */
  readonly sets?: readonly ErasureSet[];
  readonly keysAtOnce?: number;
  /** Called after each key. */
  readonly onProgress?: (progress: HealProgress) => void;
  readonly onFailure?: (bucket: string, path: string, error: unknown) => void;
}

/**
 * Heals the drives. Throws if no drive of a set can list a bucket, or on abort. Failures of single keys are counted.
 */
export async function healDrives(store: HealStore, options: HealDrivesOptions): Promise<HealProgress> {
  const run = new HealRun(store, options);
  const buckets = (await store.listBuckets()).map((b) => b.name);
  for (const set of options.sets ?? store.allSets) {
    // System objects first: without its metadata, a bucket would lack its settings.
    await run.healKnown(set, { bucket: SYSTEM_BUCKET, path: POOL_META_PATH });
    for (const folder of HEALED_SYSTEM_FOLDERS) await run.walk(set, SYSTEM_BUCKET, folder);
    for (const bucket of buckets) {
      await run.makeBucket(set, bucket);
      await run.walk(set, bucket, "");
    }
  }
  return run.progress;
}

/**
 * Runs `healDrives` and logs its start, its progress every 10 s, each key that failed, and its end. `isShown`: the
 * caller shows the progress, and the log does not.
 */
export async function healDrivesLogged(
  store: HealStore,
  options: HealDrivesOptions & {
    readonly log: Log;
    readonly clock: Clock;
    readonly what: string;
    readonly isShown?: boolean;
  },
): Promise<HealProgress> {
  const { log, clock, what, isShown = false } = options;
  const startedMs = clock.elapsedMs();
  let toldMs = startedMs;
  log.info("rebuild started", { what });
  const done = await healDrives(store, {
    ...options,
    onProgress(progress) {
      options.onProgress?.(progress);
      if (isShown || clock.elapsedMs() - toldMs < LOG_EVERY_MS) return;
      toldMs = clock.elapsedMs();
      log.info("rebuild progress", { what, ...progress, seconds: Math.round((toldMs - startedMs) / 1000) });
    },
    onFailure(bucket, path, error) {
      options.onFailure?.(bucket, path, error);
      log.warn("rebuild of a key failed", {
        what,
        bucket,
        key: path,
        message: messageOf(error),
      });
    },
  });
  const { keys, healed, failed, bytes, bucketsMade } = done;
  const seconds = Math.round((clock.elapsedMs() - startedMs) / 1000);
  const facts = { what, keys, healed, failed, bytes, bucketsMade, seconds };
  if (failed === 0) log.info("rebuild finished", facts);
  else log.warn("rebuild finished, some keys failed", facts);
  return done;
}

/** The state of one run of `healDrives`. */
class HealRun {
  progress: HealProgress = { keys: 0, healed: 0, failed: 0, bytes: 0, bucketsMade: 0, bucket: "", key: "" };

  constructor(
    private readonly store: HealStore,
    private readonly options: HealDrivesOptions,
  ) {}

  async makeBucket(set: ErasureSet, bucket: string): Promise<void> {
    const outcomes = await set.each((drive) => drive.makeBucket(bucket));
    for (const [position, outcome] of outcomes.entries()) {
      if (outcome.ok) this.add({ bucketsMade: 1 });
      else if (outcome.error.code !== "Exists" && set.drives[position] !== null) this.fail(bucket, "", outcome.error);
    }
  }

  /** Heals every key below a directory. Keys that were examined together are healed together. */
  async walk(set: ErasureSet, bucket: string, directory: string): Promise<void> {
    const { signal } = this.options;
    const pace = (): Promise<void> => {
      signal.throwIfAborted();
      return Promise.resolve();
    };
    let found: string[] = [];
    for await (const { key, isObject } of walkSet(set, {
      bucket,
      directory,
      after: "",
      pace,
      looksAtOnce: LOOKS_AT_ONCE,
    })) {
      if (isObject) found.push(key.path);
      if (found.length < LOOKS_AT_ONCE) continue;
      await this.healAll(set, bucket, found);
      found = [];
    }
    await this.healAll(set, bucket, found);
  }

  /** Heals a key if any drive has it. If none has, too few drives may be left to prove that it does not exist. */
  async healKnown(set: ErasureSet, key: ObjectPath): Promise<void> {
    if ((await lookAt(set, key)).some((look) => look?.hasMeta === true))
      await this.healAll(set, key.bucket, [key.path]);
  }

  async healAll(set: ErasureSet, bucket: string, paths: readonly string[]): Promise<void> {
    let next = 0;
    const worker = async (): Promise<void> => {
      while (next < paths.length && !this.options.signal.aborted)
        await this.healOne(set, bucket, paths[next++] as string);
    };
    const workers = Math.min(paths.length, Math.max(1, this.options.keysAtOnce ?? KEYS_AT_ONCE));
    await Promise.all(Array.from({ length: workers }, worker));
    this.options.signal.throwIfAborted();
  }

  private async healOne(set: ErasureSet, bucket: string, path: string, tries = 1): Promise<void> {
    try {
      const { healed, bytes } = await healKey(set, { bucket, path }, this.store.locks, { deep: this.options.deep });
      this.add({ keys: 1, healed: healed.length > 0 ? 1 : 0, bytes, bucket, key: path });
    } catch (error) {
      if (error instanceof QuorumError && set.isShared && tries < TRIES)
        return await this.healOne(set, bucket, path, tries + 1);
      this.add({ keys: 1 });
      this.fail(bucket, path, error);
    }
  }

  private fail(bucket: string, path: string, error: unknown): void {
    this.add({ failed: 1, bucket, key: path });
    this.options.onFailure?.(bucket, path, error);
  }

  private add(more: Partial<HealProgress>): void {
    const sum = (name: "keys" | "healed" | "failed" | "bytes" | "bucketsMade"): number =>
      this.progress[name] + (more[name] ?? 0);
    this.progress = {
      keys: sum("keys"),
      healed: sum("healed"),
      failed: sum("failed"),
      bytes: sum("bytes"),
      bucketsMade: sum("bucketsMade"),
      bucket: more.bucket ?? this.progress.bucket,
      key: more.key ?? this.progress.key,
    };
    this.options.onProgress?.(this.progress);
  }
}
