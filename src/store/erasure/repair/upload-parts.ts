/**
 * The parts of an open upload across its set's drives: which attempt of each part counts, which drives have it, and how
 * a missing shard is rebuilt. Used by ListParts, CompleteMultipartUpload and heals.
 */
import { present } from "#base/core/assert.ts";
import { unlessMalformed } from "#base/core/format-error.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Drive, DriveOutcome, ObjectPath, PartAttempts } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { decodePartMeta, type PartRecord } from "#store/storage/xl-meta/part-meta.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { countAvailable, parityFor, spareOf, writeQuorum } from "../set/quorum.ts";
import { FrameAppender, type Frames } from "../shards/frame-appender.ts";
import { rebuildPart } from "../shards/rebuild-shards.ts";
import type { ShardLayout, ShardLocation } from "../shards/shard-layout.ts";
import { BLOCK_BYTES } from "../shards/write-shards.ts";
import type { UploadPart } from "../store.ts";

/** The location of an upload. It is the `handle` of UploadRef. */
export interface UploadLocation {
  readonly set: ErasureSet;
  readonly path: string;
  readonly dataDir: string;
  readonly k: number;
  readonly parity: number;
  /** dist[i] = 1-based shard number of the drive at position i. */
  readonly dist: readonly number[];
}

/** The wanted attempts that a drive has, by part number. */
export type Held = ReadonlyMap<number, { readonly meta: Uint8Array; readonly isSource: boolean }>;

/** The parts of an upload on one drive. */
export type DriveParts = ReadonlyMap<number, PartAttempts>;

/** An attempt of a part, and the indexes of the responses that have it. */
interface Vote {
  readonly part: UploadPart;
  readonly holders: Set<number>;
}

/** What the responses say about one part number. */
interface Tally {
  /** By the content of the record. */
  readonly votes: Map<string, Vote>;
  /** Indexes of the responses with a damaged record, which may be that of any attempt. */
  readonly damaged: Set<number>;
}

export interface AgreedParts {
  /** The newest attempt of each part that enough drives have, in the order of their numbers. */
  readonly parts: readonly UploadPart[];
  /** False: unresponsive drives, or those with a damaged record, may have an acknowledged part that is not listed. */
  readonly isCertain: boolean;
}

/**
 * Returns the newest attempt of each part on which enough drives agree, and whether that result is certain. `responses`
 * has the parts of each responding drive.
 */
export function agreedParts(place: UploadLocation, responses: readonly DriveParts[]): AgreedParts {
  const unresponsive = place.set.size - responses.length;
  const hasTooFew = unresponsive > place.set.size - place.k || mayOutliveRebuild(place, place.parity, unresponsive);
  if (hasTooFew) return { parts: [], isCertain: false };

  const parts: UploadPart[] = [];
  let isCertain = true;
  for (const tally of tallyParts(responses)) {
    const newest = newestAttempt(place, tally, unresponsive);
    if (newest.kind === "agreed") parts.push(newest.part);
    if (newest.kind === "unknown") isCertain = false;
  }
  return { parts: parts.sort((a, b) => a.number - b.number), isCertain };
}

function tallyParts(responses: readonly DriveParts[]): Iterable<Tally> {
  const tallies = new Map<number, Tally>();
  for (const [response, parts] of responses.entries()) {
    for (const [number, { inPlace, aside }] of parts) {
      const tally = tallies.get(number) ?? { votes: new Map<string, Vote>(), damaged: new Set<number>() };
      tallies.set(number, tally);

      for (const bytes of inPlace === null ? aside : [inPlace, ...aside]) {
        const part = readRecord(bytes);
        if (part?.number === number) addVote(tally, part, response);
        else tally.damaged.add(response);
      }
    }
  }
  return tallies.values();
}

/**
 * Counts a drive's record of a part as a vote for that exact record. Every field counts: MinIO's records have no
 * checksum, and a wrong size or checksum would go into the object.
 */
function addVote({ votes }: Tally, part: UploadPart, response: number): void {
  const { etag, modTimeNs, sizeBytes, actualBytes, parity, checksums } = part;
  const content = `${etag} ${modTimeNs} ${sizeBytes} ${actualBytes} ${parity} ${[...checksums].join()}`;

  const vote = votes.get(content) ?? { part, holders: new Set<number>() };
  votes.set(content, vote);
  vote.holders.add(response);
}

