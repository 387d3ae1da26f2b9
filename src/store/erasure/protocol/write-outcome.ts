/**
 * How a writer learns the outcome of a write that missed its fast quorum and could not be taken back (steps W5 to W7 of
 * docs/internals/protocol.md). It fences the drives, and each tells in its response what it knows of the write. If that
 * proves nothing, the writer resolves the write as any resolver would, and asks again.
 *
 * A SETTLE proves that the write is committed. A rollback does not prove the opposite: resolvers also roll back the
 * last copies of a committed write whose version is gone.
 */
import { type CommitTerms, isInDoubt, type KeyState, type Past } from "#store/storage/drive/drive.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { isReadable, versionsIn } from "#store/storage/xl-meta/xl-meta.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { holdersMin, majorityOf, readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { type Changes, type CommitPlan, isRemoval, namedIn, removedIn } from "./commit-plan.ts";
import type { Contention } from "./contention.ts";
import { keepsVersion, settledOf, versionIdsOf } from "./doubts.ts";
import { isOutdated } from "./evidence-age.ts";
import { decideFenced, fenceDrives, readStates } from "./resolve-doubt.ts";
import type { Fenced } from "./roll-forward.ts";
import { type CommitVote, countNotPrecommitted, evaluateRound } from "./tally.ts";

/** Rounds of fences, unless competing writers interfere. */
const ROUNDS = 5;
/** Rounds for a write that this node could complete while drives are offline. The additional rounds back off. */
const FINISHING_ROUNDS = 14;

/** The request sent to the drives in one attempt. */
export interface Proposal {
  readonly plan: CommitPlan;
  readonly changes: Changes;
  readonly terms: CommitTerms;
  /** When the attempt began, by `Clock.elapsedMs`. */
  readonly sentMs: number;
}

/** The outcome of a write that did not reach its quorum. "gone": it has no effect, and never will have one. */
export type WriteOutcome = "committed" | "aborted" | "unknown";

/** What one drive has responded to the fence. */
interface Witness {
  readonly position: number;
  readonly state: KeyState;
  readonly past: Past;
  readonly isHolder: boolean;
  /** It has promised the writer's fence, so only a later resolver can change its `past`. */
  readonly isFenced: boolean;
  /** It has settled the write or something newer, so nobody can while it remembers that. */
  readonly isFinal: boolean;
}

/** All that the writer knows of its write. */
interface Hearing {
  readonly proposal: Proposal;
  /** The responses to COMMIT, by position. */
  readonly votes: readonly CommitVote[];
  readonly witnesses: readonly Witness[];
}

/** Returns the outcome of a write that missed its quorum. `votes`: the responses to the write itself. */
export async function outcomeOf(
  set: ErasureSet,
  proposal: Proposal,
  votes: readonly CommitVote[],
  contention: Contention,
): Promise<WriteOutcome> {
  const { plan, terms } = proposal;

  for (let rounds = 1; ; rounds++) {
    if (rounds > 1 || votes.includes("refused")) await contention.pause();
    const fenced = await fenceDrives(set, plan.key, await readStates(set, plan.key), terms.stamp);
    const hearing = { proposal, votes, witnesses: witnessesOf(set, proposal, fenced) };
    const found = hearing.witnesses.map(({ past }) => past).join();
    set.trace("fence", plan.key, terms.stamp, { fence: String(fenced.fence), found });

    if (isCommitted(hearing)) return "committed";
    if (isAborted(hearing)) return "aborted";

    const isSettled = await resolveOwn(set, hearing, fenced);
    if (isSettled && !needsCredit(plan)) return "committed";
    if (isSettled) await callDrives(set, (drive) => drive.settle(plan.key, terms.stamp, true));

    if (rounds < ROUNDS) continue;
    if (!isContended(hearing, rounds) || !(await contention.mayTryAgain())) return "unknown";
  }
}

