/**
 * Counts the votes on one change (docs/internals/protocol.md). The writer, the reader and the resolver know different
 * things about each drive, but all reach their verdict by `evaluateRound`. Pure.
 */
import { assert } from "../../core/assert.ts";
import {
  type CommitResponse,
  type DriveError,
  type DriveOutcome,
  type KeyState,
  PRECOMMITTED,
} from "../../storage/drive/drive.ts";

/** "short": the change never had its quorum and cannot get it, so it may be rolled back. "open": neither is certain. */
export type RoundVerdict = "committed" | "short" | "open";

/** The verdict on one round. Drives that are neither for nor against the change may turn out to be either. */
export function evaluateRound(drives: number, quorum: number, accepted: number, against: number): RoundVerdict {
  assert(2 * quorum > drives, "any two write quorums share a drive");
  if (accepted >= quorum) return "committed";
  return against > drives - quorum ? "short" : "open";
}

/** What is known of both rounds of a change, in numbers of drives. */
export interface Tally {
  readonly drives: number;
  /** W and F of the change. */
  readonly quorum: number;
  readonly fastQuorum: number;
  /** They count towards F. */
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
  return fast === "short" ? evaluateRound(drives, quorum, 0, without + notPrecommitted) : fast;
}

// ---- the states of drives, for readers and resolvers

/** What the drives of a set show of an operation in doubt. */
export interface Testimony extends Pick<Tally, "drives" | "quorum" | "without"> {
  /** The states of the drives that have it in doubt. */
  readonly holders: readonly KeyState[];
  /** The number of drives that count for a removal because they lack its version. */
  readonly absent: number;
}

/** F is taken from the holders. It is W if the writer named no higher number, or no holder still knows it. */
export function tallyOf({ drives, quorum, holders, absent, without }: Testimony): Tally {
  const notPrecommitted = countNotPrecommitted(holders) + absent;
  if (!needsPrecommit(holders, quorum)) {
    return { drives, quorum, fastQuorum: quorum, accepted: holders.length + absent, without, notPrecommitted };
  }

  const named = holders.map(({ fastQuorum = 0 }) => fastQuorum).filter((one) => one !== PRECOMMITTED);
  const fastQuorum = Math.max(quorum, ...named);
  // Drives that got the operation from a resolver name no F. They must not complete the fast quorum, because another
  // resolver may have seen them without the operation and be rolling it back.
  const accepted = fastQuorum > quorum ? named.filter((one) => one === fastQuorum).length : 0;
  return { drives, quorum, fastQuorum, accepted, without, notPrecommitted };
}

/** True if W holders prove nothing by themselves, because a resolver may still roll the operation back. */
export function needsPrecommit(holders: readonly KeyState[], quorum: number): boolean {
  return holders.some(({ fastQuorum = 0 }) => fastQuorum === PRECOMMITTED || fastQuorum > quorum);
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
  if (error.detail["isRolledBack"] === true) return "untouched";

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
