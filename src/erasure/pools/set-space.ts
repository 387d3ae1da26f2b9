/** The free and used space of a set's drives. A drive that times out counts as unknown. */
import type { DriveFacts } from "../../observe/metrics.ts";
import type { DriveOutcome, DriveSpace } from "../../storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { pollDrives } from "../set/query-drives.ts";

/** Space by position; null = no drive, or it timed out. */
export async function spacesOf(set: ErasureSet): Promise<readonly (DriveSpace | null)[]> {
  const spaces = new Array<DriveSpace | null>(set.size).fill(null);
  const take = (position: number, outcome: DriveOutcome<DriveSpace>): void => {
    if (outcome.ok) spaces[position] = outcome.value;
  };
  await pollDrives(set, (drive) => drive.space(), take);
  return spaces;
}

/** The facts of every position for metrics, also of those without a drive. */
export async function driveFactsOf(set: ErasureSet): Promise<DriveFacts[]> {
  const { poolIndex, setIndex } = set;
  const spaces = await spacesOf(set);
  return set.drives.map((drive, driveIndex) => ({
    endpoint: drive?.endpoint ?? `pool ${poolIndex} set ${setIndex} drive ${driveIndex}`,
    poolIndex,
    setIndex,
    driveIndex,
    online: drive !== null && drive.state !== "faulty",
    space: spaces[driveIndex] ?? null,
  }));
}

/** Bytes that the sets can hold without parity. Every drive gets a shard, so the smallest one of a set decides. */
export async function usableSpaceOf(sets: readonly ErasureSet[]): Promise<{ totalBytes: number; freeBytes: number }> {
  const sum = { totalBytes: 0, freeBytes: 0 };
  const ofSets = await Promise.all(sets.map(async (set) => ({ set, all: await spacesOf(set) })));
  for (const { set, all } of ofSets) {
    const spaces = all.filter((space) => space !== null);
    if (spaces.length === 0) continue;
    const dataDrives = set.size - set.standardParity;
    sum.totalBytes += dataDrives * Math.min(...spaces.map(({ totalBytes }) => totalBytes));
    sum.freeBytes += dataDrives * Math.min(...spaces.map(({ freeBytes }) => freeBytes));
  }
  return sum;
}
