/**
 * Commits one change of a key on one set (docs/internals/protocol.md §3.1). It sends COMMIT to all drives and returns
 * when the fast quorum has accepted. Settling continues in the background, and a hint is recorded for each drive that
 * missed the change.
 *
 * If the quorum is not reached, the change is rolled back, or completed under a fence (write-outcome.ts). It is retried
 * only if the first attempt can never take effect. Most callers hold the key's lock to avoid conflicts, but the drives'
 * rules guarantee correctness without it.
 */
import { assert } from "../../core/assert.ts";
import { bad, good } from "../../core/fan-out.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import {
  type CommitResponse,
  type CommitTerms,
  type Drive,
  DriveError,
  type DriveErrorCode,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import { reasonsOf } from "../set/drive-reasons.ts";
import type { ErasureSet, Unsettled } from "../set/erasure-set.ts";
import { readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { basisOf } from "./basis.ts";
import { type CommitPlan, isRemoval, removedIn } from "./commit-plan.ts";
import { CommitRound, NOT_SENT } from "./commit-round.ts";
import { Contention } from "./contention.ts";
import type { MergedVersion } from "./merge-versions.ts";
import { type NextStep, nextStep } from "./next-step.ts";
import { headersIn, keepUnchanged } from "./other-pools.ts";
import { unmarkPlan } from "./pool-mark.ts";
import type { PoolReading } from "./read-version.ts";
import type { KeyReading } from "./reconcile-key.ts";
import { addHintsForMissed, settle, settleInBackground, settleWithLate } from "./settle-write.ts";
import { type CommitVote, evaluateCommit, mayHold, type RoundResponse, type RoundVerdict, voteOf } from "./tally.ts";
import { type Attempt, outcomeOf, prefersPrecommit, type WriteOutcome } from "./write-outcome.ts";

const NO_POSITIONS: ReadonlySet<number> = new Set();
const NO_STAMPS: readonly Stamp[] = [];

/**
 * An optimistic-concurrency conflict: the key changed since it was read, or was read on too few drives. The write had
 * no effect.
 */
export class Superseded extends QuorumError {
  constructor(
    readonly key: ObjectPath,
    { code, message, detail }: QuorumError,
  ) {
    super(code, message, detail);
  }
}

/** Retries without backoff after a conflict. Later retries back off. */
const SUPERSEDED_MAX = 50;

/**
 * Runs a read-modify-write of a key, retrying if another node changed the key in between. If the key `name` is
 * contended in one of `sets`, its cluster lock is taken first.
 */
export async function writeOnRead<T>(sets: readonly ErasureSet[], name: string, work: () => Promise<T>): Promise<T> {
  let lock: Disposable | null = null;
  let contention: Contention | null = null;

  try {
    for (let tries = 1; ; tries++) {
      for (const { contended } of sets) {
        if (contended?.wantsLock(name) === true) lock ??= await contended.lock(name);
      }

      try {
        return await work();
      } catch (error) {
        if (!(error instanceof Superseded)) throw error;

        // Writers to different pools invalidate each other's fences, and queue only if they request the same lock.
        if (sets.length > 1 && tries > 1) sets[0]?.contended?.note(name);
        if (tries < SUPERSEDED_MAX) continue;
        if (sets[0] === undefined) throw error;
        contention ??= new Contention(sets[0], error.key);
        if (!(await contention.mayTryAgain())) throw error;
      }
    }
  } finally {
    lock?.[Symbol.dispose]();
  }
}

/**
 * Returns the stamp of the committed change. Throws QuorumError: "OutcomeUnknown" if the change may yet become visible;
 * "WriteQuorum" or "StorageFull" if it was rolled back, as Superseded if it must be planned again.
 */
export async function commitChange(set: ErasureSet, plan: CommitPlan, background: BackgroundWork): Promise<Stamp> {
  const { key, reading } = plan;
  let floor = later(reading?.highest ?? 0n, plan.above ?? 0n);
  if (reading !== null && reading.merged.differing.length > 0) await requireLevel(set, reading, floor);

  let contention: Contention | null = null;
  try {
    for (;;) {
      const stamp = set.resources.stamps.above(floor);
      if (plan.elsewhere !== undefined) await requireUnchanged(plan.elsewhere, stamp, background);
      const failed = await attempt(set, plan, { stamp, isFirst: contention === null, background });
      if (failed === null) return stamp;

      contention ??= new Contention(set, key);
      const writeOutcome = await finishOrRollBack(set, failed, contention, background);
      if (writeOutcome === "committed") return stamp;

      const step = await afterFailure(set, failed, { writeOutcome, contention, background });
      if (step !== "retry" || !(await contention.mayTryAgain())) throw errorFor(set, step, failed, writeOutcome);

      assert(writeOutcome === "gone", "a write is sent again only if its last attempt can never take effect");
      for (const refused of refusalsIn(failed)) floor = later(floor, refused.stamp);
    }
  } finally {
    contention?.leave();
  }
}

// ---- before an attempt: the key must still be as it was read

/**
 * A removal leaves only a promise on a drive that lacks the version. Such a drive could count for the removal and then
 * for a write that depends on the version. So half of the drives must have the version and an equally high promise:
 * they have either reported that removal or will refuse it. Otherwise the drives are fenced and the key must be reread.
 */
async function requireLevel(set: ErasureSet, { key, states, merged }: KeyReading, floor: Stamp): Promise<void> {
  const fence = set.resources.stamps.above(floor);
  const half = readQuorum(set.size);
  const promises = states.map((state) => (state === undefined ? 0n : later(state.promised, state.stamp)));

  const isBalanced = ({ copies }: MergedVersion): boolean => {
    // A drive whose promise no stamp can exceed accepts no write.
    const most = promises.filter((promised, i) => !copies.includes(i) && promised < fence).reduce(later, 0n);
    return copies.filter((i) => (promises[i] as Stamp) >= most).length >= Math.min(half, copies.length);
  };
  if (merged.versions.every(isBalanced)) return;

  const fenced = await callDrives<unknown>(set, (drive, i) =>
    states[i] === undefined ? good(null) : drive.fence(key, fence),
  );
  set.trace("fence", key, fence, { found: "drives differ" });

  const failures = fenced.flatMap((response, i) => (response.ok || states[i] === undefined ? [] : [response.error]));
  const { explanation, detail } = reasonsOf(failures);
  const error = new QuorumError("WriteQuorum", `the drives differ in ${nameOf(key)}${explanation}`, detail);

  const hasPromised = (i: number): boolean => fenced[i]?.ok === true;
  const mayLevel = merged.versions.every((one) => isBalanced(one) || one.copies.filter(hasPromised).length >= half);
  throw mayLevel ? new Superseded(key, error) : error;
}

/** Fences the other pools at the stamp of the change. Throws Superseded if one of them is no longer as it was read. */
async function requireUnchanged(
  pools: readonly PoolReading[],
  stamp: Stamp,
  background: BackgroundWork,
): Promise<void> {
  for (const pool of pools) await requireUnmarked(pool, background);

  const unchanged = await Promise.all(pools.map((pool) => keepUnchanged(pool, stamp, background)));
  const changed = pools[unchanged.indexOf(false)];
  if (changed === undefined) return;
  throw new Superseded(changed.reading.key, new QuorumError("WriteQuorum", "the key was changed in another pool"));
}

/** While a pool has the key's mark, readers and writers ignore all others. Throws Superseded after removing it. */
async function requireUnmarked(pool: PoolReading, background: BackgroundWork): Promise<void> {
  const plan = unmarkPlan(pool);
  if (plan === null) return;

  try {
    await commitChange(pool.set, plan, background);
  } catch (error) {
    // The caller's own change has not been sent, so its outcome is not in doubt.
    if (!(error instanceof QuorumError) || error.code !== "OutcomeUnknown") throw error;
  }

  throw new Superseded(plan.key, new QuorumError("WriteQuorum", "the key keeps being marked in another pool"));
}

// ---- one attempt

/** A round of COMMIT that missed its fast quorum. */
interface FailedRound {
  readonly proposal: Attempt;
  readonly outcomes: readonly (RoundResponse | null)[];
  /** An abandoned drive has the vote "unknown". */
  readonly votes: readonly CommitVote[];
  readonly verdict: RoundVerdict;
  /** Positions of the drives that replaced a damaged xl.meta. */
  readonly replacedDamaged: ReadonlySet<number>;
}

/** Sends COMMIT to all drives. Null: the change has its fast quorum, and is being settled. */
async function attempt(
  set: ErasureSet,
  plan: CommitPlan,
  { stamp, isFirst, background }: { stamp: Stamp; isFirst: boolean; background: BackgroundWork },
): Promise<FailedRound | null> {
  const name = nameOf(plan.key);
  const known = set.unsettled.get(name);
  const terms = termsOf(plan, stamp, known);
  const proposal = { plan, changes: plan.changesAt(stamp), terms, sentMs: set.clock.elapsedMs() };

  const round = broadcast(set, proposal, known);
  const first = await round.over;
  const replacedDamaged = damagedNeeded(plan, first);
  const outcomes = replacedDamaged.size === 0 ? first : await sendOverDamage(set, proposal, replacedDamaged, first);

  const votes = votesOf(plan, outcomes);
  const verdict = evaluateCommit(votes, plan.quorums.fastQuorum);
  if (verdict !== "committed") {
    const finalVotes = votes.map((vote) => (vote === "late" ? "unknown" : vote));
    return { proposal, outcomes: [...outcomes], votes: finalVotes, verdict, replacedDamaged };
  }

  const isFirstTry = isFirst && replacedDamaged.size === 0;
  const done = { plan, name, stamp, votes, changes: proposal.changes, isFirstTry };
  addHintsForMissed(set, done, replacedDamaged);
  if (votes.includes("late")) settleWithLate(set, done, { round, responses: outcomes }, background);
  else settle(set, done, background);
  return null;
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
    if (state !== undefined && state.prev !== null && !reading.rolledBack.has(state.stamp)) stamps.push(state.stamp);
  }
  return stamps;
}

