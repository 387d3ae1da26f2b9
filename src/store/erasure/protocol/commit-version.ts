/**
 * Commits one change of a key on one set (docs/internals/protocol.md, W1 to W4). It sends COMMIT to all drives
 * (send-commit.ts) and returns when the fast quorum has accepted. Settling continues in the background, and a hint is
 * recorded for each drive that missed the change.
 *
 * If the quorum is not reached, the change is rolled back, or completed under a fence (write-outcome.ts). It is retried
 * only if the first attempt can never take effect. Most callers hold the key's lock to avoid conflicts, but the drives'
 * rules guarantee correctness without it.
 */
import { assert } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type CommitResponse,
  type Drive,
  isInDoubt,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import { reasonsOf } from "../set/drive-reasons.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { type CommitPlan, isRemoval, removedIn } from "./commit-plan.ts";
import { Contention } from "./contention.ts";
import { changeOf } from "./doubts.ts";
import { isOutdated } from "./evidence-age.ts";
import type { MergedVersion } from "./merge-versions.ts";
import { type NextStep, nextStep } from "./next-step.ts";
import { fenceOtherPool } from "./other-pools.ts";
import { unmarkPlan } from "./pool-mark.ts";
import type { PoolReading } from "./read-version.ts";
import type { KeyReading } from "./reconcile-key.ts";
import { type FailedRound, hasFailedWith, isDamaged, sendCommit } from "./send-commit.ts";
import { addHintsForMissed, settleInBackground } from "./settle-write.ts";
import { type CommitVote, evaluateCommit, mayHold } from "./tally.ts";
import { WriteConflict } from "./write-on-read.ts";
import { outcomeOf, prefersPrecommit, type WriteOutcome } from "./write-outcome.ts";

/**
 * Returns the stamp of the committed change. Throws QuorumError: "OutcomeUnknown" if the change may yet become visible;
 * "WriteQuorum" or "StorageFull" if it was rolled back, as Superseded if it must be planned again.
 */
export async function commitChange(set: ErasureSet, plan: CommitPlan, background: BackgroundWork): Promise<Stamp> {
  const { key, reading } = plan;
  let floor = later(reading?.highest ?? 0n, plan.above ?? 0n);
  if (reading !== null && reading.merged.differing.length > 0) await requirePromisesCover(set, reading, floor);

  let contention: Contention | null = null;
  try {
    for (;;) {
      const stamp = set.resources.stamps.above(floor);
      if (plan.elsewhere !== undefined) await requireUnchanged(set, plan, stamp, background);
      if (reading !== null) requireRecent(set, reading);

      const round = await sendCommit(set, plan, { stamp, isFirst: contention === null, background });
      if (round.kind === "committed") return stamp;

      contention ??= new Contention(set, key);
      const writeOutcome = await finishOrRollBack(set, round, contention, background);
      if (writeOutcome === "committed") return stamp;

      const step = await afterFailure(set, round, { writeOutcome, contention, background });
      if (step !== "retry") throw errorFor(set, step, round, writeOutcome);

      const hasTimeLeft = await contention.mayTryAgain(); // backs off first
      if (!hasTimeLeft) throw errorFor(set, step, round, writeOutcome);

      assert(writeOutcome === "aborted", "a write is sent again only if its last attempt can never take effect");
      for (const refused of refusalsIn(round)) floor = later(floor, refused.stamp);
    }
  } finally {
    contention?.leave();
  }
}

// ---- before an attempt: the key must still be as it was read

/**
 * W2: ensures that no removal that the read has not seen can still commit.
 *
 * A removal leaves only a promise on a drive that lacks the version. Such a drive could count for the removal and then
 * for a write that depends on the version. So half of the drives must have the version and an equally high promise:
 * they have either reported that removal or will refuse it. Otherwise the drives are fenced and the key must be reread.
 * A drive that has accepted the removal is not one of that half, although the reading has rolled the removal back.
 */
