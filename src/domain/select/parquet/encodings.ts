/**
 * The encodings of Parquet's pages. Each decoder returns one value for each call, so a count in the file never decides
 * how much is allocated or how long a call takes. Throws SelectError. Source: the Parquet format, "Encodings".
 */
import { Encodings } from "hyparquet/src/constants.js";
import { recordTooLong, SelectError } from "../values/errors.ts";
import { RECORD_CHARACTERS_MAX } from "../values/value.ts";
import { Cursor, damaged } from "./cursor.ts";
import type { Element } from "./schema.ts";
import type { Pause, Source } from "./source.ts";

/** A value in its physical type. Bytes are valid until the decoder is called again. */
export type Stored = boolean | number | bigint | Uint8Array;
export type Decoder<T = Stored> = () => T;
/** Returns the value with this index. */
export type Dictionary = (index: number) => Stored;

const STEPS_PER_PAUSE = 4096;
const MINIBLOCKS_MAX = 256;
const WIDTHS: Readonly<Record<string, number>> = { INT32: 4, INT64: 8, INT96: 12, FLOAT: 4, DOUBLE: 8 };

/** Returns the decoder for the values of a data page, which begin at the cursor. */
export async function valueDecoder(
  cursor: Cursor,
  page: { readonly encoding: number; readonly element: Element; readonly dictionary: Dictionary | null },
  pause: Pause,
): Promise<Decoder> {
  const { element, dictionary } = page;
  const encoding: string = Encodings[page.encoding] ?? `number ${page.encoding}`;
  const isBytes = element.type === "BYTE_ARRAY" || element.type === "FIXED_LEN_BYTE_ARRAY";

  // A page of nulls may lack even the header of its encoding.
  if (cursor.left === 0) return () => cursor.byte();
  if (encoding === "PLAIN") return plain(cursor, element);
  if (encoding === "BYTE_STREAM_SPLIT") return byteStreamSplit(cursor, element);
  if (encoding === "DELTA_LENGTH_BYTE_ARRAY" && isBytes) return await deltaLengths(cursor, pause);
  if (encoding === "DELTA_BYTE_ARRAY" && isBytes) return await deltaStrings(cursor, pause);

  if (encoding === "RLE_DICTIONARY" || encoding === "PLAIN_DICTIONARY") {
    if (dictionary === null) throw damaged("a dictionary is missing");
    const indexes = runs(cursor, cursor.byte());
    return () => dictionary(indexes());
  }
  if (encoding === "RLE" && element.type === "BOOLEAN") {
    const bits = runs(new Cursor(cursor.take(cursor.uint32())), 1);
    return () => bits() === 1;
  }
  if (encoding === "DELTA_BINARY_PACKED" && (element.type === "INT32" || element.type === "INT64")) {
    const deltas = new Deltas(cursor);
    return element.type === "INT32" ? () => deltas.nextInt32() : () => deltas.next();
  }
  throw new SelectError("UnsupportedParquetType", `The encoding ${encoding} is not supported for ${element.type}.`);
}

/** Decodes PLAIN: values one after the other. */
export function plain(cursor: Cursor, element: Element): Decoder {
  const { view } = cursor;
  switch (element.type) {
    case "BOOLEAN": {
      let bit = 0;
      return () => {
        bit++;
        return bitsAt(cursor.bytes, 8 * cursor.at + bit - 1, 1) === 1;
      };
    }
    case "INT32":
      return () => view.getInt32(cursor.advance(4), true);
    case "INT64":
      return () => view.getBigInt64(cursor.advance(8), true);
    case "FLOAT":
      return () => view.getFloat32(cursor.advance(4), true);
    case "DOUBLE":
      return () => view.getFloat64(cursor.advance(8), true);
    case "BYTE_ARRAY":
      return () => cursor.take(cursor.uint32());
    case "INT96":
    case "FIXED_LEN_BYTE_ARRAY":
    case undefined: {
      const width = widthOf(element);
      return () => cursor.take(width);
    }
  }
}

