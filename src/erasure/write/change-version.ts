/**
 * Commits what the layers above want to do to one version: put it, put a delete marker, patch it or remove it. It says
 * which sets take part, with which quorum, and what each drive is to apply; commit-version.ts runs the protocol. A
 * version is encoded once for all drives; only the shard's number (EcIndex) differs.
 */

import type { Change, DataSource, ObjectPath, Stamp } from "../../storage/drive/drive.ts";
import { PutTemplate } from "../../storage/drive/put-template.ts";
import { headerOf, INLINE_DATA_KEY } from "../../storage/xl-meta/xl-meta-header.ts";
import { encodeDeleteMarker, type ObjectVersion } from "../../storage/xl-meta/xl-meta-version.ts";
import type { KeyReading } from "../read/judge-key.ts";
import type { LocatedKey, PoolReading } from "../read/locate.ts";
import type { Committed, StoredPart, VersionChange } from "../read/store.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { deleteQuorum, type Merged, writeQuorum } from "../set/quorum.ts";
import { commitChange } from "./commit-version.ts";
import { otherPools } from "./other-pools.ts";
import { patchChanges } from "./patch-changes.ts";
import type { CommitPlan } from "./settle-write.ts";
import { BLOCK_BYTES, type StagedShards } from "./write-shards.ts";

const TRUE = new TextEncoder().encode("true");

/** The key that is changed. The caller holds its lock. */
export interface LockedKey {
  readonly key: ObjectPath;
  /** What was read of the key in all pools; null = nothing was. */
  readonly located: LocatedKey | null;
  /** The highest stamp that any pool has of the key. */
  readonly above: Stamp;
  readonly background: BackgroundWork;
}

/** Commits a new version in the set on which its data are staged. */
export async function putVersion(
  { key, located, above, background }: LockedKey,
  change: Extract<VersionChange, { kind: "put" }>,
): Promise<Committed> {
  const staged = change.staged as StagedShards;
  const plan: CommitPlan = {
    key,
    quorum: writeQuorum(staged.k, staged.m),
    removes: false,
    changesAt: putStaged(staged, change),
    reading: readingOf(located, staged.set),
    above,
    elsewhere: otherPools(located, staged.set),
    takenByAll: staged.recycle,
  };
  const stamp = await commitChange(staged.set, plan, background);
  return { versionId: change.versionId, modTimeNs: change.modTimeNs ?? stamp };
}

export async function putDeleteMarker(
  { key, located, above, background }: LockedKey,
  set: ErasureSet,
  versionId: string,
): Promise<Committed> {
  const plan: CommitPlan = {
    key,
    quorum: deleteQuorum(set.size),
    removes: false,
    changesAt: deleteMarkerChanges(versionId, set.size),
    reading: readingOf(located, set),
    above,
  };
  return { versionId, modTimeNs: await commitChange(set, plan, background) };
}

/** Patches or removes an existing version in the pools that hold it. */
export async function changeOld(
  { key, located, background }: LockedKey,
  change: Extract<VersionChange, { kind: "patch" | "delete-version" }>,
  isPlainRemoval: boolean,
): Promise<Committed> {
  const { versionId } = change;
  const holders = located?.versions.filter(({ merged }) => merged.header.versionId === versionId) ?? [];
  const [shown] = holders;
  const removal: Change = { kind: "delete-version", versionId };
  const targets =
    change.kind === "patch" ? holders.slice(0, 1) : poolsToClear(located?.pools ?? [], versionId, shown?.set ?? null);
  let stamp: Stamp = 0n;
  for (const { set, reading } of targets) {
    const plan: CommitPlan = {
      key,
      quorum: deleteQuorum(set.size),
      removes: change.kind === "delete-version",
      isPlainRemoval,
      changesAt:
        change.kind === "patch" && shown !== undefined
          ? patchChanges(change, shown.merged, reading)
          : () => new Array<Change>(set.size).fill(removal),
      reading,
    };
    stamp = await commitChange(set, plan, background);
  }
  return { versionId, modTimeNs: shown?.merged.header.modTime ?? stamp };
}

/** The pools from which a version must be removed: all with a copy, the one that clients see last. */
function poolsToClear(
  pools: readonly PoolReading[],
  versionId: string,
  shown: ErasureSet | null,
): readonly PoolReading[] {
  const targets: PoolReading[] = [];
  let last: PoolReading | null = null;
  for (const pool of pools) {
    if (!mayHold(pool.reading.merged, versionId)) continue;
    if (pool.set === shown) last = pool;
    else targets.push(pool);
  }
  if (last !== null) targets.push(last);
  return targets;
}

/** True if the pool holds the version, or may hold it on drives that did not answer. */
function mayHold({ versions, undecided }: Merged, versionId: string): boolean {
  return (
    versions.some(({ header }) => header.versionId === versionId) ||
    undecided.some((header) => header.versionId === versionId)
  );
}

/** The reading of the key in the pool of this set; null = nothing was read. */
function readingOf(located: LocatedKey | null, set: ErasureSet): KeyReading | null {
  if (located !== null) for (const pool of located.pools) if (pool.set === set) return pool.reading;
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
}

type ChangesAt = CommitPlan["changesAt"];

/** The change that puts `version`, by position. `dataFor`: the data of the drive; null = the drive has none. */
export function putChanges(version: NewVersion, dataFor: (position: number) => DataSource | null): ChangesAt {
  return (stamp) => {
    const template = new PutTemplate(objectVersion(version, version.modTimeNs ?? stamp));
    return version.dist.map((shard, position) => {
      const data = dataFor(position);
      return data === null ? null : template.changeFor(shard, data);
    });
  };
}

function objectVersion(version: NewVersion, modTime: bigint): ObjectVersion {
  return {
    type: 1,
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
    metaSys: version.metaSys,
    metaUsr: version.metaUsr,
  };
}

/** The change that puts a staged object of one part. */
function putStaged(
  staged: StagedShards,
  version: {
    readonly versionId: string;
    readonly metaUsr: ReadonlyMap<string, string>;
    readonly metaSys: ReadonlyMap<string, Uint8Array>;
    readonly modTimeNs?: bigint | undefined;
  },
): ChangesAt {
  const metaSys = staged.inline === null ? version.metaSys : new Map(version.metaSys).set(INLINE_DATA_KEY, TRUE);
  const object: NewVersion = {
    versionId: version.versionId,
    metaUsr: version.metaUsr,
    metaSys,
    modTimeNs: version.modTimeNs,
    dataDir: staged.dataDir,
    k: staged.k,
    m: staged.m,
    dist: staged.dist,
    sizeBytes: staged.sizeBytes,
    parts: [{ number: 1, sizeBytes: staged.sizeBytes, actualBytes: staged.clientBytes }],
  };
  return putChanges(object, (position) => {
    const { inline } = staged;
    if (inline !== null) return { kind: "inline", bytes: inline[(staged.dist[position] as number) - 1] as Uint8Array };
    return staged.holders.has(position) ? { kind: "staged", op: staged.op } : null;
  });
}

function deleteMarkerChanges(versionId: string, drives: number): ChangesAt {
  return (stamp) => {
    const marker = { type: 2 as const, versionId, modTime: stamp, metaSys: new Map<string, Uint8Array>() };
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
