/**
 * The HTTP/1.1 server (ADR 0047). It keeps the raw URL for signatures, sends exact Content-Lengths, applies back
 * pressure in both directions, and sends `100 Continue` only when a body is first read. A response that cannot be
 * completed aborts its connection, but no request ends without a status line. Sizes are in bytes, times in
 * milliseconds.
 */

import type { Cancellation, Revocable } from "#base/core/cancellation.ts";
import type { Client, ClientRequest, Reclaimable } from "#base/core/client-queue.ts";
import type { ConnectionShares } from "#base/core/connection-shares.ts";
import { DeadlineWatch } from "#base/core/deadline-watch.ts";
import type { IpRange } from "#base/core/formats/ip-range.ts";
import { networkOf } from "#base/core/formats/network-of.ts";
import { SlowClients } from "#base/core/memory/slow-clients.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { noop } from "#base/core/noop.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import type { TurnWatch } from "#base/core/turn-watch.ts";
import type { FlowThreads } from "#base/sys/flow-threads.ts";
import { threadCpuMs } from "#base/sys/machine.ts";
import type { RequestBody } from "./body.ts";
import { type BulkSender, NO_BULK_SENDER } from "./bulk-sender.ts";
import { ClientProgress } from "./client-progress.ts";
import { type ConnectionOwner, type ConnectionRules, HttpConnection } from "./connection.ts";
import { HttpError } from "./error.ts";
import {
  type ClientConnection,
  clientAddress,
  clientConnection,
  clientSpokeTls,
  GATEWAY_PLAINTEXT,
  gatewayClient,
  gatewayConnection,
  isTrustedProxy,
  type ProxyHeader,
} from "./forwarded.ts";
import type { RequestHead } from "./head.ts";
import { COST } from "./intake.ts";
import { PortListener, type PortListenerOptions } from "./listener.ts";
import { LOOK_MS, RequestWatch } from "./request-watch.ts";
import {
  ConnectionResponder,
  type HttpResponder,
  type RequestTraits,
  type ResponseRules,
  STALLED,
  StandardHeaders,
} from "./response.ts";
import { type SharedLimits, sharedLimits } from "./shared-limits.ts";
import type { ClientCertificate, Socket, SocketCalls } from "./socket.ts";
import { type Adaptation, TurnBudget } from "./turn-budget.ts";
import { TurnQueue } from "./turn-queue.ts";
import type { Upgrade } from "./upgrade.ts";

/** Bytes of large responses that are written in one turn of the event loop. */
const SENT_BYTES_MAX = 16 * 1024 * 1024;
const SENDING: Adaptation = {
  turnMs: 6,
  bytesMin: 1024 * 1024,
  cpuMs: threadCpuMs,
  elapsedMs: () => performance.now(),
};
/**
 * Memory limits across all connections: unconsumed or handler-held request bytes (signed and unsigned separately), and
 * buffered responses that clients have not read.
 */
export const HELD_BYTES_MAX = { signed: 2048 * 1024 * 1024, unsigned: 256 * 1024 * 1024, unread: 256 * 1024 * 1024 };
/** Buffers that are kept for the next piece of a response. */
const SPARE_PIECE_BYTES = 4 * 1024 * 1024;
/** A request that moves fewer bytes than this between two looks (80 kB a second) may be preempted. */
const STALLED_BYTES = 8_000;
/** Idle timeout for a client that is still sending a rejected body. */
const UNWANTED_IDLE_MS = 5_000;
/**
 * When several clients are active, requests wait up to `turns` turns of the event loop for others, and up to
 * `atOnceMax` are served in a row.
 */
const ARRIVALS = { turns: 4, atOnceMax: 32 };
/**
 * The responses of a turn are flushed together at its end, because each separate write would wake its client (ADR
 * 0020).
 */
const RESPONSES = { turns: 1, atOnceMax: Number.POSITIVE_INFINITY };

