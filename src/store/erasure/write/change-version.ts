/**
 * Commits one change of a version for the upper layers: a put, a delete marker, a patch or a removal. It chooses the
 * sets that take part, the kind, and the change for each drive; commit-version.ts runs the protocol. A version is
 * encoded once for all drives; only the shard's number (EcIndex) differs.
 */

import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Change, DataSource, ObjectPath, Stamp } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { PutTemplate } from "#store/storage/drive/put-template.ts";
import { stampEntry } from "#store/storage/xl-meta/version-stamp.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { headerOf, INLINE_DATA_KEY, WRITE_STAMP_KEY, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { encodeDeleteMarker, type ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { CommitPlan } from "../protocol/commit-plan.ts";
import { commitChange } from "../protocol/commit-version.ts";
import { otherPools } from "../protocol/other-pools.ts";
import { patchChanges } from "../protocol/patch-changes.ts";
import type { PoolReading } from "../protocol/read-version.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import { WriteConflict } from "../protocol/write-on-read.ts";
import { type LocatedKey, type PlacedVersion, placedEntries } from "../read/locate.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { countAvailable, type Quorums, quorumsOf, quorumsOfRemoval } from "../set/quorum.ts";
import { writeToDrives } from "../set/write-to-drives.ts";
import { BLOCK_BYTES } from "../shards/write-shards.ts";
import type { Committed, StoredPart, VersionChange, VersionPatch } from "../store.ts";
import type { KeptFields, StagedShards } from "./staged-shards.ts";

const TRUE = new TextEncoder().encode("true");

/** The key that is changed. The caller holds its lock. */
export interface LockedKey {
  readonly key: ObjectPath;
  /** The key's state as read from all pools; null = not read. */
  readonly located: LocatedKey | null;
  /** The highest stamp that any pool has of the key. */
  readonly above: Stamp;
  readonly background: BackgroundWork;
  readonly preserveDamaged?: CommitPlan["preserveDamaged"];
}

export type Put = Extract<VersionChange, { kind: "put" }>;
type Marker = Extract<VersionChange, { kind: "delete-marker" }>;

/** The version is committed, but on too few drives to be acknowledged. `Pools.commit` re-encodes it. */
export class Underreplicated extends QuorumError {
  constructor(
    readonly put: Put,
    readonly committed: Committed,
    /** When the commit was sent, by `Clock.elapsedMs`. */
    readonly sentMs: number,
  ) {
    super("OutcomeUnknown", "the write has too few spare shards; the outcome is unknown");
  }

  /** Requests that the version be re-encoded in the background. A writer calls this when it gives up. */
  reencodeLater(key: ObjectPath): void {
    const { set } = this.put.staged as StagedShards;
    set.underreplicated.emit({ key, stamp: later(this.committed.stamp, this.committed.modTimeNs) });
  }
}

/**
 * Commits a new version in the set on which its data are staged, with spare shards (ADR 0057). Throws WriteConflict if
 * it is to be tried again on other drives, and Underreplicated.
 */
export async function putVersion(at: LockedKey, change: Put): Promise<Committed> {
  const { key, located, above, background } = at;
  const staged = change.staged as StagedShards;
  const { set } = staged;
  const reading = readingOf(located, set);
  if (reading?.states.includes(undefined) === true) await waitForUnread(staged, reading);
  const quorums = staged.quorums() ?? (await staged.makeRedundant());

  let isRedundant = true;
  let sentMs = 0;
  const plan: CommitPlan = {
    key,
    quorums,
    wantsAll: staged.isUpload,
    changesAt: putStaged(staged, change),
    reading,
    above: aboveTime(above, change),
    elsewhere: otherPools(located, set),
    preserveDamaged: at.preserveDamaged,
    takenByAll: staged.shards.recycle,
    giveUpOn: (positions, mayPass) => staged.exclude(mayPass ? staged.noteRefusals(positions) : positions),
    missedBy: (positions, atMs) => {
      isRedundant = isEnoughWithout(staged, quorums, positions);
      sentMs = atMs;
    },
  };

  const stamp = await commitChange(set, plan, background);
  const committed = { versionId: change.versionId, modTimeNs: change.modTimeNs ?? stamp, stamp };
  if (isRedundant) return committed;

  const layout = staged.layoutIn(key);
  staged.movedTo({ layoutOf: (part) => ({ ...layout, parts: [part] }) });
  throw new Underreplicated(change, committed, sentMs);
}

