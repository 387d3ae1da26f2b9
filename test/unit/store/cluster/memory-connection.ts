/**
 * Both ends of a connection in memory. Written bytes arrive some turns later, cut into other pieces. The memory of a
 * received piece is reused after the receiver returns.
 */
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";

export interface PairOptions {
  /** The length of the next piece, given this many waiting bytes. */
  readonly cut: (waiting: number) => number;
  /** The number of unsent bytes at which the send buffer is full. */
  readonly fullBytes: number;
}

const ROOMY: PairOptions = { cut: (waiting) => waiting, fullBytes: 1024 * 1024 };

export class MemoryConnection implements Connection {
  private other: MemoryConnection | null = null;
  private end: ConnectionEnd | null = null;
  private waiting: Uint8Array[] = [];
  private isPaused = false;
  private isPlanned = false;
  private isFrozen = false;
  isClosed = false;
  /** How often something was written. */
  writes = 0;
  unsentBytes = 0;

  private constructor(private readonly options: PairOptions) {}

  static pair(options: Partial<PairOptions> = {}): readonly [MemoryConnection, MemoryConnection] {
    const [a, b] = [new MemoryConnection({ ...ROOMY, ...options }), new MemoryConnection({ ...ROOMY, ...options })];
    a.other = b;
    b.other = a;
    return [a, b];
  }

  get isFull(): boolean {
    return this.unsentBytes >= this.options.fullBytes;
  }
  start(end: ConnectionEnd): void {
    this.end = end;
    this.other?.plan();
  }
  write(bytes: Uint8Array): void {
    if (this.isClosed) return;
    this.writes++;
    this.waiting.push(bytes);
    this.unsentBytes += bytes.length;
    this.plan();
  }
  pause(): void {
    this.isPaused = true;
  }
  resume(): void {
    this.isPaused = false;
    this.other?.plan();
  }
  /** Silently drops everything in both directions. */
  freeze(): void {
    for (const side of [this, this.other])
      if (side !== null) {
        side.isPaused = true;
        side.isFrozen = true;
      }
  }
  close(): void {
    for (const side of [this, this.other]) {
      if (side === null || side.isClosed) continue;
      side.isClosed = true;
      side.waiting = [];
      side.unsentBytes = 0;
      if (!this.isFrozen || side === this) queueMicrotask(() => side.end?.closed());
    }
  }

  private plan(): void {
    if (this.isPlanned) return;
    this.isPlanned = true;
    setImmediate(() => {
      this.isPlanned = false;
      this.pass();
    });
  }
  private pass(): void {
    const to = this.other;
    while (this.waiting.length > 0 && to?.end != null && !to.isPaused && !to.isClosed) {
      const next = this.waiting[0] as Uint8Array;
      const cut = Math.max(1, this.options.cut(next.length));
      const piece = Buffer.from(Uint8Array.prototype.slice.call(next, 0, cut)); // a Buffer, as from a socket
      if (piece.length < next.length) this.waiting[0] = next.subarray(piece.length);
      else this.waiting.shift();
      this.unsentBytes -= piece.length;
      to.end.received(piece);
      piece.fill(0xee);
    }
    if (this.waiting.length === 0 && !this.isClosed) this.end?.drained();
  }
}