/** S6: decides the write under the writer's own fence. True if it is committed. */
async function resolveOwn(set: ErasureSet, hearing: Hearing, fenced: Fenced): Promise<boolean> {
  const { proposal, votes, witnesses } = hearing;
  const holders = inDoubtOn(witnesses);
  const [doubt] = holders;
  if (doubt === undefined) return false;

  const writer = {
    changes: proposal.changes,
    lacksQuorum: lacksQuorum(hearing, witnesses.filter(isBound)),
    prefersCommit: prefersPrecommit(proposal.plan, votes, holders.length),
  };
  return (await decideFenced(set, { ...fenced, doubt, writer })) === "settled";
}

/**
 * Whether a write on so many drives is precommitted although it could be rolled back. An object is re-encoded for the
 * remaining drives instead, but without shards another attempt would do no better (ADR 0057), except after a conflict.
 */
export function prefersPrecommit({ quorums }: CommitPlan, votes: readonly CommitVote[], holders: number): boolean {
  const hasNoShards = quorums.kind !== "object" && quorums.kind !== "patch";
  return hasNoShards && holders >= quorums.spareQuorum && !votes.includes("refused");
}

/** True if the round has failed because of other coordinators, not of the drives, so that another may succeed. */
function isContended({ proposal, votes, witnesses }: Hearing, rounds: number): boolean {
  const drives = votes.length;
  const isOvertaken = witnesses.some(({ isFenced }) => !isFenced);
  const inDoubt = inDoubtOn(witnesses).length;
  if (!isOvertaken && inDoubt === 0) return false;
  if (witnesses.length === drives) return true;

  const mayFinish = witnesses.length >= proposal.plan.quorums.quorum && inDoubt >= readQuorum(drives);
  const mayDecide = isOvertaken && witnesses.length >= majorityOf(drives);
  return (mayFinish || mayDecide) && rounds <= FINISHING_ROUNDS;
}

// ---- what the drives say

function witnessesOf(set: ErasureSet, proposal: Proposal, fenced: Fenced): Witness[] {
  const { stamp } = proposal.terms;
  const heard = fenced.responses.flatMap((response, position): Witness[] => {
    if (!response.ok) return [];
    const { promised, state, past = state.stamp === stamp ? "held" : "unknown" } = response.value;
    const isHolder = state.stamp === stamp && isInDoubt(state);
    const isFinal = (state.prev ?? state).stamp >= stamp;
    return [{ position, state, past, isHolder, isFenced: promised, isFinal }];
  });

  // A resolver counts a replaced drive for the write, even if the writer knows that it never got it. Once the drive has
  // been rebuilt, it no longer says that it was replaced. If it was replaced before a patch was sent, it can stand in
  // for that (S7), and end its rebuild a moment later.
  const maybeSettled = heard.some((one) => one.past === "unknown" || hasSettled(one));
  const mayBeRebuilt = proposal.plan.quorums.kind === "patch" || isOutdated(set, proposal.sentMs);
  const isLost = ({ state, past }: Witness): boolean =>
    past !== "held" && ((maybeSettled && mayBeRebuilt) || state.isRebuilding === true);
  return heard.map((one) => (isLost(one) ? { ...one, past: "unknown" } : one));
}

function hasSettled({ past, isHolder }: Witness): boolean {
  return past === "held" && !isHolder;
}

/** True if no call that is already on its way can make the drive's response untrue. */
function isBound({ isFenced, isFinal }: Witness): boolean {
  return isFenced || isFinal;
}

/** The states of the drives that have the write in doubt. */
function inDoubtOn(witnesses: readonly Witness[]): readonly KeyState[] {
  return witnesses.flatMap(({ isHolder, state }) => (isHolder ? [state] : []));
}

// ---- success

/**
 * Two nodes delete a version with If-Match, and only one may report success. Afterwards every drive lacks the version,
 * whoever removed it, so resolvers settle both removals.
 */
function needsCredit(plan: CommitPlan): boolean {
  return isRemoval(plan) && plan.isPlainRemoval !== true;
}

/**
 * W5: a drive has settled the write. A removal that needs credit has itself removed the version from half of the
 * drives. A change that had ended the version before it would have left it fewer.
 */
function isCommitted({ proposal: { plan }, votes, witnesses }: Hearing): boolean {
  return witnesses.filter(hasSettled).length >= (needsCredit(plan) ? readQuorum(votes.length) : 1);
}

