/**
 * Classifies in-doubt operations (docs/internals/protocol.md, steps E1 to E4 and R1): committed, never able to commit,
 * or dependent on a drive that did not respond. Pure functions of the drives' responses.
 *
 * Stamps prove what a drive accepted, but a drive forgets those of settled operations. Its versions are then the
 * evidence.
 */
import { isInDoubt, type KeyState, type Stamp } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { isReadable, versionsIn } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import {
  holdersMin,
  majorityOf,
  readQuorum,
  spareMajorityOf,
  versionReadQuorum,
  versionWriteQuorum,
} from "../set/quorum.ts";
import { versionName } from "./merge-versions.ts";
import { evaluateTally, tallyOf } from "./tally.ts";

// ---- what an operation in doubt has changed

interface Changed {
  /** The versions that the operation added or changed. */
  readonly put: readonly XlVersion[];
  /** Those of `put` that are new. The others were patched. */
  readonly added: readonly XlHeader[];
  /** The ids of the versions that it removed, if it is a removal. */
  readonly removed: readonly string[];
}

/**
 * Derives what an in-doubt operation has changed, by comparing a holder's new xl.meta with the previous xl.meta.
 *
 * Storing only the kind of the change would not suffice, because evidence and roll-forward need the versions
 * themselves. Also, a heal makes a different change on each drive.
 */
export function changeOf(doubt: KeyState): Changed {
  const before = new Map(versionsOf(doubt.prev?.meta ?? null).map(({ header }) => [versionName(header), header]));
  const after = versionsOf(doubt.meta);

  const put = after.filter(({ header }) => before.get(versionName(header))?.signature !== header.signature);
  const added = put.map(({ header }) => header).filter((header) => !before.has(versionName(header)));
  return { put, added, removed: put.length > 0 ? [] : removedBy(doubt) };
}

/** Returns the write quorum W of an in-doubt operation, which is the W that `quorumsOf` gave to the writer. */
export function doubtQuorum(doubt: KeyState, drives: number, defaultData: number): number {
  const quorums = changeOf(doubt).added.map((header) => versionWriteQuorum(header, drives, defaultData));
  return quorums.length === 0 ? spareMajorityOf(drives) : Math.max(majorityOf(drives), ...quorums);
}

/**
 * S3: returns how many drives must hold an in-doubt operation before it can be rolled forward on other drives.
 *
 * Require half of the drives for a version without shards, although one copy has all its content (ADR 0057). Race:
 * 1. A delete marker commits, and a few drives miss the SETTLE.
 * 2. The marker is removed without those drives.
 * 3. A resolver finds the marker in doubt on those drives.
 * Without this minimum, the resolver would bring the removed marker back.
 */
export function doubtCopies(doubt: KeyState, drives: number, defaultData: number): number {
  const { put, added } = changeOf(doubt);
  const copies = put
    .filter(({ header }) => added.includes(header))
    .map((version) =>
      needsShards(version) ? versionReadQuorum(version.header, drives, defaultData) : readQuorum(drives),
    );
  return Math.max(holdersMin(drives), ...copies);
}

function needsShards(version: XlVersion): boolean {
  const body = decodedVersion(version);
  return body.type !== VERSION_TYPE.deleteMarker && body.sizeBytes > 0 && hasLocalData(version.header, body);
}

/** Returns the ids of all versions that the operation dropped, even if it is a heal that also added versions. */
export function removedBy({ meta, prev }: KeyState): readonly string[] {
  const left = new Set(versionIdsOf(meta));
  return versionIdsOf(prev?.meta ?? null).filter((versionId) => !left.has(versionId));
}

/** The write stamps of the versions that the drive had before its operation in doubt, by id. */
export function writeStampsBefore({ prev }: KeyState): ReadonlyMap<string, Stamp> {
  return new Map(versionsOf(prev?.meta ?? null).map(({ header }) => [header.versionId, header.writeStamp]));
}

/** Returns the version ids in an xl.meta. The list is empty if the file is absent or unreadable. */
export function versionIdsOf(meta: Uint8Array | null): readonly string[] {
  return versionsOf(meta).map(({ header }) => header.versionId);
}

