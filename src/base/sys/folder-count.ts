/** Counts directories and files for `sherd plan`, with bounded work. Changes nothing. */
import { lstatSync, readdirSync, type Stats } from "node:fs";
import { join } from "node:path";
import { driveFiles } from "./drive-facts.ts";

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

/** Name and size in bytes of each file below these folders. Null: there are more than `most` files and folders. */
export function filesBelow(folders: readonly string[], most: number): { name: string; bytes: number }[] | null {
  const files: { name: string; bytes: number }[] = [];
  const left = [...folders];
  let seen = 0;

  for (let next = left.pop(); next !== undefined; next = left.pop()) {
    const names = driveFiles.names(next);
    seen += names.length;
    if (seen > most) return null;

    for (const name of names) {
      const entry = statOf(join(next, name));
      if (entry?.isDirectory() === true) left.push(join(next, name));
      else files.push({ name, bytes: entry?.size ?? 0 });
    }
  }
  return files;
}

function statOf(path: string): Stats | null {
  try {
    return lstatSync(path);
  } catch {
    return null; // a running server may have removed it
  }
}

function foldersIn(path: string): string[] {
  try {
    return readdirSync(path, { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? [entry.name] : []));
  } catch {
    return []; // a plan counts only what it can read
  }
}
