/** Cursor reads the bytes of a Parquet file in order, and never beyond their end. Throws ParquetParsingError. */
import { SelectError } from "../values/errors.ts";

const VARINT_BYTES_MAX = 10;

/** Returns the error for a file that breaks the format. */
export function damaged(reason: string, cause?: unknown): SelectError {
  return new SelectError("ParquetParsingError", `The Parquet file cannot be read: ${reason}.`, {}, { cause });
}

/** Returns the error for a file that exceeds one of the reader's limits. */
export function tooLarge(reason: string): SelectError {
  return new SelectError("OverMaxParquetBlockSize", `The Parquet file is too large to be queried: ${reason}.`);
}

export class Cursor {
  readonly view: DataView;

  constructor(
    readonly bytes: Uint8Array,
    public at = 0,
  ) {
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  /** Moves past `length` bytes, and returns where they begin. */
  advance(length: number): number {
    if (length < 0 || length > this.left) throw damaged("a part is longer than what contains it");

    const start = this.at;
    this.at += length;
    return start;
  }

  /** Returns a view of the next bytes. */
  take(length: number): Uint8Array {
    const start = this.advance(length);
    return this.bytes.subarray(start, start + length);
  }

  byte(): number {
    return this.bytes[this.advance(1)] as number;
  }

  uint32(): number {
    return this.view.getUint32(this.advance(4), true);
  }

  /** Reads a varint of up to 32 bits. */
  count(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte();
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80 && value < 2 ** 32) return value;
    }
    throw damaged("a count has more than 32 bits");
  }

  /** Reads a signed varint of up to 64 bits. */
  zigzag(): bigint {
    let value = 0n;
    for (let i = 0; i < VARINT_BYTES_MAX; i++) {
      const byte = this.byte();
      value |= BigInt(byte & 0x7f) << BigInt(7 * i);
      if (byte < 0x80) return BigInt.asIntN(64, (value >> 1n) ^ -(value & 1n));
    }
    throw damaged("a number has more than 64 bits");
  }

  /** Moves past a varint of up to 64 bits. */
  skipVarint(): void {
    for (let i = 0; i < VARINT_BYTES_MAX; i++) if (this.byte() < 0x80) return;
    throw damaged("a number has more than 64 bits");
  }
}
