/**
 * Percent-encodes the non-ASCII bytes of a request line before llhttp reads the line. llhttp rejects such bytes, but
 * MinIO accepts them, and some clients and proxies send them. Because the bytes are encoded first, routing, signatures,
 * the check for valid UTF-8 and the logs see the same ASCII target as for a client that encodes its URLs.
 */

const LF = 10;
const CR = 13;
const ASCII_MAX = 127;

/** The beginning of a piece of input, with its non-ASCII bytes encoded. */
export interface EncodedBytes {
  readonly bytes: Uint8Array;
  /** The number of input bytes that `bytes` replaces. */
  readonly usedBytes: number;
}

/** Follows the request line of successive requests, wherever the network cuts the bytes. */
export class RequestLineEncoder {
  private position: "before line" | "in line" | "after line" = "before line";

  /**
   * Encodes the part of `input` that belongs to the request line, without the line's final LF. Returns null if that
   * part is empty or ASCII. The caller must then pass all of `input` to llhttp unchanged.
   */
  encode(input: Uint8Array): EncodedBytes | null {
    if (this.position === "after line") return null;

    let isAscii = true;
    let end = 0;
    for (; end < input.length; end++) {
      const byte = input[end] as number;
      if (byte === LF && this.position === "in line") break;

      // Empty lines may precede the request line (RFC 9112 §2.2).
      if (byte !== LF && byte !== CR) this.position = "in line";
      if (byte > ASCII_MAX) isAscii = false;
    }

    if (!isAscii) return { bytes: percentEncoded(input.subarray(0, end)), usedBytes: end };
    if (end < input.length) this.position = "after line";
    return null;
  }

  /** Prepares for the next request. */
  reset(): void {
    this.position = "before line";
  }
}

function percentEncoded(bytes: Uint8Array): Uint8Array {
  const text = Buffer.from(bytes).toString("latin1");
  const encoded = text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);
  return Buffer.from(encoded, "latin1");
}
