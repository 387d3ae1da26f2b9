/**
 * Checks which users can access a drive's directories. sherd creates directories that only its own user can enter.
 * MinIO and sherd 0.1 left the mode to the umask, which by default makes them world-readable.
 */

/**
 * Whether anyone but the owner has access. Applies to `.minio.sys`, which holds keys, passwords and the commit log.
 */
export function isOpenToAny(mode: number): boolean {
  return (mode & 0o077) !== 0;
}

/**
 * Whether users outside the owner's group can read or enter. Applies to buckets and the directories above them: an
 * operator may have let the group in on purpose.
 */
export function isOpenToOthers(mode: number): boolean {
  return (mode & 0o005) !== 0;
}

/**
 * Whether all users can rename directories in this one. In the top directory of a drive they could replace a bucket.
 */
export function isChangedByOthers(mode: number): boolean {
  const write = 0o002;
  const sticky = 0o1000;
  return (mode & write) !== 0 && (mode & sticky) === 0;
}

/** How many buckets of a drive are checked. MinIO gives all of them the same mode. */
export const BUCKETS_CHECKED = 100;

/**
 * Returns the warning for drives whose buckets other users can read or replace. The modes are not changed, because the
 * top directories belong to the operator.
 */
export function openDrivesText(drives: readonly string[]): string {
  const named = shortPaths(drives);
  return `other users of this machine can access the buckets on ${named}: chmod o-rwx ${named}`;
}

/** Joins the paths with spaces. A numbered sequence is abbreviated in shell syntax: "/mnt/disk{1..4}". */
export function shortPaths(paths: readonly string[]): string {
  const parts = paths.map((path) => /^(.*?)([1-9]\d*)(\D*)$/.exec(path));
  const [first] = parts;
  const isInSequence = (part: RegExpExecArray | null, i: number): boolean =>
    part?.[1] === first?.[1] && part?.[3] === first?.[3] && Number(part?.[2]) === Number(first?.[2]) + i;

  if (paths.length <= 1 || !parts.every(isInSequence)) return paths.join(" ");
  return `${first?.[1]}{${first?.[2]}..${parts.at(-1)?.[2]}}${first?.[3]}`;
}
