/** BlockInSlots: one block of a body in the memory from which its shards are written to the drives. */
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { assert } from "#base/core/assert.ts";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { Client } from "#base/core/client-queue.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import { type ByteSource, type Scatter, sourceOf } from "#base/core/streams/byte-stream.ts";
import { fill } from "#base/core/streams/fill.ts";
import { PAGE_BYTES, step } from "#base/sys/disk.ts";
import type { DigestLane } from "../set/digest-lanes.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { Frames } from "./frame-appender.ts";

/**
 * Bytes from one slot to the next if shards are appended to files: whole pages, with headroom in front of the frame for
 * the part of a page that the file ends with. See `Codec.diskMemory`.
 */
export function appendStrideOf(shardBytes: number): number {
  return Math.ceil((PAGE_BYTES + HASH_BYTES + shardBytes) / PAGE_BYTES) * PAGE_BYTES;
}

/** An append costs an RPC and a direct write whatever its size, so small shards are appended in runs of blocks. */
const APPEND_BYTES = 320 * 1024;
const RUN_BLOCKS_MAX = 4;
/** Runs while memory is ample. A body that fits into one, as the SDKs' parts do, is one call to each drive. */
const LONG = { blocksMax: 10, appendBytes: 1024 * 1024 };
/** The fraction of the write pool that may be in use when a run has been allocated. It is under pressure from half. */
const LENT_MAX = { long: 0.33, usual: 0.45 };

/** How many consecutive blocks make a run, for shards of this size. */
export function runBlocksOf(shardBytes: number): number {
  return Math.min(RUN_BLOCKS_MAX, Math.ceil(APPEND_BYTES / shardBytes));
}

/** Returns the stride in bytes of slots that hold the frames of a run. See `appendStrideOf`. */
export function runStrideOf(shardBytes: number, blocks: number): number {
  return appendStrideOf(blocks * (HASH_BYTES + shardBytes) - HASH_BYTES);
}

export interface BlockPiece {
  readonly k: number;
  readonly bytes: number;
  /** Bytes of headroom before the frame: the frame's offset in its file, modulo a page. */
  readonly lead: number;
}

export interface RunRequest {
  readonly restBytes: number;
  /** The run would begin the body. */
  readonly isFirst: boolean;
  readonly client: Client | undefined;
}

interface PositionInPart {
  readonly isFirst: boolean;
  /** The block is known to be the last. */
  readonly isLast: boolean;
}

interface PositionInRun {
  /** Bytes of the run's earlier frames in each slot. */
  readonly at: number;
  /** Bytes of the body in the run's later blocks. */
  readonly restBytes: number;
  readonly runBlocks: number;
  /** The run is the whole body. */
  readonly isWhole: boolean;
}
const ALONE: PositionInRun = { at: 0, restBytes: 0, runBlocks: 1, isWhole: false };

/**
 * The files that take the shards of a block. `regionOf`: the part of `memory` with the frame of the drive at a
 * position. A hung drive may hold `memory` beyond the call.
 */
interface ShardSink {
  writeOnly(regionOf: (position: number) => Uint8Array, memory: Block): Promise<void>;
  append(framesOf: (position: number) => Frames, memory: Block): Promise<void>;
}

/**
 * One block of up to 1 MiB in n slots of [headroom for a part of a page][hash][shard]. The blocks of a run share their
 * slots, frame after frame, and the last of them appends all.
 */
export class BlockInSlots {
  private constructor(
    private readonly set: ErasureSet,
    private readonly block: Block,
    private shape: BlockPiece & { readonly shardBytes: number; readonly stride: number },
    private readonly place: PositionInRun = ALONE,
  ) {}

  /**
   * Allocates a run that begins with the full block `piece`, and returns that block. `restBytes`: what the body is
   * certain to have after it. Null: single blocks are as good, or memory is not plentiful.
   */
  static tryRun(set: ErasureSet, piece: BlockPiece, { restBytes, isFirst, client }: RunRequest): BlockInSlots | null {
    const { blocks } = set.resources;
    const shardBytes = Math.ceil(piece.bytes / piece.k);
    const usual = runBlocksOf(shardBytes);
    if (restBytes === 0) return null;

    const left = 1 + Math.ceil(restBytes / piece.bytes);
    const tryWith = (room: number, lentMax: number): BlockInSlots | null => {
      const stride = runStrideOf(shardBytes, room); // the same for shorter runs, so that the memory is reused
      if (blocks.lentBytes + stride * set.size > blocks.capacityBytes * lentMax) return null;
      const block = blocks.tryAcquire(stride * set.size, client);

      const runBlocks = Math.min(room, left);
      const place = {
        at: 0,
        restBytes: Math.min(restBytes, (room - 1) * piece.bytes),
        runBlocks,
        isWhole: isFirst && left <= room,
      };
      return block === null ? null : new BlockInSlots(set, block, { ...piece, shardBytes, stride }, place);
    };

    const longest = Math.min(LONG.blocksMax, Math.floor(LONG.appendBytes / shardBytes));
    const long = left > usual && longest > usual ? tryWith(longest, LENT_MAX.long) : null;
    return long ?? (usual > 1 ? tryWith(usual, LENT_MAX.usual) : null);
  }

