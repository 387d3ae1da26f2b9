/**
 * PortListener accepts the connections of a port, a bounded number in each turn of the event loop (ADR 0047).
 *
 * Bun accepts until no connection is waiting, which under a flood is never. Only closing its descriptor stops it.
 * So the listener duplicates the descriptor, closes Bun's, and gives Bun the duplicate in the next turn. The socket
 * stays open all the time, and new connections wait in the kernel's queue.
 */
import { closeSync } from "node:fs";
import { isIP } from "node:net";
import type { ConnectionShares } from "#base/core/connection-shares.ts";
import { messageOf } from "#base/core/message-of.ts";
import { HttpError } from "./error.ts";
import type { Acceptor, Socket, SocketCalls } from "./socket.ts";
import { tcpAcceptor } from "./tcp-socket.ts";
import type { CertificateFolder } from "./tls.ts";
import { handshakeShares, TlsAcceptor } from "./tls-acceptor.ts";

/** Length of the kernel's accept queue. Clients beyond it retry after a second. */
const BACKLOG = 4_096;

export interface PortListenerOptions {
  /** Address to listen on. "" means all interfaces, IPv4 and IPv6. */
  readonly host: string;
  readonly port: number;
  /** A socket that listens on `port` already. The listener closes it. Default: it binds one. */
  readonly descriptor?: number | undefined;
  readonly tls: CertificateFolder | null;
  /** Whether to request client certificates, which are verified against the CAs of `tls`. Default: no. */
  readonly requestsCertificates?: boolean | undefined;
  /** Limit for open connections. See ConnectionShares for what happens beyond it. */
  readonly connectionsMax: number;
  /** Limits the TLS handshakes of several ports together. Default: this port has its own limit. */
  readonly handshakes?: ConnectionShares;
  readonly calls: SocketCalls;
  /** Connections that begin with this byte need no TLS handshake: their protocol has its own. Default: all do. */
  readonly upgrade?: { readonly firstByte: number } | undefined;
}

export class PortListener {
  private readonly acceptor: Acceptor;
  /** Makes Bun close the descriptor. Null while Bun does not have it. */
  private stopAccepting: (() => void) | null = null;
  private acceptedInTurn = 0;
  private isClosed = false;

  private constructor(
    readonly port: number,
    private descriptor: number,
    private readonly options: PortListenerOptions,
    ready: (socket: Socket) => void,
  ) {
    const { tls, requestsCertificates = false, connectionsMax, upgrade } = options;
    const events = { ready, accepted: () => this.accepted() };
    const handshakes = options.handshakes ?? handshakeShares(connectionsMax);
    const rules = { requestsCertificates, handshakes, plainFirstByte: upgrade?.firstByte };

    this.acceptor = tls === null ? tcpAcceptor(events) : new TlsAcceptor(tls, rules, events);
    this.accept();
  }

  /**
   * Starts to accept connections. `ready` gets each connection, after its TLS handshake if there is one. Throws
   * HttpError CannotListen if the port cannot be opened.
   */
  static open(options: PortListenerOptions, ready: (socket: Socket) => void): PortListener {
    const { port, descriptor } =
      options.descriptor === undefined ? listeningSocket(options, options.calls) : (options as ListeningSocket);
    return new PortListener(port, descriptor, options, ready);
  }

  certificatesRenewed(): void {
    this.acceptor.certificatesRenewed?.();
  }

  /** Stops accepting connections. Those that were ready stay open. */
  close(): void {
    if (this.isClosed) return;

    this.isClosed = true;
    if (this.stopAccepting === null) closeSync(this.descriptor);
    else this.stopAccepting();
    this.acceptor.close?.();
  }

  private accept(): void {
    this.stopAccepting = this.acceptor.acceptFrom(this.descriptor);
    this.options.calls.setBacklog(this.descriptor, BACKLOG);
  }

  private accepted(): void {
    if (this.acceptedInTurn === 0) setImmediate(this.turnOver);
    this.acceptedInTurn++;
    if (this.acceptedInTurn < this.acceptor.acceptedMax || this.stopAccepting === null || this.isClosed) return;

    const duplicate = this.options.calls.duplicate(this.descriptor);
    if (duplicate < 0) return; // without a free descriptor Bun cannot accept either

    this.stopAccepting();
    this.stopAccepting = null;
    this.descriptor = duplicate;
  }

  private readonly turnOver = (): void => {
    this.acceptedInTurn = 0;
    if (this.stopAccepting === null && !this.isClosed) this.accept();
  };
}

interface Bound {
  readonly port: number;
  readonly fd: number;
  stop(): void;
}

export interface ListeningSocket {
  readonly port: number;
  readonly descriptor: number;
}

/**
 * Returns a socket that listens but does not accept yet. The kernel spreads connections over all sockets of a port that
 * are `isShared` (SO_REUSEPORT). Throws HttpError CannotListen.
 */
export function listeningSocket(
  { host, port }: Pick<PortListenerOptions, "host" | "port">,
  calls: SocketCalls,
  isShared = false,
): ListeningSocket {
  try {
    const bound = host === "" ? bindAll(port, isShared) : bind(host, port, isShared);
    const socket = { port: bound.port, descriptor: calls.duplicate(bound.fd) };
    bound.stop();
    return socket;
  } catch (error) {
    throw cannotListen(host, port, error);
  }
}

export function closeSocket({ descriptor }: ListeningSocket): void {
  closeSync(descriptor);
}

function bind(hostname: string, port: number, isShared: boolean): Bound {
  const sharing = isShared ? { reusePort: true } : { exclusive: true };
  return Bun.listen({ hostname, port, ...sharing, socket: { data: () => undefined } }) as unknown as Bound;
}

function bindAll(port: number, isShared: boolean): Bound {
  try {
    return bind("::", port, isShared);
  } catch (error) {
    if (["EADDRINUSE", "EACCES"].includes(codeOf(error))) throw error;
    return bind("0.0.0.0", port, isShared); // the machine has no IPv6
  }
}

const codeOf = (error: unknown): string => (error as { readonly code?: string }).code ?? "";

const LISTEN_ERRORS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use (EADDRINUSE): stop the other program, or choose another port",
  EACCES: "ports below 1024 need root or CAP_NET_BIND_SERVICE (EACCES)",
  EADDRNOTAVAIL: "this machine has no such address (EADDRNOTAVAIL)",
};

function cannotListen(host: string, port: number, error: unknown): HttpError {
  const isName = host !== "" && isIP(host) === 0;
  const other = isName ? "the name cannot be resolved" : messageOf(error);
  const explanation = LISTEN_ERRORS[codeOf(error)] ?? other;
  return new HttpError("CannotListen", `cannot listen on --address ${host}:${port}: ${explanation}`, { host, port });
}