/** The versions in an `xl.meta`; none if it is absent or cannot be read. */
function versionsOf(meta: Uint8Array | null): readonly XlVersion[] {
  return versionsIn(meta)?.versions ?? [];
}

// ---- what the state of one drive proves

/**
 * What a drive's state proves about an operation.
 *
 * - "settled": the operation is committed.
 * - "superseded": later writes have overwritten the operation, so it no longer matters whether it was committed.
 * - "taken": the drive has the operation in doubt.
 * - "absent": the operation is a removal, and the drive lacks the version. This evidence counts only under a fence.
 * - "against": the drive does not have the operation.
 * - "inconclusive": the drive is rebuilding or cannot read its xl.meta, so what the drive lacks proves nothing.
 */
export type Evidence = "settled" | "superseded" | "taken" | "absent" | "against" | "inconclusive";

/** What `state` proves about the operation that another drive, in state `doubt`, has in doubt. */
export function evidenceOf(state: KeyState, doubt: KeyState): Evidence {
  const { stamp } = doubt;
  if (state.stamp === stamp) return isInDoubt(state) ? "taken" : "settled";
  if (state.prev?.stamp === stamp) return "settled"; // a drive accepts nothing on top of an in-doubt operation

  // Another in-doubt operation may be rolled back, so its changes are no evidence for this one.
  const own = versionsOf(settledOf(state));
  const changed = changeOf(doubt);
  if (showsResult(own, changed, stamp)) return "settled";

  // E2: do not count a later write of the same version as a SETTLE. Race:
  // 1. This drive refuses write A.
  // 2. Write B puts the same version id. The drive now looks just as if A had committed before B.
  // Without this distinction, A's writer could report success for a write whose condition failed.
  const { put, removed } = changed;
  const isOutlived = (version: XlVersion): boolean => own.some((held) => isOrFollows(held, version, stamp));
  if (put.length > 0 && put.every(isOutlived)) return "superseded";

  if (state.isRebuilding === true) return "inconclusive"; // E4
  // Do not treat an unreadable xl.meta as empty. Race:
  // 1. This drive settles a put and forgets its stamp, or the drive keeps a version whose removal is in doubt.
  // 2. The drive fails to read the xl.meta.
  // Without this check, the drive would vote against a committed put, or for a removal that it never accepted.
  if (!isReadable(settledOf(state))) return "inconclusive";

  if (isAgainstRemoval(own, removed, stamp)) return "against";
  // E3: a drive without the version counts for the removal, however low its promise is. Race:
  // 1. This drive accepts a removal, which is acknowledged.
  // 2. The drive is replaced. The new drive is rebuilt without the version, and has a low promise.
  // If the low promise counted against the removal, a resolver could roll back an acknowledged removal.
  return removed.length > 0 ? "absent" : "against";
}

/** E1: true if `own` has what only the operation `stamp` can have made. */
function showsResult(own: readonly XlVersion[], { put, added }: Changed, stamp: Stamp): boolean {
  const hasCopy = ({ header }: XlVersion): boolean => own.some((held) => isSameCopy(held.header, header));
  const hasAdded = ({ header }: XlVersion): boolean =>
    added.includes(header) && own.some((held) => versionName(held.header) === versionName(header));
  if (put.length > 0 && put.every((version) => hasCopy(version) || hasAdded(version))) return true;

  // A patch can cover several versions, some of which may have been removed since. A version that still has the patch's
  // stamp proves the whole patch. A version that was changed later proves nothing, because that change may be the
  // reason why the patch was refused.
  return put.some((version) => changedAt(version) === stamp && hasCopy(version));
}

/**
 * True if the drive lacks the version that the removal `doubt` names, and has a put in doubt. That put may depend on
 * the version, so it must be resolved before the drive counts for or against the removal.
 */
export function hasRival(state: KeyState, doubt: KeyState): boolean {
  const { removed } = changeOf(doubt);
  if (!isInDoubt(state) || removed.length === 0) return false;
  if (isAgainstRemoval(versionsOf(settledOf(state)), removed, doubt.stamp)) return false;

  return changeOf(state).put.length > 0;
}

