/**
 * The resolver decides operations that a crash, a lost drive or a failed write has left in doubt
 * (docs/internals/protocol.md, S1 to S7). Readers, healers and writers all use it.
 *
 * The resolver first fences every drive, and then acts on the responses:
 *
 * - If the operation has its fast quorum, or one drive has settled it, the operation is settled everywhere.
 * - If the operation has no quorum or is superseded, it is rolled back.
 * - Otherwise the operation may have been acknowledged, so it is rolled forward, precommitted and settled. If too few
 *   drives are available for that, the key waits for a drive to return.
 *
 * A failed drive causes no exception here: the result is "waiting" if the drive is needed. Callers hold the key's lock,
 * except for the functions that take `locks`, and for `resolveAll`.
 */
import { good } from "#base/core/fan-out.ts";
import type { Locks } from "#base/core/locks.ts";
import {
  type Drive,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import type { CommittedWrite } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { readQuorum, spareMajorityOf } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { checkBasis } from "./basis.ts";
import {
  canApply,
  changeOf,
  doubtCopies,
  doubtQuorum,
  type Evidence,
  evidenceOf,
  hasRival,
  isAsBefore,
  lacksAll,
  mayRollForward,
  refutesRemoval,
  removedBy,
  writeStampsBefore,
} from "./doubts.ts";
import { isOutdated } from "./evidence-age.ts";
import { type Fenced, type Resolving, rollForwardDrives, stateAt } from "./roll-forward.ts";
import { evaluateTally, type RoundVerdict, tallyOf } from "./tally.ts";

/** The result for one operation: it is committed ("settled"), undone ("rolled-back") or still in doubt ("waiting"). */
type Decision = "settled" | "rolled-back" | "waiting";
/** The result of one fence. "forwarded" means that enough drives now have the operation for a new fence to decide. */
type Progress = Decision | "forwarded";
/** The result for a key. "clear" means that nothing was in doubt. */
export type DoubtResolution = Decision | "clear";
type Decided = Omit<CommittedWrite, "key"> & { readonly kind: DoubtResolution };
/** Whether an operation can reach W drives. `targets` can be empty if the holders alone suffice. */
type ForwardPlan = { readonly kind: "possible"; readonly targets: readonly number[] } | { readonly kind: "impossible" };
type Caller = Pick<Resolving, "isRebuild">;

/** True if a drive of the set has an operation on this key in doubt. */
export async function hasWriteInDoubt(set: ErasureSet, key: ObjectPath): Promise<boolean> {
  const found = await callDrives(set, (drive) => drive.doubts(key));
  return found.some((response) => response.ok && response.value.length > 0);
}

/** Resolves every in-doubt operation on a key, newest first, and returns the last decision. */
export async function resolveDoubt(set: ErasureSet, key: ObjectPath, caller: Caller = {}): Promise<DoubtResolution> {
  let last: DoubtResolution = "clear";
  for (let round = 0; round < set.size; round++) {
    const { kind, ...decided } = await decideNewest(set, key, caller);
    if (kind === "waiting") return kind;
    if (kind === "clear") break;
    if (kind === "settled" && !(await settleEverywhere(set, { key, ...decided }))) return "waiting";
    last = kind;
  }
  return last;
}

/** Resolves the newest in-doubt operation. If it is "settled", the caller must still send SETTLE to the drives. */
export async function decideNewest(
  set: ErasureSet,
  key: ObjectPath,
  { isRebuild = false }: Caller = {},
): Promise<Decided> {
  const states = await readStates(set, key);
  const doubts = states.filter(isInDoubt).sort((a, b) => Number(b.stamp - a.stamp));
  const [newest] = doubts;
  if (newest === undefined) return { kind: "clear", stamp: 0n, removed: [] };

  // S2: puts that conflict with a removal come first, because they may depend on the version that it removes.
  const first = doubts.find((state) => hasRival(state, newest)) ?? newest;
  let decided = await decide(set, { key, doubt: first, isRebuild }, states);

  // Another in-doubt operation may occupy the drive that this one needs for its quorum.
  for (const doubt of new Map(doubts.map((state) => [state.stamp, state])).values()) {
    if (decided.kind !== "waiting") break;
    if (doubt.stamp !== first.stamp) decided = await decide(set, { key, doubt, isRebuild }, states);
  }
  return decided;
}

/** The states of the drives that respond. */
export async function readStates(set: ErasureSet, key: ObjectPath): Promise<readonly KeyState[]> {
  const seen = await callDrives(set, (drive) => drive.read(key));
  for (const [position, response] of seen.entries()) if (response.ok) set.learn(position, response.value);

  return seen.flatMap((response) => (response.ok ? [response.value] : []));
}

/** D3: fences all drives above every stamp in `states`. Each drive also reports its past with the stamp `about`. */
export async function fenceDrives(
  set: ErasureSet,
  key: ObjectPath,
  states: readonly KeyState[],
  about?: Stamp,
): Promise<Fenced> {
  const highest = states.reduce((most, { promised, stamp }) => later(most, later(promised, stamp)), about ?? 0n);
  const fence = set.resources.stamps.above(highest);

  const sentMs = set.clock.elapsedMs();
  const responses = await callDrives(set, (drive) => drive.fence(key, fence, about));
  for (const [position, response] of responses.entries()) if (response.ok) set.learn(position, response.value.state);
  return { key, fence, responses, sentMs };
}

/** Decides one operation, with at most two fences. `states` are the latest responses of all drives. */
async function decide(
  set: ErasureSet,
  task: Pick<Resolving, "key" | "doubt" | "isRebuild">,
  states: readonly KeyState[],
): Promise<Decided> {
  const { key, doubt } = task;
  if (set.unsettled.get(nameOf(key))?.stamp === doubt.stamp) return { kind: "settled", ...summaryOf(doubt) };

  const refused: Resolving["refused"] = new Map();
  const fenceAndDecide = async (seen: readonly KeyState[]): Promise<Progress> =>
    await decideFenced(set, { ...task, refused, ...(await fenceDrives(set, key, seen)) });
  const first = await fenceAndDecide(states);

  // If a drive has refused a rebuilt shard, keep the shard and fence again at once. Race:
  // 1. This resolver starts to rebuild a large shard.
  // 2. Another resolver fences the drives, and starts to rebuild the shard too.
  // 3. The drive refuses this resolver's shard, because of the newer fence.
  // If each resolver then rebuilt its shard from the start, they could overtake each other forever.
  const needsFence = first === "forwarded" || (first === "waiting" && refused.size > 0);
  const last = needsFence ? await fenceAndDecide(await readStates(set, key)) : first;

  for (const [position, { op }] of refused) await set.drives[position]?.unstage(op);
  return { kind: last === "forwarded" ? "waiting" : last, ...summaryOf(doubt) };
}

/**
 * Describes the operation for a hint.
 *
 * Name the exact writes that the operation removed, not just their ids. Race:
 * 1. Drive 1 has a leftover version, and misses a later write of the same id.
 * 2. A heal, whose stamp is later still, drops the leftover from drive 1.
 * Without `removedUpTo`, a hint with the heal's stamp would declare the later write removed too.
 */
function summaryOf(doubt: KeyState): Omit<CommittedWrite, "key"> {
  return { stamp: doubt.stamp, removed: removedBy(doubt), removedUpTo: writeStampsBefore(doubt) };
}

// ---- under the fence

/** What the responses to a fence say of one operation. The lists have the positions of drives that promised. */
interface Votes extends Readonly<Record<Evidence, readonly number[]>> {
  readonly quorum: number;
  /** The states of the drives in `taken`. */
  readonly acceptors: readonly KeyState[];
  /** The number of drives that count for the operation. */
  readonly holders: number;
  /** Every drive has promised, and its evidence counts. */
  readonly hasHeardAll: boolean;
  /** The verdict of the tally (T1). */
  readonly verdict: RoundVerdict;
}

/** Decides one operation by the responses to a fence. If it is "settled", the caller must still send SETTLE. */
export async function decideFenced(set: ErasureSet, resolving: Resolving): Promise<Progress> {
  const { key, fence, doubt } = resolving;
  const votes = votesOn(set, resolving);
  set.trace("fence", key, doubt.stamp, { fence: String(fence), holders: votes.holders, without: votes.against.length });

  const decision = await act(set, resolving, votes);
  set.trace(TRACED[decision], key, doubt.stamp);
  return decision;
}

const TRACED = {
  settled: "roll forward",
  "rolled-back": "roll back",
  waiting: "still in doubt",
  forwarded: "still in doubt",
} as const;

/**
 * Groups the drives by their evidence. Any drive can show that the operation is settled or superseded. All other
 * evidence counts only if the drive has promised this fence.
 */
function votesOn(set: ErasureSet, { responses, doubt }: Resolving): Votes {
  const by: Record<Evidence, number[]> = {
    settled: [],
    superseded: [],
    taken: [],
    absent: [],
    against: [],
    inconclusive: [],
  };
  const acceptors: KeyState[] = [];

  for (const [position, response] of responses.entries()) {
    if (!response.ok) continue;
    const { promised, state } = response.value;
    const evidence = evidenceOf(state, doubt);
    const isFinal = evidence === "settled" || evidence === "superseded";
    if (!isFinal && (!promised || hasRival(state, doubt))) continue;

    by[evidence].push(position);
    if (evidence === "taken") acceptors.push(state);
  }

  const quorum = doubtQuorum(doubt, set.size, set.dataShards);
  const tally = tallyOf({ drives: set.size, quorum, holders: acceptors, without: by.against.length });
  const verdict = by.settled.length > 0 ? "committed" : evaluateTally(tally);

  const holders = by.taken.length + by.absent.length;
  const hasHeardAll = holders + by.against.length + by.inconclusive.length === set.size;
  return { ...by, quorum, acceptors, holders, hasHeardAll, verdict };
}

/** S1: acts on the verdict. */
async function act(set: ErasureSet, resolving: Resolving, votes: Votes): Promise<Progress> {
  const { writer } = resolving;
  const { verdict, hasHeardAll } = votes;

  // Do not decide on votes older than EVIDENCE_MS. Race:
  // 1. Drive 1 votes.
  // 2. Drive 1 is replaced and rebuilt.
  // 3. The new drive gives another resolver the opposite vote.
  // 4. This resolver's last votes arrive.
  // Without this check, one resolver could commit the operation while the other rolls it back.
  if (votes.settled.length === 0 && isOutdated(set, resolving.sentMs)) return "waiting";

  if (verdict === "committed") return "settled";
  if (votes.superseded.length > 0) return await rollBack(set, resolving);

  if (verdict === "undecided" || writer?.prefersCommit === true) {
    const forward = planRollForward(set, resolving, votes);
    if (forward.kind === "possible") return await rollForward(set, resolving, votes, forward.targets);
  }
  if (verdict === "no-quorum" || writer?.lacksQuorum === true) return await rollBack(set, resolving);

  return hasHeardAll ? await decideAfterLoss(set, resolving, votes) : "waiting";
}

/**
 * S7: decides an operation that is undecided only because of rebuilding drives, whose predecessors may have completed
 * its quorum. A rebuilding drive that lacks the operation's versions "stands in": the drive counts without a change.
 *
 * Count any other rebuilding drive only after rolling it forward. Race:
 * 1. The rebuild copies the key's old state to the new drive.
 * 2. The operation is settled without that drive.
 * 3. The rebuild ends, so the drive votes again.
 * Without the roll-forward, the drive could complete a read quorum for the old state.
 */
async function decideAfterLoss(set: ErasureSet, resolving: Resolving, votes: Votes): Promise<Progress> {
  const { doubt, responses } = resolving;
  const { quorum, holders } = votes;
  const isRefuted = responses.some((one) => one.ok && refutesRemoval(one.value.state, doubt));
  const hasSources = holders >= doubtCopies(doubt, set.size, set.dataShards);
  if (isRefuted || !hasSources || !excludesRivals(set, resolving, votes)) return await rollBack(set, resolving);

  const inconclusiveWhere = (holds: (state: KeyState) => boolean): readonly number[] =>
    votes.inconclusive.filter((i) => responses[i]?.ok === true && holds(responses[i].value.state));
  const lacking = inconclusiveWhere((state) => lacksAll(state, doubt));
  const targets = inconclusiveWhere((state) => mayYetTake(set, resolving, state));

  const wanted = quorum - holders - lacking.length;
  if (wanted > targets.length) return await rollBack(set, resolving);

  const pools = await consultOtherPools(set, resolving, votes);
  if (pools !== "allowed") return pools;
  if (wanted > 0) return (await rollForwardDrives(set, resolving, targets, wanted)) < wanted ? "waiting" : "forwarded";

  // Only the rebuild itself may settle a patch with a stand-in, because the rebuild cannot end meanwhile. Race:
  // 1. A resolver counts the rebuilding drive as a stand-in, and precommits the patch.
  // 2. The rebuild ends.
  // 3. A second resolver counts the same drive against the patch.
  // Without this check, the second resolver could roll back a patch that the first resolver has committed.
  if (changeOf(doubt).put.length > 0 && resolving.isRebuild !== true) return "waiting";

  const precommitted = await precommit(set, resolving);
  if (!votes.taken.every((position) => precommitted.includes(position))) return "waiting";

  set.hints?.addHint({ key: resolving.key, ...summaryOf(doubt) }, votes.against, true);
  return "settled";
}

/**
 * True if the operation has so many holders that no rival change can have been chosen. Race:
 * 1. Two of six drives accept a removal.
 * 2. A put is chosen on the other four drives, two of which are rebuilding.
 * 3. A resolver rolls the removal forward on the rebuilding drives.
 * Without this check, the removal would delete the acknowledged put.
 *
 * Half of the drives exclude such a rival, and a chosen change still has that many holders after one loss. Rebuilding
 * holders of a removal do not count, because they may settle the removal and keep no trace of it.
 */
function excludesRivals(set: ErasureSet, resolving: Resolving, votes: Votes): boolean {
  const holders = isRemoval(resolving) ? survivorsOf(resolving, votes, votes.taken) : votes.holders;
  return holders >= spareMajorityOf(set.size) - 1;
}

/** Counts the survivors, which are drives that are not rebuilding, among `positions` and the absent drives. */
function survivorsOf(resolving: Resolving, votes: Votes, positions: readonly number[]): number {
  const states = positions.flatMap((position) => stateAt(resolving, position) ?? []);
  const survivors = states.filter(({ isRebuilding }) => isRebuilding !== true);
  return survivors.length + votes.absent.length;
}

/** S5: returns how many of the W drives that choose the operation must be survivors. */
function survivorsNeeded(set: ErasureSet, resolving: Resolving, votes: Votes): number {
  // A rebuilding drive must not be the only overlap between two quorums. Race:
  // 1. Drives 1 to 3 of five precommit put A.
  // 2. Drive 1 is replaced.
  // 3. A resolver that cannot reach drives 2 and 3 precommits put B on drives 1, 4 and 5.
  // Without half of the set as survivors, both rival puts would be chosen.
  const mayMissRival = !votes.hasHeardAll || votes.verdict !== "undecided";
  if (mayMissRival) return readQuorum(set.size);

  // A removal may rely on at most one rebuilding drive. Race:
  // 1. Several rebuilding drives complete the removal's quorum.
  // 2. Only those drives receive the SETTLE, and then forget the stamp.
  // Without W - 1 survivors, the next resolver would find too few holders, and roll the removal back (S7).
  return isRemoval(resolving) ? votes.quorum - 1 : 0;
}

function isRemoval({ doubt }: Resolving): boolean {
  return changeOf(doubt).removed.length > 0;
}

/**
 * True if a rebuilding drive can be rolled forward, at the latest once its own in-doubt operation is resolved.
 *
 * A later stamp rules that out, because the stamp comes from a heal that saw nothing in doubt. So does another
 * undecided operation without W holders, because the two operations could wait for each other forever.
 */
function mayYetTake(set: ErasureSet, resolving: Resolving, state: KeyState): boolean {
  const { doubt } = resolving;
  const settled = state.prev ?? state;
  if (settled.stamp > doubt.stamp || !(canApply(state, doubt) || canApply(settled, doubt))) return false;
  if (!isInDoubt(state)) return true;

  const other = votesOn(set, { ...resolving, doubt: state });
  return other.verdict !== "undecided" || other.superseded.length > 0 || other.holders >= other.quorum;
}

/**
 * Checks whether the other pools allow the operation to commit. If they do not, rolls the operation back or waits.
 *
 * The check is needed only if the holders are so few that a fence from another pool could have missed them all. The
 * rollback requires that all drives respond: an acknowledged operation then has so few holders only after several
 * losses.
 */
async function consultOtherPools(set: ErasureSet, resolving: Resolving, votes: Votes): Promise<Decision | "allowed"> {
  if (votes.holders + spareMajorityOf(set.size) > set.size) return "allowed";

  const basis = await checkBasis(set, resolving.key, resolving.fence, votes.acceptors);
  if (basis === "intact") return "allowed";
  return basis === "broken" && votes.hasHeardAll ? await rollBack(set, resolving) : "waiting";
}

/** Rolls the operation back. An offline or hung drive keeps the operation in doubt, for a later resolver. */
async function rollBack(set: ErasureSet, { key, fence, doubt, responses }: Resolving): Promise<Decision> {
  const back = await callDrives(set, (drive, i) => {
    const response = responses[i];
    const isMissing = response?.ok === true && response.value.state.stamp !== doubt.stamp;
    return isMissing ? good(true) : drive.rollBack(key, fence, doubt.stamp);
  });

  const isUndone = back.every((outcome, i) => (outcome.ok ? outcome.value : responses[i]?.ok !== true));
  return isUndone ? "rolled-back" : "waiting";
}

/**
 * S3, S4: finds the drives that can be rolled forward. The plan is impossible if there are too few holders to copy
 * from, too few drives for W, or too few survivors. The operation's own writer needs no shards from the holders.
 */
function planRollForward(set: ErasureSet, resolving: Resolving, votes: Votes): ForwardPlan {
  const { doubt, writer } = resolving;
  const { holders, quorum, acceptors } = votes;
  const half = readQuorum(set.size);
  const copies = doubtCopies(doubt, set.size, set.dataShards);
  if (holders < (writer === undefined ? copies : Math.min(half, copies))) return { kind: "impossible" };

  const isAble = (position: number): boolean => {
    const state = stateAt(resolving, position);
    if (state === undefined || isInDoubt(state) || writer?.changes[position] === null) return false;

    // Only acceptors are sources: drives that lack a version count for its removal even after a rollback.
    const missedNothing = holders >= half || acceptors.some((holder) => isAsBefore(state, holder));
    return canApply(state, doubt) && acceptors.some((holder) => mayRollForward(state, holder)) && missedNothing;
  };
  const targets = [...votes.against, ...votes.inconclusive].filter(isAble);
  if (holders + targets.length < quorum) return { kind: "impossible" };

  const survivors = survivorsOf(resolving, votes, [...votes.taken, ...targets]);
  if (survivors < survivorsNeeded(set, resolving, votes)) return { kind: "impossible" };
  return { kind: "possible", targets };
}

/** Brings an operation that may have been acknowledged up to W drives, and has them choose it. */
async function rollForward(
  set: ErasureSet,
  resolving: Resolving,
  votes: Votes,
  targets: readonly number[],
): Promise<Progress> {
  const { key, doubt, responses, writer } = resolving;
  const { holders, quorum } = votes;
  const pools = await consultOtherPools(set, resolving, votes);
  if (pools !== "allowed") return pools;

  const survivorsMin = survivorsNeeded(set, resolving, votes);
  const wanted = Math.max(0, quorum - holders, survivorsMin - survivorsOf(resolving, votes, votes.taken));
  if ((await rollForwardDrives(set, resolving, targets, wanted)) < wanted) return "waiting";

  // S5: fence again before counting absent drives together with drives that were just rolled forward. Race:
  // 1. Drives 1 and 2 promise this fence. Drive 1 lacks the version, so it counts for the removal.
  // 2. A heal finds equal promises, trusts the copy on drive 2, and sends that copy to drive 1.
  // 3. This resolver rolls the removal forward on drive 2.
  // 4. The heal's copy reaches drive 1.
  // Without a new fence, drive 1 would accept the copy, and the removal would be settled with fewer than W drives.
  if (wanted > 0 && votes.absent.length > 0) return "forwarded";

  const precommitted = await precommit(set, resolving);
  if (precommitted.length + votes.absent.length < quorum) return "waiting";
  if (survivorsOf(resolving, votes, precommitted) < survivorsMin) return "waiting";

  // A writer adds the spare shards itself, before it responds.
  if (writer === undefined && responses.some(({ ok }) => !ok)) set.underreplicated.emit({ key, stamp: doubt.stamp });
  return "settled";
}

/**
 * S5: precommits the operation, and returns the positions of the drives that have recorded it under this fence. Race:
 * 1. This resolver finds the operation on W drives, but on fewer than F, and commits it. A client reads the result.
 * 2. A second resolver reaches no drive that has the SETTLE, and finds that the operation missed F.
 * Without the precommit, the second resolver would roll back what the client has read.
 */
async function precommit(set: ErasureSet, { key, fence, doubt }: Resolving): Promise<readonly number[]> {
  const responses = await callDrives(set, (drive) => drive.precommit(key, fence, doubt.stamp));
  const taken = responses.flatMap((response, position) => (response.ok && response.value ? [position] : []));
  set.trace("precommit", key, doubt.stamp, { taken: taken.length });
  return taken;
}

// ---- whole keys, drives and sets

/** Settles the operation on every drive. False if a drive failed. */
async function settleEverywhere(set: ErasureSet, decided: CommittedWrite): Promise<boolean> {
  const { key, stamp } = decided;
  const done = await callDrives(set, (drive) => drive.settle(key, stamp, true));
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });

  const unresponsive = [...done.keys()].filter((i) => done[i]?.ok === false);
  // A drive that does not respond may lack the operation.
  if (unresponsive.length > 0) set.hints?.addHint(decided, unresponsive, true);
  return done.every((outcome, i) => set.drives[i] === null || outcome.ok);
}

