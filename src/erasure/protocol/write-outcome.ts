/**
 * outcomeOf: finds out what became of a write that could not be taken back, because another node decides on it
 * (docs/protocol.md §3.6). A fence keeps drives that lack the write from being given it by others. Then each drive says
 * whether it has the write.
 *
 * That a few drives have the write settled does not prove that it counts. Resolvers also settle a refused write when a
 * later one has replaced or removed its version, because they cannot tell the difference.
 */
import { good } from "../../core/fan-out.ts";
import type { CommitTerms, Drive, FenceAnswer, KeyState, Stamp } from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import { isReadable } from "../../storage/xl-meta/xl-meta.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { deleteQuorum, holdersMin, readQuorum } from "../set/quorum.ts";
import { callDrives } from "../set/write-to-drives.ts";
import type { CommitVote } from "./commit-round.ts";
import type { Contention } from "./contention.ts";
import { hasVersion, keepsVersion, mayRollForward, roundsOf, settledOf, versionIdsOf } from "./doubts.ts";
import { precommit } from "./resolve-doubt.ts";
import { type Changes, type CommitPlan, mayHold, removedIn } from "./settle-write.ts";

/** How often the drives are asked, unless rivals are in the way. */
const LOOKS = 5;
/** How often they are asked for a write that its node could finish. The pauses between the further looks grow. */
const FINISHING_LOOKS = 14;
/** A refusal proves something for so many ms. Later its drive may have been replaced and rebuilt. */
const REFUSAL_MS = 10_000;

/** What the drives are asked in one attempt. */
export interface Attempt {
  readonly plan: CommitPlan;
  readonly changes: Changes;
  readonly terms: CommitTerms;
  /** When the attempt began, by `Clock.elapsedMs`. */
  readonly askedMs: number;
}

/** What became of a write that did not reach its quorum. "gone": it has no effect, and never will have one. */
export type WriteOutcome = "committed" | "gone" | "unknown";

/** What one drive says. */
interface DriveVote {
  readonly vote: CommitVote | undefined;
  /** Null: the drive did not answer the fence. */
  readonly fenced: FenceAnswer | null;
  /** Null: the drive cannot tell, or may still be given the write. */
  readonly has: boolean | null;
  readonly isInDoubt: boolean;
  /** The write is a removal, and the drive still has the version. */
  readonly keeps: boolean;
}

/** What the drives say under one fence. */
interface VoteRound {
  readonly fence: Stamp;
  readonly voters: readonly DriveVote[];
}

/** "short": the write never had its quorum, and may be taken back. */
type Finding = "committed" | "short" | "open";

/** `votes`: the answers to the write itself. */
export async function outcomeOf(
  set: ErasureSet,
  asking: Attempt,
  votes: readonly CommitVote[],
  contention: Contention,
): Promise<WriteOutcome> {
  const removed = new Set(removedIn(asking.changes));
  let isRivalled = false;
  for (let look = 0; look < LOOKS || (isRivalled && (await contention.mayTryAgain())); look++) {
    if (look > 0 || votes.includes("refused")) await contention.pause();
    const round = await collectVotes(set, asking, votes);
    const { voters } = round;
    const found = removed.size === 0 ? judgeWrite(asking, voters) : judgeRemoval(asking, removed, voters);
    set.trace("fence", asking.plan.key, asking.terms.stamp, { fence: String(round.fence), found });
    if (found === "committed") return found;
    if (found === "short" && (await isGone(set, asking, round))) return "gone";
    if (found === "open" && (await finish(set, asking, round))) return "committed";
    const answered = count(voters, ({ fenced }) => fenced !== null);
    const mayFinish = answered >= asking.plan.quorum && isHalf(voters, ({ isInDoubt }) => isInDoubt);
    const isOvertaken = voters.some(({ fenced }) => fenced?.promised === false);
    const mayDecide = mayFinish || (isOvertaken && answered >= deleteQuorum(set.size));
    isRivalled =
      (answered === set.size || (mayDecide && look < FINISHING_LOOKS)) &&
      (isOvertaken || voters.some(({ isInDoubt }) => isInDoubt));
  }
  return "unknown";
}

function count(voters: readonly DriveVote[], isCounted: (voter: DriveVote, position: number) => boolean): number {
  return voters.filter(isCounted).length;
}

/** No write passes half of the drives without deciding what these have in doubt. */
function isHalf(voters: readonly DriveVote[], isCounted: (voter: DriveVote) => boolean): boolean {
  return count(voters, isCounted) >= readQuorum(voters.length);
}

function isHolder({ has }: DriveVote): boolean {
  return has === true;
}
function hasSettled({ has, isInDoubt }: DriveVote): boolean {
  return has === true && !isInDoubt;
}

