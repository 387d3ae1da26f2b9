/**
 * The free and used space of erasure sets, with each file system counted once (ADR 0034). A drive that times out counts
 * as unknown. Sizes are in bytes.
 */
import {
  addSpace,
  countSharers,
  positionsBy,
  roomForDrain,
  type Sharers,
  type Space,
  shareOf,
  sharersOf,
  usableSpace,
} from "#base/core/shared-space.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { DriveOutcome } from "#store/storage/drive/drive.ts";
import { type DriveSpace, FREE_INODES_MIN } from "#store/storage/drive/drive-space.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { type PoolState, takesData } from "../layout/layout.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { DriveFacts } from "../set/metrics.ts";
import { takeArrived } from "../set/overdue-calls.ts";
import { pollDrives } from "../set/query-drives.ts";

/** By position; null = no drive, or it timed out. */
export type Spaces = readonly (DriveSpace | null)[];

/** Whether a drive is full for lack of inodes. The margin is for those that its unapplied commits will still take. */
export function lacksInodes({ totalInodes, freeInodes }: DriveSpace): boolean {
  return totalInodes > 0 && freeInodes < 4 * FREE_INODES_MIN; // without a fixed number of inodes, both are 0
}

/**
 * The space of each drive's whole file system. Sums need `StoreSpace`, because drives may share one. `graceMs`: how
 * much longer than a read to wait for late drives.
 */
export async function spacesOf(set: ErasureSet, graceMs = 0): Promise<Spaces> {
  const spaces = new Array<DriveSpace | null>(set.size).fill(null);
  const take = (position: number, outcome: DriveOutcome<DriveSpace>): void => {
    if (outcome.ok) spaces[position] = outcome.value;
  };

  const late = await pollDrives(set, (drive) => drive.space(), take);
  if (late.length > 0 && graceMs > 0) {
    await withTimeout(set.clock, graceMs, Promise.all(late.map(({ response }) => response)));
    takeArrived(late, take);
  }
  return spaces;
}

/** Gives each drive its part of the bytes of its file system. */
export function sharesOf(spaces: Spaces, sharers: Sharers): Spaces {
  return spaces.map((space) => {
    if (space === null || sharersOf(space, sharers) === 1) return space;

    const { totalBytes, freeBytes } = shareOf(space, sharers);
    return { ...space, totalBytes, freeBytes, usedBytes: totalBytes - freeBytes };
  });
}

/** The part of Pools that says which sets there are, and which of them take data. */
export interface SetsOfStore {
  readonly activeSets: readonly ErasureSet[];
  stateOf(set: ErasureSet): PoolState;
}

/**
 * One measurement of some sets. Their drives divide the file systems among themselves. A set that takes no new data
 * gets no part of a file system on which another set does, because all that becomes free there goes to the other.
 */
export class StoreSpace {
  private readonly sharers: Sharers;
  private readonly closedSharers: Sharers;

  private constructor(
    private readonly measured: ReadonlyMap<ErasureSet, Spaces>,
    private readonly closed: ReadonlySet<ErasureSet> = new Set(),
  ) {
    const { sets } = this;
    this.sharers = countSharers(sets.filter((set) => !closed.has(set)).map((set) => this.fileSystemsOf(set)));
    this.closedSharers = countSharers([...closed].map((set) => this.fileSystemsOf(set)));
  }

  /**
   * Measures the space of the sets' drives. Pass all sets that count, even to learn about only some of them, because
   * the others may be on the same file systems.
   */
  static async measure(store: SetsOfStore, sets = store.activeSets): Promise<StoreSpace> {
    const measured = await Promise.all(sets.map(async (set) => [set, await spacesOf(set, WAIT_MS.report)] as const));
    const closed = sets.filter((set) => !takesData(store.stateOf(set)));
    return new StoreSpace(new Map(measured), new Set(closed));
  }

  private get sets(): readonly ErasureSet[] {
    return [...this.measured.keys()];
  }

  /** The measurement of these sets, as if no others were on their file systems. */
  of(sets: readonly ErasureSet[]): StoreSpace {
    return new StoreSpace(new Map(sets.map((set) => [set, this.fileSystemsOf(set)])));
  }

  /** The whole file system of each drive, as `df` shows it. */
  fileSystemsOf(set: ErasureSet): Spaces {
    return this.measured.get(set) ?? [];
  }

  /** Each drive's part of its file system. These may be added up. */
  sharesOf(set: ErasureSet): Spaces {
    if (!this.closed.has(set)) return sharesOf(this.fileSystemsOf(set), this.sharers);

    return sharesOf(this.fileSystemsOf(set), this.closedSharers).map((share) =>
      share !== null && this.isTaken(share) ? { ...share, totalBytes: 0, freeBytes: 0, usedBytes: 0 } : share,
    );
  }

