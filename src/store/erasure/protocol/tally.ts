/**
 * Counts the votes on one change (docs/internals/protocol.md, step T1). The writer, the reader and the resolver know
 * different things about each drive, but all reach their verdict by `evaluateRound`. Pure.
 */
import { assert } from "#base/core/assert.ts";
import {
  type CommitResponse,
  type DriveError,
  type DriveOutcome,
  type KeyState,
  PRECOMMITTED,
  UNKNOWN_BASIS,
} from "#store/storage/drive/drive.ts";

/**
 * The verdict on a change.
 *
 * - "committed": the change has its quorum.
 * - "no-quorum": too many drives are against the change, so it may be rolled back.
 * - "undecided": the verdict depends on drives whose votes are unknown.
 */
export type RoundVerdict = "committed" | "no-quorum" | "undecided";

/** The verdict on one round. Drives that are neither for nor against the change may turn out to be either. */
export function evaluateRound(drives: number, quorum: number, accepted: number, against: number): RoundVerdict {
  assert(2 * quorum > drives, "any two write quorums share a drive");
  if (accepted >= quorum) return "committed";
  return against > drives - quorum ? "no-quorum" : "undecided";
}

/** What is known of both rounds of a change, in numbers of drives. */
export interface Tally {
  readonly drives: number;
  /** W and F of the change. */
  readonly quorum: number;
  readonly fastQuorum: number;
  /** The drives that accepted the change from its writer. */
  readonly accepted: number;
  /** The drives that do not have the change. */
  readonly without: number;
  /** The drives that have the change, and have not precommitted it. */
  readonly notPrecommitted: number;
}

/**
 * T1: returns the verdict on both rounds together. The verdict is "no-quorum" only if the change has missed both the
 * fast round and the precommit. Precommits never make the change committed here, because they may stem from different
 * fences. Only the resolver that collected W precommits under its own fence may conclude that.
 */
export function evaluateTally({ drives, quorum, fastQuorum, accepted, without, notPrecommitted }: Tally): RoundVerdict {
  const fast = evaluateRound(drives, fastQuorum, accepted, without);
  return fast === "no-quorum" ? evaluateRound(drives, quorum, 0, without + notPrecommitted) : fast;
}

// ---- the states of drives, for readers and resolvers

/** What the drives of a set show of an operation in doubt. */
export interface Testimony extends Pick<Tally, "drives" | "quorum" | "without"> {
  /** The states of the drives that have it in doubt. */
  readonly holders: readonly KeyState[];
}

/**
 * Counts the holders of an in-doubt operation.
 *
 * Count only drives that accepted the operation from its writer towards F. Race:
 * 1. The writer misses its quorum, and its rollback is delayed.
 * 2. A resolver that cannot reach drive 1 rolls another drive forward, so that F drives hold the operation.
 * 3. A reader counts the holders.
 * 4. The writer's rollback reaches drive 1, which was never fenced.
 * If the forwarded drive counted, the reader could return a write that is later rolled back.
 */
export function tallyOf({ drives, quorum, holders, without }: Testimony): Tally {
  const direct = holders.filter(({ fastQuorum, basis }) => fastQuorum !== PRECOMMITTED && basis !== UNKNOWN_BASIS);
  const fastQuorum = Math.max(quorum, ...direct.map((holder) => holder.fastQuorum ?? 0));
  return {
    drives,
    quorum,
    fastQuorum,
    accepted: direct.length,
    without,
    notPrecommitted: countNotPrecommitted(holders),
  };
}

/** Counts the holders that have not precommitted their in-doubt operation. */
export function countNotPrecommitted(holders: readonly KeyState[]): number {
  return holders.filter(({ fastQuorum }) => fastQuorum !== PRECOMMITTED).length;
}

// ---- the responses to COMMIT, for the writer

/** A drive's response to COMMIT; good(null) = the request was not sent. */
export type RoundResponse = DriveOutcome<CommitResponse | null>;

/**
 * How a drive's response to COMMIT counts.
 *
 * - "accepted": the drive has applied the change.
 * - "missing": the drive lacks the version that is to be removed, which counts for the removal.
 * - "refused": the drive has promised never to accept this COMMIT.
 * - "untouched": the drive was left out, or failed before changing anything.
 * - "unknown": the call failed, and the drive may have applied the change.
 * - "late": the drive has not responded yet.
 */
export type CommitVote = "accepted" | "missing" | "refused" | "untouched" | "unknown" | "late";

/** Returns the writer's verdict on a round of COMMIT. `votes` has one entry for each drive of the set. */
export function evaluateCommit(votes: readonly CommitVote[], quorum: number): RoundVerdict {
  let done = 0;
  let never = 0;
  for (const vote of votes) {
    if (isDone(vote)) done++;
    else if (vote === "refused" || vote === "untouched") never++;
  }

  return evaluateRound(votes.length, quorum, done, never);
}

/** True if the drive has what the write added, or lacks what it removed. */
export function isDone(vote: CommitVote | undefined): boolean {
  return vote === "accepted" || vote === "missing";
}

/** True if the drive may have accepted the write. */
export function mayHold(vote: CommitVote | undefined): boolean {
  return vote === "accepted" || vote === "unknown";
}

/** Maps a drive's response to a vote. `removes` is true if the change is a removal. */
export function voteOf(response: RoundResponse, removes: boolean): CommitVote {
  if (!response.ok) return voteOfError(response.error);
  if (response.value === null) return "untouched";
  if (response.value.accepted) return "accepted";
  return removes && response.value.reason === "missing" ? "missing" : "refused";
}

/** Maps a drive's error during a commit to a vote: could the drive have changed anything? */
export function voteOfError(error: DriveError): CommitVote {
  if (error.detail.isRolledBack === true) return "untouched";

  switch (error.code) {
    case "NoSpace":
    case "ReadOnly":
    case "NotFound":
    case "Denied":
    case "Faulty":
    case "Exists":
    case "NotEmpty":
    case "Corrupt":
    case "Unsupported":
      return "untouched";
    case "Io":
    case "Timeout":
      return "unknown";
  }
}