// ---- failure

/** W6: by these witnesses, the write has had neither F drives nor W precommits. `spare`: that holds without so many. */
function lacksQuorum({ proposal, votes }: Hearing, witnesses: readonly Witness[], spare = 0): boolean {
  const { quorum, fastQuorum } = proposal.plan.quorums;
  const against = witnesses.filter((one) => isAgainst(proposal, one)).map(({ position }) => position);
  const notFast = votes.filter((vote, i) => vote === "refused" || vote === "untouched" || against.includes(i));

  const undone = witnesses.filter(({ past }) => past === "undone");
  const notPrecommitted = against.length + undone.length + countNotPrecommitted(inDoubtOn(witnesses));

  const lacksFastQuorum = evaluateRound(votes.length, fastQuorum, 0, notFast.length) === "no-quorum";
  return lacksFastQuorum && evaluateRound(votes.length, quorum, 0, notPrecommitted - spare) === "no-quorum";
}

/** A drive that has lacked the version may have been counted for its removal, although it never had the removal. */
function isAgainst(proposal: Proposal, { position, state, past }: Witness): boolean {
  const { plan, changes, terms } = proposal;
  if (past !== "never") return false;
  if (!isRemoval(plan)) return true;

  const ids = new Set(removedIn(changes));
  return hadVersions(plan, ids, position) || keepsVersion(state, ids, terms.stamp);
}

/**
 * True if the drive had all these versions when it was read. A drive that lacked one would count for the removal as
 * soon as competing writes have removed the others.
 */
function hadVersions({ reading }: CommitPlan, ids: ReadonlySet<string>, position: number): boolean {
  if (reading === null || reading.isGuess === true) return false;

  const had = reading.merged.versions.filter((one) => ids.has(one.header.versionId) && one.copies.includes(position));
  return ids.size > 0 && had.length === ids.size;
}

/** W7: the write is short for good, because its witnesses are final, or too few drives are left to roll it forward. */
function isAborted(hearing: Hearing): boolean {
  // A replaced drive stands in for a patch (S7), takes a later put, and ends its rebuild. It never had the patch.
  const finals = hearing.witnesses.filter((one) => one.isFinal && staysFinal(hearing.proposal, one));
  if (lacksQuorum(hearing, finals, 1)) return true;

  const bound = hearing.witnesses.filter(isBound);
  return lacksQuorum(hearing, bound) && cannotRollForward(hearing, bound);
}

/**
 * Four of six drives take another version, remove it, and forget their stamps. They look as before, so a resolver rolls
 * them forward from the other two. Only the loss or change of a version that the write patches or removes will last.
 */
function staysFinal({ plan, changes, terms }: Proposal, { position, state }: Witness): boolean {
  const ids = namedIn(changes);
  const settled = versionsIn(settledOf(state));
  const held = ids.flatMap((id) => settled?.find(id) ?? []);
  if (held.some((version) => changedAt(version) > terms.stamp)) return true;

  return held.length < ids.length && isReadable(settledOf(state)) && hadVersions(plan, new Set(ids), position);
}

function cannotRollForward({ proposal, votes }: Hearing, bound: readonly Witness[]): boolean {
  const { changes } = proposal;
  const drives = votes.length;

  // A later resolver fences a drive, counts it for the write, and then a newer write is settled there. The drive
  // refuses this fence and shows no doubt. So it must prove that it never had the write.
  const clean = bound.filter((one) => (one.isFenced ? !one.isHolder : isAgainst(proposal, one)));
  if (clean.length === drives) return true;

  // A drive refuses this removal, and then loses the version to another one, or to the rollback of its put. A resolver
  // that comes later counts it for this removal. So only drives that keep every version are against it.
  const keepsAll = ({ state }: Witness): boolean => {
    const held = new Set(versionIdsOf(settledOf(state)));
    return removedIn(changes).every((id) => held.has(id));
  };
  const sourcesMin = changes.some((change) => change?.kind === "put") ? readQuorum(drives) : holdersMin(drives);
  return drives - clean.filter(keepsAll).length < sourcesMin;
}
