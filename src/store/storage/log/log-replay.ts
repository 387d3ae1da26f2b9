/**
 * Reads the records after the checkpoint in order, and determines where and why the log ends.
 *
 * Reading stops at the first missing sequence. A batch is written only after the previous batch is durable, so the
 * bytes after that point distinguish three cases:
 *
 * - An intact record of a later batch follows. The missing record had been durable, so the log is damaged.
 * - No such record follows, but the end mark shows that the missing record had been durable. The log is truncated.
 * - Otherwise the log is complete. Any records that follow belong to a torn batch, and the caller must wipe them.
 */
import { type Disk, Errno, step } from "#base/sys/disk.ts";
import { nameOf } from "../drive/drive.ts";
import type { CheckpointNote } from "./checkpoint-note.ts";
import type { MarkedEnd } from "./end-mark.ts";
import { verifyImageFile } from "./log-images.ts";
import {
  type DecodedRecord,
  decodeBody,
  HEADER_BYTES,
  paddedLength,
  readHeader,
  unknownRecordText,
} from "./log-record.ts";
import type { LogSegment, LogSegments, Unreadable } from "./log-segments.ts";

/** The furthest that a record's sequence can be ahead of the log's end. Larger values are leftover bytes. */
const AHEAD_MAX = 2 ** 24;

export interface FoundRecord extends DecodedRecord {
  readonly sequence: number;
  readonly segment: LogSegment;
  readonly offset: number;
}

export interface LogEnd {
  /** The sequence of the last record, or of the checkpoint if none follows it. */
  readonly sequence: number;
  /** The segment for the next record, with `fill` set; null = a free one. */
  readonly segment: LogSegment | null;
  /** Segments with the rest of a torn batch after their `fill`. */
  readonly torn: readonly LogSegment[];
  /** A description of the corruption for the operator; null = none. */
  readonly damage: string | null;
  /** True if the damage is only that the last records are missing. */
  readonly isTruncated: boolean;
}

type ReadResult = { readonly kind: "read"; readonly end: LogEnd } | Unreadable;

/**
 * Calls `onRecord` for every record after the checkpoint, and sets `lastSequence` and `fill` of the segments. Writes
 * nothing. The result is "unreadable" only after an I/O error; damage is reported in `end.damage`.
 */
export async function readLog(
  disk: Disk,
  segments: LogSegments,
  { note, mark }: { readonly note: CheckpointNote; readonly mark: MarkedEnd | null },
  onRecord: (found: FoundRecord) => Promise<void> | void,
): Promise<ReadResult> {
  if (note.isClean) {
    const end = { sequence: note.sequence, segment: null, torn: [], damage: null, isTruncated: false };
    return { kind: "read", end };
  }
  return await new LogReader(disk, segments, note, onRecord).read(mark);
}

/**
 * Describes the first record after the checkpoint that is intact and that this release does not know. Null: there is
 * none before the log ends, is damaged or cannot be read.
 */
export async function findUnknownRecord(
  disk: Disk,
  segments: LogSegments,
  note: CheckpointNote,
): Promise<string | null> {
  if (note.isClean) return null;

  const reader = new LogReader(disk, segments, note, () => undefined);
  await reader.readRecords();
  return reader.unknown;
}

/** Describes a log whose last intact record is `last`, although the record `durable` was synced. */
export function lostEndText(last: number, durable: number): string {
  return `it ends at record ${last}, but record ${durable} had been written`;
}

/** The bytes of a segment from `from` on. */
interface Piece {
  readonly kind: "piece";
  readonly segment: LogSegment;
  readonly from: number;
  readonly bytes: Uint8Array;
  /** The checksums of records that begin before this offset were verified. */
  readonly verifiedTo: number;
}

class LogReader {
  /** Describes the intact record at which reading had to stop; null = there is none. */
  unknown: string | null = null;