async function requirePromisesCover(set: ErasureSet, reading: KeyReading, floor: Stamp): Promise<void> {
  const { key, states, merged } = reading;
  const fence = set.resources.stamps.above(floor);
  const promises = states.map((state) => (state === undefined ? 0n : later(state.promised, state.stamp)));
  const removals = states.map(
    (state) => new Set(state !== undefined && isInDoubt(state) ? changeOf(state).removed : []),
  );

  // A lost version is on fewer than half of the drives, and can still be deleted.
  const neededOf = (copies: readonly number[]): number => Math.min(readQuorum(set.size), copies.length);
  const isCovered = ({ header, copies }: MergedVersion): boolean => {
    // Skip drives that promised a stamp beyond the valid range: they refuse every write.
    const withoutCopy = promises.filter((promised, i) => !copies.includes(i) && promised < fence);
    const highest = withoutCopy.reduce(later, 0n);
    const keepers = copies.filter((i) => removals[i]?.has(header.versionId) !== true);
    return keepers.filter((i) => (promises[i] as Stamp) >= highest).length >= neededOf(copies);
  };
  if (merged.versions.every(isCovered)) return;

  const fenced = await callDrives<unknown>(set, (drive, i) =>
    states[i] === undefined ? good(null) : drive.fence(key, fence),
  );
  set.trace("fence", key, fence, { found: "drives differ" });

  const failures = fenced.flatMap((response, i) => (response.ok || states[i] === undefined ? [] : [response.error]));
  const { explanation, detail } = reasonsOf(failures);
  const error = new QuorumError("WriteQuorum", `the drives differ in ${nameOf(key)}${explanation}`, detail);

  const hasPromised = (i: number): boolean => fenced[i]?.ok === true;
  const isCoveredAfterFence = merged.versions.every(
    (one) => isCovered(one) || one.copies.filter(hasPromised).length >= neededOf(one.copies),
  );
  throw isCoveredAfterFence ? new WriteConflict(key, error) : error;
}

/**
 * W2. A drive is read without the version, counts for its removal, and is replaced. Its successor has lost the promise,
 * and meets the old condition. So this throws Superseded if the drives differed, and the reading is old.
 */
function requireRecent(set: ErasureSet, { key, merged, sentMs }: KeyReading): void {
  if (sentMs === undefined || merged.differing.length === 0 || !isOutdated(set, sentMs)) return;
  throw new WriteConflict(
    key,
    new QuorumError("WriteQuorum", `the drives differ in ${nameOf(key)}, and respond slowly`),
  );
}

/** Fences the other pools at the stamp of the change. Throws Superseded if one of them is no longer as it was read. */
async function requireUnchanged(
  set: ErasureSet,
  { key, elsewhere: pools = [] }: CommitPlan,
  stamp: Stamp,
  background: BackgroundWork,
): Promise<void> {
  for (const pool of pools) await requireUnmarked(pool, background);

  const sentMs = set.clock.elapsedMs();
  const outcomes = await Promise.all(pools.map((pool) => fenceOtherPool(pool, stamp, background)));

  // A later change in another pool fences this set. One of its drives is replaced, forgets that, and would accept.
  if (!outcomes.includes("must-reread") && !isOutdated(set, sentMs)) return;
  throw new WriteConflict(key, new QuorumError("WriteQuorum", "the key was changed in another pool"));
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

  throw new WriteConflict(plan.key, new QuorumError("WriteQuorum", "the key keeps being marked in another pool"));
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

  const holders = set.size - missedIn(votes).length;
  if (verdict === "no-quorum" && !prefersPrecommit(plan, votes, holders)) {
    const isAborted = await rollBack(set, key, stamp, votes);
    // A drive accepts, and this process is frozen. A resolver counts that drive and commits. The drive is replaced, and
    // its empty successor confirms the rollback. So a late confirmation proves nothing.
    if (isAborted && !isOutdated(set, proposal.sentMs)) return "aborted";
  }

  const writeOutcome = await outcomeOf(set, proposal, votes, contention);
  if (writeOutcome !== "committed") return writeOutcome;

  addHintsForMissed(set, { plan, name: nameOf(key), stamp, votes, changes, isFirstTry: false }, replacedDamaged);
  settleInBackground(set, { key, stamp, removed: removedIn(changes) }, background);
  plan.missedBy?.(missedIn(votes), proposal.sentMs);
  return "committed";
}

