/**
 * DebtReplay gives drives the writes that they missed (hinted handoff). It runs at the start, when a drive answers
 * again, and when a drive has missed a single write.
 *
 * Missing buckets are made first. Then each owed key is healed under its lock, to the state that it has now: this also
 * removes what a missed delete or overwrite removed. A key that fails stays owed and is tried again. The cost is
 * proportional to the number of missed writes. If it is not known what a drive missed, the drives of its set are
 * compared (`range-compare.ts`).
 */

import type { Locks } from "../core/locks.ts";
import { messageOf } from "../core/message-of.ts";
import type { Owed } from "../erasure/repair/debt-account.ts";
import type { DebtBook } from "../erasure/repair/debt-book.ts";
import { healKey } from "../erasure/repair/heal-version.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Log } from "../observe/log.ts";
import type { Drive, ObjectPath } from "../storage/drive/drive.ts";
import { isBucketDirectory } from "../storage/drive/paths.ts";
import type { Clock } from "../sys/clock.ts";
import { type HealWork, NO_WORK, WorkCounter } from "./heal-work.ts";
import type { LeftDebts } from "./left-debts.ts";
import { compareSet } from "./range-compare.ts";
import { ToldCauses } from "./told-causes.ts";
import { RoundWorker } from "./worker.ts";

const KEYS_AT_ONCE = 8;
const RETRY_MS = 5_000;
/**
 * Longest pause before the next attempt for a drive on which nothing could be settled. The pause doubles with each
 * attempt.
 */
const RETRY_MS_MAX = 60_000;
/** A bucket that only this drive has is not removed before it is this old, because it may be under construction. */
const STRAY_BUCKET_MS = 60_000;
/** How many failed keys of a round are logged. */
const TOLD_MAX = 10;

export interface ReplayOptions {
  readonly sets: readonly { readonly set: ErasureSet; readonly book: DebtBook }[];
  readonly locks: Locks;
  /** Lists the buckets of the deployment. */
  readonly listBuckets: () => Promise<readonly { readonly name: string }[]>;
  readonly clock: Clock;
  readonly log: Log;
  /** Waits until the comparison may make so many more looks. */
  readonly pace: (looks: number) => Promise<void>;
  /** Absent: no other node writes to the drives. */
  readonly left?: LeftDebts | undefined;
}

export class DebtReplay {
  private readonly worker: RoundWorker;
  private readonly resting = new Map<Drive, { readonly untilMs: number; readonly tries: number }>();
  private readonly causes: ToldCauses;
  /** For each drive, from the first attempt until it is owed nothing or goes away. */
  private readonly work = new Map<Drive | null, WorkCounter>();
  isComparing = false;
  settledKeys = 0;
  failedKeys = 0;
  comparisons = 0;

  constructor(private readonly options: ReplayOptions) {
    const { clock, log } = options;
    this.causes = new ToldCauses(clock);
    this.worker = new RoundWorker({
      name: "debt replay",
      clock,
      log,
      everyMs: RETRY_MS,
      round: (signal) => this.round(signal),
    });
  }

  start(): void {
    this.worker.start();
  }
  /** Starts a round now. Called when a drive may have come back. */
  wake(): void {
    this.resting.clear();
    this.worker.wake();
  }
  stop(): Promise<void> {
    return this.worker.stop();
  }

  workOn(drive: Drive | null): HealWork {
    return this.work.get(drive)?.at(this.options.clock.elapsedMs()) ?? NO_WORK;
  }

  /** Settles every debt that can be settled now. */
  async round(signal: AbortSignal): Promise<void> {
    for (const { set, book } of this.options.sets) {
      await this.options.left?.takeOver(set, book);
      const places = await this.begin(set, book, signal);
      for (const at of places) {
        await this.settleKeys(at, places);
        await this.removeBuckets(at);
        this.end(at);
        await book.flush();
      }
      const due = [...set.drives.keys()].some((i) => book.needsComparison(i) && isThere(set.drives[i]));
      if (!due && this.options.left?.needsComparison(set) !== true) continue;
      this.isComparing = true;
      await this.compare(set, book, signal).finally(() => {
        this.isComparing = false;
      });
      await book.flush();
    }
  }

