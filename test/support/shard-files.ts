/** Shows whether a request has written an object's data again. */
import { readdirSync, statSync } from "node:fs";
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

/** Runs the request, and returns true if the key then has a shard file that is not a link to an earlier file. */
export async function writesShards(keyFolder: string, request: () => Promise<unknown>): Promise<boolean> {
  const before = identitiesIn(keyFolder);
  await request();
  return !identitiesIn(keyFolder).isSubsetOf(before);
}

/** File systems reuse inode numbers, so the modification time is part of a file's identity. */
function identitiesIn(keyFolder: string): Set<string> {
  const files = shardFilesIn(keyFolder).flatMap((path) => statSync(path, { throwIfNoEntry: false }) ?? []);
  return new Set(files.map(({ ino, mtimeMs }) => `${ino} ${mtimeMs}`));
}