/** True if a version that these drives missed can be acknowledged, because no other coding would do better. */
function isEnoughWithout(staged: StagedShards, { quorum, fastQuorum }: Quorums, missed: readonly number[]): boolean {
  if (fastQuorum === quorum) return true;
  staged.exclude(missed);
  return staged.set.size - missed.length >= (staged.drivesWanted() ?? Number.POSITIVE_INFINITY);
}

/**
 * Waits for the drives that have missed the read, or excludes them, if the other drives are too few. A drive that did
 * not respond to the read gets no commit. If the spare shards need it, it is waited for once and the key is reread,
 * which is cheaper than more parity.
 */
async function waitForUnread(staged: StagedShards, { key, states }: KeyReading): Promise<void> {
  const { set } = staged;
  const available = staged.available();
  const unread = available.filter((position) => states[position] === undefined);
  if (available.length - unread.length >= (staged.drivesWanted() ?? set.size)) return;

  const positions = unread.filter((position) => !set.rebuilding.has(position));
  if (!staged.hasWaitedForReads && positions.length > 0) {
    staged.hasWaitedForReads = true;
    const responses = await writeToDrives(set, {
      positions,
      needed: 0,
      wanted: set.size,
      call: (drive) => drive.read(key),
    });
    if (responses.some(({ ok }) => ok)) {
      throw new WriteConflict(key, new QuorumError("WriteQuorum", "drives were slow"));
    }
  }
  staged.exclude(unread);
}

/** Commits a delete marker in `set`. Throws as `commitChange`. */
export async function putDeleteMarker(
  { key, located, above, background }: LockedKey,
  set: ErasureSet,
  marker: Marker,
): Promise<Committed> {
  const quorums = quorumsOf({ kind: "marker", available: countAvailable(set) }, set);
  const plan: CommitPlan = {
    key,
    quorums,
    changesAt: deleteMarkerChanges(marker, set.size),
    reading: readingOf(located, set),
    above: aboveTime(above, marker),
    elsewhere: otherPools(located, set),
    missedBy: requireSpareCopy(set, quorums),
  };

  const stamp = await commitChange(set, plan, background);
  return { versionId: marker.versionId, modTimeNs: marker.modTimeNs ?? stamp, stamp };
}

/**
 * Raises the lower bound of a stamp to the version's time, if the change gives one. The stamp must exceed a given time,
 * or a client's next write of the key would sort below this version.
 */
function aboveTime(above: Stamp, { modTimeNs }: Put | Marker): Stamp {
  return modTimeNs !== undefined && modTimeNs > above ? modTimeNs : above;
}

/** The time and MetaSys of a new version. One that is given its time records the stamp in MetaSys. */
function timed(
  { metaSys = new Map(), modTimeNs }: Partial<Pick<NewVersion, "metaSys" | "modTimeNs">>,
  stamp: Stamp,
): Pick<ObjectVersion, "modTime" | "metaSys"> {
  if (modTimeNs === undefined) return { modTime: stamp, metaSys };
  return { modTime: modTimeNs, metaSys: new Map(metaSys).set(WRITE_STAMP_KEY, stampEntry(stamp)) };
}

/** The `missedBy` of a version without shards, which cannot be re-encoded. Throws if it has no spare copy. */
export function requireSpareCopy(
  set: ErasureSet,
  { quorum, spareQuorum }: Quorums,
): NonNullable<CommitPlan["missedBy"]> {
  return (missed) => {
    if (spareQuorum > quorum && set.size - missed.length < spareQuorum) {
      throw new QuorumError("OutcomeUnknown", "the write has no spare copy; the outcome is unknown");
    }
  };
}

/**
 * Patches or removes the shown copy of a version. Before a removal the caller has dropped all other copies. Throws
 * QuorumError if the commit fails; see `commitChange`.
 */
