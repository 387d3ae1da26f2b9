/**
 * CommitRound: one COMMIT to the drives of a set. The round ends when enough drives have taken the commit and the
 * others had a moment to answer, or when all have answered. A drive that can take the commit at once is called without
 * promises, because small writes consist of little else.
 *
 * A drive that answers after the end of the round is late. LateAnswers follows the late drives of one write, and its
 * subclass decides what each answer means. Lateness counts the bytes that each drive is late with: a write waits a
 * little for a drive that is behind, and a drive that hangs is sent no more than memory may hold (ADR 0023).
 */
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
import type { BackgroundWork, Unfinished } from "./background-work.ts";

/** A drive that is late with more bytes than this is behind: a write waits for it a little longer. */
const BEHIND_BYTES = 1024 * 1024;
/** A drive that is late with more bytes than this is not asked. The commits that it misses are owed to it. */
const FULL_BYTES = 16 * 1024 * 1024;

/** Between two looks of a patient round whether the nodes that it waits for are silent. */
const SILENCE_MS = 50;

/** A drive's answer to COMMIT; good(null) = the drive was not asked. */
export type RoundAnswer = DriveOutcome<CommitAnswer | null>;

export interface RoundRules {
  /** The number of drives that must have done their part. The size of the set: every drive is waited for. */
  readonly enough: number;
  /** The commit removes a version: a drive that does not have it has done its part. */
  readonly removes: boolean;
  /** The other drives are waited for until they hang, and not for a moment only. */
  readonly isPatient?: boolean;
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

export class CommitRound implements Leaver {
  /**
   * Resolves at the end of the round with the answers by position; null = no answer yet. Late answers are still written
   * into this array until `tellLate` names a listener.
   */
  readonly over: Promise<readonly (RoundAnswer | null)[]>;
  private readonly answers: (RoundAnswer | null)[] = [];
  private left: number;
  private done = 0;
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
    if (drive.near?.commitNow(this.key, change, terms, new Asked(this, position)) === true) return;
    drive.commit(this.key, change, terms).then(
      (answer) => this.answered(position, answer),
      (error: unknown) => this.broken(position, error),
    );
  }

  /** A drive reports failure as a value, so a rejection is a defect of this program. The commit may have been taken. */
  private broken(position: number, error: unknown): void {
    this.reject(error);
    this.answered(position, bad(new DriveError("Io", `a commit was broken off: ${String(error)}`)));
  }

  /** Records the answer of the drive at a position. */
  answered(position: number, answer: RoundAnswer): void {
    this.left--;
    if (this.listener !== null) {
      this.listener.answered(position, answer);
      return;
    }
    this.answers[position] = answer;
    if (this.isOver) return;
    if (hasDone(answer, this.rules.removes)) this.done++;
    if (this.left === 0) this.end();
    else if (this.done >= this.rules.enough) this.leave();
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
    else if (this.rules.isPatient === true) this.waitUnlessSilent(WAIT_MS.commit);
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
    this.round.answered(this.position, answer);
  }
}

/** Something that leaves the late drives behind when its moment is over. */
interface Leaver {
  leaveNow(): void;
}

export class Lateness {
  private leaving: Leaver[] = [];
  private readonly bytes: number[] = [];
  /** By position: when the drive answered last, or began to be late. Milliseconds of `Clock.elapsedMs`. */
  private readonly movedMs: number[] = [];

  /** `size`: the number of drives in the set. */
  constructor(
    size: number,
    private readonly clock: Clock,
  ) {
    for (let i = 0; i < size; i++) {
      this.bytes.push(0);
      this.movedMs.push(0);
    }
  }

  /** Calls `leaveNow` after `WAIT_MS.commitGrace`. One timer serves everybody who waits. */
  leaveSoon(leaver: Leaver): void {
    if (this.leaving.push(leaver) > 1) return;
    this.clock.after(WAIT_MS.commitGrace, () => {
      const now = this.leaving;
      this.leaving = [];
      for (const each of now) each.leaveNow();
    });
  }

  add(position: number, bytes: number): void {
    if (this.of(position) === 0) this.movedMs[position] = this.clock.elapsedMs();
    this.bytes[position] = this.of(position) + bytes;
  }
  take(position: number, bytes: number): void {
    this.bytes[position] = this.of(position) - bytes;
    this.movedMs[position] = this.clock.elapsedMs();
  }
  of(position: number): number {
    return this.bytes[position] as number;
  }
  /** The drive is late with much, and still answers. */
  isBehind(position: number): boolean {
    return this.of(position) > BEHIND_BYTES && !this.isHanging(position);
  }
  isHanging(position: number): boolean {
    return this.of(position) > 0 && this.clock.elapsedMs() - (this.movedMs[position] as number) >= WAIT_MS.commit;
  }
  isFull(position: number): boolean {
    return this.of(position) > FULL_BYTES;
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
