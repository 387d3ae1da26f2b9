/**
 * Connection is a bidirectional byte stream between two nodes. The transport (a socket, memory or a simulated network)
 * is hidden from its users.
 */
export interface Connection {
  /** Starts delivering events to `end`. Nothing is received before this call. */
  start(end: ConnectionEnd): void;
  /** Queues all of the bytes, in order. They must not change until `unsentBytes` is 0. */
  write(bytes: Uint8Array): void;
  /** Like `write` for each piece, in as few system calls as possible. Absent: that would save nothing. */
  writeAll?(pieces: readonly Uint8Array[]): void;
  /** Bytes that were written but not sent yet. The connection still references the caller's buffers. */
  readonly unsentBytes: number;
  /** Whether the caller should stop writing until `drained`. */
  readonly isFull: boolean;
  /** Stops receiving, which applies back pressure to the other side. */
  pause(): void;
  resume(): void;
  /** Closes both directions immediately. Buffers passed to `write` are no longer referenced. */
  close(): void;
}

export interface ConnectionEnd {
  /** Called when bytes have arrived. The bytes are valid only until this returns. */
  received(bytes: Uint8Array): void;
  /** Called when all written bytes have been sent. */
  drained(): void;
  /** Called once, whichever side closed the connection, and never from within `start`. */
  closed(): void;
}
