/**
 * Streams a range of a version's data to a sink, from local and remote drives alike. It reads runs of blocks, and only
 * the data shards that the range touches; the drive's task verifies their hashes. If a shard is missing or corrupt, k
 * are read, the block is reconstructed, and the damage is reported. A hung drive is hedged in the same way while other
 * shards suffice, but is not reported. While one run is sent, the next is read if memory allows.
 * Source: docs/format.md §3, §4, §8.2.
 */
import { HASH_BYTES } from "../../codec/bitrot.ts";
import { assert } from "../../core/assert.ts";
import type { Client } from "../../core/client-queue.ts";
import { bad, good } from "../../core/fan-out.ts";
import type { Block } from "../../core/memory/block-pool.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import type { ByteSink } from "../../core/streams/byte-stream.ts";
import {
  type DriveError,
  type DriveOutcome,
  type LocalAccess,
  type ObjectPath,
  whenBuffersFreed,
} from "../../storage/drive/drive.ts";
import { step } from "../../sys/disk.ts";
import { KeptFile } from "../../sys/kept-file.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

/** The most blocks that are read together. Long runs are for small shards on remote drives, where each call is dear. */
const RUN_BLOCKS = { usual: 4, long: 8 };
const SMALL_SHARD_BYTES = 256 * 1024;
/** Runs are long only while one for each download takes no more than this fraction of the read pool. */
const LONG_RUNS_SHARE = 0.4;
/**
 * The used fractions of the read pool up to which blocks are read in runs, and read ahead. Concurrent downloads keep
 * the threads busy without read-ahead, and what they send at once is still in the CPU cache.
 */
const LENT_MAX = { run: 1 / 3, ahead: 1 / 8 };

/** The location of one shard of every part: the drive's position, and the data directory on that drive. */
export interface ShardPlace {
  readonly position: number;
  readonly dataDir: string;
}
export interface ShardLayout {
  readonly key: ObjectPath;
  readonly k: number;
  readonly m: number;
  readonly blockBytes: number;
  /** By shard index, 0 to k + m - 1; null = no drive has the shard. */
  readonly places: readonly (ShardPlace | null)[];
  readonly parts: readonly { readonly number: number; readonly sizeBytes: number }[];
  /** Positions of the drives that are known to lack the version. Absent: none is. */
  readonly lacking?: readonly number[];
}

/** True if the drive reported that it has no valid shard. Other errors leave that open. */
export function isShardGone({ code }: DriveError): boolean {
  return code === "NotFound" || code === "Corrupt";
}

/**
 * The error for a block of which only `read` shards could be read. `gone`: positions whose shard is missing or corrupt.
 * The code is "ShardsLost" if the remaining drives cannot supply k shards even when all are online, else "ReadQuorum".
 */
export function tooFewShards(
  set: ErasureSet,
  { key, k, lacking = [] }: ShardLayout,
  found: { readonly part: number; readonly read: number; readonly gone: Iterable<number> },
): QuorumError {
  const isLost = set.size - new Set([...lacking, ...found.gone]).size < k;
  const explanation = `${found.read} of ${k} needed shards of ${key.bucket}/${key.path} part ${found.part} can be read`;
  const detail = { have: found.read, needed: k };
  if (!isLost) return new QuorumError("ReadQuorum", explanation, detail);
  return new QuorumError("ShardsLost", `${explanation}, and the others are missing or corrupt`, detail);
}

/**
 * Writes the stored bytes [offset, offset + length) of the concatenated parts. `canQueryMore`: the caller can locate
 * more shards, so the call throws QuorumError instead of waiting for a hung drive.
 */
