/**
 * Finds the mount point that a drive lies below, if a disk belongs there and is not mounted. That is known from
 * /etc/fstab, from systemd's mount units, and from the notes of earlier starts.
 */
import { readProcFile } from "#base/observe/metrics/kernel-counters.ts";
import type { DriveDisk } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import { unescapedPath } from "./drive-identity.ts";
import { isTopOfMount, namesIn, nearestExistingPath, type Root } from "./drive-root.ts";
import type { MountNotes } from "./mount-notes.ts";

const UNITS = "/etc/systemd/system";
const FSTAB_POINT = /^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm;
const UNIT_POINT = /^Where[ \t]*=[ \t]*(\/.*\S)/gm;
const MOUNTINFO_POINT = /^(?:\S+ ){4}(\S+)/gm;

/** Returns the mount point without a disk at or above an unformatted drive, or null if none is known. */
export async function missingMountPoint(root: Root, notes?: MountNotes): Promise<string | null> {
  const { disk, path } = root;
  const known = [...(await configuredPoints(disk)), ...((await notes?.mountPointsOf(root)) ?? [])];
  // File systems that are mounted are not touched, because one of them may hang.
  const mounted = await pointsIn(disk, "/proc/self/mountinfo", MOUNTINFO_POINT);
  const folders = await foldersFrom(disk, nearestExistingPath(root));

  for (const point of known) {
    if (point === "" || mounted.includes(point)) continue;

    const { error, device, inode } = await stat(disk, point);
    const isAbove = `${path}/`.startsWith(`${point}/`) || (error === 0 && folders.has(`${device}:${inode}`));
    if (!isAbove) continue;
    if (error !== 0 || !(await isTopOfMount(disk, point))) return point;
  }
  return null;
}

/** Returns the mount points in /etc/fstab and in systemd's mount units. */
async function configuredPoints(disk: DriveDisk): Promise<string[]> {
  const points = await pointsIn(disk, "/etc/fstab", FSTAB_POINT);
  for (const name of (await namesIn(disk, UNITS)) ?? []) {
    if (name.endsWith(".mount")) points.push(...(await pointsIn(disk, `${UNITS}/${name}`, UNIT_POINT)));
  }
  return points;
}

/** Returns the mount points that `pattern` finds in a file, without trailing slashes. The root is therefore "". */
async function pointsIn(disk: DriveDisk, file: string, pattern: RegExp): Promise<string[]> {
  const text = await readProcFile(disk, file);
  return [...text.matchAll(pattern)].map(([, point = ""]) => unescapedPath(point).replace(/\/$/, ""));
}

/** Returns `device:inode` of a folder and of all above it. A symbolic link in its path may lead into a mount point. */
async function foldersFrom(disk: DriveDisk, start: string): Promise<Set<string>> {
  const folders = new Set<string>();
  for (let path = start; ; path += "/..") {
    const { error, device, inode } = await stat(disk, path);
    const folder = `${device}:${inode}`;
    if (error !== 0 || folders.has(folder)) return folders;
    folders.add(folder);
  }
}