  /** True if these sets take no new data, and other sets that do are on their file systems. */
  isCededBy(sets: readonly ErasureSet[]): boolean {
    return sets.some((set) => this.closed.has(set) && known(this.fileSystemsOf(set)).some((one) => this.isTaken(one)));
  }

  private isTaken({ fileSystem }: DriveSpace): boolean {
    return fileSystem !== undefined && this.sharers.has(fileSystem);
  }

  /** The same measurement if these sets took no new data either. */
  closing(sets: readonly ErasureSet[]): StoreSpace {
    return new StoreSpace(this.measured, new Set([...this.closed, ...sets]));
  }

  /** What the sets can hold without parity. */
  usable(sets = this.sets): Space {
    return addSpace(sets.map((set) => usableSpace(known(this.sharesOf(set)), set.dataShards)));
  }

  /** The size of the file systems. A drive that has not responded is taken to be like the others of its set. */
  raw(): Space {
    const ofSets = this.sets.map((set): Space => {
      const shares = known(this.sharesOf(set));
      const { totalBytes, freeBytes } = addSpace(shares);
      const scale = set.size / Math.max(1, shares.length);
      return { totalBytes: Math.round(scale * totalBytes), freeBytes: Math.round(scale * freeBytes) };
    });
    return addSpace(ofSets);
  }

  /** The part of what is written that is data and not parity, over all drives. */
  dataFraction(): number {
    const dataShards = this.sets.reduce((sum, set) => sum + set.dataShards, 0);
    return dataShards / this.sets.reduce((sum, set) => sum + set.size, 0);
  }

  /** The positions of the set's drives on each disk that has several of them. The disk with the most comes first. */
  sharedDisksOf(set: ErasureSet): { readonly disk: string; readonly positions: readonly number[] }[] {
    return [...positionsBy(this.fileSystemsOf(set), ({ disk }) => disk)]
      .map(([disk, positions]) => ({ disk, positions }))
      .filter(({ positions }) => positions.length > 1)
      .sort((a, b) => b.positions.length - a.positions.length);
  }

  /**
   * The usable bytes that each of `targets` can take from sets that are being emptied. `sources` has the bytes that
   * those hold on each of their drives. What they free on a file system of the targets counts as room.
   */
  roomIn(targets: readonly ErasureSet[], sources: ReadonlyMap<ErasureSet, number>): (set: ErasureSet) => number {
    const freed = new Map<string | undefined, number>();
    for (const [set, driveBytes] of sources) {
      for (const { fileSystem } of known(this.fileSystemsOf(set))) {
        if (fileSystem !== undefined) freed.set(fileSystem, (freed.get(fileSystem) ?? 0) + driveBytes);
      }
    }

    const sharers = countSharers(targets.map((set) => this.fileSystemsOf(set)));
    const shareAfter = (space: DriveSpace): Space =>
      shareOf({ ...space, freeBytes: roomForDrain(space, freed.get(space.fileSystem) ?? 0) }, sharers);
    return (set) => usableSpace(known(this.fileSystemsOf(set)).map(shareAfter), set.dataShards).freeBytes;
  }

  /** The facts of every position for metrics, also of those without a drive. */
  driveFactsOf(set: ErasureSet): DriveFacts[] {
    const { poolIndex, setIndex } = set;
    const shares = this.sharesOf(set);
    const disks = this.sharedDisksOf(set);

    return set.drives.map((drive, driveIndex) => ({
      endpoint: drive?.endpoint ?? `pool ${poolIndex} set ${setIndex} drive ${driveIndex}`,
      poolIndex,
      setIndex,
      driveIndex,
      online: drive !== null && drive.state !== "faulty",
      space: shares[driveIndex] ?? null,
      drivesOnDisk: disks.find(({ positions }) => positions.includes(driveIndex))?.positions.length ?? 1,
    }));
  }
}

/** Bytes that the sets can hold without parity. Default: those of the whole store. */
export async function usableSpaceOf(store: SetsOfStore, sets = store.activeSets): Promise<Space> {
  return (await StoreSpace.measure(store, sets)).usable();
}

/** The least parity that a new object gets, for reports that have one number although each pool has its own. */
export function storeParity(pools: SetsOfStore): Pick<ErasureSet, "standardParity" | "reducedParity"> {
  const taking = pools.activeSets.filter((set) => takesData(pools.stateOf(set)));
  const sets = taking.length > 0 ? taking : pools.activeSets;
  return {
    standardParity: Math.min(...sets.map((set) => set.standardParity)),
    reducedParity: Math.min(...sets.map((set) => set.reducedParity)),
  };
}

function known(spaces: Spaces): DriveSpace[] {
  return spaces.filter((space) => space !== null);
}
