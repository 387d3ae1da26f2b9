/**
 * Determines the outcome of a write that could not be rolled back because another node is resolving it
 * (docs/internals/protocol.md §3.6). A fence stops others from rolling the write forward onto drives that lack it. Each
 * drive then votes on whether it has the write.
 *
 * That a few drives have the write settled does not prove that it committed. Resolvers also settle a refused write when
 * a later one has replaced or removed its version, because they cannot distinguish the two cases.
 */
import { present } from "../../core/assert.ts";
import { good } from "../../core/fan-out.ts";
import type { Change, CommitTerms, Drive, FenceResponse, KeyState, Stamp } from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import { isReadable } from "../../storage/xl-meta/xl-meta.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { holdersMin, majorityOf, readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { type Changes, type CommitPlan, isRemoval, removedIn } from "./commit-plan.ts";
import type { Contention } from "./contention.ts";
import { hasVersion, keepsVersion, mayRollForward, settledOf, versionIdsOf } from "./doubts.ts";
import { precommit } from "./resolve-doubt.ts";
import { derivedPatch } from "./roll-forward.ts";
import {
  type CommitVote,
  countNotPrecommitted,
  evaluateRound,
  evaluateTally,
  mayHold,
  type RoundVerdict,
} from "./tally.ts";

/** Voting rounds, unless competing writers interfere. */
const ROUNDS = 5;
/** Voting rounds for a write that this node could complete. The additional rounds back off. */
const FINISHING_ROUNDS = 14;
/** A refusal is evidence for this many ms. After that its drive may have been replaced and rebuilt. */
const REFUSAL_MS = 10_000;

/** The request sent to the drives in one attempt. */
export interface Proposal {
  readonly plan: CommitPlan;
  readonly changes: Changes;
  readonly terms: CommitTerms;
  /** When the attempt began, by `Clock.elapsedMs`. */
  readonly sentMs: number;
}

/** The outcome of a write that did not reach its quorum. "gone": it has no effect, and never will have one. */
export type WriteOutcome = "committed" | "gone" | "unknown";

/** One drive's vote. */
interface DriveVote {
  readonly vote: CommitVote | undefined;
  /** Null: the drive did not respond to the fence. */
  readonly fenced: FenceResponse | null;
  /** Null: the drive does not know, or may still receive the write. */
  readonly has: boolean | null;
  readonly isInDoubt: boolean;
  /** The write is a removal, and the drive still has the version. */
  readonly keeps: boolean;
}

/** The drives' votes under one fence. */
interface VoteRound {
  readonly fence: Stamp;
  readonly voters: readonly DriveVote[];
}

/**
 * Returns the outcome of a write that missed its quorum. `votes`: the responses to the write itself. "below-quorum": it
 * is committed, but fewer than W drives show it. A resolver settles such a write if a replaced drive may have had it.
 */
export async function outcomeOf(
  set: ErasureSet,
  proposal: Proposal,
  votes: readonly CommitVote[],
  contention: Contention,
): Promise<WriteOutcome | "below-quorum"> {
  const { plan, changes, terms } = proposal;
  const { quorum } = plan.quorums;
  const removed = new Set(removedIn(changes));

  for (let rounds = 1; ; rounds++) {
    if (rounds > 1 || votes.includes("refused")) await contention.pause();
    const round = await collectVotes(set, proposal, votes);
    const { voters } = round;

    const found = removed.size === 0 ? evaluateWrite(proposal, voters) : evaluateRemoval(proposal, removed, voters);
    set.trace("fence", plan.key, terms.stamp, { fence: String(round.fence), found });
    if (found === "committed") return removed.size === 0 && count(voters, isHolder) < quorum ? "below-quorum" : found;

    const isKept = prefersPrecommit(plan, votes, fencedHolders(voters).length);
    if (found === "short" && !isKept && (await isGone(set, proposal, round))) return "gone";
    if ((found === "open" || isKept) && (await finish(set, proposal, round))) return "committed";

    if (rounds < ROUNDS) continue;
    if (!isContended(voters, quorum, rounds) || !(await contention.mayTryAgain())) return "unknown";
  }
}

