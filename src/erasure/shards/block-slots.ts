/** BlockInSlots: one block of a body in the memory from which its shards are written to the drives. */
import { HASH_BYTES } from "../../codec/bitrot.ts";
import { assert } from "../../core/assert.ts";
import type { Client } from "../../core/client-queue.ts";
import type { Block } from "../../core/memory/block-pool.ts";
import { type ByteSource, sourceOf } from "../../core/streams/byte-stream.ts";
import { PAGE_BYTES, step } from "../../sys/disk.ts";
import type { DigestLane } from "../set/digest-lanes.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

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
/** The fraction of the write pool that may be in use when a run has been allocated. */
const RUNS_LENT_MAX = 1 / 3;

/** How many consecutive blocks make a run, for shards of this size. */
export function runBlocksOf(shardBytes: number): number {
  return Math.min(RUN_BLOCKS_MAX, Math.ceil(APPEND_BYTES / shardBytes));
}

/** `appendStrideOf` for slots that hold the frames of a run. */
export function runStrideOf(shardBytes: number, blocks: number): number {
  return appendStrideOf(blocks * (HASH_BYTES + shardBytes) - HASH_BYTES);
}

export interface BlockPiece {
  readonly k: number;
  readonly bytes: number;
  /** Bytes of headroom before the frame: the frame's offset in its file, modulo a page. */
  readonly lead: number;
}

/** The files that take the shards of a block. `regionOf`: the memory with the frame of the drive at a position. */
interface ShardSink {
  writeOnly(regionOf: (position: number) => Uint8Array): Promise<void>;
  append(regionOf: (position: number) => Uint8Array, lead: number): Promise<void>;
  takeStragglers(): Promise<void>[];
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
    /** The block's index in its run, and the number of blocks in the run. */
    private readonly index = 0,
    readonly runBlocks = 1,
  ) {}

  /**
   * Allocates a run of equal blocks, of which the body still has `blocksLeft`, and returns its first. Null: single
   * blocks are as good, or memory is not plentiful.
   */
  static tryRun(
    set: ErasureSet,
    piece: BlockPiece,
    blocksLeft: number,
    client: Client | undefined,
  ): BlockInSlots | null {
    const { blocks } = set.resources;
    const shardBytes = Math.ceil(piece.bytes / piece.k);
    const count = Math.min(runBlocksOf(shardBytes), blocksLeft);
    const stride = runStrideOf(shardBytes, runBlocksOf(shardBytes)); // the same for short runs, so that it is reused
    if (count < 2 || blocks.lentBytes + stride * set.size > blocks.capacityBytes * RUNS_LENT_MAX) return null;
    const block = blocks.tryAcquire(stride * set.size, client);
    return block === null ? null : new BlockInSlots(set, block, { ...piece, shardBytes, stride }, 0, count);
  }

  static async acquire(set: ErasureSet, piece: BlockPiece, client: Client | undefined): Promise<BlockInSlots> {
    const shardBytes = Math.ceil(piece.bytes / piece.k);
    const stride = appendStrideOf(shardBytes);
    const block = await set.resources.blocks.acquire(stride * set.size, client);
    return new BlockInSlots(set, block, { ...piece, shardBytes, stride });
  }

  /** The next block of the run, which must be released too. Null: this is the last. */
  following(): BlockInSlots | null {
    const { set, block, shape, index, runBlocks } = this;
    return index + 1 < runBlocks ? new BlockInSlots(set, block.hold(), shape, index + 1, runBlocks) : null;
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
    return this.block.bytes.subarray(this.shape.lead + this.index * this.frameBytes);
  }

  /**
   * Copies body bytes into the data slots. Returns the rest of the last chunk. `mayEnd`: the body may end within the
   * block.
   */
  async fill(body: ByteSource, from: Uint8Array | null, mayEnd: boolean): Promise<Uint8Array | null> {
    const { k, bytes, shardBytes, stride } = this.shape;
    const { frames } = this;
    let chunk = from;
    for (let at = 0; at < bytes; ) {
      chunk ??= await body.next();
      if (chunk === null && mayEnd) {
        await this.shrinkTo(at);
        return null;
      }
      assert(chunk !== null, "a body is no shorter than declared");
      const shard = Math.floor(at / shardBytes);
      const inShard = at - shard * shardBytes;
      const take = Math.min(chunk.length, shardBytes - inShard, bytes - at);
      frames.set(take === chunk.length ? chunk : chunk.subarray(0, take), shard * stride + HASH_BYTES + inShard);
      at += take;
      chunk = take === chunk.length ? null : chunk.subarray(take);
    }
    for (let at = bytes; at < k * shardBytes; ) {
      const shard = Math.floor(at / shardBytes);
      const start = shard * stride + HASH_BYTES + (at - shard * shardBytes);
      const length = (shard + 1) * shardBytes - at;
      frames.fill(0, start, start + length);
      at += length;
    }
    return chunk;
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

  async digest(lane: DigestLane): Promise<void> {
    const { bytes, shardBytes, stride } = this.shape;
    await lane.update(this.frames.subarray(HASH_BYTES), { totalBytes: bytes, pieceBytes: shardBytes, stride });
  }

  /** Computes the `m` parity shards, and the hashes. */
  async encode(m: number): Promise<void> {
    const { k, shardBytes, stride } = this.shape;
    const { codec, jobs } = this.set.resources;
    const { error } = await jobs.run([step.encode(codec.plan(k, m), this.frames, stride, shardBytes)]);
    assert(error === 0, "a block of valid shape is coded");
  }

  /** Hands the run's encoded shards to the files if this block ends it. `only`: it is the only block of its part. */
  async write(files: ShardSink, dist: readonly number[], only: boolean): Promise<void> {
    if (this.index + 1 < this.runBlocks) return;
    const { stride, lead } = this.shape;
    const regionOf = (position: number): Uint8Array => {
      const start = ((dist[position] as number) - 1) * stride;
      return this.block.bytes.subarray(start, start + lead + this.runBlocks * this.frameBytes);
    };
    try {
      if (only) await files.writeOnly(regionOf);
      else await files.append(regionOf, lead);
    } finally {
      for (const buffersFreed of files.takeStragglers()) this.block.holdUntil(buffersFreed);
    }
  }

  release(): void {
    this.block[Symbol.dispose]();
  }
}
