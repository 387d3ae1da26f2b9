/**
 * fateOf: finds out what became of a write that could not be taken back, because another node decides on it
 * (docs/protocol.md §3.6). A fence keeps drives that lack the write from being given it by others. Then each drive says
 * whether it has the write.
 *
 * That a few drives have the write settled does not prove that it counts. Resolvers also settle a refused write when a
 * later one has replaced its version, because they cannot tell the difference.
 */
import { good } from "../../core/fan-out.ts";
import type { CommitTerms, DriveOutcome, FenceAnswer, Stamp } from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import { isReadable } from "../../storage/xl-meta/xl-meta.ts";
import { keepsVersion } from "../set/doubts.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { type CommitVote, deleteQuorum } from "../set/quorum.ts";
import type { Contest } from "./contest.ts";
import { type Changes, type CommitPlan, mayHold } from "./settle-write.ts";

/** How often the drives are asked, unless rivals are in the way. */
const LOOKS = 5;
/** A refusal proves something for so many ms. Later its drive may have been replaced and rebuilt. */
const REFUSAL_MS = 10_000;

/** What the drives are asked in one attempt. */
export interface Asking {
  readonly plan: CommitPlan;
  readonly changes: Changes;
  readonly terms: CommitTerms;
  /** When the attempt began, by `Clock.elapsedMs`. */
  readonly askedMs: number;
}

/** What became of a write that did not reach its quorum. "gone": it has no effect, and never will have one. */
export type Fate = "committed" | "gone" | "unknown";

/** What one drive says. */
interface Witness {
  readonly vote: CommitVote | undefined;
  /** Null: the drive did not answer the fence. */
  readonly fenced: FenceAnswer | null;
  /** Null: the drive did not tell, or may still be given the write. */
  readonly has: boolean | null;
  readonly isInDoubt: boolean;
  /** The write is a removal, and the drive still has the version. */
  readonly keeps: boolean;
}

/**
 * True if readers may count a removal that was refused: for them a drive without the version has done its part,
 * whatever it has answered. Such a removal must not be taken back without a fence.
 */
export function mayBeCounted(asking: Asking, votes: readonly CommitVote[]): boolean {
  // After a guess nobody knows what the drives that refused it have.
  const isGuess = asking.plan.reading?.isGuess === true;
  const done = votes.filter((vote, i) => mayHold(vote) || isGuess || hadNothingToRemove(asking, i));
  return asking.plan.removes && votes.some(mayHold) && done.length >= asking.plan.quorum;
}

/** True if the write is a removal, and the drive did not have the version when it was read. */
function hadNothingToRemove({ plan: { reading }, changes }: Asking, position: number): boolean {
  const change = changes[position];
  const state = reading?.states[position];
  if (change?.kind !== "delete-version" || state === undefined || state.lacksKeys === true) return false;
  const version = reading?.merged.versions.find(({ header }) => header.versionId === change.versionId);
  return isReadable(state.meta) && version?.copies.includes(position) === false;
}

/** True if the drive has promised, and counts for a removal although it has not taken it. */
function isRidOfVersion(asking: Asking, { fenced, keeps }: Witness, position: number): boolean {
  if (fenced?.promised !== true || keeps) return false;
  if (asking.plan.reading?.isGuess !== true) return hadNothingToRemove(asking, position);
  const { meta, prev, lacksKeys } = fenced.state;
  return meta === null && prev === null && lacksKeys !== true;
}

