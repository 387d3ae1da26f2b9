/**
 * MountNotes: remembers which drives were on a separately mounted disk, so that startup notices a missing mount.
 *
 * Failure: (1) a drive begins as the directory /data on the root file system; (2) the operator copies the drive to a
 * new disk, and mounts the disk over /data; (3) after a reboot, the mount fails and the old directory reappears. The
 * old directory has a valid format.json, so without a note sherd would serve stale data.
 *
 * The notes must survive the missing mount, and are therefore stored outside the drives. A note is the file
 * `~/.sherd/mounted/<drive id>` with two lines: the drive's path and the mount point. I/O errors are ignored, so a
 * server without a writable home folder runs without this safeguard.
 */
import { Ignore, step } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import type { DriveRecord } from "./drive-identity.ts";
import { namesIn, parentOf, type SlotFolder } from "./drive-root.ts";

const NOTE_BYTES_MAX = 8192;

export class MountNotes {
  readonly folder: string;

  /** Locates the notes below `home`, the user's home folder. */
  constructor(private readonly home: string) {
    this.folder = `${home}/.sherd/mounted`;
  }

  /** Returns where this drive's disk was last mounted, or null if no note exists for this drive at this path. */
  async lastMountPoint({ disk, path }: SlotFolder, driveId: string): Promise<string | null> {
    const buffer = new Uint8Array(new ArrayBuffer(NOTE_BYTES_MAX));
    const { error, results } = await disk.run([step.readFile(`${this.folder}/${driveId}`, buffer)]);
    if (error !== 0) return null;

    const [notedPath, mountPoint = ""] = Buffer.from(buffer.buffer, 0, results[0]).toString().split("\n");
    return notedPath === path && mountPoint !== "" ? mountPoint : null;
  }

  /** Returns the noted mount points of all drives at this path. An empty directory has no drive id to look up. */
  async mountPointsOf(slot: SlotFolder): Promise<string[]> {
    const points: string[] = [];
    for (const driveId of (await namesIn(slot.disk, this.folder)) ?? []) {
      const point = await this.lastMountPoint(slot, driveId);
      if (point !== null) points.push(point);
    }
    return points;
  }

  /** Updates the note of an opened drive: writes the note if the drive has its own disk, and else removes the note. */
  async save(slot: SlotFolder, driveId: string, { path, mountPoint, isOnRoot }: DriveRecord): Promise<void> {
    const hasOwnDisk = !isOnRoot && mountPoint !== "/" && (await isAtTopOfMount(slot, mountPoint));
    if ((await this.lastMountPoint(slot, driveId)) === (hasOwnDisk ? mountPoint : null)) return;

    const file = `${this.folder}/${driveId}`;
    const text = Buffer.from(`${path}\n${mountPoint}\n`);
    const write = [step.mkdirPath(this.folder, this.home), step.writeFile(file, text, { sync: true })];
    await slot.disk.run(hasOwnDisk ? write : [step.unlink(file, Ignore.any)]);
  }
}

/** True if the drive is the mount point or a direct child. Compares inodes too, because of symbolic links. */
async function isAtTopOfMount({ disk, path }: SlotFolder, mountPoint: string): Promise<boolean> {
  if (mountPoint === path || mountPoint === parentOf(path)) return true;
  if (mountPoint === "") return false;

  const top = await stat(disk, mountPoint);
  const folders = [await stat(disk, path), await stat(disk, `${path}/..`)];
  const isTop = ({ error, device, inode }: typeof top): boolean =>
    error === 0 && device === top.device && inode === top.inode;
  return top.error === 0 && folders.some(isTop);
}
