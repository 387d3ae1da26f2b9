/**
 * FrameWriter: batches the frames of one event-loop tick into as few writes as possible. Small frames are copied into
 * one buffer; a bulk payload is written in place.
 */
import { assert } from "#base/core/assert.ts";
import type { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import type { Connection } from "#base/sys/connection.ts";
import { checkOf, type FrameHead, HEAD_BYTES } from "./frame.ts";

const BATCH_BYTES = 256 * 1024;
/** A node has four connections for each peer, and most of them carry little. So a batch grows on demand. */
const FIRST_BATCH_BYTES = 4 * 1024;
/** Smaller bulk is copied: a write of its own costs more. */
const COPIED_MAX = 16 * 1024;
/** Pieces are passed to the connection together until they have this size. */
const GATHERED_BYTES = 1024 * 1024;

interface Piece {
  readonly bytes: Uint8Array;
  /** The number of the last frame that this piece completes. */
  readonly last: number;
}

export class FrameWriter {
  private batch = new Uint8Array(new ArrayBuffer(FIRST_BATCH_BYTES));
  private view = new DataView(this.batch.buffer);
  private used = 0;
  private cutAt = 0;
  private queue: Piece[] = [];
  private queuedBytes = 0;
  private frames = 0;
  private written = 0;
  private isPlanned = false;
  private isOver = false;
  private unsent: (() => void)[] = [];

  /** Creates the writer of one connection. `later` runs a callback at the end of the event-loop tick. */
  constructor(
    private readonly connection: Connection,
    private readonly later: (run: () => void) => void,
    private readonly traffic = { sentBytes: 0 },
  ) {}

  /**
   * Queues a frame and returns its number, for `isWritten`. The bulk must not change until the frame has a response or
   * `onSent` is called.
   */
  send(head: FrameHead, fields: MsgpackWriter | null, bulk: Uint8Array | null = null, onSent?: () => void): number {
    const fieldBytes = fields?.length ?? 0;
    const copied = bulk !== null && bulk.length <= COPIED_MAX ? bulk.length : 0;
    this.makeRoom(HEAD_BYTES + fieldBytes + copied);

    const { view, batch, used } = this;
    view.setUint32(used + 4, fieldBytes);
    view.setUint32(used + 8, bulk?.length ?? 0);
    view.setUint32(used + 12, head.id);
    view.setUint32(used + 16, ((head.kind << 24) | (head.number << 16) | head.drive) >>> 0);
    view.setUint32(used + 20, (head.place << 16) >>> 0);

    if (fieldBytes > 0) fields?.copyTo(batch, used + HEAD_BYTES);
    this.used = used + HEAD_BYTES + fieldBytes;
    view.setUint32(used, checkOf(batch.subarray(used + 4, this.used)));
    this.frames++;

    if (bulk !== null && copied > 0) {
      batch.set(bulk, this.used);
      this.used += copied;
    } else if (bulk !== null) {
      this.cut(this.frames - 1);
      this.enqueue({ bytes: bulk, last: this.frames });
    }

    if (onSent !== undefined) this.unsent.push(onSent);
    this.plan();
    return this.frames;
  }

  /** Whether the whole frame has been passed to the connection, so that the peer may have it. */
  isWritten(frame: number): boolean {
    return frame <= this.written;
  }

  /** Unsent bytes, here and in the connection. */
  get waitingBytes(): number {
    return this.queuedBytes + this.used - this.cutAt + this.connection.unsentBytes;
  }

  drained(): void {
    this.flush();
  }

  /** Drops the unsent frames, after the connection was closed. No caller's memory is read any more. */
  end(): void {
    this.isOver = true;
    this.queue = [];
    this.notifySent();
  }

  private plan(): void {
    if (this.isPlanned || this.isOver || this.connection.isFull) return;

    this.isPlanned = true;
    this.later(() => {
      this.isPlanned = false;
      this.flush();
    });
  }

  private flush(): void {
    if (this.isOver) return;
    this.cut(this.frames);

    let done = 0;
    while (done < this.queue.length && !this.connection.isFull) {
      done = this.writeFrom(done);
      if (this.isOver) return;
    }
    this.queue.splice(0, done);

    if (this.queue.length === 0 && this.connection.unsentBytes === 0) {
      if (this.batch.length > BATCH_BYTES) this.renew(BATCH_BYTES);
      this.used = 0;
      this.cutAt = 0;
      this.notifySent();
    } else if (this.used > BATCH_BYTES / 2) {
      this.renew(BATCH_BYTES);
    }
  }

  /** Writes the queued piece at `at`, with those after it if the connection gathers. Returns the next index. */
  private writeFrom(at: number): number {
    const { connection, queue } = this;
    if (connection.writeAll === undefined || at + 1 === queue.length) {
      connection.write(this.dequeue(at));
      return at + 1;
    }

    const pieces: Uint8Array[] = [];
    const before = this.queuedBytes;
    while (at + pieces.length < queue.length && before - this.queuedBytes < GATHERED_BYTES) {
      pieces.push(this.dequeue(at + pieces.length));
    }
    connection.writeAll(pieces);
    return at + pieces.length;
  }

  private dequeue(at: number): Uint8Array {
    const { bytes, last } = this.queue[at] as Piece;
    this.queuedBytes -= bytes.length;
    this.written = last;
    this.traffic.sentBytes += bytes.length;
    return bytes;
  }

  private notifySent(): void {
    if (this.unsent.length === 0) return;

    const callbacks = this.unsent;
    this.unsent = [];
    for (const onSent of callbacks) onSent();
  }

  /** Queues the bytes that were copied since the last cut as one piece. */
  private cut(last: number): void {
    if (this.used > this.cutAt) this.enqueue({ bytes: this.batch.subarray(this.cutAt, this.used), last });
    this.cutAt = this.used;
  }

  private enqueue(piece: Piece): void {
    this.queue.push(piece);
    this.queuedBytes += piece.bytes.length;
  }

  private makeRoom(bytes: number): void {
    if (this.used + bytes <= this.batch.length) return;

    if (this.used + bytes <= BATCH_BYTES) {
      this.grow(Math.min(2 * (this.used + bytes), BATCH_BYTES));
    } else {
      this.cut(this.frames);
      this.renew(Math.max(BATCH_BYTES, bytes));
    }
  }

  /** Keeps the content, so that the frames of a tick stay in one piece. */
  private grow(bytes: number): void {
    const grown = new Uint8Array(new ArrayBuffer(bytes));
    grown.set(this.batch.subarray(0, this.used));
    this.batch = grown;
    this.view = new DataView(grown.buffer);
  }

  /** Starts a new batch buffer. The old buffer lives as long as a queued piece refers to it. */
  private renew(bytes: number): void {
    assert(this.cutAt === this.used, "what was copied is in the queue");
    this.batch = new Uint8Array(new ArrayBuffer(bytes));
    this.view = new DataView(this.batch.buffer);
    this.used = 0;
    this.cutAt = 0;
  }
}
