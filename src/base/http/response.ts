/**
 * The response to an HTTP request. Bodies are sent with backpressure. Under memory pressure, a slow client holds only
 * SLOW.pieceBytes in addition to the kernel's buffers. Its response is preempted: it releases the rest to waiting
 * requests. Whatever waits for a client outside the pools counts against its share of unread responses. Sizes are in
 * bytes, times in milliseconds.
 */
import { closeSync } from "node:fs";
import { STATUS_CODES } from "node:http";
import { assert } from "#base/core/assert.ts";
import type { Client } from "#base/core/client-queue.ts";
import type { SlowClients } from "#base/core/memory/slow-clients.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { noop } from "#base/core/noop.ts";
import type { ByteSink, SentOnLoan, SocketLoan } from "#base/core/streams/byte-stream.ts";
import type { BulkSender } from "./bulk-sender.ts";
import { HttpError } from "./error.ts";
import type { RequestHead } from "./head.ts";
import type { MemoryShares } from "./memory-shares.ts";
import type { Socket, SocketCalls } from "./socket.ts";
import type { TurnBudget } from "./turn-budget.ts";
import type { TurnQueue } from "./turn-queue.ts";

/** A client may take this many times `bodyIdleMs` to read a block. A reader of a few KB/s is slow, not gone. */
export const STALLED = 5;
/**
 * The kernel buffers 4 MiB for a client that reads nothing, and the server would read, verify and copy all of it. A
 * long response therefore starts with a small send buffer, and the limit is lifted once the client has read enough. A
 * permanent limit would cost fast downloads a third of their throughput.
 */
const PROBATION = { fromBodyBytes: 2 * 1024 * 1024, unsentBytes: 128 * 1024, untilBytes: 1024 * 1024 };
const SLOW = {
  /** Size of the pieces that are written under memory pressure. */
  pieceBytes: 128 * 1024,
  /** Their size while unread responses are short of memory, so that more slow clients fit. It is one TLS record. */
  smallPieceBytes: 16 * 1024,
  /** A client that needs longer for a piece is preempted. */
  timeoutMs: 20,
  /**
   * A client that cannot be preempted and has stopped reading is disconnected, if no other request got memory for this
   * long.
   */
  cutMs: 5_000,
  /** A response that has sent this much without a pause is preempted. */
  burstBytes: 16 * 1024 * 1024,
};
/** How long a flow has the socket at most. Only then is it known what was sent, and may others get its memory. */
const LOAN = { bytesMax: 64 * 1024 * 1024, waitMs: 250 };
/** A body part up to this size is copied into the same buffer as the head, which is cheaper than a separate write. */
const JOINED_BYTES_MAX = 32 * 1024;
/** Bytes written to a socket that the BulkSender found full, so that the socket reports when it is writable again. */
const PROBE_BYTES = 64 * 1024;
const SENT = Promise.resolve();
const NO_HEADERS: HeaderList = [];
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const NOT_IN_HEADER_VALUE = /[^\t -~\u0080-\u00ff]/;

/**
 * Encodes text as a header value: UTF-8 with one character for each byte. Control characters become spaces, so that no
 * value can end its line.
 */
export function headerValue(text: string): string {
  if (/^[ -~]*$/.test(text)) return text;
  return Buffer.from(text.replace(/[^\t -~\u0080-\uffff]/g, " "), "utf8").toString("latin1");
}

/** Thrown by the sink of `HttpResponder.stream`. The writer must then release all memory that it holds. */
class Preempted extends Error {}

export interface ResponseRules {
  readonly bodyIdleMs: number;
  readonly elapsedMs: () => number;
  readonly responses: TurnQueue;
  readonly sendBulk: BulkSender;
  readonly calls: SocketCalls;
  readonly unread: MemoryShares;
  /** Buffers for the pieces that are written under memory pressure. */
  readonly pieces: SpareBuffers;
  readonly sending: TurnBudget;
  readonly slowClients: SlowClients;
  readonly cutOff: (client: Client, why: string) => void;
  readonly standardHeaders: StandardHeaders;
}

