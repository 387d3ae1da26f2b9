/** Whether the data of a new version go into its xl.meta. */
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { BLOCK_BYTES } from "../shards/write-shards.ts";
import type { StageRequest } from "../store.ts";

/**
 * Whether a local drive knows the key's xl.meta to be large. Every change of a key writes the inline data of all its
 * versions again, so a large xl.meta gets no more of them.
 */
export function hasLargeMeta(set: ErasureSet, path: ObjectPath): boolean {
  return set.drives.some((drive) => drive?.local?.hasLargeMeta?.(path) === true);
}

/** True if the shards are small enough for xl.meta; see docs/internals/format.md §5.9. */
export function inlineFits(
  set: ErasureSet,
  inline: StageRequest["inline"],
  clientBytes: number,
  parity: number,
): boolean {
  const k = set.size - parity;
  const blocks = Math.floor(clientBytes / BLOCK_BYTES);
  const shardBytes = blocks * Math.ceil(BLOCK_BYTES / k) + Math.ceil((clientBytes - blocks * BLOCK_BYTES) / k);
  const limit = set.resources.inlineBytesMax;
  return shardBytes <= (inline === "versioned" ? Math.floor(limit / 8) : limit);
}
