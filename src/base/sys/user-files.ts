/** The files that a user gives to the client. All functions throw the errors of `node:fs`, which name the path. */
import type { Dirent, Stats } from "node:fs";
import { chmod, mkdir, open, readdir, rename, rm, stat, unlink, utimes } from "node:fs/promises";
import { dirname, join } from "node:path";
import { compareKeys } from "#base/core/key-order.ts";
import type { Rng } from "./rng.ts";

const READ_BYTES = 1024 * 1024;

export interface FileEntry {
  /** Below the folder that is listed. That of a folder ends with a slash. */
  readonly key: string;
  readonly size: number;
  readonly modTimeMs: number;
  /** Why this file or folder cannot be read. Its size and time are then 0. */
  readonly problem?: Error;
}

/** The problem of a link that leads nowhere. */
export class BrokenLink extends Error {}

/** Returns the status of a file, following links, or null if nothing is there. Throws any other system error. */
export async function statOf(path: string): Promise<Stats | null> {
  try {
    return await stat(path);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  }
}

/** Whether links to folders count as folders. Links to files always count as files. */
export type FolderLinks = "follow" | "skip";

/** Returns the files and folders in a folder, in the order of keys. Devices, pipes and sockets are left out. */
export async function entriesIn(folder: string, links: FolderLinks): Promise<FileEntry[]> {
  const entries: FileEntry[] = [];
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    const found = await entryOf(folder, entry);
    const isSkipped = links === "skip" && entry.isSymbolicLink() && found?.key.endsWith("/") === true;
    if (found !== null && !isSkipped) entries.push(found);
  }
  return entries.sort((a, b) => compareKeys(a.key, b.key));
}

async function entryOf(folder: string, entry: Dirent): Promise<FileEntry | null> {
  const key = entry.name;

  try {
    const found = await stat(join(folder, key));
    if (found.isDirectory()) return { key: `${key}/`, size: 0, modTimeMs: found.mtimeMs };
    return found.isFile() ? { key, size: found.size, modTimeMs: found.mtimeMs } : null;
  } catch (error) {
    const isBroken = entry.isSymbolicLink() && codeOf(error) === "ENOENT";
    return unreadable(key, isBroken ? new BrokenLink("the link leads nowhere") : error);
  }
}

/**
 * Returns the entry for a path that cannot be read. A cycle of links is thrown: going on could copy the same files
 * without end.
 */
function unreadable(key: string, error: unknown): FileEntry {
  if (codeOf(error) === "ELOOP") throw error;
  return { key, size: 0, modTimeMs: 0, problem: error as Error };
}

function codeOf(error: unknown): string | undefined {
  return (error as { readonly code?: string }).code;
}

/**
 * Yields all files below a folder, and what cannot be read, in the order of keys. Throws the system's error if the
 * folder itself is unreadable, and ELOOP for a cycle of links.
 */
export async function* filesBelow(folder: string, links: FolderLinks, above = ""): AsyncGenerator<FileEntry> {
  let entries: FileEntry[];
  try {
    entries = await entriesIn(join(folder, above), links);
  } catch (error) {
    if (above === "") throw error;
    return yield unreadable(above, error);
  }

  for (const entry of entries) {
    const key = above + entry.key;
    if (key.endsWith("/")) yield* filesBelow(folder, links, key);
    else yield { ...entry, key };
  }
}

/** Yields the content. A piece is valid until the next one is asked for. */
export async function* readPieces(path: string): AsyncGenerator<Uint8Array> {
  await using file = await open(path, "r");
  const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, (await file.stat()).size || READ_BYTES));

  for (;;) {
    const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
  }
}

/**
 * Writes a file under a temporary name, syncs it and renames it, so the path never has a part of the content. A file
 * that is replaced passes its permissions on, unless `mode` is given. Missing folders are made. A device or a pipe,
 * such as /dev/null, is written to and not replaced. Throws the errors of `pieces` and of the file system, after
 * removing the temporary file.
 */
export async function replaceFile(
  path: string,
  pieces: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { rng, mode }: { readonly rng: Rng; readonly mode?: number },
): Promise<void> {
  const before = await statOf(path);
  if (before !== null && !isRegularFile(path, before)) {
    await using device = await open(path, "a");
    for await (const piece of pieces) await device.writeFile(piece);
    return;
  }

  await mkdir(dirname(path), { recursive: true });
  const temporary = join(dirname(path), `.sherd-${rng.uuid()}.part`);
  try {
    await using file = await open(temporary, "wx", mode ?? (before?.mode ?? 0o666) & 0o777);
    for await (const piece of pieces) await file.writeFile(piece);
    await file.sync();
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

/**
 * Whether a path names a regular file. Returns false for a folder, a device or a pipe, and for /dev/stdout even if that
 * is redirected to a file.
 */
export function isRegularFile(path: string, found: Stats): boolean {
  return found.isFile() && !/^\/dev\/(?:std|fd\/)/.test(path);
}

/**
 * Syncs all folders above an absolute path, so that a new file and its new folders survive a power loss. Skips folders
 * that do not permit or support a sync, and throws any other system error.
 */
export async function syncFoldersAbove(path: string): Promise<void> {
  for (let child = path; child !== dirname(child); child = dirname(child)) {
    try {
      await using folder = await open(dirname(child), "r");
      await folder.sync();
    } catch (error) {
      // The user may not be allowed to read an outer folder, and some file systems cannot sync folders.
      if (!["EACCES", "EINVAL", "EROFS"].includes(codeOf(error) ?? "")) throw error;
    }
  }
}

export async function removeFile(path: string): Promise<void> {
  await unlink(path);
}

/** Creates a folder and its parents, unless they exist. Throws the system's error if that fails. */
export async function makeFolder(path: string): Promise<void> {
  await mkdir(path, { recursive: true });
}

/**
 * Sets the permissions and the time of the last change of a regular file. What is NaN stays as it is. Throws the
 * system's error if the file cannot be changed.
 */
export async function setAttributes(path: string, mode: number, modTimeMs: number): Promise<void> {
  const found = await statOf(path);
  if (found?.isFile() !== true) return;

  if (!Number.isNaN(mode)) await chmod(path, mode & 0o777);
  if (!Number.isNaN(modTimeMs)) await utimes(path, found.atime, new Date(modTimeMs));
}