/** The connection interface that a response uses. */
export interface ResponseConnection {
  readonly socket: Socket;
  /** Whether the connection is closed after this response. */
  isLast: boolean;
  readonly isClosed: boolean;
  /** True until the first byte of the response is written to the socket. */
  needsStatusLine: boolean;
  /** Called once, when all written bytes have been sent or the connection is closed. */
  onDrain: (() => void) | null;
  /**
   * Counts memory against the client's share until the socket has drained: `keptBytes` outside the pools, and what the
   * socket has copied. Other connections may be closed for it.
   */
  countUnread(client: Client, keptBytes: number): void;
  /** Signals that the whole response has been written. */
  finish(): void;
  close(): void;
}

/** The request properties that a response depends on. */
export interface RequestTraits {
  readonly head: RequestHead;
  readonly client: Client;
  /** Whether the unread rest of the request body prevents reuse of the connection. */
  readonly endsConnection: boolean;
  /** Whether the client has stopped making progress. */
  readonly hasStopped: boolean;
}

export function statusText(status: number): string {
  return STATUS_CODES[status] ?? "Unknown";
}

export function statusLine(status: number): string {
  return `HTTP/1.1 ${status} ${statusText(status)}\r\n`;
}

/** The headers that end every response head. */
export class StandardHeaders {
  private second = 0;
  private date = "";
  private readonly keepAlive: string;