export async function changeOld(
  at: LockedKey,
  change: Extract<VersionChange, { kind: "patch" | "delete-version" }>,
  isPlainRemoval: boolean,
): Promise<Committed> {
  const { key, located, above, background } = at;
  const { versionId } = change;
  const shown = located && placedEntries(located).find(({ merged }) => merged.header.hasId(versionId));
  if (shown == null) return { versionId, modTimeNs: 0n, stamp: 0n };

  const { set, reading, merged } = shown;
  const version = { versionId, modTimeNs: merged.header.modTime };
  if (change.kind === "delete-version") {
    return { ...version, stamp: await removeIn(at, shown, [versionId], isPlainRemoval) };
  }

  const changesAt = patchChanges(change, merged, reading);
  const elsewhere = otherPools(located, set);
  const plan = { key, quorums: quorumsOf({ kind: "patch" }, set), changesAt, reading, above, elsewhere };
  return { ...version, stamp: await commitChange(set, plan, background) };
}

/**
 * Patches the first of these versions, and those after it as far as the same drives hold them. Each must be shown. None
 * is skipped, because replication to plain S3 must queue them in order. Throws QuorumError if the commit fails; see
 * `commitChange`.
 */
export async function patchVersions(at: LockedKey, patches: readonly VersionPatch[]): Promise<Committed> {
  const { key, located, above, background } = at;
  const shown = new Map((located ? placedEntries(located) : []).map((one) => [one.merged.header.versionId, one]));
  const named = patches.map((patch) => ({ patch, ...present(shown.get(patch.versionId), "a version to patch") }));
  const first = present(named[0], "a patch");
  const { set, reading, merged } = first;

  const end = named.findIndex((one) => !hasSameDrives(one, first));
  const batch = end < 0 ? named : named.slice(0, end);

  const each = batch.map((one) => patchChanges(one.patch, one.merged, reading));
  const changesAt: ChangesAt = (stamp) => {
    const all = each.map((changes) => changes(stamp));
    return set.drives.map((_, i) => ({ kind: "patch-versions", patches: all.flatMap((changes) => changes[i] ?? []) }));
  };

  const elsewhere = otherPools(located, set);
  const plan = { key, quorums: quorumsOf({ kind: "patch" }, set), changesAt, reading, above, elsewhere };
  const stamp = await commitChange(set, plan, background);
  const patched = batch.map(({ patch }) => patch.versionId);
  return { versionId: merged.header.versionId, modTimeNs: merged.header.modTime, stamp, patched };
}

function hasSameDrives(one: PlacedVersion, other: PlacedVersion): boolean {
  return one.set === other.set && one.merged.copies.join() === other.merged.copies.join();
}

/** The first of `versions` that has one of these ids, and all others with such an id that the same drives hold. */
export function batchOf(versions: readonly PlacedVersion[], versionIds: readonly string[]): readonly PlacedVersion[] {
  const ids = new Set(versionIds);
  const named = versions.filter(({ merged }) => ids.has(merged.header.versionId));
  return named.filter((one) => hasSameDrives(one, named[0] as PlacedVersion));
}

/**
 * Removes the newest of these versions, and with it all others that the same drives hold. Each version must be shown,
 * and the caller has dropped all other copies. Throws QuorumError if the commit fails; see `commitChange`.
 */
export async function removeVersions(at: LockedKey, versionIds: readonly string[]): Promise<Committed> {
  const batch = batchOf(at.located === null ? [] : placedEntries(at.located), versionIds);
  const first = present(batch[0], "a version to remove");

  const removed = batch.map(({ merged }) => merged.header.versionId);
  const stamp = await removeIn(at, first, removed, false);
  return { versionId: first.merged.header.versionId, modTimeNs: first.merged.header.modTime, stamp, removed };
}

/** Commits the removal of versions in one pool. Throws QuorumError if the commit fails; see `commitChange`. */
export function removeIn(
  { key, located, above, background }: LockedKey,
  { set, reading }: PoolReading,
  versionIds: readonly string[],
  isPlainRemoval: boolean,
): Promise<Stamp> {
  const removal: Change =
    versionIds.length === 1
      ? { kind: "delete-version", versionId: versionIds[0] as string }
      : { kind: "delete-versions", versionIds };

  const plan: CommitPlan = {
    key,
    quorums: quorumsOfRemoval(set, reading),
    isPlainRemoval,
    changesAt: () => new Array<Change>(set.size).fill(removal),
    reading,
    above,
    elsewhere: otherPools(located, set),
  };
  return commitChange(set, plan, background);
}

