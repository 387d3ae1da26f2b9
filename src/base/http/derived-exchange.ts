/** Lets one handler pass a request on to another in the same process, and change or keep the response. */
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { HeaderList, HttpResponder } from "./response.ts";
import type { HttpExchange, HttpRequest } from "./server.ts";

/** Returns an exchange of the same client, whose request has these changes. */
export function derivedExchange(
  outer: HttpExchange,
  changes: Partial<HttpRequest>,
  response = outer.response,
): HttpExchange {
  const { method, rawPath, rawQuery, headers, remoteAddress, isTls, frontEnd, body, signal } = outer.request;
  const kept = { method, rawPath, rawQuery, headers, remoteAddress, isTls, frontEnd, body, signal };

  const request = { ...kept, clientConnection: outer.request.clientConnection, clientCertificate: null, ...changes };
  return exchangeWith(outer, request, response);
}

/** Returns an exchange of the same client with this request and this response. */
export function exchangeWith(outer: HttpExchange, request: HttpRequest, response: HttpResponder): HttpExchange {
  return {
    request,
    response,
    signedBy: (user, accessKey) => outer.signedBy(user, accessKey),
    named: (operation) => outer.named(operation),
    get receivedBytes() {
      return outer.receivedBytes;
    },
  };
}

/** Passes a response on. A subclass decides what becomes of its status, its headers and a body that is sent whole. */
export abstract class ForwardingResponder implements HttpResponder {
  constructor(protected readonly inner: HttpResponder) {}

  abstract send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void>;
  abstract start(status: number, headers: HeaderList, length: number | null): ByteSink;

  stream(send: Parameters<HttpResponder["stream"]>[0]): Promise<void> {
    return this.inner.stream(send);
  }

  end(): Promise<void> {
    return this.inner.end();
  }

  destroy(): void {
    this.inner.destroy();
  }

  get headers(): HeaderList {
    return this.inner.headers;
  }

  get headSent(): boolean {
    return this.inner.headSent;
  }

  get bytesSent(): number {
    return this.inner.bytesSent;
  }

  get firstByteMs(): number {
    return this.inner.firstByteMs;
  }

  get clientLeft(): boolean {
    return this.inner.clientLeft;
  }
}

/** Keeps a response in memory instead of sending it. What its body has beyond `bytesMax` is dropped. */
export class KeptResponse implements HttpResponder {
  /** 500 also if the response was aborted. */
  status = 500;
  headers: HeaderList = [];
  /** The size that the response announces, also for HEAD. */
  length: number | null = null;
  headSent = false;
  bytesSent = 0;
  readonly firstByteMs = Number.NaN;
  readonly clientLeft = false;
  private readonly pieces: Buffer[] = [];
  private readonly sink: ByteSink = { write: (bytes) => this.keep(bytes) };

  constructor(private readonly bytesMax: number) {}

  get body(): Buffer {
    return Buffer.concat(this.pieces);
  }

  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void> {
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    return this.start(status, headers, bytes.length).write(bytes);
  }

  start(status: number, headers: HeaderList, length: number | null): ByteSink {
    this.status = status;
    this.headers = headers;
    this.length = length;
    return this.sink;
  }

  stream(send: Parameters<HttpResponder["stream"]>[0]): Promise<void> {
    return send(this.sink, 0);
  }

  end(): Promise<void> {
    this.headSent = true;
    return Promise.resolve();
  }

  destroy(): void {
    this.status = 500;
  }

  private keep(bytes: Uint8Array): Promise<void> {
    // A copy, because the writer uses its buffer again.
    const piece = Buffer.from(bytes.subarray(0, this.bytesMax - this.bytesSent));
    if (piece.length > 0) this.pieces.push(piece);

    this.bytesSent += piece.length;
    this.headSent = true;
    return Promise.resolve();
  }
}
