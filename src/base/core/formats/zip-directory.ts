/**
 * Parses the central directory of a zip archive. Its records are parsed one by one as bytes arrive, so that memory does
 * not depend on the archive's size. Every number is checked against the archive's size before it is used. Throws
 * ZipError. Source: PKWARE's APPNOTE 6.3, docs/reference/s3.md §4.21.
 */

/** The archive cannot be read. The message is a clause that says why. */
export class ZipError extends Error {}

const END_BYTES = 22;
const LOCATOR_BYTES = 20;
export const ZIP64_END_BYTES = 56;
/** Length of the end record, the longest comment, and the zip64 locator before them. */
export const TAIL_BYTES_MAX = END_BYTES + 65_535 + LOCATOR_BYTES;
/** The same limit as in MinIO. */
const DIRECTORY_BYTES_MAX = 100 * 1024 * 1024;
export const LOCAL_HEADER_BYTES = 30;
const RECORD_BYTES = 46;

const END_SIGNATURE = 0x06054b50;
const LOCATOR_SIGNATURE = 0x07064b50;
const ZIP64_END_SIGNATURE = 0x06064b50;
const RECORD_SIGNATURE = 0x02014b50;
const LOCAL_HEADER_SIGNATURE = 0x04034b50;

const FULL_16 = 0xffff;
const FULL_32 = 0xffff_ffff;
const UNIX = 3;
const MACOS = 19;
const FILE_TYPE = 0o170000;
const UNSPECIFIED = 0;
const REGULAR = 0o100000;

/** The location of the central directory. Offsets are from the archive's first byte. */
export interface DirectoryExtent {
  readonly offset: number;
  readonly sizeBytes: number;
  /** Number of records. Without zip64 it is modulo 2^16. */
  readonly records: number;
  readonly isZip64: boolean;
  /**
   * Bytes before the actual archive, for example of a self-extracting program. Offsets of members do not include them.
   */
  readonly base: number;
}

/** One member. `name` is valid until the parser continues. */
export interface ZipDirectoryEntry {
  readonly name: Uint8Array;
  readonly method: number;
  readonly isEncrypted: boolean;
  /** Whether it is a regular file. */
  readonly isFile: boolean;
  readonly crc32: number;
  readonly storedBytes: number;
  readonly sizeBytes: number;
  /** Offset of the local header from the archive's first byte. */
  readonly offset: number;
}

/** What the end record says: where the directory is, or that the zip64 end record `at` an offset must be read. */
export type DirectoryEnd =
  { readonly kind: "place"; readonly place: DirectoryExtent } | { readonly kind: "zip64"; readonly at: number };

/**
 * Finds the directory by the last bytes of the archive: TAIL_BYTES_MAX, or the whole archive if it is shorter. Throws
 * ZipError if the end record is missing or invalid, or the directory is too large.
 */
export function findDirectory(tail: Uint8Array, archiveBytes: number): DirectoryEnd {
  const view = viewOf(tail);
  for (let at = tail.length - END_BYTES; at >= 0; at--) {
    if (view.getUint32(at, true) !== END_SIGNATURE) continue;
    const commentBytes = view.getUint16(at + 20, true);
    if (at + END_BYTES + commentBytes > tail.length) continue;

    const end = archiveBytes - tail.length + at;
    const records = view.getUint16(at + 10, true);
    const sizeBytes = view.getUint32(at + 12, true);
    const offset = view.getUint32(at + 16, true);

    const locator = at - LOCATOR_BYTES;
    const isZip64 = records === FULL_16 || sizeBytes === FULL_32 || offset === FULL_32;
    if (!isZip64 || locator < 0 || view.getUint32(locator, true) !== LOCATOR_SIGNATURE) {
      return { kind: "place", place: placeOf({ end, records, sizeBytes, offset, isZip64: false }) };
    }

    const zip64At = uint64(view, locator + 8);
    if (zip64At + ZIP64_END_BYTES > end) throw new ZipError("the zip64 end record lies outside of the archive");
    return { kind: "zip64", at: zip64At };
  }
  throw new ZipError("there is no end of a central directory");
}

/**
 * Finds the directory by the zip64 end record, which is `at` this offset of the archive. Throws ZipError if the record
 * is invalid, or the directory is too large.
 */
export function findDirectory64(record: Uint8Array, at: number): DirectoryExtent {
  const view = viewOf(record);
  if (record.length < ZIP64_END_BYTES || view.getUint32(0, true) !== ZIP64_END_SIGNATURE) {
    throw new ZipError("the zip64 end record is invalid");
  }

  const records = uint64(view, 32);
  const sizeBytes = uint64(view, 40);
  return placeOf({ end: at, records, sizeBytes, offset: uint64(view, 48), isZip64: true });
}

function placeOf(recorded: {
  readonly end: number;
  readonly records: number;
  readonly sizeBytes: number;
  readonly offset: number;
  readonly isZip64: boolean;
}): DirectoryExtent {
  const { end, records, sizeBytes, isZip64 } = recorded;
  const offset = end - sizeBytes;
  const base = offset - recorded.offset;

  if (offset < 0 || base < 0) throw new ZipError("the central directory lies outside of the archive");
  if (sizeBytes > DIRECTORY_BYTES_MAX) throw new ZipError("the central directory is too large");
  if (records * RECORD_BYTES > sizeBytes) throw new ZipError("the central directory is too small for its records");

  return { offset, sizeBytes, records, isZip64, base };
}