/**
 * Resolves every operation that any drive of the set has in doubt, at startup. Returns the number of decided keys, and
 * the keys that must wait for an unresponsive drive.
 */
export async function resolveAll(
  set: ErasureSet,
): Promise<{ readonly decided: number; readonly waiting: readonly ObjectPath[] }> {
  const keys = new Map<string, ObjectPath>();
  for (const found of await set.each((drive) => drive.doubts(null))) {
    for (const key of found.ok ? found.value : []) keys.set(nameOf(key), key);
  }

  const waiting: ObjectPath[] = [];
  for (const key of keys.values()) {
    if ((await resolveDoubt(set, key)) === "waiting") waiting.push(key);
  }
  return { decided: keys.size - waiting.length, waiting };
}

/**
 * Resolves what a returning drive has in doubt; the others may have resolved it long ago. A key that must wait is
 * resolved when it is next read, written or healed.
 */
export async function resolveDoubtsOf(set: ErasureSet, drive: Pick<Drive, "doubts">, locks: Locks): Promise<void> {
  const found = await drive.doubts(null);
  for (const key of found.ok ? found.value : []) {
    using _ = await locks.acquire(nameOf(key));
    await resolveDoubt(set, key);
  }
}

/** Resolves what keeps the drives from removing a bucket, such as a delete whose writer has died before its SETTLE. */
export async function resolveDoubtsIn(set: ErasureSet, bucket: string, locks: Locks): Promise<void> {
  const found = await callDrives(set, (drive) => drive.doubts(null));
  const keys = found.flatMap((one) => (one.ok ? one.value : [])).filter((key) => key.bucket === bucket);

  for (const [name, key] of new Map(keys.map((one) => [nameOf(one), one]))) {
    using _ = await locks.acquire(name);
    await resolveDoubt(set, key);
  }
}
