/**
 * HttpConnection serves the requests on one socket, one at a time (ADR 0047). The next request is not parsed until the
 * previous response has been sent, so a client that sends without reading only fills its own buffers.
 */
import type { Client } from "#base/core/client-queue.ts";
import type { DeadlineWatch, Watched } from "#base/core/deadline-watch.ts";
import { type BodyConnection, type BodyRules, RequestBody } from "./body.ts";
import { HeadParser, type RequestHead } from "./head.ts";
import { COST, Inbox, type InputKind, type Intake } from "./intake.ts";
import type { MemoryHolder, MemoryShares } from "./memory-shares.ts";
import { type ResponseConnection, statusLine } from "./response.ts";
import { freeReceived, type Socket, type SocketEvents } from "./socket.ts";
import { SocketConnection } from "./socket-connection.ts";
import type { Upgrade } from "./upgrade.ts";

/** Bytes of a head that are parsed in one step. */
const HEAD_STEP_BYTES = 4096;
const USUAL_HEAD_BYTES = 8 * 1024;
/** A path and a query cost more than headers, because they are split, decoded and sorted. */
const USUAL_TARGET_BYTES = 1024;
/** Bytes that are read and discarded after the last response, before the socket is closed. */
const LINGER_BYTES_MAX = 256 * 1024;
const CONTINUE = Buffer.from(`${statusLine(100)}\r\n`);
const UNAVAILABLE = Buffer.from(`${statusLine(503)}Retry-After: 1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);

export interface ConnectionRules extends BodyRules {
  readonly intake: Intake;
  /** Bounds what responses hold until their clients have read it. */
  readonly unread: MemoryShares;
  readonly headerBytesMax: number;
  /** Deadline for the first byte of a request. */
  readonly idle: DeadlineWatch;
  /** Deadline from the first byte of a request to the end of its headers. */
  readonly headTime: DeadlineWatch;
  /** Deadline for the client to read the end of a response. */
  readonly stalled: DeadlineWatch;
  readonly upgrade?: Upgrade | undefined;
  readonly cutOff: (client: Client, why: string) => void;
  readonly failed: (error: unknown) => void;
}

export interface ConnectionOwner {
  /** Called when a request has arrived. The connection waits for `finish` to be called. */
  requested(connection: HttpConnection, head: RequestHead, body: RequestBody | null): void;
  /** Called when the response has been sent, or the connection was closed first. */
  onResponded(connection: HttpConnection): void;
  /** Called when the connection has authenticated as a peer node. */
  exempted(connection: HttpConnection): void;
  closed(connection: HttpConnection): void;
}

export class HttpConnection implements SocketEvents, BodyConnection, ResponseConnection {
  readonly inbox: Inbox;
  /** Whether it comes from a trusted proxy. */
  isOfProxy = false;
  isLast = false;
  isClosed = false;
  /** True from the start, because the first request may still be in the kernel's buffer when the connection is shed. */
  needsStatusLine = true;
  onDrain: (() => void) | null = null;
  private state: "reading" | "queued" | "serving" | "lingering" | "over" = "reading";
  private kind: InputKind = "first request";
  private parser: HeadParser | null = null;
  /** The request whose handler is running, or null. */
  running: { readonly hasStopped: boolean; look(): void } | null = null;
  private body: RequestBody | null = null;
  /** The entry in the shares of unread responses, until the socket has drained. */
  private unread: (MemoryHolder & { readonly user: string }) | null = null;
  private lingeredBytes = 0;
  private deadline: DeadlineWatch | null = null;
  private readonly watched: Watched = { ticks: 0, late: () => this.late() };

  constructor(
    readonly socket: Socket,
    private readonly owner: ConnectionOwner,
    private readonly rules: ConnectionRules,
  ) {
    this.inbox = new Inbox(socket, rules.intake, this);
    socket.events = this;
    this.setDeadline(rules.idle);
  }

  get network(): string {
    return this.inbox.network;
  }

  /** Whether a request is in flight. */
  get isBusy(): boolean {
    return this.state === "serving";
  }

  get isExpendable(): boolean {
    return this.body?.lacksReservation === true || this.running?.hasStopped === true;
  }

  received(bytes: Uint8Array): void {
    if (this.state === "lingering" || this.state === "over") {
      this.lingeredBytes += bytes.length;
      freeReceived(bytes);
      if (this.lingeredBytes > LINGER_BYTES_MAX) this.close();
      return;
    }

    this.inbox.add(bytes);
    if (this.state === "reading") this.readHead();
    else if (this.body?.notify() === true) return;
    this.holdRest();
  }

  countUnread(client: Client, keptBytes: number): void {
    const { socket, rules } = this;
    // The TLS layer has its own copy of what it could not send.
    const bytes = keptBytes + (socket.tls === null ? 0 : socket.unsentBytes);
    if (bytes === 0 || this.isClosed) return;

    const drop = (): void => {
      rules.cutOff(client, "it is not reading its responses, and other requests need the memory");
      this.close();
    };
    this.unread ??= { user: client.user, drop };
    rules.unread.set(this.unread.user, this.unread, bytes);
  }

  drained(): void {
    if (this.unread !== null) this.rules.unread.remove(this.unread.user, this.unread);
    this.unread = null;

    const { onDrain } = this;
    this.onDrain = null;
    onDrain?.();
  }

  closed(): void {
    if (this.isClosed) return;
    this.isClosed = true;

    if (this.state === "serving") this.owner.onResponded(this);
    this.inbox.freeBehindHead();
    this.endHttp().forEach(freeReceived);
    this.body?.clientLeft();

    this.drained();
    this.owner.closed(this);
  }

  /** Closes the connection. A request without a response gets a best-effort 503. */
  close(): void {
    if (this.needsStatusLine) this.socket.write(UNAVAILABLE);
    this.socket.close();
    this.closed();
  }

  drop(): void {
    this.rules.cutOff({ user: "", address: this.network }, "other requests need the memory that it holds");
    this.close();
  }

  sendContinue(): void {
    this.socket.write(CONTINUE);
  }

  finish(): void {
    const { body } = this;
    if (this.isClosed) return;

    if (body === null || body.isComplete) this.flush();
    else body.drain().then(() => this.flush(), this.rules.failed);
  }

  /** Waits until the response has been sent, then continues with the next request. */
  private flush(): void {
    if (this.isClosed) return;
    if (this.socket.unsentBytes > 0) {
      this.setDeadline(this.rules.stalled);
      this.onDrain = () => this.flush();
      return;
    }

    this.owner.onResponded(this);
    const keepsAlive = !this.isLast && this.body?.isComplete !== false;
    this.inbox.keep(0);
    this.inbox.signedBy("");
    this.body = null;

    if (!keepsAlive) {
      this.linger();
      return;
    }

    this.state = "reading";
    this.kind = this.inbox.first === undefined ? "next request" : "pipelined request";
    this.setDeadline(this.rules.idle);
    this.readHead();
  }

  /** Applies back pressure to received bytes that have no reader yet. */
  private holdRest(): void {
    if (this.body?.isQueued === true) return; // its socket stays paused
    if (this.inbox.first !== undefined) this.inbox.regulate(this.body?.restBytes ?? 0);
  }

  /** Parses the received part of a request head, as far as this turn's budget allows. */
  private readHead(): void {
    const { inbox } = this;
    while (this.state === "reading") {
      if (inbox.first === undefined) {
        inbox.resume();
        return;
      }

      this.needsStatusLine = true;
      // Any step may be the last one, after which a handler goes through the whole head.
      const headBytes = this.parser?.headBytes ?? 0;
      const cost = COST.request + Math.max(0, headBytes - USUAL_HEAD_BYTES) * COST.parsedByte;
      const turn = inbox.spend(cost, headBytes > 0 ? "long head" : this.kind);
      if (turn === null) {
        this.parse();
      } else {
        this.state = "queued";
        turn.then(() => this.takeTurn(), this.rules.failed);
      }
    }
  }

  private takeTurn(): void {
    if (this.state !== "queued") return;

    this.state = "reading";
    this.parse();
    this.readHead();
    this.holdRest();
  }

  private parse(): void {
    const { inbox, rules } = this;
    const bytes = inbox.first as Uint8Array;
    const isFirstByte = this.parser === null && this.kind === "first request";
    if (isFirstByte && rules.upgrade !== undefined && bytes[0] === rules.upgrade.firstByte) {
      this.upgrade(rules.upgrade);
      return;
    }

    this.parser ??= new HeadParser(rules.headerBytesMax);
    const head = this.parser.push(bytes.length > HEAD_STEP_BYTES ? bytes.subarray(0, HEAD_STEP_BYTES) : bytes);
    if (head.kind === "refusal") {
      this.refuse(head.status);
      return;
    }

    inbox.skipHead(this.parser.usedBytes, this.parser.headBytes);
    if (head.kind === "incomplete") {
      if (this.deadline !== rules.headTime) this.setDeadline(rules.headTime);
    } else if (head.target.length > USUAL_TARGET_BYTES) {
      this.serveInTurn(head);
    } else {
      this.serve(head);
    }
  }

  /** Serves a request with a long target in a turn that has the budget for it. */
  private serveInTurn(head: RequestHead): void {
    const { target } = head;
    const cost = (target.length - USUAL_TARGET_BYTES) * COST.parsedByte + target.split("&").length * COST.parameter;
    const turn = this.inbox.spend(cost, "long head");
    if (turn === null) {
      this.serve(head);
      return;
    }

    this.state = "queued";
    this.inbox.keep(target.length);
    turn.then(() => {
      if (this.state !== "queued") return;
      this.inbox.keep(0);
      this.serve(head);
      this.holdRest();
    }, this.rules.failed);
  }

  private serve(head: RequestHead): void {
    this.state = "serving";
    this.setDeadline(null);
    if (!head.keepsAlive) this.isLast = true;

    if (head.bodyBytes !== 0) {
      this.body = new RequestBody(head, this, this.rules);
    } else if (head.expectsContinue && head.headers.has("content-length")) {
      // No body is to be sent, but botocore needs the interim response. Without it, botocore takes the final response
      // for that of its next request, too, and hangs.
      this.sendContinue();
    }

    if (this.inbox.first === undefined) this.inbox.resume(); // a paused socket does not notice a disconnect
    this.owner.requested(this, head, this.body);
  }

  private upgrade(upgrade: Upgrade): void {
    const connection = new SocketConnection(this.socket, this.endHttp(), () => this.closed());
    upgrade.accept(connection, () => this.owner.exempted(this));
  }

  private refuse(status: number): void {
    this.socket.write(Buffer.from(`${statusLine(status)}Connection: close\r\nContent-Length: 0\r\n\r\n`));
    this.linger();
  }

  /**
   * Ends the connection in two steps (RFC 9112 §9.6). A socket that is closed with unread bytes is reset, and its
   * client may lose the last response.
   */
  private linger(): void {
    this.endHttp().forEach(freeReceived);
    this.state = "lingering";
    this.setDeadline(this.rules.idle);
    this.inbox.resume();

    if (this.socket.unsentBytes === 0) this.socket.shutdown();
    else this.onDrain = () => this.socket.shutdown();
  }

  /** Reads no more requests. Returns the bytes that were received and not read. */
  private endHttp(): Uint8Array[] {
    this.state = "over";
    this.needsStatusLine = false;
    this.setDeadline(null);
    this.parser?.close();
    this.parser = null;
    this.inbox.isGone = true;
    return this.inbox.clear();
  }

  private setDeadline(deadline: DeadlineWatch | null): void {
    this.deadline?.end(this.watched);
    this.deadline = deadline;
    this.watched.ticks = 0;
    deadline?.watch(this.watched);
  }

  private late(): void {
    const hasNoRequest = this.deadline === this.rules.idle && this.state === "reading";
    if (hasNoRequest) this.needsStatusLine = false;

    if (this.deadline === this.rules.headTime) this.refuse(408);
    else this.close();
  }
}
