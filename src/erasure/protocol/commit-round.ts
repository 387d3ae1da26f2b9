/**
 * CommitRound: one COMMIT to the drives of a set. The round ends when enough drives have taken the commit and the
 * others had a moment to answer, when all have answered, or when only drives that hang are left and the protocol can go
 * on without them. A drive that can take the commit at once is called without
 * promises, because small writes consist of little else.
 *
 * A drive that answers after the end of the round is late. LateAnswers follows the late drives of one write, and its
 * subclass decides what each answer means (ADR 0023).
 */
import { assert } from "../../core/assert.ts";
import type { Watched } from "../../core/deadline-watch.ts";
import { bad, good, isAnswered } from "../../core/fan-out.ts";
import {
  type Change,
  type CommitAnswer,
  type CommitTerms,
  type CommitWaiter,
  type Drive,
  DriveError,
  type DriveOutcome,
  type ObjectPath,
} from "../../storage/drive/drive.ts";
import { WAIT_MS } from "../../storage/drive/wait-limits.ts";
import type { Clock } from "../../sys/clock.ts";
import type { BackgroundWork, Unfinished } from "../set/background-work.ts";
import { type Lateness, type Leaver, STRAGGLER_POLL_MS } from "../set/lateness.ts";

/** Between two looks of a patient round whether the nodes that it waits for are silent. */
const SILENCE_MS = 50;

/** A drive's answer to COMMIT; good(null) = the drive was not asked. */
export type RoundAnswer = DriveOutcome<CommitAnswer | null>;

export interface RoundRules {
  /** The number of drives that must have done their part. The size of the set: every drive is waited for. */
  readonly enough: number;
  /**
   * The write quorum, if drives that hang may be given up: once so many drives have done their part, or have answered
   * while one of them refused. Absent: every drive is waited for until `enough` are done.
   */
  readonly quorum?: number;
  /** The commit removes a version: a drive that does not have it has done its part. */
  readonly removes: boolean;
  /** The other drives are waited for until they hang, and not for a moment only. */
  readonly waitsForAll?: boolean;
}

/** The parts of an erasure set that a round needs. */
export interface RoundPlace {
  readonly size: number;
  readonly drives?: readonly (Pick<Drive, "isSilent"> | null)[];
  readonly lateness: Lateness;
  readonly clock: Clock;
}

/** Receives the answers that come after the end of the round. */
export interface LateListener {
  answered(position: number, answer: RoundAnswer): void;
}

export const NOT_ASKED = good(null);

export class CommitRound implements Leaver, Watched {
  ticks = 0;
  /**
   * Resolves at the end of the round with the answers by position; null = no answer yet. Late answers are still written
   * into this array until `tellLate` names a listener.
   */
  readonly over: Promise<readonly (RoundAnswer | null)[]>;
  private readonly answers: (RoundAnswer | null)[] = [];
  private left: number;
  private done = 0;
  private isRefused = false;
  private isWatched = false;
  /** For each straggler: its count of answered commits at the last poll, and for how many ms that has not changed. */
  private stalls: Map<number, { answered: number; ms: number }> | null = null;
  private isGivenUp = false;
  private isLeaving = false;
  private isOver = false;
  private listener: LateListener | null = null;
  private stopWaiting: (() => void) | null = null;
  private readonly resolve: (answers: readonly (RoundAnswer | null)[]) => void;
  private readonly reject: (error: unknown) => void;

  constructor(
    private readonly place: RoundPlace,
    private readonly key: ObjectPath,
    private readonly rules: RoundRules,
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<readonly (RoundAnswer | null)[]>();
    this.over = promise;
    this.resolve = resolve;
    this.reject = reject;
    this.left = place.size;
    for (let i = 0; i < place.size; i++) this.answers.push(null);
  }

  /** Sends COMMIT to the drive at a position. */
  ask(drive: Drive, position: number, change: Change, terms: CommitTerms): void {
    if (drive.local?.commitNow(this.key, change, terms, new Asked(this, position)) === true) return;
    drive.commit(this.key, change, terms).then(
      (answer) => this.heard(position, answer),
      (error: unknown) => this.broken(position, error),
    );
  }

