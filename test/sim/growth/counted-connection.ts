/** A connection in memory that delivers after a millisecond, and counts the frames that are sent on it. */

import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { FRAME, HEAD_BYTES } from "#store/cluster/wire/frame.ts";
import type { SimulatedTime } from "../cluster/simulated-time.ts";

/** One node's part of the network. The counts are of what it has sent. */
export class Port {
  /** Pings and pongs. */
  heartbeats = 0;
  /** All other frames, and attempts to connect. */
  messages = 0;
  readonly connections = new Set<CountedConnection>();
}

export class CountedConnection implements Connection {
  readonly unsentBytes = 0;
  readonly isFull = false;
  private other: CountedConnection = this;
  private end: ConnectionEnd | null = null;
  private readonly arrived: Uint8Array[] = [];
  private isPaused = false;
  /** Of the frame that is being written. */
  private bytesLeft = 0;

  private constructor(
    private readonly time: SimulatedTime,
    private readonly port: Port,
  ) {
    port.connections.add(this);
  }

  static between(time: SimulatedTime, from: Port, to: Port): { dialled: Connection; accepted: Connection } {
    const dialled = new CountedConnection(time, from);
    const accepted = new CountedConnection(time, to);
    dialled.other = accepted;
    accepted.other = dialled;
    return { dialled, accepted };
  }

  start(end: ConnectionEnd): void {
    this.end = end;
    this.resume();
  }

  write(bytes: Uint8Array): void {
    if (!this.isOpen) return;
    this.count(bytes);

    const copy = new Uint8Array(bytes);
    this.time.after(1, () => {
      this.other.arrived.push(copy);
      this.other.deliver();
    });
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.time.after(1, () => this.deliver());
  }

  close(): void {
    if (!this.port.connections.delete(this)) return;

    queueMicrotask(() => this.end?.closed());
    this.time.after(1, () => this.other.close());
  }

  private get isOpen(): boolean {
    return this.port.connections.has(this);
  }

  private deliver(): void {
    while (this.end !== null && this.arrived.length > 0 && !this.isPaused && this.isOpen) {
      this.end.received(this.arrived.shift() as Uint8Array);
    }
  }

  /** FrameWriter never cuts a frame within its head. */
  private count(bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = this.bytesLeft;

    while (at < bytes.length) {
      const kind = view.getUint8(at + 16);
      if (kind === FRAME.ping || kind === FRAME.pong) this.port.heartbeats++;
      else this.port.messages++;
      at += HEAD_BYTES + view.getUint32(at + 4) + view.getUint32(at + 8);
    }
    this.bytesLeft = at - bytes.length;
  }
}
