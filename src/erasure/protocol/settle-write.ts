/**
 * What follows when a write has its quorum: the drives are told that it is settled, now or when they answer, and what a
 * drive missed is owed to it. The client does not wait for any of it.
 */
import { assert } from "../../core/assert.ts";
import { isAnswered } from "../../core/fan-out.ts";
import { type Change, type DriveOutcome, nameOf, type ObjectPath, type Stamp } from "../../storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { Committed } from "../set/damage.ts";
import { type ErasureSet, groupByNode, type Unsettled } from "../set/erasure-set.ts";
import {
  type CommitRound,
  type CommitVote,
  judgeCommit,
  LateAnswers,
  type RoundAnswer,
  voteOfError,
} from "./commit-round.ts";
import type { KeyReading } from "./judge-key.ts";
import type { PoolReading } from "./read-version.ts";
import { decideNewest } from "./resolve-doubt.ts";

/** The memory for a drive's record without inline data, roughly. */
const RECORD_BYTES = 1024;

export type Changes = readonly (Change | null)[];

export interface CommitPlan {
  readonly key: ObjectPath;
  /** W: so many drives must take the change. */
  readonly quorum: number;
  /**
   * So many drives commit it in one round, with shards to spare. With fewer it takes a precommit. Default: `quorum`.
   */
  readonly fastQuorum?: number;
  /** So many drives are waited for unless they hang, although fewer would do. Default: `fastQuorum`. */
  readonly wanted?: number;
  /**
   * Called after a rollback with the drives that did not take the change. `mayPass`: they have not failed, and may take
   * the next attempt. True: the change is to be planned again without them.
   */
  readonly giveUpOn?: (positions: readonly number[], mayPass: boolean) => boolean;
  /** Called if the change was committed after its first round, with the positions of the drives that missed that. */
  readonly missedBy?: (positions: readonly number[]) => void;
  /** The change removes a version: a drive that does not have it has done its part. */
  readonly removes: boolean;
  /** The client is told the same whether this removal took the version or another one did. */
  readonly isPlainRemoval?: boolean;
  /** The commit waits for every drive that does not hang, because the next step asks every drive for the result. */
  readonly wantsAll?: boolean;
  /** The change for each drive, by position. Null: the drive failed while data were staged, and cannot take it. */
  changesAt(stamp: Stamp): Changes;
  /** What was read under the lock. A drive that has something else by now refuses the change. Null = no condition. */
  readonly reading: KeyReading | null;
  /** The highest stamp that other pools have of the key. The commit's stamp must be above it. */
  readonly above?: Stamp;
  /** What was read in other pools, if the change rests on that too (other-pools.ts). */
  readonly elsewhere?: readonly PoolReading[] | undefined;
  /**
   * Called if every drive has accepted the first try. No call reads the memory of the changes then. After any other
   * outcome one may: a drive that hangs, or a connection that has not sent it.
   */
  readonly takenByAll?: (() => void) | undefined;
}

export function voteOf(plan: CommitPlan, outcome: RoundAnswer): CommitVote {
  if (!outcome.ok) return voteOfError(outcome.error);
  if (outcome.value === null) return "untouched";
  if (outcome.value.accepted) return "accepted";
  return outcome.value.reason === "missing" && plan.removes ? "missing" : "refused";
}

/** True if the drive has what the write brought, or lacks what it removed. */
function isDone(vote: CommitVote | undefined): boolean {
  return vote === "accepted" || vote === "missing";
}

/** A write that is acknowledged, or about to be. */
export interface Acknowledged {
  readonly plan: CommitPlan;
  readonly name: string;
  readonly stamp: Stamp;
  readonly votes: readonly CommitVote[];
  readonly changes: Changes;
  /** No drive was asked twice. */
  readonly isFirstTry: boolean;
}

/**
 * Notes which drives missed the write. It does so before the client is answered, so that a clean stop cannot forget it.
 * A drive that began anew is noted too: it lacks the other versions.
 */
export function addHintsForMissed(set: ErasureSet, done: Acknowledged, anew: ReadonlySet<number>): void {
  const { plan, votes } = done;
  if (anew.size === 0 && votes.every(isDone)) return;
  const missed = [...votes.keys()].filter((i) => (votes[i] !== "late" && !isDone(votes[i])) || anew.has(i));
  if (anew.size > 0) set.resources.damage.report({ bucket: plan.key.bucket, path: plan.key.path, why: "missed-write" });
  if (missed.length > 0) addHint(set, done, missed);
}

/** Notes a debt. Only a delete has to name versions: a put that is healed later replaces the same versions again. */
function addHint(set: ErasureSet, { plan, stamp, changes }: Acknowledged, missed: readonly number[]): void {
  set.hints?.addHint({ key: plan.key, stamp, removed: removedIn(changes) }, missed);
}

/** The ids of the versions that the changes remove, if they do. */
export function removedIn(changes: Changes): readonly string[] {
  const change = changes.find((found) => found !== null);
  if (change?.kind === "delete-versions") return change.versionIds;
  return change?.kind === "delete-version" ? [change.versionId] : [];
}

/** Decides an earlier write that is in doubt and blocks this one. True if it no longer blocks. */
export async function decideDoubt(set: ErasureSet, key: ObjectPath, background: BackgroundWork): Promise<boolean> {
  const { kind, stamp, removed } = await decideNewest(set, key);
  if (kind !== "settled") return kind !== "waiting";
  settleInBackground(set, { key, stamp, removed }, background);
  return true;
}

