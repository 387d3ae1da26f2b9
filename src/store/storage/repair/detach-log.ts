/**
 * detachLog: replaces the files of a commit log by copies with the same names. A process that still has the old files
 * open then writes to files without a name. Returns an errno, 0 = none. If it is interrupted, it can run again.
 */
import { type Disk, Errno, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { syncDirectory } from "../files/group-sync.ts";

/** Enough for the names of a log of 4 GiB in segments of 4 MiB, and of its images. */
const NAMES_BYTES = 1024 * 1024;
const PIECE_BYTES = 1024 * 1024;

export async function detachLog(disk: Disk, root: string): Promise<number> {
  const directory = `${root}/${SYSTEM_BUCKET}/sherd/log`;
  const listed = await readdir(disk, directory, NAMES_BYTES);
  if (listed.error === Errno.ENOENT) return 0;
  if (listed.error !== 0) return listed.error;

  for (const name of listed.names.filter((one) => /^(segment-[0-9]{1,6}|checkpoint)$/.test(one))) {
    const error = await copyOver(disk, `${directory}/${name}`, `${directory}-copy`);
    if (error !== 0) return error;
  }

  return await syncDirectory(disk, directory);
}

async function copyOver(disk: Disk, path: string, copy: string): Promise<number> {
  const piece = new Uint8Array(new ArrayBuffer(PIECE_BYTES));

  const created = await disk.run([step.writeFile(copy, new Uint8Array(0))]);
  if (created.error !== 0) return created.error;

  for (let at = 0; ; at += piece.length) {
    const read = await disk.run([step.openRead(path), step.pread(piece, at)]);
    if (read.error !== 0) return read.error;
    const bytes = piece.subarray(0, read.results[1]);
    if (bytes.length === 0) break;

    const written = await disk.run([step.openReadWrite(copy), step.pwrite(bytes, at)]);
    if (written.error !== 0) return written.error;
  }

  return (await disk.run([step.openReadWrite(copy), step.fdatasync(), step.rename(copy, path)])).error;
}
