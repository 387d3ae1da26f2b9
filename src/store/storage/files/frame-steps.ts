/** Steps on the frames of a shard file (docs/internals/format.md §4). */
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { type Step, step } from "#base/sys/disk.ts";
import type { ShardFile, ShardFrame } from "../drive/drive.ts";
import { storedAs } from "../drive/key-path.ts";

/** The runtime never moves a buffer of this size, so native code can fill it. */
const PINNED_BYTES = 1024;

/** Reads one frame into its slot, and fails with EBADMSG if its hash does not match. */
export function readFrameStep({ slot, offset, withoutHash }: ShardFrame): Step {
  if (withoutHash === true) return step.readFrame(new Uint8Array(new ArrayBuffer(PINNED_BYTES)), slot, offset);
  return step.readFrame(slot.subarray(0, HASH_BYTES), slot.subarray(HASH_BYTES), offset);
}

/** The path of a shard file below the root of its drive. */
export function shardPathOf(file: ShardFile): string {
  const { bucket, path } = storedAs(file);
  return `${bucket}/${path}/${file.dataDir}/part.${file.part}`;
}
