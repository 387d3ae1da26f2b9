/** Closes drives at shutdown. A hung drive is not waited for. */
import type { Clock } from "#base/sys/clock.ts";
import type { DriveDisk } from "#base/sys/disk.ts";
import { boxed } from "../files/group-syncs.ts";
import { whileResponsive } from "../files/while-responsive.ts";
import type { LocalDrive } from "../local/local-drive.ts";

export interface OpenedDrive {
  /** Null = there is no drive. */
  readonly drive: LocalDrive | null;
  readonly disk: DriveDisk;
}

/**
 * Closes the drives. Returns the unresponsive drives, which are left as they are and
 * recover from their commit logs at the next start.
 */
export async function closeDrives(opened: readonly OpenedDrive[], clock: Clock): Promise<readonly LocalDrive[]> {
  const unresponsive: LocalDrive[] = [];

  const close = async ({ drive, disk }: OpenedDrive): Promise<void> => {
    if (drive === null) return;
    const closed = await whileResponsive(disk, clock, drive.close().then(boxed));
    if (closed === null) unresponsive.push(drive);
  };

  await Promise.all(opened.map(close));
  return unresponsive;
}
