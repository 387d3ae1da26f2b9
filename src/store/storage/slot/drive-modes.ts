/**
 * Restricts other local users' access to a drive. sherd restricts the system directory, which holds keys, passwords and
 * staged data. The drive's root belongs to the operator and is only checked. Going back to MinIO is unaffected, because
 * it runs as the same user.
 */
import { type DriveDisk, step } from "#base/sys/disk.ts";
import { BUCKETS_CHECKED, isChangedByOthers, isOpenToAny, isOpenToOthers } from "#base/sys/open-folders.ts";
import { isBucketDirectory, SYSTEM_BUCKET } from "../drive/paths.ts";
import { namesIn } from "./drive-root.ts";

/** Enough for the names of about ten thousand buckets. */
const NAMES_BYTES_MAX = 1024 * 1024;
const CLOSED = 0o700;

/** The mode of a file or folder; 0 = it does not exist, or cannot be read. */
async function modeOf(disk: DriveDisk, path: string): Promise<number> {
  const out = new BigUint64Array(new ArrayBuffer(32));
  const { error } = await disk.run([step.stat(path, new Uint8Array(out.buffer))]);
  return error === 0 ? Number(BigInt.asUintN(32, out[0] as bigint)) : 0;
}

/** Sets the system directory to mode 0700. Returns a warning if other users can still read it, else null. */
export async function closeSystemFolder(disk: DriveDisk, root: string): Promise<string | null> {
  const folder = `${root}/${SYSTEM_BUCKET}`;
  if (!isOpenToAny(await modeOf(disk, folder))) return null;

  await disk.run([step.chmod(folder, CLOSED)]);
  // Some file systems ignore modes but report success.
  if (!isOpenToAny(await modeOf(disk, folder))) return null;
  return `other users of this machine can read ${folder}, which holds keys and passwords, and sherd cannot restrict it: chmod 700 ${folder} as its owner, or mount a file system without permissions with umask=077`;
}

/** True if users outside the owner's group can read buckets on the drive, or replace them. */
export async function hasOpenBuckets(disk: DriveDisk, root: string): Promise<boolean> {
  const mode = await modeOf(disk, root);
  if (!isOpenToOthers(mode)) return false;
  if (isChangedByOthers(mode)) return true;

  const names = (await namesIn(disk, root, NAMES_BYTES_MAX)) ?? [];
  for (const name of names.filter(isBucketDirectory).slice(0, BUCKETS_CHECKED)) {
    if (isOpenToOthers(await modeOf(disk, `${root}/${name}`))) return true;
  }
  return false;
}
