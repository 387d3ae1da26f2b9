/**
 * Byte streams with back pressure: the producer waits for the consumer's promise. A chunk has any size and is valid
 * until the next call.
 */
import type { Client } from "../client-queue.ts";

export interface ByteSource {
  /** Returns the next bytes, or null at the end. Throws if the stream broke or a checksum does not match. */
  next(): Promise<Uint8Array | null>;
}

export interface ByteSink {
  /** Resolves when `bytes` may be reused by the caller. Rejects when the receiver is gone. */
  write(bytes: Uint8Array): Promise<void>;
  /** The client who receives the bytes. Memory for producing them is taken from this client's share. */
  readonly client?: Client | undefined;
}

/** A source over bytes in memory. */
export function sourceOf(bytes: Uint8Array): ByteSource {
  let left: Uint8Array | null = bytes.length > 0 ? bytes : null;
  return {
    next() {
      const out = left;
      left = null;
      return Promise.resolve(out);
    },
  };
}
