/**
 * How a writer learns the outcome of a write that missed its fast quorum and could not simply be rolled back
 * (docs/internals/protocol.md, W5 to W7). The writer fences the drives, and each drive reports what it knows of the
 * write. If the reports prove nothing, the writer resolves the write as any resolver would, and asks again.
 *
 * A SETTLE proves that the write is committed. A rollback does not prove the opposite, because resolvers also roll back
 * the last copies of a committed write whose version has since been removed.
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

/** The outcome of a write that missed its fast quorum. An aborted write has no effect, and never will have one. */
export type WriteOutcome = "committed" | "aborted" | "unknown";

/** What one drive has responded to the fence. */
interface Witness {
  readonly position: number;
  readonly state: KeyState;
  readonly past: Past;
  /** The drive has this write in doubt. */
  readonly isHolder: boolean;
  /** The drive has promised the writer's fence, so only a later resolver can change `past`. */
  readonly isFenced: boolean;
  /** The drive has settled this write or a newer write, so nobody can change `past` while the drive remembers that. */
  readonly isFinal: boolean;
}

/** All that the writer knows of its write. */
interface Hearing {
  readonly proposal: Proposal;
  /** The responses to COMMIT, by position. */
  readonly votes: readonly CommitVote[];
  readonly witnesses: readonly Witness[];
}

/**
 * Determines the outcome of a write that missed its fast quorum. `votes` are the responses to COMMIT. If too many
 * drives fail, the result is "unknown". The caller must settle a committed write.
 */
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
 * True if the writer should precommit a write that it could also roll back. An object is better re-encoded for the
 * remaining drives. For a change without shards, a retry helps only after a conflict (ADR 0057).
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

  // Do not trust a drive that denies having had the write, if the drive may have been replaced. Race:
  // 1. Drive 1 is replaced, and a resolver counts it as a stand-in for the write (S7).
  // 2. The write is settled.
  // 3. The rebuild ends. Drive 1 now looks like any other drive, and reports "never".
  // Without this check, the writer could retry a committed write. For a patch this can happen within EVIDENCE_MS,
  // because the drive may have been replaced before the patch was sent.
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
 * True if the client's response depends on whether this very removal removed the version. Race:
 * 1. Two nodes delete the same version with If-Match, and one removal commits.
 * 2. The drives now lack the version, so a resolver settles the other removal too.
 * If one SETTLE sufficed as proof, both clients would get a success.
 */
function needsCredit(plan: CommitPlan): boolean {
  return isRemoval(plan) && plan.isPlainRemoval !== true;
}

/**
 * W5: true if a drive has settled the write. A removal that needs credit must itself have removed the version from half
 * of the drives. If another change had removed the version first, fewer copies would have been left.
 */
function isCommitted({ proposal: { plan }, votes, witnesses }: Hearing): boolean {
  return witnesses.filter(hasSettled).length >= (needsCredit(plan) ? readQuorum(votes.length) : 1);
}

// ---- failure

/**
 * W6: true if the witnesses prove that the write had neither F acceptances nor W precommits. The proof about precommits
 * must hold even without `spare` of the witnesses.
 */
function lacksQuorum({ proposal, votes }: Hearing, witnesses: readonly Witness[], spare = 0): boolean {
  const { quorum, fastQuorum } = proposal.plan.quorums;
  const against = witnesses.filter((one) => isAgainst(proposal, one)).map(({ position }) => position);
  const notFast = votes.filter((vote, i) => vote === "refused" || vote === "untouched" || against.includes(i));

  const undone = witnesses.filter(({ past }) => past === "undone");
  const notPrecommitted = against.length + undone.length + countNotPrecommitted(inDoubtOn(witnesses));

  const lacksFastQuorum = evaluateRound(votes.length, fastQuorum, 0, notFast.length) === "no-quorum";
  return lacksFastQuorum && evaluateRound(votes.length, quorum, 0, notPrecommitted - spare) === "no-quorum";
}

/**
 * True if the drive cannot have counted for the write. For a removal, the drive must also have had the version, because
 * a drive without the version counts for the removal without ever receiving it.
 */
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

/** W7: true if the write can never get a quorum, because the witnesses are final or too few holders are left. */
function isAborted(hearing: Hearing): boolean {
  // Require one more final witness than the quorum suggests. Race:
  // 1. A rebuilding drive stands in for a patch (S7), which commits.
  // 2. The drive accepts a later put, and its rebuild ends.
  // 3. The drive truthfully reports that it never had the patch.
  // Without the spare witness, the writer could retry a committed patch.
  const finals = hearing.witnesses.filter((one) => one.isFinal && staysFinal(hearing.proposal, one));
  if (lacksQuorum(hearing, finals, 1)) return true;

  const bound = hearing.witnesses.filter(isBound);
  return lacksQuorum(hearing, bound) && cannotRollForward(hearing, bound);
}

/**
 * True if the drive has lost or changed a version that the write patches or removes, and so can never accept the write.
 *
 * Do not rely on a newer stamp alone. Race:
 * 1. Two of six drives hold the write. The other four accept a new version, so their stamps are newer.
 * 2. That version is removed, and the four drives forget their stamps. They now look as before.
 * 3. A resolver rolls the write forward on those drives.
 * Without this check, a write that was reported as aborted would take effect.
 */
function staysFinal({ plan, changes, terms }: Proposal, { position, state }: Witness): boolean {
  const ids = namedIn(changes);
  const settled = versionsIn(settledOf(state));
  const held = ids.flatMap((id) => settled?.find(id) ?? []);
  if (held.some((version) => changedAt(version) > terms.stamp)) return true;

  return held.length < ids.length && isReadable(settledOf(state)) && hadVersions(plan, new Set(ids), position);
}

/** True if too few drives can still count for the write for any resolver to roll it forward. */
function cannotRollForward({ proposal, votes }: Hearing, bound: readonly Witness[]): boolean {
  const { changes } = proposal;
  const drives = votes.length;

  // A drive that has refused this fence must prove that it never had the write. Race:
  // 1. A later resolver fences the drive, and counts it for the write.
  // 2. A newer write is settled on the drive.
  // 3. The drive refuses this fence, and shows nothing in doubt.
  // Without the proof, the writer could retry a write that the resolver has committed.
  const clean = bound.filter((one) => (one.isFenced ? !one.isHolder : isAgainst(proposal, one)));
  if (clean.length === drives) return true;

  // Only a drive that keeps every named version counts against a removal. Race:
  // 1. The drive refuses this removal.
  // 2. The drive loses the version to another removal, or to the rollback of the version's put.
  // 3. A later resolver finds the version absent, and counts the drive for this removal.
  // Without this check, a removal that was reported as aborted could take effect.
  const keepsAll = ({ state }: Witness): boolean => {
    const held = new Set(versionIdsOf(settledOf(state)));
    return removedIn(changes).every((id) => held.has(id));
  };
  const sourcesMin = changes.some((change) => change?.kind === "put") ? readQuorum(drives) : holdersMin(drives);
  return drives - clean.filter(keepsAll).length < sourcesMin;
}