/** Sends COMMIT to every drive, conditional on the drive still having the state that was read. */
function broadcast(set: ErasureSet, proposal: Attempt, known: Unsettled | undefined): CommitRound {
  const { plan } = proposal;
  const round = new CommitRound(set, plan.key, {
    enough: plan.quorums.awaited,
    fewest: plan.quorums.fewest,
    removes: isRemoval(plan),
    waitsForAll: plan.wantsAll === true,
  });

  for (let i = 0; i < set.size; i++) send(round, set, proposal, i, known);
  return round;
}

function send(round: CommitRound, set: ErasureSet, proposal: Attempt, position: number, known?: Unsettled): void {
  const drive = set.drives[position] ?? null;
  const change = proposal.changes[position] ?? null;
  const terms = termsFor(set, proposal, position, known);

  if (drive === null) round.onResponded(position, bad(set.noDrive(position)));
  else if (change === null || terms === null) round.onResponded(position, NOT_SENT);
  else if (set.lateness.isFull(position)) round.onResponded(position, bad(tooLate(drive)));
  else round.send(drive, position, change, terms);
}

/**
 * The conditions under which a drive may apply the change to what was read. Null: the drive must be left out.
 * `known`: this node's last write of the key, if it is not settled everywhere.
 */
function termsFor(set: ErasureSet, { plan, terms }: Attempt, position: number, known?: Unsettled): CommitTerms | null {
  const { reading } = plan;
  if (reading === null) return terms;

  const state = reading.states[position];
  // Only this differs on a single node: nobody else has written since, so a slow drive need not miss the change and be
  // healed (ADR 0044).
  if (!set.isShared && known?.isLate(position) === true) return { ...terms, prior: known.stamp };
  if (state === undefined) return set.isShared ? null : terms;

  // An operation that can never commit is replaced together with the state before it.
  const prior = state.prev !== null && reading.rolledBack.has(state.stamp) ? state.prev.stamp : state.stamp;
  return { ...terms, prior, promised: reading.isGuess === true ? null : state.promised };
}

