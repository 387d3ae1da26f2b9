/**
 * Finds the versions on a drive that are certainly deleted, so that a heal may remove them there. That too few drives
 * hold a version is no proof: it may have survived a loss, and stays. One of three proofs is needed:
 *
 * - A hint for the drive names the version as removed by an operation that the drive missed.
 * - A majority of the set has nothing of the key since a settled operation newer than anything this drive knows of it.
 * - The drive is being rebuilt, and enough intact drives to hold a copy of every committed write do not show the
 *   version. The repaired log of such a drive may have lost the removal (`sherd drive repair`). For a drive with an
 *   intact log this proves nothing, because that drive knows everything that it accepted.
 *
 * Pure. The heal verifies under the key's lock that nothing has changed.
 */
import { isInDoubt, type Stamp } from "#store/storage/drive/drive.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { isRemoved, versionName } from "../protocol/merge-versions.ts";
import type { KeyReading } from "../protocol/reconcile-key.ts";
import { majorityOf, readQuorum } from "../set/quorum.ts";

export interface MissedRemovals {
  /** Version id -> stamp of the missed operation that removed it; null = the drive has no hint. */
  readonly removed: ReadonlyMap<string, Stamp> | null;
  /** Positions of the drives that are being rebuilt. */
  readonly rebuilding: ReadonlySet<number>;
}

type Proof = (header: XlHeader) => boolean;
const NO_PROOF: Proof = () => false;

/** Ids of the versions on the drive at `position` that are deleted for certain. */
export function goneVersions(
  reading: KeyReading,
  position: number,
  { removed, rebuilding }: MissedRemovals,
): readonly string[] {
  const { versions, undecided } = reading.merged;
  const own = reading.states[position];
  const held = reading.metas[position]?.versions ?? [];
  if (held.length === 0 || own === undefined || isInDoubt(own)) return [];

  const kept = new Set(versions.map(({ header }) => header.versionId));
  const undecidedIds = new Set(undecided.map(({ versionId }) => versionId));
  const isDeletedSince = keyIsGone(reading, position, own.stamp);
  const isAbsentFromIntactDrives = rebuilding.has(position) ? othersShowNone(reading, rebuilding) : NO_PROOF;

  return held.flatMap(({ header }) => {
    if (kept.has(header.versionId)) return [];
    // Only a hint is independent of what the offline drives hold (ADR 0050).
    if (isRemoved(header, removed)) return [header.versionId];
    if (undecidedIds.has(header.versionId)) return [];
    return isDeletedSince(header) || isAbsentFromIntactDrives(header) ? [header.versionId] : [];
  });
}

/**
 * Returns the second proof: a majority of drives have had nothing of the key since a newer operation. One of these
 * drives had whatever was acknowledged before, because any two quorums share a drive. Stamps are remembered for a
 * limited time; after that this proves nothing.
 */
function keyIsGone(reading: KeyReading, position: number, ownStamp: Stamp): Proof {
  const latest = (header: XlHeader): Stamp => (header.writeStamp > ownStamp ? header.writeStamp : ownStamp);
  return (header) => {
    const voters = reading.states.filter(
      (state, i) => i !== position && state?.meta === null && !isInDoubt(state) && state.stamp > latest(header),
    );
    return voters.length >= majorityOf(reading.states.length);
  };
}

/**
 * Returns the third proof: the intact drives do not show the version. It needs N - floor(N/2) drives with an intact
 * log, and no drive in doubt. A drive whose xl.meta cannot be read does not count.
 */
function othersShowNone({ states, metas }: KeyReading, rebuilding: ReadonlySet<number>): Proof {
  if (states.some((state) => state !== undefined && isInDoubt(state))) return NO_PROOF;

  const voters = metas.filter((meta, i) => {
    const state = states[i];
    const isReadable = state !== undefined && (state.meta === null || (meta !== null && meta !== undefined));
    return isReadable && !rebuilding.has(i);
  });
  if (voters.length < readQuorum(states.length)) return NO_PROOF;

  const shown = new Set(voters.flatMap((meta) => meta?.versions ?? []).map(({ header }) => versionName(header)));
  return (header) => !shown.has(versionName(header));
}
