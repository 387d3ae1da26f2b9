/**
 * The plain reader: reads one block with a call to each drive, and only the data shards that the range touches. The
 * drives verify them. If a shard is missing or corrupt, k are read, the block is reconstructed, and the damage is
 * reported. A hung drive is hedged in the same way while other shards suffice, but is not reported.
 */

import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { assert } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { step } from "#base/sys/disk.ts";
import { type DriveOutcome, whenBuffersFreed } from "#store/storage/drive/drive.ts";
import type { PendingCall } from "../set/drive-timeouts.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { takeUntil } from "../set/overdue-calls.ts";
import { type CodedPart, isShardGone, type ShardLayout, type ShardLocation, tooFewShards } from "./shard-layout.ts";

/** What the reads of one range share. */
export interface RangeReadState {
  readonly set: ErasureSet;
  readonly layout: ShardLayout;
  /** Waits for drives that hang if there are no others. False: throws instead, since more shards can be located. */
  readonly waitsForAll: boolean;
  /** Indices of shards that failed once. Other shards are tried before them. */
  readonly broken: Set<number>;
}

/** The bytes [from, to) of a part. */
export interface PartRange {
  readonly part: CodedPart;
  readonly from: number;
  readonly to: number;
}

interface Piece {
  readonly part: number;
  readonly block: number;
  readonly shardBytes: number;
  /** The wanted range within the block. */
  readonly from: number;
  readonly to: number;
}

/**
 * Sends what the range has of its first block, and returns how many bytes that were. Throws QuorumError if fewer than
 * k shards can be read.
 */
export async function sendBlock(state: RangeReadState, range: PartRange, sink: ByteSink): Promise<number> {
  const { k, m } = state.layout;
  const piece = firstPiece(state.layout, range);

  // Room for parity is taken only once it is known to be needed.
  for (let slots = lacksDataShard(state) ? k + m : k; ; slots = k + m) {
    const block = await state.set.resources.readBlocks.acquire(slots * piece.shardBytes, sink.client);
    using read = new BlockRead(state, piece, block);
    if (!(await read.gather())) continue;

    await sink.write(read.bytes);
    return piece.to - piece.from;
  }
}

function firstPiece({ k, blockBytes }: ShardLayout, { part, from, to }: PartRange): Piece {
  const block = Math.floor(from / blockBytes);
  const start = block * blockBytes;
  const bytes = Math.min(blockBytes, part.sizeBytes - start);
  return {
    part: part.number,
    block,
    shardBytes: Math.ceil(bytes / k),
    from: from - start,
    to: Math.min(bytes, to - start),
  };
}

function lacksDataShard({ set, layout, broken }: RangeReadState): boolean {
  const isUnusable = (place: ShardLocation | null): boolean =>
    place === null || set.readTimeout.isHanging(place.position);
  return broken.size > 0 || layout.places.slice(0, layout.k).some(isUnusable);
}

/** The memory has the data shards as the client receives them, and then the parity shards if there is room. */
class BlockRead implements Disposable {
  /** True if a drive that hangs may still write into the block. */
  private isShared = false;
  /** Reads that timed out. */
  private readonly slow: PendingCall<DriveOutcome<void>>[] = [];
  /** The number of shards for which the memory has room: k, or k + m. */
  private readonly slots: number;
  /** Bit masks of the data shards that the range touches, and of the shards that were read. */
  private readonly wanted: number;
  private have = 0;
  private count = 0;

  constructor(
    private readonly state: RangeReadState,
    private readonly piece: Piece,
    private block: Block,
  ) {
    const { k, m } = state.layout;
    const { shardBytes, from, to } = piece;
    this.slots = block.bytes.length >= (k + m) * shardBytes ? k + m : k;
    this.wanted = (1 << Math.ceil(to / shardBytes)) - (1 << Math.floor(from / shardBytes));
  }

  /** The wanted bytes, after `gather`. */
  get bytes(): Uint8Array {
    return this.block.bytes.subarray(this.piece.from, this.piece.to);
  }

  private isWanted(shard: number): boolean {
    return (this.wanted & (1 << shard)) !== 0;
  }

  private get hasWanted(): boolean {
    return (this.have & this.wanted) === this.wanted;
  }

  private get isEnough(): boolean {
    return this.hasWanted || this.count >= this.state.layout.k;
  }

