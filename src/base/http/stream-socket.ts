/** StreamSocket: a Socket on a stream of node:tls or node:net. */
import type { Socket as Stream } from "node:net";
import { TLSSocket } from "node:tls";
import { type ClientCertificate, NO_EVENTS, type Socket, type TlsSession } from "./socket.ts";

const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

export class StreamSocket implements Socket {
  events = NO_EVENTS;
  readonly remoteAddress: string;
  readonly tls: TlsSession | null;
  readonly descriptor = null;
  private wasFull = false;
  private isPaused = false;
  private isThrottled = false;

  constructor(private readonly stream: Stream) {
    this.remoteAddress = stream.remoteAddress ?? "";
    this.tls = stream instanceof TLSSocket ? sessionOf(stream) : null;
    stream.setNoDelay(true);
    stream.setTimeout(0);

    stream.on("error", () => stream.destroy());
    stream.on("end", () => stream.destroy());
    stream.on("close", () => this.events.closed());
    // A plain Uint8Array: `slice` of a Buffer returns a view, but callers need a copy.
    stream.on("data", (chunk: Buffer) =>
      this.events.received(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length)),
    );

    // A paused stream reads on until its own buffer is full. So the stream always flows, and Bun's socket is paused.
    stream._read = () => this.regulate();
    stream.resume();
  }

  get unsentBytes(): number {
    return this.stream.writableLength;
  }

  get rawDescriptor(): number | null {
    const { _handle: socket } = this.stream as unknown as { readonly _handle: { readonly fd?: number } | null };
    const fd = socket?.fd ?? -1;
    return this.stream.destroyed || fd < 0 ? null : fd;
  }

  write(bytes: Uint8Array): void {
    this.stream.write(bytes, this.written);
    if (this.unsentBytes > 0) this.wasFull = true;
  }

  private readonly written = (): void => {
    if (!this.wasFull || this.unsentBytes > 0 || this.stream.destroyed) return;
    this.wasFull = false;
    this.events.drained();
  };

  pause(): void {
    this.isPaused = true;
    this.regulate();
  }

  resume(): void {
    this.isPaused = false;
    this.regulate();
  }

  /** Turns throttling on or off. While throttled, the socket does not read, even if its owner resumes it. */
  setThrottled(isOn: boolean): void {
    this.isThrottled = isOn;
    this.regulate();
  }

  private regulate(): void {
    const { _handle: socket } = this.stream as unknown as { readonly _handle: Bun.Socket | null };
    if (this.isPaused || this.isThrottled) socket?.pause();
    else socket?.resume();
  }

  shutdown(): void {
    this.stream.end();
  }

  close(): void {
    this.stream.destroy();
  }
}

function sessionOf(stream: TLSSocket): TlsSession {
  return {
    version: (stream.getProtocol() ?? "").replace("TLSv", ""),
    clientCertificate: () => clientCertificateOf(stream),
    keyingMaterial: (bytes, label) => stream.exportKeyingMaterial(bytes, label, Buffer.alloc(0)),
  };
}

function clientCertificateOf(stream: TLSSocket): ClientCertificate | null {
  const certificate = stream.getPeerX509Certificate();
  if (certificate == null || certificate.ca) return null;

  const subject = stream.getPeerCertificate(false).subject as { CN?: unknown } | undefined;
  return {
    commonName: typeof subject?.CN === "string" ? subject.CN : "",
    expiresMs: Date.parse(certificate.validTo),
    isTrusted: stream.authorized && (certificate.keyUsage ?? []).includes(CLIENT_AUTH),
  };
}
