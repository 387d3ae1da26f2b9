/**
 * Calls that carry object data: the bytes are the frame's bulk payload, the rest are fields. A staged file is written
 * by calls that name its writer by a caller-chosen number.
 */
import type { ShardFile } from "../../storage/drive/drive.ts";
import { name, shardFile } from "./name-shapes.ts";
import { count, list, record, type Shape } from "./shape.ts";

/** Distinct from the numbers of PLAIN_CALLS; never reused. */
export const DATA_CALL = {
  stage: 100,
  append: 101,
  close: 102,
  abort: 103,
  stageWhole: 104,
  readFrames: 105,
  readRun: 106,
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

/** Consecutive frames of one size. The response has their shards without the hashes, which the drive has verified. */
export interface RunRequest {
  readonly file: ShardFile;
  readonly offset: number;
  readonly count: number;
  readonly shardBytes: number;
}
export const runRequest: Shape<RunRequest> = record<RunRequest>({
  file: shardFile,
  offset: count,
  count,
  shardBytes: count,
});
/** The most frames that the codec reads in one step. */
export const RUN_FRAMES_MAX = 16;
export const HASH_BYTES = 32;

/** The payload limit of one call: the largest block that any server wrote, plus a margin. */
export const BULK_BYTES_MAX: number = 32 * 1024 * 1024;
/**
 * The flow-control window between a node and one remote drive, for both directions together. A hung drive holds this
 * much memory on each side, and blocks no other drive.
 */
export const WINDOW_BYTES: number = 16 * 1024 * 1024;
