/**
 * Whether the objects fit into the pools of a resize. It counts like the drain's own check (`sizes` of pool-moves.ts):
 * the mover frees old shards as it goes, so these count as room on their file system. Pure. Sizes are in bytes.
 */
import { countSharers, roomForDrain, type SharedSpace, shareOf, sharersOf } from "#base/core/shared-space.ts";
import { ballastBytesFor } from "#store/storage/space/space-rule.ts";

const BISECTIONS = 24;

export interface MeasuredPool {
  readonly dataShards: number;
  /** For each set, the file systems of the drives that this node has of it. */
  readonly sets: readonly (readonly SharedSpace[])[];
}

/** What a pool holds. */
export interface Holding {
  /** The data of its versions, without parity. */
  readonly dataBytes: number;
  /** What the versions take besides on one drive of their sets. */
  readonly overheadBytes: number;
}

export interface SourcePool extends MeasuredPool {
  readonly holding: Holding;
}

export interface Room {
  /** Without parity. */
  readonly neededBytes: number;
  /** Without parity, and less the drain's margin. */
  readonly roomBytes: number;
  /** The same for the new drive with the least room. */
  readonly fullest: { readonly neededBytes: number; readonly roomBytes: number };
}

/**
 * Computes how much room a resize needs, and how much its targets have. Returns null if this node lacks drives of one
 * of the pools, so that it cannot tell.
 */
export function roomFor(sources: readonly SourcePool[], targets: readonly MeasuredPool[]): Room | null {
  if (![...sources, ...targets].every(isMeasured)) return null;

  const freed = heldByFileSystem(sources);
  const sharers = countSharers(targets.flatMap(({ sets }) => sets));
  const roomOf = (drive: SharedSpace): number =>
    roomForDrain(drive, freed.get(drive.fileSystem) ?? 0) / sharersOf(drive, sharers);
  const leastBytes = Math.min(...targets.flatMap(({ sets }) => sets.flat()).map(roomOf));

  // Keys are spread evenly over the sets of a pool. Only another pool can take those of a set that is full.
  const roomBytes = usableBytes(targets, targets.length === 1 ? () => leastBytes : roomOf);
  const dataShards = Math.max(...targets.map((pool) => pool.dataShards));
  const needs = sources.map(({ holding }) => holding.dataBytes + dataShards * holding.overheadBytes);
  const neededBytes = needs.reduce((sum, bytes) => sum + bytes, 0);

  const share = leastBytes > 0 ? leastBytes / roomBytes : 1 / usableBytes(targets, () => 1);
  return { neededBytes, roomBytes, fullest: { neededBytes: share * neededBytes, roomBytes: leastBytes } };
}

function heldByFileSystem(sources: readonly SourcePool[]): ReadonlyMap<string | undefined, number> {
  const held = new Map<string | undefined, number>();
  for (const { sets, dataShards, holding } of sources) {
    const driveBytes = (holding.dataBytes / dataShards + holding.overheadBytes) / sets.length;
    for (const { fileSystem } of sets.flat()) held.set(fileSystem, (held.get(fileSystem) ?? 0) + driveBytes);
  }
  return held;
}

/**
 * What a new pool needs on a drive before it stores data: a segment of its log, a reserve for deletes, and room to
 * move. The old pool's ballast counts towards it.
 */
export function startBytesOn({ totalBytes }: SharedSpace): number {
  return ballastBytesFor(totalBytes);
}

/**
 * The bytes of objects that must be deleted so that the others fit. Null if that cannot be told, or if deleting does
 * not help. `freeOf`: what a drive of the targets can take now, which is negative if it lacks some of `startBytesOn`.
 */
export function bytesToDelete(
  sources: readonly SourcePool[],
  targets: readonly MeasuredPool[],
  freeOf: (drive: SharedSpace) => number,
): number | null {
  const held = heldByFileSystem(sources);
  const fitsWithout = (share: number): boolean => {
    const kept = ({ dataBytes, overheadBytes }: Holding): Holding => ({
      dataBytes: (1 - share) * dataBytes,
      overheadBytes: (1 - share) * overheadBytes,
    });
    const emptier = (drive: SharedSpace): SharedSpace => ({
      ...drive,
      freeBytes: freeOf(drive) + share * (held.get(drive.fileSystem) ?? 0),
    });
    const room = roomFor(
      sources.map((pool) => ({ ...pool, holding: kept(pool.holding) })),
      targets.map((pool) => ({ ...pool, sets: pool.sets.map((set) => set.map(emptier)) })),
    );
    return room !== null && room.neededBytes <= room.roomBytes;
  };
  if (fitsWithout(0)) return 0;

  let tooLittle = 0;
  let enough = 1;
  for (let step = 0; step < BISECTIONS; step++) {
    const share = (tooLittle + enough) / 2;
    if (fitsWithout(share)) enough = share;
    else tooLittle = share;
  }
  return enough === 1 ? null : Math.ceil(enough * sources.reduce((sum, { holding }) => sum + holding.dataBytes, 0));
}

/** What each pool can hold without parity. Null for one of which this node has no drive. */
export function capacitiesOf(pools: readonly MeasuredPool[]): (number | null)[] {
  const sharers = countSharers(pools.flatMap(({ sets }) => sets));
  const totalOf = (drive: SharedSpace): number => shareOf(drive, sharers).totalBytes;
  return pools.map((pool) => (isMeasured(pool) ? usableBytes([pool], totalOf) : null));
}

function isMeasured({ sets }: MeasuredPool): boolean {
  return sets.some((set) => set.length > 0);
}

/**
 * Returns the bytes that these pools can hold without parity. The smallest drive decides for its set. A set on other
 * nodes is taken to be like this node's drives of its pool.
 */
function usableBytes(pools: readonly MeasuredPool[], bytesOf: (drive: SharedSpace) => number): number {
  let bytes = 0;
  for (const { sets, dataShards } of pools) {
    for (const set of sets) bytes += dataShards * Math.min(...(set.length > 0 ? set : sets.flat()).map(bytesOf));
  }
  return bytes;
}
