/**
 * DriveTimeouts: waits for calls to the drives of a set, up to a limit (storage/drive/wait-limits.ts defines *slow* and
 * *hangs*). A call that is given up goes on, and its drive counts as hanging until that call ends. So only the first
 * request pays for a drive that hangs. If more drives are slow than the parity can replace, the cause is load, and no
 * call is given up.
 *
 * A drive whose node is silent hangs at once, by the same rule: the node may be dead, frozen or cut off.
 */

import { DeadlineWatch, type Watched } from "../../core/deadline-watch.ts";
import { isAnswered } from "../../core/fan-out.ts";
import type { Clock } from "../../sys/clock.ts";

/** Between two looks whether the nodes of the drives that are waited for are silent. */
const SILENCE_MS = 100;

/** A question to the drive at a position of the set, and the answer to come. */
export interface PendingAnswer<T> {
  readonly position: number;
  readonly answer: Promise<T>;
}

export class DriveTimeouts {
  private readonly watch: DeadlineWatch;
  private readonly silenceWatch: DeadlineWatch;
  /** By position: calls under way that have taken over half of the limit, and calls that were given up. */
  private readonly slow: number[] = [];
  private readonly givenUp: number[] = [];

  /**
   * For a set of `size` drives, of which `parity` may be missing. A call is given up between `limitMs` and 1.25 *
   * `limitMs`. `isSilent`: whether the node of the drive at a position says nothing; null = no drive has another node.
   */
  constructor(
    size: number,
    private readonly parity: number,
    clock: Clock,
    limitMs: number,
    private readonly isSilent: ((position: number) => boolean) | null = null,
  ) {
    this.silenceWatch = new DeadlineWatch((ms, run) => clock.after(ms, run), SILENCE_MS);
    this.watch = new DeadlineWatch((ms, run) => clock.after(ms, run), limitMs / 2);
    for (let i = 0; i < size; i++) {
      this.slow.push(0);
      this.givenUp.push(0);
    }
  }

  isHanging(position: number): boolean {
    return (this.givenUp[position] as number) > 0 || this.isCutOff(position);
  }

  /** When more nodes are silent than the parity can replace, the cause is this machine's load or network. */
  private isCutOff(position: number): boolean {
    if (this.isSilent?.(position) !== true) return false;
    let silent = 0;
    for (let i = 0; i < this.slow.length; i++) if (this.isSilent(i)) silent++;
    return silent <= this.parity;
  }

  /** The answers in the order of the calls; null = given up. Rejects with the first call that rejects. */
  wait<T extends object>(positions: readonly number[], answers: readonly Promise<T>[]): Promise<(T | null)[]> {
    const { promise, resolve, reject } = Promise.withResolvers<(T | null)[]>();
    const calls = new WatchedCalls<T>(this, positions, resolve);
    this.watch.watch(calls);
    if (this.isSilent !== null) this.lookForSilence(calls);
    for (let i = 0; i < answers.length; i++)
      (answers[i] as Promise<T>).then((value) => calls.answered(i, value), reject);
    return promise;
  }

  private lookForSilence<T extends object>(calls: WatchedCalls<T>): void {
    this.silenceWatch.begin(() => {
      if (calls.isOver) return;
      if (calls.isLeftTo((position) => this.isCutOff(position))) calls.giveUp();
      else this.lookForSilence(calls);
    });
  }

  /**
   * Hands over the answers that come in time, in the order of the questions, and returns the questions without an
   * answer. It does not wait for a drive that already hangs.
   */
  async hear<T extends object>(
    asked: readonly PendingAnswer<T>[],
    take: (position: number, answer: T) => void,
  ): Promise<readonly PendingAnswer<T>[]> {
    const waited = asked.filter(({ position, answer }) => isAnswered(answer) || !this.isHanging(position));
    const answers = waited.map(({ answer }) => answer);
    const found = answers.every(isAnswered)
      ? await Promise.all(answers)
      : await this.wait(
          waited.map(({ position }) => position),
          answers,
        );
    const unheard = new Set(asked);
    for (const [i, answer] of found.entries()) {
      if (answer === null) continue;
      const query = waited[i] as PendingAnswer<T>;
      unheard.delete(query);
      take(query.position, answer);
    }
    return [...unheard];
  }

  /** Called by WatchedCalls when all calls have ended. */
  over(calls: Watched): void {
    this.watch.end(calls);
  }
  /** Called by WatchedCalls to wait for half of the limit once more. */
  again(calls: Watched): void {
    calls.ticks = 0;
    this.watch.watch(calls);
  }
  countSlow(position: number, more: 1 | -1): void {
    this.slow[position] = (this.slow[position] as number) + more;
  }
  countGivenUp(position: number, more: 1 | -1): void {
    this.givenUp[position] = (this.givenUp[position] as number) + more;
  }
  get isLoad(): boolean {
    let drives = 0;
    for (const count of this.slow) if (count > 0) drives++;
    return drives > this.parity;
  }
}

/** Calls that are waited for together, until all have ended or the rest is given up. */
class WatchedCalls<T extends object> implements Watched {
  ticks = 0;
  private state: "new" | "slow" | "given up" = "new";
  private left: number;
  private readonly found: (T | null)[] = [];

  constructor(
    private readonly timeouts: DriveTimeouts,
    private readonly positions: readonly number[],
    private readonly resolve: (found: (T | null)[]) => void,
  ) {
    this.left = positions.length;
    for (let i = 0; i < positions.length; i++) this.found.push(null);
  }

  answered(index: number, value: T): void {
    const { timeouts, state } = this;
    const position = this.positions[index] as number;
    if (state !== "new") timeouts.countSlow(position, -1);
    if (state === "given up") {
      timeouts.countGivenUp(position, -1);
      return;
    }
    this.found[index] = value;
    this.left--;
    if (this.left > 0) return;
    timeouts.over(this);
    this.resolve(this.found);
  }

  late(): void {
    const { timeouts } = this;
    if (this.state === "new") {
      this.state = "slow";
      this.eachLeft((position) => timeouts.countSlow(position, 1));
      timeouts.again(this);
    } else if (timeouts.isLoad) timeouts.again(this);
    else this.giveUp();
  }

  get isOver(): boolean {
    return this.left === 0 || this.state === "given up";
  }
  /** Only drives at such positions have not answered. */
  isLeftTo(isSuch: (position: number) => boolean): boolean {
    return this.found.every((answer, i) => answer !== null || isSuch(this.positions[i] as number));
  }
  giveUp(): void {
    const { timeouts } = this;
    if (this.state === "new") this.eachLeft((position) => timeouts.countSlow(position, 1));
    timeouts.over(this);
    this.state = "given up";
    this.eachLeft((position) => timeouts.countGivenUp(position, 1));
    this.resolve(this.found);
  }

  private eachLeft(work: (position: number) => void): void {
    for (let i = 0; i < this.found.length; i++) if (this.found[i] === null) work(this.positions[i] as number);
  }
}
