/**
 * A msgpack encoder that writes the same bytes as MinIO's Go encoder, because signatures cover them, and a
 * bounds-checked reader (docs/internals/format.md §0.1).
 *
 * Signed integers never use the unsigned forms, byte strings are always `bin`, and times are extension 5. Times are
 * bigint nanoseconds; other integers are numbers up to 2^53. The reader returns byte strings as views of its input, or
 * as copies if the input is lent (LentBytes). It throws FormatError for malformed input.
 */
import { FormatError } from "../format-error.ts";
import { readTime, TIME_BYTES, writeTime } from "./msgpack-time.ts";

/** Above every version of a format. */
const NEWEST = 0xffff;

const TWO_32 = 0x1_0000_0000;

/**
 * Arrays up to this size are copied instead of viewed. JavaScriptCore stores them inside the object and has to move the
 * bytes out when a view is made, which costs five times as much as a copy.
 */
const SMALL_ARRAY_BYTES = 1000;

/** Writes msgpack into a growing buffer. `finish` may return a view of it, so nothing may be written afterwards. */
export class MsgpackWriter {
  #bytes: Uint8Array;
  #view: DataView | null = null;
  #length = 0;

  /** Creates an empty writer. `version` is the version of the format to write, for codecs that have several. */
  constructor(
    capacityBytes = 768,
    readonly version: number = NEWEST,
  ) {
    this.#bytes = new Uint8Array(capacityBytes);
  }

  get length(): number {
    return this.#length;
  }

  finish(): Uint8Array {
    const length = this.#length;
    return length <= SMALL_ARRAY_BYTES ? this.#bytes.slice(0, length) : this.#bytes.subarray(0, length);
  }

  /** Copies what was written to `target`, from `at` on. */
  copyTo(target: Uint8Array, at: number): void {
    target.set(this.#bytes.subarray(0, this.#length), at);
  }

  /** Resets the writer, reusing its buffer. Views returned earlier will be overwritten. */
  clear(): void {
    this.#length = 0;
  }

  /** Overwrites the byte at `at`. */
  patchByte(at: number, value: number): void {
    this.#bytes[at] = value;
  }

  /** Overwrites the four bytes at `at` with `value`, big-endian. */
  patchUint32(at: number, value: number): void {
    this.#uint32(at, value);
  }

  #reserve(count: number): number {
    const at = this.#length;
    const end = at + count;
    if (end > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(end, this.#bytes.length * 2));
      grown.set(this.#bytes.subarray(0, at));
      this.#bytes = grown;
      this.#view = null;
    }

    this.#length = end;
    return at;
  }

  #dataView(): DataView {
    this.#view ??= new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.byteLength);
    return this.#view;
  }

  #byte(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  /** Writes a tag byte and a big-endian value. `width` is the size of the value in bytes. */
  #tagged(tag: number, value: number, width: 1 | 2 | 4): void {
    let at = this.#reserve(1 + width);
    const bytes = this.#bytes;
    bytes[at++] = tag;
    if (width === 4) {
      bytes[at++] = value >>> 24;
      bytes[at++] = value >>> 16;
    }
    if (width !== 1) bytes[at++] = value >>> 8;
    bytes[at] = value;
  }

