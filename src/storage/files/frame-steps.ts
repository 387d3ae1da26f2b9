/** Steps on the frames of a shard file (docs/format.md §4). */
import { HASH_BYTES } from "../../codec/bitrot.ts";
import { type Step, step } from "../../sys/disk.ts";
import type { Frame } from "../drive/drive.ts";

/** The runtime never moves a buffer of this size, so native code can fill it. */
const PINNED_BYTES = 1024;

/** Reads one frame into its slot, and fails with EBADMSG if its hash does not match. */
export function readFrameStep({ slot, offset, withoutHash }: Frame): Step {
  if (withoutHash === true) return step.readFrame(new Uint8Array(new ArrayBuffer(PINNED_BYTES)), slot, offset);
  return step.readFrame(slot.subarray(0, HASH_BYTES), slot.subarray(HASH_BYTES), offset);
}
