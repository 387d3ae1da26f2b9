/**
 * How a coordinator commits one change (docs/internals/protocol.md §3.1, §3.6). The code is
 * src/erasure/protocol/commit-version.ts and src/erasure/protocol/write-outcome.ts.
 */
import type { Change, CommitResponse, Fenced, Stamp, State, Terms, Version, Versions } from "./drive.ts";
import {
  allOf,
  copiesOf,
  count,
  fastRule,
  half,
  hasCopy,
  highestOf,
  holdersMin,
  isLevel,
  type Reading,
} from "./evidence.ts";
import { readRound } from "./read.ts";
import { derivedChange, fenceAll, mayRollForward, precommit, resolve, settleAll } from "./resolve.ts";
import type { Coordinator, Responses, Steps } from "./world.ts";

const TRIES = 2;
const FATE_LOOKS = 2;

export interface Plan {
  readonly quorum: number;
  /** This many drives commit the change in one round. With fewer, but `quorum`, it takes a precommit. */
  readonly fastQuorum: number;
  /**
   * If W drives have accepted it, the writer precommits it even if it could roll it back. The code does so only if none
   * has refused it.
   */
  readonly prefersPrecommit?: boolean;
  /** The ids of the versions that the change removes, if it does. */
  readonly removes: readonly string[] | null;
  /** The client gets the same response whether this removal or another one removed the version. */
  readonly isPlain: boolean;
  /** What the change depends on; null = nothing. */
  readonly reading: Reading | null;
  /** What was read in another pool, and the fence that keeps it so. */
  readonly elsewhere?: { readonly basis: Versions; keep(stamp: Stamp): Steps<boolean> };
  changeAt(stamp: Stamp, position: number): Change;
}

/** "overtaken": it has no effect, and the key is to be read again. "failed": it has no effect. */
export type Ending = "committed" | "overtaken" | "failed" | "unknown";
type WriteOutcome = "committed" | "gone" | "unknown";
/** "untouched": the drive was not called. */
type Vote = "accepted" | "missing" | "refused" | "untouched" | "unknown";

interface Attempt {
  readonly plan: Plan;
  readonly stamp: Stamp;
  readonly votes: readonly Vote[];
}

function mayHold(vote: Vote | undefined): boolean {
  return vote === "accepted" || vote === "unknown";
}

export function* commitChange(by: Coordinator, plan: Plan): Steps<Ending> {
  const { reading } = plan;
  const doubts = reading?.states.flatMap((state) => (state?.prev == null ? [] : [state.stamp])) ?? [];
  const settles = doubts.filter((stamp) => reading?.rolledBack.has(stamp) === false);
  let floor = highestOf(reading?.states ?? []);
  if (reading !== null && !isLevel(by.world, reading) && by.world.plant !== "write-overtakes-removal") {
    yield* fenceAll(by, by.stampAbove(floor));
    return "overtaken";
  }
  for (let tries = 0; tries < TRIES; tries++) {
    const stamp = by.stampAbove(floor);
    if (plan.elsewhere !== undefined && !(yield* plan.elsewhere.keep(stamp))) return "overtaken";
    const { votes, responses } = yield* broadcast(by, plan, stamp, [...settles]);
    const writeOutcome = yield* endOf(by, { plan, stamp, votes });
    if (writeOutcome === "committed") settleAll(by, stamp, plan.removes ?? []);
    if (writeOutcome !== "gone") return writeOutcome;
    const decided = responses.some((answer) => answer?.vote === "doubt") ? yield* resolve(by) : "clear";
    if (typeof decided === "number") settles.push(decided);
    if (responses.some((answer) => answer?.vote === "prior")) return "overtaken";
    floor = Math.max(floor, ...responses.map((answer) => answer?.highest ?? 0));
    yield* by.pause(20);
  }
  return "failed";
}

