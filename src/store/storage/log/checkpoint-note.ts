/**
 * NoteFile: the checkpoint file of a commit log (docs/internals/format.md §9). The file records that all changes up to
 * `sequence` are in the directory tree. Two slots are written alternately, so a torn write leaves one slot intact.
 *
 * A slot has 64 bytes, at offset 0 or 4096: magic, CRC32C of the rest, u64 counter, u64 sequence, u64 floor, u16 flags
 * (1 = clean: the log is empty), u16 version, 16 bytes session, u32 segment, u32 offset, u32 salt. The offsets of the
 * slots, magic, checksum and version never change, so that every release can distinguish a later release's slot from a
 * damaged slot.
 */
import { type Disk, Errno, type Step, step } from "#base/sys/disk.ts";
import type { Stamp } from "../drive/drive.ts";
import { uuidBytes, uuidText } from "../xl-meta/uuid.ts";
import { crc32c } from "./log-record.ts";

const MAGIC = 0x4b_43_48_53; // "SHCK"
const SLOT_BYTES = 64;
const SLOT_STRIDE = 4096;
const CLEAN = 1;
/** Release 1.0 writes version 2. Lower versions identify the drives of unpublished builds. */
const VERSION = 2;
const FILE_BYTES = SLOT_STRIDE + SLOT_BYTES;

/** The stored value of `CheckpointNote.segment` while the log has no active segment. */
export const NO_SEGMENT = -1;

export interface CheckpointNote {
  readonly sequence: number;
  /** An upper bound of the stamps that the drive has promised for keys without a record in the log. */
  readonly floor: Stamp;
  /** The log has no record after `sequence`. */
  readonly isClean: boolean;
  /** A UUID. It names the marker that shows whether another program has used the drive since. */
  readonly session: string;
  /** The position of the record after `sequence`, or of the next one to be written. */
  readonly segment: number;
  readonly offset: number;
  /** A secret number in each record of the log. */
  readonly salt: number;
}

export type FoundNote =
  | { readonly kind: "intact"; readonly note: CheckpointNote }
  | { readonly kind: "absent" }
  /** Neither slot is intact. */
  | { readonly kind: "damaged" }
  /** A later release has written a slot. `what` describes it to the operator. */
  | { readonly kind: "newer"; readonly what: string }
  /** An unpublished build has written the drive, which must be left as it is. */
  | { readonly kind: "older"; readonly what: string }
  | { readonly kind: "unreadable"; readonly errno: number };

export class NoteFile {
  private counter = 0;
  /** The slots as they were read, the newer first. A damaged slot is left out. */
  slots: readonly CheckpointNote[] = [];

  constructor(
    private readonly disk: Disk,
    private readonly path: string,
    /** Steps that run before each write. */
    private readonly guard: readonly Step[] = [],
  ) {}

  /** Reads the newest intact slot, and sets `slots`. Errors are returned as kinds of FoundNote. */
  async read(): Promise<FoundNote> {
    const bytes = new Uint8Array(new ArrayBuffer(2 * SLOT_STRIDE));
    const { error, results } = await this.disk.run([step.readFile(this.path, bytes)], true);
    if (error === Errno.ENOENT) return { kind: "absent" };
    if (error !== 0) return { kind: "unreadable", errno: error };

    const intact = [0, SLOT_STRIDE].map((at) => bytes.subarray(at, at + SLOT_BYTES)).filter(isIntact);
    // Do not fall back from a later release's slot to the other slot, which may point to a reused segment.
    const [what] = intact.flatMap((slot) => unknownIn(slot) ?? []);
    if (what !== undefined) return { kind: "newer", what };

    if (intact.some((slot) => versionOf(slot) < VERSION)) {
      return { kind: "older", what: "it was written by an unpublished build of sherd, in an unsupported format" };
    }

    const slots = intact.map(parseSlot);
    slots.sort((a, b) => b.counter - a.counter);
    this.slots = slots.map(({ note }) => note);

    const [best] = slots;
    this.counter = Math.max(this.counter, best?.counter ?? 0);
    if (best !== undefined) return { kind: "intact", note: best.note };

    const isWritten = bytes.subarray(0, results[0]).some((byte) => byte !== 0);
    return isWritten ? { kind: "damaged" } : { kind: "absent" };
  }

  /**
   * Writes the note durably. Returns the errno, 0 = none. The name of a new file is durable only with the caller's next
   * sync.
   */
  async write(note: CheckpointNote): Promise<number> {
    this.counter++;
    const slot = writeSlot(this.counter, note);
    const at = (this.counter % 2) * SLOT_STRIDE;

    const steps = [...this.guard, step.openAppend(this.path), step.pwrite(slot, at), step.fdatasync()];
    const { error } = await this.disk.run(steps);
    if (error !== 0) this.counter--; // a retry must not overwrite the only slot that is known to be intact
    return error;
  }

  /**
   * Durably writes the note to both slots, one after the other. Returns the errno, or 0.
   *
   * Failure: (1) a checkpoint is written to one slot; (2) the released segments are reused; (3) that slot is damaged.
   * Without the second write, a replay would start from the previous checkpoint, whose records are gone.
   */
  async writeTwice(note: CheckpointNote): Promise<number> {
    const error = await this.write(note);
    return error === 0 ? await this.write(note) : error;
  }
}

function writeSlot(counter: number, note: CheckpointNote): Uint8Array {
  const bytes = new Uint8Array(new ArrayBuffer(FILE_BYTES), 0, SLOT_BYTES);
  const view = new DataView(bytes.buffer);

  view.setUint32(0, MAGIC, true);
  view.setBigUint64(8, BigInt(counter), true);
  view.setBigUint64(16, BigInt(note.sequence), true);
  view.setBigUint64(24, note.floor, true);
  view.setUint16(32, note.isClean ? CLEAN : 0, true);
  view.setUint16(34, VERSION, true);
  bytes.set(uuidBytes(note.session), 36);
  view.setInt32(52, note.segment, true);
  view.setUint32(56, note.offset, true);
  view.setUint32(60, note.salt, true);

  view.setUint32(4, crc32c(bytes.subarray(8)), true);
  return bytes;
}

function isIntact(slot: Uint8Array): boolean {
  const view = new DataView(slot.buffer, slot.byteOffset, slot.byteLength);
  return view.getUint32(0, true) === MAGIC && view.getUint32(4, true) === crc32c(slot.subarray(8));
}

function versionOf(slot: Uint8Array): number {
  return new DataView(slot.buffer, slot.byteOffset, slot.byteLength).getUint16(34, true);
}

/** Describes an intact slot's unknown version or flags. Returns null if this release understands the slot. */
function unknownIn(slot: Uint8Array): string | null {
  const view = new DataView(slot.buffer, slot.byteOffset, slot.byteLength);
  const version = versionOf(slot);
  if (version > VERSION) return `its checkpoint file has version ${version}, and this release reads up to ${VERSION}`;

  const flags = view.getUint16(32, true) & ~CLEAN;
  return flags === 0 ? null : `its checkpoint file has the flags ${flags}, which this release does not know`;
}

function parseSlot(bytes: Uint8Array): { counter: number; note: CheckpointNote } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return {
    counter: Number(view.getBigUint64(8, true)),
    note: {
      sequence: Number(view.getBigUint64(16, true)),
      floor: view.getBigUint64(24, true),
      isClean: (view.getUint16(32, true) & CLEAN) !== 0,
      session: uuidText(bytes.subarray(36, 52)),
      segment: view.getInt32(52, true),
      offset: view.getUint32(56, true),
      salt: view.getUint32(60, true),
    },
  };
}
