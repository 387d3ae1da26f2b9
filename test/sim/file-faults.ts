/**
 * The faults that a disk, a file system check or an incomplete restore can cause in sherd's own files while the server
 * is stopped: a flipped bit, a truncated file, a missing file, and an older copy of a file.
 */
import { step } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";

export const FILE_FAULTS = ["flipped", "truncated", "missing", "stale"] as const;
export type FileFault = (typeof FILE_FAULTS)[number];

/** Lists the absolute paths of all files in a drive's `.minio.sys/sherd`. */
export function ownFiles(disk: SimulatedDisk, root: string): string[] {
  const folder = `${root}/.minio.sys/sherd`;
  return disk.tree(folder).flatMap((name) => (name.endsWith("/") ? [] : [`${folder}/${name}`]));
}

/** Reads a file of up to 256 KiB. A missing file reads as empty. */
export async function contentOf(disk: SimulatedDisk, path: string): Promise<Uint8Array> {
  const bytes = new Uint8Array(256 * 1024);
  const { results } = await disk.run([step.readFile(path, bytes)]);
  return bytes.subarray(0, results[0]);
}

/** Applies a fault to one file. `earlier` is the disk from which a stale copy comes. */
export async function injectFault(
  disk: SimulatedDisk,
  path: string,
  fault: FileFault,
  { earlier, rng }: { readonly earlier: SimulatedDisk; readonly rng: Rng },
): Promise<void> {
  // Half of the faults hit the last bytes that were written, because damage there resembles a torn write.
  const usedBytes = (await contentOf(disk, path)).findLastIndex((byte) => byte !== 0) + 1;
  const range = rng.next() < 0.5 ? usedBytes : Math.min(usedBytes, 200);
  const offset = Math.max(0, usedBytes - 1 - Math.floor(rng.next() * range));

  if (fault === "flipped") disk.damage(path, offset);
  else if (fault === "truncated") disk.cut(path, offset);
  else if (fault === "missing") disk.discard(path);
  else await disk.run([step.writeFile(path, await contentOf(earlier, path), { sync: true })]);
}
