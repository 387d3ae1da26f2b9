/** Where the shards of a version are, and what their absence means. */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { DriveError, ObjectPath } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";

/** The location of one shard of every part: the drive's position, and the data directory on that drive. */
export interface ShardLocation {
  readonly position: number;
  readonly dataDir: string;
}

export interface CodedPart {
  readonly number: number;
  readonly sizeBytes: number;
}

export interface ShardLayout {
  readonly key: ObjectPath;
  readonly k: number;
  readonly m: number;
  readonly blockBytes: number;
  /** By shard index, 0 to k + m - 1; null = no drive has the shard. */
  readonly places: readonly (ShardLocation | null)[];
  readonly parts: readonly CodedPart[];
  /** Positions of the drives that are known to lack the version. Absent: none is. */
  readonly lacking?: readonly number[];
}

export interface ShardSources {
  readonly layout: ShardLayout;
  /** Inline shards by shard index; undefined = the drive has none inline. */
  readonly inline: readonly (Uint8Array | undefined)[];
  readonly sizeBytes: number;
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
