/** Socket: a TCP connection, with or without TLS, and what accepts it. Sizes are in bytes. */
import { noop } from "#base/core/noop.ts";

export interface Socket {
  /** Gets the events of the socket. It is replaced when the connection changes to another protocol. */
  events: SocketEvents;
  /** "" if the peer disconnected before its address was read. */
  readonly remoteAddress: string;
  /** Null without TLS. */
  readonly tls: TlsSession | null;
  /** The descriptor to which the same bytes could be written directly. Null with TLS, and once it is closed. */
  readonly descriptor: number | null;
  /** The descriptor for options of the socket, also with TLS. Null once it is closed. */
  readonly rawDescriptor: number | null;
  /** Queues all of the bytes, in order. They must not change until `unsentBytes` is 0. */
  write(bytes: Uint8Array): void;
  /** Bytes that were written and that the kernel has not taken yet. `drained` follows if there are any. */
  readonly unsentBytes: number;
  /** Stops receiving. The other side has to wait when the kernel's buffers are full. */
  pause(): void;
  resume(): void;
  /** Half-closes the connection. Receiving continues. `unsentBytes` must be 0. */
  shutdown(): void;
  /** Closes both directions and drops unsent bytes. */
  close(): void;
}

export interface SocketEvents {
  /** Called when bytes have arrived. The receiver may keep and change the bytes. */
  received(bytes: Uint8Array): void;
  /** Called when `unsentBytes` has become 0. */
  drained(): void;
  /** Called once, whichever side closed the socket, and never from within `close`. */
  closed(): void;
}

export interface TlsSession {
  /** The protocol version, such as "1.3". */
  readonly version: string;
  /** Returns the client's certificate, or null if the client has none or was not asked for one. */
  clientCertificate(): ClientCertificate | null;
  /** A secret that only the two ends of this session know (RFC 5705). */
  keyingMaterial(bytes: number, label: string): Uint8Array;
}

export interface ClientCertificate {
  readonly commonName: string;
  readonly expiresMs: number;
  /** Whether a trusted CA issued it for client authentication. */
  readonly isTrusted: boolean;
}

/** Turns the connections that arrive on a listening socket into Sockets. */
export interface Acceptor {
  /** How many connections are accepted in one turn of the event loop. They take a few milliseconds. */
  readonly acceptedMax: number;
  /** Takes ownership of the descriptor. Returns a function that closes it, leaving accepted connections open. */
  acceptFrom(descriptor: number): () => void;
  certificatesRenewed?(): void;
  /** Closes the connections that are not ready yet. */
  close?(): void;
}

export interface AcceptorEvents {
  /** Called when a connection was taken from the kernel's queue. */
  accepted(): void;
  /** Called when a connection can be used. */
  ready(socket: Socket): void;
}

/** The system calls that Bun does not offer. The codec has them. */
export interface SocketCalls {
  /** Returns a second descriptor of the same socket, or a negative errno. */
  duplicate(descriptor: number): number;
  /** Sets how many connections may wait to be accepted. The kernel may allow fewer. */
  setBacklog(descriptor: number, connections: number): void;
  /** Limits the unsent bytes that the kernel buffers (TCP_NOTSENT_LOWAT). 0 restores the default of a few MiB. */
  limitUnsent(descriptor: number, bytes: number): void;
  /** Returns the bytes that the kernel has taken and the other side has not acknowledged, or 0 on an error. */
  unacknowledgedBytes(descriptor: number): number;
}

/** No-op event handlers for a socket that has no owner yet. */
export const NO_EVENTS: SocketEvents = { received: noop, drained: noop, closed: noop };

/** Received bytes up to this size are left to the garbage collector, which costs less than freeing them. */
const SMALL_BYTES = 16 * 1024;

/**
 * Frees received bytes at once if they fill their buffer. Otherwise all received bytes go to new pages until the next
 * garbage collection. For large uploads that costs a quarter of the JavaScript thread's time.
 */
export function freeReceived(bytes: Uint8Array): void {
  if (bytes.length <= SMALL_BYTES) return;
  const { buffer } = bytes;
  if (buffer instanceof ArrayBuffer && buffer.byteLength === bytes.length) buffer.transfer(0);
}
