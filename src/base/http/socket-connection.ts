/** SocketConnection: a Connection between nodes, over a Socket that does not speak HTTP. */
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { freeReceived, type Socket } from "./socket.ts";

const BINDING_BYTES = 32;
const BINDING_LABEL = "EXPORTER-sherd-peer";

export class SocketConnection implements Connection {
  private end: ConnectionEnd | null = null;
  private isClosed = false;

  /**
   * Wraps a socket and pauses it. `early` holds the bytes that were received before. `ended` is called at the close.
   */
  constructor(
    private readonly socket: Socket,
    private readonly early: Uint8Array[],
    ended?: () => void,
  ) {
    socket.pause();
    socket.events = {
      received: (bytes) => {
        if (this.end === null) {
          early.push(bytes);
          return;
        }

        this.end.received(bytes);
        freeReceived(bytes);
      },
      drained: () => this.end?.drained(),
      closed: () => {
        this.isClosed = true;
        ended?.();
        this.end?.closed();
      },
    };
  }

  get remoteAddress(): string {
    return this.socket.remoteAddress;
  }

  /**
   * The file descriptor, for handing the socket over to the codec. Null with TLS, while bytes are unsent, and once it
   * is closed.
   */
  get descriptor(): number | null {
    const { tls, unsentBytes, rawDescriptor } = this.socket;
    return tls === null && unsentBytes === 0 ? rawDescriptor : null;
  }

  /** A secret shared by the two ends of a TLS connection, for channel binding. Empty without TLS. */
  get binding(): Uint8Array {
    return this.socket.tls?.keyingMaterial(BINDING_BYTES, BINDING_LABEL) ?? new Uint8Array(0);
  }

  start(end: ConnectionEnd): void {
    queueMicrotask(() => {
      if (this.isClosed) {
        end.closed();
        return;
      }

      this.end = end;
      this.socket.resume();
      for (const bytes of this.early.splice(0)) if (bytes.length > 0) end.received(bytes);
    });
  }

  get unsentBytes(): number {
    return this.socket.unsentBytes;
  }

  get isFull(): boolean {
    return this.socket.unsentBytes > 0;
  }

  write(bytes: Uint8Array): void {
    this.socket.write(bytes);
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  close(): void {
    this.socket.close();
  }
}
