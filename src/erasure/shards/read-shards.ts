/**
 * Streams a range of a version's data to a sink. It reads k frames of each block, data shards first, and the drive's
 * task verifies their hashes. If a shard is missing or corrupt, another is read, the block is reconstructed, and the
 * damage is reported. A hung drive is hedged in the same way while other shards suffice, but is not reported. While one
 * block is sent, the next is read if memory allows. Source: docs/format.md §3, §4, §8.2.
 */
import { HASH_BYTES } from "../../codec/bitrot.ts";
import { assert } from "../../core/assert.ts";
import type { Client } from "../../core/client-queue.ts";
import { bad, isFulfilled } from "../../core/fan-out.ts";
import type { Block } from "../../core/memory/block-pool.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import type { ByteSink } from "../../core/streams/byte-stream.ts";
import { type DriveError, type DriveOutcome, type ObjectPath, whenBuffersFreed } from "../../storage/drive/drive.ts";
import { step } from "../../sys/disk.ts";
import { KeptFile } from "../../sys/kept-file.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

/** The most blocks that are read together. */
const RUN_BLOCKS = 4;
/**
 * The used fractions of the read pool up to which blocks are read in runs, and read ahead. Concurrent downloads keep
 * the threads busy without read-ahead, and what they send at once is still in the CPU cache.
 */
const LENT_MAX = { run: 1 / 3, runAhead: 1 / 8 };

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
  let next = blocks.next();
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

/** The data that was read, to be sent in order. */
interface Readable {
  send(sink: ByteSink): Promise<void>;
  release(): void;
}

/** Reads the blocks of a range in order, each into memory of the read pool. */
class BlockReader {
  /** Indices of shards that failed once. Other shards are tried before them. */
  private readonly broken = new Set<number>();
  /** True if the memory of a block must have room for parity shards. */
  private needsParity: boolean;
  private piece: Piece | undefined;
  /** Pieces of a run that could not be read together. */
  private readonly again: Piece[] = [];
  /** The files of the data shards, from the first run on. */
  private readonly files: KeptFile[] = [];

  constructor(
    private readonly set: ErasureSet,
    private readonly layout: ShardLayout,
    private readonly pieces: Iterator<Piece>,
    private readonly how: {
      /** Waits for drives that hang if there are no others. */
      readonly waitsForAll: boolean;
      readonly client: Client | undefined;
    },
  ) {
    const hangs = (place: ShardPlace | null): boolean => place === null || set.readTimeout.isHanging(place.position);
    this.needsParity = layout.places.slice(0, layout.k).some(hangs);
    this.advance();
  }

  close(): void {
    for (const file of this.files) file.close();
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
  next(): Promise<Readable> | null {
    const { piece } = this;
    if (piece === undefined) return null;
    this.advance();
    return this.noted(this.acquire(piece).then((block) => this.readOne(piece, block)));
  }

  /**
   * Starts reading the next block while the one before is sent. Null if memory is under pressure: a slow client must
   * not hold what others need.
   */
  ahead(): Promise<Readable> | null {
    const { piece } = this;
    const { readBlocks } = this.set.resources;
    if (piece === undefined || readBlocks.isUnderPressure) return null;
    if (this.isUsual && readBlocks.lentBytes > readBlocks.capacityBytes * LENT_MAX.runAhead) return null;
    const run = this.run();
    if (run !== null) return run;
    const block = readBlocks.tryAcquire(this.bytesOf(piece), this.how.client);
    if (block === null) return null;
    this.advance();
    return this.noted(this.readOne(piece, block));
  }

  /** Whether all data shards are on drives of this process, and none of them has failed or hangs. */
  private get isUsual(): boolean {
    const { set, layout } = this;
    if (this.needsParity || this.broken.size > 0 || this.again.length > 0) return false;
    for (let shard = 0; shard < layout.k; shard++) {
      const place = layout.places[shard] ?? null;
      if (place === null || set.drives[place.position]?.local == null || set.readTimeout.isHanging(place.position))
        return false;
    }
    return true;
  }

  private async readOne(piece: Piece, block: Block): Promise<Readable> {
    if (!this.isUsual) return await this.read(piece, block);
    return (await BlockRun.read(this.set, this.layout, [piece], block, this.files)) ?? (await this.oneByOne([piece]));
  }

  /** Starts reading several blocks together. Null: they are partial blocks, a drive is impaired, or memory is short. */
  run(): Promise<Readable> | null {
    const { set, layout, how, piece: first } = this;
    const { readBlocks } = set.resources;
    if (first === undefined || first.to < layout.blockBytes || !this.isUsual) return null;
    if (readBlocks.lentBytes > readBlocks.capacityBytes * LENT_MAX.run) return null;
    const block = readBlocks.tryAcquire(runBytes(layout, RUN_BLOCKS), how.client);
    if (block === null) return null;
    while (this.files.length < layout.k) this.files.push(new KeptFile());
    const pieces = [first];
    this.advance();
    while (pieces.length < RUN_BLOCKS && this.piece?.part === first.part && this.piece.bytes === first.bytes) {
      pieces.push(this.piece);
      this.advance();
    }
    return this.noted(
      BlockRun.read(set, layout, pieces, block, this.files).then((run) => run ?? this.oneByOne(pieces)),
    );
  }

  /** Reads the first of the pieces. The others come next. Nothing else is being read at this moment. */
  private async oneByOne([first, ...others]: readonly Piece[]): Promise<Readable> {
    if (this.piece !== undefined) others.push(this.piece);
    this.again.push(...others);
    this.needsParity = true;
    this.advance();
    return await this.read(first as Piece, await this.acquire(first as Piece));
  }

  private acquire(piece: Piece): Promise<Block> {
    return this.set.resources.readBlocks.acquire(this.bytesOf(piece), this.how.client);
  }

  private bytesOf(piece: Piece): number {
    const { k, m } = this.layout;
    return strideOf(Math.ceil(piece.bytes / k)) * (this.needsParity ? k + m : k);
  }

  /** Marks a failure as handled: the promise is awaited only after the block before it was sent. */
  private noted(reading: Promise<Readable>): Promise<Readable> {
    reading.then(ignore, ignore);
    return reading;
  }

  private async read(piece: Piece, block: Block): Promise<ReadBlock> {
    const { set, layout, broken } = this;
    const { waitsForAll } = this.how;
    const first = new ReadBlock(block, layout, piece);
    try {
      if (await first.gather(set, { broken, waitsForAll })) return first;
    } catch (error) {
      first.release();
      throw error;
    }
    first.release(); // a data shard is bad, and the memory has no room for parity shards
    this.needsParity = true;
    const second = new ReadBlock(await this.acquire(piece), layout, piece);
    try {
      await second.gather(set, { broken, waitsForAll });
      return second;
    } catch (error) {
      second.release();
      throw error;
    }
  }
}

/** The bytes that a run needs: the shards of each block consecutively, then all hashes. */
function runBytes({ k, blockBytes }: ShardLayout, count: number): number {
  return count * k * (Math.ceil(blockBytes / k) + HASH_BYTES);
}

/**
 * Several blocks of a part, read with one call per drive and laid out as the client receives them. This is the fast
 * path for when all data shards are local and intact. ReadBlock handles every other case.
 */
class BlockRun {
  private readonly shardBytes: number;

