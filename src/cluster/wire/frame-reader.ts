/**
 * FrameReader: frames out of the pieces that a connection gives. A frame that is whole in one piece is read from there;
 * bulk is copied once, to where it stays. Memory is taken for what the receiver allows, and only while it comes.
 */
import { FormatError } from "../../core/format-error.ts";
import { LentBytes, MsgpackReader } from "../../core/formats/msgpack.ts";
import type { SpareBuffers } from "../../core/memory/spare-buffers.ts";
import { BULK_BYTES_MAX } from "./data-calls.ts";
import { checkOf, type Frame, type FrameHead, HEAD_BYTES } from "./frame.ts";

export interface FrameReceiver {
  /** How many bytes the frame may have, fields and bulk together; less than 0 = no such frame is expected. */
  boundOf(head: FrameHead): number;
  took(frame: Frame): void;
}

/** Above it memory grows with what has come: who names a large frame and sends nothing costs nothing. */
const TRUSTED_BYTES = 1024 * 1024;
/** The largest offset in a page. */
const PLACE_MAX = 4095;

interface OpenBulk {
  readonly head: FrameHead;
  /** From the second field of the head on, as it is checked. */
  readonly checked: Uint8Array;
  readonly check: number;
  readonly fields: MsgpackReader;
  readonly region: Uint8Array;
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
    private readonly room: SpareBuffers,
  ) {}

  /** Nothing more is given to the receiver. */
  end(): void {
    this.isOver = true;
    if (this.bulk !== null) this.room.give(this.bulk.region);
    this.bulk = null;
  }

  /** Throws FormatError on what is no frame, or one that is not allowed. */
  push(received: Uint8Array): void {
    // What sockets give is a Buffer, whose `slice` copies nothing.
    const piece = new Uint8Array(received.buffer, received.byteOffset, received.length);
    const lent = new LentBytes(piece);
    let at = 0;
    while (at < piece.length && !this.isOver) {
      if (this.bulk !== null) at = this.fill(this.bulk, piece, at);
      else if (this.partBytes > 0) at = this.assemble(piece, at);
      else {
        const bytes = this.wholeBytes(lent.view, at, piece.length - at);
        at = bytes > 0 ? this.begin(lent, at, bytes) : this.assemble(piece, at);
      }
    }
  }

  /** Of a head and its fields that are here; 0 = they are not. */
  private wholeBytes(view: DataView, at: number, left: number): number {
    if (left < HEAD_BYTES) return 0;
    const bytes = this.judge(view, at);
    return bytes <= left ? bytes : 0;
  }

  /** How long head and fields are. */
  private judge(view: DataView, at: number): number {
    const fields = view.getUint32(at + 4);
    const bulk = view.getUint32(at + 8);
    const head = headAt(view, at);
    const bound = this.receiver.boundOf(head);
    if (fields + bulk > bound || bulk > BULK_BYTES_MAX || head.place > PLACE_MAX)
      throw new FormatError(`frame ${head.kind}/${head.number} of ${fields} and ${bulk} bytes; ${bound} at most`);
    return HEAD_BYTES + fields;
  }

  private assemble(piece: Uint8Array, at: number): number {
    const count = Math.min(this.wanted - this.partBytes, piece.length - at);
    this.reserve(this.partBytes + count);
    this.part.set(piece.subarray(at, at + count), this.partBytes);
    this.partBytes += count;
    if (this.partBytes < this.wanted) return at + count;
    const lent = new LentBytes(this.part);
    if (this.wanted === HEAD_BYTES) this.wanted = this.judge(lent.view, 0);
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
    const grown = new Uint8Array(Math.max(bytes, Math.min(this.wanted, Math.max(TRUSTED_BYTES, 2 * this.part.length))));
    grown.set(this.part.subarray(0, this.partBytes));
    this.part = grown;
  }

  /** Takes a frame whose head and fields are in `lent`. Returns the offset behind what it has taken from there. */
  private begin(lent: LentBytes, at: number, bytes: number): number {
    const { view } = lent;
    const end = at + bytes;
    const check = view.getUint32(at);
    const bulkBytes = view.getUint32(at + 8);
    const checked = lent.bytes.subarray(at + 4, at + bytes);
    const head = headAt(view, at);
    const fields = new MsgpackReader(lent, at + HEAD_BYTES, at + bytes);
    if (bulkBytes === 0) {
      this.deliver(head, fields, null, check === checkOf(checked, null));
      return end;
    }
    const region = this.room.take(head.place + bulkBytes);
    if (end + bulkBytes <= lent.bytes.length)
      return this.fill({ head, checked, check, fields, region, filled: head.place }, lent.bytes, end);
    // The piece is gone when the bulk is here.
    const kept = checked.slice();
    const own = new MsgpackReader(new LentBytes(kept), HEAD_BYTES - 4);
    this.bulk = { head, checked: kept, check, fields: own, region, filled: head.place };
    return end;
  }

  private fill(open: OpenBulk, piece: Uint8Array, at: number): number {
    const { region, head } = open;
    const count = Math.min(region.length - open.filled, piece.length - at);
    region.set(piece.subarray(at, at + count), open.filled);
    open.filled += count;
    if (open.filled === region.length) {
      this.bulk = null;
      const isGood = open.check === checkOf(open.checked, region.subarray(head.place));
      if (!isGood) this.room.give(region);
      this.deliver(head, open.fields, region, isGood);
    }
    return at + count;
  }

  private deliver(head: FrameHead, fields: MsgpackReader, region: Uint8Array | null, isGood: boolean): void {
    if (!isGood) throw new FormatError(`frame ${head.kind}/${head.number} is not what was sent`);
    const { kind, id, number, drive, place } = head;
    this.receiver.took({ kind, id, number, drive, place, fields, region });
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
