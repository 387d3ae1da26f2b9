/**
 * Makes the listed parts of an upload the data of a new version. A drive that missed a part, or a later attempt of it,
 * must not count: the object would have less redundancy than acknowledged, or shards of two contents. Missing parts are
 * rebuilt on such drives first, so an upload can be completed if every part was acknowledged, whichever drives missed
 * it. Parts with different parities or too few spare shards are re-encoded (ADR 0057).
 */
import { Digest } from "#base/codec/checksum.ts";
import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import {
  type Held,
  heldOf,
  layoutOf,
  type PartRepair,
  parityOf,
  restorePart,
  sourcesOf,
  type UploadLocation,
  verifyUnchanged,
} from "../repair/upload-parts.ts";
import { isAvailable, lowestSpareQuorum, spareOf, writeQuorum } from "../set/quorum.ts";
import { writeToDrives } from "../set/write-to-drives.ts";
import type { UploadPart } from "../store.ts";
import { type Elsewhere, ensureRedundancy, StagedShards } from "../write/staged-shards.ts";

const EMPTY = new Uint8Array(0);

/**
 * Turns the parts of an upload into staged shards for its commit. The caller holds the upload's lock. Throws
 * QuorumError if too few drives respond or have the parts.
 */
export async function stageUpload(place: UploadLocation, parts: readonly UploadPart[]): Promise<StagedShards> {
  const { set, path, dataDir, dist } = place;
  const content = { classParity: place.parity, dist, parts, digests: new Digest(set.resources.codec, 0).final() };
  if (parts.every(({ sizeBytes }) => sizeBytes === 0)) {
    const inline = new Array<Uint8Array>(set.size).fill(EMPTY);
    return new StagedShards(set, content, { op: "", dataDir, parity: place.parity, holders: set.positions, inline });
  }

  const [parity = place.parity, ...others] = new Set(parts.map((part) => parityOf(place, part)));
  const held = await readHeld(place, parts);
  const responding = [...set.positions].filter((position) => held[position] !== null);
  const holders = new Set(others.length > 0 ? responding : await completeHolders(place, parts, held));

  const byNumber = new Map(parts.map((part) => [part.number, part]));
  // Another node may upload a part until the drive commits the upload.
  const attempts = parts.map((part) => part.modTimeNs);
  // Every drive that a part is read from must confirm its attempt afterwards, so drives that dropped out are not read.
  const readFrom = new Map<number, readonly number[]>();
  const elsewhere: Elsewhere = {
    layoutOf({ number }) {
      const part = present(byNumber.get(number), "a part");
      const all = sourcesOf(part, held);
      const available = all.filter((position) => isAvailable(set, position));
      const sources = available.length >= set.size - parityOf(place, part) ? available : all;
      readFrom.set(number, sources);
      return layoutOf(place, part, sources);
    },
    verify: () => verifyUnchanged(place, parts, ({ number }) => readFrom.get(number) ?? []),
    ...(others.length > 0 ? {} : { source: { kind: "upload", path, keepParts: [...byNumber.keys()], attempts } }),
  };

  const staged = new StagedShards(set, content, { op: "", dataDir, parity, holders, inline: null }, elsewhere);
  return await ensureRedundancy(staged);
}

/** The parts that each drive has, by position. */
async function readHeld(place: UploadLocation, parts: readonly UploadPart[]): Promise<readonly (Held | null)[]> {
  const { set } = place;
  const wanted = new Map(parts.map((part) => [part.number, part]));
  const only = { first: Math.min(...wanted.keys()), last: Math.max(...wanted.keys()) };
  const needed = writeQuorum(place.k, place.parity);

  // A hung drive is queried only if the others are too few.
  const available = set.present().filter((position) => isAvailable(set, position));
  const positions = available.length >= needed ? available : set.present();

  const call = (drive: Drive): ReturnType<Drive["readParts"]> => drive.readParts(place.path, place.dataDir, only);
  const responses = await writeToDrives(set, { positions, needed, wanted: place.k + spareOf(set, place.parity), call });

  const held = new Array<Held | null>(set.size).fill(null);
  for (const [i, read] of responses.entries()) held[positions[i] as number] = heldOf(read, wanted);
  return held;
}

/** Positions of the drives that have all parts, after rebuilding the missing ones. */
async function completeHolders(
  place: UploadLocation,
  parts: readonly UploadPart[],
  held: readonly (Held | null)[],
): Promise<readonly number[]> {
  const lackingOn = (has: Held): readonly UploadPart[] => parts.filter((part) => !has.has(part.number));
  const whole = held.flatMap((has, position) => (has !== null && lackingOn(has).length === 0 ? [position] : []));

  for (const [position, has] of held.entries()) {
    if (has === null || whole.includes(position)) continue;

    // A drive that lacks a part has often missed it because it hangs, which this node may not have noticed yet.
    const { promise: abandoned, resolve } = Promise.withResolvers<false>();
    const isNeeded = whole.length < lowestSpareQuorum(place.set, place.parity);
    const repair = { held, targets: [position], ...(isNeeded ? {} : { onHang: () => resolve(false) }) };
    if (await Promise.race([rebuildParts(place, lackingOn(has), repair), abandoned])) whole.push(position);
  }
  return whole;
}

/** Rebuilds the parts that a drive lacks. False: not possible now. */
async function rebuildParts(
  place: UploadLocation,
  lacking: readonly UploadPart[],
  repair: PartRepair,
): Promise<boolean> {
  try {
    for (const part of lacking) await restorePart(place, part, repair);
    return true;
  } catch (error) {
    if (error instanceof DriveError || error instanceof QuorumError) return false; // the other drives decide
    throw error;
  }
}
