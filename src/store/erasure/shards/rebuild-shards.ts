/** Rebuilds drives' shards from k good ones, for a heal or a roll-forward. */

import { HASH_BYTES, shardBytesOf } from "#base/codec/bitrot.ts";
import { decodeInline, encodeInline } from "#base/codec/inline-shards.ts";
import type { Block } from "#base/core/memory/block-pool.ts";
import { PAGE_BYTES, step } from "#base/sys/disk.ts";
import type { Drive, DriveError, ShardFrame } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { runBlocksOf, runStrideOf } from "./block-slots.ts";
import { FrameAppender, type Frames } from "./frame-appender.ts";
import { isShardGone, type ShardLayout, type ShardSources, tooFewShards } from "./shard-layout.ts";

/** Blocks are rebuilt in runs if the write pool has room for this many. */
const RUN_SHARE = 16;

/** The sources without the shards that are to be rebuilt, which may be damaged. */
export function withoutShards(sources: ShardSources, shards: readonly number[]): ShardSources {
  const places = sources.layout.places.map((place, i) => (shards.includes(i) ? null : place));
  const inline = sources.inline.map((stream, i) => (shards.includes(i) ? undefined : stream));
  const dropped = shards.flatMap((shard) => sources.layout.places[shard]?.position ?? []);
  const lacking = [...(sources.layout.lacking ?? []), ...dropped];
  return { ...sources, inline, layout: { ...sources.layout, places, lacking } };
}

/** Returns all inline shards, by their number. Throws QuorumError if fewer than k are good. */
export function rebuildInline(set: ErasureSet, sources: ShardSources): readonly Uint8Array[] {
  const { k, m, blockBytes, places } = sources.layout;
  const { data, bad } = decodeInline(set.resources.codec, sources.inline, {
    sizeBytes: sources.sizeBytes,
    k,
    m,
    blockBytes,
  });
  if (data !== null) return encodeInline(set.resources.codec, data, { k, m, blockBytes });

  const isGood = (shard: number): boolean => sources.inline[shard] !== undefined && !bad.includes(shard);
  const gone = places.flatMap((place, shard) => (place === null || isGood(shard) ? [] : [place.position]));
  throw tooFewShards(set, sources.layout, { part: 1, read: [...places.keys()].filter(isGood).length, gone });
}

interface Receiver {
  readonly drive: Drive;
  readonly shard: number;
}

interface OpenShard {
  readonly writer: FrameAppender;
  readonly shard: number;
}

/**
 * Stages the shard files of all receivers, from one reading of the sources. Returns the bytes that each was given.
 * Throws the DriveError of the first receiver that fails.
 */
export async function rebuildFiles(
  set: ErasureSet,
  sources: ShardSources,
  to: { op: string; dataDir: string; receivers: readonly Receiver[] },
): Promise<number> {
  let bytes = 0;
  for (const part of sources.layout.parts) {
    if (part.sizeBytes > 0 && part.sizeBytes <= sources.layout.blockBytes) {
      // The only frame is the whole file, which saves opening and syncing it in calls of their own.
      const whole = to.receivers.map(({ drive, shard }) => ({
        writer: { append: ({ region }: Frames) => drive.stageWhole(to.op, to.dataDir, part.number, region) },
        shard,
      }));
      bytes += await rebuildPart(set, sources.layout, part, whole);
      continue;
    }

    const open: OpenShard[] = [];
    try {
      for (const { drive, shard } of to.receivers) {
        const opened = await drive.stage(to.op, to.dataDir, part.number);
        if (!opened.ok) throw opened.error;
        open.push({ writer: new FrameAppender(opened.value), shard });
      }
      bytes += await rebuildPart(set, sources.layout, part, open);
    } catch (error) {
      await Promise.all(open.map(({ writer }) => writer.abort()));
      throw error;
    }

    for (const closed of await Promise.all(open.map(({ writer }) => writer.close()))) {
      if (!closed.ok) throw closed.error;
    }
  }
  return bytes;
}

/**
 * Rebuilds shards of one part from k good ones. Returns the bytes that each writer was given. Throws QuorumError if
 * fewer than k shards can be read, and DriveError if a writer fails or a drive hangs.
 */
