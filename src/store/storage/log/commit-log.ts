/**
 * CommitLog: the write-ahead log of one drive. This comment explains the whole design, and this file implements the
 * writer. docs/internals/format.md §9 describes the bytes, and ADR 0008 the rejected alternatives.
 *
 * ## Why there is a log
 *
 * MinIO's layout, here called the directory tree, needs a directory, an xl.meta file and four syncs for each key. For a
 * small object, that is most of the work. So a drive accepts a change by appending one record to the log, and updates
 * the directory tree later, in bulk. A commit record carries an image, which is the key's complete new xl.meta.
 * Applying a record twice is therefore harmless, and only the newest record of a key needs to be applied.
 *
 * ## The life of a commit record
 *
 * 1. Queued. `append` encodes the record into a batch in memory.
 * 2. Durable. The writer gives the records of the batch consecutive sequence numbers, writes the batch to the active
 *    segment file (`log-segments.ts`), and calls fdatasync once.
 * 3. Absorbed. The record's `absorb` callback enters the change into the overlay (`overlay.ts`), which reads consult
 *    before the directory tree. Only now may the drive acknowledge the change.
 * 4. Settled. The change stays in doubt, and can be rolled back, until the drive learns that the erasure set has
 *    committed the change. The resulting settle record usually travels with a later batch.
 * 5. Applied. `commit/apply-log.ts` writes the image to the directory tree, without a sync, and drops the overlay
 *    entry.
 * 6. Released. A checkpoint syncs the file system, and then stores the sequence number up to which all records are
 *    applied (`checkpoint-note.ts`). Segments without a later record can now be reused.
 *
 *                  checkpoint                        durableSequence
 *                      v                                    v
 *     ... released ... | applied, or waiting in the overlay | being written | queued
 *                      |<----- replayed after a crash ----->|
 *
 * ## Group commit
 *
 * There is one writer, `runWriter`, which writes one batch at a time. Records that arrive during a sync form the next
 * batch, so batches grow with the load. If the last batch had several records, the writer also waits a few event-loop
 * ticks for more records. A single client waits only for one sync.
 *
 * ## Recovery
 *
 * A batch is written only after the previous batch is durable, so a crash can tear only the last batch, of which no
 * record was acknowledged. `log-replay.ts` relies on this invariant to distinguish a torn batch from damage.
 * `commit/log-recovery.ts` rebuilds the overlay from the records, and `commit/drive-log.ts` reopens the log for
 * writing. A damaged log rejects writes until `repair/repair-log.ts` has rewritten the log.
 *
 * ## When the log fills up
 *
 * The size of the log is limited, which bounds the time for a replay. Above SLOW_FROM, appends are increasingly delayed
 * so that applying can keep pace. Freeing space can itself require a record, for example to roll back the in-doubt
 * commit that pins the oldest segment. To avoid a deadlock, such urgent records have a separate queue, and only urgent
 * records may use the last free segment.
 *
 * ## Errors
 *
 * Errors are returned as DriveError values, and `log-health.ts` remembers why the log is not writable.
 *
 * - "NoSpace": the log or the drive is full. Writing resumes when there is space.
 * - "ReadOnly": the log has stopped writing. After EROFS, writing resumes when a retry succeeds. After other errors,
 *   and after another process has taken over the drive, the log must be reopened.
 * - "Io": a write or a sync failed, and a replay may or may not find the record.
 * - "Faulty": the log has been closed.
 */
import { assert } from "#base/core/assert.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, Errno, type Step, step } from "#base/sys/disk.ts";
import { DriveError } from "../drive/drive.ts";
import { errnoRemedy, errnoText } from "../drive/errno-text.ts";
import { NO_SEGMENT } from "./checkpoint-note.ts";
import type { EndMark } from "./end-mark.ts";
import type { LogHealth } from "./log-health.ts";
import { HEADER_BYTES, type ImageOffsets, type LogRecord, RecordWriter, recordBytesMax } from "./log-record.ts";
import type { LogSegment, LogSegments } from "./log-segments.ts";

/** The size of the largest batch. */
export const BATCH_BYTES = 1024 * 1024;
const SPARE_BATCHES_MAX = 2;
const SETTLES_PER_RECORD_MAX = 4096;
/** A segment with less free space than this is full. A settle record always fits. */
const ROOM_BYTES_MIN = 64;
/** The used fraction of the log from which appends are delayed, by up to DELAY_MAX_MS each. */
const SLOW_FROM = 0.65;
const DELAY_MAX_MS = 40;
/**
 * Appends are also spaced apart, by up to this many times the time to apply one key, because DELAY_MAX_MS is too short
 * for a hard disk. Appends match the rate of applying when the log is 77 % full, and wait at most SPACED_MS_MAX.
 */
