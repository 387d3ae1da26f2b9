/** Turns an errno into a DriveError with a message for the operator. */
import { Errno } from "#base/sys/disk.ts";
import { DriveError, type DriveErrorCode } from "./drive.ts";
import { errnoText } from "./errno-text.ts";

const CODES: Readonly<Record<number, DriveErrorCode>> = {
  [Errno.ENOENT]: "NotFound",
  [Errno.ENOTDIR]: "NotFound",
  [Errno.ENOSPC]: "NoSpace",
  [Errno.EDQUOT]: "NoSpace",
  [Errno.EROFS]: "ReadOnly",
  [Errno.EACCES]: "Denied",
  [Errno.EPERM]: "Denied",
  [Errno.EISDIR]: "Denied",
  [Errno.ELOOP]: "Denied",
  [Errno.EEXIST]: "Exists",
  [Errno.ENOTEMPTY]: "NotEmpty",
  [Errno.EBADMSG]: "Corrupt",
};

export function driveError(endpoint: string, what: string, errno: number): DriveError {
  const code = CODES[errno] ?? "Io";
  return new DriveError(code, `${endpoint}: ${what}: ${errnoText(errno)}`, { endpoint, errno });
}

/** Like `driveError`, for a failed read of one file. Its `detail.file` tells one bad file from a failing drive. */
export function fileReadError(endpoint: string, file: string, errno: number): DriveError {
  const { code, message, detail } = driveError(endpoint, `read ${file}`, errno);
  return new DriveError(code, message, { ...detail, file });
}

/** Returns the errno with which a file or folder could not be used, or null if the whole drive is offline or hung. */
export function errnoOfPath({ code, detail }: DriveError): number | null {
  const { errno } = detail;
  return code !== "Faulty" && typeof errno === "number" ? errno : null;
}

const OF_PATHS: readonly unknown[] = [
  Errno.EACCES,
  Errno.EPERM,
  Errno.ENOTDIR,
  Errno.EISDIR,
  Errno.EXDEV,
  Errno.EINVAL,
  Errno.ENAMETOOLONG,
  Errno.ELOOP,
];

/** True if the errno refuses a name or a folder, and so says nothing about the health of the drive. */
export function isErrnoOfPath(errno: unknown): boolean {
  return OF_PATHS.includes(errno);
}
