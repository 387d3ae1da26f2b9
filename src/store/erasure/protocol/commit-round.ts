/**
 * CommitRound: one COMMIT to the drives of a set. The round ends when enough drives have accepted and the others have
 * had a grace period, when all have responded, or when only hung drives remain and the protocol can proceed without
 * them. Local drives are called without promises where possible, because that overhead dominates small writes.
 *
 * A drive that responds after the round has ended is late. LateResponses tracks the late drives of one write, and its
 * subclass decides what each response means (ADR 0023).
 */
import { assert } from "#base/core/assert.ts";
import type { Watched } from "#base/core/deadline-watch.ts";
import { bad, good, isFulfilled } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";
import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  type CommitWaiter,
  type Drive,
  DriveError,
  type DriveOutcome,
  type ObjectPath,
} from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import type { BackgroundWork, Unfinished } from "../set/background-work.ts";
import { type GraceWaiter, type Lateness, STRAGGLER_POLL_MS } from "../set/lateness.ts";
import { isDone, type RoundResponse, voteOf } from "./tally.ts";

/** How often a `waitsForAll` round checks whether the remaining nodes are missing heartbeats. */
const HEARTBEAT_POLL_MS = 50;

export interface RoundRules {
  /** The number of drives that must succeed. With the size of the set, every drive is waited for. */
  readonly enough: number;
  /**
   * Hung drives may be abandoned once this many drives have succeeded, or have responded with at least one refusal.
   * Absent: every drive is waited for until `enough` have succeeded.
   */
  readonly spareQuorum?: number;
  /** The commit removes a version, so a drive that does not have it counts as a success. */
  readonly removes: boolean;
  /** The remaining drives are waited for until they count as hung, not just for the grace period. */
  readonly waitsForAll?: boolean;
}

/** The parts of an erasure set that a round needs. */
export interface RoundSet {
  readonly size: number;
  readonly drives?: readonly (Pick<Drive, "isUnresponsive"> | null)[];
  readonly lateness: Lateness;
  readonly clock: Clock;
  isStalled?(position: number): boolean;
}

/** Receives the responses that arrive after the round has ended. */
export interface LateListener {
  onResponded(position: number, response: RoundResponse): void;
}

/** The response that is recorded for a drive which the writer has left out. */
export const NOT_SENT = good(null);

/** Collects the responses to one COMMIT. Call `send` or `onResponded` once for each position, then await `over`. */
export class CommitRound implements GraceWaiter, Watched {
  ticks = 0;
  /**
   * Resolves at the end of the round with the responses by position; null = none yet. Late responses are still written
   * into this array until `forwardLate` sets a listener.
   */
  readonly over: Promise<readonly (RoundResponse | null)[]>;
  private readonly responses: (RoundResponse | null)[] = [];
  private left: number;
  private done = 0;
  private isRefused = false;
  private isWatched = false;
  /** For each straggler: its count of completed commits at the last poll, and for how many ms that has not changed. */
  private stalls: Map<number, { responses: number; ms: number }> | null = null;
  private isAbandoned = false;
  private isLeaving = false;
  private isOver = false;
  private listener: LateListener | null = null;
  private stopWaiting: (() => void) | null = null;
  private readonly resolve: (responses: readonly (RoundResponse | null)[]) => void;
  private readonly reject: (error: unknown) => void;

  constructor(
    private readonly set: RoundSet,
    private readonly key: ObjectPath,
    private readonly rules: RoundRules,
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<readonly (RoundResponse | null)[]>();
    this.over = promise;
    this.resolve = resolve;
    this.reject = reject;

    this.left = set.size;
    for (let i = 0; i < set.size; i++) this.responses.push(null);
  }

  /** Sends COMMIT to the drive at a position. */
  send(drive: Drive, position: number, change: Change, terms: CommitTerms): void {
    if (drive.local?.commitNow(this.key, change, terms, new PendingResponse(this, position)) === true) return;

    drive.commit(this.key, change, terms).then(
      (response) => this.onResponse(position, response),
      (error: unknown) => this.broken(position, error),
    );
  }

