/**
 * The commit protocol makes a change of one key atomic across the drives of an erasure set. This file is the writer's
 * main loop. docs/internals/protocol.md has a worked example, and defines the steps that comments cite (W1, D3, ...).
 *
 * THE PROBLEM
 *
 * Each drive has its own shard and its own xl.meta, and an object is readable only while k drives have matching shards.
 * Suppose that drives simply overwrote their files. A writer that crashed after 8 of the 16 drives of a 12+4 set would
 * then destroy the old version without completing the new version. There is no leader that could repair this, and a
 * lock cannot stop the delayed messages of a node that has lost the lock.
 *
 * So a drive applies a change at once, but also keeps its previous state. The change is then "in doubt" on that drive,
 * and the drive accepts no other change of the key until it receives SETTLE or ROLLBACK. Each attempt has a unique
 * stamp, and a drive accepts stamps only in ascending order.
 *
 * THE COMMON PATH
 *
 * The caller stages the shards, and describes the change in a CommitPlan. Then `commitChange`:
 *
 * 1. takes a stamp above every stamp that the caller has seen;
 * 2. sends COMMIT to all drives. If the change depends on a read, each drive also gets the state that it showed, as a
 *    precondition (send-commit.ts);
 * 3. waits until the fast quorum F has made the change durable (commit-round.ts). This is the commit point;
 * 4. records a hint for each drive that missed the change, sends SETTLE, and returns (settle-write.ts).
 *
 * The client waits for only one round of COMMIT, because nobody waits for SETTLE. If SETTLE is lost, a reader that
 * finds the change on F drives reaches the same verdict as the writer did (tally.ts).
 *
 * THE RARE PATH
 *
 * If so many drives refuse that F is out of reach, the writer rolls the change back. A drive that does not respond is
 * harder, because that drive may have accepted the change, or may accept it later. The writer then fences the drives:
 * each drive promises to refuse older stamps, and reports its state. Under the fence, the change is either rolled back,
 * or rolled forward to the write quorum W and precommitted (resolve-doubt.ts). If the writer has died, any node that
 * meets the change does the same. This is Fast Paxos: COMMIT is the fast round, FENCE is the prepare phase, and
 * PRECOMMIT is the classic round.
 *
 * An attempt therefore has one of three outcomes (write-outcome.ts):
 *
 * - "committed": the client gets a success.
 * - "aborted": the attempt can never take effect, so the writer may retry with a higher stamp (next-step.ts).
 * - "unknown": the client gets 503. The writer must not retry, or the change could take effect twice.
 *
 * BEFORE YOU CHANGE ANYTHING
 *
 * - Locks only avoid wasted work. Safety comes from the drives' rules in storage/commit/commit-rules.ts, and from the
 *   overlap of the quorums in set/quorum.ts.
 * - Absence is weak evidence. Drives forget settled stamps, a removal leaves no tombstone, and a replaced drive starts
 *   empty. Most special cases in doubts.ts follow from these three facts.
 * - Responses expire, because the drive may have been replaced since it responded (evidence-age.ts).
 * - Change a rule in test/protocol/spec first. The mutants in test/sim/mutants remove the guards one at a time, and
 *   match the source text of this folder.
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
import { type FailedRound, failuresIn, hasFailedWith, isDamaged, sendCommit } from "./send-commit.ts";
import { addHintsForMissed, settleInBackground } from "./settle-write.ts";
import { type CommitVote, evaluateCommit, mayHold } from "./tally.ts";
import { WriteConflict } from "./write-on-read.ts";
import { outcomeOf, prefersPrecommit, type WriteOutcome } from "./write-outcome.ts";

/**
 * Commits one change of a key on one set, and returns the stamp of the change. Settling continues in `background`.
 *
 * Throws QuorumError with one of these codes:
 * - "WriteQuorum" or "StorageFull": the change has no effect. If the error is a WriteConflict, the caller should read
 *   the key again and make a new plan.
 * - "OutcomeUnknown": the change may still take effect.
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
 * W2: ensures that no removal that the read has missed can still commit. Half of the drives must have each version,
 * must not be removing it, and must have promised as much as the drives without the version. Those drives have either
 * reported such a removal or will refuse it. Race:
 * 1. A removal reaches drive 1, which lacks the version. The drive counts for the removal, and keeps only a promise.
 * 2. This writer reads the version from other drives, which the removal has not reached yet.
 * 3. Drive 1 accepts this write too.
 * Without this check, drive 1 could complete both quorums, and a write would commit on a removed version.
 *
 * If the check fails, this function fences the drives and throws WriteConflict, so that the key is read again. It
 * throws a plain QuorumError if the fence reaches too few drives.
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
 * W2: throws WriteConflict if the drives differed and the reading is older than EVIDENCE_MS. Race:
 * 1. This writer reads drive 1, which lacks the version.
 * 2. Drive 1 counts for the version's removal, and raises its promise.
 * 3. Drive 1 is replaced. The new drive has lost the promise, so it meets the precondition from step 1.
 * Without this check, a write that depends on the version could commit after the removal.
 */
function requireRecent(set: ErasureSet, { key, merged, sentMs }: KeyReading): void {
  if (sentMs === undefined || merged.differing.length === 0 || !isOutdated(set, sentMs)) return;
  throw new WriteConflict(
    key,
    new QuorumError("WriteQuorum", `the drives differ in ${nameOf(key)}, and respond slowly`),
  );
}

/** Fences the other pools at the change's stamp. Throws WriteConflict if a pool has changed since the read. */
async function requireUnchanged(
  set: ErasureSet,
  { key, elsewhere: pools = [] }: CommitPlan,
  stamp: Stamp,
  background: BackgroundWork,
): Promise<void> {
  for (const pool of pools) await requireUnmarked(pool, background);

  const sentMs = set.clock.elapsedMs();
  const outcomes = await Promise.all(pools.map((pool) => fenceOtherPool(pool, stamp, background)));

  // Do not rely on fences older than EVIDENCE_MS. Race:
  // 1. This writer fences the other pools, and stalls.
  // 2. A later change in another pool fences this set, and commits.
  // 3. A drive of this set is replaced, which erases that fence from the drive.
  // Without this check, both changes could commit although neither has seen the other.
  if (!outcomes.includes("must-reread") && !isOutdated(set, sentMs)) return;
  throw new WriteConflict(key, new QuorumError("WriteQuorum", "the key was changed in another pool"));
}

/**
 * Removes the key's mark from another pool, because readers ignore all pools but the marked pool. Throws WriteConflict
 * if there was a mark, so that the key is read again.
 */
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

/** Decides a write that missed its fast quorum, as far as the drives allow. Starts to settle a committed write. */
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
    // Do not trust a rollback that ends more than EVIDENCE_MS after the COMMIT. Race:
    // 1. Drive 1 accepts the write, and this process stalls.
    // 2. A resolver counts drive 1, and commits the write.
    // 3. Drive 1 is replaced, and the empty new drive confirms the rollback.
    // Without this check, the writer would retry a committed write, which would take effect twice.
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
 * W4: rolls the change back. Returns true if each drive refused the change, failed before changing anything, or
 * confirmed the rollback. Then no drive has the change, and no resolver has seen it under a fence.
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

/** Returns the error that ends the write. If the outcome is unknown, also reports the key for healing. */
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
  const reasons = reasonsOf(failuresIn(set, failed));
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