  /** Prepares the standard headers. `idleMs` is how long a connection without a request stays open. */
  constructor(idleMs: number) {
    this.keepAlive = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(idleMs / 1000)}\r\n\r\n`;
  }

  text(isLast: boolean): string {
    const second = Math.floor(Date.now() / 1000);
    if (second !== this.second) this.date = `Date: ${new Date(second * 1000).toUTCString()}\r\n`;
    this.second = second;
    return this.date + (isLast ? "Connection: close\r\n\r\n" : this.keepAlive);
  }
}

export class ConnectionResponder implements HttpResponder, ByteSink {
  headSent = false;
  bytesSent = 0;
  firstByteMs = Number.NaN;
  headers = NO_HEADERS;
  private isOnProbation = false;
  /** The response head, held back until it is sent with the first bytes of the body. */
  private unsentHead = "";
  /** Length of the body that follows the head, or null if the head names none. */
  private bodyBytes: number | null = null;
  private isChunked = false;
  /** The final value of `clientLeft`, set once the response is complete or the server has aborted it. */
  private leftBefore: boolean | null = null;
  /** A flow has sent the last byte. The client may have read it and left before JavaScript learns of that. */
  private isDelivered = false;
  /** Value of `bytesSent` when `stream` last called its sender. Null for a body that is not streamed. */
  private burstStart: number | null = null;
  /** Resolves when the client has read everything that was written. */
  private taking: Promise<void> = SENT;
  /** The piece that the connection has not sent yet. */
  private copy: Uint8Array | null = null;

  constructor(
    private readonly connection: ResponseConnection,
    private readonly request: RequestTraits,
    private readonly rules: ResponseRules,
  ) {}

  /** Whether the response is complete or the server has aborted it. */
  get isOver(): boolean {
    return this.leftBefore !== null;
  }

  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void> {
    const bytes = typeof body === "string" ? Buffer.from(body) : body;
    this.start(status, headers, bytes.length);

    if (this.bodyBytes === 0 || this.connection.isClosed) this.endWith(null);
    else if (bytes.length <= JOINED_BYTES_MAX) this.endWith(bytes);
    else return this.sendLarge(bytes);
    return SENT;
  }

  /** Sends a whole body without copying it. */
  private async sendLarge(bytes: Uint8Array): Promise<void> {
    const isSent = this.give(bytes, bytes.buffer.byteLength);
    if (!isSent) await this.taken(false).then(noop, noop); // a failure shows in `clientLeft`
    await this.end();
  }

  start(status: number, headers: HeaderList, length: number | null): ByteSink {
    const { connection, request } = this;
    if (this.headSent) throw new Error("a response was started twice");

    this.headers = headers;
    let text = statusLine(status);
    for (const [name, value] of headers) {
      if (!HEADER_NAME.test(name)) continue;
      text += `${name}: ${NOT_IN_HEADER_VALUE.test(value) ? headerValue(value) : value}\r\n`;
    }

    const hasContent = status !== 204 && status !== 304;
    this.bodyBytes = hasContent && request.head.method !== "HEAD" ? length : 0;
    this.isChunked = this.bodyBytes === null && !request.head.isHttp10;
    if (hasContent && length !== null) text += `Content-Length: ${length}\r\n`;
    if (this.isChunked) text += "Transfer-Encoding: chunked\r\n";

    if (request.endsConnection) connection.isLast = true;
    this.unsentHead = text + this.rules.standardHeaders.text(connection.isLast);
    if ((this.bodyBytes ?? 0) >= PROBATION.fromBodyBytes) this.limitUnsent(PROBATION.unsentBytes);
    return this;
  }

  private limitUnsent(bytes: number): void {
    const { rawDescriptor } = this.connection.socket;
    this.isOnProbation = bytes > 0;
    if (rawDescriptor !== null) this.rules.calls.limitUnsent(rawDescriptor, bytes);
  }

  private reviewProbation(): void {
    if (this.isOnProbation && this.bytesSent >= PROBATION.untilBytes) this.limitUnsent(0);
  }

  async stream(send: (sink: ByteSink, from: number) => Promise<void>): Promise<void> {
    for (let isSent = false; !isSent; ) {
      this.burstStart = this.bytesSent;
      try {
        await send(this, this.bytesSent);
        isSent = true;
      } catch (error) {
        if (!(error instanceof Preempted)) throw error;
        this.rules.slowClients.reclaimNext();
        await this.taking;
        this.recycleCopy();
      }
    }
    this.burstStart = null;
  }

  end(): Promise<void> {
    if (this.bodyBytes !== null && this.bytesSent !== this.bodyBytes) this.destroy();
    this.endWith(null);
    return SENT;
  }

  /** Completes the response. A single-piece response is flushed together with the others of its turn (ADR 0020). */
  private endWith(body: Uint8Array | null): void {
    if (this.isOver) return;

    const { connection } = this;
    this.headSent = true;
    this.leftBefore = this.clientLeft;
    if (connection.isClosed) return;

    if (this.isOnProbation) this.limitUnsent(0);
    const isWhole = this.bytesSent === 0;
    if (isWhole) this.firstByteMs = this.rules.elapsedMs();
    this.bytesSent += body?.length ?? 0;

    const rest = joined(this.unsentHead, body, this.isChunked ? "0\r\n\r\n" : "");
    const send = (): void => {
      connection.needsStatusLine = false;
      if (rest.length > 0) connection.socket.write(rest);
      if (connection.socket.unsentBytes > 0) connection.countUnread(this.client, rest.length);
      connection.finish();
    };
    if (isWhole) this.rules.responses.add(send);
    else send();
  }

  get client(): Client {
    return this.request.client;
  }

  get clientLeft(): boolean {
    return this.leftBefore ?? (this.connection.isClosed && !this.isDelivered);
  }

  /** Aborts the response, unless it is complete. `clientLeft` keeps the value that it had before. */
  destroy(): void {
    if (this.isOver) return;
    if (this.headSent) {
      this.leftBefore = this.connection.isClosed;
      this.connection.close();
      return;
    }

    // Load balancers treat a connection that closes without a status line as a dead node.
    this.start(500, [], 0);
    this.endWith(null);
  }

  /**
   * Writes a part of the body after `start`. Throws HttpError ClientGone if the client has disconnected. Within
   * `stream` it may throw Preempted, which `stream` handles.
   */
  async write(bytes: Uint8Array): Promise<void> {
    if (this.bytesSent + bytes.length > (this.bodyBytes ?? Number.POSITIVE_INFINITY)) {
      throw new Error("the body exceeds its Content-Length");
    }
    this.reviewProbation();

    for (let rest = bytes; rest.length > 0; ) {
      if (this.burstStart !== null && this.rules.slowClients.isUnderPressure) {
        return await this.writeCopies(rest, this.burstStart);
      }

      const isPlain = this.unsentHead === "" && !this.isChunked && !this.isOver;
      const bulk = isPlain ? this.rules.sendBulk(this.connection.socket, rest) : null;
      if (bulk !== null) {
        const sent = await bulk;
        this.bytesSent += sent;
        if (sent === rest.length) return;
        rest = rest.subarray(sent);
      }

      const piece = bulk === null ? this.firstPieceOf(rest) : rest.subarray(0, PROBE_BYTES);
      const turn = this.rules.sending.spend(piece.length, this);
      if (turn !== null) await turn;
      if (!this.give(piece, 0)) await this.taken(false);
      rest = rest.subarray(piece.length);
    }
  }

  /** Returns all bytes, unless they will be copied while there is little room for copies. */
  private firstPieceOf(bytes: Uint8Array): Uint8Array {
    const isCopied = this.isChunked || this.connection.socket.tls !== null;
    return isCopied && this.rules.unread.isUnderPressure ? bytes.subarray(0, SLOW.smallPieceBytes) : bytes;
  }

  /** Lends the socket after `start`, for a body of known length without TLS. */
  lend(): SocketLoan | null {
    const { connection, rules } = this;
    const { descriptor, unsentBytes } = connection.socket;
    if (descriptor === null || unsentBytes > 0 || this.bodyBytes === null || this.isOver) return null;

    // The flow gets a descriptor of its own, because Bun may close the socket's at any time.
    const own = rules.calls.duplicate(descriptor);
    if (own < 0) return null;

    // A connection that is closed during the loan must not write a 503 among the flow's bytes.
    connection.needsStatusLine = false;
    this.reviewProbation();

    const lentMs = rules.elapsedMs();
    return {
      descriptor: own,
      head: joined(this.unsentHead, null, ""),
      bytesMax: this.isOnProbation ? PROBATION.untilBytes - this.bytesSent : LOAN.bytesMax,
      waitMs: rules.slowClients.isWantedFrom(this.client) ? 0 : LOAN.waitMs,
      end: (sent) => {
        closeSync(own);
        this.countLoan(sent, lentMs);
      },
    };
  }

  private countLoan({ headBytes, bodyBytes, firstByteMs }: SentOnLoan, lentMs: number): void {
    const { connection } = this;
    if (headBytes > 0) this.headSent = true;
    this.unsentHead = this.unsentHead.slice(headBytes);
    connection.needsStatusLine = !this.headSent && !connection.isClosed;

    if (this.bytesSent === 0 && bodyBytes > 0) this.firstByteMs = lentMs + firstByteMs;
    this.bytesSent += bodyBytes;
    assert(this.bytesSent <= (this.bodyBytes ?? 0), "a flow sends no more than the Content-Length");
    this.isDelivered = this.bytesSent === this.bodyBytes;
  }

  /** Writes under memory pressure. Throws Preempted if the client is slow, or has used its quantum. */
  private async writeCopies(bytes: Uint8Array, burstStart: number): Promise<void> {
    const { slowClients, sending, pieces } = this.rules;
    if (slowClients.isWantedFrom(this.client) && this.bytesSent - burstStart >= SLOW.burstBytes) throw new Preempted();

    for (let rest = bytes; rest.length > 0; ) {
      const turn = sending.spend(Math.min(rest.length, this.pieceBytes), this);
      if (turn !== null) await turn;

      // The connection keeps a piece until the client has read it, and must not keep memory that others wait for.
      const copy = pieces.take(Math.min(rest.length, this.pieceBytes));
      copy.set(rest.subarray(0, copy.length));
      rest = rest.subarray(copy.length);

      this.copy = copy;
      if (!this.give(copy, copy.buffer.byteLength)) await this.taken(true);
      this.recycleCopy();
    }
  }

  /** Returns the buffer of the copied piece to its pool. Call it when the client has read the piece. */
  private recycleCopy(): void {
    if (this.copy !== null) this.rules.pieces.give(this.copy);
    this.copy = null;
  }

  private get pieceBytes(): number {
    return this.rules.unread.isUnderPressure ? SLOW.smallPieceBytes : SLOW.pieceBytes;
  }

  /**
   * Writes to the connection. Returns false if its buffer is full. `keptBytes` is the memory that `bytes` keep in use,
   * unless their writer accounts for it.
   */
  private give(bytes: Uint8Array, keptBytes: number): boolean {
    const { connection, unsentHead } = this;
    const { socket } = connection;
    if (connection.isClosed || this.isOver) throw new HttpError("ClientGone", "the client disconnected");

    if (this.bytesSent === 0) this.firstByteMs = this.rules.elapsedMs();
    this.bytesSent += bytes.length;
    this.unsentHead = "";
    this.headSent = true;
    connection.needsStatusLine = false;

    if (this.isChunked) {
      socket.write(joined(`${unsentHead}${bytes.length.toString(16)}\r\n`, bytes, "\r\n"));
    } else if (unsentHead === "") {
      socket.write(bytes);
    } else if (bytes.length <= JOINED_BYTES_MAX) {
      socket.write(joined(unsentHead, bytes, ""));
    } else {
      socket.write(joined(unsentHead, null, ""));
      socket.write(bytes);
    }
    if (socket.unsentBytes === 0) return true;

    connection.countUnread(this.client, keptBytes + (this.isChunked ? bytes.length : 0));
    return false;
  }

  /**
   * Resolves when the client has read what was written. If others need memory in the meantime, throws Preempted, or
   * disconnects the client if it cannot be preempted.
   */
  private taken(isPreemptible: boolean): Promise<void> {
    const { slowClients, bodyIdleMs } = this.rules;
    const { connection } = this;
    const stallMs = bodyIdleMs * STALLED;

    return new Promise<void>((resolve, reject) => {
      let waiting = { resolve, reject };

      const settle = (error: Error | null): void => {
        clearTimeout(timer);
        slowClients.end(preempt);
        connection.onDrain = null;
        if (error === null) waiting.resolve();
        else waiting.reject(error);
      };

      const preempt = (): void => {
        const later = Promise.withResolvers<void>();
        later.promise.then(noop, noop); // `stream` awaits it after the memory is released
        this.taking = later.promise;
        waiting = later;
        reject(new Preempted());
      };

      const cut = (why: string): void => {
        settle(new HttpError("ClientGone", why));
        connection.close();
      };
      const stalled = (): void => cut(`the client read nothing for ${stallMs} ms`);

      const poll = (waitedMs: number, lendings: number): void => {
        if (waitedMs >= stallMs) {
          stalled();
        } else if (waitedMs > 0 && this.request.hasStopped && slowClients.isStuck(this.client, lendings)) {
          const why = `it read nothing for ${waitedMs} ms while other requests waited for its response's memory`;
          this.rules.cutOff(this.client, why);
          cut(why);
        } else {
          const afterMs = Math.min(SLOW.cutMs, stallMs - waitedMs);
          timer = setTimeout(poll, afterMs, waitedMs + afterMs, slowClients.lendings);
        }
      };

      let timer: ReturnType<typeof setTimeout>;
      if (isPreemptible) {
        timer = setTimeout(() => {
          timer = setTimeout(stalled, stallMs);
          slowClients.begin(preempt, this.client);
        }, SLOW.timeoutMs);
      } else {
        poll(0, 0);
      }

      connection.onDrain = () =>
        settle(connection.isClosed ? new HttpError("ClientGone", "the client disconnected") : null);
    });
  }
}

