/**
 * Finds what a corrupt commit log still holds. Scans every offset of every segment for intact records, and reports
 * which sequences are missing and where. Read-only. If the checkpoint file is lost, sequence continuity distinguishes
 * current records from those left by an earlier use of a segment.
 */
import { type Disk, step } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { CheckpointNote } from "./checkpoint-note.ts";
import {
  claimedSalt,
  decodeRecord,
  guessKey,
  HEADER_BYTES,
  newSalt,
  paddedLength,
  type RecordHeader,
  readHeader,
  unknownRecordText,
} from "./log-record.ts";
import type { LogSegment, LogSegments } from "./log-segments.ts";

const PIECE_BYTES = 4096;
/** The shortest record. It bounds how many records a hole can have held. */
const RECORD_BYTES_MIN = HEADER_BYTES;

/** A run of records that are missing between two that are there. */
export interface LostRecords {
  readonly first: number;
  readonly last: number;
  readonly segment: number;
  /** The offset of the first byte in the segment that is not part of an intact record. */
  readonly offset: number;
  /** The key that the corrupt bytes appear to name; null = none. */
  readonly probableKey: string | null;
}

/** An intact record of the corrupt log. */
export interface SalvagedRecord {
  readonly segment: LogSegment;
  readonly sequence: number;
  readonly offset: number;
  /** The offset of its end, padding included. */
  readonly end: number;
  readonly salt: number;
}

/** The intact records of one segment after the checkpoint, in order. */
interface SalvagedPart {
  readonly segment: LogSegment;
  readonly sequences: number[];
  readonly offsets: number[];
  /** The offset of each record's end, padding included. */
  readonly ends: number[];
  /** Offset of a corrupt range -> the key that its record may have had. */
  readonly probableKeys: Map<number, string | null>;
  /** As in Salvage. */
  unknown: string | null;
}

export interface Salvage {
  /** The records in the order in which a repair writes them again. */
  readonly records: readonly SalvagedRecord[];
  readonly lost: readonly LostRecords[];
  /** The highest sequence that was seen, kept or not. */
  readonly highest: number;
  readonly kept: number;
  /** Bytes of the log that the drive could not read. */
  readonly unreadableBytes: number;
  /** The salt for the new log. */
  readonly salt: number;
  /** Two processes wrote the log at the same time. */
  readonly isMixed: boolean;
  /** Describes an intact record after the checkpoint that this release does not know; null = there is none. */
  readonly unknown: string | null;
}

/**
 * Scans all segments, and returns the intact records and the gaps. `note` is null if the checkpoint file is lost. Read
 * errors do not fail the scan, but are counted in `unreadableBytes`.
 */
export async function salvage(
  disk: Disk,
  rng: Rng,
  segments: LogSegments,
  note: CheckpointNote | null,
): Promise<Salvage> {
  const parts: SalvagedPart[] = [];
  let highest = note?.sequence ?? 0;
  let unreadableBytes = 0;
  let unknown: string | null = null;
  const salt = note?.salt ?? (await currentSalt(disk, segments)) ?? newSalt(rng);

  for (const segment of segments.all) {
    const { bytes, unreadable } = await readSegment(disk, segment);
    unreadableBytes += unreadable;
    const part = intactRecords(segment, bytes, note?.sequence ?? 0, salt);
    unknown ??= part.unknown;
    if (part.sequences.length === 0) continue;
    highest = Math.max(highest, part.sequences.at(-1) as number);
    parts.push(part);
  }

  parts.sort((a, b) => (a.sequences[0] as number) - (b.sequences[0] as number));
  const present = note === null ? currentParts(parts) : parts;
  const lost = findLostRecords(present, note);
  const records = present.flatMap((part) => recordsOf(part, salt));
  return { records, lost, highest, kept: records.length, unreadableBytes, salt, isMixed: false, unknown };
}

function recordsOf({ segment, sequences, offsets, ends }: SalvagedPart, salt: number): SalvagedRecord[] {
  return sequences.map((sequence, i) => {
    const offset = offsets[i] as number;
    const end = ends[i] as number;
    return { segment, sequence, offset, end, salt };
  });
}

/**
 * Finds the log's salt without the checkpoint file: the salt of the newest record at the head of a segment, which
 * cannot be client data. If all heads are corrupt, the newest first record of a segment decides. Null: no record.
 */
