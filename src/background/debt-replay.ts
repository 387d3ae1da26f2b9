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
import type { Drive } from "../storage/drive/drive.ts";
import { isBucketDirectory } from "../storage/drive/paths.ts";
import type { Clock } from "../sys/clock.ts";
import { type HealWork, NO_WORK, WorkCounter } from "./heal-work.ts";
import type { LeftDebts } from "./left-debts.ts";
import { compareSet } from "./range-compare.ts";
import { ToldCauses } from "./told-causes.ts";
import { RoundWorker } from "./worker.ts";

const KEYS_AT_ONCE = 4;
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
      for (const [position, drive] of set.drives.entries()) {
        if (drive === null || drive.state === "faulty" || !book.owes(position)) {
          this.work.delete(drive);
          continue;
        }
        const rest = this.resting.get(drive);
        if (rest !== undefined && rest.untilMs > this.options.clock.elapsedMs()) continue;
        const work = this.work.get(drive) ?? new WorkCounter(this.options.clock.elapsedMs());
        this.work.set(drive, Object.assign(work, { failed: 0, retries: rest?.tries ?? 0 }));
        const isDone = await this.replay({ set, book, drive, position, signal, work });
        if (!book.owes(position)) this.work.delete(drive);
        if (isDone) this.resting.delete(drive);
        else this.rest(drive, (rest?.tries ?? 0) + 1);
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

  /** Returns false if something is owed and none of it could be settled. */
  private async replay(at: Place): Promise<boolean> {
    const { book, drive, position } = at;
    const before = book.facts()[position]?.keys ?? 0;
    const startedMs = this.options.clock.elapsedMs();
    const reached = await this.makeBuckets(at);
    const settled = reached ? await this.settleKeys(at) : 0;
    if (reached) await this.removeBuckets(at);
    const left = book.facts()[position]?.keys ?? 0;
    if (settled === 0 && left > 0) return false; // the next attempts would fill the log
    const ms = Math.round(this.options.clock.elapsedMs() - startedMs);
    this.options.log.info("drive given what it missed", { endpoint: drive.endpoint, before, settled, left, ms });
    return true;
  }

  /** Tries each owed key once, so that a failing key does not delay the others. Returns how many were settled. */
  private async settleKeys(at: Place): Promise<number> {
    const owed = at.book.owedTo(at.position);
    let next = 0;
    let settled = 0;
    let told = 0;
    const worker = async (): Promise<void> => {
      while (next < owed.length && !at.signal.aborted && at.drive.state !== "faulty") {
        const failure = await this.settleKey(at, owed[next++] as Owed);
        if (failure === null) settled++;
        else if (failure !== "" && told++ < TOLD_MAX)
          this.options.log.warn("a drive cannot be given a missed write yet", { message: failure });
      }
    };
    await Promise.all(Array.from({ length: KEYS_AT_ONCE }, worker));
    this.settledKeys += settled;
    at.signal.throwIfAborted();
    return settled;
  }

  /**
   * Heals one key. Returns null if the drive is owed nothing more of it, otherwise the error. "" means that the key
   * changed in the meantime, or that a drive whose answer is needed is away.
   */
  private async settleKey({ set, book, position, work }: Place, owed: Owed): Promise<string | null> {
    try {
      const { silent, lacking, isUndecided, healed, bytes } = await healKey(set, owed.key, this.options.locks, {
        deep: false,
      });
      if (silent.includes(position) || lacking.includes(position) || isUndecided) return "";
      book.settled(position, owed);
      work.done++;
      if (healed.includes(position)) work.bytes += Math.round(bytes / healed.length);
      work.bucket = owed.key.bucket;
      work.key = owed.key.path;
      return null;
    } catch (error) {
      this.failedKeys++;
      work.failed++;
      return `${owed.key.bucket}/${owed.key.path}: ${messageOf(error)}`;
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
    for (const { name, createdNs } of own.value)
      if (!names.has(name) && isBucketDirectory(name) && createdNs < before) await drive.removeBucket(name);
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

interface Place {
  readonly set: ErasureSet;
  readonly book: DebtBook;
  readonly drive: Drive;
  readonly position: number;
  readonly signal: AbortSignal;
  readonly work: WorkCounter;
}

function isThere(drive: Drive | null | undefined): boolean {
  return drive != null && drive.state !== "faulty";
}
