/**
 * MixedLog: finds the intact records in a commit log that two processes wrote concurrently, overwriting each other's
 * records and reusing sequences (ADR 0035). Read-only.
 *
 * A record is kept if the directory tree lacks its change, with one exception: if its writer had checkpointed it and
 * the directory tree has no such key, the key was deleted later. All later records of a kept record's key are kept too,
 * or the repair would undo their changes.
 */
import { type Disk, step } from "#base/sys/disk.ts";
import { nameOf, type Stamp } from "../drive/drive.ts";
import { META_FILE } from "../drive/paths.ts";
import type { CheckpointNote } from "../log/checkpoint-note.ts";
import { readEndMark } from "../log/end-mark.ts";
import {
  type CommitRecord,
  claimedSalt,
  decodeBody,
  guessKey,
  HEADER_BYTES,
  type LogRecord,
  paddedLength,
  type RecordHeader,
  readHeader,
  unknownRecordText,
} from "../log/log-record.ts";
import { type LostRecords, readSegment, type Salvage, type SalvagedRecord } from "../log/log-salvage.ts";
import type { LogSegment, LogSegments } from "../log/log-segments.ts";
import { readMarkers } from "../log/session-markers.ts";
import { isReadable, stampOf } from "../xl-meta/xl-meta.ts";

/** The reason reported to the operator for such a log. */
export const TWO_OWNERS = "two servers wrote it at the same time";
/** The stamps of one process differ by at most this, modulo a millisecond (erasure/set/stamps.ts). */
const RUN_SPREAD_NS = 4_000n;
const MS_NS = 1_000_000n;
const META_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Checks for cheap evidence that a cleanly closed log had a second writer: the slots are from two sessions, or a
 * session that never stopped left its marker.
 */
export async function hadConcurrentOwners(
  disk: Disk,
  root: string,
  slots: readonly CheckpointNote[],
): Promise<boolean> {
  const [note, before] = slots;
  if (note?.isClean !== true) return false;
  if (before !== undefined && before.session !== note.session) return true;

  // Ignore copied markers. Race: (1) rsync copies a running drive, with the markers; (2) the server restarts, and later
  // stops cleanly; (3) a second rsync updates the copy, but leaves the old markers. Without this exception, the healthy
  // copy would be reported as damaged.
  const { sessions, areCopied } = await readMarkers(disk, root);
  return !areCopied && sessions.some((session) => session !== note.session);
}

interface Found extends SalvagedRecord {
  readonly record: LogRecord;
  /** The stamp of the record, or of the last record before it that has one. */
  readonly stamp: Stamp;
}

interface Head {
  readonly sequence: number;
  readonly salt: number;
  readonly segment: LogSegment | null;
}

export class MixedLog {
  private readonly found: Found[] = [];
  private readonly holes: LostRecords[] = [];
  private readonly meta = new Uint8Array(new ArrayBuffer(META_BYTES_MAX));
  private unreadableBytes = 0;
  private unknown: string | null = null;
  /**
   * True if the log had two writers. The evidence is any of: two salts in one use of a segment, a sequence that occurs
   * twice or follows an empty gap, or records after a clean checkpoint.
   */
  isMixed = false;

  private constructor(
    private readonly disk: Disk,
    private readonly root: string,
    private readonly slots: readonly CheckpointNote[],
  ) {}

  /** Scans all segments, and sets `isMixed`. `slots` are the checkpoint file's slots, the newer slot first. */
  static async read(
    disk: Disk,
    root: string,
    segments: LogSegments,
    slots: readonly CheckpointNote[],
  ): Promise<MixedLog> {
    const log = new MixedLog(disk, root, slots);
    const [note] = slots;
    if (note === undefined) return log;

    const heads = await log.heads(segments);
    const none: Head = { sequence: 0, salt: note.salt, segment: null };
    const newest = heads.reduce((a, b) => (b.sequence > a.sequence ? b : a), none);
    const mark = await readEndMark(disk, root);
    const salts = new Set([newest.salt, mark?.salt ?? note.salt, ...slots.map(({ salt }) => salt)]);
    for (const segment of segments.all) {
      const from = segment === newest.segment ? newest.sequence : note.sequence + 1;
      await log.scan(segment, salts, from);
    }

    if (note.isClean && log.found.some(({ sequence }) => sequence > note.sequence)) log.isMixed = true;
    return log;
  }

  /** The first record of each segment. It identifies the segment's last writer, and cannot be client data. */
  private async heads(segments: LogSegments): Promise<Head[]> {
    const heads: Head[] = [];
    for (const segment of segments.all) {
      const { bytes } = await readSegment(this.disk, segment);
      const salt = claimedSalt(bytes, 0);
      const header = salt === null ? null : readHeader(bytes, 0, salt);
      if (salt !== null && header !== null) heads.push({ sequence: header.sequence, salt, segment });
    }
    return heads;
  }