  /** Fails the round, because drives return errors as values and a rejection is a bug. The vote is unknown. */
  private broken(position: number, error: unknown): void {
    this.reject(error);
    this.onResponded(position, bad(new DriveError("Io", `a commit was aborted: ${String(error)}`)));
  }

  /** Records a response that came from the drive itself. */
  onResponse(position: number, response: DriveOutcome<CommitResponse>): void {
    const { responseCounts, isFailing } = this.set.lateness;
    responseCounts[position] = (responseCounts[position] as number) + 1;
    isFailing[position] = !response.ok && (response.error.code === "NoSpace" || response.error.code === "ReadOnly");
    this.onResponded(position, response);
  }

  /** Records the result for the drive at a position. */
  onResponded(position: number, response: RoundResponse): void {
    assert(this.left > 0, "each drive responds to a commit once");
    this.left--;
    if (this.isAbandoned) this.countGivenUp(position, -1);

    if (this.listener !== null) {
      this.listener.onResponded(position, response);
      return;
    }

    this.responses[position] = response;
    if (this.isOver) return;

    const vote = voteOf(response, this.rules.removes);
    if (isDone(vote)) this.done++;
    else if (vote === "refused") this.isRefused = true;

    if (this.left === 0) this.end();
    else if (this.done >= this.rules.enough) this.leave();
    else if (!this.isWatched && this.mayProceed) {
      this.isWatched = true;
      this.set.lateness.stragglers.watch(this);
    }
  }

  /** Whether a precommit or a rollback could decide the write without the drives that have not responded. */
  private get mayProceed(): boolean {
    const { spareQuorum = Number.POSITIVE_INFINITY } = this.rules;
    return this.done >= spareQuorum || (this.isRefused && this.set.size - this.left >= spareQuorum);
  }

  /** Polls the stragglers, and abandons them if all are hung. */
  late(): void {
    if (this.isOver || this.isLeaving) return;

    const stragglers = [...this.responses.keys()].filter((position) => this.responses[position] === null);
    // Not `every`: each straggler's poll must be recorded.
    const hung = stragglers.filter((position) => this.pollHung(position));
    if (hung.length < stragglers.length) {
      this.ticks = 0;
      this.set.lateness.stragglers.watch(this);
      return;
    }

    this.isAbandoned = true;
    for (const position of stragglers) this.countGivenUp(position, 1);
    this.end();
  }

  /**
   * Records the drive's progress since the last poll, and returns whether it hangs. A node that is missing heartbeats
   * is waited for: within two seconds it recovers, or is offline and its calls fail.
   */
  private pollHung(position: number): boolean {
    const { lateness, drives } = this.set;
    const responses = lateness.responseCounts[position] as number;
    const isUnresponsive = drives?.[position]?.isUnresponsive === true;

    this.stalls ??= new Map();
    const before = this.stalls.get(position) ?? { responses, ms: 0 };
    const ms = before.responses === responses && !isUnresponsive ? before.ms + STRAGGLER_POLL_MS : 0;
    this.stalls.set(position, { responses, ms });

    if (!isUnresponsive && this.set.isStalled?.(position) === true) return true;
    return ms >= WAIT_MS.spare || (ms >= 2 * STRAGGLER_POLL_MS && lateness.isHanging(position));
  }

  private countGivenUp(position: number, more: 1 | -1): void {
    const { givenUp } = this.set.lateness;
    givenUp[position] = (givenUp[position] as number) + more;
  }

  /** Passes every later response to the listener. */
  forwardLate(listener: LateListener): void {
    this.listener = listener;
  }

