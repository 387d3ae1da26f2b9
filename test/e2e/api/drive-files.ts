/** Looks at the drives of a running server, which renames and removes files meanwhile, and lets a drive lag behind. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../../support/wait-for.ts";

function unlessGone<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** The paths of all regular files below a folder. None if it does not exist. */
export function filesBelow(folder: string): string[] {
  const entries = unlessGone(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries.flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return filesBelow(path);
    return entry.isFile() ? [path] : [];
  });
}

/** False if the file is gone. */
export function fileHolds(path: string, wanted: string | Uint8Array): boolean {
  return unlessGone(() => readFileSync(path))?.includes(wanted) ?? false;
}

/** The file `part.1` of `object` ("bucket/key") on each of the drives `d1` to `d4`, once all of them have it. */
export function shardFiles(root: string, object: string): Promise<string[]> {
  const shardOn = (drive: string): Promise<string> =>
    waitFor(`${object} on ${drive}`, () =>
      filesBelow(join(root, drive, object)).find((path) => path.endsWith("/part.1")),
    );
  return Promise.all(["d1", "d2", "d3", "d4"].map(shardOn));
}