  private rest(drive: Drive, tries: number): void {
    const ms = Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** Math.min(tries, 8));
    this.resting.set(drive, { untilMs: this.options.clock.elapsedMs() + ms, tries });
  }

  /** The drives that are owed something and can take it now. They have all buckets when this returns. */
  private async begin(set: ErasureSet, book: DebtBook, signal: AbortSignal): Promise<readonly Place[]> {
    const places: Place[] = [];
    for (const [position, drive] of set.drives.entries()) {
      if (drive === null || drive.state === "faulty" || !book.owes(position)) {
        this.work.delete(drive);
        continue;
      }
      const startedMs = this.options.clock.elapsedMs();
      const rest = this.resting.get(drive);
      if (rest !== undefined && rest.untilMs > startedMs) continue;
      const work = this.work.get(drive) ?? new WorkCounter(startedMs);
      this.work.set(drive, Object.assign(work, { failed: 0, retries: rest?.tries ?? 0 }));
      const before = book.facts()[position]?.keys ?? 0;
      const at = { set, book, drive, position, signal, work, startedMs, before, settled: 0 };
      if (await this.makeBuckets(at)) places.push(at);
      else this.end(at);
    }
    return places;
  }

  /** A drive on which nothing could be settled rests, so that the next attempts do not fill the log. */
  private end({ book, drive, position, work, startedMs, before, settled }: Place): void {
    const left = book.facts()[position]?.keys ?? 0;
    if (left === 0) this.work.delete(drive);
    if (settled === 0 && left > 0) {
      this.rest(drive, work.retries + 1);
      return;
    }
    this.resting.delete(drive);
    const ms = Math.round(this.options.clock.elapsedMs() - startedMs);
    this.options.log.info("drive given what it missed", { endpoint: drive.endpoint, before, settled, left, ms });
  }

  /** Tries each key that the drive is owed once, so that a failing key does not delay the others. */
  private async settleKeys(at: Place, all: readonly Place[]): Promise<void> {
    const owed = at.book.owedTo(at.position);
    let next = 0;
    let told = 0;
    const worker = async (): Promise<void> => {
      while (next < owed.length && !at.signal.aborted && at.drive.state !== "faulty") {
        const failure = await this.settleKey(at, (owed[next++] as Owed).key, all);
        if (failure !== null && told++ < TOLD_MAX)
          this.options.log.warn("a drive cannot be given a missed write yet", { message: failure });
      }
    };
    await Promise.all(Array.from({ length: KEYS_AT_ONCE }, worker));
    at.signal.throwIfAborted();
  }

  /**
   * Heals one key, and settles its debts with all drives that are whole then: those of one node miss the same writes.
   * Debts stay if the key changed meanwhile, or if a drive whose answer is needed is away. Returns the error, or null.
   */
  private async settleKey(at: Place, key: ObjectPath, all: readonly Place[]): Promise<string | null> {
    const debts = at.book.owedOf(key);
    try {
      const outcome = await healKey(at.set, key, this.options.locks, { deep: false });
      const { silent, lacking, isUndecided, healed, bytes } = outcome;
      for (const place of all) {
        const { position, work } = place;
        const debt = debts[position] ?? null;
        if (debt === null || isUndecided || silent.includes(position) || lacking.includes(position)) continue;
        at.book.settled(position, debt);
        place.settled++;
        this.settledKeys++;
        work.done++;
        if (healed.includes(position)) work.bytes += Math.round(bytes / healed.length);
        work.bucket = key.bucket;
        work.key = key.path;
      }
      return null;
    } catch (error) {
      this.failedKeys++;
      at.work.failed++;
      return `${key.bucket}/${key.path}: ${messageOf(error)}`;
    }
  }

  /** Makes the buckets that were made while the drive was away. Returns false if the drive does not answer. */
  private async makeBuckets({ drive }: Place): Promise<boolean> {
    const own = await drive.listBuckets();
    if (!own.ok) return false;
    const names = new Set(own.value.map(({ name }) => name));
    for (const { name } of await this.options.listBuckets()) {
      if (names.has(name)) continue;
      const made = await drive.makeBucket(name);
      if (!made.ok && made.error.code !== "Exists") return false;
    }
    return true;
  }

  /**
   * Removes the buckets that were removed while the drive was away. The drive refuses if a bucket is not empty, so its
   * keys must be settled first.
   */
  private async removeBuckets({ drive }: Place): Promise<void> {
    const own = await drive.listBuckets();
    if (!own.ok) return;
    const names = new Set((await this.options.listBuckets()).map(({ name }) => name));
    const before = BigInt(this.options.clock.nowMs() - STRAY_BUCKET_MS) * 1_000_000n;
    for (const { name } of own.value) {
      if (names.has(name) || !isBucketDirectory(name)) continue;
      const time = await drive.statBucket(name);
      if (time.ok && time.value !== null && time.value < before) await drive.removeBucket(name);
    }
  }

  private async compare(set: ErasureSet, book: DebtBook, signal: AbortSignal): Promise<void> {
    const { log, locks, pace } = this.options;
    const buckets = (await this.options.listBuckets()).map(({ name }) => name).filter(isBucketDirectory);
    const place = { pool: set.poolIndex, set: set.setIndex };
    log.info("comparing the drives of a set", place);
    const onFailure = (bucket: string, path: string, message: string): void => {
      if (this.causes.isNews(message))
        log.warn("a key in which drives differ cannot be healed", { bucket, key: path, message });
      set.resources.damage.report({ bucket, path, why: "differs" }); // the heal queue tries again
    };
    await book.flush(); // frees the space of dropped notes for new ones
    book.comparisonBegins();
    const { positions, ...told } = await compareSet(set, { locks, signal, buckets, pace, onFailure });
    this.comparisons++;
    book.compared(positions);
    this.options.left?.compared(set);
    log.info("drives of a set compared", { ...place, ...told, drives: positions.length });
  }
}

/** One drive in one round. */
interface Place {
  readonly set: ErasureSet;
  readonly book: DebtBook;
  readonly drive: Drive;
  readonly position: number;
  readonly signal: AbortSignal;
  readonly work: WorkCounter;
  readonly startedMs: number;
  /** Keys that were owed when the round began, and keys that were settled since. */
  readonly before: number;
  settled: number;
}

function isThere(drive: Drive | null | undefined): boolean {
  return drive != null && drive.state !== "faulty";
}