const SPACING_FACTOR = 8;
const SPACED_MS_MAX = 10_000;
/** With several writers, how long a batch waits for more records: in event-loop ticks, and at most in milliseconds. */
const GATHER_TICKS = 5;
const GATHER_MS_MAX = 10;
/** A batch with this many records stops waiting, and is synced while the next requests are served (ADR 0020). */
const GATHER_RECORDS_MAX = 32;
/** Settles that no batch has carried for this long get a batch of their own. */
const SETTLE_AFTER_MS = 100;
/** A log that stays full this long refuses the record with "NoSpace". */
const FULL_WAIT_MS = 10_000;
/**
 * How long a commit waits for log space that in-doubt commits hold. The commit then fails with `isBusy`, and the
 * commit's sender rolls back and retries.
 *
 * Race: (1) commit A fills the log of drive 1, and commit B fills the log of drive 2; (2) A waits for space on drive 2,
 * and B on drive 1; (3) neither commit reaches a quorum, so neither record can be applied. Without this timeout, the
 * commits would block each other for FULL_WAIT_MS, and then fail.
 */
export const BUSY_AFTER_MS = 200;

/** The location of a record. */
export interface RecordLocation {
  readonly sequence: number;
  readonly segment: LogSegment;
  readonly offset: number;
}

/** Called for a durable record with its location and the offsets of its images. */
export type Absorb = (location: RecordLocation, images: ImageOffsets) => void;
/** Receives the outcome of an append. */
export interface AppendListener {
  readonly absorb: Absorb;
  /** True if an error with `isBusy` leads to a retry. */
  readonly retriesWhenBusy?: boolean;
  /** Called exactly once: with null when the whole batch is durable and absorbed, or with the error. */
  onFinished(failure: DriveError | null): void;
}

interface QueuedRecord {
  readonly offset: number;
  readonly images: ImageOffsets;
  readonly listener: AppendListener;
}

interface Batch {
  readonly bytes: Uint8Array;
  readonly writer: RecordWriter;
  fill: number;
  waiting: QueuedRecord[];
}

/** The result of making room for a batch. */
type Room =
  | { readonly kind: "fits" }
  /** The segments or the queues may have changed, so the writer must choose the next batch again. */
  | { readonly kind: "retry" }
  | { readonly kind: "failed"; readonly error: DriveError };

export interface CommitLogOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly endpoint: string;
  readonly segments: LogSegments;
  readonly health: LogHealth;
  readonly endMark: EndMark;
  /** Steps that run before and after each write. They fail with ESTALE if another process owns the drive. */
  readonly guard: readonly Step[];
  /** The sequence of the next record. */
  readonly nextSequence: number;
  readonly salt: number;
  /** Called when the log needs space to continue. */
  readonly expedite: () => void;
  /** The used fraction of what else limits the log: the memory for its keys, and the space to apply them. */
  readonly keysFraction?: () => number;
  /** How long a key has lately taken to apply, in milliseconds. */
  readonly applyMs?: () => number;
  /** True while the file system is being synced, after which a checkpoint frees space. */
  readonly isSyncing?: () => boolean;
  /** True if the oldest record cannot be applied because it is in doubt. */
  readonly isHeldByDoubt?: () => boolean;
  /** Called when the drive has no space for another segment. Resolves when `segments` may have been capped. */
  readonly onFull?: (() => Promise<unknown>) | undefined;
}

const NOTHING = (): void => undefined;

export class CommitLog {
  /** The number of syncs and of records so far, for the metrics. */
  syncs = 0;
  records = 0;

  private next: number;
  private durable: number;
  /** The sequence of this session's last checkpoint, or 0 before the first checkpoint. */
  private released = 0;
  private isFlushScheduled = false;
  private readonly batches: Batch[] = [];
  /** Batches that are written first, and that may use the last free segment: they free space. */
  private readonly urgent: Batch[] = [];
  private readonly spare: Batch[] = [];
  private settles: number[] = [];
  private running: Promise<void> | null = null;
  /** When the log became full, in elapsed milliseconds. Null while the log has room. */
  private fullSinceMs: number | null = null;
  /** Wakes the writer while the writer waits for room. */
  private wake: (() => void) | null = null;
  /** When the delay of the last append ends. */
  private lastAdmittedMs = 0;
  private readonly batchBytes: number;
  /** True if the last batch had records of several clients. */
  private isConcurrent = false;