type Newest = { readonly kind: "agreed"; readonly part: UploadPart } | { readonly kind: "absent" | "unknown" };

function newestAttempt(place: UploadLocation, { votes, damaged }: Tally, unresponsive: number): Newest {
  const newestFirst = [...votes.values()].sort((a, b) => (a.part.modTimeNs > b.part.modTimeNs ? -1 : 1));
  for (const { part, holders } of newestFirst) {
    const parity = parityOf(place, part);
    const k = place.set.size - parity;
    if (holders.size >= k) return { kind: "agreed", part };
    if (holders.union(damaged).size + unresponsive >= writeQuorum(k, parity)) return { kind: "unknown" };
    if (mayOutliveRebuild(place, parity, holders.size + unresponsive)) return { kind: "unknown" };
  }

  const mayBeAcknowledged = damaged.size + unresponsive >= writeQuorum(place.k, place.parity);
  return { kind: mayBeAcknowledged ? "unknown" : "absent" };
}

/**
 * Whether a part on `possibleHolders` drives is readable, and may have been acknowledged with drives that are being
 * rebuilt. Three of four drives take a part. One of them is replaced, and another does not respond.
 */
function mayOutliveRebuild({ set }: UploadLocation, parity: number, possibleHolders: number): boolean {
  const k = set.size - parity;
  return possibleHolders >= k && possibleHolders + set.rebuilding.size >= writeQuorum(k, parity);
}

function readRecord(bytes: Uint8Array): UploadPart | null {
  const record = readPartRecord(bytes);
  if (record === null) return null;

  const { etag, number, sizeBytes, actualBytes, modTime: modTimeNs, checksums, parity } = record;
  return { number, etag, sizeBytes, actualBytes, modTimeNs, checksums, ...(parity === undefined ? {} : { parity }) };
}

/** A part's number of parity shards: its own if it is valid and higher than the upload's, else the upload's. */
export function parityOf({ set, parity }: UploadLocation, part: Pick<UploadPart, "parity">): number {
  return part.parity !== undefined && part.parity > parity && 2 * part.parity <= set.size ? part.parity : parity;
}

/** The parity of a part uploaded now: that of its upload, unless too few drives are available for spare shards. */
export function partParityFor({ set, k, parity }: UploadLocation): number {
  const available = countAvailable(set);
  return available >= k + spareOf(set, parity) ? parity : parityFor(set, parity, available);
}

/** Positions of the drives on which this attempt of the part is the current one, and was never displaced. */
export function sourcesOf(part: Pick<UploadPart, "number">, held: readonly (Held | null)[]): readonly number[] {
  return [...held.keys()].filter((i) => held[i]?.get(part.number)?.isSource === true);
}

/** Decodes the record of a part. Null: it is damaged on this drive. */
function readPartRecord(bytes: Uint8Array): PartRecord | null {
  return unlessMalformed(() => decodePartMeta(bytes));
}

/** The wanted attempts that a drive has; null = the drive did not respond. */
export function heldOf(
  outcome: DriveOutcome<ReadonlyMap<number, PartAttempts>>,
  wanted: ReadonlyMap<number, UploadPart>,
): Held | null {
  if (!outcome.ok) return null;

  const held = new Map<number, { meta: Uint8Array; isSource: boolean }>();
  for (const [number, { inPlace, aside }] of outcome.value) {
    const part = wanted.get(number);
    // Time and size identify an attempt, which has the same time on all drives. The ETag does not: two attempts may
    // share it and differ in their bytes, and an encrypted part's listed ETag is not the one in its record.
    const isWanted = (meta: Uint8Array): boolean => {
      const record = part === undefined ? null : readPartRecord(meta);
      return record !== null && record.modTime === part?.modTimeNs && record.sizeBytes === part.sizeBytes;
    };
    const meta = [...(inPlace === null ? [] : [inPlace]), ...aside].find(isWanted);
    if (meta === undefined) continue;

    // Another attempt takes the place, a rebuild reads it, and a Complete puts the wanted one back before the rebuild
    // verifies its sources. The only trace of that is that both are kept aside.
    const wasDisplaced = aside.length > 1 && aside.some(isWanted);
    held.set(number, { meta, isSource: meta === inPlace && !wasDisplaced });
  }
  return held;
}

export interface PartRepair {
  /** What each drive has, by position. */
  readonly held: readonly (Held | null)[];
  readonly targets: readonly number[];
  /** Called when a call to a target exceeds the write timeout. The repair goes on waiting for it. */
  readonly onHang?: () => void;
}

