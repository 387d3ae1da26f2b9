/**
 * Bitrot framing: a frame is [32-byte HighwayHash-256][shard], one for each block, in shard files and in inline data.
 * This file has the arithmetic of the layout. Source: docs/internals/format.md §3, §4.
 */

export const HASH_BYTES = 32;

/** The bytes in each shard of a block that is split into `k` data shards. The last data shard is padded. */
export function shardBytesOf(blockBytes: number, k: number): number {
  return Math.ceil(blockBytes / k);
}

/** Bytes of one drive's shards of a part, without hashes. */
export function shardFileBytes(partBytes: number, blockBytes: number, k: number): number {
  const whole = Math.floor(partBytes / blockBytes);
  return whole * shardBytesOf(blockBytes, k) + Math.ceil((partBytes - whole * blockBytes) / k);
}

/** Bytes of one drive's shard file of a part, with hashes. */
export function framedFileBytes(partBytes: number, blockBytes: number, k: number): number {
  return shardFileBytes(partBytes, blockBytes, k) + HASH_BYTES * Math.ceil(partBytes / blockBytes);
}

/** The byte offset of a block's frame in a shard file. `block` counts from 0. */
export function frameOffset(block: number, blockBytes: number, k: number): number {
  return block * (HASH_BYTES + shardBytesOf(blockBytes, k));
}
