/** The drives of a store as an operator counts them. During a resize a drive has a slot in each of two sets. */
import { resolve } from "node:path";
import type { SlotPosition } from "#base/observe/status/status-summary.ts";
import { takesData } from "#store/erasure/layout/layout.ts";
import type { SetsOfStore } from "#store/erasure/pools/set-space.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { driveOf } from "#store/storage/drive/paths.ts";

/** The nodes of a cluster. */
export interface DriveHosts {
  placeOf(endpoint: string): { readonly node: string; readonly path: string };
}

export interface Slot {
  readonly set: ErasureSet;
  readonly position: number;
}

export interface PhysicalDrive {
  /** As the arguments name it. */
  readonly endpoint: string;
  readonly path: string;
  /** Null on a single node. */
  readonly node: string | null;
  /** The slot under which it is shown comes first: that of the pool which takes new data. */
  readonly slots: readonly [Slot, ...Slot[]];
}

export function physicalDrives(store: SetsOfStore, nodes: DriveHosts | null, sets = store.activeSets): PhysicalDrive[] {
  const each = sets.flatMap((set) =>
    set.drives.map((drive, position): PhysicalDrive => {
      const slots = [{ set, position }] as const;
      const name = drive?.endpoint ?? `pool ${set.poolIndex} set ${set.setIndex} drive ${position}`;
      const { node, path } = (drive && nodes?.placeOf(name)) ?? { node: null, path: name };
      return { endpoint: driveOf(name), path: driveOf(path), node, slots };
    }),
  );

  // The old and the new arguments may spell one path differently.
  const groups = Map.groupBy(each, ({ node, path }) => `${node} ${resolve(path)}`);
  return [...groups.values()].map((group) => {
    const shown = group.find(({ slots }) => takesData(store.stateOf(slots[0].set))) ?? (group[0] as PhysicalDrive);
    const others = group.filter((one) => one !== shown).map(({ slots }) => slots[0]);
    return { ...shown, slots: [shown.slots[0], ...others] };
  });
}

/** Where the drive's second slot is; undefined = it has none. */
export function secondPositionOf({ slots: [, second] }: PhysicalDrive): SlotPosition | undefined {
  return second && { pool: second.set.poolIndex, set: second.set.setIndex, position: second.position };
}

/** The endpoint of the drive that a slot is on. */
export function driveEndpointOf({ set, position }: Slot): string {
  return driveOf(set.drives[position]?.endpoint ?? "");
}
