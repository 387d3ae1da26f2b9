/**
 * ReplayJob replays the writes that a set's drives missed (hinted handoff). It runs at startup, when a drive comes back
 * online, and when a drive has missed a single write.
 *
 * Missing buckets are created first. Each hinted key is then healed under its lock to its current state, which also
 * removes what a missed delete or overwrite removed. A key that fails keeps its hint and is retried. The cost is
 * proportional to the number of missed writes. If it is unknown what a drive missed, its set is compared instead
 * (`comparison.ts`).
 */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { Generations } from "#base/core/generations.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { bucketDocumentPath, type Store } from "#store/erasure/store.ts";
import type { Entry, Job } from "#store/jobs/job.ts";
import type { JobKind } from "#store/jobs/runner.ts";
import { bucketsOfSet } from "#store/jobs/set-buckets.ts";
import type { JobStatus } from "#store/jobs/status.ts";
import { type Drive, nameOf, type Stamp } from "#store/storage/drive/drive.ts";
import { isBucketDirectory, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { type HealWork, NO_WORK, WorkCounter } from "../heal-work.ts";
import { type RepairDeps, repairKey } from "../repair-key.ts";
import type { OrphanedHints } from "./orphaned-hints.ts";

const POLL_MS = 5_000;
/**
 * Exponential backoff for a drive that keeps hints. It starts short: a heal fails whenever a client changes the key
 * meanwhile, and until it succeeds, the versions that the drive missed would not survive the loss of another node.
 */
const RETRY: Backoff = { firstMs: 50, maxMs: 60_000 };
/**
 * After a heal that took longer than `fromMs`, its key waits `factor` times as long. On an overloaded cluster, writes
 * of a busy key miss drives and make its heals fail. Heals in a row would add to the load that causes their hints.
 */
const COOLDOWN = { fromMs: 200, factor: 8, maxMs: 20_000, keysMax: 4_096 };
/** While a key is in its cooldown, the backoff of its drives stays under a second, so that other keys do not wait. */
const COOLING_TRIES_MAX = 4;
/** A bucket that only this drive has is not removed before it is this old, because it may be under construction. */
const STRAY_BUCKET_MS = 60_000;

/** The hint store is the durable list of its work. */
export const REPLAY: JobKind = { name: "replay", scope: "memory", pollMs: POLL_MS, speed: null };

export interface BucketDeps {
  readonly store: Pick<Store, "readVersion">;
}

export interface ReplayDeps extends RepairDeps, BucketDeps {
  /** Absent: no other node writes to the drives. */
  readonly left?: OrphanedHints | undefined;
  /** Called when everything that can be replayed has been. */
  readonly onIdle: () => void;
}

export class ReplayJob implements Job {
  readonly concurrency = 8;
  /** Keys since the start of the process. */
  readonly totals = { settled: 0, failed: 0 };
  private readonly backoffs = new Map<Drive, { readonly untilMs: number; readonly tries: number }>();
  /** For each drive, from the first attempt until it has no hints or goes offline. */
  private readonly work = new Map<Drive | null, WorkCounter>();
  /** Key name → the end of its cooldown. */
  private cooldowns = new Generations<number>(COOLDOWN.keysMax);
  /** This pass has skipped a key because of its cooldown. */
  private hasSkipped = false;
  /** The drives of this pass. */
  private targets: readonly Target[] = [];

  constructor(
    readonly set: ErasureSet,
    private readonly hintStore: HintStore,
    private readonly deps: ReplayDeps,
  ) {}

  takeDelayMs(): number {
    const nowMs = this.set.clock.elapsedMs();
    return Math.min(
      ...[...this.backoffs.values()].map(({ untilMs }) => (untilMs > nowMs ? untilMs - nowMs + 1 : POLL_MS)),
    );
  }

  workOn(drive: Drive | null): HealWork {
    return this.work.get(drive)?.at(this.set.clock.elapsedMs()) ?? NO_WORK;
  }

  /**
   * Returns the id of a new pass if a drive is ready for its hints, or null. `isForced`: a drive may have come back.
   */
  async due({ round }: JobStatus, isForced: boolean): Promise<string | null> {
    if (isForced) {
      this.backoffs.clear();
      this.cooldowns = new Generations(COOLDOWN.keysMax);
    }

    await this.deps.left?.takeOver(this.set, this.hintStore);
    this.targets = this.findTargets();
    return this.targets.length > 0 ? String(round + 1) : null;
  }

  async begin(): Promise<void> {
    this.hasSkipped = false;
    const buckets = (await bucketsOfSet(this.set)).filter(({ isCertain }) => isCertain).map(({ name }) => name);

    const ready: Target[] = [];
    for (const target of this.targets) {
      if (await makeBuckets(target.drive, buckets, this.deps)) ready.push(target);
      else this.leave(target);
    }
    this.targets = ready;
  }

  /** Each hinted key once, so that a failing key does not delay the others. */
  *entries(): Generator<Entry> {
    const seen = new Set<string>();
    for (const { drive, position } of this.targets) {
      for (const { key } of this.hintStore.hintsFor(position)) {
        if (drive.state === "faulty") break;

        const name = nameOf(key);
        if (seen.has(name)) continue;
        seen.add(name);

        const isCooling = (this.cooldowns.peek(name) ?? 0) > this.set.clock.elapsedMs();
        if (isCooling) this.hasSkipped = true;
        else yield { key };
      }
    }
  }

  /**
   * Heals one key, and clears its hints for all drives that are then up to date: a node's drives miss the same writes.
   * Hints stay if the key changed meanwhile, or if a drive whose vote is needed is offline.
   */
  async visit({ key }: Entry): Promise<void> {
    const hints = this.hintStore.hintsOf(key);
    const suspects = [...this.set.positions].filter((position) => hints[position] != null);
    const outcome = await this.repair(key, suspects).catch((error: unknown) => {
      this.totals.failed++;
      for (const { position, work } of this.targets) if (hints[position] != null) work.failed++;
      throw error;
    });

    const { silent, lacking, isUndecided, healed, bytes } = outcome;
    for (const target of this.targets) {
      const { position, work } = target;
      const hint = hints[position] ?? null;
      if (hint === null || isUndecided || silent.includes(position) || lacking.includes(position)) continue;

      this.hintStore.settled(position, hint);
      target.settled++;
      this.totals.settled++;
      work.done++;
      if (healed.includes(position)) work.bytes += Math.round(bytes / healed.length);
      work.bucket = key.bucket;
      work.key = key.path;
    }
  }

  private async repair(key: Entry["key"], suspects: readonly number[]): ReturnType<typeof repairKey> {
    const { clock } = this.set;
    const beganMs = clock.elapsedMs();
    try {
      // Checking the other drives would take an RPC for each of their shard files. The scanner does that.
      return await repairKey(this.set, key, this.deps, { deep: false, suspects });
    } finally {
      const tookMs = clock.elapsedMs() - beganMs;
      if (tookMs > COOLDOWN.fromMs) {
        this.cooldowns.set(nameOf(key), clock.elapsedMs() + Math.min(COOLDOWN.maxMs, COOLDOWN.factor * tookMs));
      }
    }
  }

  async end(): Promise<void> {
    for (const target of this.targets) {
      await this.removeBuckets(target.drive);
      this.leave(target);
    }
    await this.hintStore.flush();
  }

  idle(): void {
    this.deps.onIdle();
  }

  /** The online drives that have hints and are not backing off. */
  private findTargets(): readonly Target[] {
    const { set, hintStore } = this;
    const targets: Target[] = [];
    for (const [position, drive] of set.drives.entries()) {
      if (drive === null || drive.state === "faulty" || !hintStore.hasHintsFor(position)) {
        this.work.delete(drive);
        if (drive !== null) this.backoffs.delete(drive);
        continue;
      }

      const startedMs = set.clock.elapsedMs();
      const backoff = this.backoffs.get(drive);
      if (backoff !== undefined && backoff.untilMs > startedMs) continue;

      const work = this.work.get(drive) ?? new WorkCounter(startedMs);
      work.failed = 0;
      work.retries = backoff?.tries ?? 0;
      this.work.set(drive, work);
      targets.push({ drive, position, work, startedMs, before: hintStore.facts()[position]?.keys ?? 0, settled: 0 });
    }
    return targets;
  }

  /** Backs off from a drive on which nothing could be replayed, so that the retries do not flood the log. */
  private leave({ drive, position, work, startedMs, before, settled }: Target): void {
    const nowMs = this.set.clock.elapsedMs();
    const left = this.hintStore.facts()[position]?.keys ?? 0;
    if (left === 0) this.work.delete(drive);

    const ms = Math.round(nowMs - startedMs);
    if (settled < before && left > 0) {
      const tries = settled > 0 ? 0 : Math.min(work.retries + 1, this.hasSkipped ? COOLING_TRIES_MAX : Infinity);
      const backoffMs = Math.max(Math.min(ms, RETRY.maxMs), delayAfter(RETRY, tries + 1));
      this.backoffs.set(drive, { untilMs: nowMs + backoffMs, tries });
    } else {
      this.backoffs.delete(drive);
    }

    if (settled === 0 && left > 0) return;
    this.deps.log.info("missed writes replayed", { endpoint: drive.endpoint, before, settled, left, ms });
  }

  /**
   * Removes the buckets that were deleted while the drive was offline. The drive refuses if a bucket is not empty, so
   * its keys must be replayed first.
   */
  private async removeBuckets(drive: Drive): Promise<void> {
    const own = await drive.listBuckets();
    if (!own.ok) return;

    const names = new Set((await bucketsOfSet(this.set)).map(({ name }) => name));
    const before = BigInt(this.set.cautiousTime.nowMs() - STRAY_BUCKET_MS) * 1_000_000n;
    for (const { name } of own.value) {
      if (names.has(name) || !isBucketDirectory(name)) continue;
      const time = await drive.statBucket(name);
      if (time.ok && time.value !== null && time.value < before) await drive.removeBucket(name);
    }
  }
}

/** One drive in one pass. */
interface Target {
  readonly drive: Drive;
  readonly position: number;
  readonly work: WorkCounter;
  readonly startedMs: number;
  /** Keys with hints when the pass began, and keys replayed since. */
  readonly before: number;
  settled: number;
}

/** Creates the buckets that were created while the drive was offline. Returns false if the drive does not respond. */
export async function makeBuckets(drive: Drive, buckets: readonly string[], deps: BucketDeps): Promise<boolean> {
  const own = await drive.listBuckets();
  if (!own.ok) return false;

  const names = new Set(own.value.map(({ name }) => name));
  for (const name of buckets) {
    if (names.has(name)) continue;

    const first = await drive.makeBucket(name);
    const remembersRemoval = !first.ok && first.error.code === "NotFound";
    const made = remembersRemoval ? await drive.makeBucket(name, await stampOfBucket(deps, name)) : first;
    if (!made.ok && made.error.code !== "Exists") return false;
  }
  return true;
}

/**
 * Returns the stamp with which a repair may recreate a bucket. A drive removes a bucket, and misses its new creation.
 * It then refuses every repair that has no later stamp. This one is just below the time of the bucket's document,
 * because a removal that is under way has that time, and must win.
 */
async function stampOfBucket({ store }: BucketDeps, name: string): Promise<Stamp | undefined> {
  const document = await store.readVersion(SYSTEM_BUCKET, bucketDocumentPath(name)).catch(nullIfUnavailable);
  return document === null ? undefined : document.modTimeNs - 1n;
}
