/**
 * Relays: if the route between two nodes is down and a third node reaches both, that node forwards their bytes (ADR
 * 0068). The two run their own handshake through the tunnel and encrypt end to end.
 */
import type { Clock } from "#base/sys/clock.ts";
import type { Connection } from "#base/sys/connection.ts";
import { HandshakeWire } from "./proof.ts";

/** A tunnel begins with the name of its destination, padded with zeros: a host name and a port fit. */
const NAME_BYTES = 272;
/** Nodes send heartbeats every second, so a tunnel without traffic for this long has lost one of its ends. */
const IDLE_MS = 30_000;

/** Connects to a host of the cluster. Null: this node has no direct connection to it. */
export type OpenHost = (name: string) => Promise<Connection | null>;

/** The first message of a tunnel. */
export function tunnelRequest(destination: string): Uint8Array {
  const request = new Uint8Array(NAME_BYTES);
  new TextEncoder().encodeInto(destination, request);
  return request;
}

/** Forwards the bytes of an authenticated node to the host that it names, and back. */
export class Tunnel {
  /** Resolves when both connections are closed. */
  readonly ended: Promise<void>;
  private readonly end = Promise.withResolvers<void>();
  private readonly ends: Connection[];
  private isClosed = false;
  private hasTraffic = false;
  private cancelTimer: () => void = () => undefined;

  constructor(
    origin: Connection,
    openHost: OpenHost,
    private readonly clock: Clock,
  ) {
    const wire = new HandshakeWire(origin);
    this.ends = [wire];
    this.closeWhenIdle();
    this.ended = this.connect(wire, openHost).then(() => this.end.promise);
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;

    this.cancelTimer();
    for (const connection of this.ends) connection.close();
    this.end.resolve();
  }

  private async connect(origin: HandshakeWire, openHost: OpenHost): Promise<void> {
    const request = await origin.read(NAME_BYTES);
    const host = request === null ? null : await openHost(new TextDecoder().decode(request).replaceAll("\0", ""));
    if (host === null || this.isClosed) {
      host?.close();
      this.close();
      return;
    }

    this.ends.push(host);
    this.forward(origin, host);
    this.forward(host, origin);
  }

  /**
   * Forwards one direction of a tunnel. A slow receiver pauses the sender, so a tunnel buffers one read in each
   * direction.
   */
  private forward(from: Connection, to: Connection): void {
    from.start({
      received: (bytes) => {
        this.hasTraffic = true;
        if (bytes.length === 0 || this.isClosed) return;
        to.write(new Uint8Array(bytes)); // `from` reuses its buffer
        if (to.isFull) from.pause();
      },
      drained: () => to.resume(),
      closed: () => this.close(),
    });
  }

  private closeWhenIdle(): void {
    this.hasTraffic = false;
    this.cancelTimer = this.clock.after(IDLE_MS, () => (this.hasTraffic ? this.closeWhenIdle() : this.close()));
  }
}