/**
 * True if `held` has a version that the removal `stamp` names.
 *
 * Ignore later writes of only some of the ids. Race:
 * 1. A removal of versions A and B is acknowledged, and stays in doubt on some drives.
 * 2. A later write puts A's id again on this drive.
 * If this drive counted against the removal, the rollback would bring B back.
 */
function isAgainstRemoval(held: readonly XlVersion[], removed: readonly string[], stamp: Stamp): boolean {
  const ids = new Set(removed);
  const named = held.map(({ header }) => header).filter(({ versionId }) => ids.has(versionId));
  if (named.length === 0) return false;

  const hasEveryId = new Set(named.map(({ versionId }) => versionId)).size === ids.size;
  return hasEveryId || named.some(({ writeStamp }) => writeStamp <= stamp);
}

/** True if the drive can read its xl.meta, and has every version that the operation patches or removes. */
export function canApply({ meta }: Pick<KeyState, "meta">, doubt: KeyState): boolean {
  const { put, added, removed } = changeOf(doubt);
  if (added.length > 0) return isReadable(meta);

  const held = versionsIn(meta);
  const hasVersion = ({ header }: XlVersion): boolean =>
    held?.find(header.versionId)?.header.writeStamp === header.writeStamp;
  return put.every(hasVersion) && removed.every((id) => held?.find(id) !== undefined);
}

/** True if the operation is a patch or a removal, and the drive has none of its versions, settled or in doubt. */
export function lacksAll(state: KeyState, doubt: KeyState): boolean {
  const { put, added, removed } = changeOf(doubt);
  const patched = new Set(put.map(({ header }) => versionName(header)));
  const hasAny = (held: readonly XlVersion[]): boolean =>
    isAgainstRemoval(held, removed, doubt.stamp) || held.some(({ header }) => patched.has(versionName(header)));

  if (added.length > 0 || !isReadable(settledOf(state))) return false;
  return !hasAny(versionsOf(state.meta)) && !hasAny(versionsOf(settledOf(state)));
}

/**
 * True if the drive has nothing newer than `holder` had before the operation that it has in doubt. A heal gives a drive
 * a newer stamp for the same versions, so equal versions suffice too, unless that stamp is above the operation's.
 */
export function mayRollForward(state: KeyState, holder: KeyState): boolean {
  if (!isInDoubt(holder) || state.stamp > holder.stamp) return false;

  const { prev } = holder;
  const own = describe(state.meta);
  const isAlike = own !== "" && own === describe(prev.meta);
  return isAlike || lastChange(state) <= lastChange(prev);
}

/** Returns a text that is equal for files with the same versions and metadata, and empty for no versions. */
function describe(meta: Uint8Array | null): string {
  return versionsOf(meta)
    .map(({ header }) => `${versionName(header)} ${header.signature}`)
    .join();
}

/**
 * S4: true if the drive has every version that the holder had before its operation, and none that was changed later.
 *
 * With fewer than half of the drives as holders, compare versions as well as stamps. Race:
 * 1. Another change commits without any of the holders.
 * 2. This drive forgets that change's stamp, or a heal gives a holder a later stamp.
 * 3. `mayRollForward` therefore finds nothing newer on this drive.
 * Without this check, the operation would be rolled forward over a committed change that its writer never saw.
 */
export function isAsBefore({ meta }: KeyState, { prev }: KeyState): boolean {
  const before = prev?.meta ?? null;
  const held = new Set(versionsOf(meta).map(({ header }) => versionName(header)));
  const hasAll = versionsOf(before).every(({ header }) => held.has(versionName(header)));
  return hasAll && lastChange({ stamp: 0n, meta }) <= lastChange({ stamp: 0n, meta: before });
}

/** Returns the stamp of the key's latest change. A version keeps the stamp of a patch that the drive has forgotten. */
export function lastChange({ stamp, meta }: Pick<KeyState, "stamp" | "meta">): Stamp {
  return versionsOf(meta).reduce((most, version) => later(most, changedAt(version)), stamp);
}

