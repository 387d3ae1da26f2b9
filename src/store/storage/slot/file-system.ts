/** Finds the file systems that cannot hold keys as folders (docs/operations/drives.md). Writes nothing. */
import { step } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { SlotFolder } from "./drive-root.ts";

/** Why the drive must not be written; null = nothing is known against it. Its system folder must exist. */
export async function fileSystemRefusal({ disk, path }: Pick<SlotFolder, "disk" | "path">): Promise<string | null> {
  const { error } = await disk.run([step.stat(`${path}/${SYSTEM_BUCKET.toUpperCase()}`)]);
  if (error !== 0) return null;

  return (
    "its file system ignores the case of names, as exFAT, FAT and most SMB shares do, so the keys Readme and README " +
    "would overwrite each other: use ext4, XFS, Btrfs or ZFS. Data on it can be copied there as files, or read with --read-only"
  );
}
