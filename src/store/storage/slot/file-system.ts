/** Finds the file systems that need special care (docs/operate/drives.md). Writes nothing. */
import { readProcFile } from "#base/observe/metrics/kernel-counters.ts";
import { step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { mountOf, type SlotFolder } from "./drive-root.ts";

type Folder = Pick<SlotFolder, "disk" | "path">;

/** Why a store of several drives cannot use a case-insensitive drive. */
export const CASE_REFUSAL =
  "its file system ignores the case of names, which only a store of one drive supports, and not during a resize. " +
  "Use ext4, XFS, Btrfs or ZFS, or a named volume in a container. You can copy the drive's files there, or read " +
  "them with --read-only";

/** Whether the drive is on a case-insensitive file system. The drive's system folder must exist. */
export async function ignoresCase({ disk, path }: Folder): Promise<boolean> {
  const { error } = await disk.run([step.stat(`${path}/${SYSTEM_BUCKET.toUpperCase()}`)]);
  return error === 0;
}

/** Returns the type of the folder's file system, such as "ext4" or "fuse.sshfs", or "" if the type is unknown. */
export async function fileSystemType({ disk, path }: Folder): Promise<string> {
  const id = await mountOf(disk, path);
  if (id === "") return "";

  const mounts = await readProcFile(disk, "/proc/self/mountinfo");
  return new RegExp(`^${id} .*? - (\\S+)`, "m").exec(mounts)?.[1] ?? "";
}
