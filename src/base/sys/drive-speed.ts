/** Measures the sequential speed of a drive with direct I/O, which bypasses the page cache. */
import { constants } from "node:fs";
import { open, rm } from "node:fs/promises";
import type { Cancellation } from "#base/core/cancellation.ts";
import type { Clock } from "./clock.ts";

export interface DriveSpeedRequest {
  /** A file that does not exist yet. */
  readonly path: string;
  /** One block, aligned to a page in address and length. Reads overwrite it. */
  readonly block: Uint8Array;
  readonly blocks: number;
  readonly signal: Cancellation;
}

/** Writes a file, fsyncs it and reads it. Returns bytes per second. Throws the error of the file system. */
export async function measureDrive(
  { path, block, blocks, signal }: DriveSpeedRequest,
  clock: Clock,
): Promise<{ readonly write: number; readonly read: number }> {
  const { O_RDWR, O_CREAT, O_EXCL, O_DIRECT } = constants;
  await using file = await open(path, O_RDWR | O_CREAT | O_EXCL | O_DIRECT).catch(async (error: unknown) => {
    // A file system without direct I/O creates the file before it refuses.
    await rm(path, { force: true });
    throw error;
  });

  // Unlinked at once, so that not even a crash leaves the data behind.
  await rm(path);

  const rateOf = async (transfer: (offset: number) => Promise<number>): Promise<number> => {
    const startedMs = clock.elapsedMs();
    let bytes = 0;
    for (let i = 0; i < blocks; i++) {
      signal.throwIfAborted();
      bytes += await transfer(i * block.length);
    }
    await file.datasync();
    return Math.round((1000 * bytes) / Math.max(0.001, clock.elapsedMs() - startedMs));
  };

  const write = await rateOf(async (offset) => (await file.write(block, 0, block.length, offset)).bytesWritten);
  const read = await rateOf(async (offset) => (await file.read(block, 0, block.length, offset)).bytesRead);
  return { write, read };
}
