/**
 * How much parity a new version gets, and how many drives must hold it before it is acknowledged (ADR 0057).
 *
 * An acknowledged version has spare shards: it survives the loss of any one more drive and, while all nodes are online,
 * of any one node. If too few drives are available for that, it is coded with more parity, up to half of the set.
 * `classParity` is the parity of its storage class; `available` is a number of drives.
 */
import type { Drive } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { isOnline } from "./health.ts";
import { readQuorum, spareMin, writeQuorum } from "./quorum.ts";

/** The parts of an ErasureSet on which the number of spare shards depends. */
export type SetNodes = Pick<ErasureSet, "size" | "nodes"> & {
  readonly drives: readonly (Pick<Drive, "state"> | null)[];
};

/**
 * Whether a write should count on the drive. A node that is missing heartbeats still counts, because within two seconds
 * it either recovers or is offline. A pause then costs latency instead of extra parity forever.
 */
export function isAvailable(set: ErasureSet, position: number): boolean {
  const drive = set.drives[position] ?? null;
  if (drive === null || !isOnline(drive) || set.lateness.isFailing[position] === true) return false;
  return !set.isHanging(position) || drive.isUnresponsive === true;
}

export function countAvailable(set: ErasureSet, among: ReadonlySet<number> = set.positions): number {
  let available = 0;
  for (const position of among) if (isAvailable(set, position)) available++;
  return available;
}

/** How many shards beyond k a version should have now. */
export function spareOf(set: SetNodes, classParity: number): number {
  let largest = 0;
  for (const positions of set.nodes) {
    if (!positions.some((position) => isOnline(set.drives[position] ?? null))) return spareMin(set.size, classParity);
    largest = Math.max(largest, positions.length);
  }
  return largest > 0 && largest <= classParity ? largest : spareMin(set.size, classParity);
}

/** The number of parity shards for a version that is coded now. */
export function parityFor(set: ErasureSet, classParity: number, available = countAvailable(set)): number {
  if (available === set.size) return classParity;
  const spare = set.resources.parityGrows === true ? classParity : spareOf(set, classParity);
  if (spare === 0 && set.resources.parityGrows !== true) return classParity;
  return Math.max(classParity, set.size - Math.max(available - spare, readQuorum(set.size)));
}

/** The fewest drives on which a version of k data shards is ever acknowledged. */
function ackMin(set: SetNodes, k: number, classParity: number): number {
  return Math.max(writeQuorum(k, set.size - k), k + spareMin(set.size, classParity));
}

/** The fewest drives on which any coding is acknowledged. While fewer are left, a drive that hangs is waited for. */
export function ackFloor(set: SetNodes, classParity: number): number {
  return ackMin(set, readQuorum(set.size), classParity);
}

/** How many drives must hold a version of k data shards before it is acknowledged. */
export function ackWanted(set: SetNodes, k: number, classParity: number, available: number): number {
  return Math.max(ackMin(set, k, classParity), Math.min(k + spareOf(set, classParity), available));
}