/** The condition under which the drive accepts the change. Null: it is not called. */
function conditionFor(by: Coordinator, { reading }: Plan, position: number): Pick<Terms, "prior" | "promised"> | null {
  const { plant } = by.world;
  const state = reading?.states[position];
  if (reading === null || plant === "prior-as-blind") return { prior: null, promised: null };
  if (state === undefined) return plant === "unread-is-asked" ? { prior: null, promised: null } : null;
  const isBehind = reading.rolledBack.has(state.stamp) && plant !== "prior-as-seen";
  const isKnown = reading.isGuess !== true && plant !== "promises-not-covered";
  return { prior: (isBehind ? (state.prev ?? state) : state).stamp, promised: isKnown ? state.promised : null };
}

function* broadcast(
  by: Coordinator,
  plan: Plan,
  stamp: Stamp,
  settles: readonly Stamp[],
): Steps<{ readonly votes: readonly Vote[]; readonly responses: Responses<CommitResponse> }> {
  const conditions = by.world.drives.map((_, position) => conditionFor(by, plan, position));
  const voteOf = (answer: CommitResponse | undefined, position: number): Vote => {
    if (answer === undefined) return conditions[position] === null ? "untouched" : "unknown";
    return answer.vote === "accepted" || (answer.vote === "missing" && plan.removes !== null) ? answer.vote : "refused";
  };
  const responses = yield* by.query(
    `commit ${stamp}`,
    (position) => {
      const condition = conditions[position] ?? null;
      const fastQuorum = plan.fastQuorum > plan.quorum ? plan.fastQuorum : 0;
      const terms = condition && { stamp, settles, fastQuorum, basis: plan.elsewhere?.basis, ...condition };
      return terms && ((drive) => drive.commit(plan.changeAt(stamp, position), terms));
    },
    (some) => count(some.map(voteOf), isDone) >= plan.fastQuorum,
  );
  return { votes: responses.map(voteOf), responses };
}

function isDone(vote: Vote | undefined): boolean {
  return vote === "accepted" || vote === "missing";
}

function* endOf(by: Coordinator, attempt: Attempt): Steps<WriteOutcome> {
  const { plant } = by.world;
  const { plan, stamp, votes } = attempt;
  if (count(votes, isDone) >= plan.fastQuorum) return "committed";
  const isRefused = count(votes, (vote) => vote === "refused" || vote === "untouched") > votes.length - plan.fastQuorum;
  const isKept = plan.prefersPrecommit === true && count(votes, isDone) >= plan.quorum;
  if ((isRefused && !isKept) || plant === "writer-undoes-unsure") {
    const back = yield* by.query(`restore ${stamp}`, (position) =>
      mayHold(votes[position]) ? (drive) => drive.rollBack(stamp, stamp) : null,
    );
    if (votes.every((vote, position) => !mayHold(vote) || back[position] === true)) return "gone";
  }
  return plant === "retry-unclean" ? "gone" : yield* outcomeOf(by, attempt);
}

// ---- the outcome of a write that could not be rolled back

interface DriveVote {
  readonly vote: Vote | undefined;
  readonly fenced: Fenced | undefined;
  /** Undefined: the drive does not know, or may still receive the write. */
  readonly has: boolean | undefined;
  readonly isInDoubt: boolean;
  /** The write is a removal, and the drive still has the version. Undefined: it did not respond. */
  readonly keeps: boolean | undefined;
}

