/**
 * Framing finds a request's body in the bytes of its connection: by its Content-Length, or by the chunked transfer
 * coding (RFC 9112 §7.1). Sizes are in bytes.
 */

export interface Framing {
  /**
   * Decodes the beginning of `bytes` in place, in a bounded number of steps. Returns the data, which may be empty, or
   * null if the bytes are malformed.
   */
  decode(bytes: Uint8Array): Uint8Array | null;
  /** How many bytes the last `decode` has used. */
  readonly usedBytes: number;
  readonly isComplete: boolean;
}

export class LengthFraming implements Framing {
  usedBytes = 0;

  constructor(private leftBytes: number) {}

  get isComplete(): boolean {
    return this.leftBytes === 0;
  }

  decode(bytes: Uint8Array): Uint8Array {
    this.usedBytes = Math.min(bytes.length, this.leftBytes);
    this.leftBytes -= this.usedBytes;
    return this.usedBytes === bytes.length ? bytes : bytes.subarray(0, this.usedBytes);
  }

  /** Counts bytes of the body that were read without `decode`. */
  skip(bytes: number): void {
    this.leftBytes -= bytes;
  }
}

const TAB = 9;
const LF = 10;
const CR = 13;
const BLANK = 32;
const DELETE = 127;

/** Framing bytes that one `decode` call examines. */
const FRAME_BYTES_AT_ONCE = 1024;
/** Limit for the line before a chunk, and for all trailers together. */
const LINES_BYTES_MAX = 16 * 1024;
/** Smaller chunks are compacted, so that the reader gets few pieces. Larger ones stay in place. */
const MOVED_BYTES_MAX = 8 * 1024;
const SIZE_LINE = /^[0-9a-fA-F]{1,16}(?:;|$)/;
const TRAILER_LINE = /^(?!content-length:|transfer-encoding:)[\w!#$%&'*+.^`|~-]+:/i;

/** Lines end with CR LF and with nothing else. Extensions and trailers are skipped. */
export class ChunkedFraming implements Framing {
  usedBytes = 0;
  private expected: "size" | "end of chunk" | "trailer" | "nothing" = "size";
  /** Data of the current chunk that are still to come. */
  private leftBytes = 0;
  private line = "";
  private linesBytes = 0;
  private isBehindCr = false;

  get isComplete(): boolean {
    return this.expected === "nothing";
  }

  decode(bytes: Uint8Array): Uint8Array | null {
    let at = 0;
    let start = 0;
    let length = 0;

    while (at < bytes.length && at - length < FRAME_BYTES_AT_ONCE && !this.isComplete) {
      const count = Math.min(this.leftBytes, bytes.length - at);
      if (count === 0) {
        if (!this.takeByte(bytes[at] as number)) return null;
        at++;
        continue;
      }

      if (length === 0) start = at;
      else if (count <= MOVED_BYTES_MAX) bytes.copyWithin(start + length, at, at + count);
      else break;
      at += count;
      length += count;
      this.leftBytes -= count;
    }

    this.usedBytes = at;
    return bytes.subarray(start, start + length);
  }

  /** Returns whether the byte is allowed at this position of a line. */
  private takeByte(byte: number): boolean {
    if (this.isBehindCr) {
      this.isBehindCr = false;
      return byte === LF && this.takeLine();
    }

    if (byte === CR) this.isBehindCr = true;
    else if ((byte < BLANK && byte !== TAB) || byte === DELETE || this.expected === "end of chunk") return false;
    else this.line += String.fromCharCode(byte);

    this.linesBytes++;
    return this.linesBytes <= LINES_BYTES_MAX;
  }

  private takeLine(): boolean {
    const { line } = this;
    this.line = "";

    if (this.expected === "trailer") {
      if (line === "") this.expected = "nothing";
      return line === "" || TRAILER_LINE.test(line);
    }

    this.linesBytes = 0;
    if (this.expected === "end of chunk") {
      this.expected = "size";
      return true;
    }

    this.leftBytes = Number.parseInt(line, 16);
    this.expected = this.leftBytes === 0 ? "trailer" : "end of chunk";
    return SIZE_LINE.test(line) && Number.isSafeInteger(this.leftBytes);
  }
}
