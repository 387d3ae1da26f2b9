/**
 * A Disk for a drive on overlayfs, such as a store that is baked into a container image. Overlayfs fails with EXDEV
 * when it is asked to rename a directory of a lower layer, so this Disk reaches the same result by other steps.
 */
import { type Disk, type DiskResult, Errno, Ignore, Op, type Step, step } from "#base/sys/disk.ts";
import { readdir } from "#base/sys/disk-queries.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import { OBJECT_ENTRIES_BYTES } from "./drive-files.ts";
import { parentOf, syncDirectory } from "./group-sync.ts";

/** Wraps the disk of the drive at `root`. A task must not keep a descriptor open across the rename of a directory. */
export function layeredDisk(disk: Disk, root: string): Disk {
  const run = async (steps: readonly Step[], light?: boolean): Promise<DiskResult> => {
    const first = await disk.run(steps, light);
    const failed = steps[first.failedStep];
    if (first.error !== Errno.EXDEV || failed?.op !== Op.rename) return first;

    const error = await moveDirectory(disk, root, failed.a[0] as string, failed.a[1] as string);
    if (error !== 0) return { ...first, error };

    const done = [...first.results.slice(0, first.failedStep), 0];
    if (done.length === steps.length) return { ...first, error: 0, results: done };

    const rest = await run(steps.slice(done.length));
    return { error: rest.error, failedStep: done.length + rest.failedStep, results: [...done, ...rest.results] };
  };

  return {
    ...(disk.keptFiles === undefined ? {} : { keptFiles: disk.keptFiles }),
    readCached: (path, into, drive) => disk.readCached?.(path, into, drive) ?? -Errno.EAGAIN,
    preadCached: (descriptor, into, at, bytes) => disk.preadCached?.(descriptor, into, at, bytes) ?? -Errno.EAGAIN,
    run,
  };
}

/** Returns the errno, or 0. */
async function moveDirectory(disk: Disk, root: string, from: string, to: string): Promise<number> {
  const trash = `${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.trash}/`;
  const isDiscarded = to.startsWith(trash) || to.startsWith(`${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.tmpOld}/`);
  if (isDiscarded) return (await disk.run([step.removeTree(from)])).error;

  // Any other directory that moves is a data directory, which has only files. It must appear whole or not at all.
  const listed = await readdir(disk, from, OBJECT_ENTRIES_BYTES);
  if (listed.error !== 0) return Errno.EXDEV;

  const copy = `${trash}${Bun.hash(from)}`;
  const links = listed.names.map((name) => step.link(`${from}/${name}`, `${copy}/${name}`));
  const prepare = [step.removeTree(copy, Ignore.any), step.mkdirPath(copy, root)];
  for (const one of [...prepare, ...links]) {
    const { error } = await disk.run([one]);
    if (error !== 0) return error;
  }

  // A power failure must neither leave a target without its files, nor remove the source before the target exists.
  let failed = await syncDirectory(disk, copy);
  failed ||= (await disk.run([step.rename(copy, to)])).error;
  failed ||= await syncDirectory(disk, parentOf(to));
  if (failed !== 0) return failed;

  await disk.run([step.removeTree(from, Ignore.any)]);
  return 0;
}
