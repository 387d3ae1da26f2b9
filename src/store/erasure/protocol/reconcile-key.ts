/**
 * Decides what a set holds of one key from its drives' responses (docs/internals/special-cases.md §3). Pure:
 * read-version.ts queries the drives, and queries more of them when the responses do not suffice.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { isInDoubt, type KeyState, type ObjectPath } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { fingerprint } from "#store/storage/index/index-row.ts";
import { readMeta, type XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import type { XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { isSameHeader, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { HintSink } from "../set/damage.ts";
import { copiesMin, readQuorum } from "../set/quorum.ts";
import { doubtQuorum, evaluateDoubts } from "./doubts.ts";
import { type Merged, type MergedVersion, mergeVersions, type View } from "./merge-versions.ts";

/** One drive's state for a key. */
export interface ReadState extends KeyState {
  /** The fingerprint of the xl.meta that the drive has lost, if that was requested (vanished-copies.ts). */
  readonly vanished?: string;
}

/** The result of reading one key from one set: each drive's response, and the versions that count. */
export interface KeyReading {
  readonly key: ObjectPath;
  /** By position in the set; undefined = the drive did not respond. */
  readonly states: readonly (KeyState | undefined)[];
  /**
   * The decoded xl.meta by position, in which operations in doubt that cannot be committed are rolled back. Null: the
   * drive has none that is readable. Undefined: it did not respond.
   */
  readonly metas: readonly (XlMeta | null | undefined)[];
  readonly merged: Merged;
  /** The highest stamp or promise that a drive showed. */
  readonly highest: bigint;
  /** Stamps of the operations in doubt that can never be committed. The state before them was used. */
  readonly rolledBack: ReadonlySet<bigint>;
  /** Positions of replaced drives that have nothing of the key yet. They have no state. */
  readonly replaced?: readonly number[];
  /** True if only the first few drives were queried. */
  readonly partial: boolean;
  /** True if one drive was read, and its state is assumed for all (pools/optimistic-removal.ts). */
  readonly isGuess?: boolean;
  /** When the drives were asked, by `Clock.elapsedMs`. Only a writer's reading of drives that disagree has it. */
  readonly sentMs?: number;
}

/** The parts of an ErasureSet that reconciliation needs. */
export interface SetShape {
  readonly size: number;
  readonly dataShards: number;
  /** Positions of replaced drives that are being rebuilt. What such a drive lacks proves nothing. */
  readonly rebuilding: ReadonlySet<number>;
  readonly hints?: Pick<HintSink, "hasOnlyMissed" | "removed"> | null;
}

/** An operation is in doubt, and the responding drives cannot determine whether it committed. */
export class InDoubt extends QuorumError {
  constructor(
    readonly key: ObjectPath,
    stamp: bigint,
  ) {
    const explanation = `an earlier write of ${key.bucket}/${key.path} is in doubt and too few drives responded to resolve it`;
    super("ReadQuorum", explanation, { key, stamp: stamp.toString() });
  }
}

/** A version may be committed, and only drives that did not respond could tell. */
export class UndecidedVersion extends QuorumError {
  constructor(readonly key: ObjectPath) {
    const explanation = `too few drives responded to determine the newest version of ${key.bucket}/${key.path}`;
    super("ReadQuorum", explanation, { key });
  }
}

/** The key changed during every attempt to read it. */
export class UnstableKey extends QuorumError {
  constructor(readonly key: ObjectPath) {
    super("ReadQuorum", `${key.bucket}/${key.path} changes faster than it can be read`);
  }
}

interface Reconciled {
  readonly reading: KeyReading;
  /** Some drive has an xl.meta of the key that cannot be decoded. */
  readonly isDamaged: boolean;
}

const NONE: ReadonlySet<bigint> = new Set();
const NO_HEADERS: readonly XlHeader[] = [];
const NO_POSITIONS: readonly number[] = [];

/**
 * Returns the reading if at least `quorumSize` drives have responded, all responses are equal, and nothing is in doubt
 * or restored. Otherwise returns null, and the caller needs `reconcileKey`. This is the common path of a read.
 */
export function agreeing(
  set: SetShape,
  key: ObjectPath,
  states: readonly (KeyState | undefined)[],
  quorumSize: number,
): KeyReading | null {
  const metas: (XlMeta | null | undefined)[] = new Array<XlMeta | null | undefined>(set.size).fill(undefined);
  const holders: number[] = [];
  let first: XlMeta | null | undefined;
  let highest = 0n;

  for (let i = 0; i < states.length; i++) {
    const state = states[i];
    if (state === undefined) continue;
    if (isInDoubt(state) || state.isRestored === true) return null;

    const found = readMeta(state.meta);
    if (found === "unreadable") return null;
    const meta = found === "absent" ? null : found;
    if (first === undefined) first = meta;
    else if (!sameVersions(first, meta)) return null;

    metas[i] = meta;
    holders.push(i);
    if (state.stamp > highest) highest = state.stamp;
    if (state.promised > highest) highest = state.promised;
  }

  if (holders.length < quorumSize || first === undefined) return null;
  const versions: MergedVersion[] = [];
  for (const { header } of first?.versions ?? []) {
    if (header.ecM > quorumSize) return null; // a version with more data shards needs more copies
    versions.push({ header, holders, copies: holders });
  }

  return {
    key,
    states,
    metas,
    merged: { versions, undecided: NO_HEADERS, differing: NO_POSITIONS, hasRemnants: false },
    highest,
    rolledBack: NONE,
    partial: quorumSize < set.size,
  };
}