  static async acquire(set: ErasureSet, piece: BlockPiece, by: Cancellation): Promise<BlockInSlots> {
    const shardBytes = Math.ceil(piece.bytes / piece.k);
    const stride = appendStrideOf(shardBytes);
    const block = await set.resources.blocks.acquireFor(stride * set.size, by);
    return new BlockInSlots(set, block, { ...piece, shardBytes, stride });
  }

  /** The next block of the run, which must be released too. Null: this is the last. */
  following(): BlockInSlots | null {
    const { set, block, shape, place } = this;
    if (place.restBytes === 0) return null;
    const bytes = Math.min(shape.bytes, place.restBytes);
    const next = { ...place, at: place.at + this.frameBytes, restBytes: place.restBytes - bytes };
    return new BlockInSlots(set, block.hold(), { ...shape, bytes, shardBytes: Math.ceil(bytes / shape.k) }, next);
  }

  /** The number of blocks in this block's run. */
  get runBlocks(): number {
    return this.place.runBlocks;
  }

  /** Bytes of the body in this block. */
  get bytes(): number {
    return this.shape.bytes;
  }

  get frameBytes(): number {
    return HASH_BYTES + this.shape.shardBytes;
  }

  /** The memory from the block's first frame on. */
  private get frames(): Uint8Array {
    return this.block.bytes.subarray(this.shape.lead + this.place.at);
  }

  /** The places of the body's bytes: the data shards. */
  private get data(): Scatter {
    const { bytes, shardBytes, stride } = this.shape;
    return { memory: this.frames.subarray(HASH_BYTES), totalBytes: bytes, pieceBytes: shardBytes, stride };
  }

  /**
   * Fills the data shards with `first` and the bytes of the body that follow it. Returns the rest of the last chunk.
   * `mayEnd`: the body may end within the block.
   */
  async fill(body: ByteSource, first: Uint8Array | null, mayEnd: boolean): Promise<Uint8Array | null> {
    const filled = await fill(this.data, first, body);
    if (filled.bytes === this.bytes) {
      this.pad();
    } else {
      assert(mayEnd, "a body is no shorter than declared");
      await this.shrinkTo(filled.bytes);
    }

    return filled.rest;
  }

  /** Writes zeros to what the data shards have beyond the body's bytes. */
  private pad(): void {
    const { k, bytes, shardBytes, stride } = this.shape;
    const { frames } = this;
    for (let at = bytes; at < k * shardBytes; ) {
      const shard = Math.floor(at / shardBytes);
      const start = shard * stride + HASH_BYTES + (at - shard * shardBytes);
      const length = (shard + 1) * shardBytes - at;
      frames.fill(0, start, start + length);
      at += length;
    }
  }

  /** Recomputes the slot layout for a body that ended after `bytes` bytes of this block. */
  private async shrinkTo(bytes: number): Promise<void> {
    const { k, shardBytes, stride } = this.shape;
    const content = new Uint8Array(bytes);
    for (let at = 0; at < bytes; at += shardBytes) {
      const start = (at / shardBytes) * stride + HASH_BYTES;
      content.set(this.frames.subarray(start, start + Math.min(shardBytes, bytes - at)), at);
    }

    const smaller = Math.ceil(bytes / k);
    this.shape = { ...this.shape, bytes, shardBytes: smaller, stride: appendStrideOf(smaller) };
    if (bytes > 0) await this.fill(sourceOf(content), null, false);
  }

  digest(lane: DigestLane): Promise<void> {
    return lane.update(this.data);
  }

  /** Computes the `m` parity shards, and the hashes. */
  async encode(m: number): Promise<void> {
    const { k, shardBytes, stride } = this.shape;
    const { codec, jobs } = this.set.resources;
    const { error } = await jobs.run([step.encode(codec.plan(k, m), this.frames, stride, shardBytes)]);
    assert(error === 0, "a block of valid shape is coded");
  }

  /** Hands the run's encoded shards to the files if this block ends it. */
  async write(files: ShardSink, dist: readonly number[], { isFirst, isLast }: PositionInPart): Promise<void> {
    if (this.place.restBytes > 0) return;
    const { stride, lead } = this.shape;
    const regionOf = (position: number): Uint8Array => {
      const start = ((dist[position] as number) - 1) * stride;
      return this.block.bytes.subarray(start, start + lead + this.place.at + this.frameBytes);
    };

    if ((isFirst && isLast) || this.place.isWhole) await files.writeOnly(regionOf, this.block);
    else await files.append((position) => ({ region: regionOf(position), lead, isLast }), this.block);
  }

  release(): void {
    this.block[Symbol.dispose]();
  }
}