function* collectVotes(by: Coordinator, { plan, stamp, votes }: Attempt, fence: Stamp): Steps<readonly DriveVote[]> {
  const fences = yield* fenceAll(by, fence);
  const terms = { stamp, prior: null, promised: null, settles: [] };
  const isShown = (position: number): boolean => fences[position]?.state.stamp === stamp;
  const isClosed = fences.map(
    (fenced) => fenced !== undefined && (fenced.hasPromised || (fenced.state.prev ?? fenced.state).stamp > stamp),
  );
  const again = yield* by.query(`commit ${stamp} again`, (position) =>
    isClosed[position] && !isShown(position) ? (drive) => drive.commit(plan.changeAt(stamp, position), terms) : null,
  );
  const has = again.map(
    (answer, position) => (isClosed[position] && isShown(position)) || (answer && answer.vote === "accepted"),
  );
  // A drive that has forgotten the write refuses it too. Only a rollback reveals the difference. It names no fence: if
  // it arrived late, it would undo a roll-forward made under that fence.
  const authority = by.world.plant === "question-undoes-help" ? fence : stamp;
  const isSure = yield* by.query(`restore ${stamp}`, (position) =>
    has[position] === false ? (drive) => drive.rollBack(authority, stamp) : null,
  );
  return fences.map((fenced, position) => ({
    vote: votes[position],
    fenced,
    has:
      has[position] === true || isSure[position] === true || by.world.plant === "refusal-is-proof"
        ? has[position]
        : undefined,
    isInDoubt: isShown(position) && fenced?.state.prev !== null,
    keeps:
      fenced &&
      !isShown(position) &&
      allOf(fenced.state).some(({ id, writeStamp }) => plan.removes?.includes(id) && writeStamp < stamp),
  }));
}

function* outcomeOf(by: Coordinator, attempt: Attempt): Steps<WriteOutcome> {
  const { plan, stamp } = attempt;
  for (let looks = 0; looks < FATE_LOOKS; looks++) {
    yield* by.pause(20);
    const fence = by.stampAbove(Math.max(stamp, highestOf(yield* readRound(by))));
    const voters = yield* collectVotes(by, attempt, fence);
    const found = (plan.removes === null ? evaluateWrite : evaluateRemoval)(by, plan, voters);
    if (found === "committed") return found;
    const isKept = plan.prefersPrecommit === true && fencedHolders(voters).length >= plan.quorum;
    if (found === "short" && !isKept && (yield* isGone(by, attempt, fence, voters))) return "gone";
    if ((found === "open" || isKept) && (yield* finish(by, attempt, fence, voters))) return "committed";
  }
  return "unknown";
}

/** "short": the write never had its quorum, and may be rolled back. */
type Finding = "committed" | "short" | "open";

function isSettled({ has, isInDoubt }: DriveVote): boolean {
  return has === true && !isInDoubt;
}

function evaluateWrite({ world }: Coordinator, { quorum, fastQuorum }: Plan, voters: readonly DriveVote[]): Finding {
  const holders = count(voters, ({ has }) => has === true);
  const isProof = holders >= half(voters.length) || world.plant === "settled-once";
  if ((holders >= quorum && fastQuorum === quorum) || (isProof && voters.some(isSettled))) return "committed";
  const without = count(voters, ({ has }) => has === false);
  const fenced = fencedHolders(voters);
  const notPrecommitted = without + fenced.length - fastRule(fenced, quorum).precommitted;
  return without > voters.length - fastQuorum && notPrecommitted > voters.length - quorum ? "short" : "open";
}

function fencedHolders(voters: readonly DriveVote[]): readonly State[] {
  return voters.flatMap(({ fenced, isInDoubt }) => (isInDoubt && fenced?.hasPromised === true ? [fenced.state] : []));
}

/**
 * Drives that lack the version count for every removal of it, so a committed removal does not show which writer removed
 * it.
 */
function evaluateRemoval({ world }: Coordinator, plan: Plan, voters: readonly DriveVote[]): Finding {
  const { quorum, removes } = plan;
  const isNamed = ({ id }: Version): boolean => removes?.includes(id) === true;
  if (count(voters, ({ has, vote }) => has === true || vote === "missing") >= quorum) return "committed";
  const isRid = ({ has, fenced }: DriveVote): boolean =>
    has === true ||
    (fenced?.hasPromised === true && fenced.state.prev === null && !fenced.state.versions.some(isNamed));
  const isLeft = voters.some(isSettled) && count(voters, ({ keeps }) => keeps === false) >= quorum;
  const counts = isLeft || (voters.some(({ has }) => has === true) && count(voters, isRid) >= quorum);
  if (counts && (plan.isPlain || world.plant === "removal-takes-credit")) return "committed";
  const isAgainst = (voter: DriveVote, position: number): boolean => {
    const state = voter.fenced?.state;
    if (voter.has !== false || state === undefined) return false;
    return (
      (state.prev ?? state).versions.some(isNamed) || hadVersion(plan, position) || world.plant === "absence-is-against"
    );
  };
  return count(voters, isAgainst) > voters.length - quorum ? "short" : "open";
}

