/**
 * PostClient sends POST requests to one URL over kept-alive connections, and reads only the status of each response.
 * It exists because `fetch` takes half as much CPU time as the PUT that an event reports (ADR 0100). Whenever the end
 * of a response is not plain to see, it closes the connection instead of reusing it.
 */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import { closeOnAbort, ignoreError, splitAddress, type TlsOptions } from "./connection.ts";

const RESPONSE_BYTES_MAX = 64 * 1024;

export interface ParsedResponse {
  readonly status: number;
  /** "open": more of the body will come. "unknown": the connection cannot be reused. */
  readonly end: "reached" | "open" | "unknown";
}

/** The server closed the connection before the first byte of a response. */
class ClosedEarly extends Error {}

export class PostClient {
  private readonly sockets = new Set<Socket>();
  /** Connections whose last response is complete. */
  private readonly idle = new Set<Socket>();
  /** Connections that wait for the rest of a body. */
  private readonly draining = new Set<Socket>();
  private readonly head: string;
  private readonly secureContext: SecureContext | null;

  /**
   * Creates a client for one URL. Aborting `signal` closes all connections. Throws if a header contains a line break.
   */
  constructor(
    private readonly url: URL,
    headers: Readonly<Record<string, string>>,
    private readonly tls: TlsOptions | null,
    private readonly signal: AbortSignal,
  ) {
    const lines = Object.entries({ Host: url.host, ...headers }).map(([name, value]) => `${name}: ${value}`);
    if (lines.some((line) => /[\r\n]/.test(line))) throw new Error("a header contains a line break");

    this.head = `POST ${url.pathname}${url.search} HTTP/1.1\r\n${lines.join("\r\n")}\r\nContent-Length: `;
    this.secureContext = tls === null ? null : createSecureContext(tls);
    closeOnAbort(signal, () => {
      for (const socket of this.sockets) socket.destroy();
    });
  }

  /** Returns the status. Throws if there is no valid response. */
  async post(body: string): Promise<number> {
    const request = `${this.head}${Buffer.byteLength(body)}\r\n\r\n${body}`;
    const [reused] = this.idle;
    if (reused !== undefined) {
      try {
        this.idle.delete(reused);
        return await this.exchange(reused, request);
      } catch (error) {
        // The server may have closed the idle connection while the request was on its way.
        if (!(error instanceof ClosedEarly)) throw error;
      }
    }

    return await this.exchange(this.open(), request);
  }

  private open(): Socket {
    this.signal.throwIfAborted();
    for (const socket of this.draining) socket.destroy(); // bounds the sockets of a server that never ends its bodies

    const { secureContext, tls } = this;
    const address = splitAddress(this.url.host, tls === null ? 80 : 443);
    const name = isIP(address.host) === 0 ? { servername: address.host } : {};
    const socket = secureContext === null ? connect(address) : connectTls({ ...address, ...name, secureContext });
    this.sockets.add(socket);

    const forget = (): void => {
      for (const set of [this.sockets, this.idle, this.draining]) set.delete(socket);
    };
    // Bytes on an idle connection would be taken for the response to the next request.
    socket.on("data", () => {
      if (this.idle.delete(socket)) socket.destroy();
    });
    return socket
      .setNoDelay()
      .on("error", ignoreError)
      .on("end", () => socket.destroy())
      .on("close", forget);
  }

  private exchange(socket: Socket, request: string): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    let text = "";

    const onClose = (error?: Error | boolean): void => {
      const message = error instanceof Error ? error.message : "the server closed the connection";
      reject(text === "" ? new ClosedEarly(message) : new Error(message));
    };

    const onData = (bytes: Buffer): void => {
      text += bytes.toString("latin1");
      const response = parseResponse(text);
      const isTooLong = text.length > RESPONSE_BYTES_MAX;
      if (response === "invalid" || response === null) {
        if (response === "invalid" || isTooLong) socket.destroy(new Error("the response is not HTTP"));
        return;
      }

      resolve(response.status);
      if (response.end === "unknown" || isTooLong) {
        socket.destroy();
      } else if (response.end === "open") {
        this.draining.add(socket);
      } else {
        socket.off("data", onData).off("error", onClose).off("close", onClose);
        this.draining.delete(socket);
        this.idle.add(socket);
      }
    };

    socket.on("data", onData).on("error", onClose).on("close", onClose).write(request);
    return promise;
  }
}

/** Parses what has arrived of a response, one character per byte. Null: its head is incomplete. Source: RFC 9112. */
export function parseResponse(received: string): ParsedResponse | "invalid" | null {
  for (let text = received; ; ) {
    const blank = /\r?\n\r?\n/.exec(text);
    if (blank === null) return "HTTP/1.".startsWith(text.slice(0, 7)) ? null : "invalid";

    const head = text.slice(0, blank.index);
    const body = text.slice(blank.index + blank[0].length);
    const status = Number(/^HTTP\/1\.[01] (\d{3})\b/.exec(head)?.[1] ?? Number.NaN);
    if (Number.isNaN(status)) return "invalid";
    if (status >= 200) return { status, end: endOf(status, head, body) };
    text = body; // an interim response
  }
}

function endOf(status: number, head: string, body: string): ParsedResponse["end"] {
  if (head.startsWith("HTTP/1.0") || /^connection:.*close/im.test(head)) return "unknown";

  const compare = (length: number): ParsedResponse["end"] => {
    if (body.length === length) return "reached";
    return body.length < length ? "open" : "unknown";
  };
  if (status === 204 || status === 304) return compare(0);
  if (!/^transfer-encoding:/im.test(head)) {
    const length = /^content-length:[ \t]*(\d+)/im.exec(head)?.[1];
    return length === undefined ? "unknown" : compare(Number(length));
  }

  for (let at = 0; at < body.length; ) {
    const line = /^([0-9a-f]{1,8})\r\n/i.exec(body.slice(at, at + 10));
    if (line === null) return "unknown";
    const size = Number.parseInt(line[1] as string, 16);
    at += line[0].length + size + 2;
    if (size === 0) return compare(at);
  }
  return "open";
}
