/**
 * FrameReader: parses frames from a connection's chunks. A frame that is complete in one chunk is read in place; a bulk
 * payload is copied once, to its final buffer. Memory is allocated only up to the receiver's limit, and only as data
 * arrives.
 */
import { FormatError } from "#base/core/format-error.ts";
import { LentBytes, MsgpackReader } from "#base/core/formats/msgpack.ts";
import type { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { WIRE_VERSIONS } from "#base/core/versions.ts";
import { BULK_BYTES_MAX } from "./data-calls.ts";
import { checkOf, type Frame, type FrameHead, HEAD_BYTES } from "./frame.ts";

export interface FrameReceiver {
  /** The frame's size limit, for fields and bulk together. */
  boundOf(head: FrameHead): number;
  /** The buffers that the frame's bulk fills in turn. Their sizes add up to `bulkBytes`. Null: it gets a region. */
  buffersFor?(head: FrameHead, bulkBytes: number): readonly Uint8Array[] | null;
  onFrame(frame: Frame): void;
}

/** Above this, memory grows with what has arrived, so announcing a large frame and sending nothing costs nothing. */
const TRUSTED_BYTES = 1024 * 1024;
/** The largest offset in a page. */
const PLACE_MAX = 4095;

interface OpenBulk {
  readonly head: FrameHead;
  readonly fields: MsgpackReader;
  /** Null if the buffers are the receiver's. */
  readonly region: Uint8Array | null;
  readonly buffers: readonly Uint8Array[];
  /** The buffer that is being filled, and the offset in it. */
  index: number;
  filled: number;
}

export class FrameReader {
  /** A head and its fields that come in several pieces. */
  private part = new Uint8Array(HEAD_BYTES);
  private partBytes = 0;
  private wanted = HEAD_BYTES;
  private bulk: OpenBulk | null = null;
  private isOver = false;

  constructor(
    private readonly receiver: FrameReceiver,
    private readonly spareBuffers: SpareBuffers,
    private readonly wireVersion: number = WIRE_VERSIONS.highest,
  ) {}

  /** Stops delivering frames to the receiver. */
  end(): void {
    this.isOver = true;
    if (this.bulk?.region != null) this.spareBuffers.give(this.bulk.region);
    this.bulk = null;
  }

  /** Parses a chunk. Throws FormatError for an invalid or disallowed frame. */
  push(received: Uint8Array): void {
    let at = this.bulk === null ? 0 : this.fill(this.bulk, received, 0);
    if (at === received.length) return;

    // Sockets deliver a Buffer, whose `slice` does not copy.
    const piece = new Uint8Array(received.buffer, received.byteOffset, received.length);
    const lent = new LentBytes(piece);

    while (at < piece.length && !this.isOver) {
      if (this.bulk !== null) {
        at = this.fill(this.bulk, piece, at);
      } else if (this.partBytes > 0) {
        at = this.assemble(piece, at);
      } else {
        const bytes = this.wholeBytes(lent.view, at, piece.length - at);
        at = bytes > 0 ? this.begin(lent, at, bytes) : this.assemble(piece, at);
      }
    }
  }

  /** The size of the head and its fields if they are complete here, else 0. */
  private wholeBytes(view: DataView, at: number, left: number): number {
    if (left < HEAD_BYTES) return 0;
    const bytes = this.validate(view, at);
    return bytes <= left ? bytes : 0;
  }

  /** Validates a head, and returns the size of head and fields. */
  private validate(view: DataView, at: number): number {
    const fields = view.getUint32(at + 4);
    const bulk = view.getUint32(at + 8);
    const head = headAt(view, at);

    const bound = this.receiver.boundOf(head);
    if (fields + bulk > bound || bulk > BULK_BYTES_MAX || head.place > PLACE_MAX) {
      throw new FormatError(`frame ${head.kind}/${head.number} of ${fields} and ${bulk} bytes; ${bound} at most`);
    }
    return HEAD_BYTES + fields;
  }

  private assemble(piece: Uint8Array, at: number): number {
    const count = Math.min(this.wanted - this.partBytes, piece.length - at);
    this.reserve(this.partBytes + count);
    this.part.set(piece.subarray(at, at + count), this.partBytes);
    this.partBytes += count;
    if (this.partBytes < this.wanted) return at + count;

    const lent = new LentBytes(this.part);
    if (this.wanted === HEAD_BYTES) this.wanted = this.validate(lent.view, 0);
    if (this.partBytes === this.wanted) {
      const bytes = this.partBytes;
      this.part = new Uint8Array(HEAD_BYTES);
      this.partBytes = 0;
      this.wanted = HEAD_BYTES;
      this.begin(lent, 0, bytes);
    }
    return at + count;
  }

  private reserve(bytes: number): void {
    if (bytes <= this.part.length) return;

    const aheadBytes = Math.min(this.wanted, Math.max(TRUSTED_BYTES, 2 * this.part.length));
    const grown = new Uint8Array(Math.max(bytes, aheadBytes));
    grown.set(this.part.subarray(0, this.partBytes));
    this.part = grown;
  }

  /** Starts a frame whose head and fields are in `lent`. Returns the offset after what it has consumed. */
  private begin(lent: LentBytes, at: number, bytes: number): number {
    const { view } = lent;
    const end = at + bytes;
    const bulkBytes = view.getUint32(at + 8);
    const head = headAt(view, at);
    if (view.getUint32(at) !== checkOf(lent.bytes.subarray(at + 4, end))) {
      throw new FormatError(`frame ${head.kind}/${head.number}: checksum mismatch`);
    }

    if (bulkBytes === 0) {
      this.deliver(head, new MsgpackReader(lent, at + HEAD_BYTES, end, this.wireVersion), null, false);
      return end;
    }

    // Unless it has all of the bulk, the chunk will be gone by the time the frame is delivered.
    const fields =
      end + bulkBytes <= lent.bytes.length
        ? new MsgpackReader(lent, at + HEAD_BYTES, end, this.wireVersion)
        : new MsgpackReader(lent.bytes.slice(at + HEAD_BYTES, end), 0, bytes - HEAD_BYTES, this.wireVersion);

    const buffers = this.receiver.buffersFor?.(head, bulkBytes) ?? null;
    if (buffers !== null) {
      this.bulk = { head, fields, region: null, buffers, index: 0, filled: 0 };
    } else {
      const region = this.spareBuffers.take(head.place + bulkBytes);
      this.bulk = { head, fields, region, buffers: [region], index: 0, filled: head.place };
    }
    return end;
  }

  /** Copies bulk from the chunk. Returns the offset after what it has consumed. */
  private fill(open: OpenBulk, piece: Uint8Array, from: number): number {
    let at = from;
    while (at < piece.length && open.index < open.buffers.length) {
      const buffer = open.buffers[open.index] as Uint8Array;
      const count = Math.min(buffer.length - open.filled, piece.length - at);
      buffer.set(count === piece.length ? piece : piece.subarray(at, at + count), open.filled);
      at += count;
      open.filled += count;

      if (open.filled < buffer.length) break;
      open.index++;
      open.filled = 0;
    }

    if (open.index === open.buffers.length) {
      this.bulk = null;
      this.deliver(open.head, open.fields, open.region, open.region === null);
    }
    return at;
  }

  private deliver(head: FrameHead, fields: MsgpackReader, region: Uint8Array | null, isScattered: boolean): void {
    const { kind, id, number, drive, place } = head;
    this.receiver.onFrame({ kind, id, number, drive, place, fields, region, isScattered });
  }
}

function headAt(view: DataView, at: number): FrameHead {
  const word = view.getUint32(at + 16);
  return {
    id: view.getUint32(at + 12),
    kind: word >>> 24,
    number: (word >>> 16) & 255,
    drive: word & 0xffff,
    place: view.getUint32(at + 20) >>> 16,
  };
}
