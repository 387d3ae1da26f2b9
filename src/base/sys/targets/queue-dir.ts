/** Reads and removes the files in which MinIO has queued undelivered events (`queue_dir`). */
import { readdir, readFile, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { mapLimit } from "#base/core/map-limit.ts";

export interface QueueDirs {
  /** Returns the paths of the event files in a directory, oldest first. A missing directory has none. */
  list(directory: string): Promise<readonly string[]>;
  read(path: string): Promise<Uint8Array>;
  remove(path: string): Promise<void>;
}

export const REAL_QUEUE_DIRS: QueueDirs = {
  async list(directory) {
    const names = await readdir(directory).catch((error: { readonly code?: string }) => {
      if (error.code === "ENOENT" || error.code === "ENOTDIR") return [];
      throw error;
    });

    const paths = names.filter((name) => /\.event(?:\.snappy)?$/.test(name)).map((name) => join(directory, name));
    const files = await mapLimit(paths, 16, async (path) => ({ path, writtenMs: (await stat(path)).mtimeMs }));
    return files.sort((a, b) => a.writtenMs - b.writtenMs).map(({ path }) => path);
  },
  read: (path) => readFile(path),
  remove: (path) => unlink(path),
};