/** Copies bytes between two texts that have one character for each byte. */
function joined(before: string, bytes: Uint8Array | null, after: string): Uint8Array {
  const all = Buffer.allocUnsafe(before.length + (bytes?.length ?? 0) + after.length);
  all.write(before, 0, "latin1");
  if (bytes !== null) all.set(bytes, before.length);
  if (after !== "") all.write(after, all.length - after.length, "latin1");
  return all;
}

export interface HttpResponder {
  /**
   * Sends a whole response. `body` must not change until the promise resolves. For HEAD, its length is sent and its
   * bytes are not.
   */
  send(status: number, headers: HeaderList, body: Uint8Array | string): Promise<void>;
  /**
   * Sets the status and headers. Write the body to the returned sink, then call `end`. `length` is its exact size, or
   * null if unknown. The head is sent with the first bytes of the body; until then another response can replace it.
   * Headers with invalid names are omitted, and values that are not Latin-1 are sent as UTF-8. The sink throws
   * HttpError ClientGone if the client has disconnected.
   */
  start(status: number, headers: HeaderList, length: number | null): ByteSink;
  /**
   * Writes the body after `start`. `send` writes it from byte `from`. If others need the memory that `send` holds while
   * the client is slow, the sink throws Preempted, and `send` is called again when the client has read what was
   * written.
   */
  stream(send: (sink: ByteSink, from: number) => Promise<void>): Promise<void>;
  end(): Promise<void>;
  /** Aborts the response: closes the connection if the head has been sent, and sends status 500 otherwise. */
  destroy(): void;
  /** Whether the head has been sent, so that the status can no longer change. */
  readonly headSent: boolean;
  /** The headers that were passed to `send` or `start`. */
  readonly headers: HeaderList;
  /** Bytes of the body that were written. */
  readonly bytesSent: number;
  /** When the first byte was written, by `elapsedMs` of the options. NaN before that. */
  readonly firstByteMs: number;
  /** Whether the client disconnected before the response was complete. */
  readonly clientLeft: boolean;
}

export type Header = readonly [name: string, value: string];

export type HeaderList = readonly Header[];
