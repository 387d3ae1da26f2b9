/**
 * Compares one key's xl.meta files from several drives without parsing them. The files are stored side by side in
 * non-moving memory, and native code locates the fields that a read needs.
 *
 * The memory is reused for the next key, so callers must copy anything that they keep beyond the current event-loop
 * tick.
 */
import { assert } from "#base/core/assert.ts";
import { LentBytes } from "#base/core/formats/msgpack.ts";
import { HASH_BYTES } from "./bitrot.ts";

/** Enough for an inline shard of 128 KiB and its metadata. A longer xl.meta is left to the full parser. */
const SLOT_BYTES = 136 * 1024;
const SLOTS = 16;
const HEADER = 0;
const BODY = 2;
const DATA_KEY = 4;
const FILES = 6;
const WORDS_A_FILE = 3;

/** Offsets into `lent`. */
export interface Piece {
  readonly from: number;
  readonly to: number;
}

/** The part of the codec that the comparer calls. */
interface ComparerCodec {
  ptr(view: Uint8Array | Uint32Array): number;
  readonly symbols: {
    sherd_compare_metas(slots: number, stride: number, bytes: number, count: number, out: number): number;
    sherd_verify(hash: number, data: number, bytes: number): number;
  };
}

export class MetaComparer {
  /** The memory of all slots. */
  readonly lent: LentBytes;
  /** The memory for each file. */
  readonly slots: readonly Uint8Array[];
  private readonly sizes = new Uint32Array(new ArrayBuffer(1024));
  private readonly found = new Uint32Array(new ArrayBuffer(1024));
  private readonly pointers: { readonly slots: number; readonly sizes: number; readonly found: number };

  constructor(private readonly codec: ComparerCodec) {
    const memory = new ArrayBuffer(SLOT_BYTES * SLOTS);
    this.lent = new LentBytes(new Uint8Array(memory));
    this.slots = Array.from({ length: SLOTS }, (_, i) => new Uint8Array(memory, i * SLOT_BYTES, SLOT_BYTES));
    this.pointers = { slots: codec.ptr(this.lent.bytes), sizes: codec.ptr(this.sizes), found: codec.ptr(this.found) };
  }

  /** Sets the size of the file in a slot. */
  setSize(slot: number, bytes: number): void {
    assert(slot < SLOTS && bytes >= 0 && bytes <= SLOT_BYTES, "a file in its slot");
    this.sizes[slot] = bytes;
  }

  /**
   * Examines the first `count` slots. Returns true if each file has one version and they differ only in the shard's
   * number. Then the members below describe them.
   */
  compare(count: number): boolean {
    assert(count <= SLOTS, "no more files than slots");
    const { slots, sizes, found } = this.pointers;
    return this.codec.symbols.sherd_compare_metas(slots, SLOT_BYTES, sizes, count, found) === 1;
  }

  // ---- after `compare` returned true

  get header(): Piece {
    return this.piece(HEADER);
  }

  get body(): Piece {
    return this.piece(BODY);
  }

  /** The version id with which the inline data is stored. */
  get dataKey(): string {
    const { from, to } = this.piece(DATA_KEY);
    return this.lent.text.toString("latin1", from, to);
  }

  /** The shard's number in a slot; 0: the files do not differ in it. */
  shardNumber(slot: number): number {
    return this.found[FILES + WORDS_A_FILE * slot + 2] as number;
  }

  /** The inline data in a slot: a hash, and the data that it covers. Empty: there is none. */
  data(slot: number): Piece {
    return this.piece(FILES + WORDS_A_FILE * slot);
  }

  private piece(word: number): Piece {
    const from = this.found[word] as number;
    return { from, to: from + (this.found[word + 1] as number) };
  }

  /** Verifies a frame: its hash, and the data after it. */
  isGood({ from, to }: Piece): boolean {
    assert(to - from > HASH_BYTES && to <= this.lent.bytes.length, "a frame has a hash and data");
    const at = this.pointers.slots + from;
    return this.codec.symbols.sherd_verify(at, at + HASH_BYTES, to - from - HASH_BYTES) === 1;
  }
}
