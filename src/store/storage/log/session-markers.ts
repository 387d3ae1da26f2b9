/**
 * The two empty files that a drive has in `.minio.sys/tmp` while its commit log is open.
 *
 * The session marker has the session's id in its name. Both sherd and MinIO clear the folder at startup, so a missing
 * marker means that another program may have changed the directory tree. The inode marker has two inode numbers in its
 * name. If they do not match, the drive was copied file by file, and its files may be from different moments.
 */
import type { Disk } from "#base/sys/disk.ts";
import { readdir, stat } from "#base/sys/disk-queries.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";

const PREFIX = ".sherd-";
const INODE_PREFIX = ".sherd-inode-";
/** Enough for the names of 50,000 staged writes. */
const NAMES_BYTES = 4 * 1024 * 1024;

export interface Markers {
  /** The absolute paths of all markers. */
  readonly paths: readonly string[];
  /** The sessions that have not stopped cleanly. */
  readonly sessions: readonly string[];
  /** True if the markers were made in another folder and copied here. */
  readonly areCopied: boolean;
}

/** Returns the absolute path of a session's marker. */
export function sessionMarker(root: string, session: string): string {
  return `${root}/${SYSTEM_BUCKET}/tmp/${PREFIX}${session}`;
}

/**
 * Returns the absolute path of the inode marker that matches the drive at `root`. The session's marker must exist.
 *
 * The inode of `.minio.sys` alone is not enough, because the first folder of every new XFS has the same number.
 */
export async function inodeMarker(disk: Disk, root: string, session: string): Promise<string> {
  const folder = await stat(disk, `${root}/${SYSTEM_BUCKET}`, true);
  const marker = await stat(disk, sessionMarker(root, session), true);
  return `${root}/${SYSTEM_BUCKET}/tmp/${INODE_PREFIX}${folder.inode}-${marker.inode}`;
}

/** Lists the markers of the drive at `root`. A folder that cannot be read has none. */
export async function readMarkers(disk: Disk, root: string): Promise<Markers> {
  const folder = `${root}/${SYSTEM_BUCKET}/tmp`;
  const listed = await readdir(disk, folder, NAMES_BYTES);
  const names = listed.names.filter((name) => name.startsWith(PREFIX));

  const paths = names.map((name) => `${folder}/${name}`);
  const sessions = names.flatMap((name) => /^\.sherd-([0-9a-f-]{36})$/.exec(name)?.[1] ?? []);
  const hasInode = names.some((name) => name.startsWith(INODE_PREFIX));
  const matching = await Promise.all(sessions.map((session) => inodeMarker(disk, root, session)));
  const areCopied = hasInode && !matching.some((path) => paths.includes(path));
  return { paths, sessions, areCopied };
}
