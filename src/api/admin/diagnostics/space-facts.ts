/** The parts of the status that follow from the drives' file systems and disks (ADR 0034). Sizes are in bytes. */

import type { StatusFacts } from "#base/observe/status/status-summary.ts";
import type { StoreSpace } from "#store/erasure/pools/set-space.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { driveEndpointOf } from "#store/heal/drives/physical-drives.ts";

type SharedDisk = StatusFacts["sharedDisks"][number];

const WORST_FIRST: readonly SharedDisk["loses"][] = ["all data", "some data", "redundancy"];

/** Divides the used bytes. Compressed and tiered objects take less than `sizeOfObjects`, so the used bytes limit it. */
export function contentsOf(space: StoreSpace, sizeOfObjects: number): NonNullable<StatusFacts["space"]> {
  const { totalBytes, freeBytes } = space.raw();
  const usedBytes = totalBytes - freeBytes;
  const dataFraction = space.dataFraction();

  const withParity = Math.min(usedBytes, Math.round(sizeOfObjects / dataFraction));
  const objectBytes = Math.round(withParity * dataFraction);
  return { objectBytes, parityBytes: withParity - objectBytes, otherBytes: usedBytes - withParity, freeBytes };
}

/** The disks with several drives of one set, the worst first. */
export function sharedDisksOf(sets: readonly ErasureSet[], space: StoreSpace): SharedDisk[] {
  const uses = sets.flatMap((set) => space.sharedDisksOf(set).map((shared) => ({ ...shared, set })));

  const disks = [...Map.groupBy(uses, ({ disk }) => disk).values()].map((ofDisk): SharedDisk => {
    const slots = ofDisk.flatMap(({ set, positions }) => positions.map((position) => ({ set, position })));
    const drives = [...new Set(slots.map(driveEndpointOf))];
    const lostSets = ofDisk.filter(({ set, positions }) => positions.length > set.standardParity).length;
    if (lostSets === 0) return { drives, loses: "redundancy" };
    return { drives, loses: lostSets === sets.length ? "all data" : "some data" };
  });
  return disks.sort((a, b) => WORST_FIRST.indexOf(a.loses) - WORST_FIRST.indexOf(b.loses));
}

/** How many disks may fail if those with the most drives fail first. Undefined: each drive has its own. */
export function diskToleranceOf(
  largestFirst: readonly { readonly positions: readonly number[] }[],
  driveTolerance: number,
): number | undefined {
  if (largestFirst.length === 0) return undefined;

  let drivesLeft = driveTolerance;
  for (const [failed, { positions }] of largestFirst.entries()) {
    if (positions.length > drivesLeft) return failed;
    drivesLeft -= positions.length;
  }
  return largestFirst.length + drivesLeft;
}
