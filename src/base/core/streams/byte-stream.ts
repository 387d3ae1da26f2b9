/**
 * Byte streams with back pressure: the producer waits for the consumer's promise. A chunk has any size and is valid
 * until the next call. A stream that ends in a socket can also let a thread of the codec move its bytes (ADR 0143).
 */
import type { Client } from "../client-queue.ts";

export interface ByteSource {
  /** Returns the next bytes, or null at the end. Throws if the stream broke or a checksum does not match. */
  next(): Promise<Uint8Array | null>;
  /**
   * Lets a thread store the next bytes at `from` and beyond. Resolves to how many they were, and throws like `next`.
   * After null or 0 the caller uses `next` once.
   */
  receive?(into: Scatter, from: number, chunks?: ChunkDecoding): Promise<number> | null;
}

/** Memory for `totalBytes`, in at most 16 pieces of `pieceBytes` that start `stride` bytes apart. */
export interface Scatter {
  readonly memory: Uint8Array;
  readonly totalBytes: number;
  readonly pieceBytes: number;
  readonly stride: number;
}

/** Has the thread decode aws-chunked on the way (`codec/chunk-state.ts`). */
export interface ChunkDecoding {
  readonly memory: Uint8Array;
  /** How many bytes the thread may take from the socket. It counts them down. */
  rawBytesLeft: number;
  /**
   * Prepares the decoding for a native thread, and must be awaited before that thread starts. Throws if an earlier
   * chunk has a wrong signature.
   */
  prepare(): Promise<void>;
}

export interface ByteSink {
  /** Resolves when `bytes` may be reused by the caller. Rejects when the receiver is gone. */
  write(bytes: Uint8Array): Promise<void>;
  /** The client who receives the bytes. Memory for producing them is taken from this client's share. */
  readonly client?: Client | undefined;
  /** Lets a thread send the next bytes. Null: they must go through `write`. */
  lend?(): SocketLoan | null;
}

/** A client's socket, for a short while. Nothing is written to the sink until the loan has ended. */
export interface SocketLoan {
  readonly descriptor: number;
  /** Must be sent before the body. It may be empty. */
  readonly head: Uint8Array;
  /** The loan is to end after about this many bytes, or after waiting this long for the client. */
  readonly bytesMax: number;
  readonly waitMs: number;
  /** Ends the loan and reports what was sent. Call it once, when no thread will touch the descriptor again. */
  end(sent: SentOnLoan): void;
}

export interface SentOnLoan {
  readonly headBytes: number;
  readonly bodyBytes: number;
  /** From the start of the loan to the first byte. */
  readonly firstByteMs: number;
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
