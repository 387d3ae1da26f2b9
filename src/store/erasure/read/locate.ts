/**
 * Finds one key across all pools, and presents its versions to the layers above. Versions of a key, and stale copies of
 * them, may be in several pools, so every pool is read. Of several copies with one version id, the newest is visible
 * and the others are shadowed (docs/internals/special-cases.md §6). pools.ts decides where a new version goes.
 */

import { assert } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { isInDoubt, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { formerPath, pathOf } from "#store/storage/drive/key-path.ts";
import { UUID_BYTES } from "#store/storage/xl-meta/uuid.ts";
import { metaSysOf, metaUsrOf } from "#store/storage/xl-meta/version-metadata.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { isHidden, isPurged } from "#store/storage/xl-meta/version-state.ts";
import { summarize, type VersionSummary } from "#store/storage/xl-meta/version-summary.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { compareHeaders, sameId, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { AnyVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { WRITER_RELEASE } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { MergedVersion } from "../protocol/merge-versions.ts";
import { type PoolReading, readKey } from "../protocol/read-version.ts";
import { type KeyReading, UndecidedVersion, UnstableKey } from "../protocol/reconcile-key.ts";
import { storedParts, versionOn } from "../protocol/shard-sources.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { queryDrives } from "../set/query-drives.ts";
import { readQuorum, versionReadQuorum } from "../set/quorum.ts";
import type { StoredVersion } from "../store.ts";
import { pickVersion } from "./pick-version.ts";

/** How often the pools are read again before the reader takes the key's lock. */
const REREADS_MAX = 4;

export interface PlacedVersion extends PoolReading {
  readonly merged: MergedVersion;
}

export interface LocatedKey {
  readonly pools: readonly PoolReading[];
  /** The versions that clients may see, newest first, one for each id. */
  readonly versions: readonly PlacedVersion[];
  /** See `indexedById`. */
  readonly byId?: ReadonlyMap<string, PlacedVersion>;
  /** Tombstones, which no client sees. No id is both here and in `versions`. */
  readonly purged: readonly PlacedVersion[];
}
const NO_VERSIONS: readonly PlacedVersion[] = [];

/**
 * Reads a key in its set of each pool. The result held at one instant during the call. Throws UnstableKey if the key
 * changes during every reading.
 */
export function locateKey(sets: readonly ErasureSet[], key: ObjectPath): Promise<LocatedKey> {
  const first = readPools(sets, key, false);
  return sets.length === 1 ? first : first.then((located) => readUntilStable(sets, key, located));
}

/**
 * Reads each pool once, so the results may be from different instants. That suffices for a writer, whose fences confirm
 * them. `all`: every drive is queried. Throws QuorumError if too few drives respond, a write is in doubt, or the key
 * changes faster than it can be read.
 */
export async function readPools(sets: readonly ErasureSet[], key: ObjectPath, all: boolean): Promise<LocatedKey> {
  if (sets.length === 1) return combine(sets, [await readKey(sets[0] as ErasureSet, key, all)]);
  return combine(sets, await Promise.all(sets.map((set) => readKey(set, key, all))));
}

/**
 * Rereads all pools until two consecutive readings agree, and throws UnstableKey if they never do. One reading could
 * see a shadowed copy before a DELETE and the shown copy's pool after it, and serve old content.
 */
export async function readUntilStable(
  sets: readonly ErasureSet[],
  key: ObjectPath,
  first: LocatedKey,
): Promise<LocatedKey> {
  let before = first;
  for (let reread = 0; reread < REREADS_MAX; reread++) {
    const now = await readPools(sets, key, false);
    if (isSameReading(before, now)) return now;
    before = now;
  }
  throw new UnstableKey(key);
}

/**
 * True if no change can have been committed between two readings: in each pool, half of the drives responded both times
 * with the same state. Promises count too, because a key that was written and removed again may leave no other trace.
 */
export function isSameReading(before: LocatedKey, after: LocatedKey): boolean {
  return before.pools.every(({ reading: { states } }, pool) => {
    let compared = 0;
    for (const [position, state] of states.entries()) {
      const now = after.pools[pool]?.reading.states[position];
      if (state === undefined || now === undefined) continue;
      if (state.stamp !== now.stamp || state.promised !== now.promised) return false;
      compared++;
    }
    return compared >= readQuorum(states.length);
  });
}

/** Merges one reading per pool into the key's visible versions. `readings`: in the order of `sets`. */
export function combine(sets: readonly ErasureSet[], readings: readonly KeyReading[]): LocatedKey {
  assert(sets.length === readings.length, "each pool has one reading");
  const [set] = sets;
  const [reading] = readings;
  const isUsual = set !== undefined && reading !== undefined && sets.length === 1;
  return isUsual ? located(set, reading) : combineAll(sets, readings);
}

/** The fast path for one pool in which every version is visible. */
function located(set: ErasureSet, reading: KeyReading): LocatedKey {
  const { versions } = reading.merged;
  const [merged] = versions;
  if (merged === undefined) return { pools: [{ set, reading }], versions: NO_VERSIONS, purged: NO_VERSIONS };
  if (hiddenIds(reading).size > 0 || mayRepeatAnId(versions)) return combineAll([set], [reading]);

  const placed = versions.map((one) => ({ set, reading, merged: one }));
  return { pools: [placed[0] as PlacedVersion], versions: placed, purged: NO_VERSIONS };
}

/** Compares six bytes of each id, as numbers: the texts of all ids would be half of the cost of a read. */
function mayRepeatAnId(versions: readonly MergedVersion[]): boolean {
  if (versions.length === 1) return false;

  const seen = new Set<number>();
  for (const { header } of versions) {
    let number = 0;
    for (let at = UUID_BYTES - 6; at < UUID_BYTES; at++) number = 256 * number + (header.id[at] as number);
    seen.add(number);
  }
  return seen.size < versions.length;
}

function combineAll(sets: readonly ErasureSet[], readings: readonly KeyReading[]): LocatedKey {
  const pools = sets.map((set, i) => ({ set, reading: readings[i] as KeyReading }));
  const byId = new Map<string, PlacedVersion>();
  const hiddenById = new Map<string, PlacedVersion>();
  for (const pool of pools) {
    const hidden = hiddenIds(pool.reading);
    for (const merged of pool.reading.merged.versions) {
      const { versionId } = merged.header;
      const best = hidden.has(versionId) ? hiddenById : byId;
      const other = best.get(versionId);
      if (other === undefined || outranks({ ...pool, merged }, other)) best.set(versionId, { ...pool, merged });
    }
  }

  const purged: PlacedVersion[] = [];
  // A tombstone also wins a tie: an unfinished decommission leaves a version in two pools, and MinIO marks its purge in
  // only one of them.
  for (const [versionId, hidden] of hiddenById) {
    const { writeStamp, isFreeVersion } = hidden.merged.header;
    if ((byId.get(versionId)?.merged.header.writeStamp ?? writeStamp) > writeStamp) continue;
    byId.delete(versionId);
    if (!isFreeVersion) purged.push(hidden);
  }

  const versions = [...byId.values()];
  if (pools.length > 1) versions.sort((a, b) => compareHeaders(a.merged.header, b.merged.header));
  return { pools, versions, purged };
}

const NO_IDS: ReadonlySet<string> = new Set();

/** Ids of the committed versions that no client may see. Linear in their number, because keys may have thousands. */
function hiddenIds({ merged, metas }: KeyReading): ReadonlySet<string> {
  let hidden: Set<string> | null = null;
  for (const [i, { header, holders }] of merged.versions.entries()) {
    const meta = metas[holders[0] ?? -1];
    const likely = meta?.versions[i];
    const version = likely !== undefined && sameId(likely.header, header) ? likely : meta?.find(header.versionId);
    if (version === undefined || !isHidden(version)) continue;
    hidden ??= new Set();
    hidden.add(header.versionId);
  }
  return hidden ?? NO_IDS;
}

/**
 * Whether `one` is shown instead of `other`. Of two copies of one version id, the later write is shown, then the later
 * change of metadata.
 */
function outranks(one: PlacedVersion, other: PlacedVersion): boolean {
  const time = one.merged.header.writeStamp;
  const otherTime = other.merged.header.writeStamp;
  const changed = ({ reading, merged }: PlacedVersion): Stamp =>
    changedAt(versionOn(reading, merged, merged.holders[0] as number));
  return time === otherTime ? changed(one) > changed(other) : time > otherTime;
}

/** The highest stamp or promise in any pool. The next write of the key must be above it, whichever pool takes it. */
export function highestOf({ pools }: LocatedKey): Stamp {
  return pools.reduce((most, { reading }) => later(most, reading.highest), 0n);
}

export interface Found extends PlacedVersion {
  readonly isLatest: boolean;
}

/**
 * The version with this id, or the latest one without an id; undefined = there is none. Throws QuorumError if too few
 * drives respond to decide.
 */
export function findVersion(located: LocatedKey, versionId: string | undefined): Found | undefined {
  const picked = pickVersion(located, versionId);
  if (picked.kind === "absent") return undefined;
  if (picked.kind === "undecided") throw new UndecidedVersion((located.pools[0] as PoolReading).reading.key);

  const { set, reading, merged } = picked.version;
  return { set, reading, merged, isLatest: picked.version === located.versions[0] };
}

/** The same key, for a caller that looks up many of its versions. */
export function indexedById(located: LocatedKey): LocatedKey {
  return { ...located, byId: new Map(located.versions.map((placed) => [placed.merged.header.versionId, placed])) };
}

/** True if some version is undecided because a drive did not respond. */
export function hasUndecided({ pools }: LocatedKey): boolean {
  return pools.some(({ reading }) => reading.merged.undecided.length > 0 && reading.states.includes(undefined));
}

/** Names the sets that may hold a key, one in each pool. */
export interface SetsOfKeys {
  setsOf(key: ObjectPath): readonly ErasureSet[];
}

/**
 * The path at which a key is or will be stored. The result is a promise only for the few keys that MinIO may have
 * stored elsewhere. That promise rejects with QuorumError if too few drives respond to tell.
 */
export function placeOf(sets: SetsOfKeys, bucket: string, key: string): ObjectPath | Promise<ObjectPath> {
  const former = formerPath(key);
  const place = pathOf(bucket, key);
  return former === null ? place : formerOr(sets, { bucket, path: former }, place);
}

async function formerOr(sets: SetsOfKeys, former: ObjectPath, place: ObjectPath): Promise<ObjectPath> {
  try {
    const { versions } = await locateKey(sets.setsOf(former), former);
    return versions.length > 0 ? former : place;
  } catch (error) {
    if (error instanceof QuorumError && (await isOnlyAt(sets, place, former))) return place;
    throw error;
  }
}

/**
 * Whether the key exists at `place`, while a read quorum of each set has nothing at `former`. Half of a set can read a
 * key, and cannot prove that `former` is empty. They need not: the key was written to `place` when that was proved, and
 * only MinIO can have written `former` since. Such a write reaches more than half of a set.
 */
async function isOnlyAt(sets: SetsOfKeys, place: ObjectPath, former: ObjectPath): Promise<boolean> {
  for (const set of sets.setsOf(former)) {
    const needed = readQuorum(set.size);
    const states = await queryDrives(set, {
      needed,
      ofAll: true,
      call: (drive) => drive.read(former),
      extract: (outcome) => (outcome.ok ? outcome.value : null),
    });
    if (states.length < needed || states.some((state) => state.meta !== null || isInDoubt(state))) return false;
  }

  const { versions } = await locateKey(sets.setsOf(place), place);
  return versions.length > 0;
}

// ---- versions as the layers above see them

export interface VersionRank {
  readonly isLatest: boolean;
  readonly versionCount: number;
}

/** The version with this id, or the latest one; null = there is none, or nothing was read. Throws as `findVersion`. */
export function versionIn(located: LocatedKey | null, versionId: string | undefined): StoredVersion | null {
  if (located === null) return null;
  const found = findVersion(located, versionId);
  return found === undefined ? null : storedIn(located, found);
}

/**
 * Like `versionIn` for one id, but also finds a tombstone. Throws UndecidedVersion if a later write of the id may be
 * committed.
 */
export function entryIn(located: LocatedKey | null, versionId: string): StoredVersion | null {
  const purged = located?.purged.find(({ merged }) => merged.header.versionId === versionId);
  if (located === null || purged === undefined) return versionIn(located, versionId);
  // Throws if a later write of the id may be committed.
  findVersion({ pools: located.pools, versions: [purged], purged: NO_VERSIONS }, versionId);
  return storedIn(located, { ...purged, isLatest: false });
}

/** All versions and tombstones, newest first. Throws QuorumError if too few drives respond to decide one of them. */
export function entriesIn(located: LocatedKey): readonly StoredVersion[] {
  const all = placedEntries(located).toSorted((a, b) => compareHeaders(a.merged.header, b.merged.header));
  for (const pool of located.pools) {
    for (const header of pool.reading.merged.undecided) {
      if (mayBeReadable(pool, header)) entryIn(located, header.versionId);
    }
  }

  return all.map((placed) => storedIn(located, { ...placed, isLatest: placed === located.versions[0] }));
}

/** The visible versions, followed by the tombstones. */
export function placedEntries({ versions, purged }: LocatedKey): readonly PlacedVersion[] {
  return purged.length === 0 ? versions : [...versions, ...purged];
}

export function storedIn(located: LocatedKey, { reading, merged, isLatest }: Found): StoredVersion {
  return storedVersion(reading, merged, { isLatest, versionCount: located.versions.length });
}

/** Decodes a merged version from the xl.meta of one of its holders. Throws FormatError if the version is malformed. */
export function storedVersion(reading: KeyReading, merged: MergedVersion, place: VersionRank): StoredVersion {
  return asStored(merged.header, decodedOn(reading, merged, merged.holders[0] as number), place);
}

/** Whether another server than sherd has written the key's latest version. False if the key has none. */
export function isWrittenByMinio({ versions: [latest] }: LocatedKey): boolean {
  if (latest === undefined) return false;

  const body = decodedOn(latest.reading, latest.merged, latest.merged.holders[0] as number);
  return body.writerRelease !== undefined && body.writerRelease !== WRITER_RELEASE;
}

/** Makes a StoredVersion of a decoded header and body. */
export function asStored(header: XlHeader, body: AnyVersion, place: VersionRank): StoredVersion {
  const hasData = body.type !== VERSION_TYPE.deleteMarker;
  return {
    versionId: header.versionId,
    modTimeNs: header.modTime,
    writeStamp: header.of(body).writeStamp,
    isPurged: isPurged(body),
    isLatest: place.isLatest,
    versionCount: place.versionCount,
    isDeleteMarker: !hasData,
    sizeBytes: hasData ? body.sizeBytes : 0,
    parts: storedParts(body),
    metaUsr: metaUsrOf(body),
    metaSys: metaSysOf(body),
    dataDir: hasData ? body.dataDir : "",
    dataShards: hasData ? body.dataShards : 0,
    parityShards: hasData ? body.parityShards : 0,
    isInline: body.type === VERSION_TYPE.object && header.isInline,
  };
}

/**
 * Whether an undecided version may turn out to be readable. False if all drives responded and too few of them have the
 * version.
 */
function mayBeReadable({ set, reading }: PoolReading, header: XlHeader): boolean {
  const copies = reading.metas.filter((meta) => meta?.find(header.versionId)?.header.writeStamp === header.writeStamp);
  return reading.states.includes(undefined) || copies.length >= versionReadQuorum(header, set.size, set.dataShards);
}

/**
 * Summaries of the versions of a key for a listing, newest first. Throws UndecidedVersion if drives that did not
 * respond may have a version that belongs in the listing.
 */
export function listedVersions(located: LocatedKey, allVersions: boolean): readonly VersionSummary[] {
  // Throws if an undecided version may yet be readable: a client treats whatever a listing omits as deleted.
  for (const pool of located.pools) {
    for (const header of pool.reading.merged.undecided) {
      if (mayBeReadable(pool, header)) findVersion(located, allVersions ? header.versionId : undefined);
    }
  }

  return located.versions.map(({ reading, merged }) =>
    summarize(decodedOn(reading, merged, merged.holders[0] as number)),
  );
}

function decodedOn(reading: KeyReading, merged: MergedVersion, position: number): AnyVersion {
  return decodedVersion(versionOn(reading, merged, position));
}
