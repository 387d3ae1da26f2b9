/**
 * Calls that carry data of objects: their bytes are the bulk of a frame, the rest are fields. A file that is staged is
 * written by calls that name its writer, by a number of the caller's.
 */
import type { ShardFile } from "../../storage/drive/drive.ts";
import { name, shardFile } from "./name-shapes.ts";
import { count, list, record, type Shape } from "./shape.ts";

/** Beside those of PLAIN_CALLS; never given anew. */
export const DATA_CALL = { stage: 100, append: 101, close: 102, abort: 103, stageWhole: 104, readFrames: 105 } as const;

export interface StagedFile {
  readonly op: string;
  readonly dataDir: string;
  readonly part: number;
}
export const stagedFile: Shape<StagedFile> = record<StagedFile>({ op: name, dataDir: name, part: count });

export interface AskedFrames {
  readonly file: ShardFile;
  /** Of each frame: its bytes, with the hash. */
  readonly lengths: readonly number[];
  readonly offsets: readonly number[];
}
export const askedFrames: Shape<AskedFrames> = record<AskedFrames>({
  file: shardFile,
  lengths: list(count),
  offsets: list(count),
});
export const HASH_BYTES = 32;

/** What one call may carry: the largest block that any server wrote, with room to spare. */
export const BULK_BYTES_MAX: number = 32 * 1024 * 1024;
/**
 * Data under way between a node and one drive of another, in both directions. A drive that hangs holds so much memory
 * on each side, and stops no other drive.
 */
export const WINDOW_BYTES: number = 16 * 1024 * 1024;
