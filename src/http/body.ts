/**
 * The body of an HTTP request. Reads with back pressure, sends `100 Continue` when the body is first read, and drains
 * bodies that are not wanted. Sizes are in bytes, times in milliseconds.
 */

import type { DeadlineWatch } from "../core/deadline-watch.ts";
import type { ByteSource } from "../core/streams/byte-stream.ts";
import type { TurnWatch } from "../core/turn-watch.ts";
import { HttpError } from "./error.ts";
import { ChunkedFraming, type Framing, LengthFraming } from "./framing.ts";
import type { RequestHead } from "./head.ts";
import { COST, type Inbox } from "./intake.ts";
import { freeReceived } from "./socket.ts";
import type { TurnQueue } from "./turn-queue.ts";

const SMALL_BODY_BYTES = 16 * 1024;
/** Limits for draining an unwanted body: its intake cost, and its duration in multiples of `unwantedIdle`. */
const UNWANTED = { costMax: 256 * 1024 * 1024, pausesMax: 6 };

export interface BodyRules {
  /** Deadline for the next bytes of a body that is being read. */
  readonly bodyIdle: DeadlineWatch;
  /** Deadline for the next bytes of an unwanted body. */
  readonly unwantedIdle: DeadlineWatch;
  readonly arrivals: TurnQueue;
  readonly work?: TurnWatch | undefined;
}

/** The connection interface that a body uses. */
export interface BodyConnection {
  readonly inbox: Inbox;
  sendContinue(): void;
}

export class RequestBody implements ByteSource {
  /** Bytes received so far, without the framing of chunks. */
  receivedBytes = 0;
  /** Name of the operation that reads the body, for the TurnWatch. */
  operation = "request";
  private readonly framing: Framing;
  private readonly isSmall: boolean;
  private awaitsContinue: boolean;
  /** The reason why no more can be read. */
  private error: HttpError | null = null;
  /** The reader's last piece. Its bytes are valid until the next read. */
  private lent: Uint8Array | null = null;
  /**
   * The received piece with the head, if `lent` is the rest of it. Left to the collector, the first pieces of a few
   * hundred uploads take more memory than all budgets together.
   */
  private withHead: Uint8Array | null = null;
  /** Cost of the last piece, charged to the intake budget before the next one is read. */
  private unpaidCost = 0;
  /** Called when bytes arrive or an error occurs. */
  private wake: (() => void) | null = null;
  private isUnwanted = false;

  constructor(
    private readonly head: RequestHead,
    private readonly connection: BodyConnection,
    private readonly rules: BodyRules,
  ) {
    const { bodyBytes } = head;
    this.framing = bodyBytes === null ? new ChunkedFraming() : new LengthFraming(bodyBytes);
    this.isSmall = bodyBytes !== null && bodyBytes <= SMALL_BODY_BYTES;
    this.awaitsContinue = head.expectsContinue;
  }

  /** Bytes that were not read yet. Infinity for a body in chunks. */
  get restBytes(): number {
    return (this.head.bodyBytes ?? Number.POSITIVE_INFINITY) - this.receivedBytes;
  }

  get isComplete(): boolean {
    return this.framing.isComplete;
  }

  /**
   * Whether the connection must be closed after the response: the body is broken, too much of it is left, or the client
   * waits for `100 Continue` and may or may not send it.
   */
  get endsConnection(): boolean {
    return !this.isComplete && (this.restBytes > SMALL_BODY_BYTES || this.awaitsContinue || this.error !== null);
  }

  /** Throws HttpError: ClientGone, BodyTimeout or MalformedBody. */
  async next(): Promise<Uint8Array | null> {
    if (this.awaitsContinue) this.connection.sendContinue();
    this.awaitsContinue = false;
    if (this.lent !== null) freeReceived(this.withHead ?? this.lent);
    this.lent = null;
    if (!this.isSmall) this.connection.inbox.lend(0);
    for (;;) {
      this.rules.work?.enter(this.operation); // the work that follows belongs to the operation
      if (this.isUnwanted) throw new HttpError("ClientGone", "the body was refused");
      if (this.isComplete) return null;
      if (this.error !== null) throw this.error;
      const waiting = this.pay("body") ?? this.more();
      if (waiting !== null) await waiting;
      else this.lent = this.take();
      if (this.lent === null) continue;
      if (!this.isSmall) this.connection.inbox.lend(this.lent.length);
      return this.lent;
    }
  }