  private constructor(
    private readonly block: Block,
    private readonly layout: ShardLayout,
    private readonly pieces: readonly Piece[],
  ) {
    this.shardBytes = Math.ceil((pieces[0] as Piece).bytes / layout.k);
  }

  /** Reads the blocks into `block`, and releases it if they are not all there at once. Null: they are not. */
  static async read(
    set: ErasureSet,
    layout: ShardLayout,
    pieces: readonly Piece[],
    block: Block,
    files: readonly KeptFile[],
  ): Promise<BlockRun | null> {
    const run = new BlockRun(block, layout, pieces);
    const readings = Array.from({ length: layout.k }, (_, shard) => run.readShard(set, shard, files[shard]));
    const positions = layout.places.slice(0, layout.k).map((place) => place?.position ?? 0);
    const { k, m } = layout;
    const outcomes = m === 0 ? await Promise.all(readings) : await set.readTimeout.wait(positions, readings);
    if (outcomes.length === k && outcomes.every((outcome) => outcome?.ok === true)) return run;
    for (const reading of readings) if (!isFulfilled(reading)) block.holdUntil(reading.then(whenBuffersFreed));
    for (const outcome of outcomes) {
      const free = outcome === null ? undefined : whenBuffersFreed(outcome);
      if (free !== undefined) block.holdUntil(free);
    }
    run.release();
    return null;
  }

  private readShard(set: ErasureSet, shard: number, kept: KeptFile | undefined): Promise<DriveOutcome<void>> {
    const { block, layout, pieces, shardBytes } = this;
    const { position, dataDir } = layout.places[shard] as ShardPlace;
    const local = set.drives[position]?.local;
    const [first] = pieces as readonly [Piece];
    const count = pieces.length;
    const stride = shardBytes * layout.k;
    const hashes = block.bytes.subarray(count * stride + shard * count * HASH_BYTES);
    const shards = block.bytes.subarray(shard * shardBytes, count * stride);
    const offset = first.block * (HASH_BYTES + Math.ceil(layout.blockBytes / layout.k));
    const file = { ...layout.key, dataDir, part: first.part };
    return local == null
      ? Promise.resolve({ ok: false, error: set.noDrive(position) })
      : local.readRun(file, { hashes, shards, stride, shardBytes, offset, count, kept });
  }