/** Indexes a dictionary page. Its values stay encoded. */
export async function dictionaryOf(
  bytes: Uint8Array,
  count: number,
  element: Element,
  { memory, pause }: Source,
): Promise<Dictionary> {
  const cursor = new Cursor(bytes);
  const decode = plain(cursor, element);
  const width = element.type === "BYTE_ARRAY" ? null : widthOf(element);
  if (count * (width ?? 4) > bytes.length) throw damaged("a dictionary is shorter than its header says");

  const indexed = width === null ? count : 0;
  memory.take(indexed * Uint32Array.BYTES_PER_ELEMENT);
  const offsets = new Uint32Array(indexed);
  for (let i = 0; i < indexed; i++) {
    offsets[i] = cursor.at;
    cursor.advance(cursor.uint32());
    if (i % STEPS_PER_PAUSE === 0) await pause();
  }

  return (index) => {
    if (index >= count) throw damaged("a value is not in its dictionary");
    cursor.at = width === null ? (offsets[index] as number) : index * width;
    return decode();
  };
}

/** Decodes runs of one repeated number and runs of bit-packed numbers, each of `width` bits. */
export function runs(cursor: Cursor, width: number): Decoder<number> {
  if (width > 32) throw damaged("a run has numbers of more than 32 bits");

  let left = 0;
  let repeated: number | null = null;
  let bit = 0;
  return () => {
    if (left === 0) {
      const header = cursor.count();
      const length = header >>> 1;
      if (length === 0) throw damaged("a run is empty");

      const isPacked = (header & 1) === 1;
      left = isPacked ? 8 * length : length;
      // Some writers leave out the padding of the last packed run.
      bit = 8 * cursor.advance(isPacked ? Math.min(length * width, cursor.left) : Math.ceil(width / 8));
      repeated = isPacked ? null : bitsAt(cursor.bytes, bit, width);
    }

    left--;
    if (repeated !== null) return repeated;
    bit += width;
    return bitsAt(cursor.bytes, bit - width, width);
  };
}

/** Integers as differences, in blocks of bit-packed miniblocks. */
class Deltas {
  private readonly miniblocks: number;
  private readonly miniblockValues: number;
  private left: number;
  private value: bigint;
  private isFirst = true;

  private leastDelta = 0n;
  private widths: Uint8Array = new Uint8Array(0);
  private miniblock = 0;
  private width = 0;
  private bit = 0;
  private leftInMiniblock = 0;

  constructor(private readonly cursor: Cursor) {
    const blockValues = cursor.count();
    this.miniblocks = cursor.count();
    this.miniblockValues = blockValues / this.miniblocks;
    this.left = cursor.count();
    this.value = cursor.zigzag();

    const isValid = this.miniblocks <= MINIBLOCKS_MAX && blockValues > 0 && this.miniblockValues % 8 === 0;
    if (!isValid) throw damaged("the blocks of a delta encoding are not valid");
  }

  next(): bigint {
    if (this.left === 0) throw damaged("a page has fewer values than its header says");
    this.left--;
    if (this.isFirst) {
      this.isFirst = false;
      return this.value;
    }

    if (this.leftInMiniblock === 0) this.enterMiniblock();
    const { bytes } = this.cursor;
    let delta = BigInt(bitsAt(bytes, this.bit, Math.min(this.width, 32)));
    if (this.width > 32) delta |= BigInt(bitsAt(bytes, this.bit + 32, this.width - 32)) << 32n;
    this.bit += this.width;
    this.leftInMiniblock--;

    this.value = BigInt.asIntN(64, this.value + this.leastDelta + delta);
    return this.value;
  }

  nextInt32(): number {
    return Number(BigInt.asIntN(32, this.next()));
  }

  /** Moves the cursor past all values, instead of reading them. */
  async skip(pause: Pause): Promise<void> {
    const miniblocks = Math.ceil((this.left - 1) / this.miniblockValues);
    for (let i = 0; i < miniblocks; i++) {
      this.enterMiniblock();
      if (i % STEPS_PER_PAUSE === 0) await pause();
    }
  }