/** The states of the drives that have the write in doubt, and have promised. */
function fencedHolders(voters: readonly DriveVote[]): readonly KeyState[] {
  return voters.flatMap(({ fenced, isInDoubt }) => (isInDoubt && fenced?.promised === true ? [fenced.state] : []));
}

function judgeWrite({ plan: { quorum, fastQuorum = quorum } }: Attempt, voters: readonly DriveVote[]): Finding {
  if (fastQuorum === quorum && count(voters, isHolder) >= quorum) return "committed";
  if (isHalf(voters, isHolder) && voters.some(hasSettled)) return "committed";
  const without = count(voters, ({ has }) => has === false);
  const holders = fencedHolders(voters);
  const notPrecommitted = without + holders.length - roundsOf(holders, quorum).precommitted;
  return without > voters.length - fastQuorum && notPrecommitted > voters.length - quorum ? "short" : "open";
}

/**
 * Drives that lack the version count for every removal of it. So only a quorum of its own shows that this removal took
 * the version. For a plain removal it is enough that the version is gone.
 */
function judgeRemoval(asking: Attempt, versionIds: ReadonlySet<string>, voters: readonly DriveVote[]): Finding {
  const { quorum, isPlainRemoval = false } = asking.plan;
  if (count(voters, ({ has, vote }) => has === true || vote === "missing") >= quorum) return "committed";
  if (isPlainRemoval && isVersionGone(quorum, versionIds, voters)) return "committed";
  const isAgainst = ({ has, fenced }: DriveVote, position: number): boolean =>
    has === false &&
    fenced !== null &&
    (hasVersion(settledOf(fenced.state), versionIds) || hadVersion(asking, position));
  return count(voters, isAgainst) > voters.length - quorum ? "short" : "open";
}

function isVersionGone(quorum: number, versionIds: ReadonlySet<string>, voters: readonly DriveVote[]): boolean {
  const left = count(voters, ({ fenced, keeps }) => fenced !== null && !keeps);
  if (voters.some(hasSettled) && left >= quorum) return true;
  const isRid = ({ has, fenced }: DriveVote): boolean => {
    if (has === true || fenced?.promised !== true) return has === true;
    const { meta, prev, isIncomplete } = fenced.state;
    return prev === null && isIncomplete !== true && isReadable(meta) && !hasVersion(meta, versionIds);
  };
  return voters.some(isHolder) && count(voters, isRid) >= quorum;
}

/**
 * True if the write is a removal, and the drive had all its versions when it was read. A drive that lacked one would
 * count for the removal as soon as rivals have taken the others.
 */
function hadVersion({ plan: { reading }, changes }: Attempt, position: number): boolean {
  if (reading === null || reading.isGuess === true) return false;
  const ids = new Set(removedIn(changes));
  const had = reading.merged.versions.filter((one) => ids.has(one.header.versionId) && one.copies.includes(position));
  return ids.size > 0 && had.length === ids.size;
}

/** Fences the drives, and asks those that nobody can give the write any more whether they have it. */
async function collectVotes(set: ErasureSet, asking: Attempt, votes: readonly CommitVote[]): Promise<VoteRound> {
  const { plan, changes, terms } = asking;
  let highest = terms.stamp;
  for (const state of await callDrives(set, (drive) => drive.read(plan.key)))
    if (state.ok) highest = later(highest, later(state.value.promised, state.value.stamp));
  const fence = set.resources.stamps.above(highest);
  const fences = await callDrives(set, (drive) => drive.fence(plan.key, fence));
  const answers = await callDrives<boolean | null>(set, (drive, position) => {
    const fenced = fences[position];
    if (fenced?.ok !== true || !isClosedTo(fenced.value, terms.stamp)) return good(null);
    return fenced.value.state.stamp === terms.stamp ? good(true) : hasWrite(drive, position, asking).then(good);
  });
  const removed = new Set(removedIn(changes));
  const voters = answers.map((answer, i): DriveVote => {
    const fenced = fences[i]?.ok === true ? fences[i].value : null;
    const isShown = fenced?.state.stamp === terms.stamp;
    const told = answer.ok ? answer.value : null;
    // A drive that came back empty may have had the write.
    const isLost = told === false && fenced?.state.isIncomplete === true && mayHold(votes[i]);
    const has = isLost ? null : told;
    const keeps = fenced !== null && !isShown && keepsVersion(fenced.state, removed, terms.stamp);
    return { vote: votes[i], fenced, has, isInDoubt: isShown && fenced.state.prev !== null, keeps };
  });
  return { fence, voters };
}