  constructor(private readonly options: CommitLogOptions) {
    this.next = options.nextSequence;
    this.durable = options.nextSequence - 1;
    this.batchBytes = Math.min(BATCH_BYTES, options.segments.segmentBytes);
  }

  /** Why nothing can be written; null = the log can be written. */
  get failure(): DriveError | null {
    return this.options.health.failure;
  }

  /** Every record up to this sequence is durable and absorbed. */
  get durableSequence(): number {
    return this.durable;
  }

  /** The last sequence in the oldest segment that is full; 0 = no segment is full. */
  get firstClosedSequence(): number {
    return this.options.segments.firstClosedSequence;
  }

  /** Bytes of the full segments that hold no record after `sequence`. */
  bytesUpTo(sequence: number): number {
    return this.options.segments.bytesUpTo(sequence);
  }

  get usedFraction(): number {
    const { segments, keysFraction } = this.options;
    return Math.max(segments.usedBytes / segments.totalBytes, Math.min(1, keysFraction?.() ?? 0));
  }

  get size(): { readonly usedBytes: number; readonly totalBytes: number } {
    const { usedBytes, totalBytes } = this.options.segments;
    return { usedBytes, totalBytes };
  }

  /** True if the log takes records without delay. */
  get acceptsWithoutDelay(): boolean {
    return this.failure === null && this.usedFraction <= SLOW_FROM;
  }

  /** Appends a record without delay. Allowed only while `acceptsWithoutDelay`. */
  appendNow(record: LogRecord, listener: AppendListener): void {
    this.enqueue(this.batches, record, listener);
  }

  /**
   * Appends a record, after a delay if the log is nearly full. Resolves to null when the record is durable and
   * absorbed, or to one of the errors that the top of this file lists.
   */
  append(record: LogRecord, absorb: Absorb = NOTHING): Promise<DriveError | null> {
    return this.acceptsWithoutDelay
      ? this.enqueueAndWait(this.batches, record, absorb)
      : this.appendSlowly(record, absorb);
  }

  private async appendSlowly(record: LogRecord, absorb: Absorb): Promise<DriveError | null> {
    const excess = (this.usedFraction - SLOW_FROM) / (1 - SLOW_FROM);
    const refusal = this.failure === null ? null : await this.options.health.refusal();
    if (refusal !== null) return refusal;

    if (excess > 0) {
      this.options.expedite();
      await this.options.clock.sleep(this.reserveDelay(excess * excess));
    }
    return await this.enqueueAndWait(this.batches, record, absorb);
  }

  /** Returns how long an append must wait, in milliseconds. `pressure` is between 0 and 1. */
  private reserveDelay(pressure: number): number {
    const { clock, applyMs } = this.options;
    const nowMs = clock.elapsedMs();
    const spacingMs = SPACING_FACTOR * pressure * (applyMs?.() ?? 0);

    this.lastAdmittedMs = Math.min(Math.max(this.lastAdmittedMs, nowMs) + spacingMs, nowMs + SPACED_MS_MAX);
    return Math.max(DELAY_MAX_MS * pressure, this.lastAdmittedMs - nowMs);
  }

  /**
   * Appends a record ahead of ordinary records and without delay. Use this method only for records that resolve an
   * in-doubt operation or free a segment. The result is the same as for `append`.
   */
  async appendUrgent(record: LogRecord, absorb: Absorb = NOTHING): Promise<DriveError | null> {
    const done = this.enqueueAndWait(this.urgent, record, absorb);
    this.wake?.();
    return await done;
  }

  /** True if an urgent record would be written without waiting for the log to be applied. */
  hasRoomFor(record: LogRecord): boolean {
    const { active, freeCount } = this.options.segments;
    if (freeCount > 0) return true;

    const queuedBytes = this.urgent.reduce((sum, batch) => sum + batch.fill, 0);
    return active !== null && active.fill + queuedBytes + recordBytesMax(record) <= active.sizeBytes;
  }

  /** True if relocating this record would free nothing, and use up the room for urgent records. */
  isInLastSegment({ segment }: RecordLocation): boolean {
    const { active, freeCount } = this.options.segments;
    return segment === active && freeCount === 0;
  }

  /** Queues a settle for the commit at `sequence`. The settle becomes durable with a later batch. */
  settle(sequence: number): void {
    if (this.failure !== null) return;

    this.settles.push(sequence);
    this.scheduleFlush();
  }