/** True if the round has failed because of other coordinators, not of the drives, so that another may succeed. */
function isContended(voters: readonly DriveVote[], quorum: number, rounds: number): boolean {
  const isOvertaken = voters.some(({ fenced }) => fenced?.promised === false);
  if (!isOvertaken && !voters.some(({ isInDoubt }) => isInDoubt)) return false;

  const responded = count(voters, ({ fenced }) => fenced !== null);
  if (responded === voters.length) return true;

  const mayFinish = responded >= quorum && isHalf(voters, ({ isInDoubt }) => isInDoubt);
  const mayDecide = isOvertaken && responded >= majorityOf(voters.length);
  return (mayFinish || mayDecide) && rounds <= FINISHING_ROUNDS;
}

/**
 * Whether a write on so many drives is precommitted although it could be rolled back. An object is re-encoded for the
 * remaining drives instead, but another attempt at a marker would do no better (ADR 0057). After a conflict it would.
 */
export function prefersPrecommit({ quorums }: CommitPlan, votes: readonly CommitVote[], holders: number): boolean {
  return quorums.kind === "marker" && holders >= quorums.fewest && !votes.includes("refused");
}

function count(voters: readonly DriveVote[], isCounted: (voter: DriveVote, position: number) => boolean): number {
  return voters.filter(isCounted).length;
}

/** True for at least ⌈N/2⌉ drives. Every write quorum overlaps them, so a later write must resolve theirs first. */
function isHalf(voters: readonly DriveVote[], isCounted: (voter: DriveVote) => boolean): boolean {
  return count(voters, isCounted) >= readQuorum(voters.length);
}

function isHolder({ has }: DriveVote): boolean {
  return has === true;
}

function hasSettled({ has, isInDoubt }: DriveVote): boolean {
  return has === true && !isInDoubt;
}

/** The states of the drives that have the write in doubt, and have promised. */
function fencedHolders(voters: readonly DriveVote[]): readonly KeyState[] {
  return voters.flatMap(({ fenced, isInDoubt }) => (isInDoubt && fenced?.promised === true ? [fenced.state] : []));
}

function evaluateWrite({ plan }: Proposal, voters: readonly DriveVote[]): RoundVerdict {
  if (isHalf(voters, isHolder) && voters.some(hasSettled)) return "committed";

  const { quorum, fastQuorum } = plan.quorums;
  return evaluateTally({
    drives: voters.length,
    quorum,
    fastQuorum,
    // A holder may have got the write from a resolver, and then does not count towards an F above W.
    accepted: fastQuorum === quorum ? count(voters, isHolder) : 0,
    without: count(voters, ({ has }) => has === false),
    notPrecommitted: countNotPrecommitted(fencedHolders(voters)),
  });
}

/**
 * Drives that lack the version count for every removal of it, so only a quorum of its own proves that this removal
 * removed the version. For a plain removal it suffices that the version is gone.
 */
function evaluateRemoval(
  proposal: Proposal,
  versionIds: ReadonlySet<string>,
  voters: readonly DriveVote[],
): RoundVerdict {
  const { quorums, isPlainRemoval = false } = proposal.plan;
  if (isPlainRemoval && isVersionGone(quorums.quorum, versionIds, voters)) return "committed";

  const isFor = ({ has, vote }: DriveVote): boolean => has === true || vote === "missing";
  const isAgainst = ({ has, fenced }: DriveVote, position: number): boolean =>
    has === false &&
    fenced !== null &&
    (hasVersion(settledOf(fenced.state), versionIds) || hadVersion(proposal, position));
  return evaluateRound(voters.length, quorums.quorum, count(voters, isFor), count(voters, isAgainst));
}

function isVersionGone(quorum: number, versionIds: ReadonlySet<string>, voters: readonly DriveVote[]): boolean {
  const left = count(voters, ({ fenced, keeps }) => fenced !== null && !keeps);
  if (voters.some(hasSettled) && left >= quorum) return true;

  const hasRemoved = ({ has, fenced }: DriveVote): boolean => {
    if (has === true) return true;
    if (fenced?.promised !== true) return false;
    const { meta, prev, isIncomplete } = fenced.state;
    return prev === null && isIncomplete !== true && isReadable(meta) && !hasVersion(meta, versionIds);
  };
  return voters.some(isHolder) && count(voters, hasRemoved) >= quorum;
}