export interface HttpRequest {
  readonly method: string;
  /** The path as it was sent, up to "?". Non-ASCII bytes are percent-encoded, here and in the query. */
  readonly rawPath: string;
  /** The query as it was sent, after "?", or "". */
  readonly rawQuery: string;
  /** Lower-case name → value. The values of repeated headers are joined with ",". */
  readonly headers: ReadonlyMap<string, string>;
  /** Address of the client. If the connection comes from a trusted proxy, its headers decide. */
  readonly remoteAddress: string;
  /** Whether the client used TLS. If the connection comes from a trusted proxy, its headers decide. */
  readonly isTls: boolean;
  readonly clientConnection: ClientConnection;
  /** The client's TLS certificate, or null if it has none or was not asked for one. */
  readonly clientCertificate: ClientCertificate | null;
  /**
   * What has passed the request on: the console's port, or a part of this server that calls the S3 port for a user, as
   * SFTP does. Undefined for a client of the S3 port.
   */
  readonly frontEnd?: "console" | "loopback" | undefined;
  /** The `Host` that the client sent, if a front end has replaced it in `headers`. Only for traces and audit logs. */
  readonly sentHost?: string | undefined;
  /** Set for a form that must be refused unless it is signed, which only its body can tell. */
  readonly needsSignedForm?: boolean;
  /** Empty if the request has neither a Content-Length nor chunked encoding. */
  readonly body: ByteSource;
  /** Cancelled when the client disconnects. */
  readonly signal: Cancellation;
}

export interface HttpExchange {
  readonly request: HttpRequest;
  /** Names the user who signed the request, and its key. Memory limits apply to all requests of a user together. */
  signedBy(user: string, accessKey?: string): void;
  readonly response: HttpResponder;
  /** Bytes of the request's body received so far, before any decoding. */
  readonly receivedBytes: number;
  /** Names the operation, for the TurnWatch. */
  named(operation: string): void;
}

export interface HttpServerOptions extends PortListenerOptions {
  /** Limit for the size of all headers together. */
  readonly headerBytesMax: number;
  /**
   * Idle timeout for a request body (the timer may fire up to a quarter later). A response times out when its client
   * reads nothing for five times as long.
   */
  readonly bodyIdleMs: number;
  /** Limit from the first byte of a request to the end of its headers. Slower requests get status 408. */
  readonly headerMs: number;
  /** Idle timeout for a connection without a request. */
  readonly idleMs: number;
  /** Lowers HELD_BYTES_MAX. */
  readonly heldBytesMax?: Partial<typeof HELD_BYTES_MAX>;
  /** The limits of another port, which replace `connectionsMax` and `heldBytesMax`. */
  readonly limits?: SharedLimits | undefined;
  /** Proxies whose headers name the client. Default: none. */
  readonly trustedProxies?: readonly IpRange[];
  /** Default: x-forwarded-for. */
  readonly proxyHeader?: ProxyHeader;
  /** Lets a gateway name its client; see `gatewayHeaders`. Default: there is none. */
  readonly gatewayToken?: string | undefined;
  readonly elapsedMs?: () => number;
  /** Notified when work for a request starts or resumes. */
  readonly work?: TurnWatch | undefined;
  /** Shares memory among the responses of slow clients. */
  readonly slowClients?: SlowClients | undefined;
  /** Sends large parts of responses. Default: the JavaScript thread does. */
  readonly sendBulk?: BulkSender | undefined;
  /** Receive large bodies without TLS. Default: the JavaScript thread does. */
  readonly flowThreads?: FlowThreads | undefined;
  /** Called when a client is disconnected to free resources for others. */
  readonly cutOff?: (client: Client, why: string) => void;
  /** Takes connections that speak another protocol. Default: none do. */
  readonly upgrade?: Upgrade | undefined;
  /** Makes the handler once the port is known. It is called before the first request. */
  readonly handlerAt: (port: number) => HttpHandler;
  readonly failed: (error: unknown) => void;
}

export type HttpHandler = (exchange: HttpExchange) => Promise<void>;

interface ServingOptions extends HttpServerOptions, ConnectionRules, ResponseRules {
  readonly limits: SharedLimits;
  readonly trustedProxies: readonly IpRange[];
  readonly proxyHeader: ProxyHeader;
  readonly elapsedMs: () => number;
  readonly slowClients: SlowClients;
  readonly sendBulk: BulkSender;
  readonly calls: SocketCalls;
  readonly cutOff: (client: Client, why: string) => void;
}

export interface RunningServer {
  readonly port: number;
  /** The handler that serves its requests. */
  readonly handle: HttpHandler;
  readonly limits: SharedLimits;
  /** Makes new handshakes use the directory's current main certificate. */
  certificatesRenewed(): void;
  /**
   * Stops accepting connections, answers new requests with 503, and waits up to `timeoutMs` for those in flight.
   * Returns whether all of them finished.
   */
  stop(timeoutMs: number): Promise<boolean>;
}