  /** A drive reports failure as a value, so a rejection is a defect of this program. The commit may have been taken. */
  private broken(position: number, error: unknown): void {
    this.reject(error);
    this.answered(position, bad(new DriveError("Io", `a commit was broken off: ${String(error)}`)));
  }

  /** Records an answer that the drive itself gave. */
  heard(position: number, answer: DriveOutcome<CommitAnswer>): void {
    const { answered, isFailing } = this.place.lateness;
    answered[position] = (answered[position] as number) + 1;
    isFailing[position] = !answer.ok && (answer.error.code === "NoSpace" || answer.error.code === "ReadOnly");
    this.answered(position, answer);
  }

  /** Records the answer of the drive at a position. */
  answered(position: number, answer: RoundAnswer): void {
    this.left--;
    if (this.isGivenUp) this.countGivenUp(position, -1);
    if (this.listener !== null) {
      this.listener.answered(position, answer);
      return;
    }
    this.answers[position] = answer;
    if (this.isOver) return;
    if (hasDone(answer, this.rules.removes)) this.done++;
    else if (answer.ok && answer.value !== null) this.isRefused = true;
    if (this.left === 0) this.end();
    else if (this.done >= this.rules.enough) this.leave();
    else if (!this.isWatched && this.mayGoOn) {
      this.isWatched = true;
      this.place.lateness.stragglers.watch(this);
    }
  }

  /** Whether a precommit or a rollback could decide the write without the drives that have not answered. */
  private get mayGoOn(): boolean {
    const { quorum = Number.POSITIVE_INFINITY } = this.rules;
    return this.done >= quorum || (this.isRefused && this.place.size - this.left >= quorum);
  }

  /** Polls the stragglers, and gives them up if all of them hang. */
  late(): void {
    if (this.isOver || this.isLeaving) return;
    const stragglers = [...this.answers.keys()].filter((position) => this.answers[position] === null);
    if (stragglers.map((position) => this.hangs(position)).includes(false)) {
      this.ticks = 0;
      this.place.lateness.stragglers.watch(this);
      return;
    }
    this.isGivenUp = true;
    for (const position of stragglers) this.countGivenUp(position, 1);
    this.end();
  }

  /** A silent node is waited for: within two seconds it answers again, or is offline and its calls fail. */
  private hangs(position: number): boolean {
    const { lateness, drives } = this.place;
    const answered = lateness.answered[position] as number;
    this.stalls ??= new Map();
    const before = this.stalls.get(position) ?? { answered, ms: 0 };
    const isSilent = drives?.[position]?.isSilent === true;
    const ms = before.answered === answered && !isSilent ? before.ms + STRAGGLER_POLL_MS : 0;
    this.stalls.set(position, { answered, ms });
    return ms >= WAIT_MS.spare || (ms >= 2 * STRAGGLER_POLL_MS && lateness.isHanging(position));
  }

  private countGivenUp(position: number, more: 1 | -1): void {
    const { givenUp } = this.place.lateness;
    givenUp[position] = (givenUp[position] as number) + more;
  }

  /** Hands every later answer to the listener. */
  tellLate(listener: LateListener): void {
    this.listener = listener;
  }

  /**
   * Ends the round without the drives that have not answered: at once if all of them hang, after `WAIT_MS.commit` if
   * the round is patient, else after a moment, which is longer if one of them is behind.
   */
  private leave(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    const { lateness } = this.place;
    if (this.answers.every((answer, i) => answer !== null || lateness.isHanging(i))) this.end();
    else if (this.rules.waitsForAll === true) this.waitUnlessSilent(WAIT_MS.commit);
    else lateness.leaveSoon(this);
  }

  /** Ends the round after so many ms, or as soon as only drives of silent nodes are left. */
  private waitUnlessSilent(ms: number): void {
    const { drives, clock } = this.place;
    if (ms <= 0 || this.answers.every((answer, i) => answer !== null || drives?.[i]?.isSilent === true)) this.end();
    else this.stopWaiting = clock.after(SILENCE_MS, () => this.waitUnlessSilent(ms - SILENCE_MS));
  }

  leaveNow(): void {
    if (this.isOver) return;
    const { lateness, clock } = this.place;
    if (this.answers.some((answer, i) => answer === null && lateness.isBehind(i)))
      this.stopWaiting = clock.after(WAIT_MS.commitBehind, () => this.end());
    else this.end();
  }