  /** Collects every intact record of a segment. Those below `from` are left over from an earlier use of the segment. */
  private async scan(segment: LogSegment, salts: ReadonlySet<number>, from: number): Promise<void> {
    const { bytes, unreadable } = await readSegment(this.disk, segment);
    this.unreadableBytes += unreadable;
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

    let highest = 0;
    let stamp = 0n;
    let holeOffset: number | null = null;
    let previousEnd = 0;
    let lastSalt = 0;

    for (let at = 0; at + HEADER_BYTES <= bytes.length; ) {
      const length = view.getUint32(at, true);
      const salt = length < HEADER_BYTES ? undefined : intactSalt(bytes, at, salts);
      if (salt === undefined) {
        if (length > 0) holeOffset ??= at;
        at += 8;
        continue;
      }

      const header = readHeader(bytes, at, salt) as RecordHeader;
      const { sequence } = header;
      const decoded = decodeBody(bytes, at, header);
      if (sequence >= from && decoded === null) this.unknown ??= unknownRecordText(bytes, at, header);

      const end = at + paddedLength(length);
      if (sequence >= from && decoded !== null) {
        if (holeOffset !== null) this.holes.push(holeAt(bytes, segment, holeOffset, sequence));
        // A single writer uses one salt, and puts each record directly after the one before.
        const isNext = sequence > highest && (sequence > highest + 1 || previousEnd === at);
        if (highest > 0 && (!isNext || salt !== lastSalt)) this.isMixed = true;
        lastSalt = salt;
        highest = Math.max(highest, sequence);

        const { record } = decoded;
        if ("stamp" in record) stamp = record.stamp;
        this.found.push({ segment, offset: at, end, sequence, salt, record, stamp });
      }

      holeOffset = null;
      previousEnd = end;
      at = end;
    }
  }

  /**
   * The records that a repair keeps, oldest first. Settle records are dropped because a sequence may name two commits;
   * the drives of the set resolve those.
   */
  async salvage(): Promise<Salvage> {
    const [note] = this.slots as [CheckpointNote];
    const records: Found[] = [];
    const keptKeys = new Set<string>();
    for (const found of this.found.toSorted(byStamp)) {
      const { record, sequence } = found;
      if (record.type !== "commit") {
        if (record.type !== "settle" && sequence > note.sequence) records.push(found);
      } else if (keptKeys.has(nameOf(record.key)) || (await this.isMissing(found, record))) {
        keptKeys.add(nameOf(record.key));
        records.push(found);
      }
    }

    const highest = Math.max(...this.slots.map((slot) => slot.sequence), ...this.found.map((r) => r.sequence));
    const { holes: lost, unreadableBytes, unknown } = this;
    return { records, lost, highest, kept: records.length, unreadableBytes, salt: note.salt, isMixed: true, unknown };
  }

  /** True if the directory tree lacks the change, and never had it. */
  private async isMissing(found: Found, record: CommitRecord): Promise<boolean> {
    const { bucket, path } = record.key;
    const { disk, root, meta } = this;
    const read = await disk.run([step.readFile(`${root}/${bucket}/${path}/${META_FILE}`, meta)], true);
    if (read.error !== 0) return record.image !== null && !this.wasApplied(found);

    const tree = meta.slice(0, read.results[0]);
    if (!isReadable(tree)) return true;

    const { image } = record;
    if (image?.kind !== "bytes") return stampOf(tree) < record.stamp;
    return stampOf(tree) <= stampOf(image.bytes) && Buffer.compare(tree, image.bytes) !== 0;
  }

  /** True if the record's writer had checkpointed it. */
  private wasApplied({ sequence, stamp }: Found): boolean {
    return this.slots.some((slot) => sequence <= slot.sequence && stamp <= slot.floor && isSameRun(stamp, slot.floor));
  }
}

function byStamp(a: Found, b: Found): number {
  if (a.stamp === b.stamp) return a.sequence - b.sequence;
  return a.stamp < b.stamp ? -1 : 1;
}

/** True if the same process may have issued both stamps. */
function isSameRun(a: Stamp, b: Stamp): boolean {
  if (((a | b) & 1n) === 1n) return true; // a stamp that was not taken from the clock
  const apart = (a - b + RUN_SPREAD_NS) % MS_NS;
  return (apart < 0n ? apart + MS_NS : apart) <= 2n * RUN_SPREAD_NS;
}

function intactSalt(bytes: Uint8Array, at: number, salts: ReadonlySet<number>): number | undefined {
  for (const salt of salts) if (readHeader(bytes, at, salt) !== null) return salt;
  return undefined;
}

/** A corrupt range before the record `next`. The number of records in it is unknown, so it counts as one. */
function holeAt(bytes: Uint8Array, { index }: LogSegment, offset: number, next: number): LostRecords {
  return { first: next - 1, last: next - 1, segment: index, offset, probableKey: guessKey(bytes, offset) };
}