export async function streamShards(
  set: ErasureSet,
  layout: ShardLayout,
  range: { offset: number; length: number; canQueryMore?: boolean },
  sink: ByteSink,
): Promise<void> {
  const waitsForAll = range.canQueryMore !== true;
  const blocks = new BlockReader(set, layout, planPieces(layout, range.offset, range.length), {
    waitsForAll,
    client: sink.client,
  });
  // The first block is read alone, so that the first byte comes early, unless that would be a large share of the RPCs.
  const isShort =
    set.isShared && range.length > layout.blockBytes && range.length <= 2 * RUN_BLOCKS.long * layout.blockBytes;
  let next = (isShort ? blocks.run() : null) ?? blocks.next();
  try {
    while (next !== null) {
      const block = await next;
      next = null;
      try {
        next = blocks.ahead();
        await block.send(sink);
      } finally {
        block.release();
      }
      next ??= blocks.run() ?? blocks.next();
    }
  } finally {
    blocks.close();
    // An error is thrown already, and is the one that counts.
    if (next !== null) await next.then((block) => block.release(), ignore);
  }
}

function ignore(): void {
  /* deliberately nothing: the first error is the one that counts */
}

interface Piece {
  readonly part: number;
  readonly partBytes: number;
  readonly block: number;
  /** Size of the block, and the wanted range [from, to) within it. */
  readonly bytes: number;
  readonly from: number;
  readonly to: number;
}

function* planPieces(layout: ShardLayout, offset: number, length: number): Generator<Piece> {
  let start = 0;
  const end = offset + length;
  for (const part of layout.parts) {
    const partEnd = start + part.sizeBytes;
    if (partEnd > offset && start < end) {
      const first = Math.floor(Math.max(0, offset - start) / layout.blockBytes);
      for (let block = first; block * layout.blockBytes < Math.min(part.sizeBytes, end - start); block++) {
        const blockStart = start + block * layout.blockBytes;
        const bytes = Math.min(layout.blockBytes, part.sizeBytes - block * layout.blockBytes);
        yield {
          part: part.number,
          partBytes: part.sizeBytes,
          block,
          bytes,
          from: Math.max(0, offset - blockStart),
          to: Math.min(bytes, end - blockStart),
        };
      }
    }
    start = partEnd;
  }
}

/** Reads the blocks of a range in order, in runs, each into memory of the read pool. */
class BlockReader {
  private readonly reading: ReadState;
  /** True if the memory of a run must have room for parity shards. */
  private needsParity: boolean;
  private piece: Piece | undefined;
  /** Pieces of a run that could not be read together. */
  private readonly again: Piece[] = [];

  constructor(
    private readonly set: ErasureSet,
    private readonly layout: ShardLayout,
    private readonly pieces: Iterator<Piece>,
    private readonly how: { readonly waitsForAll: boolean; readonly client: Client | undefined },
  ) {
    const hangs = (place: ShardPlace | null): boolean => place === null || set.readTimeout.isHanging(place.position);
    this.needsParity = layout.places.slice(0, layout.k).some(hangs);
    this.reading = { set, layout, waitsForAll: how.waitsForAll, broken: new Set(), files: [] };
    set.resources.readBlocks.streams++;
    this.advance();
  }

  close(): void {
    this.set.resources.readBlocks.streams--;
    for (const file of this.reading.files) file.close();
  }

  private advance(): void {
    const returned = this.again.shift();
    if (returned !== undefined) {
      this.piece = returned;
      return;
    }
    const { done, value } = this.pieces.next();
    this.piece = done === true ? undefined : value;
  }

  /** Starts reading the next block; null = the range is at its end. */
  next(): Promise<BlockRun> | null {
    const { piece } = this;
    if (piece === undefined) return null;
    this.advance();
    return handled(this.acquire(piece).then((block) => this.read([piece], block)));
  }

  /**
   * Starts reading the next blocks while those before are sent. Null if memory is scarce: a slow client must not hold
   * what others need.
   */
  ahead(): Promise<BlockRun> | null {
    const { piece } = this;
    const { readBlocks } = this.set.resources;
    if (piece === undefined || readBlocks.lentBytes > readBlocks.capacityBytes * LENT_MAX.ahead) return null;
    const run = this.run();
    if (run !== null) return run;
    const block = readBlocks.tryAcquire(this.bytesOf(piece, 1), this.how.client);
    if (block === null) return null;
    this.advance();
    return handled(this.read([piece], block));
  }

