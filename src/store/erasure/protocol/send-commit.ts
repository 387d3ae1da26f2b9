/** One attempt to commit a change (W1, W3): COMMIT goes to all drives, each with the condition for accepting it. */
import { bad } from "#base/core/fan-out.ts";
import {
  type CommitTerms,
  type Drive,
  DriveError,
  type DriveErrorCode,
  isInDoubt,
  nameOf,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { DriveFailure } from "../set/drive-reasons.ts";
import type { ErasureSet, Unsettled } from "../set/erasure-set.ts";
import { basisOf } from "./basis.ts";
import { type CommitPlan, isRemoval } from "./commit-plan.ts";
import { CommitRound, NOT_SENT } from "./commit-round.ts";
import { isOutdated } from "./evidence-age.ts";
import { headersIn } from "./other-pools.ts";
import type { KeyReading } from "./reconcile-key.ts";
import { addHintsForMissed, settle, settleWithLate } from "./settle-write.ts";
import { type CommitVote, evaluateCommit, type RoundResponse, type RoundVerdict, voteOf } from "./tally.ts";
import type { Proposal } from "./write-outcome.ts";

const NO_POSITIONS: ReadonlySet<number> = new Set();
const NO_STAMPS: readonly Stamp[] = [];
/** The change has its fast quorum, and is being settled. */
const COMMITTED = { kind: "committed" } as const;

/** A round of COMMIT that missed its fast quorum. */
export interface FailedRound {
  readonly kind: "failed";
  readonly proposal: Proposal;
  readonly responses: readonly (RoundResponse | null)[];
  /** An abandoned drive has the vote "unknown". */
  readonly votes: readonly CommitVote[];
  readonly verdict: RoundVerdict;
  /** Positions of the drives that replaced a damaged xl.meta. */
  readonly replacedDamaged: ReadonlySet<number>;
}

/**
 * Sends one round of COMMIT. If the fast quorum accepts, records the hints and starts to settle. Otherwise returns the
 * responses, including drive errors, and leaves the change in doubt. `isFirst` is false for a retry.
 */
export async function sendCommit(
  set: ErasureSet,
  plan: CommitPlan,
  { stamp, isFirst, background }: { stamp: Stamp; isFirst: boolean; background: BackgroundWork },
): Promise<typeof COMMITTED | FailedRound> {
  const name = nameOf(plan.key);
  const known = set.unsettled.get(name);
  const terms = termsOf(plan, stamp, known);
  const proposal = { plan, changes: plan.changesAt(stamp), terms, sentMs: set.clock.elapsedMs() };

  const round = broadcast(set, proposal, known);
  const first = await round.over;
  const damaged = damagedNeeded(plan, first);
  const mustKeepDamaged = damaged.size > 0 && (await plan.preserveDamaged?.(set, plan.key)) === false;
  const replacedDamaged = mustKeepDamaged ? NO_POSITIONS : damaged;
  const responses = replacedDamaged.size === 0 ? first : await sendOverDamage(set, proposal, replacedDamaged, first);

  const votes = votesOf(plan, responses);
  const counted = evaluateCommit(votes, plan.quorums.fastQuorum);
  // Confirm responses older than EVIDENCE_MS under a fence. Race:
  // 1. Drive 1 accepts the write, and this process stalls.
  // 2. Drive 1 is replaced and rebuilt. A resolver finds no quorum, and rolls the write back.
  // 3. The last acceptances arrive here.
  // Without this check, the writer would acknowledge a write that has been rolled back.
  const verdict = counted === "committed" && isOutdated(set, proposal.sentMs) ? "undecided" : counted;
  if (verdict !== "committed") {
    const finalVotes = votes.map((vote) => (vote === "late" ? "unknown" : vote));
    return { kind: "failed", proposal, responses: [...responses], votes: finalVotes, verdict, replacedDamaged };
  }

  const isFirstTry = isFirst && replacedDamaged.size === 0;
  const done = { plan, name, stamp, votes, changes: proposal.changes, isFirstTry };
  addHintsForMissed(set, done, replacedDamaged);
  if (votes.includes("late")) settleWithLate(set, done, { round, responses }, background);
  else settle(set, done, background);
  return COMMITTED;
}

/** The terms that all drives get. `termsFor` adds the condition of each. */
function termsOf(plan: CommitPlan, stamp: Stamp, known: Unsettled | undefined): CommitTerms {
  const { quorum, fastQuorum } = plan.quorums;
  return {
    stamp,
    prior: null,
    settles: committedStamps(plan.reading, known?.stamp),
    overDamage: false,
    fastQuorum: fastQuorum > quorum ? fastQuorum : 0,
    basis: plan.elsewhere === undefined ? (plan.basis ?? 0) : basisOf(headersIn(plan.elsewhere)),
  };
}

/**
 * Stamps that are known to be committed: `known`, and those that the read showed to be. A drive may still hold them in
 * doubt.
 */
function committedStamps(reading: KeyReading | null, known: Stamp | undefined): readonly Stamp[] {
  if (reading === null && known === undefined) return NO_STAMPS;
  const stamps = known === undefined ? [] : [known];
  if (reading === null) return stamps;

  for (const state of reading.states) {
    if (state !== undefined && isInDoubt(state) && !reading.rolledBack.has(state.stamp)) stamps.push(state.stamp);
  }
  return stamps;
}

/** Sends COMMIT to every drive, conditional on the drive still having the state that was read. */
function broadcast(set: ErasureSet, proposal: Proposal, known: Unsettled | undefined): CommitRound {
  const { plan } = proposal;
  const round = new CommitRound(set, plan.key, {
    enough: plan.quorums.fastQuorum,
    spareQuorum: plan.quorums.spareQuorum,
    removes: isRemoval(plan),
    waitsForAll: plan.wantsAll === true,
  });

  for (let i = 0; i < set.size; i++) send(round, set, proposal, i, known);
  return round;
}

function send(round: CommitRound, set: ErasureSet, proposal: Proposal, position: number, known?: Unsettled): void {
  const drive = set.drives[position] ?? null;
  const change = proposal.changes[position] ?? null;
  const terms = termsFor(set, proposal, position, known);

  if (drive === null) round.onResponded(position, bad(set.noDrive(position)));
  else if (change === null || terms === null) round.onResponded(position, NOT_SENT);
  else if (set.lateness.isFull(position)) round.onResponded(position, bad(tooLate(drive)));
  else round.send(drive, position, change, terms);
}

/**
 * Returns the terms for one drive, including its precondition, or null if the drive must be left out. `known` is this
 * node's last write of the key, if that write is not yet settled everywhere.
 */
function termsFor(set: ErasureSet, { plan, terms }: Proposal, position: number, known?: Unsettled): CommitTerms | null {
  const { reading } = plan;
  if (reading === null) return terms;

  // On a single node nobody else has written since, so a slow drive need not miss the change and be healed (ADR 0044).
  if (!set.isShared && known?.isLate(position) === true) return { ...terms, prior: known.stamp };

  // Another node may have changed a drive that was not read. On a single node none can.
  const state = reading.states[position];
  if (state === undefined) return set.isShared ? null : { ...terms, isBehind: isRemoval(plan) };

  // An operation that can never commit is replaced together with the state before it.
  const prior = isInDoubt(state) && reading.rolledBack.has(state.stamp) ? state.prev.stamp : state.stamp;
  if (reading.isGuess === true) return { ...terms, prior, promised: null, leavesNothing: true };

  // R3: if the drives differ, have them flag a removal, so that readers read twice. Race:
  // 1. Drive 1, which has missed a delete marker, responds to a reader.
  // 2. The version below the marker is overwritten without drive 2.
  // 3. The marker is removed from drive 2, which then responds.
  // Without the flag, both drives would agree on a version that was never current during the read.
  const isBehind = isRemoval(plan) && reading.merged.differing.length > 0;
  return { ...terms, prior, promised: state.promised, isBehind };
}

/** The error for a drive whose late writes have reached its memory limit. */
function tooLate({ endpoint }: Drive): DriveError {
  return new DriveError("Faulty", `${endpoint} has too large a backlog of unfinished writes`, { endpoint });
}

function votesOf(plan: CommitPlan, responses: readonly (RoundResponse | null)[]): readonly CommitVote[] {
  const votes: CommitVote[] = [];
  for (const response of responses) votes.push(response === null ? "late" : voteOf(response, isRemoval(plan)));
  return votes;
}

/**
 * The drives that must overwrite their xl.meta for the write to succeed. A drive that cannot read its xl.meta of the
 * key refuses a put, because the read error may be transient and the put would make the loss permanent. It is overruled
 * only if the write would otherwise fail (ADR 0018), because no encoding has a spare shard on the others.
 */
function damagedNeeded(plan: CommitPlan, responses: readonly (RoundResponse | null)[]): ReadonlySet<number> {
  if (!responses.some(isDamaged)) return NO_POSITIONS;

  const damaged = new Set([...responses.keys()].filter((i) => isDamaged(responses[i])));
  const isNeeded = evaluateCommit(votesOf(plan, responses), plan.quorums.spareQuorum) !== "committed";
  return isNeeded ? damaged : NO_POSITIONS;
}

/**
 * Resends COMMIT to the drives in `replacedDamaged`, now allowing them to replace an unreadable xl.meta. The other
 * drives keep their `first` responses.
 *
 * Record an abandoned drive as a timeout, so that its vote is unknown. Race:
 * 1. The first round ends without a hung drive.
 * 2. That drive accepts the write, and a reader finds the write on F drives.
 * If the drive counted against the write, the writer could roll back and repeat a write that has been read.
 */
function sendOverDamage(
  set: ErasureSet,
  proposal: Proposal,
  replacedDamaged: ReadonlySet<number>,
  first: readonly (RoundResponse | null)[],
): Promise<readonly (RoundResponse | null)[]> {
  const { plan } = proposal;
  const again = { ...proposal, terms: { ...proposal.terms, overDamage: true } };
  const round = new CommitRound(set, plan.key, { enough: set.size, removes: isRemoval(plan) });

  for (const [position, response] of first.entries()) {
    if (replacedDamaged.has(position)) send(round, set, again, position);
    else round.onResponded(position, response ?? bad(abandoned(set, position)));
  }
  return round.over;
}

function abandoned(set: ErasureSet, position: number): DriveError {
  return new DriveError("Timeout", `${set.drives[position]?.endpoint} has not responded to the commit`);
}

/** Returns why drives did not accept the change. The reasons only explain a failed write to the client and the log. */
export function failuresIn(set: ErasureSet, { proposal, responses }: FailedRound): readonly DriveFailure[] {
  const { reading } = proposal.plan;

  return responses.flatMap((response, position): readonly DriveFailure[] => {
    if (response === null) return [abandoned(set, position)];
    if (!response.ok) return [response.error];

    const drive = set.drives[position] ?? null;
    const name = drive?.endpoint ?? `drive ${position + 1}`;
    if (response.value?.accepted === false) return [{ code: "Refused", message: `${name}: ${response.value.reason}` }];
    if (response !== NOT_SENT) return [];

    if (drive === null || drive.state === "faulty") return [{ code: "Faulty", message: `${name} is offline` }];
    const isUnread = reading !== null && reading.states[position] === undefined;
    return isUnread ? [{ code: "Unread", message: `${name} has not returned the key's metadata` }] : [];
  });
}

/** True if the drive responded with this error. */
export function hasFailedWith(code: DriveErrorCode, response: RoundResponse | null | undefined): boolean {
  return response?.ok === false && response.error.code === code;
}

/** True if the drive failed because it cannot decode the key's xl.meta. */
export function isDamaged(response: RoundResponse | null | undefined): boolean {
  return hasFailedWith("Corrupt", response);
}
