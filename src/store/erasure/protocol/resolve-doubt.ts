/**
 * The resolver: decides operations that a crash, a lost drive or a failed write left in doubt (steps S1 to S7 of
 * docs/internals/protocol.md). Readers, healers and writers all use it. Every drive is fenced first. An operation that
 * has its fast quorum, or that one drive has settled, is settled on all. One that cannot have been chosen, or that has
 * been replaced, is rolled back. Any other is rolled forward and precommitted, or the key waits for a drive to return.
 * Callers hold the key's lock.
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

/** "settled": the operation is committed. "restored": it has been rolled back. "waiting": it is still in doubt. */
type Decision = "settled" | "rolled-back" | "waiting";
/** "forwarded": enough drives have the operation now, and another fence can decide it. */
type Progress = Decision | "forwarded";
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

/** Resolves every in-doubt operation on a key, newest first. */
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

/** D3: fences all drives above what `states` show. `about`: an operation whose past the drives are to tell. */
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

/** `states`: those of all drives. */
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

  // Another resolver fences while a large shard is rebuilt. If both began their shards again, neither would finish.
  const needsFence = first === "forwarded" || (first === "waiting" && refused.size > 0);
  const last = needsFence ? await fenceAndDecide(await readStates(set, key)) : first;

  for (const [position, { op }] of refused) await set.drives[position]?.unstage(op);
  return { kind: last === "forwarded" ? "waiting" : last, ...summaryOf(doubt) };
}

/**
 * The operation may be a heal that dropped a leftover. A hint with only its stamp would also condemn a later write of
 * the same id, which that drive has missed.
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
  /** T1. */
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

/** Any drive can show that the operation is settled or replaced. All other evidence holds only under the fence. */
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

/** S1: the verdict, and what follows from it. */
async function act(set: ErasureSet, resolving: Resolving, votes: Votes): Promise<Progress> {
  const { writer } = resolving;
  const { verdict, hasHeardAll } = votes;

  // A drive responds, is replaced, and its successor votes the other way. Then the last responses arrive.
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
 * S7: the operation is open only because of replaced drives, whose predecessors may have completed its quorum. Those
 * that can take it must. Otherwise a rebuild heals the key, the operation is settled without that drive, and after the
 * rebuild the drive completes a quorum for the old state. One that lacks its versions may *stand in*: it counts as is.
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

  // A patch is precommitted without the drive, the rebuild ends, and the next resolver counts the drive against it.
  if (changeOf(doubt).put.length > 0 && resolving.isRebuild !== true) return "waiting";

  const precommitted = await precommit(set, resolving);
  if (!votes.taken.every((position) => precommitted.includes(position))) return "waiting";

  set.hints?.addHint({ key: resolving.key, ...summaryOf(doubt) }, votes.against, true);
  return "settled";
}

/**
 * Two of six drives take a removal. A put is chosen on the other four, of which two are replaced ones. Rolled forward
 * there, the removal would take that put. Half of the drives exclude such a rival, and the loss of one leaves so many
 * of a chosen change. Replaced holders of a removal do not count: they may settle it, and keep no trace.
 */
function excludesRivals(set: ErasureSet, resolving: Resolving, votes: Votes): boolean {
  const holders = isRemoval(resolving) ? survivorsOf(resolving, votes, votes.taken) : votes.holders;
  return holders >= spareMajorityOf(set.size) - 1;
}

/** How many drives that were not replaced count for the operation, if those at `positions` have it. */
function survivorsOf(resolving: Resolving, votes: Votes, positions: readonly number[]): number {
  const states = positions.flatMap((position) => stateAt(resolving, position) ?? []);
  const survivors = states.filter(({ isRebuilding }) => isRebuilding !== true);
  return survivors.length + votes.absent.length;
}

/** S5: how many of the W drives that choose the operation must not be replaced ones. */
function survivorsNeeded(set: ErasureSet, resolving: Resolving, votes: Votes): number {
  // Drives 1 to 3 of five are precommitting a put. Drive 1 is replaced, and completes another with drives 4 and 5.
  const mayMissRival = !votes.hasHeardAll || votes.verdict !== "undecided";
  if (mayMissRival) return readQuorum(set.size);

  // Only replaced drives settle a removal, and they forget it. S7 must then find enough others.
  return isRemoval(resolving) ? votes.quorum - 1 : 0;
}

function isRemoval({ doubt }: Resolving): boolean {
  return changeOf(doubt).removed.length > 0;
}

/**
 * True if a replaced drive can be rolled forward, at the latest when its own doubt is resolved. A later stamp is that
 * of a heal, which has seen no doubt. Another open operation that lacks its quorum may be waiting for this one.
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
 * Null: the other pools allow the operation to be committed. A change there may have overlooked it, if a fence can miss
 * all holders. If all drives respond, so few are left of an acknowledged operation only after the loss of several.
 */
async function consultOtherPools(set: ErasureSet, resolving: Resolving, votes: Votes): Promise<Decision | "allowed"> {
  if (votes.holders + spareMajorityOf(set.size) > set.size) return "allowed";

  const basis = await checkBasis(set, resolving.key, resolving.fence, votes.acceptors);
  if (basis === "intact") return "allowed";
  return basis === "broken" && votes.hasHeardAll ? await rollBack(set, resolving) : "waiting";
}

/** An offline or hung drive keeps the operation in doubt, and a later resolver rolls it back there. */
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
 * S3, S4: the positions of the drives that can be rolled forward. Null: they and the holders are fewer than W, or too
 * few drives hold the operation. Its writer needs no shards from them.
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

  // S5. Drives 1 and 2 promise this fence, and 1 lacks the version. A heal finds their promises equal, so it trusts the
  // copy on 2 and sends it to 1. Then 2 is rolled forward, and 1 gets the copy. Only a new fence makes 1 refuse it.
  if (wanted > 0 && votes.absent.length > 0) return "forwarded";

  const precommitted = await precommit(set, resolving);
  if (precommitted.length + votes.absent.length < quorum) return "waiting";
  if (survivorsOf(resolving, votes, precommitted) < survivorsMin) return "waiting";

  // A writer adds the spare shards itself, before it responds.
  if (writer === undefined && responses.some(({ ok }) => !ok)) set.underreplicated.emit({ key, stamp: doubt.stamp });
  return "settled";
}

/**
 * S5: returns the positions of the drives that have recorded the operation under this fence. Without the record, a
 * later resolver that reaches other drives could roll back what a client has read.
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
  // A drive that does not respond may lack it.
  if (unresponsive.length > 0) set.hints?.addHint(decided, unresponsive, true);
  return done.every((outcome, i) => set.drives[i] === null || outcome.ok);
}

/**
 * Resolves every operation that any drive of the set has in doubt. Called at startup. `waiting`: keys that need an
 * unresponsive drive.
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
