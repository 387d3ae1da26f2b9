/**
 * Finds the drives that have every listed part of an upload, before the upload is completed. A drive that missed a
 * part, or a later sending of it, must not count: the object would have less redundancy than acknowledged, or shards of
 * two contents. Drives that lack parts are given them first, so that an upload can be completed if every part was
 * acknowledged, whichever drives missed it.
 */

import { FormatError } from "../../core/format-error.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import {
  type Drive,
  DriveError,
  type DriveOutcome,
  type ObjectPath,
  type PartSendings,
} from "../../storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "../../storage/drive/paths.ts";
import { decodePartMeta, type PartRecord } from "../../storage/xl-meta/part-meta.ts";
import type { ShardLayout, ShardPlace } from "../read/read-shards.ts";
import type { UploadPart } from "../read/store.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { tellDrives } from "../set/tell-drives.ts";
import { rebuildPart } from "../write/rebuild-shards.ts";
import { BLOCK_BYTES } from "../write/write-shards.ts";

/** Where an upload lies. It is the `handle` of UploadRef. */
export interface UploadPlace {
  readonly set: ErasureSet;
  readonly path: string;
  readonly dataDir: string;
  readonly k: number;
  readonly parity: number;
  /** dist[i] = 1-based shard number of the drive at position i. */
  readonly dist: readonly number[];
}
/** The listed sendings that a drive has, by part number. */
type Held = ReadonlyMap<number, { readonly meta: Uint8Array; readonly isInPlace: boolean }>;

export interface WholeHolders {
  /** Positions of the drives that have all parts. */
  readonly positions: ReadonlySet<number>;
  /** Some drive has another sending of a part, too. */
  readonly hasSeveral: boolean;
}

/** Decodes the record of a part. Null: it is damaged on this drive, and the other drives have it. */
export function readPartRecord(bytes: Uint8Array): PartRecord | null {
  try {
    return decodePartMeta(bytes);
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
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

/** The wanted sendings that a drive has; null = the drive did not answer. */
function heldOf(
  outcome: DriveOutcome<ReadonlyMap<number, PartSendings>>,
  wanted: ReadonlyMap<number, UploadPart>,
): Held | null {
  if (!outcome.ok) return null;
  const held = new Map<number, { meta: Uint8Array; isInPlace: boolean }>();
  for (const [number, { inPlace, aside }] of outcome.value) {
    const part = wanted.get(number);
    // Time and size identify a sending: it has the same time on all drives. The ETag does not: two sendings may share
    // it and differ in their bytes, and for an encrypted part the listed ETag is not the one in the record.
    const isWanted = (meta: Uint8Array): boolean => {
      const record = part === undefined ? null : readPartRecord(meta);
      return record !== null && record.modTime === part?.modTimeNs && record.sizeBytes === part.sizeBytes;
    };
    const meta = [...(inPlace === null ? [] : [inPlace]), ...aside].find(isWanted);
    if (meta !== undefined) held.set(number, { meta, isInPlace: meta === inPlace });
  }
  return held;
}

/** Gives a drive the parts that it lacks. False: that is not possible now. */
async function giveParts(
  place: UploadPlace,
  position: number,
  lacking: readonly UploadPart[],
  held: readonly (Held | null)[],
): Promise<boolean> {
  const drive = place.set.drives[position];
  if (drive == null) return false;
  try {
    for (const part of lacking) await givePart(place, { drive, position }, part, held);
    return true;
  } catch (error) {
    if (error instanceof DriveError || error instanceof QuorumError) return false; // the other drives decide
    throw error;
  }
}

async function givePart(
  place: UploadPlace,
  to: { readonly drive: Drive; readonly position: number },
  part: UploadPart,
  held: readonly (Held | null)[],
): Promise<void> {
  const { set, path, dataDir } = place;
  const holders = [...held.keys()].filter((i) => held[i]?.get(part.number)?.isInPlace === true);
  const meta = held[holders[0] ?? -1]?.get(part.number)?.meta;
  if (meta === undefined || holders.length < place.k)
    throw new QuorumError("ReadQuorum", `${holders.length} of ${place.k} needed drives have part ${part.number}`);
  const op = set.resources.rng.uuid();
  const writer = must(await to.drive.stage(op, dataDir, 1));
  try {
    const shard = (place.dist[to.position] as number) - 1;
    await rebuildPart(set, layoutOf(place, holders), part, [{ writer, shard }]);
  } catch (error) {
    await writer.abort();
    throw error;
  }
  must(await writer.close());
  must(await to.drive.putPart({ op, uploadPath: path, dataDir, part: part.number, meta }));
}

function layoutOf(place: UploadPlace, holders: readonly number[]): ShardLayout {
  const { k, parity: m, dataDir, dist } = place;
  const key: ObjectPath = { bucket: SYSTEM_BUCKET, path: place.path };
  const places = new Array<ShardPlace | null>(k + m).fill(null);
  for (const position of holders) places[(dist[position] as number) - 1] = { position, dataDir };
  return { key, k, m, blockBytes: BLOCK_BYTES, places, parts: [] };
}

function must<T>(outcome: DriveOutcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}
