/**
 * The rebuild flag: the file `.minio.sys/sherd/rebuild` exists from a replaced drive's first use until its rebuild is
 * done. Without it a restart would consider the drive intact, because it is formatted by then. The flag is created and
 * removed durably. Throws RebuildFlagError with the errno.
 */
import { OperatingError } from "#base/core/errors.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import { errnoText } from "../drive/errno-text.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import { directoriesUpTo, parentOf, syncDirectory } from "../files/group-sync.ts";

export class RebuildFlagError extends OperatingError<"CannotMark"> {}

const TEXT = "this drive is being rebuilt; removing this file does not speed it up\n";
/** The note that names one rebuild of the drive. A new flag removes it, so that the rebuild starts again. */
export const REBUILD_ID_NOTE = "rebuild-id";

function idPathOf(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/${REBUILD_ID_NOTE}`;
}

/** Returns the path of the flag of the drive at `root`. */
export function rebuildFlagPath(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/rebuild`;
}

/** Durably marks the drive at the absolute path `root` as being rebuilt. Throws RebuildFlagError if that fails. */
export async function setRebuildFlag(disk: Disk, root: string): Promise<void> {
  let { error } = await disk.run([
    step.mkdirPath(rebuildFlagPath(root).slice(0, -"/rebuild".length), root),
    step.unlink(idPathOf(root), Ignore.enoent),
    step.writeFile(rebuildFlagPath(root), new TextEncoder().encode(TEXT), { sync: true }),
  ]);
  for (const directory of directoriesUpTo(parentOf(rebuildFlagPath(root)), root))
    error ||= await syncDirectory(disk, directory);
  if (error === 0) return;

  const explanation = `${root} cannot be marked as being rebuilt: ${errnoText(error)}`;
  throw new RebuildFlagError("CannotMark", explanation, { root, error });
}

/**
 * True if the drive has the flag, or if that cannot be read: an unnecessary rebuild costs time, a missing one costs
 * copies.
 */
export async function hasRebuildFlag(disk: Disk, root: string): Promise<boolean> {
  const { error } = await disk.run([step.stat(rebuildFlagPath(root))]);
  return error !== Errno.ENOENT && error !== Errno.ENOTDIR;
}

/** Durably removes the rebuild flag. Throws RebuildFlagError. */
export async function clearRebuildFlag(disk: Disk, root: string): Promise<void> {
  let { error } = await disk.run([
    step.unlink(rebuildFlagPath(root), Ignore.enoent),
    step.unlink(idPathOf(root), Ignore.enoent),
  ]);
  for (const directory of directoriesUpTo(parentOf(rebuildFlagPath(root)), root))
    error ||= await syncDirectory(disk, directory);
  if (error === 0) return;

  const explanation = `the mark of a rebuild on ${root} cannot be removed: ${errnoText(error)}`;
  throw new RebuildFlagError("CannotMark", explanation, { root, error });
}