  /** Starts reading several blocks together. Null: they are partial blocks, a run has failed, or memory is short. */
  run(): Promise<BlockRun> | null {
    const { layout, piece: first } = this;
    const { readBlocks } = this.set.resources;
    if (first === undefined || first.to < layout.blockBytes || this.again.length > 0) return null;
    if (readBlocks.lentBytes > readBlocks.capacityBytes * LENT_MAX.run) return null;
    const isLong =
      this.set.isShared &&
      layout.blockBytes / layout.k < SMALL_SHARD_BYTES &&
      readBlocks.streams * RUN_BLOCKS.long * layout.blockBytes <= readBlocks.capacityBytes * LONG_RUNS_SHARE;
    const count = isLong ? RUN_BLOCKS.long : RUN_BLOCKS.usual;
    const block = readBlocks.tryAcquire(this.bytesOf(first, count), this.how.client);
    if (block === null) return null;
    const { files } = this.reading;
    while (files.length < layout.k) files.push(new KeptFile());
    const pieces = [first];
    this.advance();
    while (pieces.length < count && this.piece?.part === first.part && this.piece.bytes === first.bytes) {
      pieces.push(this.piece);
      this.advance();
    }
    return handled(this.read(pieces, block));
  }

  private acquire(piece: Piece): Promise<Block> {
    return this.set.resources.readBlocks.acquire(this.bytesOf(piece, 1), this.how.client);
  }

  private bytesOf(piece: Piece, count: number): number {
    const { k, m } = this.layout;
    return runBytes(Math.ceil(piece.bytes / k), count, this.needsParity ? k + m : k);
  }

  /**
   * Reads the pieces into `block`. If that fails, it reads only the first, with room for parity, and the others come
   * next: shards that are damaged in different blocks can fail a run although each block can be read.
   */
  private async read(pieces: readonly Piece[], block: Block): Promise<BlockRun> {
    const run = new BlockRun(this.reading, block, pieces);
    try {
      if (await run.gather()) return run;
    } catch (error) {
      run.release();
      throw error;
    }
    run.release();
    const [first, ...others] = pieces as readonly [Piece, ...Piece[]];
    if (others.length > 0) {
      this.again.unshift(...others, ...(this.piece === undefined ? [] : [this.piece]));
      this.advance();
    }
    this.needsParity = true;
    return await this.read([first], await this.acquire(first));
  }
}

/** Marks a failure as handled: the promise is awaited only after the run before it was sent. */
function handled(reading: Promise<BlockRun>): Promise<BlockRun> {
  reading.then(ignore, ignore);
  return reading;
}

/** What the runs of one range share. */
interface ReadState {
  readonly set: ErasureSet;
  readonly layout: ShardLayout;
  /** Waits for drives that hang if there are no others. */
  readonly waitsForAll: boolean;
  /** Indices of shards that failed once. Other shards are tried before them. */
  readonly broken: Set<number>;
  /** The open files of local data shards, from the first run of several blocks on. */
  readonly files: KeptFile[];
}

function runBytes(shardBytes: number, blocks: number, shards: number): number {
  return blocks * shards * (shardBytes + HASH_BYTES);
}

/**
 * Consecutive blocks of a part, read with one call for each drive. A shard that is corrupt, missing or slow is replaced
 * by another. The memory has the data shards as the client receives them, then the parity shards, then the hashes.
 */
class BlockRun {
  /** True if a drive that hangs may still write into the block. */
  private isShared = false;
  /** Shards whose drives timed out. */
  private readonly slow: { readonly shard: number; readonly reading: Promise<DriveOutcome<void>> }[] = [];
  private readonly shardBytes: number;
  /** The number of shards for which the memory has room: k, or k + m. */
  private readonly slots: number;
  /** Bit masks of the data shards that the range touches, and of the shards that were read. */
  private readonly wanted: number;
  private have = 0;
  private count = 0;

