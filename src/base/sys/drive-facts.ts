/**
 * Inspects a drive's directory without changing anything: for `sherd plan`, and for messages that explain why a drive
 * is not used. Sizes are in bytes.
 */
import { accessSync, constants, readdirSync, readFileSync, statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { describeOwnerOf } from "./file-errors.ts";
import { BUCKETS_CHECKED, isChangedByOthers, isOpenToAny, isOpenToOthers } from "./open-folders.ts";

export interface FoundDrive {
  readonly state: "formatted" | "empty" | "not there" | "in file system mode" | "not accessible";
  /** Why the directory cannot be used as a drive and how to fix it, or null if it is usable. */
  readonly problem: string | null;
  /** "UID:GID" of the directory, or null if it does not exist. */
  readonly owner: string | null;
  /** Whether other local users can read `.minio.sys`. Startup revokes their access. */
  readonly hasOpenKeys: boolean;
  /** Whether other users of the machine can read or replace buckets. */
  readonly hasOpenBuckets: boolean;
  /** Whether the directory is on the root file system, or would be created there. */
  readonly isOnRoot: boolean;
  readonly device: number;
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/**
 * Inspects the directory at an absolute path. If it does not exist, the sizes and device are those of the file system
 * on which it would be created.
 */
export function inspectDrive(path: string): FoundDrive {
  let existing = path;
  while (codeOf(() => statSync(existing)) !== null && existing !== "/") existing = dirname(existing);

  const { bsize, blocks, bfree, bavail } = statfsSync(existing);
  const { uid, gid, dev } = statSync(existing);
  const exists = existing === path;
  const problem = driveProblem(path);

  return {
    state: stateOf(path, problem, exists),
    problem,
    owner: exists ? `${uid}:${gid}` : null,
    hasOpenKeys: isOpenToAny(modeOf(join(path, ".minio.sys"))),
    hasOpenBuckets: hasOpenBuckets(path),
    device: dev,
    isOnRoot: dev === statSync("/").dev,
    totalBytes: (blocks - (bfree - bavail)) * bsize,
    freeBytes: bavail * bsize,
  };
}

function stateOf(path: string, problem: string | null, exists: boolean): FoundDrive["state"] {
  if (problem !== null) return isFileSystemMode(path) ? "in file system mode" : "not accessible";
  if (codeOf(() => statSync(join(path, FORMAT))) === null) return "formatted";
  return exists ? "empty" : "not there";
}

/** Returns the mode, or 0 if the file does not exist or cannot be seen. */
function modeOf(path: string): number {
  try {
    return statSync(path).mode;
  } catch {
    return 0;
  }
}

function hasOpenBuckets(path: string): boolean {
  const mode = modeOf(path);
  if (!isOpenToOthers(mode) || isChangedByOthers(mode)) return isOpenToOthers(mode);

  const buckets = driveFiles.names(path).filter((name) => !name.startsWith("."));
  return buckets.slice(0, BUCKETS_CHECKED).some((name) => isOpenToOthers(modeOf(join(path, name))));
}

const FORMAT = ".minio.sys/format.json";

/** Returns why this process cannot use the directory as a drive, or null if it can. */
function driveProblem(path: string): string | null {
  const statCode = codeOf(() => {
    if (!statSync(path).isDirectory()) throw Object.assign(new Error("a file"), { code: "ENOTDIR" });
  });
  if (statCode === "ENOENT") return null;

  const readAndWrite = constants.R_OK | constants.W_OK | constants.X_OK;
  const folderCode = statCode ?? codeOf(() => accessSync(path, readAndWrite));
  if (folderCode !== null) return problemOf(folderCode, path, "it");

  const probes = [
    [".minio.sys", (place: string) => accessSync(place, readAndWrite)],
    [FORMAT, (place: string) => readFileSync(place)],
  ] as const;
  for (const [name, probe] of probes) {
    const code = codeOf(() => probe(join(path, name)));
    if (code !== null && code !== "ENOENT") return problemOf(code, join(path, name), `its ${name}`);
  }

  return isFileSystemMode(path) ? FILE_SYSTEM_MODE : null;
}

/** Why a drive with format "fs" is refused. */
export const FILE_SYSTEM_MODE =
  "it is in MinIO's old file system mode (one copy of each object as a plain file), which MinIO itself has not read " +
  "since October 2022: start a MinIO from before that, and copy its buckets to a new directory with `mc mirror`";

function problemOf(code: string, path: string, subject: string): string {
  if (code === "EACCES" || code === "EPERM") {
    const remedy = "run sherd as the owner, or give the drive to this user with chown -R";
    return `${subject} is not readable and writable: ${describeOwnerOf(path)}; ${remedy}`;
  }
  return PROBLEMS[code] ?? `${subject} cannot be used: ${code}`;
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOTDIR: "not a directory",
  EROFS: "its file system is mounted read-only: check the kernel log for the cause, and remount it writable",
  EIO: "the device reports errors: check the kernel log, and replace the drive",
  ENOTCONN: "its file system is disconnected: mount it again",
  ESTALE: "its file system was replaced: mount it again",
  ELOOP: "too many levels of symbolic links",
};

function isFileSystemMode(path: string): boolean {
  try {
    const found = JSON.parse(readFileSync(join(path, FORMAT), "utf8")) as { readonly format?: unknown } | null;
    return found?.format === "fs";
  } catch (error) {
    return !(error instanceof Error); // opening the drive reports a damaged file
  }
}

/** Returns the error's code, or null if `work` succeeds. */
function codeOf(work: () => unknown): string | null {
  try {
    work();
    return null;
  } catch (error) {
    return (error as { readonly code?: string }).code ?? String(error);
  }
}

/**
 * Reads files of drives that a MinIO server may be using. Changes nothing, and treats what cannot be read as absent.
 */
export const driveFiles = {
  read(path: string): Uint8Array | null {
    try {
      return new Uint8Array(readFileSync(path));
    } catch (error) {
      return notThere(error, null);
    }
  },
  names(path: string): readonly string[] {
    try {
      return readdirSync(path).sort();
    } catch (error) {
      return notThere(error, []);
    }
  },
};

function notThere<T>(error: unknown, nothing: T): T {
  if ((error as { readonly code?: string }).code === undefined) throw error;
  return nothing;
}
