/** NativeStruct: memory that C reads as a struct whose first fields are of type uint64_t. */
import { assert } from "#base/core/assert.ts";

/** The runtime never moves a buffer of this size. */
const PINNED_BYTES = 1024;

export class NativeStruct {
  /** Zeros at first. */
  readonly bytes: Buffer;
  private readonly fields: BigUint64Array;

  constructor(sizeBytes: number) {
    const buffer = new ArrayBuffer(Math.max(PINNED_BYTES, Math.ceil(sizeBytes / 8) * 8));
    this.bytes = Buffer.from(buffer);
    this.fields = new BigUint64Array(buffer);
  }

  /** Reads a field as a number. `field` counts in units of 8 bytes. */
  get(field: number): number {
    return Number(this.fields[field]);
  }

  set(field: number, value: number): void {
    assert(value >= 0 && field < this.fields.length, "a field is within its struct, and unsigned");
    this.fields[field] = BigInt(value);
  }
}
