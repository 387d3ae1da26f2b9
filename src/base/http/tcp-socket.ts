/** TcpSocket: a Socket without TLS, on Bun's own sockets. They buffer nothing, so unsent bytes are not copied. */
import type { Socket as BunSocket, SocketHandler, TCPSocketListenOptions } from "bun";
import { type Acceptor, type AcceptorEvents, NO_EVENTS, type Socket } from "./socket.ts";

class TcpSocket implements Socket {
  events = NO_EVENTS;
  readonly remoteAddress: string;
  readonly tls = null;
  unsentBytes = 0;
  private unsent: Uint8Array[] = [];
  private isClosed = false;

  constructor(private readonly socket: BunSocket<TcpSocket>) {
    this.remoteAddress = socket.remoteAddress ?? "";
  }

  get descriptor(): number | null {
    const { fd = -1 } = this.socket as { readonly fd?: number };
    return this.isClosed || fd < 0 ? null : fd;
  }

  get rawDescriptor(): number | null {
    return this.descriptor;
  }

  write(bytes: Uint8Array): void {
    if (this.isClosed) return;
    const rest = this.unsentBytes === 0 ? this.offer(bytes) : bytes;
    if (rest === null) return;

    this.unsent.push(rest);
    this.unsentBytes += rest.length;
  }

  /** Returns what the kernel did not take, or null if nothing is left to send. */
  private offer(bytes: Uint8Array): Uint8Array | null {
    const taken = this.socket.write(bytes);
    if (taken < 0) this.close();
    return taken === bytes.length || this.isClosed ? null : bytes.subarray(taken);
  }

  writable(): void {
    if (this.unsentBytes === 0) return;

    const { unsent } = this;
    this.unsent = [];
    this.unsentBytes = 0;
    for (const bytes of unsent) this.write(bytes);
    if (this.unsentBytes === 0 && !this.isClosed) this.events.drained();
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  shutdown(): void {
    if (!this.isClosed) this.socket.shutdown();
  }

  close(): void {
    if (this.isClosed) return;

    this.isClosed = true;
    this.unsent = [];
    this.unsentBytes = 0;
    this.socket.close();
    queueMicrotask(() => this.events.closed());
  }
}

const HANDLER: SocketHandler<TcpSocket, "uint8array"> = {
  binaryType: "uint8array",
  data: ({ data }, bytes) => data.events.received(bytes),
  drain: ({ data }) => data.writable(),
  end: ({ data }) => data.close(),
  close: ({ data }) => data.close(),
  error({ data }, error) {
    data.close();
    if ("syscall" in error) return;

    // Bun also passes on what a handler threw. That is a bug, and a bug ends the process.
    queueMicrotask(() => {
      throw error;
    });
  },
};

/** Connects to a server. Rejects if it cannot be reached. The caller sets `events` before the next turn. */
export async function dialTcp(hostname: string, port: number): Promise<Socket> {
  const open = (socket: BunSocket<TcpSocket>): void => {
    socket.data = new TcpSocket(socket);
  };
  // Bun's types know no other `binaryType` here than the default.
  const socket = { ...HANDLER, open } as SocketHandler<TcpSocket>;
  const connected = await Bun.connect({ hostname, port, socket });
  return connected.data;
}

export function tcpAcceptor(events: AcceptorEvents): Acceptor {
  const open = (socket: BunSocket<TcpSocket>): void => {
    socket.data = new TcpSocket(socket);
    // A socket without an address was reset while it waited in the kernel's queue.
    if (socket.data.remoteAddress === "") socket.data.close();
    else events.ready(socket.data);
    events.accepted();
  };

  return {
    acceptedMax: 256,
    acceptFrom(fd) {
      // Bun's types lack `fd`. Its node:net listens on descriptors in this way.
      const listener = Bun.listen({ fd, socket: { ...HANDLER, open } } as unknown as TCPSocketListenOptions);
      return () => listener.stop();
    },
  };
}
