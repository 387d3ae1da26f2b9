/**
 * SftpChannel serves the requests of one channel in order, with back-pressure. While the client leaves responses
 * unread, its requests wait unparsed, and when many wait, the channel's window is not renewed. The socket is never
 * paused, because the window adjustments that let the responses leave arrive on it too.
 */
import type { EventEmitter } from "node:events";
import { WINDOW_THRESHOLD, windowAdjust } from "ssh2/lib/Channel.js";
import type { Clock } from "#base/sys/clock.ts";

/** No request is served while the channel and the socket below it have more unread than this. */
export const UNREAD_HIGH_WATER = { bytes: 2 * 1024 * 1024, responses: 256 };
/** A client that stays above the high-water mark for this long is disconnected. */
export const STALL_MS = 600_000;
/**
 * Above this many waiting bytes the window of 2 MiB is not renewed. paramiko, when it copies a file within a channel,
 * sends 100 writes of 32 KiB behind all its reads before it takes their responses.
 */
const INBOX_HIGH_WATER_BYTES = 3 * 1024 * 1024;
/** Is parsed at once, and can hold some thousand requests. */
const PIECE_BYTES = 32 * 1024;
/** About the memory of a parsed request, without its data. */
const REQUEST_BYTES = 256;
const REQUESTS =
  "OPEN READ WRITE CLOSE FSTAT FSETSTAT OPENDIR READDIR STAT LSTAT SETSTAT REMOVE MKDIR RMDIR RENAME REALPATH";

/** The `ssh2` package's side of a channel. */
export interface RawChannel extends EventEmitter {
  /** Responses that wait for the client's window. The package has no public way to see them. */
  readonly _buffer: readonly Buffer[];
  readonly _protocol: { exitStatus(channel: number, status: number): void };
  readonly incoming: { readonly window: number; readonly state: string };
  readonly outgoing: { readonly id: number; readonly state: string; readonly packetSize: number };
  /** Parses what the client has sent; null is its end. If it returns false, the package does not renew the window. */
  push(data: Buffer | null): boolean | undefined;
  end(): void;
}

export interface SftpRequest {
  readonly name: string;
  readonly id: number;
  readonly fields: readonly unknown[];
}

export interface Unread {
  readonly bytes: number;
  readonly responses: number;
}

export interface ChannelOwner {
  readonly clock: Clock;
  isConnected(): boolean;
  disconnect(): void;
  /** What has left the channels, and waits for the socket or for a key exchange. */
  unsent(): Unread;
  /** Serves one request. Resolves when the response has been given to the channel, or the connection has ended. */
  answer(request: SftpRequest): Promise<void>;
}

export class SftpChannel {
  private readonly inbox: Buffer[] = [];
  private inboxBytes = 0;
  private readonly requests: SftpRequest[] = [];
  private hasInputEnded = false;
  private readonly parse: RawChannel["push"];
  private resume: (() => void) | null = null;

  constructor(
    private readonly raw: RawChannel,
    private readonly owner: ChannelOwner,
  ) {
    this.parse = raw.push.bind(raw);
    raw.push = (data) => {
      this.receive(data);
      return false;
    };

    for (const name of REQUESTS.split(" ")) {
      raw.on(name, (id: number, ...fields: unknown[]) => this.requests.push({ name, id, fields }));
    }
  }

  /** The memory of the requests that wait. */
  get waitingBytes(): number {
    return this.inboxBytes + this.requests.length * REQUEST_BYTES;
  }

  get unread(): Unread {
    return unreadOf(this.raw._buffer);
  }

  /**
   * Serves the channel's requests until the channel or the connection has ended. Rejects with an exception of the
   * package.
   */
  async serve(): Promise<void> {
    while (this.owner.isConnected()) {
      const request = this.requests[0];

      if (this.isBlocked()) {
        await this.waitForClient();
      } else if (request !== undefined) {
        // The rest of an abandoned download is not fetched.
        if (request.name !== "READ" || canRespond(this.raw)) await this.owner.answer(request);
        this.requests.shift();
      } else if (this.inbox.length > 0) {
        await this.parsePiece();
      } else if (this.hasInputEnded) {
        return this.finish();
      } else {
        await this.nextWake();
      }
    }
  }

  /**
   * Resumes the channel. To be called when the client may have sent or read something, and when the connection has
   * ended.
   */
  wake(): void {
    this.renewWindow();
    this.resume?.();
  }

  private nextWake(): Promise<void> {
    return new Promise((resolve) => {
      this.resume = resolve;
    });
  }

  /** Copies, and joins small packets: a packet of one byte must not hold the buffer in which it arrived. */
  private receive(data: Buffer | null): void {
    if (data === null) this.hasInputEnded = true;
    if (data === null || this.hasInputEnded) return;

    for (let at = 0; at < data.length; at += PIECE_BYTES) {
      const piece = data.subarray(at, at + PIECE_BYTES);
      const fits = (this.inbox.at(-1)?.length ?? PIECE_BYTES) + piece.length <= PIECE_BYTES;
      const before = fits ? this.inbox.splice(-1) : [];
      this.inbox.push(Buffer.concat([...before, piece]));
    }
    this.inboxBytes += data.length;
  }

  private async parsePiece(): Promise<void> {
    const piece = this.inbox.shift() as Buffer;
    this.inboxBytes -= piece.length;
    this.parse(piece);
    this.renewWindow();

    // Many requests need no I/O, and a full inbox of them would stop all other connections.
    await this.owner.clock.yieldNow();
  }

  private renewWindow(): void {
    const isWanted = !this.hasInputEnded && this.raw.incoming.window <= WINDOW_THRESHOLD;
    if (isWanted && this.inboxBytes <= INBOX_HIGH_WATER_BYTES) windowAdjust(this.raw);
  }

  /**
   * Returns whether the client has left too many responses unread. Other channels do not count: a client may leave one
   * unread while it waits for another.
   */
  private isBlocked(): boolean {
    if (!canRespond(this.raw)) return false;

    const own = this.unread;
    const shared = this.owner.unsent();
    return (
      own.bytes + shared.bytes > UNREAD_HIGH_WATER.bytes ||
      own.responses + shared.responses > UNREAD_HIGH_WATER.responses
    );
  }

  private async waitForClient(): Promise<void> {
    const cancel = this.owner.clock.after(STALL_MS, () => this.owner.disconnect());
    while (this.owner.isConnected() && this.isBlocked()) await this.nextWake();
    cancel();
  }

  private finish(): void {
    const { raw } = this;
    this.parse(null);

    // `scp` takes a channel that ends without an exit status for a failure.
    if (raw.outgoing.state === "open") raw._protocol.exitStatus(raw.outgoing.id, 0);
    raw.end();
  }
}

/**
 * Returns whether the channel is still open both ways. The package throws for a response after the client's end of
 * input.
 */
export function canRespond({ incoming, outgoing }: RawChannel): boolean {
  return incoming.state === "open" && outgoing.state === "open";
}

export function unreadOf(buffers: readonly Buffer[]): Unread {
  return { bytes: buffers.reduce((sum, { length }) => sum + length, 0), responses: buffers.length };
}