/** True if both files have the same versions with the same metadata; null = there is no file. */
export function sameVersions(a: XlMeta | null, b: XlMeta | null): boolean {
  if (a === null || b === null) return a === b;
  if (a.versions.length !== b.versions.length) return false;
  for (let i = 0; i < a.versions.length; i++) {
    if (!isSameHeader((a.versions[i] as XlVersion).header, (b.versions[i] as XlVersion).header)) return false;
  }
  return true;
}

/**
 * Decides which versions of a key count. `states` is by position, and is undefined for a drive that did not respond.
 * `behind` has the drives that missed a write of the key, which can corroborate other drives but decide nothing alone.
 *
 * Throws InDoubt if a write needs a resolver, and a plain QuorumError ("ReadQuorum") if too few drives responded.
 */
export function reconcileKey(
  set: SetShape,
  key: ObjectPath,
  states: readonly (ReadState | undefined)[],
  behind: ReadonlySet<number> | null,
): Reconciled {
  const verdict = evaluateDoubts(states, (state) => doubtQuorum(state, set.size, set.dataShards));
  if (verdict.kind === "unknown") throw new InDoubt(key, verdict.stamp);

  const metas: (XlMeta | null | undefined)[] = [];
  const views: View[] = [];
  let highest = 0n;
  for (const [i, state] of states.entries()) {
    if (state === undefined) continue;

    const isRolledBack = isInDoubt(state) && verdict.rollBack.has(state.stamp);
    const found = readMeta(isRolledBack ? state.prev.meta : state.meta);
    const meta = typeof found === "string" ? null : found;
    metas[i] = meta;

    const isBehind = behind?.has(i) === true;
    const isIntact = isBehind && set.hints?.hasOnlyMissed(i, key) === true;
    // A drive forgets the stamp of a removal, but its promise stays above it.
    const hasLostFiles = state.vanished !== undefined || set.rebuilding.has(i);
    if (found !== "unreadable") {
      views.push({
        drive: i,
        stamp: hasLostFiles ? state.stamp : later(state.stamp, state.promised),
        isBehind,
        isIntact,
        isRebuilding: set.rebuilding.has(i),
        removed: set.hints?.removed(i, key) ?? null,
        meta,
      });
    }

    if (state.stamp > highest) highest = state.stamp;
    if (state.promised > highest) highest = state.promised;
  }

  const replaced = [...set.rebuilding].filter((position) => states[position] === undefined);
  const losses = { replaced: replaced.length, files: vanishedFiles(states, views) };
  const merged = withoutStale(set, mergeVersions(views, set.size, set.dataShards, losses), views);

  const valid = views.length;
  const corrupt = states.filter((state) => state !== undefined).length - valid;
  const offline = set.size - valid - corrupt;
  const isDamaged = corrupt > 0;

  // The key is absent only if the drives without a valid response cannot hide a committed version.
  const fewestCopies = copiesMin(set, key);
  // Nor may those drives hide a newer version. A rebuilding drive cannot rule that out, because it has lost its copy.
  const rebuilding = views.filter(({ isRebuilding }) => isRebuilding).length;
  const mayHideNewer = rebuilding > 0 && offline > replaced.length && valid - rebuilding < readQuorum(set.size);
  if (mayHideNewer || (merged.versions.length === 0 && corrupt + offline >= fewestCopies)) {
    const needed = set.size - fewestCopies + 1;
    const counts = `${valid} valid, ${corrupt} corrupt, ${offline} offline or being rebuilt`;
    const explanation = `no read quorum for ${key.bucket}/${key.path}: ${counts}; ${needed} valid are needed`;
    throw new QuorumError("ReadQuorum", explanation, { key, responses: valid, isDamaged });
  }

  const reading = { key, states, metas, merged, highest, rolledBack: verdict.rollBack, replaced, partial: false };
  return { reading, isDamaged };
}

/** For each drive that has lost its xl.meta, the copy of it that another drive still has. */
function vanishedFiles(states: readonly (ReadState | undefined)[], views: readonly View[]): readonly XlMeta[] {
  const lost = states.flatMap((state) => state?.vanished ?? []);
  if (lost.length === 0) return [];

  const files = new Map(views.flatMap(({ meta }) => (meta === null ? [] : [[fingerprint(meta), meta] as const])));
  return lost.flatMap((print) => files.get(print) ?? []);
}

/**
 * Drops versions that only drives under rebuild show, if enough other drives respond to hold a copy of every committed
 * write. Such a version has since been removed, and the drive's repaired log may have lost the removal.
 */
function withoutStale(set: SetShape, merged: Merged, views: readonly View[]): Merged {
  if (set.rebuilding.size === 0) return merged;

  const isComplete = (position: number): boolean => !set.rebuilding.has(position);
  if (views.filter(({ drive }) => isComplete(drive)).length < readQuorum(set.size)) return merged;
  return { ...merged, versions: merged.versions.filter(({ copies }) => copies.some(isComplete)) };
}