/** The error for a drive whose late writes have reached its memory limit. */
function tooLate({ endpoint }: Drive): DriveError {
  return new DriveError("Faulty", `${endpoint} has too large a backlog of unfinished writes`, { endpoint });
}

function votesOf(plan: CommitPlan, outcomes: readonly (RoundResponse | null)[]): readonly CommitVote[] {
  const votes: CommitVote[] = [];
  for (const outcome of outcomes) votes.push(outcome === null ? "late" : voteOf(outcome, isRemoval(plan)));
  return votes;
}

/**
 * The drives that must overwrite their xl.meta for the write to succeed. A drive that cannot read its xl.meta of the
 * key refuses a put, because the read error may be transient and the put would make the loss permanent. It is overruled
 * only if the write would otherwise fail (ADR 0018).
 */
function damagedNeeded(plan: CommitPlan, responses: readonly (RoundResponse | null)[]): ReadonlySet<number> {
  if (!responses.some(isDamaged)) return NO_POSITIONS;

  const damaged = new Set([...responses.keys()].filter((i) => isDamaged(responses[i])));
  const isNeeded = evaluateCommit(votesOf(plan, responses), plan.quorums.quorum) !== "committed";
  return isNeeded ? damaged : NO_POSITIONS;
}

/**
 * Resends COMMIT to the drives in `replacedDamaged`, now allowing them to replace an unreadable xl.meta. The others
 * keep their `first` responses. An abandoned drive may yet accept: if it counted against the write, the writer could
 * roll back and repeat what a reader has just seen on F drives.
 */
