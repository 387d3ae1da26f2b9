/**
 * The record of one part, as `part.N.meta` of an upload in progress and as an element of V1Obj.Parts. Times are ns
 * since 1970, sizes in bytes. Releases from 2022-10 to 2024-03 wrote an array of 28 elements, which is read too. Throws
 * FormatError. Source: docs/internals/format.md §6.2.
 */
import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { MsgpackReader, MsgpackWriter } from "#base/core/formats/msgpack.ts";

export interface PartRecord {
  /** The ETag without quotes. */
  readonly etag: string;
  readonly number: number;
  /** Bytes as stored, after compression and encryption. */
  readonly sizeBytes: number;
  /** Bytes as the client sent them. */
  readonly actualBytes: number;
  readonly modTime: bigint;
  /** The S2 index of a compressed part; null = none. */
  readonly index: Uint8Array | null;
  /** Checksum algorithm -> checksum in base64. */
  readonly checksums: ReadonlyMap<string, string>;
  /** The number of parity shards, if it is not that of the upload (ADR 0057). */
  readonly parity?: number;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** Index of the list of parts in the old array form. */
const OLD_PARTS_ELEMENT = 17;
const OLD_LENGTH = 28;
/** A msgpack uint32. Its length is no power of two, so one wrong bit cannot make the last string swallow it. */
const CHECKSUM_BYTES = 5;
const UINT32_TAG = 0xce;

/** Encodes the content of `part.N.meta`: MinIO's map, and then a checksum of it, which MinIO ignores. */
export function encodePartMeta(part: PartRecord): Uint8Array {
  const writer = new MsgpackWriter(192);
  writePartRecord(writer, part);
  writer.raw(checksumOf(writer.finish()));
  return writer.finish();
}

function checksumOf(payload: Uint8Array): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt8(UINT32_TAG, 0);
  checksum.writeUInt32BE(Number(BigInt.asUintN(32, Bun.hash.xxHash64(payload))), 1);
  return checksum;
}

/**
 * Decodes the content of `part.N.meta`, and verifies its checksum if it has one. Byte values are views of `bytes`.
 * Throws FormatError if the record is malformed or its checksum is wrong.
 */
export function decodePartMeta(bytes: Uint8Array): PartRecord {
  const reader = new MsgpackReader(bytes);
  const part = readPartRecord(reader);
  if (reader.remaining === 0) return part;

  const end = bytes.length - reader.remaining;
  if (!checksumOf(bytes.subarray(0, end)).equals(bytes.subarray(end))) {
    throw new FormatError("part record: wrong checksum");
  }
  return part;
}

export function writePartRecord(writer: MsgpackWriter, part: PartRecord): void {
  const hasChecksums = part.checksums.size > 0;
  writer.mapHeader(5 + (part.index === null ? 0 : 1) + (hasChecksums ? 1 : 0) + (part.parity === undefined ? 0 : 1));

  if (part.parity !== undefined) {
    writer.str("sherd-parity");
    writer.int(part.parity);
  }

  // MinIO would complete the upload with shards of the wrong size. Without its ETag it refuses the part.
  writer.str(part.parity === undefined ? "e" : "sherd-etag");
  writer.str(part.etag);
  writer.str("n");
  writer.int(part.number);
  writer.str("s");
  writer.int(part.sizeBytes);
  writer.str("as");
  writer.int(part.actualBytes);
  writer.str("mt");
  writer.time(part.modTime);

  if (part.index !== null) {
    writer.str("i");
    writer.bin(part.index);
  }

  if (!hasChecksums) return;
  writer.str("crc");
  writer.mapHeader(part.checksums.size);
  for (const [algorithm, value] of part.checksums) {
    writer.str(algorithm);
    writer.str(value);
  }
}

/** Reads a part's record in the current or the old encoding. Throws FormatError if the record is malformed. */
export function readPartRecord(reader: MsgpackReader): PartRecord {
  const tag = reader.peek();
  if ((tag & 0xf0) === 0x90 || tag === 0xdc || tag === 0xdd) return readOldRecord(reader);

  const out: Mutable<PartRecord> = {
    etag: "",
    number: 0,
    sizeBytes: 0,
    actualBytes: 0,
    modTime: GO_ZERO_TIME,
    index: null,
    checksums: new Map(),
  };

  const count = reader.mapHeader();
  for (let field = 0; field < count; field++) readField(reader, out, reader.str());
  return out;
}

function readField(reader: MsgpackReader, out: Mutable<PartRecord>, key: string): void {
  switch (key) {
    case "e":
    case "ETag":
    case "sherd-etag":
      out.etag = reader.str();
      return;
    case "sherd-parity":
      out.parity = reader.int();
      return;
    case "n":
    case "Number":
      out.number = reader.int();
      return;
    case "s":
    case "Size":
      out.sizeBytes = reader.int();
      return;
    case "as":
    case "ActualSize":
      out.actualBytes = reader.int();
      return;
    case "mt":
    case "ModTime":
      out.modTime = reader.time();
      return;
    case "i":
      out.index = reader.takeNil() ? null : reader.bin();
      return;
    case "crc":
      out.checksums = readChecksums(reader);
      return;
    default:
      reader.skip();
  }
}

function readChecksums(reader: MsgpackReader): Map<string, string> {
  const out = new Map<string, string>();
  if (reader.takeNil()) return out;
  const count = reader.mapHeader();
  for (let index = 0; index < count; index++) out.set(reader.str(), reader.str());
  return out;
}

function readOldRecord(reader: MsgpackReader): PartRecord {
  if (reader.arrayHeader() !== OLD_LENGTH) throw new FormatError("part record: array of unknown length");
  let part: PartRecord | null = null;
  for (let element = 0; element < OLD_LENGTH; element++) {
    if (element !== OLD_PARTS_ELEMENT) {
      reader.skip();
      continue;
    }

    if (reader.arrayHeader() !== 1) throw new FormatError("part record: not exactly one part");
    // The part itself must be a map: an array here would recurse.
    if ((reader.peek() & 0xf0) !== 0x80) throw new FormatError("part record: part is not a map");
    part = readPartRecord(reader);
  }

  if (part === null) throw new FormatError("part record: no part");
  return part;
}