  private end(): void {
    this.isOver = true;
    if (this.isWatched) this.place.lateness.stragglers.end(this);
    this.stopWaiting?.();
    this.resolve(this.answers);
  }
}

/** True if the drive has what the write brought, or lacks what it removed. */
function hasDone(answer: RoundAnswer, removes: boolean): boolean {
  if (!answer.ok || answer.value === null) return false;
  return answer.value.accepted || (removes && answer.value.reason === "missing");
}

class Asked implements CommitWaiter {
  constructor(
    private readonly round: CommitRound,
    private readonly position: number,
  ) {}

  answered(answer: DriveOutcome<CommitAnswer>): void {
    this.round.heard(this.position, answer);
  }
}

/** Follows the late drives of one write until all have answered and the work that followed from that is over. */
export abstract class LateAnswers implements Unfinished {
  /** One bit for each position that has not answered. */
  private late = 0;
  /** Work that followed from late answers and has not ended. */
  private readonly waiting: Promise<unknown>[] = [];
  private whenFinished: PromiseWithResolvers<void> | null = null;

  /** `bytes`: the memory that is kept for each late drive, roughly. */
  constructor(
    readonly bucket: string,
    private readonly bytes: number,
    private readonly lateness: Lateness,
    private readonly background: BackgroundWork,
  ) {}

  /** Called once for each late drive, with its answer. */
  protected abstract judge(position: number, answer: RoundAnswer): void;
  /** Called when all late drives have answered and the work passed to `waitFor` has ended. */
  protected abstract over(): void;

  /** Delays `over` until the work has ended. */
  protected waitFor(work: Promise<unknown>): void {
    if (!isAnswered(work)) this.waiting.push(work);
  }

  isLate(position: number): boolean {
    return (this.late & (1 << position)) !== 0;
  }

  /** Waits for the drives of the round that have not answered. */
  begin(round: CommitRound, answers: readonly (RoundAnswer | null)[]): void {
    for (let i = 0; i < answers.length; i++) {
      if (answers[i] !== null) continue;
      this.late |= 1 << i;
      this.lateness.add(i, this.bytes);
    }
    this.background.hold(this);
    round.tellLate(this);
  }

  finished(): Promise<void> {
    this.whenFinished ??= Promise.withResolvers<void>();
    return this.whenFinished.promise;
  }

  answered(position: number, answer: RoundAnswer): void {
    this.lateness.take(position, this.bytes);
    this.late &= ~(1 << position);
    this.judge(position, answer);
    if (this.late !== 0) return;
    if (this.waiting.every(isAnswered)) this.over();
    else this.background.track(this.waitForRest(), this.bucket);
    this.background.release(this);
    this.whenFinished?.resolve();
  }

  private async waitForRest(): Promise<void> {
    await Promise.all(this.waiting);
    this.over();
  }
}

/**
 * What a drive's answer says about a commit. "untouched": the drive failed before anything changed on it. "late": it
 * has not answered yet.
 */
export type CommitVote = "accepted" | "missing" | "refused" | "untouched" | "unknown" | "late";
export type CommitVerdict = "committed" | "refused" | "unknown";

/** "committed": W drives have it. "refused": W can no longer be reached. "unknown": neither is certain. */
export function judgeCommit(votes: readonly CommitVote[], quorum: number): CommitVerdict {
  assert(2 * quorum > votes.length, "any two write quorums share a drive");
  let done = 0;
  let never = 0;
  for (const vote of votes) {
    if (vote === "accepted" || vote === "missing") done++;
    else if (vote === "refused" || vote === "untouched") never++;
  }
  if (done >= quorum) return "committed";
  return never > votes.length - quorum ? "refused" : "unknown";
}

/** Translates a drive's error during a commit: could it have changed anything on the drive? */
export function voteOfError(error: DriveError): CommitVote {
  switch (error.code) {
    case "NoSpace":
    case "ReadOnly":
    case "NotFound":
    case "Denied":
    case "Faulty":
    case "Exists":
    case "NotEmpty":
    case "Corrupt":
      return "untouched";
    case "Io":
    case "Timeout":
      return "unknown";
  }
}