/**
 * True if the write is a removal, and the drive had all its versions when it was read. A drive that lacked one would
 * count for the removal as soon as competing writes have removed the others.
 */
function hadVersion({ plan: { reading }, changes }: Proposal, position: number): boolean {
  if (reading === null || reading.isGuess === true) return false;

  const ids = new Set(removedIn(changes));
  const had = reading.merged.versions.filter((one) => ids.has(one.header.versionId) && one.copies.includes(position));
  return ids.size > 0 && had.length === ids.size;
}

/** Fences the drives, and collects the votes of those that can no longer receive the write. */
async function collectVotes(set: ErasureSet, proposal: Proposal, votes: readonly CommitVote[]): Promise<VoteRound> {
  const { plan, changes, terms } = proposal;
  let highest = terms.stamp;
  for (const state of await callDrives(set, (drive) => drive.read(plan.key))) {
    if (state.ok) highest = later(highest, later(state.value.promised, state.value.stamp));
  }
  const fence = set.resources.stamps.above(highest);
  const fences = await callDrives(set, (drive) => drive.fence(plan.key, fence));

  const responses = await callDrives<boolean | null>(set, (drive, position) => {
    const fenced = fences[position];
    if (fenced?.ok !== true || !isClosedTo(fenced.value, terms.stamp)) return good(null);
    return fenced.value.state.stamp === terms.stamp ? good(true) : hasWrite(drive, position, proposal).then(good);
  });

  const removed = new Set(removedIn(changes));
  const voters = responses.map((response, i): DriveVote => {
    const fenced = fences[i]?.ok === true ? fences[i].value : null;
    const isShown = fenced?.state.stamp === terms.stamp;
    const reported = response.ok ? response.value : null;
    // A replaced drive may have had the write.
    const isLost = reported === false && fenced?.state.isIncomplete === true && mayHold(votes[i]);
    const has = isLost ? null : reported;
    const keeps = fenced !== null && !isShown && keepsVersion(fenced.state, removed, terms.stamp);
    return { vote: votes[i], fenced, has, isInDoubt: isShown && fenced.state.prev !== null, keeps };
  });

  return { fence, voters };
}

/** Null: the drive does not know. */
async function hasWrite(drive: Drive, position: number, proposal: Proposal): Promise<boolean | null> {
  const { plan, changes, terms } = proposal;
  const change = changes[position] ?? null;
  const again = change === null ? null : await drive.commit(plan.key, change, terms);
  if (again?.ok === true && again.value.accepted) return true;

  // A drive that has forgotten the write refuses it too; a rollback distinguishes the two cases. It does not use the
  // fence's stamp: if it arrived late, it would undo a roll-forward made under that fence.
  const isWithout = await drive.rollBack(plan.key, terms.stamp, terms.stamp);
  return isWithout.ok && isWithout.value ? false : null;
}

/** True if the drive can no longer receive the write: it has promised, or has settled a newer one. */
function isClosedTo({ promised, state }: FenceResponse, stamp: Stamp): boolean {
  return promised || (state.prev ?? state).stamp > stamp;
}

/**
 * Rolls back a write that too few drives have. It is gone if every drive that may have accepted it confirms that, since
 * others may count a replaced drive in its favour. Unresponsive drives may keep it if they are too few for a resolver
 * to roll it forward. It is also gone if it is in doubt nowhere, and enough drives refused it, or still have the
 * version that it removes, to prove that it never had its quorum.
 */
