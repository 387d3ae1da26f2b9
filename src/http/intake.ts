/**
 * The intake bounds what the server reads from all clients in one turn of the event loop (ADR 0047). A connection
 * that has to wait keeps what it has received in its Inbox, and the rest stays with the kernel. Sizes are in bytes.
 */
import { networkOf } from "../core/formats/network-of.ts";
import type { Holder, MemoryShares } from "./memory-shares.ts";
import type { Socket } from "./socket.ts";
import type { TurnBudget } from "./turn-budget.ts";

/** What reading costs, in units of one byte of a large body. */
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
/** A socket is paused when its inbox holds so much. */
const INBOX = { bytesMax: 32 * 1024, restBytesMax: 512 * 1024, piecesMax: 64 };
/** An inbox with less is not counted in the shares. The limit for connections bounds those. */
const COUNTED_BYTES_MIN = 8 * 1024;

/** Addresses take turns, and so do these kinds of input of one address. A flood of one kind delays only that kind. */
export type InputKind =
  | "first request"
  | "next request"
  | "pipelined request"
  | "long head"
  | "body"
  | "unwanted body"
  | "text";

/** What the inboxes of a server share. */
export interface Intake {
  readonly budget: TurnBudget;
  /** Bounds the inboxes of requests that a user has signed. */
  readonly signed: MemoryShares;
  /** Bounds all other inboxes, so that a client without credentials takes no room from uploads. */
  readonly unsigned: MemoryShares;
}

/** The bytes that a connection has received and nobody has read yet. */
export class Inbox {
  readonly network: string;
  /** Whether nothing more is read. */
  isGone = false;
  private pieces: Uint8Array[] = [];
  private bytes = 0;
  /** Bytes of an incomplete head that the parser holds. */
  private headBytes = 0;
  /** Bytes of the request that are kept elsewhere. */
  private keptBytes = 0;
  /** Bytes of the piece that the reader of the body has. It keeps them while it waits for a block. */
  private lentBytes = 0;
  private countedBytes = 0;
  /** Who signed the request that is under way, or "". */
  private user = "";
  /** The network of the client for whom a proxy has sent the request that is under way, or "". */
  private forwarded = "";
  private isPaused = false;
  private kind: InputKind = "first request";

  constructor(
    private readonly socket: Socket,
    private readonly intake: Intake,
    private readonly holder: Holder,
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
  skip(count: number, headBytes = 0): void {
    const first = this.pieces[0] as Uint8Array;
    this.bytes -= count;
    if (count === first.length) this.pieces.shift();
    else this.pieces[0] = first.subarray(count);
    this.headBytes = headBytes;
    this.count();
  }

  /** Removes and returns all pieces. */
  clear(): Uint8Array[] {
    const { pieces } = this;
    this.pieces = [];
    this.bytes = 0;
    this.headBytes = 0;
    this.lentBytes = 0;
    this.keep(0);
    return pieces;
  }

  /** Notes how many bytes of the request are kept elsewhere. They count like those that were not read. */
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

  /** A piece keeps all of its memory until its last byte is read. */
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
   * Pauses the socket if the inbox is full, and else resumes it. A paused socket misses that its client has left. So
   * the `restBytes` that a body still has are all received if they are few.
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

  /** Returns null if this turn has room for work of that cost, or a promise for the turn that has. */
  spend(cost: number, kind: InputKind): Promise<void> | null {
    this.kind = kind;
    return this.intake.budget.spend(cost, this);
  }

  /** The place of the connection in the queue of the budget. */
  get client(): { readonly user: string; readonly address: string } {
    return { user: this.forwarded || this.network, address: this.kind };
  }
}