/** True if the drive had every version to remove when it was read. */
function hadVersion({ reading, removes }: Plan, position: number): boolean {
  if (reading === null || reading.isGuess === true) return false;
  const had = reading.versions.filter((one) => removes?.includes(one.id) && hasCopy(reading.views[position], one));
  return had.length === removes?.length;
}

/** Rolls back a write that too few drives have. True: it has no effect, and never will have one. */
function* isGone(
  by: Coordinator,
  { plan, stamp }: Attempt,
  fence: Stamp,
  voters: readonly DriveVote[],
): Steps<boolean> {
  const mayKeep = ({ vote, has }: DriveVote): boolean => mayHold(vote) && has !== false;
  const back = yield* by.query(`restore ${stamp}`, (position) =>
    mayKeep(voters[position] as DriveVote) ? (drive) => drive.rollBack(fence, stamp) : null,
  );
  const keepers = voters.filter((voter, position) => mayKeep(voter) && back[position] !== true);
  if (keepers.length === 0) return true;
  // Unresponsive drives may keep the write if they are too few to roll it forward. A drive without the version counts
  // for a removal.
  const isClean = ({ has, fenced }: DriveVote, position: number): boolean =>
    (has === false || back[position] === true) &&
    (plan.removes === null || plan.removes.every((id) => fenced && allOf(fenced.state).some((held) => held.id === id)));
  const change = plan.changeAt(stamp, 0);
  const copiesIn = (version: Version): number =>
    by.world.plant === "marker-from-few" ? version.k : copiesOf(version, voters.length);
  const copies = Math.max(holdersMin(voters.length), change.kind === "put" ? copiesIn(change.version) : 0);
  const areFew = voters.length - count(voters, isClean) < copies || by.world.plant === "writer-abandons-holders";
  if (areFew && keepers.every(({ fenced }) => fenced === undefined)) return true;
  if (keepers.some(({ fenced, isInDoubt }) => fenced === undefined || isInDoubt)) return false;
  const isRefuser = ({ vote, has }: DriveVote, position: number): boolean =>
    vote === "refused" && has === false && (plan.removes === null || hadVersion(plan, position));
  return (
    count(voters, (voter, position) => voter.keeps === true || isRefuser(voter, position)) > voters.length - plan.quorum
  );
}

/** The writer has every shard, so it can roll forward a write of which too few shards are left for a resolver. */
function* finish(
  by: Coordinator,
  { plan, stamp }: Attempt,
  fence: Stamp,
  voters: readonly DriveVote[],
): Steps<boolean> {
  const holders = fencedHolders(voters);
  if (holders.length === 0) return false;
  if (holders.length < half(voters.length) && by.world.plant !== "writer-helps-from-few") return false;
  const able = voters.map(({ has, fenced }) => has === false && holders.some((one) => mayRollForward(by, fenced, one)));
  const wanted = plan.quorum - holders.length;
  if (count(able, (isAble) => isAble) < wanted) return false;
  const changeFor = (position: number): Change => {
    const planned = plan.changeAt(stamp, position);
    if (planned.kind !== "patch" || by.world.plant === "help-with-planned-patch") return planned;

    // The plan knows nothing of the changes that a drive has missed if that drive was not read.
    const fenced = voters[position]?.fenced as Fenced;
    return derivedChange(by, holders[0] as State, fenced.state) as Change;
  };
  const taken = yield* by.query(`help ${stamp}`, (position) =>
    (wanted > 0 || plan.prefersPrecommit === true) && able[position] === true
      ? (drive) => drive.rollForward(fence, stamp, changeFor(position))
      : null,
  );
  if (count(taken, (hasTaken) => hasTaken === true) < wanted) return false;
  return plan.fastQuorum === plan.quorum || (yield* precommit(by, fence, stamp, plan.quorum));
}
