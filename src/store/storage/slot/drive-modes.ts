/**
 * Restricts other local users' access to a drive. sherd restricts the system directory, which holds keys, passwords and
 * staged data. The drive's root belongs to the operator and is only checked. Going back to MinIO is unaffected, because
 * it runs as the same user.
 */
import { type DriveDisk, step } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import { BUCKETS_CHECKED, isChangedByOthers, isOpenToAny, isOpenToOthers } from "#base/sys/open-folders.ts";
import { isBucketDirectory, SYSTEM_BUCKET } from "../drive/paths.ts";
import { namesIn } from "./drive-root.ts";

/** Enough for the names of about ten thousand buckets. */
const NAMES_BYTES_MAX = 1024 * 1024;
const CLOSED = 0o700;

/** Sets the system directory to mode 0700. Returns a warning if other users can still read it, else null. */
export async function closeSystemFolder(disk: DriveDisk, root: string): Promise<string | null> {
  const folder = `${root}/${SYSTEM_BUCKET}`;
  if (!isOpenToAny((await stat(disk, folder)).mode)) return null;

  await disk.run([step.chmod(folder, CLOSED)]);
  // Some file systems ignore modes but report success.
  if (!isOpenToAny((await stat(disk, folder)).mode)) return null;
  return `other users of this machine can read ${folder}, which holds keys and passwords, and sherd cannot restrict it: chmod 700 ${folder} as its owner, or mount a file system without permissions with umask=077`;
}

/** True if users outside the owner's group can read buckets on the drive, or replace them. */
export async function hasOpenBuckets(disk: DriveDisk, root: string): Promise<boolean> {
  const { mode } = await stat(disk, root);
  if (!isOpenToOthers(mode)) return false;
  if (isChangedByOthers(mode)) return true;

  const names = (await namesIn(disk, root, NAMES_BYTES_MAX)) ?? [];
  for (const name of names.filter(isBucketDirectory).slice(0, BUCKETS_CHECKED)) {
    if (isOpenToOthers((await stat(disk, `${root}/${name}`)).mode)) return true;
  }
  return false;
}
