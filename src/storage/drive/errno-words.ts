/**
 * Describes a drive's errno to an operator: its text, its name and a remedy. All messages about drives use this table.
 */
import { Errno } from "../../sys/disk.ts";

interface Meaning {
  readonly name: string;
  readonly words: string;
  /** What the operator should do, as a clause without a full stop. */
  readonly remedy: string;
}

const PERMISSIONS = "give the drive to the user that sherd runs as (chown -R)";
const LOOK_AT_DISK =
  "see what the kernel says (dmesg) and the disk itself (smartctl -a), and replace the disk if it fails";
const MOUNT_AGAIN = "unmount it and mount it again";
const SERVER_OF_MOUNT = "see that the server of the mount is there";

/** By errno, with Linux's numbers. */
const MEANINGS: Readonly<Record<number, Meaning>> = {
  [Errno.EPERM]: {
    name: "EPERM",
    words: "that is not permitted",
    remedy: `${PERMISSIONS}, and look for attributes that forbid changes (lsattr)`,
  },
  [Errno.ENOENT]: { name: "ENOENT", words: "it is not there", remedy: "mount the drive, or correct the path" },
  [Errno.EIO]: { name: "EIO", words: "the disk cannot be read or written", remedy: LOOK_AT_DISK },
  6: { name: "ENXIO", words: "there is no such device any more", remedy: "see cables and power, and mount it again" },
  [Errno.EBADF]: { name: "EBADF", words: "a file was closed", remedy: MOUNT_AGAIN },
  12: {
    name: "ENOMEM",
    words: "the machine has no memory left",
    remedy: "give the machine or the container more memory",
  },
  [Errno.EACCES]: { name: "EACCES", words: "permission denied", remedy: PERMISSIONS },
  16: { name: "EBUSY", words: "it is in use", remedy: "see who uses it (fuser -vm)" },
  [Errno.EEXIST]: { name: "EEXIST", words: "it is there already", remedy: "see what lies there" },
  19: { name: "ENODEV", words: "there is no such device", remedy: "see cables and power, and mount it again" },
  [Errno.ENOTDIR]: {
    name: "ENOTDIR",
    words: "it is no folder",
    remedy: "name a folder, or remove the file that lies there",
  },
  [Errno.EISDIR]: { name: "EISDIR", words: "a folder is where a file should be", remedy: "see what lies there" },
  [Errno.EINVAL]: { name: "EINVAL", words: "the file system cannot do that", remedy: "use XFS or ext4" },
  23: {
    name: "ENFILE",
    words: "the machine has too many open files",
    remedy: "raise the limit of the machine (sysctl fs.file-max)",
  },
  [Errno.EMFILE]: {
    name: "EMFILE",
    words: "sherd has too many open files",
    remedy: "raise its limit (ulimit -n, or LimitNOFILE= of the systemd unit)",
  },
  27: { name: "EFBIG", words: "a file would be too large", remedy: "raise the limit of file sizes (ulimit -f)" },
  [Errno.ENOSPC]: {
    name: "ENOSPC",
    words: "there is no room left, of bytes or of inodes",
    remedy: "make room (df -h, df -i)",
  },
  [Errno.EROFS]: {
    name: "EROFS",
    words: "it is mounted read-only",
    remedy: "see why (dmesg: the kernel does so after errors), repair the file system, and mount it writable",
  },
  [Errno.ENAMETOOLONG]: { name: "ENAMETOOLONG", words: "a name is too long", remedy: "give the drive a shorter path" },
  [Errno.ENOTEMPTY]: { name: "ENOTEMPTY", words: "a folder is not empty", remedy: "see what lies there" },
  40: { name: "ELOOP", words: "symbolic links lead round in a circle", remedy: "correct the links of the path" },
  61: { name: "ENODATA", words: "a sector of the disk cannot be read", remedy: LOOK_AT_DISK },
  [Errno.EBADMSG]: { name: "EBADMSG", words: "what was read is damaged", remedy: LOOK_AT_DISK },
  107: {
    name: "ENOTCONN",
    words: "the program behind the mount has ended",
    remedy: "start it again, and mount the drive again",
  },
  110: { name: "ETIMEDOUT", words: "the server of the mount does not answer", remedy: SERVER_OF_MOUNT },
  111: { name: "ECONNREFUSED", words: "the server of the mount refuses connections", remedy: SERVER_OF_MOUNT },
  112: { name: "EHOSTDOWN", words: "the server of the mount is down", remedy: SERVER_OF_MOUNT },
  113: { name: "EHOSTUNREACH", words: "the server of the mount cannot be reached", remedy: SERVER_OF_MOUNT },
  116: { name: "ESTALE", words: "the mount leads to something that is gone", remedy: MOUNT_AGAIN },
  117: {
    name: "EUCLEAN",
    words: "the file system is damaged",
    remedy: "unmount it and repair it (xfs_repair, fsck)",
  },
  121: { name: "EREMOTEIO", words: "the disk cannot be read or written", remedy: LOOK_AT_DISK },
  [Errno.EDQUOT]: {
    name: "EDQUOT",
    words: "the quota of the file system is used up",
    remedy: "raise the quota, or make room",
  },
};

/** For example "permission denied (EACCES)". */
export function errnoWords(errno: number): string {
  const meaning = MEANINGS[errno];
  return meaning === undefined ? `the system refuses it (error ${errno})` : `${meaning.words} (${meaning.name})`;
}

/** What the operator should do about an errno, for example "give the drive to …". */
export function errnoRemedy(errno: number): string {
  return MEANINGS[errno]?.remedy ?? LOOK_AT_DISK;
}
