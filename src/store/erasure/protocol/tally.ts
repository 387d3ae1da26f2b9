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

/** "short": the change never had its quorum and cannot get it, so it may be rolled back. "open": neither is certain. */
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
  /** They took the change from its writer. */
  readonly accepted: number;
  /** They do not have the change. */
  readonly without: number;
  /** They have it, and have not precommitted it. */
  readonly notPrecommitted: number;
}

/**
 * A change is short only if it has missed both the fast round and the precommit. Precommits never make it committed
 * here: only the coordinator that collected W of them under its own fence may conclude that.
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
 * Only drives that took the operation from its writer know F, and only they count towards it. A resolver may have
 * rolled another drive forward just before an earlier resolver's rollback arrives elsewhere.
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

export function countNotPrecommitted(holders: readonly KeyState[]): number {
  return holders.filter(({ fastQuorum }) => fastQuorum !== PRECOMMITTED).length;
}

// ---- the responses to COMMIT, for the writer

/** A drive's response to COMMIT; good(null) = the request was not sent. */
export type RoundResponse = DriveOutcome<CommitResponse | null>;

/**
 * "missing": the drive lacks the version that is to be removed. "untouched": it failed before changing anything.
 * "late": it has not responded yet.
 */
export type CommitVote = "accepted" | "missing" | "refused" | "untouched" | "unknown" | "late";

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

/** `removes`: the change is a removal. */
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
