/** Counts directories for `sherd plan`, with bounded work. Changes nothing. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

export interface FolderKind {
  /** Path below each subdirectory of the given directory, where counting starts. */
  readonly below: string;
  /** Directories whose names end with this are counted. Other directories are searched. */
  readonly ending: string;
  /** Counting stops at this number. The last directory is read completely, so the result can be higher. */
  readonly most: number;
}

/** Returns the number of directories, or 0 if the directory does not exist or cannot be read. */
export function countFolders(folder: string, { below, ending, most }: FolderKind): number {
  let count = 0;
  const left = foldersIn(folder).map((name) => join(folder, name, below));
  for (let next = left.pop(); next !== undefined && count < most; next = left.pop()) {
    for (const name of foldersIn(next)) {
      if (name.endsWith(ending)) count++;
      else left.push(join(next, name));
    }
  }
  return Math.min(count, most);
}

function foldersIn(path: string): string[] {
  try {
    return readdirSync(path, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []));
  } catch {
    return []; // a plan counts only what it can read
  }
}