  async send(sink: ByteSink): Promise<void> {
    const stride = this.shardBytes * this.layout.k;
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

/** Bytes from one slot of [hash][shard] to the next. Every slot is as well aligned as the block, up to 64 bytes. */
function strideOf(shardBytes: number): number {
  return Math.ceil((HASH_BYTES + shardBytes) / 64) * 64;
}

/** One block, read shard by shard. A shard that is bad, missing or slow is replaced by another. */
class ReadBlock {
  /** True if a drive that hangs may still write into the block. */
  private isShared = false;
  /** Shards whose drives timed out. */
  private readonly slow: { readonly shard: number; readonly reading: Promise<DriveOutcome<void>> }[] = [];
  private readonly shardBytes: number;
  private readonly stride: number;

  constructor(
    private block: Block,
    private readonly layout: ShardLayout,
    private readonly piece: Piece,
  ) {
    this.shardBytes = Math.ceil(piece.bytes / layout.k);
    this.stride = strideOf(this.shardBytes);
  }

  /** The number of slots in the memory: k, or k + m. */
  private get slots(): number {
    const { k, m } = this.layout;
    return this.block.bytes.length >= this.stride * (k + m) ? k + m : k;
  }

  /**
   * Fills the slots of all data shards. False: a data shard is bad, and the memory has no room for parity shards.
   * Throws QuorumError if fewer than k shards can be read.
   */
  async gather(
    set: ErasureSet,
    { broken, waitsForAll }: { readonly broken: Set<number>; readonly waitsForAll: boolean },
  ): Promise<boolean> {
    const { k, m, places, key } = this.layout;
    const { slots } = this;
    const hasOthers = places.slice(slots).some((place) => place !== null);
    const hangs = (shard: number): boolean => set.readTimeout.isHanging((places[shard] as ShardPlace).position);
    // A hung drive pins every block that it is given, so it is used only as a last resort.
    const isLastResort = m === 0 || (waitsForAll && !hasOthers);
    const candidates = [...places.keys()].filter(
      (shard) => places[shard] !== null && shard < slots && (isLastResort || !hangs(shard)),
    );
    const readPenalty = (shard: number): number => (broken.has(shard) ? 2 : Number(hangs(shard)));
    candidates.sort((a, b) => readPenalty(a) - readPenalty(b) || a - b);
    const gone = new Set<number>();
    let have = 0;
    let count = 0;
    for (let at = 0; count < k && at < candidates.length; ) {
      const tried = candidates.slice(at, at + (k - count));
      at += tried.length;
      const readings = tried.map((shard) => this.readShard(set, shard));
      const positions = tried.map((shard) => (places[shard] as ShardPlace).position);
      const outcomes = m === 0 ? await Promise.all(readings) : await set.readTimeout.wait(positions, readings);
      for (const [i, outcome] of outcomes.entries()) {
        const shard = tried[i] as number;
        if (outcome === null) this.leave(shard, readings[i] as Promise<DriveOutcome<void>>);
        else if (outcome.ok) {
          have |= 1 << shard;
          count++;
        } else {
          broken.add(shard);
          if (isShardGone(outcome.error)) gone.add((places[shard] as ShardPlace).position);
          if (outcome.error.buffersFreed !== null) this.share(outcome.error.buffersFreed);
        }
      }
    }
    if (isLastResort)
      for (const { shard, reading } of this.slow) {
        if (count >= k) break;
        if (!(await reading).ok) continue;
        have |= 1 << shard;
        count++;
      }
    if (broken.size > 0) set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "shard" });
    if (count < k && hasOthers) return false;
    if (count < k) throw tooFewShards(set, this.layout, { part: this.piece.part, read: count, gone });
    if (this.isShared) this.relocate(set);
    await this.rebuild(set, have);
    return true;
  }

  /** Computes the data shards that were not read. */
  private async rebuild(set: ErasureSet, have: number): Promise<void> {
    const { k, m } = this.layout;
    const want = ((1 << k) - 1) & ~have;
    if (want === 0) return;
    const plan = set.resources.codec.plan(k, m);
    const { error } = await set.resources.jobs.run([
      step.rebuildSlots(plan, this.block.bytes, { stride: this.stride, shardBytes: this.shardBytes, have, want }),
    ]);
    assert(error === 0, "k shards rebuild the others");
  }

  private readShard(set: ErasureSet, shard: number): Promise<DriveOutcome<void>> {
    const { layout } = this;
    const { position, dataDir } = layout.places[shard] as ShardPlace;
    const drive = set.drives[position];
    if (drive == null) return Promise.resolve(bad(set.noDrive(position)));
    const full = Math.ceil(layout.blockBytes / layout.k);
    const slot = this.block.bytes.subarray(shard * this.stride, shard * this.stride + HASH_BYTES + this.shardBytes);
    return drive.readFrames({ ...layout.key, dataDir, part: this.piece.part }, [
      { slot, offset: this.piece.block * (HASH_BYTES + full) },
    ]);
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
  private relocate(set: ErasureSet): void {
    const fresh = set.resources.readBlocks.replace(this.block);
    fresh.bytes.set(this.block.bytes.subarray(0, fresh.bytes.length));
    this.release();
    this.block = fresh;
  }

  async send(sink: ByteSink): Promise<void> {
    const { from, to } = this.piece;
    for (let at = from; at < to; ) {
      const shard = Math.floor(at / this.shardBytes);
      const end = Math.min(to, (shard + 1) * this.shardBytes);
      const start = shard * this.stride + HASH_BYTES + (at - shard * this.shardBytes);
      await sink.write(this.block.bytes.subarray(start, start + end - at));
      at = end;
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
