/**
 * Space and failures of drives that share a file system or a disk (ADR 0034). Each file system counts once: its drives
 * get equal shares of it. The server and `sherd plan` both count with these functions. Pure. Sizes are in bytes.
 */

/** The part of a file system that the mover leaves to clients. */
export const LEFT_TO_CLIENTS = 0.02;
/** A drain needs this much more space than it adds, because sets fill unevenly and clients keep writing. */
const HEADROOM = 1.1;
/** The space that a version takes on each drive besides its data: a directory and an xl.meta. */
export const VERSION_BYTES = 8192;

export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** The size of a drive's whole file system. */
export interface SharedSpace extends Space {
  /** Equal for drives that use up the same space. Undefined: the drive has its space to itself. */
  readonly fileSystem?: string | undefined;
}

/** File system → the number of drives on it. */
export type Sharers = ReadonlyMap<string, number>;

/**
 * The positions of a set's drives by what they are on. A drive that is null has not responded. If all others are on
 * one thing, it is taken to be there too, so that a lost directory does not make its disk look larger or safer.
 */
export function positionsBy<Drive>(
  drives: readonly (Drive | null)[],
  placeOf: (drive: Drive) => string | undefined,
): ReadonlyMap<string, readonly number[]> {
  const positions = new Map<string, number[]>();
  for (const [position, drive] of drives.entries()) {
    const place = drive === null ? undefined : placeOf(drive);
    if (place !== undefined) positions.set(place, [...(positions.get(place) ?? []), position]);
  }

  const responded = drives.filter((drive) => drive !== null).length;
  for (const [place, { length }] of positions) {
    if (length === responded && length > 1) return new Map([[place, [...drives.keys()]]]);
  }
  return positions;
}

/** Counts the drives of these sets on each file system. */
export function countSharers(sets: Iterable<readonly (SharedSpace | null)[]>): Sharers {
  const sharers = new Map<string, number>();
  for (const drives of sets) {
    for (const [fileSystem, { length }] of positionsBy(drives, (drive) => drive.fileSystem)) {
      sharers.set(fileSystem, (sharers.get(fileSystem) ?? 0) + length);
    }
  }
  return sharers;
}

/** The number of drives on this drive's file system, including itself. */
export function sharersOf({ fileSystem }: SharedSpace, sharers: Sharers): number {
  return fileSystem === undefined ? 1 : (sharers.get(fileSystem) ?? 1);
}

/** A drive's part of its file system. */
export function shareOf(drive: SharedSpace, sharers: Sharers): Space {
  const count = sharersOf(drive, sharers);
  return { totalBytes: Math.floor(drive.totalBytes / count), freeBytes: Math.floor(drive.freeBytes / count) };
}

/** What a set can hold without parity. Every drive gets a shard, so the smallest share decides. */
export function usableSpace(shares: readonly Space[], dataShards: number): Space {
  if (shares.length === 0) return { totalBytes: 0, freeBytes: 0 };

  return {
    totalBytes: dataShards * Math.min(...shares.map(({ totalBytes }) => totalBytes)),
    freeBytes: dataShards * Math.min(...shares.map(({ freeBytes }) => freeBytes)),
  };
}

/** What a drain may write to a file system on which it frees `freedBytes`. */
export function roomForDrain({ totalBytes, freeBytes }: Space, freedBytes: number): number {
  // A version is written before its source is dropped.
  if (freeBytes <= 0) return 0;
  return freedBytes + Math.max(0, freeBytes - LEFT_TO_CLIENTS * totalBytes) / HEADROOM;
}

export function addSpace(spaces: readonly Space[]): Space {
  return {
    totalBytes: spaces.reduce((sum, { totalBytes }) => sum + totalBytes, 0),
    freeBytes: spaces.reduce((sum, { freeBytes }) => sum + freeBytes, 0),
  };
}
