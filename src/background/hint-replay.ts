/**
 * ReplayJob gives the drives of a set the writes that they missed (hinted handoff). It runs at the start, when a drive
 * answers again, and when a drive has missed a single write.
 *
 * Missing buckets are made first. Then each owed key is healed under its lock, to the state that it has now: this also
 * removes what a missed delete or overwrite removed. A key that fails stays owed and is tried again. The cost is
 * proportional to the number of missed writes. If it is not known what a drive missed, the drives of its set are
 * compared (`comparison.ts`).
 */
import type { HintStore } from "../erasure/repair/hint-store.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Entry, Job } from "../jobs/job.ts";
import type { JobKind } from "../jobs/runner.ts";
import { bucketsOfSet } from "../jobs/set-buckets.ts";
import type { JobStatus } from "../jobs/status.ts";
import { type Drive, nameOf } from "../storage/drive/drive.ts";
import { isBucketDirectory } from "../storage/drive/paths.ts";
import { type HealWork, NO_WORK, WorkCounter } from "./heal/heal-work.ts";
import { type RepairDeps, repairKey } from "./heal/repair-key.ts";
import type { OrphanedHints } from "./orphaned-hints.ts";

const RETRY_MS = 5_000;
/**
 * Longest pause before the next attempt for a drive on which nothing could be settled. The pause doubles with each
 * attempt.
 */
const RETRY_MS_MAX = 60_000;
/** A bucket that only this drive has is not removed before it is this old, because it may be under construction. */
const STRAY_BUCKET_MS = 60_000;

/** The debt book is the durable list of its work. */
export const REPLAY: JobKind = { name: "replay", scope: "memory", pollMs: RETRY_MS, speed: null };

export interface ReplayDeps extends RepairDeps {
  /** Absent: no other node writes to the drives. */
  readonly left?: OrphanedHints | undefined;
  /** Called when what could be replayed has been. */
  readonly onIdle: () => void;
}

export class ReplayJob implements Job {
  readonly concurrency = 8;
  /** Keys since the start of the process. */
  readonly totals = { settled: 0, failed: 0 };
  private readonly resting = new Map<Drive, { readonly untilMs: number; readonly tries: number }>();
  /** For each drive, from the first attempt until it is owed nothing or goes away. */
  private readonly work = new Map<Drive | null, WorkCounter>();
  /** The drives of this pass. */
  private places: readonly Place[] = [];

  constructor(
    readonly set: ErasureSet,
    private readonly hintStore: HintStore,
    private readonly deps: ReplayDeps,
  ) {}

  workOn(drive: Drive | null): HealWork {
    return this.work.get(drive)?.at(this.set.clock.elapsedMs()) ?? NO_WORK;
  }

  /** `isForced`: a drive may have come back. */
  async due({ round }: JobStatus, isForced: boolean): Promise<string | null> {
    if (isForced) this.resting.clear();
    await this.deps.left?.takeOver(this.set, this.hintStore);
    this.places = this.findPlaces();
    return this.places.length > 0 ? String(round + 1) : null;
  }

  async begin(): Promise<void> {
    const buckets = (await bucketsOfSet(this.set)).filter(({ isCertain }) => isCertain).map(({ name }) => name);
    const ready: Place[] = [];
    for (const at of this.places)
      if (await makeBuckets(at.drive, buckets)) ready.push(at);
      else this.leave(at);
    this.places = ready;
  }

  /** Each owed key once, so that a failing key does not delay the others. */
  *entries(): Generator<Entry> {
    const seen = new Set<string>();
    for (const { drive, position } of this.places)
      for (const { key } of this.hintStore.hintsFor(position)) {
        if (drive.state === "faulty") break;
        if (seen.has(nameOf(key))) continue;
        seen.add(nameOf(key));
        yield { key };
      }
  }

  /**
   * Heals one key, and settles its debts with all drives that are whole then: those of one node miss the same writes.
   * Debts stay if the key changed meanwhile, or if a drive whose answer is needed is away.
   */
  async visit({ key }: Entry): Promise<void> {
    const hints = this.hintStore.hintsOf(key);
    const outcome = await repairKey(this.set, key, this.deps, { deep: false }).catch((error: unknown) => {
      this.totals.failed++;
      for (const { position, work } of this.places) if (hints[position] != null) work.failed++;
      throw error;
    });
    const { silent, lacking, isUndecided, healed, bytes } = outcome;
    for (const place of this.places) {
      const { position, work } = place;
      const hint = hints[position] ?? null;
      if (hint === null || isUndecided || silent.includes(position) || lacking.includes(position)) continue;
      this.hintStore.settled(position, hint);
      place.settled++;
      this.totals.settled++;
      work.done++;
      if (healed.includes(position)) work.bytes += Math.round(bytes / healed.length);
      work.bucket = key.bucket;
      work.key = key.path;
    }
  }

  async end(): Promise<void> {
    for (const at of this.places) {
      await this.removeBuckets(at.drive);
      this.leave(at);
    }
    await this.hintStore.flush();
  }

  idle(): void {
    this.deps.onIdle();
  }

  /** The drives that are owed something and can take it now. */
  private findPlaces(): readonly Place[] {
    const { set, hintStore } = this;
    const places: Place[] = [];
    for (const [position, drive] of set.drives.entries()) {
      if (drive === null || drive.state === "faulty" || !hintStore.hasHintsFor(position)) {
        this.work.delete(drive);
        continue;
      }
      const startedMs = set.clock.elapsedMs();
      const rest = this.resting.get(drive);
      if (rest !== undefined && rest.untilMs > startedMs) continue;
      const work = this.work.get(drive) ?? new WorkCounter(startedMs);
      this.work.set(drive, Object.assign(work, { failed: 0, retries: rest?.tries ?? 0 }));
      places.push({ drive, position, work, startedMs, before: hintStore.facts()[position]?.keys ?? 0, settled: 0 });
    }
    return places;
  }

  /** A drive on which nothing could be settled rests, so that the next attempts do not fill the log. */
  private leave({ drive, position, work, startedMs, before, settled }: Place): void {
    const nowMs = this.set.clock.elapsedMs();
    const left = this.hintStore.facts()[position]?.keys ?? 0;
    if (left === 0) this.work.delete(drive);
    if (settled === 0 && left > 0) {
      const tries = work.retries + 1;
      this.resting.set(drive, { untilMs: nowMs + Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** Math.min(tries, 8)), tries });
      return;
    }
    this.resting.delete(drive);
    const ms = Math.round(nowMs - startedMs);
    this.deps.log.info("missed writes replayed", { endpoint: drive.endpoint, before, settled, left, ms });
  }

  /**
   * Removes the buckets that were removed while the drive was away. The drive refuses if a bucket is not empty, so its
   * keys must be settled first.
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
interface Place {
  readonly drive: Drive;
  readonly position: number;
  readonly work: WorkCounter;
  readonly startedMs: number;
  /** Keys that were owed when the pass began, and keys that were settled since. */
  readonly before: number;
  settled: number;
}

/** Makes the buckets that were made while the drive was away. Returns false if the drive does not answer. */
export async function makeBuckets(drive: Drive, buckets: readonly string[]): Promise<boolean> {
  const own = await drive.listBuckets();
  if (!own.ok) return false;
  const names = new Set(own.value.map(({ name }) => name));
  for (const name of buckets) {
    if (names.has(name)) continue;
    const made = await drive.makeBucket(name);
    if (!made.ok && made.error.code !== "Exists") return false;
  }
  return true;
}