  private expected: number;
  private readonly salt: number;
  private readonly visited = new Set<LogSegment>();
  private damage: string | null = null;
  /** By key: the image files that its last commit names. */
  private readonly imageFiles = new Map<string, readonly string[]>();

  constructor(
    private readonly disk: Disk,
    private readonly segments: LogSegments,
    private readonly note: CheckpointNote,
    private readonly onRecord: (found: FoundRecord) => Promise<void> | void,
  ) {
    this.expected = note.sequence + 1;
    this.salt = note.salt;
  }

  async read(mark: MarkedEnd | null): Promise<ReadResult> {
    const last = await this.readRecords();
    if (last.kind === "unreadable") return last;

    // A damaged log is never written to, so there is no need to find the torn batch.
    const rest = this.damage === null ? await this.scanRest() : null;
    if (rest?.kind === "unreadable") return rest;

    const errno = this.damage === null ? await this.verifyImageFiles() : 0;
    if (errno !== 0) return { kind: "unreadable", errno };

    const lostEnd = this.damage === null ? this.lostEnd(mark) : null;
    const end: LogEnd = {
      sequence: this.expected - 1,
      segment: last.segment,
      torn: rest?.torn ?? [],
      damage: this.damage ?? lostEnd,
      isTruncated: lostEnd !== null,
    };
    return { kind: "read", end };
  }

  /** Describes the evidence that records are missing after the last intact record; null = there is none. */
  private lostEnd(mark: MarkedEnd | null): string | null {
    const { note, segments, expected } = this;
    const bytesOf = (index: number): number => segments.all.find((s) => s.index === index)?.sizeBytes ?? 0;

    if (bytesOf(note.segment) < note.offset) return `segment-${note.segment} ends before the checkpoint`;
    if (mark === null || mark.salt !== note.salt) return null;
    if (mark.sequence >= expected) return lostEndText(expected - 1, mark.sequence);
    return bytesOf(mark.segment) < mark.segmentBytes ? `segment-${mark.segment} is truncated or missing` : null;
  }

  /** Sets `damage` if a key needs an image file that is damaged or missing. Returns the errno of a failed read. */
  private async verifyImageFiles(): Promise<number> {
    for (const name of [...this.imageFiles.values()].flat()) {
      const error = await verifyImageFile(this.disk, `${this.segments.directory}/${name}`);
      if (error === Errno.EBADMSG) this.damage ??= `${name} is damaged or missing`;
      else if (error !== 0) return error;
    }
    return 0;
  }

  private noteImageFiles({ record }: DecodedRecord): void {
    if (record.type !== "commit") return;

    const names = [record.image, record.prev].flatMap((image) => (image?.kind === "file" ? [image.name] : []));
    if (names.length > 0) this.imageFiles.set(nameOf(record.key), names);
    else this.imageFiles.delete(nameOf(record.key));
  }

  /** Reads the consecutive records across segments. `segment` has the last record, and is null for an empty log. */
  async readRecords(): Promise<{ readonly kind: "read"; readonly segment: LogSegment | null } | Unreadable> {
    const { note } = this;
    const noted = this.segments.all.find((s) => s.index === note.segment && s.sizeBytes >= note.offset);

    let last: LogSegment | null = null;
    let piece = noted === undefined ? await this.startingWith(this.expected) : await this.load(noted, note.offset);
    while (piece.kind !== "none" && this.damage === null) {
      if (piece.kind === "unreadable") return piece;
      const { segment } = piece;
      segment.fill = await this.readConsecutive(piece);

      // A segment without a record is not marked as visited: the next record may be at its start.
      if (segment.lastSequence > 0) {
        this.visited.add(segment);
        last = segment;
      } else {
        segment.fill = 0;
      }
      piece = await this.startingWith(this.expected);
    }
    return { kind: "read", segment: last };
  }

