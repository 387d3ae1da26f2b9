/**
 * Flows: downloads that a thread of the codec moves (ADR 0143). `files/native-flows.ts` implements them, and so does
 * the simulator. `erasure/shards/flow-range.ts` plans and watches them. Sizes and offsets are in bytes.
 */
import type { SentOnLoan, SocketLoan } from "#base/core/streams/byte-stream.ts";
import type { Drive, ShardFile } from "./drive.ts";

/** Flows read no larger blocks. Only very old releases of MinIO wrote such. */
export const FLOW_BLOCK_BYTES_MAX: number = 1024 * 1024;

export interface Flows {
  /**
   * Prepares a native download. Returns null if a drive cannot be reached in this way, or no link or descriptor is
   * free.
   */
  download(plan: DownloadPlan): Download | null;
}

/** The range [from, to) of one part, and the k files that it is read from. */
export interface DownloadPlan {
  readonly k: number;
  readonly m: number;
  readonly blockBytes: number;
  readonly partBytes: number;
  readonly from: number;
  readonly to: number;
  /** By ascending shard. */
  readonly sources: readonly ShardSource[];
}

export interface ShardSource {
  readonly shard: number;
  readonly drive: Drive;
  readonly file: ShardFile;
}

export interface Download {
  /**
   * Reads, verifies and decodes up to `blocks` blocks, and sends them if there is a loan. `memory` has `sliceBytesOf`
   * bytes: for one block if there is a loan. Never rejects.
   */
  slice(memory: Uint8Array, blocks: number, loan: SocketLoan | null): Promise<SliceResult>;
  /** The read that the running slice waits for, or null. */
  readonly awaited: AwaitedRead | null;
  /**
   * Gives the slice up if it still waits for this read, and returns what it has sent. It then never touches the loan
   * again, but may write to its memory until it ends. Null: it has gone on.
   */
  abandon(read: AwaitedRead): SentOnLoan | null;
  /** Releases its files and links, as soon as no slice is running. */
  close(): void;
}

export interface AwaitedRead {
  /** Differs for each read. */
  readonly ticket: number;
  readonly shard: number;
}

export interface SliceResult {
  readonly sent: SentOnLoan;
  /** Verified bytes in the slice's memory that follow those that were sent. */
  readonly unsent: Uint8Array;
  /** The next block could not be read, and there is no further slice. */
  readonly hasFailed: boolean;
}

export const NOTHING_SENT: SentOnLoan = { headBytes: 0, bodyBytes: 0, firstByteMs: 0 };

/** The memory that a slice needs to keep this many blocks: the parity shards in use, and the padded data. */
export function sliceBytesOf({ k, blockBytes, partBytes, sources }: DownloadPlan, blocks: number): number {
  const parityShards = sources.filter(({ shard }) => shard >= k).length;
  const lastBlockBytes = k * Math.ceil(Math.min(blockBytes, partBytes) / k);
  return parityShards * Math.ceil(blockBytes / k) + (blocks - 1) * blockBytes + lastBlockBytes;
}