/** DirectoryParser takes the directory in pieces of any size and calls `visit` for each record. */
export class DirectoryParser {
  private held: Uint8Array = new Uint8Array(0);
  private seen = 0;

  constructor(
    private readonly place: DirectoryExtent,
    private readonly visit: (member: ZipDirectoryEntry) => void,
  ) {}

  /** Parses the next bytes of the directory. Throws ZipError if a record is invalid. */
  push(bytes: Uint8Array): void {
    let rest = bytes;
    if (this.held.length > 0) {
      rest = new Uint8Array(this.held.length + bytes.length);
      rest.set(this.held);
      rest.set(bytes, this.held.length);
    }

    let at = 0;
    const view = viewOf(rest);
    while (rest.length - at >= RECORD_BYTES) {
      if (view.getUint32(at, true) !== RECORD_SIGNATURE) {
        throw new ZipError("a record of the central directory is invalid");
      }

      const length =
        RECORD_BYTES + view.getUint16(at + 28, true) + view.getUint16(at + 30, true) + view.getUint16(at + 32, true);
      if (rest.length - at < length) break;

      this.visit(this.memberOf(rest.subarray(at, at + length)));
      this.seen++;
      at += length;
    }

    this.held = rest.slice(at);
  }

  /** Checks that the whole directory was read, and throws ZipError otherwise. Call it after the last byte. */
  end(): void {
    const { records, isZip64 } = this.place;
    if (this.held.length > 0) throw new ZipError("the central directory ends within a record");
    if (this.seen !== records && (isZip64 || this.seen % 65_536 !== records)) {
      throw new ZipError("the central directory has another number of records than its end says");
    }
  }

  private memberOf(record: Uint8Array): ZipDirectoryEntry {
    const view = viewOf(record);
    const nameEnd = RECORD_BYTES + view.getUint16(28, true);
    const extra = record.subarray(nameEnd, nameEnd + view.getUint16(30, true));
    const recorded = {
      sizeBytes: view.getUint32(24, true),
      storedBytes: view.getUint32(20, true),
      offset: view.getUint32(42, true),
    };
    const { sizeBytes, storedBytes, offset } = withZip64(recorded, extra);

    const name = record.subarray(RECORD_BYTES, nameEnd);
    const start = this.place.base + offset;
    if (start + LOCAL_HEADER_BYTES + name.length + storedBytes > this.place.offset) {
      throw new ZipError("a member lies outside of the archive");
    }

    return {
      name,
      method: view.getUint16(10, true),
      isEncrypted: (view.getUint16(8, true) & 1) === 1,
      isFile: isFile(name, record[5] as number, view.getUint32(38, true)),
      crc32: view.getUint32(16, true),
      storedBytes,
      sizeBytes,
      offset: start,
    };
  }
}

function isFile(name: Uint8Array, system: number, attributes: number): boolean {
  if (name.length === 0 || name.at(-1) === 0x2f) return false;
  const type = system === UNIX || system === MACOS ? (attributes >>> 16) & FILE_TYPE : UNSPECIFIED;
  return type === UNSPECIFIED || type === REGULAR;
}

interface Numbers {
  readonly sizeBytes: number;
  readonly storedBytes: number;
  readonly offset: number;
}

/** Returns the numbers with those replaced that need 64 bits. The extra field 1 has only these, in this order. */
function withZip64(recorded: Numbers, extra: Uint8Array): Numbers {
  const large = (["sizeBytes", "storedBytes", "offset"] as const).filter((name) => recorded[name] === FULL_32);
  if (large.length === 0) return recorded;

  const view = viewOf(extra);
  for (let at = 0; at + 4 <= extra.length; at += 4 + view.getUint16(at + 2, true)) {
    if (view.getUint16(at, true) !== 1) continue;
    const end = at + 4 + view.getUint16(at + 2, true);
    if (end > extra.length || end - at - 4 < 8 * large.length) break;
    return { ...recorded, ...Object.fromEntries(large.map((name, i) => [name, uint64(view, at + 4 + 8 * i)])) };
  }
  return recorded; // the number is exactly 0xffffffff, in an archive without zip64
}

/**
 * Returns the length of a local header. It can differ from the directory's record, so it must be read. Throws ZipError
 * if the header is invalid.
 */
export function localHeaderBytes(header: Uint8Array): number {
  const view = viewOf(header);
  if (header.length < LOCAL_HEADER_BYTES || view.getUint32(0, true) !== LOCAL_HEADER_SIGNATURE) {
    throw new ZipError("the header of a member is invalid");
  }
  return LOCAL_HEADER_BYTES + view.getUint16(26, true) + view.getUint16(28, true);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function uint64(view: DataView, at: number): number {
  const value = view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
  if (!Number.isSafeInteger(value)) throw new ZipError("a number is larger than any file");
  return value;
}
