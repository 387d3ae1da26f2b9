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

const PERMISSIONS = "make sherd's user the owner of the drive (chown -R)";
const CHECK_DISK = "check the kernel log (dmesg) and the disk (smartctl -a), and replace the disk if it is failing";
const MOUNT_AGAIN = "unmount it and mount it again";
const SERVER_OF_MOUNT = "check that the file server is reachable";

/** By errno, with Linux's numbers. */
const MEANINGS: Readonly<Record<number, Meaning>> = {
  [Errno.EPERM]: {
    name: "EPERM",
    words: "operation not permitted",
    remedy: `${PERMISSIONS}, and check for attributes that forbid changes (lsattr)`,
  },
  [Errno.ENOENT]: {
    name: "ENOENT",
    words: "no such file or directory",
    remedy: "mount the drive, or correct the path",
  },
  [Errno.EIO]: { name: "EIO", words: "input/output error", remedy: CHECK_DISK },
  6: { name: "ENXIO", words: "no such device or address", remedy: "check cables and power, and mount it again" },
  [Errno.EBADF]: { name: "EBADF", words: "bad file descriptor", remedy: MOUNT_AGAIN },
  12: {
    name: "ENOMEM",
    words: "cannot allocate memory",
    remedy: "give the machine or the container more memory",
  },
  [Errno.EACCES]: { name: "EACCES", words: "permission denied", remedy: PERMISSIONS },
  16: { name: "EBUSY", words: "device or resource busy", remedy: "check what is using it (fuser -vm)" },
  [Errno.EEXIST]: { name: "EEXIST", words: "file exists", remedy: "check what is at that path" },
  19: { name: "ENODEV", words: "no such device", remedy: "check cables and power, and mount it again" },
  [Errno.ENOTDIR]: {
    name: "ENOTDIR",
    words: "not a directory",
    remedy: "name a directory, or remove the file at that path",
  },
  [Errno.EISDIR]: { name: "EISDIR", words: "is a directory", remedy: "check what is at that path" },
  [Errno.EINVAL]: {
    name: "EINVAL",
    words: "invalid argument, or not supported by the file system",
    remedy: "use XFS or ext4",
  },
  23: {
    name: "ENFILE",
    words: "too many open files in system",
    remedy: "raise the system limit (sysctl fs.file-max)",
  },
  [Errno.EMFILE]: {
    name: "EMFILE",
    words: "too many open files",
    remedy: "raise sherd's limit (ulimit -n, or LimitNOFILE= of the systemd unit)",
  },
  27: { name: "EFBIG", words: "file too large", remedy: "raise the limit of file sizes (ulimit -f)" },
  [Errno.ENOSPC]: {
    name: "ENOSPC",
    words: "no space left on device",
    remedy: "free up space or inodes (df -h, df -i)",
  },
  [Errno.EROFS]: {
    name: "EROFS",
    words: "read-only file system",
    remedy:
      "check why (dmesg: the kernel remounts read-only after errors), repair the file system, and mount it writable",
  },
  [Errno.ENAMETOOLONG]: { name: "ENAMETOOLONG", words: "file name too long", remedy: "give the drive a shorter path" },
  [Errno.ENOTEMPTY]: { name: "ENOTEMPTY", words: "directory not empty", remedy: "check what is at that path" },
  40: { name: "ELOOP", words: "too many levels of symbolic links", remedy: "correct the links of the path" },
  61: { name: "ENODATA", words: "a sector of the disk cannot be read", remedy: CHECK_DISK },
  [Errno.EBADMSG]: { name: "EBADMSG", words: "data is corrupt", remedy: CHECK_DISK },
  107: {
    name: "ENOTCONN",
    words: "transport endpoint is not connected",
    remedy: "restart the program that serves the mount, and mount the drive again",
  },
  110: { name: "ETIMEDOUT", words: "connection to the file server timed out", remedy: SERVER_OF_MOUNT },
  111: { name: "ECONNREFUSED", words: "connection to the file server refused", remedy: SERVER_OF_MOUNT },
  112: { name: "EHOSTDOWN", words: "the file server is down", remedy: SERVER_OF_MOUNT },
  113: { name: "EHOSTUNREACH", words: "no route to the file server", remedy: SERVER_OF_MOUNT },
  116: { name: "ESTALE", words: "stale file handle", remedy: MOUNT_AGAIN },
  117: {
    name: "EUCLEAN",
    words: "the file system is corrupt",
    remedy: "unmount it and repair it (xfs_repair, fsck)",
  },
  121: { name: "EREMOTEIO", words: "input/output error", remedy: CHECK_DISK },
  [Errno.EDQUOT]: {
    name: "EDQUOT",
    words: "disk quota exceeded",
    remedy: "raise the quota, or free up space",
  },
};

/** For example "permission denied (EACCES)". */
export function errnoWords(errno: number): string {
  const meaning = MEANINGS[errno];
  return meaning === undefined ? `system error (errno ${errno})` : `${meaning.words} (${meaning.name})`;
}

/** What the operator should do about an errno, for example "give the drive to …". */
export function errnoRemedy(errno: number): string {
  return MEANINGS[errno]?.remedy ?? CHECK_DISK;
}
