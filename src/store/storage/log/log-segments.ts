/**
 * LogSegments: the files of a commit log, `segment-<n>`. Each is created once, zero-filled and synced, then recycled,
 * so that the fdatasync of a record writes no file system metadata. A segment's content is identified by its sequences,
 * not by its name. This class decides which segment is written next and which may be overwritten. Sizes are in bytes,
 * errors are errnos.
 */
import { assert } from "#base/core/assert.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";
import { syncDirectory } from "../files/group-sync.ts";

/**
 * The number of segments that a log creates before its first record. One segment is kept for urgent records, so a full
 * log is always more than half used, which is the level at which ApplyLog frees space.
 */
const SEGMENTS_MIN = 4;
const ZERO_BYTES = 1024 * 1024;
/** Blocks of zeros per fsync. This bounds how long a record in the active segment waits for the disk. */
const ZEROS_AT_ONCE = 2;
/** The next segment is made when the active one is full to this fraction. */
const PREPARE_FROM = 0.5;

export interface LogSize {
  readonly segmentBytes: number;
  readonly totalBytes: number;
}

export interface LogSegment {
  readonly index: number;
  readonly descriptor: number;
  sizeBytes: number;
  /** The sequence of the segment's last record, or 0 if the segment is free or still empty. */
  lastSequence: number;
  /** The offset of the next record. */
  fill: number;
}

/** The result of a read of the log's files that the drive has failed. */
export interface Unreadable {
  readonly kind: "unreadable";
  readonly errno: number;
}

type OpenResult = { readonly kind: "opened"; readonly segments: LogSegments } | Unreadable;

export class LogSegments {
  /** True while the drive is nearly full. The log then creates no segments beyond SEGMENTS_MIN. */
  isCapped = false;
  /** Held while a file is made. */
  private readonly making = processLocks();
  private readonly segments: LogSegment[] = [];
  private readonly zeros: Uint8Array;
  private current: LogSegment | null = null;
  private preparing: Promise<void> | null = null;
  /** The active segment for which the next one was prepared already. */
  private preparedFor: LogSegment | null = null;

  private constructor(
    private readonly disk: Disk,
    readonly directory: string,
    private readonly size: LogSize,
  ) {
    this.zeros = new Uint8Array(new ArrayBuffer(Math.min(ZERO_BYTES, size.segmentBytes)));
  }

  /** Opens the existing segments, and creates nothing. A missing directory counts as a log without segments. */
  static async open(disk: Disk, directory: string, size: LogSize): Promise<OpenResult> {
    assert(size.segmentBytes % 4096 === 0 && size.totalBytes >= SEGMENTS_MIN * size.segmentBytes, "enough segments");
    const log = new LogSegments(disk, directory, size);

    const listed = await readdir(disk, directory, 256 * 1024);
    if (listed.error === Errno.ENOENT) return { kind: "opened", segments: log };
    if (listed.error !== 0) return { kind: "unreadable", errno: listed.error };

    const found = listed.names.flatMap((name) => /^segment-([0-9]{1,6})$/.exec(name)?.[1] ?? []).map(Number);
    for (const index of found.sort((a, b) => a - b)) {
      const error = await log.openSegment(index);
      if (error !== 0) {
        await log.close();
        return { kind: "unreadable", errno: error };
      }
    }
    return { kind: "opened", segments: log };
  }

  get all(): readonly LogSegment[] {
    return this.segments;
  }

  get segmentBytes(): number {
    return this.size.segmentBytes;
  }

  get active(): LogSegment | null {
    return this.current;
  }

  /** Bytes in use, including the unused rest of full segments. */
  get usedBytes(): number {
    let used = 0;
    for (const segment of this.segments) {
      if (segment === this.current) used += segment.fill;
      else if (segment.lastSequence > 0) used += segment.sizeBytes;
    }
    return used;
  }

