/**
 * EndMark: a second record of how far the commit log reaches, in `.minio.sys/sherd/log-end`. The log alone cannot
 * distinguish the loss of its last records from a power failure while they were being written. The mark can, because it
 * is updated only after a batch is durable. A log that ends before its mark has therefore lost records.
 *
 * The mark is synced only with the first batch of each segment, so that a commit still costs one fsync. It is exact
 * after the process was killed, and may lag after a power failure. A mark that lags, is damaged or is missing never
 * raises a false alarm. docs/internals/format.md §9 has its bytes.
 */
import { type Disk, Ignore, type Step, step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { CheckpointNote } from "./checkpoint-note.ts";
import { crc32c } from "./log-record.ts";

const MARK_BYTES = 32;

/** The state of a log after a durable batch. */
export interface MarkedEnd {
  /** The sequence of the last durable record. */
  readonly sequence: number;
  /** The sequence of the last durable checkpoint. */
  readonly checkpoint: number;
  /** The index of the segment with the last record, and the size of its file. */
  readonly segment: number;
  readonly segmentBytes: number;
  readonly salt: number;
}

/**
 * Returns the path of the mark. It is outside the log's folder, so that it also reveals a stale copy of that folder.
 */
export function endMarkPath(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/log-end`;
}

/**
 * Reads the mark of the drive at `root`. Returns null if the mark is missing, unreadable or damaged.
 *
 * Read the mark before the other files of the log, because a server may be running. Race: (1) the caller reads the log;
 * (2) the server appends a batch and advances the mark; (3) the caller reads the mark. In that order, a healthy log
 * would seem to have lost records.
 */
export async function readEndMark(disk: Disk, root: string): Promise<MarkedEnd | null> {
  const bytes = new Uint8Array(new ArrayBuffer(MARK_BYTES));
  const { error } = await disk.run([step.readFile(endMarkPath(root), bytes)], true);

  const view = new DataView(bytes.buffer);
  if (error !== 0 || view.getUint32(0, true) !== crc32c(bytes.subarray(4))) return null;

  return {
    salt: view.getUint32(4, true),
    sequence: Number(view.getBigUint64(8, true)),
    checkpoint: Number(view.getBigUint64(16, true)),
    segment: view.getUint32(24, true),
    segmentBytes: view.getUint32(28, true),
  };
}

/** True if the mark proves that a later checkpoint file than `note` was written. */
export function isStaleNote(note: CheckpointNote, mark: MarkedEnd | null): boolean {
  if (mark === null) return false;

  const isFromEarlierLog = mark.sequence > note.sequence && (note.isClean || mark.salt !== note.salt);
  return isFromEarlierLog || mark.checkpoint > note.sequence;
}

export class EndMark {
  private descriptor: number | null = null;
  /** One buffer is enough, because a log writes one batch at a time. */
  private readonly bytes = new Uint8Array(new ArrayBuffer(MARK_BYTES));
  private readonly view = new DataView(this.bytes.buffer);

  constructor(
    private readonly disk: Disk,
    private readonly root: string,
  ) {}

  /** Opens or creates the file. If that fails, as on a drive without free inodes, the log works without a mark. */
  async open(): Promise<void> {
    if (this.descriptor !== null) return;

    const { error, results } = await this.disk.run([step.openAppend(endMarkPath(this.root)), step.keep()], true);
    if (error === 0) this.descriptor = results[1] as number;
  }

  /** Returns the steps that update the mark. They must follow the fsync of the batch, and cannot fail its task. */
  stepsFor(end: MarkedEnd, isSynced: boolean): Step[] {
    const { descriptor, bytes, view } = this;
    if (descriptor === null) return [];

    view.setUint32(4, end.salt, true);
    view.setBigUint64(8, BigInt(end.sequence), true);
    view.setBigUint64(16, BigInt(end.checkpoint), true);
    view.setUint32(24, end.segment, true);
    view.setUint32(28, end.segmentBytes, true);
    view.setUint32(0, crc32c(bytes.subarray(4)), true);

    const steps = [step.use(descriptor), mayFail(step.pwrite(bytes, 0))];
    if (isSynced) steps.push(mayFail(step.fdatasync()));
    return steps;
  }

  async close(): Promise<void> {
    const { descriptor } = this;
    this.descriptor = null;
    if (descriptor !== null) await this.disk.run([step.use(descriptor, true)], true);
  }
}

function mayFail({ op, flags, a }: Step): Step {
  return { op, flags: flags | Ignore.any, a };
}
