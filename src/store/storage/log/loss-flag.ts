/**
 * The loss flag: the file `.minio.sys/sherd/lost-writes` says that the drive's commit log was damaged, so acknowledged
 * writes may be missing. `sherd status` reports the flag until the other drives of the set have rebuilt the drive, or
 * until the operator acknowledges the loss. Only the existence of the file counts, so damage to it hides nothing.
 */
import { type Disk, Errno, Ignore, type Step, step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "../drive/paths.ts";
import { parentOf, syncDirectory } from "../files/group-sync.ts";

function pathOf(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/${SYSTEM_PATHS.sherd}/lost-writes`;
}

/** Returns the step that sets the flag on the drive at `root`. The caller must sync the file system afterwards. */
export function setLossFlag(root: string): Step {
  return step.writeFile(pathOf(root), new Uint8Array(0));
}

/** Checks whether the drive at `root` has the flag. */
export async function readLossFlag(disk: Disk, root: string): Promise<"set" | "absent" | "unreadable"> {
  const { error } = await disk.run([step.stat(pathOf(root))], true);
  if (error === Errno.ENOENT || error === Errno.ENOTDIR) return "absent";
  return error === 0 ? "set" : "unreadable";
}

/** Durably removes the flag. Returns the errno, or 0. */
export async function clearLossFlag(disk: Disk, root: string): Promise<number> {
  const { error } = await disk.run([step.unlink(pathOf(root), Ignore.enoent)]);
  return error === 0 ? await syncDirectory(disk, parentOf(pathOf(root))) : error;
}