/** True if the drive has a version with one of these ids that is older than the stamp, settled or in doubt. */
export function keepsVersion(state: KeyState, versionIds: ReadonlySet<string>, stamp: Stamp): boolean {
  const held = [...versionsOf(settledOf(state)), ...versionsOf(state.meta)];
  return held.some(({ header }) => versionIds.has(header.versionId) && header.writeStamp < stamp);
}

/** True if a version that `doubt` removes was patched later. Then the removal cannot have been acknowledged. */
export function refutesRemoval(state: KeyState, doubt: KeyState): boolean {
  const ids = new Set(changeOf(doubt).removed);
  const kept = versionsOf(settledOf(state)).filter(
    ({ header }) => ids.has(header.versionId) && header.writeStamp < doubt.stamp,
  );
  return kept.some((version) => changedAt(version) > doubt.stamp);
}

/** The part of a drive's state that is not in doubt. */
export function settledOf(state: KeyState): Uint8Array | null {
  return isInDoubt(state) ? state.prev.meta : state.meta;
}

function isSameCopy(one: XlHeader, other: XlHeader): boolean {
  return one.versionId === other.versionId && one.writeStamp === other.writeStamp && one.signature === other.signature;
}

/**
 * True if `held` is the version, also with metadata that was changed later, or a version with its id that was written
 * after the operation `stamp`. A version may be given a time that is older than the one that it replaces.
 */
function isOrFollows(held: XlVersion, version: XlVersion, stamp: Stamp): boolean {
  const own = held.header;
  const sought = version.header;
  if (own.versionId !== sought.versionId) return false;
  if (own.writeStamp !== sought.writeStamp) return own.writeStamp > stamp;
  return own.signature === sought.signature || changedAt(held) > changedAt(version);
}

// ---- the reader's verdict

/** The reader's verdict: either the stamps to disregard, or the stamp of an operation that needs a resolver. */
export type DoubtVerdict =
  | { readonly kind: "clear"; readonly rollBack: ReadonlySet<Stamp> }
  | { readonly kind: "unknown"; readonly stamp: Stamp };

/**
 * R1: decides, newest first, which in-doubt operations a reader counts. `states` is by position, and is undefined for a
 * drive that did not respond. `quorumOf` returns an operation's W.
 *
 * An operation counts if it has its fast quorum, or if a drive has settled it. An operation that has no quorum or is
 * superseded is disregarded, and the previous state is evaluated next. If unresponsive drives could complete either
 * quorum, the verdict is "unknown".
 *
 * A drive that lacks a version may still accept another node's write that depends on the version. So such a drive
 * counts for a removal only under a resolver's fence, and not here.
 */
export function evaluateDoubts(
  states: readonly (KeyState | undefined)[],
  quorumOf: (state: KeyState) => number,
): DoubtVerdict {
  let known = states.filter((state) => state !== undefined);
  const doubts = new Map(known.filter(isInDoubt).map((state) => [state.stamp, state]));
  const newestFirst = [...doubts].sort(([a], [b]) => (a > b ? -1 : 1));

  const rollBack = new Set<Stamp>();
  for (const [stamp, doubt] of newestFirst) {
    const evidence = known.map((state) => evidenceOf(state, doubt));
    if (evidence.includes("settled")) continue;

    const holders = known.filter((_, i) => evidence[i] === "taken");
    const without = evidence.filter((found) => found === "against").length;
    const verdict = evaluateTally(tallyOf({ drives: states.length, quorum: quorumOf(doubt), holders, without }));
    if (verdict === "committed") continue;
    if (verdict === "undecided" && !evidence.includes("superseded")) return { kind: "unknown", stamp };

    rollBack.add(stamp);
    known = known.map((state) => rolledBack(state, stamp));
  }

  return { kind: "clear", rollBack };
}

/** The state that the drive would have after a rollback of the operation. */
function rolledBack(state: KeyState, stamp: Stamp): KeyState {
  return state.stamp === stamp && isInDoubt(state) ? { ...state, ...state.prev, prev: null } : state;
}
