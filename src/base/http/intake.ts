/**
 * The intake bounds how much the server reads from all clients in one event loop turn (ADR 0047). A connection that has
 * to wait keeps what it has already received in its Inbox, and leaves the rest in the kernel. Sizes are in bytes.
 */
import { networkOf } from "#base/core/formats/network-of.ts";
import type { MemoryHolder, MemoryShares } from "./memory-shares.ts";
import { freeReceived, type Socket } from "./socket.ts";
import type { TurnBudget } from "./turn-budget.ts";

/** The cost of reading, in units of one byte of a large body. */
export const COST = {
  turn: 8 * 1024 * 1024,
  /** A request, or a part of a long head. A turn begins 32 requests at most. */
  request: 256 * 1024,
  /** A piece of a body, however small. */
  piece: 8 * 1024,
  /** A byte between the chunks of a body, or one of a head or a target beyond the usual size. */
  parsedByte: 512,
  /** A parameter of a long query. */
  parameter: 4 * 1024,
  /** A byte of a document or a form that a handler parses. */
  textByte: 64,
  /** A body that is only discarded costs this many times as much. */
  unwanted: 4,
};
/** A socket is paused when its inbox reaches one of these limits. */
const INBOX = { bytesMax: 32 * 1024, restBytesMax: 512 * 1024, piecesMax: 64 };
/** Smaller inboxes are not accounted in the shares. The connection limit bounds their total. */
const COUNTED_BYTES_MIN = 8 * 1024;

/**
 * Addresses are served round-robin, and so are these kinds of input within one address. A flood of one kind delays only
 * that kind.
 */
export type InputKind =
  "first request" | "next request" | "pipelined request" | "long head" | "body" | "unwanted body" | "text";

/** State shared by the inboxes of a server. */
export interface Intake {
  readonly budget: TurnBudget;
  /** Bounds the inboxes of requests that a user has signed. */
  readonly signed: MemoryShares;
  /** Bounds all other inboxes, so that unauthenticated clients cannot take memory from uploads. */
  readonly unsigned: MemoryShares;
}

/** The bytes that a connection has received but that have not been consumed yet. */
export class Inbox {
  readonly network: string;
  /** Whether nothing more is read. */
  isGone = false;
  private pieces: Uint8Array[] = [];
  /** The oldest piece as it was received, if nothing but a head has been removed from it. Otherwise null. */
  private behindHead: Uint8Array | null = null;
  private bytes = 0;
  /** Bytes of an incomplete head that the parser holds. */
  private headBytes = 0;
  /** Bytes of the request that are kept elsewhere. */
  private keptBytes = 0;
  /** Size of the piece that the body's reader holds, which it keeps while waiting for a block. */
  private lentBytes = 0;
  private countedBytes = 0;
  /** The user who signed the current request, or "". */
  private user = "";
  /** The network of the client on whose behalf a proxy sent the current request, or "". */
  private forwarded = "";
  private isPaused = false;
  private kind: InputKind = "first request";

  constructor(
    private readonly socket: Socket,
    private readonly intake: Intake,
    private readonly holder: MemoryHolder,
  ) {
    this.network = networkOf(socket.remoteAddress);
  }

  /** The oldest piece. */
  get first(): Uint8Array | undefined {
    return this.pieces[0];
  }

  add(piece: Uint8Array): void {
    this.pieces.push(piece);
    this.bytes += piece.length;
    this.count();
  }

  /** Removes the first `count` bytes of the oldest piece. `headBytes`: what the parser holds afterwards. */
  skipHead(count: number, headBytes: number): void {
    const first = this.pieces[0] as Uint8Array;
    if (count === first.length) this.behindHead = null;
    else if (first.byteOffset === 0) this.behindHead = first;
    this.skip(count, headBytes);
  }

  /**
   * Like `skipHead`, for bytes of a body. Returns the whole received piece if they were all that followed the head in
   * it, so that it can be freed with them. Otherwise null.
   */
  skipBody(count: number): Uint8Array | null {
    const received = count === this.pieces[0]?.length ? this.behindHead : null;
    this.behindHead = null;
    this.skip(count, 0);
    return received;
  }

  private skip(count: number, headBytes: number): void {
    const first = this.pieces[0] as Uint8Array;
    this.bytes -= count;
    if (count === first.length) this.pieces.shift();
    else this.pieces[0] = first.subarray(count);
    this.headBytes = headBytes;
    this.count();
  }

  /** Frees the bytes that arrived behind the head. Call it if a connection ends before its body is read. */
  freeBehindHead(): void {
    if (this.behindHead !== null) freeReceived(this.behindHead);
  }

  /** Removes and returns all pieces. */
  clear(): Uint8Array[] {
    const { pieces } = this;
    this.pieces = [];
    this.behindHead = null;
    this.bytes = 0;
    this.headBytes = 0;
    this.lentBytes = 0;
    this.keep(0);
    return pieces;
  }

  /** Records how many bytes of the request are kept elsewhere. They count like those that were not read. */
  keep(bytes: number): void {
    this.keptBytes = this.isGone ? 0 : bytes;
    this.count();
  }

  lend(bytes: number): void {
    this.lentBytes = this.isGone ? 0 : bytes;
    this.count();
  }

  /** Names the user whose share the inbox counts against. "" is the client's address. */
  signedBy(user: string): void {
    this.account(0);
    this.lentBytes = 0;
    this.user = user;
    this.count();
  }

  /** Names the client of a proxy whose turns and unsigned share the inbox uses. "" is the proxy itself. */
  forwardedFor(network: string): void {
    this.account(0);
    this.forwarded = network;
    this.count();
  }

  /** Reports how much memory the inbox holds. A piece keeps all of its memory until its last byte is read. */
  private count(): void {
    const bytes = this.bytes + (this.first?.byteOffset ?? 0) + this.headBytes + this.keptBytes + this.lentBytes;
    this.account(bytes < COUNTED_BYTES_MIN ? 0 : bytes);
  }

  private account(bytes: number): void {
    if (bytes === this.countedBytes) return;

    this.countedBytes = bytes;
    if (this.user === "") this.intake.unsigned.set(this.forwarded || this.network, this.holder, bytes);
    else this.intake.signed.set(this.user, this.holder, bytes);
  }

  /**
   * Pauses the socket if the inbox is full, and resumes it otherwise. A paused socket does not notice a disconnect, so
   * if only a few `restBytes` of the body remain, they are all received.
   */
  regulate(restBytes: number): void {
    const bytesMax = INBOX.bytesMax + (restBytes <= INBOX.restBytesMax ? restBytes : 0);
    if (this.bytes >= bytesMax || this.pieces.length >= INBOX.piecesMax) this.pause();
    else this.resume();
  }

  pause(): void {
    if (!this.isPaused) this.socket.pause();
    this.isPaused = true;
  }

  resume(): void {
    if (this.isPaused) this.socket.resume();
    this.isPaused = false;
  }

  /**
   * Charges input to the budget of the event loop's turn. Returns null if this turn has the budget for `cost`, or a
   * promise for a later turn that does.
   */
  spend(cost: number, kind: InputKind): Promise<void> | null {
    this.kind = kind;
    return this.intake.budget.spend(cost, this);
  }

  /** The connection's identity in the budget's fair queue. */
  get client(): { readonly user: string; readonly address: string } {
    return { user: this.forwarded || this.network, address: this.kind };
  }
}