/** Starts an HTTP server. Throws HttpError CannotListen if the port cannot be opened. */
export function startHttpServer(options: HttpServerOptions): RunningServer {
  const serving = servingOptions(options);
  const { limits } = serving;
  const server = new HttpServer(serving);
  const listener = PortListener.open({ ...options, handshakes: limits.handshakes }, (socket) => server.accept(socket));
  server.handle = options.handlerAt(listener.port);

  return {
    port: listener.port,
    handle: server.handle,
    limits,
    certificatesRenewed: () => listener.certificatesRenewed(),
    stop(timeoutMs) {
      listener.close();
      return server.stop(timeoutMs);
    },
  };
}

function servingOptions(options: HttpServerOptions): ServingOptions {
  const held = (kind: keyof typeof HELD_BYTES_MAX): number =>
    Math.min(HELD_BYTES_MAX[kind], options.heldBytesMax?.[kind] ?? Number.POSITIVE_INFINITY);
  const watch = (ms: number): DeadlineWatch => new DeadlineWatch((after, run) => setTimeout(run, after).unref(), ms);
  const cutOff = (address: string, why: string): void => options.cutOff?.({ user: "", address }, why);
  const limits = options.limits ?? sharedLimits(options.connectionsMax, held, cutOff);

  return {
    ...options,
    limits,
    trustedProxies: options.trustedProxies ?? [],
    proxyHeader: options.proxyHeader ?? "x-forwarded-for",
    elapsedMs: options.elapsedMs ?? (() => Number.NaN),
    slowClients: options.slowClients ?? new SlowClients([]),
    calls: options.calls,
    sendBulk: options.sendBulk ?? NO_BULK_SENDER,
    cutOff: options.cutOff ?? noop,
    idle: watch(options.idleMs),
    headTime: watch(options.headerMs),
    bodyIdle: watch(options.bodyIdleMs),
    unwantedIdle: watch(Math.min(options.bodyIdleMs, UNWANTED_IDLE_MS)),
    stalled: watch(options.bodyIdleMs * STALLED),
    intake: {
      budget: new TurnBudget(COST.turn),
      signed: limits.signed,
      unsigned: limits.unsigned,
    },
    arrivals: new TurnQueue(ARRIVALS),
    responses: new TurnQueue(RESPONSES),
    sending: new TurnBudget(SENT_BYTES_MAX, SENDING),
    unread: limits.unread,
    pieces: new SpareBuffers(SPARE_PIECE_BYTES),
    standardHeaders: new StandardHeaders(options.idleMs),
  };
}

class HttpServer implements ConnectionOwner {
  handle: HttpHandler = unavailable;
  private readonly connections = new Set<HttpConnection>();
  private readonly watch = new RequestWatch(this.connections);
  private readonly shares: ConnectionShares;
  private runningHandlers = 0;
  /** Requests whose response has not been sent yet. */
  private unanswered = 0;
  /** Called when no request is in flight any more. Null until shutdown begins. */
  private whenIdle: (() => void) | null = null;

  constructor(private readonly options: ServingOptions) {
    this.shares = options.limits.connections;
  }

  accept(socket: Socket): void {
    const connection = new HttpConnection(socket, this, this.options);
    connection.isOfProxy = isTrustedProxy(socket.remoteAddress, this.options);
    this.connections.add(connection);
    this.shares.add(connection);
  }

  requested(connection: HttpConnection, head: RequestHead, body: RequestBody | null): void {
    const exchange = new Exchange(connection, head, body, this.options, this.watch);
    connection.running = exchange;
    this.watch.arm();

    if (connection.isOfProxy) {
      const client = networkOf(exchange.remoteAddress);
      this.shares.lend(connection, client);
      connection.inbox.forwardedFor(client);
    }

    const isRefused = this.whenIdle !== null || this.shares.isRefused(connection);
    if (isRefused) connection.isLast = true;

    this.unanswered++;
    this.runningHandlers++;
    this.options.arrivals.add(() => {
      this.serve(exchange, isRefused ? unavailable : this.handle).catch(this.options.failed);
    });
  }

  private async serve(exchange: Exchange, handle: HttpHandler): Promise<void> {
    this.options.work?.enter("request");
    try {
      await handle(exchange);
    } finally {
      exchange.end();
      this.runningHandlers--;
      this.notifyIfIdle();
    }
  }

  onResponded(connection: HttpConnection): void {
    if (connection.isOfProxy) {
      this.shares.reclaim(connection);
      connection.inbox.forwardedFor("");
    }
    this.unanswered--;
    this.notifyIfIdle();
  }