/** Settles a write that was decided under a fence. Until the drives know, the next commit of the key tells them. */
export function settleInBackground(set: ErasureSet, decided: Committed, background: BackgroundWork): void {
  set.unsettled.set(nameOf(decided.key), answeredByAll(decided.stamp));
  background.track(settleDecided(set, decided), decided.key.bucket);
}

/** Tells the drives that the write is settled. What they cannot do at once goes on after the client's answer. */
export function settle(set: ErasureSet, done: Acknowledged, background: BackgroundWork): void {
  const { plan, name, stamp, votes } = done;
  assert(judgeCommit(votes, plan.quorum) === "committed", "no write is settled below its quorum");
  if (!votes.every(isDone)) reportMissed(set, plan.key);
  else if (done.isFirstTry) plan.takenByAll?.();
  const told = tellSettled(set, done);
  if (told.every(isAnswered)) {
    set.unsettled.delete(name); // every drive has been told
    return;
  }
  set.unsettled.set(name, answeredByAll(stamp));
  background.track(settleSlowly(set, done, told), plan.key.bucket);
}

/**
 * Reports the key to be healed if the set has no debt book. A debt book knows already which drives missed the write.
 */
function reportMissed(set: ErasureSet, { bucket, path }: ObjectPath): void {
  if (set.hints === null) set.resources.damage.report({ bucket, path, why: "missed-write" });
}

async function settleSlowly(
  set: ErasureSet,
  done: Acknowledged,
  told: readonly Promise<DriveOutcome<void>>[],
): Promise<void> {
  await Promise.all(told);
  forgetUnsettled(set, done.name, done.stamp);
}

/** Settles a write that some drives have not answered. Each of these is told when it answers. */
export function settleWithLate(
  set: ErasureSet,
  done: Acknowledged,
  of: { readonly round: CommitRound; readonly answers: readonly (RoundAnswer | null)[] },
  background: BackgroundWork,
): void {
  const { plan, name, votes } = done;
  assert(judgeCommit(votes, plan.quorum) === "committed", "no write is settled below its quorum");
  if (votes.some((vote) => vote !== "late" && !isDone(vote))) reportMissed(set, plan.key);
  const late = new LateVotes(set, done, background);
  set.unsettled.set(name, late);
  late.begin(of.round, of.answers);
}

/** Follows the late drives of one acknowledged write. The other drives are told at once that it is settled. */
class LateVotes extends LateAnswers implements Unsettled {
  private isTakenByAll: boolean;

  constructor(
    private readonly set: ErasureSet,
    private readonly done: Acknowledged,
    background: BackgroundWork,
  ) {
    const { plan, votes, changes } = done;
    const change = changes[votes.indexOf("late")];
    const shard = change?.kind === "put" && change.data.kind === "inline" ? change.data.bytes.length : 0;
    // The changes hold the shards of all drives.
    super(plan.key.bucket, RECORD_BYTES + shard * set.size, set.lateness, background);
    this.isTakenByAll = done.isFirstTry && votes.every((vote) => vote === "late" || isDone(vote));
    for (const told of tellSettled(set, done)) this.waitFor(told);
  }

  get stamp(): Stamp {
    return this.done.stamp;
  }

  protected judge(position: number, answer: RoundAnswer): void {
    const { set, done } = this;
    const { plan, stamp } = done;
    const vote = voteOf(plan, answer);
    if (!isDone(vote)) {
      this.isTakenByAll = false;
      addHint(set, done, [position]);
      reportMissed(set, plan.key);
    }
    const drive = set.drives[position] ?? null;
    if (drive !== null && mayHold(vote)) this.waitFor(drive.settle(plan.key, stamp));
  }

  protected over(): void {
    if (this.isTakenByAll) this.done.plan.takenByAll?.();
    forgetUnsettled(this.set, this.done.name, this.stamp);
  }
}

function answeredByAll(stamp: Stamp): Unsettled {
  return { stamp, isLate: () => false };
}

/** True if the drive may have taken the write. */
export function mayHold(vote: CommitVote | undefined): boolean {
  return vote === "accepted" || vote === "unknown";
}

/** Tells every drive that may have the stamp that it is settled. A drive whose answer is unknown may have taken it. */
function tellSettled(set: ErasureSet, { plan, stamp, votes }: Acknowledged): readonly Promise<DriveOutcome<void>>[] {
  const answers: Promise<DriveOutcome<void>>[] = [];
  let remote: number[] | null = null;
  for (let i = 0; i < votes.length; i++) {
    const drive = set.drives[i];
    if (drive == null || !mayHold(votes[i])) continue;
    if (drive.node === undefined) answers.push(drive.settle(plan.key, stamp));
    else if (remote === null) remote = [i];
    else remote.push(i);
  }
  if (remote !== null)
    for (const { node, drives } of groupByNode(set.drives, remote)) answers.push(node.settle(drives, plan.key, stamp));
  return answers;
}

/** A drive that does not answer now is owed the write. */
async function settleDecided(set: ErasureSet, decided: Committed): Promise<void> {
  const { key, stamp } = decided;
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  const settled = await set.each((drive) => drive.settle(key, stamp));
  const silent = [...settled.keys()].filter((i) => settled[i]?.ok === false);
  if (silent.length > 0) set.hints?.addHint(decided, silent);
  forgetUnsettled(set, nameOf(key), stamp);
}

function forgetUnsettled(set: ErasureSet, name: string, stamp: Stamp): void {
  if (set.unsettled.get(name)?.stamp === stamp) set.unsettled.delete(name);
}