  /** The last sequence in the oldest full segment; 0 = no segment is full. */
  get firstClosedSequence(): number {
    let first = 0;
    for (const segment of this.segments) {
      const { lastSequence } = segment;
      if (segment !== this.current && lastSequence > 0 && (first === 0 || lastSequence < first)) first = lastSequence;
    }
    return first;
  }

  /** Bytes of the full segments that hold no record after `sequence`. */
  bytesUpTo(sequence: number): number {
    let bytes = 0;
    for (const segment of this.segments) {
      const isFull = segment !== this.current && segment.lastSequence > 0;
      if (isFull && segment.lastSequence <= sequence) bytes += segment.sizeBytes;
    }
    return bytes;
  }

  get totalBytes(): number {
    if (this.isCapped) return this.limit * this.size.segmentBytes;
    return Math.max(this.size.totalBytes, this.segments.length * this.size.segmentBytes);
  }

  /** The number of segments that can be taken, including those that do not exist yet. */
  get freeCount(): number {
    const existing = this.segments.filter((s) => s.lastSequence === 0 && s !== this.current).length;
    return existing + Math.max(0, this.limit - this.segments.length);
  }

  private get limit(): number {
    if (this.isCapped) return Math.max(SEGMENTS_MIN, this.segments.length);
    return Math.floor(this.size.totalBytes / this.size.segmentBytes);
  }

  /** Makes a segment that recovery found the active one. Writing continues after its last record. */
  resume(segment: LogSegment): void {
    this.current = segment;
  }

  /**
   * Creates the next segment in the background, so that no record has to wait. After a failure, `advance` retries. If
   * the drive is full, `onFull` is called early, while two free segments are still left for deletes.
   */
  prepare(onFull?: () => Promise<unknown>): void {
    const { current } = this;
    if (current === null || current === this.preparedFor || current.fill < current.sizeBytes * PREPARE_FROM) return;
    this.preparedFor = current;

    const free = this.segments.filter((s) => s !== current && s.lastSequence === 0);
    if (free.length >= SEGMENTS_MIN - 1 || this.segments.length >= this.limit) return;

    this.preparing = this.allocate(this.segments.length + 1).then(async (error) => {
      if (error === Errno.ENOSPC || error === Errno.EDQUOT) await onFull?.();
      this.preparing = null;
    });
  }

  /** The bytes that `allocate(count)` would take. */
  missingBytes(count = SEGMENTS_MIN): number {
    const { totalBytes, segmentBytes } = this.size;
    const wanted = Math.min(count, Math.floor(totalBytes / segmentBytes));
    return Math.max(0, wanted - this.segments.length) * segmentBytes;
  }

  /** Creates segments until there are `count`, or as many as the configured size allows. Returns the errno. */
  async allocate(count = SEGMENTS_MIN): Promise<number> {
    using _ = this.making.take("") ?? (await this.making.acquire(""));
    while (this.missingBytes(count) > 0) {
      const createErrno = await this.make();
      if (createErrno !== 0) return createErrno;
      const fillErrno = await this.enlarge(this.segments.at(-1) as LogSegment);
      if (fillErrno !== 0) return fillErrno;
    }
    return 0;
  }

  /** Makes a free segment the active one, and creates it if necessary. Returns the errno. */
  async advance(): Promise<number> {
    await this.preparing;
    const createErrno = await this.allocate();
    if (createErrno !== 0) return createErrno;

    using _ = this.making.take("") ?? (await this.making.acquire(""));

    let next = this.segments.find((s) => s.lastSequence === 0 && s !== this.current);
    if (next === undefined) {
      if (this.isCapped) return Errno.ENOSPC;
      assert(this.segments.length < this.limit, "a free segment");
      const error = await this.make();
      if (error !== 0) return error;
      next = this.segments.at(-1) as LogSegment;
    }

    // The file is new, or a crash interrupted its creation.
    const error = next.sizeBytes < this.size.segmentBytes ? await this.enlarge(next) : 0;
    if (error !== 0) return error;

    assert(next.lastSequence === 0, "a segment is reused only when the tree has all of its records");
    next.sizeBytes = this.size.segmentBytes; // a repair or another setting may have made a larger file
    next.fill = 0;
    this.current = next;
    return 0;
  }

