/**
 * The body of an HTTP request. Reads with back pressure, sends `100 Continue` when the body is first read, and drains
 * bodies that are not wanted. Sizes are in bytes, times in milliseconds.
 */

import type { Client } from "#base/core/client-queue.ts";
import type { DeadlineWatch } from "#base/core/deadline-watch.ts";
import type { Semaphore } from "#base/core/semaphore.ts";
import type { ByteSource, ChunkDecoding, Scatter } from "#base/core/streams/byte-stream.ts";
import type { TurnWatch } from "#base/core/turn-watch.ts";
import { step } from "#base/sys/disk.ts";
import { type FlowThreads, flowStep } from "#base/sys/flow-threads.ts";
import { BodyAdmission, UNQUEUED_BYTES_MAX } from "./body-admission.ts";
import { HttpError } from "./error.ts";
import { ChunkedFraming, type Framing, LengthFraming } from "./framing.ts";
import type { RequestHead } from "./head.ts";
import { COST, type Inbox } from "./intake.ts";
import { freeReceived, type Socket, type SocketCalls } from "./socket.ts";
import type { TurnQueue } from "./turn-queue.ts";

const SMALL_BODY_BYTES = 16 * 1024;
/**
 * A flow takes over if this much of the body is left. A client that gives it less than this before its deadline has to
 * send as much to the JavaScript thread first, so that one who trickles occupies no thread.
 */
const FLOW_BYTES_MIN = 256 * 1024;
/** Limits for draining an unwanted body: its intake cost, and its duration in multiples of `unwantedIdle`. */
const UNWANTED = { costMax: 256 * 1024 * 1024, pausesMax: 6 };

export interface BodyRules {
  /** Deadline for the next bytes of a body that is being read. */
  readonly bodyIdle: DeadlineWatch;
  /** Deadline for the next bytes of an unwanted body. */
  readonly unwantedIdle: DeadlineWatch;
  readonly arrivals: TurnQueue;
  readonly work?: TurnWatch | undefined;
  readonly calls: SocketCalls;
  /** Receive large bodies without TLS. Default: the JavaScript thread does. */
  readonly flowThreads?: FlowThreads | undefined;
}

/** The connection interface that a body uses. */
export interface BodyConnection {
  readonly inbox: Inbox;
  readonly socket: Socket;
  sendContinue(): void;
}

interface WantedBytes {
  readonly into: Scatter;
  readonly from: number;
  readonly chunks: ChunkDecoding | undefined;
}

export class RequestBody implements ByteSource {
  /** Bytes received so far, without the framing of chunks. */
  receivedBytes = 0;
  /** Name of the operation that reads the body, for the TurnWatch. */
  operation = "request";
  /** Whether the reader waits for the body's turn in the queue for memory. */
  isQueued = false;
  /** Makes the reservation that the next read needs first. Null if it needs none. */
  private reserve: (() => BodyAdmission) | null = null;
  private admission: BodyAdmission | null = null;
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
  /** Work that waits for something other than this body, and gives up if the body fails. */
  private onFailures: Set<(error: Error) => void> | null = null;
  private isUnwanted = false;
  /** The socket is paused, and Bun reads nothing more from it. */
  private isLent = false;
  /** No flow starts before `receivedBytes` has reached this. */
  private flowsFromBytes = 0;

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

  /** Whether the reader waits for bytes, which may be because the body is queued. */
  get awaitsClient(): boolean {
    return this.wake !== null || this.isQueued;
  }

