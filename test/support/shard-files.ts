/** Shows whether a request has written an object's data again. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

/** Returns the paths of the shard files below the folder of a key on one drive. */
export function shardFilesIn(keyFolder: string): string[] {
  for (;;) {
    try {
      const names = readdirSync(keyFolder, { recursive: true, encoding: "utf8" });
      return names.filter((name) => /part\.\d+$/.test(name)).map((name) => join(keyFolder, name));
    } catch (error) {
      // The server removes the folder of a replaced version in the background.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT" || !statSync(keyFolder).isDirectory()) throw error;
    }
  }
}

/**
 * Runs the request, and returns true if the key at `path` then has shard files that are not links to earlier files.
 * `root` contains the drives d1, d2 and so on. The majority of the drives decides, because a write is acknowledged
 * before the slowest drive has its files.
 */
export async function writesShards(root: string, path: string, request: () => Promise<unknown>): Promise<boolean> {
  const drives = readdirSync(root).filter((name) => /^d\d+$/.test(name));
  const keyFolders = drives.map((drive) => join(root, drive, path));
  const before = new Set(keyFolders.flatMap((folder) => [...identitiesIn(folder)]));
  if (before.size === 0) throw new Error(`${path} has no shard files`);

  await request();

  const written = keyFolders.filter((folder) => !identitiesIn(folder).isSubsetOf(before));
  return 2 * written.length > drives.length;
}

/** File systems reuse inode numbers, so the modification time is part of a file's identity. */
function identitiesIn(keyFolder: string): Set<string> {
  if (!existsSync(keyFolder)) return new Set();

  const files = shardFilesIn(keyFolder).flatMap((path) => statSync(path, { throwIfNoEntry: false }) ?? []);
  return new Set(files.map(({ ino, mtimeMs }) => `${ino} ${mtimeMs}`));
}