/** Null: the drive cannot tell. */
async function hasWrite(drive: Drive, position: number, asking: Attempt): Promise<boolean | null> {
  const { plan, changes, terms } = asking;
  const change = changes[position] ?? null;
  const again = change === null ? null : await drive.commit(plan.key, change, terms);
  if (again?.ok === true && again.value.accepted) return true;
  // A drive that has forgotten the write refuses it too. A restore tells the difference. It does not name the fence:
  // if it came late, it would undo the help that is given under that fence.
  const isWithout = await drive.rollBack(plan.key, terms.stamp, terms.stamp);
  return isWithout.ok && isWithout.value ? false : null;
}

/** True if nobody can give the write to the drive any more: it has promised, or has settled a newer one. */
function isClosedTo({ promised, state }: FenceAnswer, stamp: Stamp): boolean {
  return promised || (state.prev ?? state).stamp > stamp;
}

/**
 * Takes back a write that too few drives have. It is gone if every drive that may have taken it confirms that: others
 * may count a drive that came back empty for it. Drives that do not answer may keep it if they are too few for a
 * resolver to roll it forward. It is also gone if it is in doubt nowhere, and so many drives that
 * refused it, or that keep the version which it removes, show that it never had its quorum.
 */
async function isGone(set: ErasureSet, asking: Attempt, { fence, voters }: VoteRound): Promise<boolean> {
  const { plan, terms, askedMs } = asking;
  const mayKeep = ({ vote, has }: DriveVote): boolean => mayHold(vote) && has !== false;
  const answers = await callDrives(set, (drive, i) =>
    mayKeep(voters[i] as DriveVote) ? drive.rollBack(plan.key, fence, terms.stamp) : good(false),
  );
  set.trace("roll back", plan.key, terms.stamp);
  const isRestored = (position: number): boolean => answers[position]?.ok === true && answers[position].value;
  const keepers = voters.filter((voter, i) => mayKeep(voter) && !isRestored(i));
  if (keepers.length === 0) return true;
  const isClean = (voter: DriveVote, i: number): boolean =>
    (voter.has === false || isRestored(i)) && keepsAll(voter, removedIn(asking.changes));
  const areSilent = keepers.every(({ fenced }) => fenced === null);
  if (areSilent && set.size - count(voters, isClean) < copiesToFinish(set, asking)) return true;
  if (keepers.some(({ fenced, isInDoubt }) => fenced === null || isInDoubt)) return false;
  const isRecent = set.clock.elapsedMs() - askedMs < REFUSAL_MS;
  const isRefuser = ({ vote, has, fenced }: DriveVote, position: number): boolean =>
    vote === "refused" &&
    has === false &&
    fenced?.state.isIncomplete !== true &&
    (!plan.removes || hadVersion(asking, position));
  return count(voters, (one, i) => one.keeps || (isRecent && isRefuser(one, i))) > set.size - plan.quorum;
}

/** A drive that lacks a version counts for its removal, even if it never took the removal. */
function keepsAll({ fenced }: DriveVote, removed: readonly string[]): boolean {
  if (fenced === null) return removed.length === 0;
  const held = new Set([settledOf(fenced.state), fenced.state.meta].flatMap(versionIdsOf));
  return removed.every((id) => held.has(id));
}

/** A resolver rolls the write forward only from so many drives. No object has fewer data shards than a read quorum. */
function copiesToFinish({ size }: ErasureSet, { changes }: Attempt): number {
  return changes.some((change) => change?.kind === "put" && change.data.kind !== "none")
    ? readQuorum(size)
    : holdersMin(size);
}

/**
 * Helps drives to a write that half of the drives have in doubt. A resolver may find too few shards for that, but the
 * writer has all of them. True: the write is committed.
 */
async function finish(set: ErasureSet, { plan, changes, terms }: Attempt, round: VoteRound): Promise<boolean> {
  const { fence, voters } = round;
  const { key, quorum, fastQuorum = quorum } = plan;
  const holders = fencedHolders(voters);
  if (holders.length < readQuorum(set.size)) return false;
  const wanted = quorum - holders.length;
  const given = voters.map(({ has, fenced }, position) =>
    wanted > 0 && has === false && fenced?.promised === true && holders.some((one) => mayRollForward(fenced.state, one))
      ? (changes[position] ?? null)
      : null,
  );
  if (given.filter((change) => change !== null).length < wanted) return false;
  const answers = await callDrives(set, (drive, position) => {
    const change = given[position] ?? null;
    return change === null ? good(false) : drive.rollForward(key, fence, terms.stamp, change);
  });
  if (answers.filter((answer) => answer.ok && answer.value).length < wanted) return false;
  if (fastQuorum > quorum && !(await precommit(set, key, { fence, stamp: terms.stamp, quorum }))) return false;
  set.trace("roll forward", key, terms.stamp);
  return true;
}