  /** Whether the body needs reserved memory, and is still waiting for the reservation or has lost it. */
  get lacksReservation(): boolean {
    return this.isQueued || this.admission?.isReleased === true;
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

  /**
   * Makes the next read of a large body reserve memory in `pool` first. That replaces an earlier reservation: a form
   * is unsigned until its fields have been read.
   */
  reserveFrom(pool: Semaphore, request: { readonly client: Client }): void {
    if (this.restBytes <= UNQUEUED_BYTES_MAX) return;
    this.reserve = () => new BodyAdmission(pool, request.client, this.restBytes);
  }

  releaseReservation(): void {
    this.reserve = null;
    this.admission?.release();
  }

  /**
   * Requests the body's reservation, if it needs one. Returns null if the body may be read now, or a promise for its
   * turn.
   */
  private admit(): Promise<void> | null {
    const { reserve } = this;
    if (reserve === null) return null;

    this.releaseReservation();
    this.admission = reserve();
    const { turn } = this.admission;
    return turn === null ? null : this.waitInQueue(turn);
  }

  /** Leaves the body in the kernel's buffers until `turn` resolves. Throws HttpError if the body fails first. */
  private async waitInQueue(turn: Promise<void>): Promise<void> {
    const { bodyIdle } = this.rules;
    const timeout = Promise.withResolvers<never>();
    const deadline = bodyIdle.begin(() => timeout.reject(new HttpError("Overloaded", "too many concurrent uploads")));
    const failure = Promise.withResolvers<never>();
    using _ = this.onFailure(failure.reject);

    this.isQueued = true;
    this.connection.inbox.pause();
    try {
      await Promise.race([turn, timeout.promise, failure.promise]);
    } finally {
      this.isQueued = false;
      bodyIdle.end(deadline);
    }
  }

  /**
   * Returns the next piece of the body, or null at its end. Throws HttpError: ClientGone, BodyTimeout, MalformedBody,
   * or Overloaded if the body was queued for too long.
   */
  async next(): Promise<Uint8Array | null> {
    const turn = this.admit();
    if (turn !== null) await turn;

    if (this.awaitsContinue) this.connection.sendContinue();
    this.awaitsContinue = false;
    this.isLent = false;
    this.freeLastPiece();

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

  private freeLastPiece(): void {
    if (this.lent !== null) freeReceived(this.withHead ?? this.lent);
    this.lent = null;
    if (!this.isSmall) this.connection.inbox.lend(0);
  }

  /**
   * Lets a native thread receive body bytes directly into `into`. Returns null if that is impossible or not worthwhile
   * now. Rejects with HttpError ClientGone if the client leaves, and with the errors of `chunks.prepare`.
   */
  receive(into: Scatter, from: number, chunks?: ChunkDecoding): Promise<number> | null {
    const { framing, restBytes } = this;
    const { flowThreads } = this.rules;
    if (flowThreads === undefined || !(framing instanceof LengthFraming) || !this.isInSocket) return null;
    if (restBytes < (this.isLent ? 1 : FLOW_BYTES_MIN) || this.receivedBytes < this.flowsFromBytes) return null;

    this.freeLastPiece();
    return this.receiveByFlow(flowThreads, framing, { into, from, chunks });
  }

  /** Whether the next byte of the body is the next that the socket has. */
  private get isInSocket(): boolean {
    const { socket, inbox } = this.connection;
    const isWanted = this.reserve === null && !this.awaitsContinue && !this.isUnwanted && this.error === null;
    return isWanted && socket.descriptor !== null && inbox.first === undefined;
  }

  private async receiveByFlow(threads: FlowThreads, framing: LengthFraming, wanted: WantedBytes): Promise<number> {
    const { into, from, chunks } = wanted;
    const { socket, inbox } = this.connection;
    if (!this.isLent) await this.lendSocket();
    if (chunks !== undefined && this.isInSocket) await chunks.prepare();

    // The task gets a descriptor of its own, because Bun may close the socket's at any time.
    const own = this.isInSocket && threads.admits() ? this.rules.calls.duplicate(socket.descriptor as number) : -1;
    if (own < 0) return 0;

    const { restBytes } = this;
    const to = Math.min(into.totalBytes, from + restBytes);
    if (chunks !== undefined) chunks.rawBytesLeft = restBytes;
    const { results } = await threads.run([step.use(own, true), flowStep.receive(into, from, to, chunks)]);
    this.rules.work?.enter(this.operation);

    // After a reset Bun reads even a paused socket. The flow's bytes may then have a gap.
    if (inbox.first !== undefined) this.clientLeft();
    if (this.error !== null) throw this.error;

    const bytes = results[1] ?? 0;
    const rawBytes = chunks === undefined ? bytes : restBytes - chunks.rawBytesLeft;
    framing.skip(rawBytes);
    this.receivedBytes += rawBytes;
    threads.counts.uploadBytes += bytes;

    if (bytes < Math.min(to - from, FLOW_BYTES_MIN)) this.flowsFromBytes = this.receivedBytes + FLOW_BYTES_MIN;
    if (this.isComplete) inbox.resume(); // a paused socket does not notice a disconnect
    return bytes;
  }

  /**
   * Pauses the socket, so that a native thread can read it. Bun may be in the middle of reading the socket. In the next
   * turn of the event loop it is not.
   */
  private async lendSocket(): Promise<void> {
    this.connection.inbox.pause();
    await new Promise((resolve) => setImmediate(resolve));

    // Bytes that came meanwhile have resumed the socket, and are read first.
    this.isLent = this.isInSocket;
  }

  /**
   * Reads and discards the rest of the body, within limits (ADR 0047). Closing the connection while the client is still
   * sending would reset it, and the client would not see the response. Afterwards `isComplete` says whether the whole
   * body arrived.
   */
  async drain(): Promise<void> {
    this.isUnwanted = true;
    this.awaitsContinue = false;
    this.notify();

    const { unwantedIdle } = this.rules;
    let seenBytes = this.receivedBytes;
    let pauses = 0;
    const watched = unwantedIdle.begin(() => {
      const isSilent = this.receivedBytes === seenBytes;
      if (!isSilent) pauses++;
      if (isSilent || pauses === UNWANTED.pausesMax) this.timeOut(unwantedIdle);

      seenBytes = this.receivedBytes;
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

  /** Calls `run` when the body fails or has failed, until the result is disposed. */
  onFailure(run: (error: Error) => void): Disposable {
    if (this.error !== null) run(this.error);

    this.onFailures ??= new Set();
    this.onFailures.add(run);
    return { [Symbol.dispose]: () => this.onFailures?.delete(run) };
  }

  private timeOut({ deadlineMs }: DeadlineWatch): void {
    this.fail(new HttpError("BodyTimeout", `the request body stalled for ${deadlineMs} ms`));
  }

  /** Makes the reader, and whoever waits on its behalf, throw. */
  fail(error: HttpError): void {
    this.error ??= error;
    for (const run of this.onFailures ?? []) run(this.error);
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

  /** Waits for input. Returns null if the inbox has bytes, or a promise for bytes or an error. */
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
