/**
 * Describes a drive's errno to an operator: its text, its name and a remedy. All messages about drives use this table.
 */
import { Errno } from "#base/sys/disk.ts";

interface ErrnoDescription {
  readonly name: string;
  readonly explanation: string;
  /** What the operator should do, as a clause without a full stop. */
  readonly remedy: string;
}

const PERMISSIONS = "make sherd's user the owner of the drive (chown -R)";
const CHECK_DISK = "check the kernel log (dmesg) and the disk (smartctl -a), and replace the disk if it is failing";
const MOUNT_AGAIN = "unmount it and mount it again";
const SERVER_OF_MOUNT = "check that the file server is reachable";

/** By errno, with Linux's numbers. */
const MEANINGS: Readonly<Record<number, ErrnoDescription>> = {
  [Errno.EPERM]: {
    name: "EPERM",
    explanation: "operation not permitted",
    remedy: `${PERMISSIONS}, and check for attributes that forbid changes (lsattr)`,
  },
  [Errno.ENOENT]: {
    name: "ENOENT",
    explanation: "no such file or directory",
    remedy: "mount the drive, or correct the path",
  },
  [Errno.EIO]: { name: "EIO", explanation: "input/output error", remedy: CHECK_DISK },
  6: { name: "ENXIO", explanation: "no such device or address", remedy: "check cables and power, and mount it again" },
  [Errno.EBADF]: { name: "EBADF", explanation: "bad file descriptor", remedy: MOUNT_AGAIN },
  12: {
    name: "ENOMEM",
    explanation: "cannot allocate memory",
    remedy: "give the machine or the container more memory",
  },
  [Errno.EACCES]: { name: "EACCES", explanation: "permission denied", remedy: PERMISSIONS },
  16: { name: "EBUSY", explanation: "device or resource busy", remedy: "check what is using it (fuser -vm)" },
  [Errno.EEXIST]: { name: "EEXIST", explanation: "file exists", remedy: "check what is at that path" },
  [Errno.EXDEV]: { name: "EXDEV", explanation: "it is on another file system", remedy: "mount nothing inside a drive" },
  19: { name: "ENODEV", explanation: "no such device", remedy: "check cables and power, and mount it again" },
  [Errno.ENOTDIR]: {
    name: "ENOTDIR",
    explanation: "not a directory",
    remedy: "name a directory, or remove the file at that path",
  },
  [Errno.EISDIR]: { name: "EISDIR", explanation: "is a directory", remedy: "check what is at that path" },
  [Errno.EINVAL]: {
    name: "EINVAL",
    explanation: "invalid argument, or not supported by the file system",
    remedy: "use XFS or ext4",
  },
  23: {
    name: "ENFILE",
    explanation: "too many open files in system",
    remedy: "raise the system limit (sysctl fs.file-max)",
  },
  [Errno.EMFILE]: {
    name: "EMFILE",
    explanation: "too many open files",
    remedy: "raise sherd's limit (ulimit -n, or LimitNOFILE= of the systemd unit)",
  },
  27: { name: "EFBIG", explanation: "file too large", remedy: "raise the limit of file sizes (ulimit -f)" },
  [Errno.ENOSPC]: {
    name: "ENOSPC",
    explanation: "no space left on device",
    remedy: "free up space or inodes (df -h, df -i)",
  },
  [Errno.EROFS]: {
    name: "EROFS",
    explanation: "read-only file system",
    remedy:
      "check why (dmesg: the kernel remounts read-only after errors), repair the file system, and mount it writable. sherd server --read-only serves it as it is",
  },
  [Errno.ENAMETOOLONG]: {
    name: "ENAMETOOLONG",
    explanation: "file name too long",
    remedy: "give the drive a shorter path",
  },
  [Errno.ENOTEMPTY]: { name: "ENOTEMPTY", explanation: "directory not empty", remedy: "check what is at that path" },
  [Errno.ELOOP]: {
    name: "ELOOP",
    explanation: "too many levels of symbolic links",
    remedy: "correct the links of the path",
  },
  61: { name: "ENODATA", explanation: "a sector of the disk cannot be read", remedy: CHECK_DISK },
  [Errno.EBADMSG]: { name: "EBADMSG", explanation: "data is corrupt", remedy: CHECK_DISK },
  107: {
    name: "ENOTCONN",
    explanation: "transport endpoint is not connected",
    remedy: "restart the program that serves the mount, and mount the drive again",
  },
  110: { name: "ETIMEDOUT", explanation: "connection to the file server timed out", remedy: SERVER_OF_MOUNT },
  111: { name: "ECONNREFUSED", explanation: "connection to the file server refused", remedy: SERVER_OF_MOUNT },
  112: { name: "EHOSTDOWN", explanation: "the file server is down", remedy: SERVER_OF_MOUNT },
  113: { name: "EHOSTUNREACH", explanation: "no route to the file server", remedy: SERVER_OF_MOUNT },
  116: { name: "ESTALE", explanation: "stale file handle", remedy: MOUNT_AGAIN },
  117: {
    name: "EUCLEAN",
    explanation: "the file system is corrupt",
    remedy: "unmount it and repair it (xfs_repair, fsck)",
  },
  121: { name: "EREMOTEIO", explanation: "input/output error", remedy: CHECK_DISK },
  [Errno.EDQUOT]: {
    name: "EDQUOT",
    explanation: "disk quota exceeded",
    remedy: "raise the quota, or free up space",
  },
};

/** Describes an errno, for example as "permission denied (EACCES)". */
export function errnoText(errno: number): string {
  const meaning = MEANINGS[errno];
  return meaning === undefined ? `system error (errno ${errno})` : `${meaning.explanation} (${meaning.name})`;
}

/** What the operator should do about an errno, for example "give the drive to …". */
export function errnoRemedy(errno: number): string {
  return MEANINGS[errno]?.remedy ?? CHECK_DISK;
}
