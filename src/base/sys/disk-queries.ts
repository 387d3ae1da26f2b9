/** Runs the steps `stat` and `readdir` of a Disk, and decodes their results. `light` is that of `Disk.run`. */
import { type Disk, step } from "./disk.ts";

export const STAT_BYTES = 32;
export const STATVFS_BYTES = 48;

export interface FileFacts {
  readonly mode: number;
  /** The owner's uid. */
  readonly owner: number;
  readonly modTimeNs: bigint;
  readonly device: bigint;
  readonly inode: bigint;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly isDirectory: boolean;
}

/** Returns the facts of a file or directory. `error` is the errno, or 0. After an error all facts are 0. */
export async function stat(disk: Disk, path: string, light = false): Promise<FileFacts & { readonly error: number }> {
  const bytes = new Uint8Array(new ArrayBuffer(STAT_BYTES));
  const { error } = await disk.run([step.stat(path, bytes)], light);
  return { error, ...parseStat(bytes) };
}

/** Decodes what `step.stat` wrote. */
export function parseStat(bytes: Uint8Array): FileFacts {
  const view = new DataView(bytes.buffer, bytes.byteOffset, STAT_BYTES);
  return {
    mode: view.getUint32(0, true),
    owner: view.getUint32(4, true),
    modTimeNs: view.getBigUint64(8, true),
    device: view.getBigUint64(16, true),
    inode: view.getBigUint64(24, true),
  };
}

/** The names in a directory. `error` is the errno, or 0; E2BIG if they need more than `capacity` bytes. */
export async function readdir(
  disk: Disk,
  path: string,
  capacity: number,
  light = false,
): Promise<{ readonly error: number; readonly names: readonly string[] }> {
  const bytes = new Uint8Array(new ArrayBuffer(capacity));
  const { error, results } = await disk.run([step.readdir(path, bytes)], light);
  const entries = error === 0 ? parseEntries(bytes.subarray(0, results[0])) : [];
  return { error, names: entries.map(({ name }) => name) };
}

/** Decodes what `step.readdir` wrote: for each entry a u8 type, a u16 length and the name. */
export function parseEntries(bytes: Uint8Array): DirectoryEntry[] {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const entries: DirectoryEntry[] = [];
  for (let at = 0; at + 3 <= view.length; ) {
    const length = view.readUInt16LE(at + 1);
    entries.push({ name: view.toString("utf8", at + 3, at + 3 + length), isDirectory: view[at] === 2 });
    at += 3 + length;
  }
  return entries;
}