  exempted(connection: HttpConnection): void {
    this.shares.remove(connection);
  }

  closed(connection: HttpConnection): void {
    this.connections.delete(connection);
    this.shares.remove(connection);
  }

  async stop(timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(resolve, timeoutMs, false);
    this.whenIdle = () => resolve(true);
    this.notifyIfIdle();

    const isFinished = await promise;
    clearTimeout(timer);

    for (const connection of this.connections) connection.close();
    return isFinished;
  }

  private notifyIfIdle(): void {
    if (this.runningHandlers === 0 && this.unanswered === 0) this.whenIdle?.();
  }
}

/** The handler used while the server is shutting down or has too many connections. */
function unavailable({ response }: HttpExchange): Promise<void> {
  return response.send(503, [["Retry-After", "1"]], "");
}

const EMPTY: ByteSource = { next: () => Promise.resolve(null) };

/** One object is the exchange, its request and its signal, because it is made for each request. */
class Exchange implements HttpExchange, HttpRequest, Cancellation, RequestTraits, ClientRequest {
  readonly request: HttpRequest = this;
  readonly signal: Cancellation = this;
  readonly response: ConnectionResponder;
  readonly method: string;
  readonly rawPath: string;
  readonly rawQuery: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: ByteSource;
  /** The user who signed the request. "" until that is known, and for unsigned requests. */
  private user = "";
  private accessKey = "";
  private knownClient: Client | null = null;
  private signer: Revocable | null = null;
  private isCutOff = false;
  /** Why the server has ended the request within its body. */
  private abortedBy: HttpError | null = null;
  waitedMs = 0;
  private quietMs = 0;
  /** Whether it has ever waited for its client at two looks in a row. */
  private hasSlowClient = false;
  /** Bytes received and sent until the last look. */
  private movedBytes = 0;
  /** Null until the request is first seen waiting for its client. */
  private progress: ClientProgress | null = null;
  /** What `holds` reported last, and the sum of what `holdsMore` has reported. */
  private heldBytes = 0;
  private addedBytes = 0;

  constructor(
    private readonly connection: HttpConnection,
    readonly head: RequestHead,
    private readonly content: RequestBody | null,
    private readonly options: ServingOptions,
    private readonly watch: RequestWatch,
  ) {
    const { target } = head;
    const question = target.indexOf("?");

    this.method = head.method;
    this.rawPath = question < 0 ? target : target.slice(0, question);
    this.rawQuery = question < 0 ? "" : target.slice(question + 1);
    this.headers = head.headers;
    this.body = content ?? EMPTY;
    this.response = new ConnectionResponder(connection, this, options);
    content?.reserveFrom(options.limits.unsignedBodies, this);
  }

  /** Releases the body's reservation and aborts an unfinished response, after the handler has returned. */
  end(): void {
    this.content?.releaseReservation();
    this.response.destroy();
    if (this.connection.running === this) this.connection.running = null;
  }

  signedBy(user: string, accessKey = ""): void {
    this.user = user;
    this.accessKey = accessKey;
    this.knownClient = null;
    this.connection.inbox.signedBy(user);
    if (user !== "") this.content?.reserveFrom(this.options.limits.signedBodies, this);
  }

  endsWith(signer: Revocable): void {
    this.signer = signer;
  }

  /**
   * How long a slow client has kept the request from moving bytes. A copy moves no bytes either, and is not stalled.
   */
  get stalledMs(): number {
    return this.hasSlowClient ? this.quietMs : 0;
  }

  get hasStopped(): boolean {
    return this.progress?.hasStopped === true;
  }

  look(): void {
    const { content, connection, response } = this;
    const isWaiting = content?.awaitsClient === true || connection.onDrain !== null;
    this.waitedMs = isWaiting ? this.waitedMs + LOOK_MS : 0;
    this.hasSlowClient ||= this.waitedMs > LOOK_MS;
    if (isWaiting && content?.isQueued !== true) this.chargeWait();

    const movedBytes = this.receivedBytes + response.bytesSent;
    this.quietMs = movedBytes - this.movedBytes < STALLED_BYTES ? this.quietMs + LOOK_MS : 0;
    this.movedBytes = movedBytes;

    // Between its body and its response a request is left alone. Its commit checks the key.
    const isTransferring = !response.isOver && (response.headSent || content?.isComplete === false);
    if (isTransferring && this.signer?.isRevoked() === true) this.abort(new HttpError("Revoked", "Access Denied."));
  }