  #tagged64(tag: number, value: bigint): void {
    const at = this.#reserve(9);
    this.#bytes[at] = tag;
    this.#uint32(at + 1, Number(value >> 32n));
    this.#uint32(at + 5, Number(BigInt.asUintN(32, value)));
  }

  #uint32(at: number, value: number): void {
    const bytes = this.#bytes;
    bytes[at] = value >>> 24;
    bytes[at + 1] = value >>> 16;
    bytes[at + 2] = value >>> 8;
    bytes[at + 3] = value;
  }

  /** Writes a Go `int` or `int64`. Positive values use the signed forms, too. */
  int(value: number): void {
    if (value >= 0) {
      if (value <= 0x7f) this.#byte(value);
      else if (value <= 0x7fff) this.#tagged(0xd1, value, 2);
      else if (value <= 0x7fff_ffff) this.#tagged(0xd2, value, 4);
      else this.#tagged64(0xd3, BigInt(value));
      return;
    }

    if (value >= -0x20) this.#byte(value & 0xff);
    else if (value >= -0x80) this.#tagged(0xd0, value & 0xff, 1);
    else if (value >= -0x8000) this.#tagged(0xd1, value & 0xffff, 2);
    else if (value >= -0x8000_0000) this.#tagged(0xd2, value >>> 0, 4);
    else this.#tagged64(0xd3, BigInt(value));
  }

  /** Writes a Go `int64` that may exceed 2^53, such as a time in nanoseconds. */
  int64(value: bigint): void {
    if (value > 0x7fff_ffffn || value < -0x8000_0000n) this.#tagged64(0xd3, value);
    else this.int(Number(value));
  }

  /** Writes a Go `uint8` to `uint64`. */
  uint(value: number): void {
    if (value <= 0x7f) this.#byte(value);
    else if (value <= 0xff) this.#tagged(0xcc, value, 1);
    else if (value <= 0xffff) this.#tagged(0xcd, value, 2);
    else if (value <= 0xffff_ffff) this.#tagged(0xce, value, 4);
    else this.#tagged64(0xcf, BigInt(value));
  }

  float64(value: number): void {
    const at = this.#reserve(9);
    this.#bytes[at] = 0xcb;
    this.#dataView().setFloat64(at + 1, value);
  }

  nil(): void {
    this.#byte(0xc0);
  }

  bool(value: boolean): void {
    this.#byte(value ? 0xc3 : 0xc2);
  }

  bin(value: Uint8Array): void {
    this.binHeader(value.length);
    this.raw(value);
  }

  /** Writes the header of a byte string of this length. */
  binHeader(length: number): void {
    if (length <= 0xff) this.#tagged(0xc4, length, 1);
    else if (length <= 0xffff) this.#tagged(0xc5, length, 2);
    else this.#tagged(0xc6, length, 4);
  }

  str(value: string): void {
    const length = value.length;
    if (length <= 0xff) {
      // Short ASCII text, such as a key, is written in one pass.
      const before = this.#length;
      this.#strHeader(length);
      const at = this.#reserve(length);
      const bytes = this.#bytes;

      let index = 0;
      for (; index < length; index++) {
        const code = value.charCodeAt(index);
        if (code > 0x7f) break;
        bytes[at + index] = code;
      }

      if (index === length) return;
      this.#length = before;
    }

    const encoded = new TextEncoder().encode(value);
    this.#strHeader(encoded.length);
    this.raw(encoded);
  }

  #strHeader(length: number): void {
    if (length <= 31) this.#byte(0xa0 | length);
    else if (length <= 0xff) this.#tagged(0xd9, length, 1);
    else if (length <= 0xffff) this.#tagged(0xda, length, 2);
    else this.#tagged(0xdb, length, 4);
  }

  arrayHeader(count: number): void {
    if (count <= 15) this.#byte(0x90 | count);
    else if (count <= 0xffff) this.#tagged(0xdc, count, 2);
    else this.#tagged(0xdd, count, 4);
  }

  mapHeader(count: number): void {
    if (count <= 15) this.#byte(0x80 | count);
    else if (count <= 0xffff) this.#tagged(0xde, count, 2);
    else this.#tagged(0xdf, count, 4);
  }

  /** Writes a Go time from nanoseconds since 1970. `go-time.ts` has Go's zero time. */
  time(nanoseconds: bigint): void {
    const at = this.#reserve(TIME_BYTES);
    writeTime(this.#dataView(), at, nanoseconds);
  }

  /** Writes four big-endian bytes without a tag. */
  fixed32(value: number): void {
    this.#uint32(this.#reserve(4), value);
  }

  /** Appends bytes that are already msgpack. */
  raw(value: Uint8Array): void {
    const at = this.#reserve(value.length);
    this.#bytes.set(value, at);
  }
}

/**
 * A borrowed buffer: the reader may use it only temporarily, so it returns copies. The text and DataView views are
 * created once and shared by all readers of the buffer.
 */
export class LentBytes {
  readonly text: Buffer;
  readonly view: DataView;

  constructor(readonly bytes: Uint8Array) {
    this.text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }
}

/**
 * Reads msgpack from `bytes`, between `offset` and `end`. Every method advances `offset` past what it read, and throws
 * FormatError if the input ends early, or if the value has another type or is out of range.
 */
