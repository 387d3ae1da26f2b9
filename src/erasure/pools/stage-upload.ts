/**
 * stageUpload: makes the listed parts of an upload the data of a new version. A drive that missed a part, or a later
 * sending of it, must not count: the object would have less redundancy than acknowledged, or shards of two contents.
 * Drives that lack parts are given them first, so that an upload can be completed if every part was acknowledged,
 * whichever drives missed it. Parts of different parities, or with too few spare shards, are coded again (ADR 0057).
 */
import { Digest } from "../../codec/checksum.ts";
import { present } from "../../core/assert.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, DriveError } from "../../storage/drive/drive.ts";
import {
  type Held,
  heldOf,
  layoutOf,
  parityOf,
  restorePart,
  sourcesOf,
  type UploadPlace,
  verifyUnchanged,
} from "../repair/upload-parts.ts";
import { writeQuorum } from "../set/quorum.ts";
import { isAvailable, spareOf } from "../set/redundancy.ts";
import { writeToDrives } from "../set/write-to-drives.ts";
import type { UploadPart } from "../store.ts";
import { type Elsewhere, madeRedundant, StagedShards } from "../write/staged-shards.ts";

const EMPTY = new Uint8Array(0);

/** Called under the upload's lock. Throws QuorumError. */
export async function stageUpload(place: UploadPlace, parts: readonly UploadPart[]): Promise<StagedShards> {
  const { set, path, dataDir, dist } = place;
  const content = { classParity: place.parity, dist, parts, digests: new Digest(set.resources.codec, 0).final() };
  if (parts.every(({ sizeBytes }) => sizeBytes === 0)) {
    const inline = new Array<Uint8Array>(set.size).fill(EMPTY);
    return new StagedShards(set, content, { op: "", dataDir, parity: place.parity, holders: set.positions, inline });
  }
  const [parity = place.parity, ...others] = new Set(parts.map((part) => parityOf(place, part)));
  const { held, hasSeveral } = await readHeld(place, parts);
  const answering = [...set.positions].filter((position) => held[position] !== null);
  const holders = new Set(others.length > 0 ? answering : await wholeAmong(place, parts, held));
  const byNumber = new Map(parts.map((part) => [part.number, part]));
  // Another node may send a part until the drive takes the upload.
  const attempts = hasSeveral || set.isShared ? { attempts: parts.map((part) => part.modTimeNs) } : {};
  // Every drive that a part is read from must confirm its sending afterwards, so drives that have dropped out are not
  // read.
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
    ...(others.length > 0 ? {} : { source: { kind: "upload", path, keepParts: [...byNumber.keys()], ...attempts } }),
  };
  return await madeRedundant(
    new StagedShards(set, content, { op: "", dataDir, parity, holders, inline: null }, elsewhere),
  );
}

/** What each drive has of the parts, by position. `hasSeveral`: some drive has another sending of a part, too. */
async function readHeld(
  place: UploadPlace,
  parts: readonly UploadPart[],
): Promise<{ readonly held: readonly (Held | null)[]; readonly hasSeveral: boolean }> {
  const { set } = place;
  const wanted = new Map(parts.map((part) => [part.number, part]));
  const only = { first: Math.min(...wanted.keys()), last: Math.max(...wanted.keys()) };
  const needed = writeQuorum(place.k, place.parity);
  // A drive that hangs is asked only if the others are too few.
  const available = set.present().filter((position) => isAvailable(set, position));
  const positions = available.length >= needed ? available : set.present();
  const tell = (drive: Drive): ReturnType<Drive["readParts"]> => drive.readParts(place.path, place.dataDir, only);
  const answers = await writeToDrives(set, { positions, needed, wanted: place.k + spareOf(set, place.parity), tell });
  const held = new Array<Held | null>(set.size).fill(null);
  for (const [i, read] of answers.entries()) held[positions[i] as number] = heldOf(read, wanted);
  const hasSeveral = answers.some((read) => read.ok && [...read.value.values()].some(({ aside }) => aside.length > 0));
  return { held, hasSeveral };
}

/** Positions of the drives that have all parts, or have been given those that they lacked. */
async function wholeAmong(
  place: UploadPlace,
  parts: readonly UploadPart[],
  held: readonly (Held | null)[],
): Promise<readonly number[]> {
  const whole: number[] = [];
  for (const [position, has] of held.entries()) {
    if (has === null) continue;
    const lacking = parts.filter((part) => !has.has(part.number));
    if (lacking.length === 0 || (await giveParts(place, position, lacking, held))) whole.push(position);
  }
  return whole;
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