  /**
   * Fills the memory of the data shards that the range touches. False: that failed, but may succeed with room for
   * parity. Throws QuorumError if fewer than k shards can be read.
   */
  async gather(): Promise<boolean> {
    const { set, layout, broken, waitsForAll } = this.state;
    const { k, m, places, key } = layout;

    // A hung drive pins every block that it is given, so it is used only as a last resort.
    const hasOthers = places.slice(this.slots).some((place) => place !== null);
    const isLastResort = m === 0 || (waitsForAll && !hasOthers);
    const { candidates, firstCount } = this.candidates(isLastResort);

    const gone = new Set<number>();
    for (let at = 0; !this.isEnough && at < candidates.length; ) {
      const tried = candidates.slice(at, at + (at === 0 ? firstCount : k - this.count));
      at += tried.length;
      await this.readShards(tried, gone);
    }
    if (isLastResort) await this.awaitSlow();

    if (broken.size > 0) set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "shard" });
    if (!this.isEnough && hasOthers) return false;
    if (!this.isEnough) throw tooFewShards(set, layout, { part: this.piece.part, read: this.count, gone });

    if (this.isShared) this.relocate();
    if (!this.hasWanted) await this.reconstruct();
    return true;
  }

  /** The shards in the order in which they are tried, and how many are read first: the wanted ones, or else k. */
  private candidates(isLastResort: boolean): { readonly candidates: number[]; readonly firstCount: number } {
    const { set, layout, broken } = this.state;
    const { k, places } = layout;
    const hangs = (shard: number): boolean => set.readTimeout.isHanging((places[shard] as ShardLocation).position);
    const candidates = [...places.keys()].filter(
      (shard) => places[shard] !== null && shard < this.slots && (isLastResort || !hangs(shard)),
    );

    const penalty = (shard: number): number => {
      if (broken.has(shard)) return 3;
      if (hangs(shard)) return 2;
      return this.isWanted(shard) ? 0 : 1;
    };
    candidates.sort((a, b) => penalty(a) - penalty(b) || a - b);

    const direct = candidates.filter((shard) => penalty(shard) === 0);
    const isDirect = direct.reduce((mask, shard) => mask | (1 << shard), 0) === this.wanted;
    return { candidates, firstCount: isDirect ? direct.length : k };
  }

  /** Reads these shards concurrently. `gone` gets the positions of drives whose shard is missing or corrupt. */
  private async readShards(shards: readonly number[], gone: Set<number>): Promise<void> {
    const { set, layout, broken } = this.state;
    const readings = shards.map((shard) => this.readShard(shard));
    const positions = shards.map((shard) => (layout.places[shard] as ShardLocation).position);
    const outcomes = layout.m === 0 ? await Promise.all(readings) : await set.readTimeout.wait(positions, readings);

    for (const [i, outcome] of outcomes.entries()) {
      const shard = shards[i] as number;
      if (outcome === null) this.leave(positions[i] as number, readings[i] as Promise<DriveOutcome<void>>);
      else if (outcome.ok) this.received(shard);
      else {
        broken.add(shard);
        if (isShardGone(outcome.error)) gone.add(positions[i] as number);
        if (outcome.error.buffersFreed !== null) this.share(outcome.error.buffersFreed);
      }
    }
  }

  private async awaitSlow(): Promise<void> {
    const { places } = this.state.layout;
    const take = (position: number, outcome: DriveOutcome<void>): void => {
      const shard = places.findIndex((place) => place?.position === position);
      if (outcome.ok && !this.isEnough) this.received(shard);
    };
    await takeUntil(this.slow, take, () => this.isEnough);
  }

  private received(shard: number): void {
    this.have |= 1 << shard;
    this.count++;
  }

  private readShard(shard: number): Promise<DriveOutcome<void>> {
    const { set, layout } = this.state;
    const { part, block, shardBytes } = this.piece;
    const { position, dataDir } = layout.places[shard] as ShardLocation;
    const drive = set.drives[position];
    if (drive == null) return Promise.resolve(bad(set.noDrive(position)));

    const file = { ...layout.key, dataDir, part };
    const slot = this.block.bytes.subarray(shard * shardBytes, (shard + 1) * shardBytes);
    const offset = block * (HASH_BYTES + Math.ceil(layout.blockBytes / layout.k));
    const frame = { slot, offset, withoutHash: true };

    const sibling = drive.state === "ok" ? drive.shardReader : undefined;
    if (sibling === undefined) return drive.readFrames(file, [frame]);

    return sibling.readFrame(file, frame).then((read) => {
      if (!read.ok) return read;
      return read.value ? good(undefined) : drive.readFrames(file, [frame]);
    });
  }

  /** Computes the wanted shards that were not read. */
  private async reconstruct(): Promise<void> {
    const { codec, jobs } = this.state.set.resources;
    const { k, m } = this.state.layout;
    const { shardBytes } = this.piece;

    const base = codec.ptr(this.block.bytes);
    const addresses = new BigUint64Array(new ArrayBuffer(1024));
    for (let shard = 0; shard < k + m; shard++) addresses[shard] = BigInt(base + shard * shardBytes);

    const shards = { shardBytes, have: this.have, want: this.wanted & ~this.have };
    const { error } = await jobs.run([step.rebuild(codec.plan(k, m), new Uint8Array(addresses.buffer), shards)]);
    assert(error === 0, "k shards rebuild the others");
  }

  /** Continues without a shard. Its drive still fills the slot when it responds. */
  private leave(position: number, reading: Promise<DriveOutcome<void>>): void {
    this.slow.push({ position, response: reading });
    this.share(reading.then(whenBuffersFreed));
  }

  private share(until: Promise<void>): void {
    this.isShared = true;
    this.block.holdUntil(until);
  }

  /** Moves the shards to memory that no drive writes into. A drive that hangs may still fill its slot. */
  private relocate(): void {
    const fresh = this.state.set.resources.readBlocks.replace(this.block);
    fresh.bytes.set(this.block.bytes.subarray(0, fresh.bytes.length));
    this.block[Symbol.dispose]();
    this.block = fresh;
  }

  [Symbol.dispose](): void {
    this.block[Symbol.dispose]();
  }
}
