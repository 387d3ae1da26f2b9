/**
 * TlsBrake bounds the TLS records that one turn of the event loop decrypts (ADR 0047). A record of one byte costs as
 * much as one of a kilobyte, and Bun decrypts all that has come before anybody sees a byte. The overhead on the wire
 * tells how many records there were. When a turn has had too many, all connections of that address stop reading, and go
 * on a few in each turn.
 */

/** About 10,000 records. */
const TURN_OVERHEAD_BYTES_MAX = 256 * 1024;
const RELEASED_MAX = 16;

export interface Braked {
  brake(isOn: boolean): void;
}

export class TlsBrake {
  /** Address → its connections that read. */
  private readonly reading = new Map<string, Set<Braked>>();
  /** Connection that was stopped → its address. The first one goes on first. */
  private readonly stopped = new Map<Braked, string>();
  private overheadBytes = 0;
  private isArmed = false;

  /** Notes that a connection of the address has received so many bytes beside its data. */
  charge(network: string, overheadBytes: number): void {
    this.overheadBytes += overheadBytes;
    this.arm();
    if (this.overheadBytes > TURN_OVERHEAD_BYTES_MAX) this.stop(network);
  }

  remove(socket: Braked, network: string): void {
    this.stopped.delete(socket);
    const siblings = this.reading.get(network);
    if (siblings?.delete(socket) === true && siblings.size === 0) this.reading.delete(network);
  }

  add(socket: Braked, network: string): void {
    this.reading.set(network, (this.reading.get(network) ?? new Set<Braked>()).add(socket));
  }

  private stop(network: string): void {
    for (const socket of this.reading.get(network) ?? []) {
      socket.brake(true);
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
      socket.brake(false);
    }
    if (this.stopped.size > 0) this.arm();
  };
}