  /** Frees the full segments without a record after `sequence`. Returns true if there was one. */
  release(sequence: number): boolean {
    let freed = false;
    for (const segment of this.segments) {
      if (segment.lastSequence === 0 || segment.lastSequence > sequence || segment === this.current) continue;
      segment.lastSequence = 0;
      segment.fill = 0;
      freed = true;
    }
    return freed;
  }

  /** Durably overwrites a range with zeros, so that no replay finds a torn write there. Returns the errno, or 0. */
  async wipe(segment: LogSegment, from: number, to: number): Promise<number> {
    return await this.fillWithZeros(segment.descriptor, from, to);
  }

  /** Writes the last `bytesMax` bytes of a segment's records again, durably. Returns the errno. */
  async rewriteEnd({ descriptor, fill }: LogSegment, bytesMax: number): Promise<number> {
    const bytes = new Uint8Array(new ArrayBuffer(Math.min(fill, bytesMax)));
    const from = fill - bytes.length;
    const { error } = await this.disk.run([
      step.use(descriptor),
      step.pread(bytes, from),
      step.pwrite(bytes, from),
      step.fdatasync(),
    ]);
    return error;
  }

  async close(): Promise<void> {
    await this.preparing;
    for (const segment of this.segments) await this.disk.run([step.use(segment.descriptor, true)], true);
    this.segments.length = 0;
    this.current = null;
  }

  private async make(): Promise<number> {
    const index = (this.segments.at(-1)?.index ?? -1) + 1;
    const { error } = await this.disk.run([step.openCreate(this.path(index))], true);
    return error === 0 ? await this.openSegment(index) : error;
  }

  /** Fills the file with zeros to its full size, and makes the file and its name durable. */
  private async enlarge(segment: LogSegment): Promise<number> {
    const fillErrno = await this.fillWithZeros(segment.descriptor, 0, this.size.segmentBytes);
    if (fillErrno !== 0) {
      await this.remove(segment);
      return fillErrno;
    }

    const syncErrno = await syncDirectory(this.disk, this.directory);
    if (syncErrno === 0) segment.sizeBytes = this.size.segmentBytes; // until then `advance` repeats this
    return syncErrno;
  }

  /**
   * Removes a free segment that could not be filled with zeros. The partial file would take the last blocks of a full
   * drive, and after a failed fsync the file's size cannot be trusted.
   */
  private async remove(segment: LogSegment): Promise<void> {
    assert(segment.lastSequence === 0 && segment !== this.current, "only a free segment is removed");
    this.segments.splice(this.segments.indexOf(segment), 1);
    await this.disk.run([step.use(segment.descriptor, true), step.unlink(this.path(segment.index), Ignore.any)]);
  }

  private async openSegment(index: number): Promise<number> {
    const steps = [step.openReadWrite(this.path(index)), step.fstat(), step.keep()];
    const { error, results } = await this.disk.run(steps, true);
    if (error !== 0) return error;

    const [, sizeBytes, descriptor] = results as [number, number, number];
    this.segments.push({ index, descriptor, sizeBytes, lastSequence: 0, fill: 0 });
    return 0;
  }

  private async fillWithZeros(descriptor: number, from: number, to: number): Promise<number> {
    for (let at = from; at < to; ) {
      const steps = [step.use(descriptor)];
      for (; at < to && steps.length <= ZEROS_AT_ONCE; at += this.zeros.length) {
        steps.push(step.pwrite(this.zeros.subarray(0, Math.min(this.zeros.length, to - at)), at));
      }
      steps.push(step.fdatasync());

      const { error } = await this.disk.run(steps);
      if (error !== 0) return error;
    }
    return 0;
  }

  private path(index: number): string {
    return `${this.directory}/segment-${index}`;
  }
}
