/** ByteReader reads exact numbers of bytes from a ByteSource, for formats with length prefixes. */

import { FormatError } from "../format-error.ts";
import type { ByteSource } from "./byte-stream.ts";

export class ByteReader {
  private piece: Uint8Array = new Uint8Array(0);
  private at = 0;

  constructor(private readonly source: ByteSource) {}

  /** Fills `into`. Returns false if the source ended before the first byte. Throws FormatError if it ended later. */
  async fill(into: Uint8Array): Promise<boolean> {
    for (let done = 0; done < into.length; ) {
      if (this.at === this.piece.length && !(await this.more())) {
        if (done === 0) return false;
        throw new FormatError("unexpected end of data");
      }

      const take = Math.min(into.length - done, this.piece.length - this.at);
      into.set(this.piece.subarray(this.at, this.at + take), done);
      this.at += take;
      done += take;
    }
    return true;
  }

  /** Fills `into`. Throws FormatError if the source ends before that. */
  async require(into: Uint8Array): Promise<Uint8Array> {
    if (into.length > 0 && !(await this.fill(into))) throw new FormatError("unexpected end of data");
    return into;
  }

  /** Discards the next `bytes` bytes. Throws FormatError if the data end earlier. */
  async skip(bytes: number): Promise<void> {
    for (let left = bytes; left > 0; ) {
      if (this.at === this.piece.length && !(await this.more())) throw new FormatError("unexpected end of data");
      const take = Math.min(left, this.piece.length - this.at);
      this.at += take;
      left -= take;
    }
  }

  /** Returns the bytes that are available, or null at the end. The result is valid until the next call. */
  async some(): Promise<Uint8Array | null> {
    if (this.at === this.piece.length && !(await this.more())) return null;

    const rest = this.piece.subarray(this.at);
    this.at = this.piece.length;
    return rest;
  }

  private async more(): Promise<boolean> {
    for (;;) {
      const piece = await this.source.next();
      if (piece === null) return false;
      if (piece.length === 0) continue;

      this.piece = piece;
      this.at = 0;
      return true;
    }
  }
}
