/**
 * Rolls forward an operation that may have been acknowledged, so that it reaches its quorum
 * (docs/internals/protocol.md, step S5). The change is derived from a holder's state, and the target drives' shards are
 * rebuilt from the others. Only the operation's own writer still has them.
 */
import { good } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Change,
  type Drive,
  DriveError,
  type DriveOutcome,
  type FenceResponse,
  type KeyState,
  type ObjectPath,
  type PatchChange,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { readMeta } from "#store/storage/xl-meta/xl-meta.ts";
import type { XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { decodeVersion, encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { rebuildFiles, rebuildInline } from "../shards/rebuild-shards.ts";
import type { Changes } from "./commit-plan.ts";
import { changeOf } from "./doubts.ts";
import type { MergedVersion } from "./merge-versions.ts";
import { patchBetween } from "./patch-changes.ts";
import type { KeyReading } from "./reconcile-key.ts";
import { shardSources } from "./shard-sources.ts";

/** The responses of a set's drives to one fence, by position. */
export interface Fenced {
  readonly key: ObjectPath;
  readonly fence: Stamp;
  readonly responses: readonly DriveOutcome<FenceResponse>[];
  /** When the fence was sent, by `Clock.elapsedMs`. */
  readonly sentMs: number;
}

/** An operation that is being decided under a fence. */
export interface Resolving extends Fenced {
  /** The state of a drive that has the operation in doubt. */
  readonly doubt: KeyState;
  /** The resolver is the rebuild of a replaced drive, which does not end while the key is in doubt. */
  readonly isRebuild?: boolean;
  /** By position: rebuilt shards that a drive has refused, kept for the next fence. The caller unstages them. */
  readonly refused?: Map<number, { readonly op: string; readonly change: Change }>;
  /** Present if the resolver is the operation's writer. */
  readonly writer?: {
    readonly changes: Changes;
    /** The writer knows that the operation was not chosen, because it knows which offline drives never got COMMIT. */
    readonly lacksQuorum: boolean;
    /** The writer wants the operation to be committed even if it could be rolled back. */
    readonly prefersCommit: boolean;
  };
}

/**
 * Applies the operation to the drives at `positions` until `wanted` drives have accepted it, and returns how many did.
 * The operation's own writer tries all positions. The result is 0 if the operation added several versions, or if too
 * few shards can be read. Drive errors are not thrown.
 */
export async function rollForwardDrives(
  set: ErasureSet,
  resolving: Resolving,
  positions: readonly number[],
  wanted: number,
): Promise<number> {
  if (resolving.writer !== undefined) return await rollForwardOwn(set, resolving, resolving.writer.changes, positions);

  const { refused } = resolving;
  let accepted = 0;
  for (const position of positions) {
    const drive = set.drives[position];
    if (accepted === wanted || drive == null) continue;

    const kept = refused?.get(position);
    refused?.delete(position);

    const op = kept?.op ?? set.resources.rng.uuid();
    try {
      const change = kept?.change ?? (await changeFor(set, resolving, position, op));
      if (change === null) return accepted;

      const isStaged = change.kind === "put" && change.data.kind === "staged";
      const response = await applyTo(drive, resolving, change);
      if (response.ok && response.value) accepted++;
      else if (response.ok && isStaged) refused?.set(position, { op, change });
    } catch (error) {
      if (!(error instanceof QuorumError) && !(error instanceof DriveError)) throw error;
      return accepted; // the shards cannot be read now: the operation stays in doubt
    } finally {
      if (refused?.has(position) !== true) await drive.unstage(op);
    }
  }

  return accepted;
}

/** Sends ROLLFORWARD to one drive. Creates the bucket if necessary, because a new drive may not have it yet. */
async function applyTo(drive: Drive, { key, fence, doubt }: Resolving, change: Change): Promise<DriveOutcome<boolean>> {
  const response = await drive.rollForward(key, fence, doubt.stamp, change);
  if (response.ok || response.error.code !== "NotFound") return response;

  await drive.makeBucket(key.bucket);
  return await drive.rollForward(key, fence, doubt.stamp, change);
}

async function rollForwardOwn(
  set: ErasureSet,
  resolving: Resolving,
  changes: Changes,
  positions: readonly number[],
): Promise<number> {
  const responses = await callDrives(set, (drive, position) => {
    const planned = positions.includes(position) ? (changes[position] ?? null) : null;
    return planned === null ? good(false) : applyTo(drive, resolving, ownChangeFor(resolving, position, planned));
  });
  return responses.filter((response) => response.ok && response.value).length;
}

/**
 * Returns the change with which a writer rolls a drive forward.
 *
 * Derive a patch from a holder, because the planned patch fits only the state that was read. Race:
 * 1. Drive 1 misses patch A.
 * 2. The writer plans patch B without a response from drive 1.
 * 3. The writer rolls B forward on drive 1.
 * With the planned patch, drive 1 would get the newest stamp on metadata that lack A, and A could be lost.
 */
function ownChangeFor(resolving: Resolving, position: number, planned: Change): Change {
  if (planned.kind !== "patch" && planned.kind !== "patch-versions") return planned;

  return derivedPatch(resolving.doubt, metaAt(resolving, position)) ?? planned;
}

/** Returns a drive's state under the fence, or undefined if the drive did not respond. */
export function stateAt({ responses }: Fenced, position: number): KeyState | undefined {
  const response = responses[position];
  return response?.ok === true ? response.value.state : undefined;
}

function metaAt(fenced: Fenced, position: number): Uint8Array | null {
  return stateAt(fenced, position)?.meta ?? null;
}

/**
 * Builds the change that reproduces the operation on one drive, staging rebuilt shards under `op`. Returns null if no
 * such change exists. Throws QuorumError or DriveError if the shards cannot be rebuilt.
 */
async function changeFor(set: ErasureSet, resolving: Resolving, position: number, op: string): Promise<Change | null> {
  const { key, doubt, responses } = resolving;
  const { put, removed } = changeOf(doubt);
  const [version] = put;
  if (removed.length > 1) return { kind: "delete-versions", versionIds: removed };

  const targetMeta = metaAt(resolving, position);
  if (put.length > 1) return derivedPatch(doubt, targetMeta);

  if (put.length + removed.length !== 1) return null;
  if (version === undefined) return { kind: "delete-version", versionId: removed[0] as string };

  const { versionId, writeStamp } = version.header;
  const body = decodeVersion(version.body);
  const isPatch = versionIn(doubt.prev?.meta ?? null, versionId)?.header.writeStamp === writeStamp;
  if (isPatch) return derivedPatch(doubt, targetMeta);
  if (body.type !== VERSION_TYPE.object)
    return { kind: "put", body: version.body, versionId, dataDir: "", data: { kind: "none" } };

  const shard = (body.distribution[position] ?? 1) - 1;
  const { dataDir } = body;
  const own = { kind: "put", body: encodeVersion({ ...body, erasureIndex: shard + 1 }), versionId, dataDir } as const;
  if (!hasLocalData(version.header, body)) return { ...own, data: { kind: "none" } };
  if (body.sizeBytes === 0) return { ...own, data: { kind: "inline", bytes: new Uint8Array(0) } };

  const sources = shardSources(...holdersOf(set, key, responses, version));
  if (sources.inline.filter((bytes) => bytes !== undefined).length >= body.dataShards) {
    return { ...own, data: { kind: "inline", bytes: rebuildInline(set, sources)[shard] as Uint8Array } };
  }

  if (sources.layout.places.filter((place) => place !== null).length < body.dataShards) return null;
  const drive = set.drives[position];
  if (drive == null) return null;
  await rebuildFiles(set, sources, { op, dataDir, receivers: [{ drive, shard }] });
  return { ...own, data: { kind: "staged", op } };
}

/**
 * The change that gives a drive with `targetMeta` the metadata that the operation has left on its holder, including
 * earlier changes that the drive has missed. Null: the operation is no patch.
 */
function derivedPatch(doubt: KeyState, targetMeta: Uint8Array | null): Change | null {
  const { put } = changeOf(doubt);
  const [first] = put;
  if (first === undefined) return null;
  if (put.length === 1) return patchFor(doubt, targetMeta, first);

  // A heal changes several versions too, but leaves its stamp in none of them.
  const stamped = put.filter((one) => changedAt(one) === doubt.stamp);
  const patches = stamped.flatMap((one) => patchFor(doubt, targetMeta, one) ?? []);
  return patches.length === put.length ? { kind: "patch-versions", patches } : null;
}

/** The patch that gives the drive the metadata of `version`. Null: the operation did not patch it. */
function patchFor(doubt: KeyState, targetMeta: Uint8Array | null, version: XlVersion): PatchChange | null {
  const { versionId, writeStamp } = version.header;
  const before = versionIn(doubt.prev?.meta ?? null, versionId);
  if (before?.header.writeStamp !== writeStamp) return null;

  const held = versionIn(targetMeta, versionId);
  return patchBetween(held?.header.writeStamp === writeStamp ? held : before, version);
}

function versionIn(meta: Uint8Array | null, versionId: string): XlVersion | undefined {
  const found = readMeta(meta);
  return typeof found === "string" ? undefined : found.find(versionId);
}

/** The drives that have this version, in the form of a quorum read result. */
function holdersOf(
  set: ErasureSet,
  key: ObjectPath,
  responses: readonly DriveOutcome<FenceResponse>[],
  version: XlVersion,
): [KeyReading, MergedVersion] {
  const states = responses.map((response) => (response.ok ? response.value.state : undefined));
  const metas = states.map((state) => {
    const found = readMeta(state?.meta ?? null);
    return typeof found === "string" ? null : found;
  });

  const { versionId, writeStamp } = version.header;
  const holders = [...set.positions].filter((i) => metas[i]?.find(versionId)?.header.writeStamp === writeStamp);

  const merged = { versions: [], undecided: [], differing: [], hasRemnants: false };
  const reading = { key, states, metas, merged, highest: 0n, rolledBack: new Set<Stamp>(), partial: false };
  return [reading, { header: version.header, holders, copies: holders }];
}