  private enterMiniblock(): void {
    const { cursor } = this;
    if (this.miniblock === this.widths.length) {
      this.leastDelta = cursor.zigzag();
      this.widths = cursor.take(this.miniblocks);
      this.miniblock = 0;
    }

    this.width = this.widths[this.miniblock] as number;
    this.miniblock++;
    if (this.width > 64) throw damaged("a difference has more than 64 bits");
    this.bit = 8 * cursor.advance(Math.min((this.miniblockValues / 8) * this.width, cursor.left));
    this.leftInMiniblock = this.miniblockValues;
  }
}

/** Returns a decoder for the lengths at the cursor, and moves the cursor past them. */
async function lengthsAt(cursor: Cursor, pause: Pause): Promise<Deltas> {
  const lengths = new Deltas(new Cursor(cursor.bytes, cursor.at));
  await new Deltas(cursor).skip(pause);
  return lengths;
}

/** Decodes DELTA_LENGTH_BYTE_ARRAY: all lengths, and then all bytes. */
async function deltaLengths(cursor: Cursor, pause: Pause): Promise<Decoder<Uint8Array>> {
  const lengths = await lengthsAt(cursor, pause);
  return () => cursor.take(lengths.nextInt32());
}

/**
 * Decodes DELTA_BYTE_ARRAY. Each value is a prefix of the one before, and a suffix. So none is longer than the page.
 */
async function deltaStrings(cursor: Cursor, pause: Pause): Promise<Decoder<Uint8Array>> {
  const prefixes = await lengthsAt(cursor, pause);
  const suffixes = await deltaLengths(cursor, pause);

  let previous: Uint8Array = new Uint8Array(0);
  return () => {
    const shared = prefixes.nextInt32();
    if (shared < 0 || shared > previous.length) throw damaged("a prefix is longer than the value before it");

    const suffix = suffixes();
    if (shared + suffix.length > RECORD_CHARACTERS_MAX) throw recordTooLong();
    previous = Buffer.concat([previous.subarray(0, shared), suffix]);
    return previous;
  };
}

/** Decodes BYTE_STREAM_SPLIT: the first bytes of all values, then their second bytes, and so on. */
function byteStreamSplit(cursor: Cursor, element: Element): Decoder {
  const width = widthOf(element);
  const streams = cursor.take(cursor.left);
  const count = streams.length / width;
  if (!Number.isInteger(count)) throw damaged("the streams of a page differ in length");

  const joined = new Cursor(new Uint8Array(width));
  const decode = plain(joined, element);
  let index = 0;
  return () => {
    if (index === count) throw damaged("a page has fewer values than its header says");
    for (let i = 0; i < width; i++) joined.bytes[i] = streams[i * count + index] as number;
    index++;

    joined.at = 0;
    return decode();
  };
}

/** The bytes of each value, for a type that has a fixed number. */
function widthOf({ type, type_length: length = 0 }: Element): number {
  const width = type === "FIXED_LEN_BYTE_ARRAY" ? length : (WIDTHS[type ?? ""] ?? 0);
  if (width < 1) throw damaged(`values of ${type} have no fixed length`);
  if (width > RECORD_CHARACTERS_MAX) throw recordTooLong();
  return width;
}

/** Reads an unsigned number of up to 32 bits, the lowest bit first. */
function bitsAt(bytes: Uint8Array, bit: number, width: number): number {
  if (bit + width > 8 * bytes.length) throw damaged("a page has fewer values than its header says");

  let at = Math.floor(bit / 8);
  let read = 8 - (bit % 8);
  let value = (bytes[at] ?? 0) >>> (bit % 8);
  for (; read < width; read += 8) {
    at++;
    value |= (bytes[at] as number) << read;
  }
  return width === 32 ? value >>> 0 : value & ~(-1 << width);
}
