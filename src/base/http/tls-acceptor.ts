/**
 * TlsAcceptor accepts connections and does their TLS handshake. Bun's node:tls asks for the certificate at each
 * handshake, and can change the default certificate (ADR 0047).
 */
import { createServer as createPlainServer, type Socket as Stream } from "node:net";
import {
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type Server,
} from "node:tls";
import { ConnectionShares, type SharedConnection } from "#base/core/connection-shares.ts";
import { networkOf } from "#base/core/formats/network-of.ts";
import { trustOptions } from "#base/sys/net/trust-store.ts";
import type { Acceptor, AcceptorEvents } from "./socket.ts";
import { StreamSocket } from "./stream-socket.ts";
import type { CertificateFolder, CertificatePair } from "./tls.ts";
import { TlsLimiter } from "./tls-limiter.ts";

const HANDSHAKE_MS = 30_000;
/** Limit on concurrent handshakes. Above it, the address with the most loses its oldest. */
const HANDSHAKES_MAX = 4_096;
const ACCEPTED_MAX = 32;
const LINGER_BYTES_MAX = 256 * 1024;

export interface TlsRules {
  readonly requestsCertificates: boolean;
  readonly handshakes: ConnectionShares;
  /** A connection that begins with this byte is passed on without TLS. */
  readonly plainFirstByte?: number | undefined;
}

/** Returns the limit on concurrent handshakes that goes with a limit on connections. */
export function handshakeShares(connectionsMax: number): ConnectionShares {
  return new ConnectionShares(Math.min(Math.ceil(connectionsMax / 4) + ACCEPTED_MAX, HANDSHAKES_MAX));
}

export class TlsAcceptor implements Acceptor {
  readonly acceptedMax = ACCEPTED_MAX;
  private readonly server: Server;
  /** Local and remote address → the handshake in progress on that connection. */
  private readonly handshakes = new Map<string, SharedConnection & { readonly wire: Stream }>();
  private contexts = new WeakMap<CertificatePair, SecureContext>();
  private readonly limiter = new TlsLimiter();
  private readonly shares: ConnectionShares;

  constructor(
    private readonly certificates: CertificateFolder,
    private readonly rules: TlsRules,
    private readonly events: AcceptorEvents,
  ) {
    const { requestsCertificates, handshakes } = rules;
    this.shares = handshakes;

    this.server = createServer({
      ...this.optionsOf(this.certificates.main),
      ALPNProtocols: ["http/1.1"],
      handshakeTimeout: HANDSHAKE_MS,
      // A certificate is requested but not required: S3 clients without one sign their requests.
      ...(requestsCertificates ? { requestCert: true, rejectUnauthorized: false } : {}),
      SNICallback: (name, found) => found(null, this.contextOf(certificates.pairFor(name))),
    });

    this.server.on("secureConnection", (stream) => this.secured(stream));
    this.server.on("tlsClientError", (_, stream) => stream.destroy()); // a failed handshake concerns the client only
  }

  acceptFrom(descriptor: number): () => void {
    const plain = createPlainServer({ pauseOnConnect: true }, (stream) => {
      this.startHandshake(stream);
      this.events.accepted();
    });
    plain.listen({ fd: descriptor });
    return () => plain.close();
  }

  /** Makes new handshakes use the directory's current certificates and CAs. */
  certificatesRenewed(): void {
    this.contexts = new WeakMap();
    this.server.setSecureContext(this.optionsOf(this.certificates.main));
  }

  /** Aborts the handshakes in progress. */
  close(): void {
    for (const handshake of this.handshakes.values()) handshake.close();
  }

  private contextOf(pair: CertificatePair): SecureContext {
    const context = this.contexts.get(pair) ?? createSecureContext(this.optionsOf(pair));
    this.contexts.set(pair, context);
    return context;
  }

  /**
   * Returns the options of the TLS context for a certificate. Every context must list the client CAs. A context without
   * them would trust the system's.
   */
  private optionsOf({ cert, key }: CertificatePair): SecureContextOptions {
    const authorities = this.rules.requestsCertificates ? this.certificates.authorities : null;
    return { cert, key, minVersion: "TLSv1.2", ...(authorities === null ? {} : trustOptions(authorities.join("\n"))) };
  }

  private startHandshake(stream: Stream): void {
    if (!stream.remoteAddress) {
      stream.destroy(); // the client has already disconnected
      return;
    }

    const ends = endsOf(stream);
    const close = (): void => {
      if (this.handshakes.get(ends) === handshake) this.forget(ends);
      stream.destroy();
    };
    const handshake = { network: networkOf(stream.remoteAddress), isBusy: false, close, wire: stream };
    stream.on("error", close).on("close", close);

    this.forget(ends);
    this.handshakes.set(ends, handshake);
    this.shares.add(handshake);
    if (stream.destroyed) return;

    const timer = setTimeout(close, HANDSHAKE_MS).unref();
    stream.on("close", () => clearTimeout(timer));

    stream.once("data", (first: Buffer) => {
      if (isPlainHttp(first)) {
        refusePlainHttp(stream);
        return;
      }

      clearTimeout(timer);
      stream.pause().unshift(first);
      if (first[0] === this.rules.plainFirstByte) this.passOnPlain(stream, ends);
      else this.server.emit("connection", stream);
    });
    stream.resume();
  }

  private passOnPlain(stream: Stream, ends: string): void {
    this.forget(ends);
    this.events.ready(new StreamSocket(stream));
  }

  private secured(stream: Stream): void {
    const ends = endsOf(stream);
    const handshake = this.handshakes.get(ends);
    if (handshake === undefined) {
      stream.destroy(); // the client has already disconnected
      return;
    }

    this.forget(ends);
    const { wire, network } = handshake;
    const socket = new StreamSocket(stream);

    this.limiter.add(socket, network);
    stream.on("close", () => this.limiter.remove(socket, network));

    let chargedBytes = 0;
    stream.on("data", () => {
      const overheadBytes = wire.bytesRead - stream.bytesRead - chargedBytes;
      if (overheadBytes <= 0) return;
      chargedBytes += overheadBytes;
      this.limiter.charge(network, overheadBytes);
    });

    this.events.ready(socket);
  }

  private forget(ends: string): void {
    const handshake = this.handshakes.get(ends);
    this.handshakes.delete(ends);
    if (handshake !== undefined) this.shares.remove(handshake);
  }
}

/**
 * Whether a connection's first bytes are HTTP without TLS. An HTTP method starts with a capital letter, and a TLS
 * record never does.
 */
function isPlainHttp([first = 0]: Buffer): boolean {
  return first >= 0x41 && first <= 0x5a;
}

/**
 * Keeps reading for a while, because closing a socket with unread bytes resets it and the client may lose the response.
 */
function refusePlainHttp(stream: Stream): void {
  const text = "This port requires TLS: use https:// in the address.\n";
  const headers = `Connection: close\r\nContent-Type: text/plain\r\nContent-Length: ${text.length}`;
  stream.on("data", () => {
    if (stream.bytesRead > LINGER_BYTES_MAX) stream.destroy();
  });
  stream.end(`HTTP/1.1 400 Bad Request\r\n${headers}\r\n\r\n${text}`);
}

function endsOf({ remoteAddress, remotePort, localAddress }: Stream): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