/**
 * Rebuilds one part for the drives at `targets`, from one reading of the other drives. Returns the bytes that each
 * target was given. Throws the DriveError of the first target that fails, and QuorumError if fewer than k drives can
 * supply the part.
 */
export async function restorePart(
  place: UploadLocation,
  part: UploadPart,
  { held, targets, onHang }: PartRepair,
): Promise<number> {
  const { set, path, dataDir, dist } = place;
  const sources = sourcesOf(part, held);
  const layout = layoutOf(place, part, sources);
  const meta = held[sources[0] ?? -1]?.get(part.number)?.meta;
  if (meta === undefined || sources.length < layout.k) {
    throw new QuorumError("ReadQuorum", `${sources.length} of ${layout.k} needed drives have part ${part.number}`);
  }

  const op = set.resources.rng.uuid();
  const drives = targets.map((position) => driveAt(set, position));
  const watched = async <T>(i: number, response: Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> => {
    const call = { position: targets[i] as number, response };
    if (onHang !== undefined && (await set.writeTimeout.collect([call], () => undefined)).length > 0) onHang();
    return await response;
  };

  const open: FrameAppender[] = [];
  try {
    for (const [i, drive] of drives.entries()) {
      const file = must(await watched(i, drive.stage(op, dataDir, 1)));
      open.push(new FrameAppender(file));
    }

    const receivers = open.map((writer, i) => ({
      writer: { append: (frames: Frames) => watched(i, writer.append(frames)) },
      shard: present(dist[targets[i] as number], "a shard") - 1,
    }));
    const bytes = await rebuildPart(set, layout, part, receivers);
    for (const closed of await Promise.all(open.splice(0).map((writer, i) => watched(i, writer.close())))) must(closed);

    await verifyUnchanged(place, [part], () => sources);
    const request = { op, uploadPath: path, dataDir, part: part.number, meta };
    for (const put of await Promise.all(drives.map((drive, i) => watched(i, drive.putPart(request))))) must(put);
    return bytes;
  } finally {
    await Promise.all(open.map((writer) => writer.abort()));
    await Promise.all(drives.map((drive, i) => watched(i, drive.unstage(op))));
  }
}

/**
 * Checks that the parts are unchanged on the drives that they were read from, and throws QuorumError otherwise. A
 * client may upload the part again during the rebuild. Shards of two attempts pass their own hashes but would decode to
 * garbage, so the result counts only if the same attempt is still current on every source.
 */
export async function verifyUnchanged(
  place: UploadLocation,
  parts: readonly UploadPart[],
  sourcesFor: (part: UploadPart) => readonly number[],
): Promise<void> {
  const wanted = new Map(parts.map((part) => [part.number, part]));
  const only = { first: Math.min(...wanted.keys()), last: Math.max(...wanted.keys()) };
  const partsOn = Map.groupBy(
    parts.flatMap((part) => sourcesFor(part).map((position) => ({ position, part }))),
    ({ position }) => position,
  );

  const isUnchanged = async ([position, those]: [number, readonly { part: UploadPart }[]]): Promise<boolean> => {
    const read = await place.set.drives[position]?.readParts(place.path, place.dataDir, only);
    const held = read === undefined ? null : heldOf(read, wanted);
    return those.every(({ part }) => held?.get(part.number)?.isSource === true);
  };

  const unchanged = await Promise.all([...partsOn].map(isUnchanged));
  if (unchanged.includes(false)) {
    throw new QuorumError("ReadQuorum", "a part was uploaded again, or a drive failed, while the part was being read");
  }
}

function driveAt(set: ErasureSet, position: number): Drive {
  const drive = set.drives[position];
  if (drive == null) throw set.noDrive(position);
  return drive;
}

/** The layout of one part's shards. */
export function layoutOf(place: UploadLocation, part: UploadPart, holders: Iterable<number>): ShardLayout {
  const { dataDir, dist } = place;
  const m = parityOf(place, part);
  const k = place.set.size - m;
  const key: ObjectPath = { bucket: SYSTEM_BUCKET, path: place.path };
  const places = new Array<ShardLocation | null>(k + m).fill(null);
  for (const position of holders) places[(dist[position] as number) - 1] = { position, dataDir };
  return { key, k, m, blockBytes: BLOCK_BYTES, places, parts: [part] };
}

function must<T>(outcome: DriveOutcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}