/** The reading of the key in the pool of this set; null = nothing was read. */
export function readingOf(located: LocatedKey | null, set: ErasureSet): KeyReading | null {
  if (located === null) return null;
  for (const pool of located.pools) if (pool.set === set) return pool.reading;
  return null;
}

// ---- what each drive applies

export interface NewVersion {
  readonly versionId: string;
  readonly dataDir: string;
  readonly k: number;
  readonly m: number;
  readonly dist: readonly number[];
  readonly sizeBytes: number;
  readonly parts: readonly StoredPart[];
  readonly metaUsr: ReadonlyMap<string, string>;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
  readonly modTimeNs?: bigint | undefined;
  readonly kept?: KeptFields | undefined;
}

type ChangesAt = CommitPlan["changesAt"];

/** The change that puts `version`, by position. `dataFor`: the data of the drive; null = the drive has none. */
export function putChanges(version: NewVersion, dataFor: (position: number) => DataSource | null): ChangesAt {
  return (stamp) => {
    const template = new PutTemplate(objectVersion(version, stamp));
    return version.dist.map((shard, position) => {
      const data = dataFor(position);
      return data === null ? null : template.changeFor(shard, data);
    });
  };
}

function objectVersion(version: NewVersion, stamp: Stamp): ObjectVersion {
  const { modTime, metaSys } = timed(version, stamp);
  return {
    type: VERSION_TYPE.object,
    versionId: version.versionId,
    dataDir: version.dataDir,
    dataShards: version.k,
    parityShards: version.m,
    blockSizeBytes: BLOCK_BYTES,
    erasureIndex: 1,
    distribution: version.dist,
    partNumbers: version.parts.map((p) => p.number),
    partEtags: null,
    partSizes: version.parts.map((p) => p.sizeBytes),
    partActualSizes: version.parts.map((p) => p.actualBytes),
    partIndices: null,
    sizeBytes: version.sizeBytes,
    modTime,
    metaSys,
    metaUsr: version.metaUsr,
    ...version.kept,
  };
}

/** The change that puts staged data. */
function putStaged(staged: StagedShards, version: Put): ChangesAt {
  return putChanges(versionOfStaged(staged, version), (position) => staged.dataFor(position));
}

/** The header of the version that `putVersion` has committed at this stamp. */
export function committedHeader(change: Put, stamp: Stamp): XlHeader {
  return headerOf(objectVersion(versionOfStaged(change.staged as StagedShards, change), stamp));
}

function versionOfStaged(staged: StagedShards, version: Put): NewVersion {
  const { dataDir, parity, inline } = staged.shards;
  const { dist, parts, kept } = staged.content;
  return {
    versionId: version.versionId,
    metaUsr: version.metaUsr,
    metaSys: withInlineFlag(version.metaSys, inline !== null),
    modTimeNs: version.modTimeNs,
    dataDir,
    k: staged.k,
    m: parity,
    dist,
    sizeBytes: staged.sizeBytes,
    parts,
    kept,
  };
}

/**
 * Returns the metadata with the inline flag set or removed. Metadata that were copied from another version have that
 * version's flag.
 */
function withInlineFlag(metaSys: Put["metaSys"], isInline: boolean): Put["metaSys"] {
  if (isInline) return new Map(metaSys).set(INLINE_DATA_KEY, TRUE);
  return metaSys.has(INLINE_DATA_KEY) ? new Map([...metaSys].filter(([name]) => name !== INLINE_DATA_KEY)) : metaSys;
}

function deleteMarkerChanges(change: Marker, drives: number): ChangesAt {
  const { versionId } = change;
  return (stamp) => {
    const marker = { type: VERSION_TYPE.deleteMarker, versionId, ...timed(change, stamp) };
    const body = encodeDeleteMarker(marker);
    const put = {
      kind: "put",
      body,
      header: headerOf(marker),
      versionId,
      dataDir: "",
      data: { kind: "none" },
    } as const;

    return new Array<Change>(drives).fill(put);
  };
}