async function currentSalt(disk: Disk, segments: LogSegments): Promise<number | null> {
  let best = { salt: null as number | null, sequence: -1, isHead: false };
  for (const segment of segments.all) {
    const { bytes } = await readSegment(disk, segment);
    let at = 0;
    let salt = claimedSalt(bytes, at);
    while (salt === null && at + HEADER_BYTES < bytes.length) {
      at += 8;
      salt = claimedSalt(bytes, at);
    }
    if (salt === null) continue;

    const { sequence } = readHeader(bytes, at, salt) as RecordHeader;
    const isHead = at === 0;
    const isBetter = isHead === best.isHead ? sequence > best.sequence : isHead;
    if (isBetter) best = { salt, sequence, isHead };
  }
  return best.salt;
}

/** Reads a segment. Parts that cannot be read are zeros, and counted. */
export async function readSegment(
  disk: Disk,
  segment: LogSegment,
): Promise<{ readonly bytes: Uint8Array; readonly unreadable: number }> {
  const bytes = new Uint8Array(new ArrayBuffer(segment.sizeBytes));
  const whole = await disk.run([step.use(segment.descriptor), step.pread(bytes, 0)]);
  if (whole.error === 0) return { bytes, unreadable: 0 };

  let unreadable = 0;
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    const piece = bytes.subarray(at, at + PIECE_BYTES);
    const { error } = await disk.run([step.use(segment.descriptor), step.pread(piece, at)]);
    if (error === 0) continue;
    piece.fill(0);
    unreadable += piece.length;
  }
  return { bytes, unreadable };
}

/**
 * Finds the intact records of a segment. Stops at a record older than its predecessor, which is left from an earlier
 * use of the segment.
 */
function intactRecords(segment: LogSegment, bytes: Uint8Array, after: number, salt: number): SalvagedPart {
  const part: SalvagedPart = { segment, sequences: [], offsets: [], ends: [], probableKeys: new Map(), unknown: null };
  let last = after;
  let isHole = false;

  for (let at = 0; at + HEADER_BYTES <= bytes.length; ) {
    const header = readHeader(bytes, at, salt);
    if (header === null || decodeRecord(bytes, at, salt) === null) {
      if (header !== null && header.sequence > last) part.unknown ??= unknownRecordText(bytes, at, header);
      if (!isHole) part.probableKeys.set(at, guessKey(bytes, at));
      isHole = true;
      at += 8;
      continue;
    }

    isHole = false;
    if (header.sequence <= last && part.sequences.length > 0) break;
    const end = at + paddedLength(header.length);
    if (header.sequence > last) {
      part.sequences.push(header.sequence);
      part.offsets.push(at);
      part.ends.push(end);
      last = header.sequence;
    }
    at = end;
  }
  return part;
}

/**
 * The segments of the log's current use: from the newest one backwards, while the sequences continue. A gap is accepted
 * if that many records fit into the damaged bytes at the head of the later segment.
 */
function currentParts(parts: readonly SalvagedPart[]): readonly SalvagedPart[] {
  let from = parts.length - 1;
  for (; from > 0; from--) {
    const later = parts[from] as SalvagedPart;
    const earlier = parts[from - 1] as SalvagedPart;
    const gap = (later.sequences[0] as number) - (earlier.sequences.at(-1) as number) - 1;
    const room = (later.offsets[0] as number) / RECORD_BYTES_MIN;
    if (gap > room) break;
  }
  return parts.slice(Math.max(0, from));
}

/** Returns the gaps in the sequences of `parts`, each with the position at which the damage begins. */
function findLostRecords(parts: readonly SalvagedPart[], note: CheckpointNote | null): LostRecords[] {
  const lost: LostRecords[] = [];
  let last = note === null ? (parts[0]?.sequences[0] ?? 1) - 1 : note.sequence;
  let before: SalvagedPart | null = null;

  for (const part of parts) {
    for (const [i, sequence] of part.sequences.entries()) {
      if (sequence > last + 1) {
        const isAtHead = i === 0 && part.offsets[0] === 0 && before !== null;
        const where = isAtHead ? (before as SalvagedPart) : part;
        const offset = isAtHead ? (where.ends.at(-1) as number) : (part.ends[i - 1] ?? 0);
        const probableKey = where.probableKeys.get(offset) ?? null;
        lost.push({ first: last + 1, last: sequence - 1, segment: where.segment.index, offset, probableKey });
      }
      last = sequence;
    }
    before = part;
  }
  return lost;
}
