/** Closes drives at shutdown. Settled commits are synced first. A hung drive is not waited for. */
import type { Clock } from "#base/sys/clock.ts";
import type { DriveDisk } from "#base/sys/disk.ts";
import { boxed, type GroupSyncs } from "../files/group-syncs.ts";
import { whileResponsive } from "../files/while-responsive.ts";
import type { LocalDrive } from "../local/local-drive.ts";

export interface OpenedDrive {
  /** Null = there is no drive. */
  readonly drive: LocalDrive | null;
  readonly disk: DriveDisk;
  readonly device: number;
}

/**
 * Syncs every file system, then closes the drives. Returns the unresponsive drives, which are left as they are and
 * recover from their commit logs at the next start.
 */
export async function closeDrives(
  opened: readonly OpenedDrive[],
  syncs: GroupSyncs,
  clock: Clock,
): Promise<readonly LocalDrive[]> {
  const unresponsive: LocalDrive[] = [];
  const hungDevices = await syncs.syncAll(clock);

  const close = async ({ drive, disk, device }: OpenedDrive): Promise<void> => {
    if (drive === null) return;
    const closed = hungDevices.has(device) ? null : await whileResponsive(disk, clock, drive.close().then(boxed));
    if (closed === null) unresponsive.push(drive);
  };

  await Promise.all(opened.map(close));
  return unresponsive;
}