/** `votes`: the answers to the write itself. */
export async function fateOf(
  set: ErasureSet,
  asking: Asking,
  votes: readonly CommitVote[],
  contest: Contest,
): Promise<Fate> {
  const { quorum, removes } = asking.plan;
  let isRivalled = false;
  for (let look = 0; look < LOOKS || (isRivalled && (await contest.mayTryAgain())); look++) {
    await contest.pause();
    const { fence, witnesses } = await hear(set, asking, votes);
    const holders = witnesses.filter(({ has }) => has === true);
    // No write passes half of the drives without deciding this one first. A removal is proven by what is left.
    const isProof = removes
      ? witnesses.filter(({ fenced, keeps }) => fenced !== null && !keeps).length >= quorum
      : holders.length > set.size - deleteQuorum(set.size);
    if (holders.length >= quorum || (isProof && holders.some(({ isInDoubt }) => !isInDoubt))) return "committed";
    const isWithout = (witness: Witness, i: number): boolean =>
      witness.has === true || isRidOfVersion(asking, witness, i);
    if (holders.length > 0 && witnesses.filter(isWithout).length >= quorum) return "committed";
    const isShort = witnesses.filter(({ has }) => has === false).length > set.size - quorum;
    if (isShort && (await isGone(set, asking, fence, witnesses))) return "gone";
    isRivalled =
      witnesses.every(({ fenced }) => fenced !== null) &&
      witnesses.some(({ fenced, isInDoubt }) => isInDoubt || fenced?.promised === false);
  }
  return "unknown";
}

/** Fences the drives, and asks those that nobody can give the write any more whether they have it. */
async function hear(
  set: ErasureSet,
  { plan: { key }, changes, terms }: Asking,
  votes: readonly CommitVote[],
): Promise<{ readonly fence: Stamp; readonly witnesses: readonly Witness[] }> {
  let highest = terms.stamp;
  for (const state of await set.each((drive) => drive.read(key)))
    if (state.ok) highest = later(highest, later(state.value.promised, state.value.stamp));
  const fence = set.resources.stamps.above(highest);
  const fences = await set.each((drive) => drive.fence(key, fence));
  const answers = await set.each((drive, i) => {
    const change = changes[i] ?? null;
    if (change === null || !isClosedTo(fences[i], terms.stamp)) return Promise.resolve(good(null));
    return drive.commit(key, change, terms);
  });
  const witnesses = answers.map((answer, i): Witness => {
    const fenced = fences[i]?.ok === true ? fences[i].value : null;
    const has = answer.ok && answer.value !== null ? answer.value.accepted : null;
    const isInDoubt = fenced !== null && fenced.state.prev !== null && fenced.state.stamp === terms.stamp;
    const change = changes[i];
    const isKept = fenced !== null && change?.kind === "delete-version" && !isInDoubt;
    const keeps = isKept && keepsVersion(fenced.state, change.versionId, terms.stamp);
    return { vote: votes[i], fenced, has, isInDoubt, keeps };
  });
  return { fence, witnesses };
}

/** True if nobody can give the write to the drive any more: it has promised, or has settled a newer one. */
function isClosedTo(answer: DriveOutcome<FenceAnswer> | undefined, stamp: Stamp): boolean {
  if (answer?.ok !== true) return false;
  const { promised, state } = answer.value;
  return promised || (state.prev ?? state).stamp > stamp;
}

/**
 * Takes back a write that too few drives have. It is gone if every drive that may have taken it confirms that: others
 * may count a drive that came back empty for it. It is also gone if it is in doubt nowhere, and so many drives that
 * refused it, or that keep the version which it removes, show that it never had its quorum.
 */
async function isGone(set: ErasureSet, asking: Asking, fence: Stamp, witnesses: readonly Witness[]): Promise<boolean> {
  const { plan, terms, askedMs } = asking;
  const isRefuser = ({ vote, has, fenced }: Witness): boolean =>
    vote === "refused" && has === false && fenced?.state.lacksKeys !== true;
  const answers = await set.each((drive, i) => {
    const witness = witnesses[i] as Witness;
    const isAsked = mayHold(witness.vote) || isRefuser(witness);
    return isAsked ? drive.restore(plan.key, fence, terms.stamp) : Promise.resolve(good(true));
  });
  const confirms = (i: number): boolean => answers[i]?.ok === true && answers[i].value;
  const keepers = witnesses.filter(({ vote }, i) => mayHold(vote) && !confirms(i));
  if (keepers.length === 0) return true;
  if (keepers.some(({ fenced, isInDoubt }) => fenced === null || isInDoubt)) return false;
  if (plan.removes) return witnesses.filter(({ keeps }) => keeps).length > set.size - plan.quorum;
  const refusers = witnesses.filter((witness, i) => isRefuser(witness) && confirms(i));
  return refusers.length > set.size - plan.quorum && set.clock.elapsedMs() - askedMs < REFUSAL_MS;
}
