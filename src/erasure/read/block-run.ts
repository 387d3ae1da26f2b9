/**
 * BlockRun: blocks of a part, read with one call to each drive and laid out as the client gets them. It serves the
 * usual case, in which all data shards are on drives of this process and as they were written. Whatever else happens,
 * the blocks are read shard by shard (read-shards.ts).
 */
import { HASH_BYTES } from "../../codec/bitrot.ts";
import type { Block } from "../../core/block-pool.ts";
import type { ByteSink } from "../../core/byte-stream.ts";
import { isAnswered } from "../../core/fan-out.ts";
import { type DriveOutcome, letGo } from "../../storage/drive/drive.ts";
import type { KeptFile } from "../../sys/kept-file.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { Piece, ShardLayout } from "./read-shards.ts";

/** The most blocks that are read together. */
export const RUN_BLOCKS = 4;

/** The bytes that a run needs: the shards of each block behind each other, then all hashes. */
export function runBytes({ k, blockBytes }: ShardLayout, count: number): number {
  return count * k * (Math.ceil(blockBytes / k) + HASH_BYTES);
}

export class BlockRun {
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
    const outcomes = m === 0 ? await Promise.all(readings) : await set.patience.wait(positions, readings);
    if (outcomes.length === k && outcomes.every((outcome) => outcome?.ok === true)) return run;
    for (const reading of readings) if (!isAnswered(reading)) block.holdUntil(reading.then(letGo));
    for (const outcome of outcomes) {
      const free = outcome === null ? undefined : letGo(outcome);
      if (free !== undefined) block.holdUntil(free);
    }
    run.release();
    return null;
  }

  private readShard(set: ErasureSet, shard: number, kept: KeptFile | undefined): Promise<DriveOutcome<void>> {
    const { block, layout, pieces, shardBytes } = this;
    const { position, dataDir } = layout.places[shard] as { readonly position: number; readonly dataDir: string };
    const near = set.drives[position]?.near;
    const [first] = pieces as readonly [Piece];
    const count = pieces.length;
    const stride = shardBytes * layout.k;
    const hashes = block.bytes.subarray(count * stride + shard * count * HASH_BYTES);
    const shards = block.bytes.subarray(shard * shardBytes, count * stride);
    const offset = first.block * (HASH_BYTES + Math.ceil(layout.blockBytes / layout.k));
    const file = { ...layout.key, dataDir, part: first.part };
    return near == null
      ? Promise.resolve({ ok: false, error: set.noDrive(position) })
      : near.readRun(file, { hashes, shards, stride, shardBytes, offset, count, kept });
  }

  async send(sink: ByteSink): Promise<void> {
    const stride = this.shardBytes * this.layout.k;
    let start: number | null = null;
    for (const [i, { from, to }] of this.pieces.entries()) {
      start ??= i * stride + from;
      if (to === stride && i + 1 < this.pieces.length) continue; // no padding lies before the next block
      await sink.write(this.block.bytes.subarray(start, i * stride + to));
      start = null;
    }
  }

  release(): void {
    this.block[Symbol.dispose]();
  }
}