export async function rebuildPart(
  set: ErasureSet,
  layout: ShardLayout,
  part: { number: number; sizeBytes: number },
  to: readonly { readonly writer: Pick<FrameAppender, "append">; readonly shard: number }[],
): Promise<number> {
  const { k, m, blockBytes } = layout;
  const full = shardBytesOf(blockBytes, k);
  const fullBlocks = Math.floor(part.sizeBytes / blockBytes);

  const { blocks, jobs, codec } = set.resources;
  const hasRoom = blocks.capacityBytes >= RUN_SHARE * runStrideOf(full, runBlocksOf(full)) * (k + m);
  let runBlocks = hasRoom && fullBlocks > 1 ? runBlocksOf(full) : 1;
  const stride = runStrideOf(full, runBlocks);
  const want = to.reduce((mask, { shard }) => mask | (1 << shard), 0);

  using block = await blocks.acquire(stride * (k + m));
  let written = 0;
  for (let b = 0; b * blockBytes < part.sizeBytes; ) {
    const shardBytes = shardBytesOf(Math.min(blockBytes, part.sizeBytes - b * blockBytes), k);
    const frameBytes = HASH_BYTES + shardBytes;
    const offset = b * (HASH_BYTES + full);
    const lead = offset % PAGE_BYTES;
    const starts = Array.from({ length: Math.max(1, Math.min(runBlocks, fullBlocks - b)) }, (_, n) => n * frameBytes);
    const regionOf = (shard: number): Uint8Array =>
      block.bytes.subarray(shard * stride, shard * stride + lead + starts.length * frameBytes);

    const { have, read, gone, hung } = await readEnough(set, layout, part.number, (shard) =>
      starts.map((at) => ({ slot: regionOf(shard).subarray(lead + at, lead + at + frameBytes), offset: offset + at })),
    );
    throwIfAny(hung, block);
    if (read < k && starts.length === 1) throw tooFewShards(set, layout, { part: part.number, read, gone });
    if (read < k) {
      runBlocks = 1; // shards that are damaged in different blocks can fail a run although each block can be read
      continue;
    }

    const shape = { stride, shardBytes, have, want };
    await jobs.run(starts.map((at) => step.rebuildSlots(codec.plan(k, m), block.bytes.subarray(lead + at), shape)));

    const isLast = (b + starts.length) * blockBytes >= part.sizeBytes;
    const appending = to.map(({ writer, shard }) => writer.append({ region: regionOf(shard), lead, isLast }));
    const appended = await Promise.all(appending);
    const failures = appended.flatMap((outcome) => (outcome.ok ? [] : [outcome.error]));
    throwIfAny(failures, block);

    written += starts.length * shardBytes;
    b += starts.length;
  }
  return written;
}

/**
 * Ends the rebuild by throwing the first failure, if there is one. The block stays with the drives that hang: waiting
 * for them might never end.
 */
function throwIfAny(failures: readonly DriveError[], block: Block): void {
  for (const { buffersFreed } of failures) if (buffersFreed !== null) block.holdUntil(buffersFreed);
  if (failures[0] !== undefined) throw failures[0];
}

interface ReadShards {
  /** The shards that were read, as a bit mask and as a count. */
  readonly have: number;
  readonly read: number;
  /** The positions whose shard is missing or corrupt. */
  readonly gone: readonly number[];
  /** The errors of drives that may still write into the memory. */
  readonly hung: readonly DriveError[];
}

/** Reads k shards of a run at the same time, and another for each that fails. */
async function readEnough(
  set: ErasureSet,
  layout: ShardLayout,
  part: number,
  framesOf: (shard: number) => readonly ShardFrame[],
): Promise<ReadShards> {
  const { k, places, key } = layout;
  const gone: number[] = [];
  const hung: DriveError[] = [];
  let next = 0;

  const readOne = async (): Promise<number> => {
    while (next < places.length) {
      const shard = next++;
      const place = places[shard];
      const drive = place == null ? null : set.drives[place.position];
      if (place == null || drive == null) continue;

      const read = await drive.readFrames({ ...key, dataDir: place.dataDir, part }, framesOf(shard));
      if (read.ok) return 1 << shard;
      if (isShardGone(read.error)) gone.push(place.position);
      if (read.error.buffersFreed !== null) hung.push(read.error);
    }
    return 0;
  };

  const found = (await Promise.all(Array.from({ length: k }, readOne))).filter((bit) => bit !== 0);
  return { have: found.reduce((mask, bit) => mask | bit, 0), read: found.length, gone, hung };
}