  private chargeWait(): void {
    this.progress ??= new ClientProgress(() => this.transferredBytes());
    this.progress.waited(LOOK_MS);
    if (this.hasStopped) this.content?.releaseReservation();
  }

  /** Leaves out what is still in the send buffers. The kernel's alone can feed a slow reader for minutes. */
  private transferredBytes(): number {
    const { rawDescriptor, unsentBytes } = this.connection.socket;
    const kernelBytes = rawDescriptor === null ? 0 : this.options.calls.unacknowledgedBytes(rawDescriptor);
    return this.receivedBytes + this.response.bytesSent - unsentBytes - kernelBytes;
  }

  borrowsFrom(pool: Reclaimable): void {
    this.watch.pools.add(pool);
  }

  cutOff(why: string): void {
    if (this.response.isOver || this.isCutOff) return;

    this.isCutOff = true; // it may hold units of several pools
    this.waitedMs = 0;
    this.options.cutOff(this.client, why);
    this.abort(new HttpError("BodyTimeout", why));
  }

  /**
   * Ends the request with an error. The handler gets the error from the body and responds, unless it has begun to, or
   * has the whole body.
   */
  private abort(error: HttpError): void {
    if (this.response.headSent || this.content?.isComplete !== false) {
      this.connection.close();
      return;
    }

    this.abortedBy = error; // a handler that decodes may not ask for more of the body for hours
    this.content.fail(error);
  }

  holds(bytes: number): void {
    this.heldBytes = bytes;
    if (!this.response.isOver) this.connection.inbox.keep(bytes + this.addedBytes);
  }

  holdsMore(bytes: number): void {
    this.addedBytes += bytes;
    this.holds(this.heldBytes);
  }

  onAbort(run: (reason: Error) => void): Disposable {
    return this.content?.onFailure(run) ?? { [Symbol.dispose]: noop };
  }

  async turnToParse(bytes: number): Promise<void> {
    const turn = bytes === 0 ? null : this.connection.inbox.spend(COST.request + bytes * COST.textByte, "text");
    if (turn === null) return;

    await turn;
    this.throwIfAborted();
    this.options.work?.enter(this.content?.operation ?? "request");
  }

  named(operation: string): void {
    const { work } = this.options;
    if (work !== undefined) work.working = operation;
    if (this.content !== null) this.content.operation = operation;
  }

  get receivedBytes(): number {
    return this.content?.receivedBytes ?? 0;
  }

  get endsConnection(): boolean {
    return this.content?.endsConnection === true;
  }

  get remoteAddress(): string {
    const behindGateway = gatewayClient(this.headers, this.options.gatewayToken);
    if (behindGateway !== null) return behindGateway;
    return this.connection.isOfProxy ? clientAddress(this.peer, this.headers, this.options) : this.peer;
  }

  get frontEnd(): "loopback" | undefined {
    return gatewayClient(this.headers, this.options.gatewayToken) === null ? undefined : "loopback";
  }

  get isTls(): boolean {
    if (gatewayClient(this.headers, this.options.gatewayToken) !== null) return !this.headers.has(GATEWAY_PLAINTEXT);
    const reported = this.connection.isOfProxy ? clientSpokeTls(this.peer, this.headers, this.options) : null;
    return reported ?? this.options.tls !== null;
  }

  get clientConnection(): ClientConnection {
    if (this.frontEnd === "loopback") return gatewayConnection(this.headers);
    return clientConnection(this.peer, this.connection.socket.tls?.version ?? "", this.headers, this.options);
  }

  private get peer(): string {
    const address = this.connection.socket.remoteAddress;
    return address.startsWith("::ffff:") ? address.slice(7) : address; // an IPv4 client on a socket for both versions
  }

  get clientCertificate(): ClientCertificate | null {
    if (this.options.requestsCertificates !== true) return null;
    return this.connection.socket.tls?.clientCertificate() ?? null;
  }

  get client(): Client {
    if (this.knownClient === null) {
      const address = this.remoteAddress;
      const user = this.user === "" ? networkOf(address) : this.user;
      this.knownClient = { user, key: this.accessKey, address, request: this };
    }
    return this.knownClient;
  }

  /**
   * Checks the state of the connection instead of listening for events. An AbortController with listeners would cost
   * more than all other objects of a request.
   */
  throwIfAborted(): void {
    if (this.response.clientLeft) throw new HttpError("ClientGone", "the client disconnected");
    if (this.abortedBy !== null) throw this.abortedBy;
  }
}