  /** Reads records while their sequences are consecutive. Returns where they end in the segment. */
  private async readConsecutive({ segment, from, bytes, verifiedTo }: Piece): Promise<number> {
    for (let at = 0; ; ) {
      const header = readHeader(bytes, at, this.salt, verifiedTo);
      if (header === null || header.sequence !== this.expected) return from + at;

      const decoded = decodeBody(bytes, at, header);
      if (decoded === null) {
        this.unknown = unknownRecordText(bytes, at, header);
        this.damage = this.unknown;
        return from + at;
      }

      this.noteImageFiles(decoded);
      const more = this.onRecord({ ...decoded, sequence: header.sequence, segment, offset: from + at });
      if (more !== undefined) await more;
      segment.lastSequence = header.sequence;
      this.expected++;
      at += paddedLength(header.length);
    }
  }

  /** Loads the unvisited segment whose first record has this sequence. */
  private async startingWith(sequence: number): Promise<Piece | Unreadable | { readonly kind: "none" }> {
    const head = new Uint8Array(new ArrayBuffer(4096), 0, HEADER_BYTES);
    for (const segment of this.segments.all) {
      if (this.visited.has(segment)) continue;
      const { error } = await this.disk.run([step.use(segment.descriptor), step.pread(head, 0)], true);
      if (error !== 0) return { kind: "unreadable", errno: error };

      const view = new DataView(head.buffer, 0, HEADER_BYTES);
      if (view.getUint32(8, true) + view.getUint32(12, true) * 2 ** 32 !== sequence) continue;

      const piece = await this.load(segment, 0);
      if (piece.kind === "unreadable") return piece;
      if (readHeader(piece.bytes, 0, this.salt, piece.verifiedTo) !== null) return piece;
    }
    return { kind: "none" };
  }

  /** Scans all bytes after the end, for the rest of a torn batch or for records that prove corruption. */
  private async scanRest(): Promise<{ readonly kind: "scanned"; readonly torn: LogSegment[] } | Unreadable> {
    const torn: LogSegment[] = [];
    for (const segment of this.segments.all) {
      const piece = await this.load(segment, this.visited.has(segment) ? segment.fill : 0);
      if (piece.kind === "unreadable") return piece;

      const rest = this.classifyRest(piece.bytes);
      if (rest === "nothing") continue;
      torn.push(segment);
      if (rest === "later") {
        this.damage ??= `record ${this.expected} is damaged or missing, but later records exist (segment-${segment.index})`;
      }
    }
    return { kind: "scanned", torn };
  }

  /** Checks whether bytes after the log's end contain records of the torn batch, or of a later batch. */
  private classifyRest(bytes: Uint8Array): "nothing" | "torn" | "later" {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    let rest: "nothing" | "torn" = "nothing";
    for (let at = 0; at + HEADER_BYTES <= bytes.length; at += 8) {
      const length = view.getUint32(at, true);
      if (length < HEADER_BYTES) continue;
      const sequence = view.getUint32(at + 8, true) + view.getUint32(at + 12, true) * 2 ** 32;
      if (sequence < this.expected || sequence > this.expected + AHEAD_MAX) continue;

      const header = readHeader(bytes, at, this.salt);
      if (header === null) continue;
      if (header.batchStart > this.expected) return "later";
      rest = "torn";
    }
    return rest;
  }

  private async load(segment: LogSegment, from: number): Promise<Piece | Unreadable> {
    // A truncated segment may end within the padding of its last record.
    const bytes = new Uint8Array(new ArrayBuffer(Math.max(0, segment.sizeBytes - from)));
    if (bytes.length === 0) return { kind: "piece", segment, from, bytes, verifiedTo: 0 };

    const steps = [step.use(segment.descriptor), step.pread(bytes, from), step.sound(bytes)];
    const { error, results } = await this.disk.run(steps);
    if (error !== 0) return { kind: "unreadable", errno: error };
    return { kind: "piece", segment, from, bytes, verifiedTo: results[2] as number };
  }
}
