/**
 * Health: can every erasure set be written and read now, and could it without some of its drives? A pure function of
 * the states of drives: a position without a drive, or with a faulty one, is offline; a "suspect" drive counts as
 * online. Source: docs/reference/s3.md §6.1. The quorum rules are in quorum.ts.
 */
import type { Drive } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { healthQuorum, isOnline, readQuorum } from "./quorum.ts";

/** The parts of an ErasureSet that the health check needs. */
export type CheckedSet = Pick<ErasureSet, "poolIndex" | "setIndex" | "standardParity"> & {
  readonly drives: readonly (Pick<Drive, "id" | "state"> | null)[];
};

export interface SetHealth {
  readonly poolIndex: number;
  readonly setIndex: number;
  readonly drives: number;
  readonly online: number;
  readonly healing: number;
  readonly writeQuorum: number;
  readonly readQuorum: number;
  readonly writable: boolean;
  readonly readable: boolean;
}

export interface ClusterHealth {
  /** Every set has its quorum. */
  readonly writable: boolean;
  readonly readable: boolean;
  /** The largest write quorum of any set. */
  readonly writeQuorum: number;
  readonly readQuorum: number;
  readonly drives: number;
  readonly online: number;
  readonly healing: number;
  readonly sets: readonly SetHealth[];
}

export interface HealthQuery {
  /** Drives to count as offline, for example those of a node that is about to leave. */
  readonly without?: (driveId: string) => boolean;
  /** Drives that are being rebuilt: they count for writes and not for reads, because they still lack data. */
  readonly isHealing?: (driveId: string) => boolean;
}

/** A predicate for `HealthQuery.isHealing`: true for drives that are being rebuilt. */
export function rebuildingIn(sets: readonly ErasureSet[]): (driveId: string) => boolean {
  const ids = sets.flatMap((set) => [...set.rebuilding].map((position) => set.drives[position]?.id));
  return (driveId) => ids.includes(driveId);
}

/** Counts a set's online drives against the read and write quorums of its standard parity. */
export function setHealth(set: CheckedSet, query: HealthQuery = {}): SetHealth {
  const drives = set.drives.length;
  const k = drives - set.standardParity;

  const present = set.drives.filter((drive) => drive !== null && isOnline(drive) && query.without?.(drive.id) !== true);
  const healing = present.filter((drive) => drive !== null && query.isHealing?.(drive.id) === true).length;
  const write = healthQuorum(drives, set.standardParity);
  const online = present.length;

  return {
    poolIndex: set.poolIndex,
    setIndex: set.setIndex,
    drives,
    online,
    healing,
    writeQuorum: write,
    readQuorum: k,
    writable: online >= write,
    readable: online - healing >= k,
  };
}

/** The health of all sets together: readable or writable only if every set is. */
export function clusterHealth(sets: readonly CheckedSet[], query: HealthQuery = {}): ClusterHealth {
  const each = sets.map((set) => setHealth(set, query));
  const sum = (of: (set: SetHealth) => number): number => each.reduce((total, set) => total + of(set), 0);
  const largest = (of: (set: SetHealth) => number): number => each.reduce((most, set) => Math.max(most, of(set)), 0);
  return {
    writable: each.every((set) => set.writable),
    readable: each.every((set) => set.readable),
    writeQuorum: largest((set) => set.writeQuorum),
    readQuorum: largest((set) => set.readQuorum),
    drives: sum((set) => set.drives),
    online: sum((set) => set.online),
    healing: sum((set) => set.healing),
    sets: each,
  };
}

/** The sets that can list their keys. All of them if none can, so that the caller fails for lack of a quorum. */
export function setsLeft(sets: readonly ErasureSet[]): readonly ErasureSet[] {
  const left = sets.filter(({ drives }) => drives.filter(isOnline).length >= readQuorum(drives.length));
  return left.length === 0 ? sets : left;
}