  constructor(
    private readonly state: ReadState,
    private block: Block,
    private readonly pieces: readonly Piece[],
  ) {
    const { k, m } = state.layout;
    const { bytes, from, to } = pieces[0] as Piece;
    this.shardBytes = Math.ceil(bytes / k);
    this.slots = block.bytes.length >= runBytes(this.shardBytes, pieces.length, k + m) ? k + m : k;
    const isWhole = pieces.length > 1 || to - from === bytes;
    const [first, end] = isWhole ? [0, k] : [Math.floor(from / this.shardBytes), Math.ceil(to / this.shardBytes)];
    this.wanted = (1 << end) - (1 << first);
  }

  private isWanted(shard: number): boolean {
    return (this.wanted & (1 << shard)) !== 0;
  }
  private get isEnough(): boolean {
    return (this.have & this.wanted) === this.wanted || this.count >= this.state.layout.k;
  }

  /**
   * Fills the memory of the data shards that the range touches. False: that failed, but may succeed for a single block
   * with room for parity. Throws QuorumError if fewer than k shards can be read.
   */
  async gather(): Promise<boolean> {
    const { set, layout, broken, waitsForAll } = this.state;
    const { k, m, places, key } = layout;
    const hasOthers = places.slice(this.slots).some((place) => place !== null);
    // A hung drive pins every block that it is given, so it is used only as a last resort.
    const isLastResort = m === 0 || (waitsForAll && !hasOthers);
    const { candidates, firstCount } = this.candidates(isLastResort);
    const gone = new Set<number>();
    for (let at = 0; !this.isEnough && at < candidates.length; ) {
      const tried = candidates.slice(at, at + (at === 0 ? firstCount : k - this.count));
      at += tried.length;
      await this.readShards(tried, gone);
    }
    if (isLastResort)
      for (const { shard, reading } of this.slow) if (!this.isEnough && (await reading).ok) this.received(shard);
    if (broken.size > 0) set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "shard" });
    if (!this.isEnough && (hasOthers || this.pieces.length > 1)) return false;
    if (!this.isEnough)
      throw tooFewShards(set, layout, { part: (this.pieces[0] as Piece).part, read: this.count, gone });
    if (this.isShared) this.relocate();
    if ((this.have & this.wanted) !== this.wanted) await this.reconstruct();
    return true;
  }

  /** The shards in the order in which they are tried, and how many are read first: the wanted ones, or else k. */
  private candidates(isLastResort: boolean): { readonly candidates: number[]; readonly firstCount: number } {
    const { set, layout, broken } = this.state;
    const { k, places } = layout;
    const hangs = (shard: number): boolean => set.readTimeout.isHanging((places[shard] as ShardPlace).position);
    const candidates = [...places.keys()].filter(
      (shard) => places[shard] !== null && shard < this.slots && (isLastResort || !hangs(shard)),
    );
    const penalty = (shard: number): number =>
      broken.has(shard) ? 3 : hangs(shard) ? 2 : Number(!this.isWanted(shard));
    candidates.sort((a, b) => penalty(a) - penalty(b) || a - b);
    const direct = candidates.filter((shard) => penalty(shard) === 0);
    const isDirect = direct.reduce((mask, shard) => mask | (1 << shard), 0) === this.wanted;
    return { candidates, firstCount: isDirect ? direct.length : k };
  }

  /** `gone` gets the positions of drives whose shard is missing or corrupt. */
  private async readShards(shards: readonly number[], gone: Set<number>): Promise<void> {
    const { set, layout, broken } = this.state;
    const readings = shards.map((shard) => this.readShard(shard));
    const positions = shards.map((shard) => (layout.places[shard] as ShardPlace).position);
    const outcomes = layout.m === 0 ? await Promise.all(readings) : await set.readTimeout.wait(positions, readings);
    for (const [i, outcome] of outcomes.entries()) {
      const shard = shards[i] as number;
      if (outcome === null) this.leave(shard, readings[i] as Promise<DriveOutcome<void>>);
      else if (outcome.ok) this.received(shard);
      else {
        broken.add(shard);
        if (isShardGone(outcome.error)) gone.add(positions[i] as number);
        if (outcome.error.buffersFreed !== null) this.share(outcome.error.buffersFreed);
      }
    }
  }

  private received(shard: number): void {
    this.have |= 1 << shard;
    this.count++;
  }

  /** The offset in memory of a shard of the run's `n`th block. */
  private offsetOf(shard: number, n: number): number {
    const { k, m } = this.state.layout;
    return this.shardBytes * (shard < k ? n * k + shard : this.pieces.length * k + n * m + shard - k);
  }

  private readShard(shard: number): Promise<DriveOutcome<void>> {
    const { set, layout, files } = this.state;
    const { pieces, shardBytes } = this;
    const { bytes } = this.block;
    const { position, dataDir } = layout.places[shard] as ShardPlace;
    const drive = set.drives[position];
    if (drive == null) return Promise.resolve(bad(set.noDrive(position)));
    const [{ part, block }] = pieces as readonly [Piece];
    const file = { ...layout.key, dataDir, part };
    const frameBytes = HASH_BYTES + Math.ceil(layout.blockBytes / layout.k);
    const count = pieces.length;
    const start = this.offsetOf(shard, 0);
    const stride = this.offsetOf(shard, 1) - start;
    const askOwner = (): Promise<DriveOutcome<void>> => {
      const slotOf = (n: number): Uint8Array => bytes.subarray(start + n * stride, start + n * stride + shardBytes);
      const frames = pieces.map((_, n) => ({ slot: slotOf(n), offset: (block + n) * frameBytes, withoutHash: true }));
      return drive.readFrames(file, frames);
    };
    const reader = drive.state === "ok" ? drive.shardReader : undefined;
    if (drive.local === null && reader === undefined) return askOwner();
    const hashes = bytes.subarray(count * (this.slots * shardBytes + shard * HASH_BYTES));
    const [shards, offset] = [bytes.subarray(start), block * frameBytes];
    const run = { hashes, shards, stride, shardBytes, offset, count, kept: files[shard] };
    if (reader === undefined) return (drive.local as LocalAccess).readRun(file, run);
    return reader.readRun(file, run).then((read) => (read.ok ? (read.value ? good(undefined) : askOwner()) : read));
  }

  /** Computes the wanted shards that were not read. */
  private async reconstruct(): Promise<void> {
    const { codec, jobs } = this.state.set.resources;
    const { k, m } = this.state.layout;
    const { shardBytes, have } = this;
    const base = BigInt(codec.ptr(this.block.bytes));
    const steps = this.pieces.map((_, n) => {
      const addresses = new BigUint64Array(new ArrayBuffer(1024));
      for (let shard = 0; shard < k + m; shard++) addresses[shard] = base + BigInt(this.offsetOf(shard, n));
      return step.rebuild(codec.plan(k, m), new Uint8Array(addresses.buffer), {
        shardBytes,
        have,
        want: this.wanted & ~have,
      });
    });
    assert((await jobs.run(steps)).error === 0, "k shards rebuild the others");
  }

  /** Continues without a shard. Its drive still fills the slot when it responds. */
  private leave(shard: number, reading: Promise<DriveOutcome<void>>): void {
    this.slow.push({ shard, reading });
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
    this.release();
    this.block = fresh;
  }

  async send(sink: ByteSink): Promise<void> {
    const stride = this.shardBytes * this.state.layout.k;
    let start: number | null = null;
    for (const [i, { from, to }] of this.pieces.entries()) {
      start ??= i * stride + from;
      if (to === stride && i + 1 < this.pieces.length) continue; // there is no padding before the next block
      await sink.write(this.block.bytes.subarray(start, i * stride + to));
      start = null;
    }
  }

  release(): void {
    this.block[Symbol.dispose]();
  }
}

export interface ShardSources {
  readonly layout: ShardLayout;
  /** Inline shards by shard index; undefined = the drive has none inline. */
  readonly inline: readonly (Uint8Array | undefined)[];
  readonly sizeBytes: number;
}
