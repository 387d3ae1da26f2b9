/** GroupSyncs: one GroupSync and one SpaceLedger for each file system that drives are on. */
import type { Clock } from "#base/sys/clock.ts";
import type { DriveDisk, SharedDisk } from "#base/sys/disk.ts";
import { GroupSync } from "./group-sync.ts";
import { SpaceLedger } from "./space-ledger.ts";
import { whileResponsive } from "./while-responsive.ts";

/** Finds the GroupSync of a file system by its device number. */
export class GroupSyncs {
  private readonly byDevice = new Map<number, { readonly groupSync: GroupSync; readonly disk: DriveDisk }>();
  private readonly ledgers = new Map<number, SpaceLedger>();

  constructor(private readonly disk: SharedDisk) {}

  of(device: number, path: string): GroupSync {
    for (const [other, { groupSync }] of this.byDevice) {
      if (other !== device) groupSync.removePath(path);
    }

    const known = this.byDevice.get(device);
    if (known !== undefined) {
      known.groupSync.addPath(path);
      return known.groupSync;
    }

    const disk = this.disk.lane();
    const groupSync = new GroupSync(disk, path);
    this.byDevice.set(device, { groupSync, disk });
    return groupSync;
  }

  ledgerOf(device: number): SpaceLedger {
    const ledger = this.ledgers.get(device) ?? new SpaceLedger();
    this.ledgers.set(device, ledger);
    return ledger;
  }

  all(): readonly GroupSync[] {
    return [...this.byDevice.values()].map(({ groupSync }) => groupSync);
  }

  /** Syncs every file system. Returns the unresponsive devices. */
  async syncAll(clock: Clock): Promise<ReadonlySet<number>> {
    const hung = new Set<number>();
    const each = [...this.byDevice].map(async ([device, { groupSync, disk }]) => {
      const synced = await whileResponsive(disk, clock, groupSync.sync().then(boxed));
      if (synced === null) hung.add(device);
    });
    await Promise.all(each);
    return hung;
  }
}

/** Wraps a value for `whileResponsive`, which reserves null for an unresponsive drive. */
export function boxed<T>(value: T): { readonly value: T } {
  return { value };
}