async function isGone(set: ErasureSet, proposal: Proposal, { fence, voters }: VoteRound): Promise<boolean> {
  const { plan, terms, sentMs } = proposal;
  const mayKeep = ({ vote, has }: DriveVote): boolean => mayHold(vote) && has !== false;
  const responses = await callDrives(set, (drive, i) =>
    mayKeep(voters[i] as DriveVote) ? drive.rollBack(plan.key, fence, terms.stamp) : good(false),
  );
  set.trace("roll back", plan.key, terms.stamp);

  const isRolledBack = (position: number): boolean => responses[position]?.ok === true && responses[position].value;
  const retainers = voters.filter((voter, i) => mayKeep(voter) && !isRolledBack(i));
  if (retainers.length === 0) return true;

  const isClean = (voter: DriveVote, i: number): boolean =>
    (voter.has === false || isRolledBack(i)) && keepsAll(voter, removedIn(proposal.changes));
  const areUnresponsive = retainers.every(({ fenced }) => fenced === null);
  if (areUnresponsive && set.size - count(voters, isClean) < copiesToFinish(set, proposal)) return true;

  if (retainers.some(({ fenced, isInDoubt }) => fenced === null || isInDoubt)) return false;
  const isRecent = set.clock.elapsedMs() - sentMs < REFUSAL_MS;
  const isRefuser = ({ vote, has, fenced }: DriveVote, position: number): boolean =>
    vote === "refused" &&
    has === false &&
    fenced?.state.isIncomplete !== true &&
    (!isRemoval(plan) || hadVersion(proposal, position));
  return count(voters, (one, i) => one.keeps || (isRecent && isRefuser(one, i))) > set.size - plan.quorums.quorum;
}

/** A drive that lacks a version counts for its removal, even if it never accepted the removal. */
function keepsAll({ fenced }: DriveVote, removed: readonly string[]): boolean {
  if (fenced === null) return removed.length === 0;
  const held = new Set([settledOf(fenced.state), fenced.state.meta].flatMap(versionIdsOf));
  return removed.every((id) => held.has(id));
}

/**
 * The fewest drives from which a resolver can roll the write forward. Every new version needs a read quorum at least.
 */
function copiesToFinish({ size }: ErasureSet, { changes }: Proposal): number {
  return changes.some((change) => change?.kind === "put") ? readQuorum(size) : holdersMin(size);
}

/**
 * Rolls forward a write that half of the drives have in doubt. A resolver may find too few shards for that, but the
 * writer has them all. True: the write is committed.
 */
async function finish(set: ErasureSet, { plan, changes, terms }: Proposal, round: VoteRound): Promise<boolean> {
  const { fence, voters } = round;
  const { key } = plan;
  const { kind, quorum, fastQuorum } = plan.quorums;
  const holders = fencedHolders(voters);
  if (holders.length < readQuorum(set.size)) return false;

  const wanted = quorum - holders.length;
  // A marker is acknowledged without another attempt, so it gets as many copies as it can.
  const needsCopies = wanted > 0 || kind === "marker";
  const isAble = ({ has, fenced }: DriveVote): boolean =>
    has === false && fenced?.promised === true && holders.some((holder) => mayRollForward(fenced.state, holder));
  const given = voters.map((voter, position) =>
    needsCopies && isAble(voter) ? changeFor(voter, changes[position] ?? null, holders) : null,
  );
  if (given.filter((change) => change !== null).length < wanted) return false;

  const responses = await callDrives(set, (drive, position) => {
    const change = given[position] ?? null;
    return change === null ? good(false) : drive.rollForward(key, fence, terms.stamp, change);
  });
  if (responses.filter((response) => response.ok && response.value).length < wanted) return false;

  if (fastQuorum > quorum && !(await precommit(set, key, { fence, stamp: terms.stamp, quorum }))) return false;
  set.trace("roll forward", key, terms.stamp);
  return true;
}

/**
 * The change that rolls a drive forward. A patch is derived from a holder, because the planned one fits only the state
 * that was read. On a drive that was not read, it would put the new stamp on metadata that lack an earlier change.
 */
function changeFor({ fenced }: DriveVote, planned: Change | null, holders: readonly KeyState[]): Change | null {
  if (planned?.kind !== "patch" && planned?.kind !== "patch-versions") return planned;

  // A legacy version has no stamp, so its metadata outrank no others.
  return derivedPatch(present(holders[0], "a holder"), fenced?.state.meta ?? null) ?? planned;
}
