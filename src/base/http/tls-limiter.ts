/**
 * TlsLimiter bounds the TLS records decrypted in one event loop turn (ADR 0047). A one-byte record costs as much as a
 * one-kilobyte record, and Bun decrypts everything received before delivering any of it. The number of records is
 * estimated from the overhead on the wire. When a turn exceeds the limit, all connections from that address stop
 * reading, and are resumed a few per turn.
 */

/** About 10,000 records. */
const TURN_OVERHEAD_BYTES_MAX = 256 * 1024;
const RELEASED_MAX = 16;

export interface Throttleable {
  setThrottled(isOn: boolean): void;
}

export class TlsLimiter {
  /** Address → its connections that read. */
  private readonly reading = new Map<string, Set<Throttleable>>();
  /** Stopped connection → its address, in the order in which they resume. */
  private readonly stopped = new Map<Throttleable, string>();
  private overheadBytes = 0;
  private isArmed = false;

  /** Records that a connection from this address received `overheadBytes` of TLS framing. */
  charge(network: string, overheadBytes: number): void {
    this.overheadBytes += overheadBytes;
    this.arm();
    if (this.overheadBytes > TURN_OVERHEAD_BYTES_MAX) this.stop(network);
  }

  remove(socket: Throttleable, network: string): void {
    this.stopped.delete(socket);
    const siblings = this.reading.get(network);
    if (siblings?.delete(socket) === true && siblings.size === 0) this.reading.delete(network);
  }

  add(socket: Throttleable, network: string): void {
    this.reading.set(network, (this.reading.get(network) ?? new Set<Throttleable>()).add(socket));
  }

  private stop(network: string): void {
    for (const socket of this.reading.get(network) ?? []) {
      socket.setThrottled(true);
      this.stopped.set(socket, network);
    }
    this.reading.delete(network);
  }

  private arm(): void {
    if (!this.isArmed) setImmediate(this.turnOver);
    this.isArmed = true;
  }

  private readonly turnOver = (): void => {
    this.isArmed = false;
    this.overheadBytes = 0;

    for (const [socket, network] of this.stopped.entries().take(RELEASED_MAX)) {
      this.stopped.delete(socket);
      this.add(socket, network);
      socket.setThrottled(false);
    }
    if (this.stopped.size > 0) this.arm();
  };
}