  /**
   * Reads and discards the rest of the body, within limits (ADR 0030). Closing the connection while the client is still
   * sending would reset it, and the client would not see the response. Afterwards `isComplete` says whether the whole
   * body arrived.
   */
  async drain(): Promise<void> {
    this.isUnwanted = true;
    this.awaitsContinue = false;
    this.notify();
    const { unwantedIdle } = this.rules;
    let [seen, pauses] = [this.receivedBytes, 0];
    const watched = unwantedIdle.begin(() => {
      if (this.receivedBytes === seen || ++pauses === UNWANTED.pausesMax) this.timeOut(unwantedIdle);
      seen = this.receivedBytes;
      watched.ticks = 0;
      unwantedIdle.watch(watched);
    });
    for (let cost = 0; !this.isComplete && this.error === null && cost < UNWANTED.costMax; ) {
      const waiting = this.pay("unwanted body") ?? this.more();
      if (waiting !== null) {
        await waiting;
        continue;
      }
      const piece = this.take();
      if (piece !== null) freeReceived(this.withHead ?? piece);
      cost += this.unpaidCost;
    }
    unwantedIdle.end(watched);
  }

  /** Wakes a waiting reader because the inbox has bytes. Returns whether one consumed them synchronously. */
  notify(): boolean {
    const { wake } = this;
    this.wake = null;
    if (wake === null) return false;
    if (this.isSmall) return this.rules.arrivals.goOn(wake);
    wake();
    return true;
  }

  clientLeft(): void {
    if (!this.isComplete) this.fail(new HttpError("ClientGone", "the client disconnected while sending the body"));
  }

  private timeOut({ deadlineMs }: DeadlineWatch): void {
    this.fail(new HttpError("BodyTimeout", `the request body stalled for ${deadlineMs} ms`));
  }

  private fail(error: HttpError): void {
    this.error ??= error;
    this.notify();
  }

  /** Charges the last piece to the budget. Returns null if the next one may be read in this turn. */
  private pay(kind: "body" | "unwanted body"): Promise<void> | null {
    if (this.unpaidCost === 0) return null;
    const { inbox } = this.connection;
    const turn = inbox.spend(kind === "body" ? this.unpaidCost : this.unpaidCost * COST.unwanted, kind);
    this.unpaidCost = 0;
    if (turn !== null) inbox.pause();
    return turn;
  }

  /** Returns null if the inbox has bytes, or a promise for bytes or an error. */
  private more(): Promise<void> | null {
    const { inbox } = this.connection;
    if (inbox.first !== undefined) return null;
    const { promise, resolve } = Promise.withResolvers<void>();
    const { bodyIdle } = this.rules;
    const waiting = bodyIdle.begin(() => this.timeOut(bodyIdle));
    this.wake = () => {
      bodyIdle.end(waiting);
      resolve();
    };
    inbox.resume();
    return promise;
  }

  /** Takes bytes from the inbox. Returns null if they hold no data. */
  private take(): Uint8Array | null {
    const { framing } = this;
    const { inbox } = this.connection;
    const data = framing.decode(inbox.first as Uint8Array);
    if (data === null) {
      this.fail(new HttpError("MalformedBody", "the chunks of the request body are malformed"));
      return null;
    }
    const received = inbox.skipBody(framing.usedBytes);
    this.withHead = this.isSmall ? null : received;
    this.receivedBytes += data.length;
    inbox.regulate(this.restBytes);
    const frameBytes = framing.usedBytes - data.length;
    this.unpaidCost = Math.max(COST.piece, data.length) + frameBytes * COST.parsedByte;
    return data.length === 0 ? null : data;
  }
}
