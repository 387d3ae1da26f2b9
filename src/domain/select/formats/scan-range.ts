/**
 * ScanRange selects the records that begin between two byte offsets, both included. Reading starts at `readFrom`. Bytes
 * before the first complete record are dropped, and the last record is read to its end.
 */
export class ScanRange {
  /** Where reading starts. A delimiter that ends at `first` must be read, too. */
  readonly readFrom: number;
  /** Whether the range begins after the object's first record. */
  readonly skipsFirst: boolean;
  finished = false;
  private position: number;
  private started: boolean;
  private passed = false;
  private kept: Uint8Array = new Uint8Array(0);

  constructor(
    first: number,
    private readonly last: number,
    private readonly delimiter: Uint8Array,
  ) {
    this.readFrom = Math.max(0, first - delimiter.length);
    this.skipsFirst = first > 0;
    this.position = this.readFrom;
    this.started = !this.skipsFirst;
  }

  /**
   * Returns the part of the next bytes that is in the range. It is a view, or a copy if a delimiter might be split
   * between pieces.
   */
  take(bytes: Uint8Array): Uint8Array {
    let from = this.position - this.kept.length;
    let input = this.kept.length === 0 ? bytes : Buffer.concat([this.kept, bytes]);
    this.position += bytes.length;
    this.kept = new Uint8Array(0);

    if (!this.started) {
      const at = Buffer.from(input.buffer, input.byteOffset, input.length).indexOf(this.delimiter);
      if (at < 0) return this.keep(input, input.length - this.delimiter.length + 1);
      this.started = true;
      from += at + this.delimiter.length;
      input = input.subarray(at + this.delimiter.length);
    }

    // `from` can only be compared before the first record. Later it is inside a record that began in the range.
    if (from > this.last && !this.passed) this.finished = true;
    return this.finished ? input.subarray(0, 0) : this.upToEnd(input, from);
  }

  private upToEnd(input: Uint8Array, from: number): Uint8Array {
    this.passed = true;

    // The last record ends with the first delimiter whose end is after `last`.
    const search = Math.max(0, this.last + 1 - this.delimiter.length - from);
    if (search >= input.length) return input;

    const at = Buffer.from(input.buffer, input.byteOffset, input.length).indexOf(this.delimiter, search);
    if (at >= 0) {
      this.finished = true;
      return input.subarray(0, at + this.delimiter.length);
    }

    const cut = Math.max(search, input.length - this.delimiter.length + 1);
    const out = input.subarray(0, Math.min(cut, input.length));
    this.keep(input, cut);
    return out;
  }

  private keep(input: Uint8Array, from: number): Uint8Array {
    this.kept = new Uint8Array(input.subarray(Math.max(0, from)));
    return input.subarray(0, 0);
  }

  /** Returns bytes that were held back because they could have begun a delimiter. Call after the last byte. */
  rest(): Uint8Array {
    return this.started && !this.finished ? this.kept : new Uint8Array(0);
  }
}