  /**
   * Ends the round without the drives that have not responded: at once if all of them are hung, after `WAIT_MS.commit`
   * with `waitsForAll`, else after a grace period, which is longer if one of them lags behind.
   */
  private leave(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;

    const { lateness } = this.set;
    if (this.responses.every((response, i) => response !== null || lateness.isHanging(i))) this.end();
    else if (this.rules.waitsForAll === true) this.waitWhileResponsive(WAIT_MS.commit);
    else lateness.startGracePeriod(this);
  }

  /** Ends the round after `ms`, or as soon as only drives on nodes with missed heartbeats remain. */
  private waitWhileResponsive(ms: number): void {
    const { drives, clock } = this.set;
    const isAwaited = (response: RoundResponse | null, position: number): boolean =>
      response === null && drives?.[position]?.isUnresponsive !== true;

    if (ms <= 0 || !this.responses.some(isAwaited)) this.end();
    else this.stopWaiting = clock.after(HEARTBEAT_POLL_MS, () => this.waitWhileResponsive(ms - HEARTBEAT_POLL_MS));
  }

  /** Ends the round, after one more wait if a remaining drive is known to lag behind. */
  endGracePeriod(): void {
    if (this.isOver) return;

    const { lateness, clock } = this.set;
    const isAnyBehind = this.responses.some((response, i) => response === null && lateness.isBehind(i));
    if (isAnyBehind) this.stopWaiting = clock.after(WAIT_MS.commitBehind, () => this.end());
    else this.end();
  }

  private end(): void {
    this.isOver = true;
    if (this.isWatched) this.set.lateness.stragglers.end(this);
    this.stopWaiting?.();
    this.resolve(this.responses);
  }
}

class PendingResponse implements CommitWaiter {
  constructor(
    private readonly round: CommitRound,
    private readonly position: number,
  ) {}

  onResponded(response: DriveOutcome<CommitResponse>): void {
    this.round.onResponse(this.position, response);
  }
}

/** Tracks the late drives of one write until all have responded and the resulting work has finished. */
export abstract class LateResponses implements Unfinished {
  /** One bit for each position that has not responded. */
  private late = 0;
  /** Unfinished work that resulted from late responses. */
  private readonly waiting: Promise<unknown>[] = [];
  private whenFinished: PromiseWithResolvers<void> | null = null;

  /** Creates the tracker. `bytes` is the approximate memory that is retained for each late drive. */
  constructor(
    readonly bucket: string,
    private readonly bytes: number,
    private readonly lateness: Lateness,
    private readonly background: BackgroundWork,
  ) {}

  /** Called once for each late drive, with its response. */
  protected abstract onLateResponse(position: number, response: RoundResponse): void;

  /** Called when all late drives have responded and the work passed to `waitFor` has ended. */
  protected abstract over(): void;

  /** Delays `over` until the work has ended. */
  protected waitFor(work: Promise<unknown>): void {
    if (!isFulfilled(work)) this.waiting.push(work);
  }

  isLate(position: number): boolean {
    return (this.late & (1 << position)) !== 0;
  }

  /** Waits for the round's drives that have not responded. */
  begin(round: CommitRound, responses: readonly (RoundResponse | null)[]): void {
    for (let i = 0; i < responses.length; i++) {
      if (responses[i] !== null) continue;
      this.late |= 1 << i;
      this.lateness.add(i, this.bytes);
    }

    this.background.hold(this);
    round.forwardLate(this);
  }

  finished(): Promise<void> {
    this.whenFinished ??= Promise.withResolvers<void>();
    return this.whenFinished.promise;
  }

  onResponded(position: number, response: RoundResponse): void {
    assert(this.isLate(position), "a late drive gets its SETTLE or its hint once");
    this.lateness.take(position, this.bytes);
    this.late &= ~(1 << position);
    this.onLateResponse(position, response);
    if (this.late !== 0) return;

    if (this.waiting.every(isFulfilled)) this.over();
    else this.background.track(this.waitForRest(), this.bucket);
    this.background.release(this);
    this.whenFinished?.resolve();
  }

  private async waitForRest(): Promise<void> {
    await Promise.all(this.waiting);
    this.over();
  }
}