export class MsgpackReader {
  readonly bytes: Uint8Array;
  offset: number;
  #view: DataView | null = null;
  #text: Buffer | null = null;
  readonly #lent: LentBytes | null;

  constructor(
    bytes: Uint8Array | LentBytes,
    offset = 0,
    readonly end = bytes instanceof LentBytes ? bytes.bytes.length : bytes.length,
    /** Of the format that is read, for codecs that have several. */
    readonly version: number = NEWEST,
  ) {
    this.offset = offset;
    if (bytes instanceof LentBytes) {
      this.#lent = bytes;
      this.#view = bytes.view;
      this.#text = bytes.text;
      this.bytes = bytes.bytes;
    } else {
      this.#lent = null;
      this.bytes = bytes;
    }
  }

  get remaining(): number {
    return this.end - this.offset;
  }

  #take(count: number): number {
    const at = this.offset;
    const next = at + count;
    if (next > this.end) throw new FormatError(`msgpack: ${count} bytes expected at ${at}, ${this.end - at} left`);
    this.offset = next;
    return at;
  }

  #u8(): number {
    const at = this.offset;
    if (at >= this.end) throw new FormatError(`msgpack: end of input at ${at}`);
    this.offset = at + 1;
    return this.bytes[at] as number;
  }

  #u16(): number {
    const at = this.#take(2);
    return ((this.bytes[at] as number) << 8) | (this.bytes[at + 1] as number);
  }

  #u32(): number {
    const at = this.#take(4);
    const bytes = this.bytes;
    const high = ((bytes[at] as number) << 24) | ((bytes[at + 1] as number) << 16);
    return (high | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number)) >>> 0;
  }

  #dataView(): DataView {
    this.#view ??= new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.byteLength);
    return this.#view;
  }

  #wrong(expected: string, tag: number): FormatError {
    return new FormatError(`msgpack: ${expected} expected at ${this.offset - 1}, found 0x${tag.toString(16)}`);
  }

  /** Returns the next byte without moving, or -1 at the end. */
  peek(): number {
    return this.offset < this.end ? (this.bytes[this.offset] as number) : -1;
  }

  /** Skips a nil. Returns false if the next value is something else. */
  takeNil(): boolean {
    if (this.peek() !== 0xc0) return false;
    this.offset++;
    return true;
  }

  /** Reads an integer in any encoding. Throws FormatError if it exceeds 2^53. */
  int(): number {
    const tag = this.#u8();
    if (tag <= 0x7f) return tag;
    if (tag >= 0xe0) return tag - 0x100;

    switch (tag) {
      case 0xcc:
        return this.#u8();
      case 0xcd:
        return this.#u16();
      case 0xce:
        return this.#u32();
      case 0xd0:
        return (this.#u8() << 24) >> 24;
      case 0xd1:
        return (this.#u16() << 16) >> 16;
      case 0xd2:
        return this.#u32() | 0;
      case 0xcf:
      case 0xd3: {
        const high = tag === 0xcf ? this.#u32() : this.#u32() | 0;
        const value = high * TWO_32 + this.#u32();
        if (!Number.isSafeInteger(value)) throw new FormatError(`msgpack: integer over 2^53 at ${this.offset - 8}`);
        return value;
      }
      default:
        throw this.#wrong("integer", tag);
    }
  }

  /** Reads an integer. Throws FormatError if it is negative. */
  uint(): number {
    const value = this.int();
    if (value < 0) throw new FormatError(`msgpack: negative integer ${value} before ${this.offset}`);
    return value;
  }

  int64(): bigint {
    const tag = this.peek();
    if (tag !== 0xd3 && tag !== 0xcf) return BigInt(this.int());

    this.offset++;
    const at = this.#take(8);
    const value = this.#dataView().getBigInt64(at);
    if (tag === 0xcf && value < 0n) throw new FormatError(`msgpack: integer over int64 at ${at}`);
    return value;
  }

  float64(): number {
    const tag = this.peek();
    if (tag !== 0xca && tag !== 0xcb) return this.int();

    this.offset++;
    const at = this.#take(tag === 0xca ? 4 : 8);
    return tag === 0xca ? this.#dataView().getFloat32(at) : this.#dataView().getFloat64(at);
  }

  bool(): boolean {
    const tag = this.#u8();
    if (tag === 0xc3) return true;
    if (tag === 0xc2) return false;
    throw this.#wrong("bool", tag);
  }

  /** Reads a byte string. Returns a view of the input, or a copy if the input is lent. */
  bin(): Uint8Array {
    const length = this.#binLength();
    const at = this.#take(length);
    return this.#piece(at, at + length);
  }

  #piece(from: number, to: number): Uint8Array {
    return this.#lent === null ? this.bytes.subarray(from, to) : this.bytes.slice(from, to);
  }

  skipBin(): void {
    this.#take(this.#binLength());
  }

  /** Returns a reader for the msgpack inside a byte string, without making a view of it. */
  binReader(): MsgpackReader {
    const length = this.#binLength();
    const at = this.#take(length);
    const reader = new MsgpackReader(this.#lent ?? this.bytes, at, at + length);
    reader.#view = this.#dataView(); // one for all headers of a file
    return reader;
  }

  /** Reads a byte string as lower-case hexadecimal text. */
  binHex(): string {
    const length = this.#binLength();
    const at = this.#take(length);
    return this.#buffer().toString("hex", at, at + length);
  }

  #binLength(): number {
    const tag = this.#u8();
    if (tag === 0xc4) return this.#u8();
    if (tag === 0xc5) return this.#u16();
    if (tag === 0xc6) return this.#u32();
    throw this.#wrong("bin", tag);
  }

  /** Reads four big-endian bytes that have no tag. */
  fixed32(): number {
    return this.#u32();
  }

  str(): string {
    const length = this.#strLength();
    const at = this.#take(length);
    return this.#buffer().toString("utf8", at, at + length);
  }

  #buffer(): Buffer {
    this.#text ??= Buffer.from(this.bytes.buffer, this.bytes.byteOffset, this.bytes.byteLength);
    return this.#text;
  }

  #strLength(): number {
    const tag = this.#u8();
    if ((tag & 0xe0) === 0xa0) return tag & 0x1f;
    if (tag === 0xd9) return this.#u8();
    if (tag === 0xda) return this.#u16();
    if (tag === 0xdb) return this.#u32();
    throw this.#wrong("string", tag);
  }

  /** Skips the next string, unless it is this ASCII text. Returns whether it was skipped. No string is built. */
  skipStrUnless(text: string): boolean {
    const start = this.offset;
    const length = this.#strLength();
    const at = this.#take(length);
    if (length !== text.length) return true;

    for (let index = 0; index < length; index++) if (this.bytes[at + index] !== text.charCodeAt(index)) return true;
    this.offset = start;
    return false;
  }

  /** Reads a string. If it is one of `names`, no new string is built. */
  strOf(names: readonly KnownKey[]): string {
    for (const { name, encoded } of names) if (this.takeKey(encoded)) return name;
    return this.str();
  }

  /** Skips the encoded key if it is next, and returns whether it was. No string is built. */
  takeKey(encoded: Uint8Array): boolean {
    const at = this.offset;
    const length = encoded.length;
    if (at + length > this.end) return false;

    const bytes = this.bytes;
    for (let index = 0; index < length; index++) if (bytes[at + index] !== encoded[index]) return false;

    this.offset = at + length;
    return true;
  }

  arrayHeader(): number {
    const tag = this.#u8();
    let count: number;
    if ((tag & 0xf0) === 0x90) count = tag & 0x0f;
    else if (tag === 0xdc) count = this.#u16();
    else if (tag === 0xdd) count = this.#u32();
    else throw this.#wrong("array", tag);

    if (count > this.remaining) throw new FormatError(`msgpack: array of ${count} in ${this.remaining} bytes`);
    return count;
  }

  /** Reads an array with `item`. Nil is an empty one, as in Go. */
  list<T>(item: (reader: MsgpackReader) => T): T[] {
    if (this.takeNil()) return [];

    const count = this.arrayHeader();
    const items: T[] = [];
    for (let index = 0; index < count; index++) items.push(item(this));
    return items;
  }

  mapHeader(): number {
    const tag = this.#u8();
    let count: number;
    if ((tag & 0xf0) === 0x80) count = tag & 0x0f;
    else if (tag === 0xde) count = this.#u16();
    else if (tag === 0xdf) count = this.#u32();
    else throw this.#wrong("map", tag);

    if (count * 2 > this.remaining) throw new FormatError(`msgpack: map of ${count} in ${this.remaining} bytes`);
    return count;
  }

  /** Reads a time as nanoseconds since 1970, from MinIO's extension 5 or the standard extension -1. */
  time(): bigint {
    const tag = this.#u8();
    let length: number;
    if (tag === 0xc7) length = this.#u8();
    else if (tag === 0xd6) length = 4;
    else if (tag === 0xd7) length = 8;
    else throw this.#wrong("time", tag);

    const extension = this.#u8();
    const at = this.#take(length);
    return readTime(this.#dataView(), at, length, extension);
  }

  /**
   * Skips one value of any kind and returns its bytes as `bin` does. It does not recurse, so nesting costs no stack.
   */
  skip(): Uint8Array {
    const start = this.offset;
    this.skipValues(1);
    return this.#piece(start, this.offset);
  }

  /** Skips `count` values of any kind, without allocating. */
  skipValues(count: number): void {
    for (let left = count; left > 0; left--) left += this.#skipOne();
  }

  /** Skips one value. Throws FormatError if it is truncated or contains an extension type. */
  skipPlain(): void {
    for (let left = 1; left > 0; left--) {
      const tag = this.bytes[this.offset] ?? 0;
      const isExtension = (tag >= 0xc7 && tag <= 0xc9) || (tag >= 0xd4 && tag <= 0xd8);
      if (isExtension) throw new FormatError("msgpack: extension");
      left += this.#skipOne();
    }
  }

  /** Skips one header or scalar. Returns how many values follow inside it. */
  #skipOne(): number {
    const tag = this.#u8();
    if (tag <= 0x7f || tag >= 0xe0 || tag === 0xc0 || tag === 0xc2 || tag === 0xc3) return 0;
    if (tag <= 0x8f) return (tag & 0x0f) * 2;
    if (tag <= 0x9f) return tag & 0x0f;
    if (tag <= 0xbf) return this.#skipBytes(tag & 0x1f);

    switch (tag) {
      case 0xc4:
      case 0xd9:
        return this.#skipBytes(this.#u8());
      case 0xc5:
      case 0xda:
        return this.#skipBytes(this.#u16());
      case 0xc6:
      case 0xdb:
        return this.#skipBytes(this.#u32());
      case 0xc7:
        return this.#skipBytes(this.#u8() + 1);
      case 0xc8:
        return this.#skipBytes(this.#u16() + 1);
      case 0xc9:
        return this.#skipBytes(this.#u32() + 1);
      case 0xca:
      case 0xce:
      case 0xd2:
        return this.#skipBytes(4);
      case 0xcb:
      case 0xcf:
      case 0xd3:
        return this.#skipBytes(8);
      case 0xcc:
      case 0xd0:
        return this.#skipBytes(1);
      case 0xcd:
      case 0xd1:
        return this.#skipBytes(2);
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        return this.#skipBytes(1 + (1 << (tag - 0xd4)));
      case 0xdc:
        return this.#u16();
      case 0xdd:
        return this.#u32();
      case 0xde:
        return this.#u16() * 2;
      case 0xdf:
        return this.#u32() * 2;
      default:
        throw this.#wrong("value", tag);
    }
  }

  #skipBytes(count: number): 0 {
    this.#take(count);
    return 0;
  }
}

/** A name and its encoding, for `strOf`. */
export interface KnownKey {
  readonly name: string;
  readonly encoded: Uint8Array;
}

/** Pre-encodes map keys, so that a reader can match them without building strings. */
export function knownKeys(...names: readonly string[]): KnownKey[] {
  return names.map((name) => ({ name, encoded: encodedKey(name) }));
}

/** Encodes a byte string for `takeKey`. */
export function encodedBytes(bytes: Uint8Array): Uint8Array {
  const writer = new MsgpackWriter(bytes.length + 5);
  writer.bin(bytes);
  return writer.finish();
}

/** Encodes a key for `takeKey`. */
export function encodedKey(name: string): Uint8Array {
  const writer = new MsgpackWriter(name.length + 5);
  writer.str(name);
  return writer.finish();
}
