/**
 * Calls that carry object data: the bytes are the frame's bulk payload, the rest are fields. A staged file is written
 * by calls that name its writer by a caller-chosen number.
 */
import type { ShardFile } from "#store/storage/drive/drive.ts";
import { name, shardFile } from "./name-shapes.ts";
import { count, list, record, type Shape } from "./shape.ts";

/** Distinct from the numbers of PLAIN_CALLS; never reused. 101 and 106 are retired. */
export const DATA_CALL = {
  stage: 100,
  close: 102,
  abort: 103,
  stageWhole: 104,
  readFrames: 105,
  write: 107,
} as const;

export interface StagedFile {
  readonly op: string;
  readonly dataDir: string;
  readonly part: number;
}

export const stagedFile: Shape<StagedFile> = record<StagedFile>({ op: name, dataDir: name, part: count });

export interface FramesRequest {
  readonly file: ShardFile;
  /** The size of each frame, including its hash, which the response has too. */
  readonly lengths: readonly number[];
  readonly offsets: readonly number[];
}

export const framesRequest: Shape<FramesRequest> = record<FramesRequest>({
  file: shardFile,
  lengths: list(count),
  offsets: list(count),
});

export const HASH_BYTES = 32;

/** The payload limit of one call: the largest block that any server wrote, plus a margin. */
export const BULK_BYTES_MAX: number = 32 * 1024 * 1024;
/**
 * The flow-control window between a node and one remote drive, for both directions together. A hung drive holds this
 * much memory on each side, and blocks no other drive.
 */
export const WINDOW_BYTES: number = 16 * 1024 * 1024;