  /** Writes the settles of these commits at once. The result is the same as for `append`. */
  settleDurably(sequences: readonly number[]): Promise<DriveError | null> {
    this.settles = this.settles.filter((sequence) => !sequences.includes(sequence));
    return this.appendUrgent({ type: "settle", sequences });
  }

  /**
   * Sets a timer that writes the queued settles, unless a batch carries the settles first.
   *
   * Crash: (1) a write is acknowledged, and the logs become idle; (2) the node crashes; (3) the write's record,
   * although synced, is lost on some faulty drives. One durable settle proves that the write is committed. Without the
   * timer, no drive would have that proof, and a resolver could roll the write back.
   */
  private scheduleFlush(): void {
    if (this.isFlushScheduled || this.settles.length === 0) return;
    this.isFlushScheduled = true;

    const [oldest] = this.settles;
    this.options.clock.after(SETTLE_AFTER_MS, () => {
      this.isFlushScheduled = false;
      if (this.settles[0] === oldest) this.flush();
      else this.scheduleFlush();
    });
  }

  /** Writes the settles that no batch has carried yet. */
  flush(): void {
    if (this.settles.length === 0 || this.failure !== null) return;
    if (this.batches.length === 0) this.batches.push(this.emptyBatch());
    this.startWriter();
  }

  /** Resolves when nothing is being written. */
  async whenIdle(): Promise<void> {
    while (this.running !== null) await this.running;
  }

  /** Allows segments without a record after `sequence` to be overwritten. */
  release(sequence: number): void {
    this.released = sequence;
    if (!this.options.segments.release(sequence)) return;

    this.fullSinceMs = null;
    this.wake?.();
  }

  /** The position of the next record, for the checkpoint file. Correct only while nothing is being written. */
  get nextPosition(): { readonly segment: number; readonly offset: number } {
    const { active } = this.options.segments;
    return active === null ? { segment: NO_SEGMENT, offset: 0 } : { segment: active.index, offset: active.fill };
  }

  private enqueueAndWait(queue: Batch[], record: LogRecord, absorb: Absorb): Promise<DriveError | null> {
    const { failure } = this;
    if (failure !== null) return Promise.resolve(failure);

    const { promise, resolve } = Promise.withResolvers<DriveError | null>();
    this.enqueue(queue, record, { absorb, onFinished: resolve, retriesWhenBusy: true });
    return promise;
  }

  private enqueue(queue: Batch[], record: LogRecord, listener: AppendListener): void {
    const room = recordBytesMax(record);
    let batch = queue.at(-1);
    if (batch === undefined || batch.fill + room > batch.bytes.length) {
      batch = this.emptyBatch();
      queue.push(batch);
    }

    const offset = batch.fill;
    const { padded, images } = batch.writer.write(record, offset);
    batch.fill += padded;
    batch.waiting.push({ offset, images, listener });
    this.startWriter();
  }

  private emptyBatch(): Batch {
    const spare = this.spare.pop();
    if (spare !== undefined) return spare;

    const bytes = new Uint8Array(new ArrayBuffer(this.batchBytes));
    return { bytes, writer: new RecordWriter(bytes, this.options.salt), fill: 0, waiting: [] };
  }

  private startWriter(): void {
    this.running ??= this.runWriter();
  }

  /** Writes the queued batches one at a time, urgent batches first, until both queues are empty. */
  private async runWriter(): Promise<void> {
    for (;;) {
      await this.gather();
      const queue = this.urgent.length > 0 ? this.urgent : this.batches;
      const [batch] = queue;
      if (batch === undefined) break;

      const isUrgent = queue === this.urgent;
      const { failure } = this;
      const room: Room = failure === null ? await this.makeRoom(batch, isUrgent) : { kind: "failed", error: failure };
      if (room.kind === "retry") continue;

      // Check the size again. Race: (1) `makeRoom` finds that the batch fits; (2) another record joins the batch before
      // this function resumes. Without this check, the batch could extend past the end of the segment.
      if (room.kind === "fits" && !this.fits(batch, isUrgent)) continue;

      queue.shift();
      const error = room.kind === "fits" ? await this.write(batch) : room.error;
      this.isConcurrent = batch.waiting.length > 1;
      for (const { listener } of batch.waiting) listener.onFinished(error);

      batch.fill = 0;
      batch.waiting = [];
      if (this.spare.length < SPARE_BATCHES_MAX) this.spare.push(batch);
    }
    this.running = null;
  }