function sendOverDamage(
  set: ErasureSet,
  proposal: Attempt,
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

function hasFailedWith(code: DriveErrorCode, outcome: RoundResponse | null | undefined): boolean {
  return outcome?.ok === false && outcome.error.code === code;
}

function isDamaged(outcome: RoundResponse | null | undefined): boolean {
  return hasFailedWith("Corrupt", outcome);
}

// ---- after an attempt that missed its fast quorum

/** Decides a write that missed its fast quorum, as far as the drives allow. A committed one is being settled. */
async function finishOrRollBack(
  set: ErasureSet,
  { proposal, votes, verdict, replacedDamaged }: FailedRound,
  contention: Contention,
  background: BackgroundWork,
): Promise<WriteOutcome> {
  const { plan, changes } = proposal;
  const { key } = plan;
  const { stamp } = proposal.terms;

  const isKept = prefersPrecommit(plan, votes, set.size - missedIn(votes).length);
  if (verdict === "short" && !isKept && (await rollBack(set, key, stamp, votes))) return "gone";

  const writeOutcome = await outcomeOf(set, proposal, votes, contention);
  if (writeOutcome === "gone" || writeOutcome === "unknown") return writeOutcome;

  addHintsForMissed(set, { plan, name: nameOf(key), stamp, votes, changes, isFirstTry: false }, replacedDamaged);
  settleInBackground(set, { key, stamp, removed: removedIn(changes) }, background);
  plan.missedBy?.(missedIn(votes), writeOutcome === "committed");
  return "committed";
}

/**
 * Rolls the change back. True if no drive has it any more: each refused it, failed before changing anything, or
 * confirmed the rollback.
 */
async function rollBack(
  set: ErasureSet,
  key: ObjectPath,
  stamp: Stamp,
  votes: readonly CommitVote[],
): Promise<boolean> {
  set.trace("roll back", key, stamp);
  const gone = await callDrives(set, (drive, i) =>
    mayHold(votes[i]) ? drive.rollBack(key, stamp, stamp) : good(true),
  );
  return gone.every((outcome, i) => votes[i] === "untouched" || (outcome.ok && outcome.value));
}

interface Aftermath {
  readonly writeOutcome: "gone" | "unknown";
  readonly contention: Contention;
  readonly background: BackgroundWork;
}

/** Clears what blocked an attempt, as far as a writer can, and returns the next step. */
async function afterFailure(
  set: ErasureSet,
  failed: FailedRound,
  { writeOutcome, contention, background }: Aftermath,
): Promise<NextStep> {
  const { proposal, outcomes, votes } = failed;
  const { key, reading, quorums, giveUpOn } = proposal.plan;

  const reasons = new Set(refusalsIn(failed).map(({ reason }) => reason));
  if (reasons.has("doubt") || reasons.has("prior")) set.contended?.note(nameOf(key));
  if (writeOutcome === "gone" && reading === null) await contention.queue(); // other writes queue before rereading
  const isCleared = reasons.has("doubt") && (await contention.clear(background));

  const hasUnreadDrive = outcomes.every((outcome) => outcome?.ok === true) && hasSlowDrive(set, reading);
  const isConflict = reasons.size > 0;
  const mayGiveUp = writeOutcome === "gone" && (!isConflict || evaluateCommit(votes, quorums.quorum) === "committed");
  const hasNewPlan = mayGiveUp && giveUpOn?.(missedIn(votes), isConflict || hasUnreadDrive) === true;
  const step = nextStep({ writeOutcome, reasons, isCleared, hasUnreadDrive, hasNewPlan });

  set.trace("write refused", key, proposal.terms.stamp, {
    votes: votes.join(),
    reasons: [...reasons].join(),
    writeOutcome,
    step,
  });
  return step;
}

/** True if a drive was left out only because it responded to the read too late. */
function hasSlowDrive(set: ErasureSet, reading: KeyReading | null): boolean {
  const isSlow = (drive: Drive | null, i: number): boolean =>
    drive?.state === "ok" &&
    drive.isUnresponsive !== true &&
    !set.rebuilding.has(i) &&
    reading?.states[i] === undefined;
  return reading !== null && set.drives.some(isSlow);
}

function refusalsIn({ outcomes }: FailedRound): readonly Extract<CommitResponse, { accepted: false }>[] {
  return outcomes.flatMap((outcome) => (outcome?.ok && outcome.value?.accepted === false ? [outcome.value] : []));
}

function missedIn(votes: readonly CommitVote[]): readonly number[] {
  return [...votes.keys()].filter((position) => votes[position] !== "accepted");
}

function errorFor(set: ErasureSet, step: NextStep, failed: FailedRound, writeOutcome: WriteOutcome): QuorumError {
  const { key } = failed.proposal.plan;
  const error = failureOf(failed, writeOutcome);

  if (step === "reread") return new Superseded(key, error);
  if (step === "unknown") set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  return error;
}

function failureOf(failed: FailedRound, writeOutcome: WriteOutcome): QuorumError {
  const { proposal, outcomes, votes } = failed;
  const { plan } = proposal;
  const reasons = reasonsOf(outcomes.flatMap((outcome) => (outcome === null || outcome.ok ? [] : [outcome.error])));
  const refusals = refusalsIn(failed).map(({ reason }) => reason);

  const accepted = votes.filter((vote) => vote === "accepted").length;
  const needed = plan.quorums.fastQuorum;
  const blocked = refusals.includes("doubt") ? "; an earlier write of the key is in doubt" : "";
  const explanation = `${accepted} of ${needed} needed drives accepted the write${reasons.explanation}${blocked}`;

  const detail = {
    accepted,
    needed,
    ...reasons.detail,
    refused: votes.filter((vote) => vote === "refused").length,
    isDamaged: outcomes.some(isDamaged),
    lacksVersion: !isRemoval(plan) && refusals.includes("missing"),
    lacksBucket: outcomes.some((outcome) => hasFailedWith("NotFound", outcome)),
  };

  if (writeOutcome === "unknown") {
    return new QuorumError("OutcomeUnknown", `${explanation}; the outcome is unknown`, detail);
  }
  const isFull = outcomes.some((outcome) => hasFailedWith("NoSpace", outcome));
  return new QuorumError(isFull ? "StorageFull" : "WriteQuorum", explanation, detail);
}
