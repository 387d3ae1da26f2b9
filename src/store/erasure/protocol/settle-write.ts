/**
 * The steps after a write has its quorum: the drives get SETTLE, now or when they respond, and a hint is recorded for
 * each drive that missed the write. The client waits for none of this.
 */
import { assert } from "#base/core/assert.ts";
import { isFulfilled } from "#base/core/fan-out.ts";
import { type DriveOutcome, nameOf, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { CommittedWrite } from "../set/damage.ts";
import { type ErasureSet, groupByNode, type Unsettled } from "../set/erasure-set.ts";
import { type Changes, type CommitPlan, isRemoval, removedIn } from "./commit-plan.ts";
import { type CommitRound, LateResponses } from "./commit-round.ts";
import { decideNewest } from "./resolve-doubt.ts";
import { type CommitVote, evaluateCommit, isDone, mayHold, type RoundResponse, voteOf } from "./tally.ts";

/** Approximate memory of a drive's record without inline data. */
const RECORD_BYTES = 1024;

/** A write that is acknowledged, or about to be. */
export interface Acknowledged {
  readonly plan: CommitPlan;
  readonly name: string;
  readonly stamp: Stamp;
  readonly votes: readonly CommitVote[];
  readonly changes: Changes;
  /** The request was not resent to any drive. */
  readonly isFirstTry: boolean;
}

/**
 * Records hints for the drives that missed the write. This happens before the response to the client, so that a clean
 * shutdown cannot lose them. A drive that overwrote an unreadable xl.meta gets one too: it lacks the other versions.
 */
export function addHintsForMissed(set: ErasureSet, done: Acknowledged, replacedDamaged: ReadonlySet<number>): void {
  const { plan, votes } = done;
  if (replacedDamaged.size === 0 && votes.every(isDone)) return;

  const missed = [...votes.keys()].filter((i) => (votes[i] !== "late" && !isDone(votes[i])) || replacedDamaged.has(i));
  if (replacedDamaged.size > 0) {
    set.resources.damage.report({ bucket: plan.key.bucket, path: plan.key.path, why: "missed-write" });
  }
  if (missed.length > 0) addHint(set, done, missed, replacedDamaged.size === 0);
}

/** Records a hint. Only a delete must name versions: a put that is healed later replaces the same versions again. */
function addHint(
  set: ErasureSet,
  { plan, stamp, changes }: Acknowledged,
  missed: readonly number[],
  isIntact: boolean,
): void {
  set.hints?.addHint({ key: plan.key, stamp, removed: removedIn(changes) }, missed, isIntact);
}

/** Resolves an earlier in-doubt write that blocks this one. True if it no longer blocks. */
export async function decideDoubt(set: ErasureSet, key: ObjectPath, background: BackgroundWork): Promise<boolean> {
  const { kind, ...decided } = await decideNewest(set, key);
  if (kind !== "settled") return kind !== "waiting";

  settleInBackground(set, { key, ...decided }, background);
  return true;
}

/**
 * Settles a write that was resolved under a fence. Until the drives have the SETTLE, the key's next commit carries it.
 */
export function settleInBackground(set: ErasureSet, decided: CommittedWrite, background: BackgroundWork): void {
  set.unsettled.set(nameOf(decided.key), withoutLateDrives(decided.stamp));
  background.track(settleDecided(set, decided), decided.key.bucket);
}

/** Sends SETTLE to the drives. What they cannot do at once continues after the response to the client. */
export function settle(set: ErasureSet, done: Acknowledged, background: BackgroundWork): void {
  const { plan, name, stamp, votes } = done;
  assertFastQuorum(done);

  if (!votes.every(isDone)) reportMissed(set, plan.key);
  else if (done.isFirstTry) plan.takenByAll?.();

  const settling = sendSettle(set, done);
  if (settling.every(isFulfilled)) {
    set.unsettled.delete(name); // every drive has settled it
    return;
  }

  set.unsettled.set(name, withoutLateDrives(stamp));
  background.track(settleSlowly(set, done, settling), plan.key.bucket);
}

function assertFastQuorum({ plan, votes }: Acknowledged): void {
  const verdict = evaluateCommit(votes, plan.quorums.fastQuorum);
  assert(verdict === "committed", "no write is settled in one round below its fast quorum");
}

/**
 * Reports the key for healing if the set has no hint store. A hint store already knows which drives missed the write.
 */
function reportMissed(set: ErasureSet, { bucket, path }: ObjectPath): void {
  if (set.hints === null) set.resources.damage.report({ bucket, path, why: "missed-write" });
}

async function settleSlowly(
  set: ErasureSet,
  done: Acknowledged,
  settling: readonly Promise<DriveOutcome<void>>[],
): Promise<void> {
  await Promise.all(settling);
  forgetUnsettled(set, done.name, done.stamp);
}

/** Settles a write to which some drives have not responded. Each of those gets its SETTLE when it responds. */
export function settleWithLate(
  set: ErasureSet,
  done: Acknowledged,
  of: { readonly round: CommitRound; readonly responses: readonly (RoundResponse | null)[] },
  background: BackgroundWork,
): void {
  const { plan, name, votes } = done;
  assertFastQuorum(done);
  if (votes.some((vote) => vote !== "late" && !isDone(vote))) reportMissed(set, plan.key);

  const late = new LateVotes(set, done, background);
  set.unsettled.set(name, late);
  late.begin(of.round, of.responses);
}

/** Tracks the late drives of one acknowledged write. The other drives get their SETTLE at once. */
class LateVotes extends LateResponses implements Unsettled {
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
    for (const settling of sendSettle(set, done)) this.waitFor(settling);
  }

  get stamp(): Stamp {
    return this.done.stamp;
  }

  protected onLateResponse(position: number, response: RoundResponse): void {
    const { set, done } = this;
    const { plan, stamp } = done;
    const vote = voteOf(response, isRemoval(plan));
    if (!isDone(vote)) {
      this.isTakenByAll = false;
      addHint(set, done, [position], true);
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

function withoutLateDrives(stamp: Stamp): Unsettled {
  return { stamp, isLate: () => false, finished: () => Promise.resolve() };
}

/** Sends SETTLE to every drive that may have the stamp, including those whose vote is unknown. */
function sendSettle(set: ErasureSet, { plan, stamp, votes }: Acknowledged): readonly Promise<DriveOutcome<void>>[] {
  const responses: Promise<DriveOutcome<void>>[] = [];
  let remote: number[] | null = null;
  for (let i = 0; i < votes.length; i++) {
    const drive = set.drives[i];
    if (drive == null || !mayHold(votes[i])) continue;
    if (drive.node === undefined) responses.push(drive.settle(plan.key, stamp));
    else if (remote === null) remote = [i];
    else remote.push(i);
  }

  if (remote === null) return responses;
  for (const { node, drives } of groupByNode(set.drives, remote)) responses.push(node.settle(drives, plan.key, stamp));
  return responses;
}

/** Sends SETTLE to all drives, and records a hint for each drive that fails. */
async function settleDecided(set: ErasureSet, decided: CommittedWrite): Promise<void> {
  const { key, stamp } = decided;
  set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "missed-write" });
  const settled = await set.each((drive) => drive.settle(key, stamp, true));

  const unresponsive = [...settled.keys()].filter((i) => settled[i]?.ok === false);
  if (unresponsive.length > 0) set.hints?.addHint(decided, unresponsive, true);
  forgetUnsettled(set, nameOf(key), stamp);
}

function forgetUnsettled(set: ErasureSet, name: string, stamp: Stamp): void {
  if (set.unsettled.get(name)?.stamp === stamp) set.unsettled.delete(name);
}