/**
 * W4: rolls the change back. True if no drive has it any more, and no resolver has seen it under a fence: each drive
 * refused it, failed before changing anything, or confirmed the rollback.
 */
async function rollBack(
  set: ErasureSet,
  key: ObjectPath,
  stamp: Stamp,
  votes: readonly CommitVote[],
): Promise<boolean> {
  set.trace("roll back", key, stamp);
  const undone = await callDrives(set, (drive, i) =>
    mayHold(votes[i]) ? drive.rollBack(key, stamp, stamp) : good(true),
  );
  return undone.every((response, i) => votes[i] === "untouched" || (response.ok && response.value));
}

interface Aftermath {
  readonly writeOutcome: "aborted" | "unknown";
  readonly contention: Contention;
  readonly background: BackgroundWork;
}

/** Clears what blocked an attempt, as far as a writer can, and returns the next step. */
async function afterFailure(
  set: ErasureSet,
  failed: FailedRound,
  { writeOutcome, contention, background }: Aftermath,
): Promise<NextStep> {
  const { proposal, responses, votes } = failed;
  const { key, reading, quorums, giveUpOn } = proposal.plan;

  const reasons = new Set(refusalsIn(failed).map(({ reason }) => reason));
  if (reasons.has("doubt") || reasons.has("precondition-failed")) set.contended?.note(nameOf(key));
  if (writeOutcome === "aborted" && reading === null) await contention.queue(); // other writes queue before rereading
  const isCleared = reasons.has("doubt") && (await contention.clear(background));

  const hasUnreadDrive = responses.every((response) => response?.ok === true) && hasSlowDrive(set, reading);
  const isConflict = reasons.size > 0;
  const mayGiveUp =
    writeOutcome === "aborted" && (!isConflict || evaluateCommit(votes, quorums.quorum) === "committed");

  // The caller may now drop the drives that missed the change, and plan without them.
  let hasNewPlan = false;
  if (mayGiveUp && giveUpOn !== undefined) hasNewPlan = giveUpOn(missedIn(votes), isConflict || hasUnreadDrive);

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

/** True if a replaced drive was left out because its rebuild has not reached the key. */
function hasEmptyDrive(set: ErasureSet, reading: KeyReading | null): boolean {
  return reading !== null && [...set.rebuilding].some((position) => reading.states[position] === undefined);
}

function refusalsIn({ responses }: FailedRound): readonly Extract<CommitResponse, { accepted: false }>[] {
  return responses.flatMap((response) => (response?.ok && response.value?.accepted === false ? [response.value] : []));
}

function missedIn(votes: readonly CommitVote[]): readonly number[] {
  return [...votes.keys()].filter((position) => votes[position] !== "accepted");
}

function errorFor(set: ErasureSet, step: NextStep, failed: FailedRound, writeOutcome: WriteOutcome): QuorumError {
  const { key } = failed.proposal.plan;
  const error = failureOf(set, failed, writeOutcome);

  if (step === "reread") return new WriteConflict(key, error);
  if (step === "unknown") set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  return error;
}

function failureOf(set: ErasureSet, failed: FailedRound, writeOutcome: WriteOutcome): QuorumError {
  const { proposal, responses, votes } = failed;
  const { plan } = proposal;
  const reasons = reasonsOf(
    responses.flatMap((response) => (response === null || response.ok ? [] : [response.error])),
  );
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
    isDamaged: responses.some(isDamaged),
    lacksVersion: (!isRemoval(plan) && refusals.includes("missing")) || hasEmptyDrive(set, plan.reading),
    lacksBucket: responses.some((response) => hasFailedWith("NotFound", response)),
  };

  if (writeOutcome === "unknown") {
    return new QuorumError("OutcomeUnknown", `${explanation}; the outcome is unknown`, detail);
  }
  const isFull = responses.some((response) => hasFailedWith("NoSpace", response));
  return new QuorumError(isFull ? "StorageFull" : "WriteQuorum", explanation, detail);
}
