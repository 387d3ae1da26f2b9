/** Socket: a TCP connection, with or without TLS, and what accepts it. Sizes are in bytes. */

export interface Socket {
  /** Gets the events of the socket. It is replaced when the connection changes to another protocol. */
  events: SocketEvents;
  /** "" if the other side left before it was known. */
  readonly remoteAddress: string;
  /** Null without TLS. */
  readonly tls: TlsSession | null;
  /** The descriptor to which the same bytes could be written directly. Null with TLS, and once it is closed. */
  readonly descriptor: number | null;
  /** The descriptor for options of the socket, also with TLS. Null once it is closed. */
  readonly rawDescriptor: number | null;
  /** Takes all of the bytes, in order. They must not change until `unsentBytes` is 0. */
  write(bytes: Uint8Array): void;
  /** Bytes that were written and that the kernel has not taken yet. `drained` follows if there are any. */
  readonly unsentBytes: number;
  /** Stops receiving. The other side has to wait when the kernel's buffers are full. */
  pause(): void;
  resume(): void;
  /** Tells the other side that nothing more is sent. Receiving goes on. `unsentBytes` must be 0. */
  shutdown(): void;
  /** Closes both directions and drops unsent bytes. */
  close(): void;
}

export interface SocketEvents {
  /** The receiver may keep and change the bytes. */
  received(bytes: Uint8Array): void;
  /** `unsentBytes` has become 0. */
  drained(): void;
  /** Called once, whoever closed the socket, and never from within `close`. */
  closed(): void;
}

export interface TlsSession {
  /** Null if the client has none, or was not asked for one. */
  clientCertificate(): ClientCertificate | null;
  /** A secret that only the two ends of this session know (RFC 5705). */
  keyingMaterial(bytes: number, label: string): Uint8Array;
}

export interface ClientCertificate {
  readonly commonName: string;
  readonly expiresMs: number;
  /** Whether a trusted authority issued it for client authentication. */
  readonly isTrusted: boolean;
}

/** Makes Sockets of the connections that come to a listening socket. */
export interface Acceptor {
  /** How many connections are accepted in one turn of the event loop. They take a few milliseconds. */
  readonly acceptedMax: number;
  /** Takes over the descriptor. Returns what closes it, which leaves accepted connections open. */
  acceptFrom(descriptor: number): () => void;
  certificatesRenewed?(): void;
  /** Closes the connections that are not ready yet. */
  close?(): void;
}

export interface AcceptorEvents {
  /** A connection was taken from the kernel's queue. */
  accepted(): void;
  /** A connection can be used. */
  ready(socket: Socket): void;
}

/** The system calls that Bun does not offer. The codec has them. */
export interface SocketCalls {
  /** Returns a second descriptor of the same socket, or a negative errno. */
  duplicate(descriptor: number): number;
  /** Sets how many connections may wait to be accepted. The kernel may allow fewer. */
  setBacklog(descriptor: number, connections: number): void;
  /** Sets how many bytes the kernel takes that it cannot send yet. 0 is its default of some MiB. */
  limitUnsent(descriptor: number, bytes: number): void;
}

/** The events of a socket that has no user yet. */
export const UNHEARD: SocketEvents = { received: ignored, drained: ignored, closed: ignored };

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

function ignored(): void {
  /* deliberately nothing */
}
