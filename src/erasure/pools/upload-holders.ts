/**
 * Finds the drives that have every listed part of an upload, before the upload is completed. A drive that missed a
 * part, or a later sending of it, must not count: the object would have less redundancy than acknowledged, or shards of
 * two contents. Drives that lack parts are given them first, so that an upload can be completed if every part was
 * acknowledged, whichever drives missed it.
 */

import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, DriveError } from "../../storage/drive/drive.ts";
import type { UploadPart } from "../read/store.ts";
import { type Held, heldOf, restorePart, type UploadPlace } from "../repair/upload-parts.ts";
import { tellDrives } from "../set/tell-drives.ts";

export interface WholeHolders {
  /** Positions of the drives that have all parts. */
  readonly positions: ReadonlySet<number>;
  /** Some drive has another sending of a part, too. */
  readonly hasSeveral: boolean;
}

/**
 * The drives that have all of `parts`. Drives that hang are asked only if fewer than `enough` others have
 * them. Called under the upload's lock.
 */
export async function wholeHolders(
  place: UploadPlace,
  parts: readonly UploadPart[],
  enough: number,
): Promise<WholeHolders> {
  const { set } = place;
  const awake = set.present().filter((position) => !set.writePatience.isHanging(position));
  const whole = await wholeAmong(place, parts, awake, enough);
  const hangs = awake.length < set.present().length || awake.some((position) => set.writePatience.isHanging(position));
  return whole.positions.size >= enough || !hangs ? whole : await wholeAmong(place, parts, set.present(), set.size);
}

async function wholeAmong(
  place: UploadPlace,
  parts: readonly UploadPart[],
  asked: readonly number[],
  needed: number,
): Promise<WholeHolders> {
  const wanted = new Map(parts.map((part) => [part.number, part]));
  const only = { first: Math.min(...wanted.keys()), last: Math.max(...wanted.keys()) };
  const held = new Array<Held | null>(place.set.size).fill(null);
  let hasSeveral = false;
  const tell = (drive: Drive): ReturnType<Drive["readParts"]> => drive.readParts(place.path, place.dataDir, only);
  for (const [i, read] of (await tellDrives(place.set, { positions: asked, needed, tell })).entries()) {
    held[asked[i] as number] = heldOf(read, wanted);
    if (read.ok) for (const { aside } of read.value.values()) hasSeveral ||= aside.length > 0;
  }
  const whole = new Set<number>();
  for (const [position, has] of held.entries()) {
    if (has === null) continue;
    const lacking = parts.filter((part) => !has.has(part.number));
    if (lacking.length === 0 || (await giveParts(place, position, lacking, held))) whole.add(position);
  }
  return { positions: whole, hasSeveral };
}

/** Gives a drive the parts that it lacks. False: that is not possible now. */
async function giveParts(
  place: UploadPlace,
  position: number,
  lacking: readonly UploadPart[],
  held: readonly (Held | null)[],
): Promise<boolean> {
  try {
    for (const part of lacking) await restorePart(place, part, { held, targets: [position] });
    return true;
  } catch (error) {
    if (error instanceof DriveError || error instanceof QuorumError) return false; // the other drives decide
    throw error;
  }
}