  /**
   * Waits for the records of other clients' requests that have arrived or are arriving. Does not wait if the last batch
   * had one record.
   */
  private async gather(): Promise<void> {
    if (!this.isConcurrent) return;

    const { clock } = this.options;
    const beganMs = clock.elapsedMs();
    for (let tick = 0; tick < GATHER_TICKS && !this.isGathered; tick++) {
      await clock.yieldNow();
      if (clock.elapsedMs() - beganMs >= GATHER_MS_MAX) return;
    }
  }

  private get isGathered(): boolean {
    return (
      this.urgent.length > 0 || this.batches.length > 1 || (this.batches[0]?.waiting.length ?? 0) >= GATHER_RECORDS_MAX
    );
  }

  /** Writes and syncs a batch that fits into the active segment, and absorbs the records. Returns null on success. */
  private async write(batch: Batch): Promise<DriveError | null> {
    const segment = this.options.segments.active as LogSegment;
    const settles = this.takeSettles(batch, segment.sizeBytes - segment.fill);
    if (batch.fill === 0) return null;
    assert(segment.fill + batch.fill <= segment.sizeBytes, "a batch ends within its segment");

    const first = this.next;
    const count = batch.waiting.length + (settles.length > 0 ? 1 : 0);
    const bytes = batch.bytes.subarray(0, batch.fill);
    const { disk, guard, endMark, salt } = this.options;
    const end = {
      sequence: first + count - 1,
      checkpoint: this.released,
      segment: segment.index,
      segmentBytes: segment.sizeBytes,
      salt,
    };

    const { error, failedStep } = await disk.run([
      step.use(segment.descriptor),
      step.seal(bytes, first),
      ...guard,
      step.pwrite(bytes, segment.fill),
      step.fdatasync(),
      ...guard,
      ...endMark.stepsFor(end, segment.fill === 0),
    ]);
    this.syncs++;
    this.records += count;

    if (error !== 0) {
      this.settles.unshift(...settles);
      if (error === Errno.ESTALE && guard.length > 0) return this.failAfterTakeover();
      const hasSyncFailed = failedStep === 3 + guard.length;
      return hasSyncFailed ? this.failAfterSyncError(error) : await this.failAfterWriteError(error, segment, bytes);
    }

    this.next += count;
    const start = segment.fill;
    segment.fill += batch.fill;
    segment.lastSequence = first + count - 1;

    let sequence = first;
    for (const { offset, images, listener } of batch.waiting) {
      listener.absorb({ sequence, segment, offset: start + offset }, images);
      sequence++;
    }

    this.durable = segment.lastSequence;
    this.options.segments.prepare(this.options.onFull);
    return null;
  }

  /** Adds as many settles as fit into the batch and into the segment. Returns their sequences. */
  private takeSettles(batch: Batch, roomBytes: number): readonly number[] {
    const room = Math.floor((Math.min(batch.bytes.length, roomBytes) - batch.fill - HEADER_BYTES) / 8);
    const taken = this.settles.splice(0, Math.max(0, Math.min(room, SETTLES_PER_RECORD_MAX)));
    if (taken.length > 0) batch.fill += batch.writer.write({ type: "settle", sequences: taken }, batch.fill).padded;
    return taken;
  }

  /** True if the batch may be written to the active segment. The last free segment is reserved for urgent batches. */
  private fits(batch: Batch, isUrgent: boolean): boolean {
    const { active, freeCount } = this.options.segments;
    if (active === null || (freeCount === 0 && !isUrgent)) return false;
    return active.fill + Math.max(batch.fill, ROOM_BYTES_MIN) <= active.sizeBytes;
  }

  /** Ensures that the active segment has room for the batch. */
  private async makeRoom(batch: Batch, isUrgent: boolean): Promise<Room> {
    const { segments } = this.options;
    if (this.fits(batch, isUrgent)) {
      if (!isUrgent) this.fullSinceMs = null;
      return { kind: "fits" };
    }

    if (segments.freeCount < (isUrgent ? 1 : 2)) {
      return await this.waitForRoom(
        !isUrgent && batch.waiting.every(({ listener }) => listener.retriesWhenBusy === true),
      );
    }

    const error = await segments.advance();
    if (error === 0) return { kind: "retry" };

    if (error === Errno.ENOSPC || error === Errno.EDQUOT) {
      await this.options.onFull?.();
      if (segments.isCapped && segments.missingBytes() === 0) return { kind: "retry" }; // applying frees a segment
    }

    const failure = this.stopWriting(error, async () => (await segments.advance()) === 0);
    return { kind: "failed", error: failure };
  }

