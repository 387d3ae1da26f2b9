/**
 * MountNotes remember outside of the drives which of them had a disk of their own. A disk may be mounted over an older
 * copy of its drive. If no disk is mounted at a start, nothing in those copies shows that they are old.
 *
 * A note is a file with the drive's id as its name. If the folder cannot be written, there are none.
 */
import { Ignore, step } from "#base/sys/disk.ts";
import { stat } from "#base/sys/disk-queries.ts";
import type { DriveRecord } from "./drive-identity.ts";
import { namesIn, parentOf, type SlotFolder } from "./drive-root.ts";

const NOTE_BYTES_MAX = 8192;

export class MountNotes {
  readonly folder: string;

  /** `home`: the user's home folder. */
  constructor(private readonly home: string) {
    this.folder = `${home}/.sherd/mounted`;
  }

  /** Where the disk of this drive was mounted; null = it had none at this path. */
  async lastMountPoint({ disk, path }: SlotFolder, driveId: string): Promise<string | null> {
    const buffer = new Uint8Array(new ArrayBuffer(NOTE_BYTES_MAX));
    const { error, results } = await disk.run([step.readFile(`${this.folder}/${driveId}`, buffer)]);
    if (error !== 0) return null;

    const [notedPath, mountPoint = ""] = Buffer.from(buffer.buffer, 0, results[0]).toString().split("\n");
    return notedPath === path && mountPoint !== "" ? mountPoint : null;
  }

  /** Where the disks of all drives that were ever at this path were mounted. */
  async mountPointsOf(slot: SlotFolder): Promise<string[]> {
    const points: string[] = [];
    for (const driveId of (await namesIn(slot.disk, this.folder)) ?? []) {
      const point = await this.lastMountPoint(slot, driveId);
      if (point !== null) points.push(point);
    }
    return points;
  }

  /** Called for a drive that has been opened. */
  async save(slot: SlotFolder, driveId: string, { path, mountPoint, isOnRoot }: DriveRecord): Promise<void> {
    const hasOwnDisk = !isOnRoot && mountPoint !== "/" && (await isAtTopOfMount(slot, mountPoint));
    if ((await this.lastMountPoint(slot, driveId)) === (hasOwnDisk ? mountPoint : null)) return;

    const file = `${this.folder}/${driveId}`;
    const text = Buffer.from(`${path}\n${mountPoint}\n`);
    const write = [step.mkdirPath(this.folder, this.home), step.writeFile(file, text, { sync: true })];
    await slot.disk.run(hasOwnDisk ? write : [step.unlink(file, Ignore.any)]);
  }
}

/** Whether the drive is the mount point or a folder directly in it. A symbolic link may be in its path. */
async function isAtTopOfMount({ disk, path }: SlotFolder, mountPoint: string): Promise<boolean> {
  if (mountPoint === path || mountPoint === parentOf(path)) return true;
  if (mountPoint === "") return false;

  const top = await stat(disk, mountPoint);
  const folders = [await stat(disk, path), await stat(disk, `${path}/..`)];
  const isTop = ({ error, device, inode }: typeof top): boolean =>
    error === 0 && device === top.device && inode === top.inode;
  return top.error === 0 && folders.some(isTop);
}
