/** GroupSyncs: one GroupSync and one SpaceLedger for each file system that drives are on. */
import type { SharedDisk } from "#base/sys/disk.ts";
import { GroupSync } from "./group-sync.ts";
import { SpaceLedger } from "./space-ledger.ts";

/** Finds the GroupSync of a file system by its device number. */
export class GroupSyncs {
  private readonly byDevice = new Map<number, GroupSync>();
  private readonly ledgers = new Map<number, SpaceLedger>();

  constructor(private readonly disk: SharedDisk) {}

  of(device: number): GroupSync {
    const groupSync = this.byDevice.get(device) ?? new GroupSync(this.disk.lane());
    this.byDevice.set(device, groupSync);
    return groupSync;
  }

  ledgerOf(device: number): SpaceLedger {
    const ledger = this.ledgers.get(device) ?? new SpaceLedger();
    this.ledgers.set(device, ledger);
    return ledger;
  }

  all(): readonly GroupSync[] {
    return [...this.byDevice.values()];
  }
}

/** Wraps a value for `whileResponsive`, which reserves null for an unresponsive drive. */
export function boxed<T>(value: T): { readonly value: T } {
  return { value };
}