  /**
   * Waits briefly for a checkpoint to free a segment. Fails with "NoSpace" once the log has been full for FULL_WAIT_MS.
   * If `mayGiveUp` is true, the shorter BUSY_AFTER_MS applies while an in-doubt commit holds the space.
   */
  private async waitForRoom(mayGiveUp: boolean): Promise<Room> {
    const { clock, endpoint } = this.options;
    // A slow checkpoint is not a lack of space.
    if (this.options.isSyncing?.() === true) this.fullSinceMs = null;
    this.fullSinceMs ??= clock.elapsedMs();
    const fullMs = clock.elapsedMs() - this.fullSinceMs;
    const isOver = fullMs >= FULL_WAIT_MS;
    this.options.expedite();

    const isBusy = !isOver && mayGiveUp && fullMs >= BUSY_AFTER_MS && this.options.isHeldByDoubt?.() === true;
    if (isOver || isBusy) {
      const explanation =
        "the commit log is full and applying does not free it: is an operation waiting for a missing drive?";
      return { kind: "failed", error: new DriveError("NoSpace", `${endpoint}: ${explanation}`, { isBusy }) };
    }

    const { promise, resolve } = Promise.withResolvers<void>();
    this.wake = resolve;
    const cancelTimer = clock.after(BUSY_AFTER_MS, resolve);
    await promise;
    cancelTimer();
    this.wake = null;
    return { kind: "retry" };
  }

  /** Fails the log permanently: another process owns the drive. This batch is not acknowledged. */
  private failAfterTakeover(): DriveError {
    const { endpoint, health } = this.options;
    const failure = new DriveError(
      "ReadOnly",
      `${endpoint}: another process has taken over the drive; this one has stopped writing to it`,
    );
    health.failUntilReopened(failure);
    return failure;
  }

  /** Stops the log after a failed sync, and returns "Io" because the batch may or may not be on the disk. */
  private failAfterSyncError(errno: number): DriveError {
    const { endpoint, health } = this.options;
    const explanation = `the commit log cannot be synced: ${errnoText(errno)}. The drive rejects writes until it is reopened, which is retried automatically; reads continue`;
    health.failUntilReopened(new DriveError("ReadOnly", `${endpoint}: ${explanation}`, { endpoint, errno }));
    return new DriveError("Io", `${endpoint}: sync the commit log: ${errnoText(errno)}`, { endpoint, errno });
  }

  /**
   * Handles a failed write. If the batch's first record is not in the file, or can be wiped, the batch does not exist
   * and its clients get a definite error. Otherwise the outcome is unknown.
   */
  private async failAfterWriteError(errno: number, segment: LogSegment, bytes: Uint8Array): Promise<DriveError> {
    const { disk, segments, endpoint } = this.options;
    const from = segment.fill;
    const to = from + bytes.length;
    const wipe = async (): Promise<boolean> => (await segments.wipe(segment, from, to)) === 0;

    const head = new Uint8Array(new ArrayBuffer(4096), 0, HEADER_BYTES);
    const read = await disk.run([step.use(segment.descriptor), step.pread(head, from)], true);
    const isAbsent = read.error === 0 && !head.every((byte, i) => byte === bytes[i]);

    const failure = this.stopWriting(errno, wipe);
    if (isAbsent || (await wipe())) return failure;
    return new DriveError("Io", `${endpoint}: write the commit log: ${errnoText(errno)}`, { endpoint, errno });
  }

  /** Stops writing until `attempt` succeeds. If the drive is broken, writing stops until the log is opened again. */
  private stopWriting(errno: number, attempt: () => Promise<boolean>): DriveError {
    const { endpoint, health } = this.options;
    const isFull = errno === Errno.ENOSPC || errno === Errno.EDQUOT;
    const isTemporary = isFull || errno === Errno.EROFS;
    const until = isTemporary ? "it is writable again" : "it is reopened, which is retried automatically";
    const explanation = `the commit log cannot be written: ${errnoText(errno)}. The drive rejects writes until ${until}; reads continue. To fix this, ${errnoRemedy(errno)}`;
    const failure = new DriveError(isFull ? "NoSpace" : "ReadOnly", `${endpoint}: ${explanation}`, { endpoint, errno });

    if (isTemporary) health.suspend(failure, attempt);
    else health.failUntilReopened(failure);
    return failure;
  }
}
