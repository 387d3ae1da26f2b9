/**
 * DriveTimeouts: waits for calls to a set's drives, up to a timeout (storage/drive/wait-limits.ts defines *slow* and
 * *hung*). An abandoned call keeps running, and its drive counts as hung until it ends, so only the first request pays
 * for a hung drive. If more drives are slow than the parity can replace, the cause is load, and no call is abandoned.
 *
 * A drive whose node is missing heartbeats counts as hung at once, under the same rule: the node may be dead, frozen or
 * partitioned.
 */

import { DeadlineWatch, type Watched } from "#base/core/deadline-watch.ts";
import { isFulfilled } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";

/** How often to check whether the awaited drives' nodes are missing heartbeats. */
const HEARTBEAT_POLL_MS = 100;
/** How long `wasLoad` stays true. */
const LOAD_MEMORY_MS = 5_000;

/** A call in flight to the drive at a position of the set. */
export interface PendingCall<T> {
  readonly position: number;
  readonly response: Promise<T>;
}

export class DriveTimeouts {
  private readonly watch: DeadlineWatch;
  private readonly heartbeatWatch: DeadlineWatch;
  /** By position: calls in flight that have exceeded half of the timeout, and calls that were abandoned. */
  private readonly slow: number[] = [];
  private readonly givenUp: number[] = [];
  private loadMs = Number.NEGATIVE_INFINITY;

  /**
   * Creates the timeout for a set of `size` drives, of which `parity` may be missing. A call is abandoned between
   * `limitMs` and 1.25 * `limitMs`. `isUnresponsive`: whether the node of the drive at a position is missing
   * heartbeats, or reports in them that the drive is stalled; null = all drives are local.
   */
  constructor(
    size: number,
    public parity: number,
    private readonly clock: Clock,
    limitMs: number,
    private readonly isUnresponsive: ((position: number) => boolean) | null = null,
  ) {
    this.heartbeatWatch = new DeadlineWatch((ms, run) => clock.after(ms, run), HEARTBEAT_POLL_MS);
    this.watch = new DeadlineWatch((ms, run) => clock.after(ms, run), limitMs / 2);
    for (let i = 0; i < size; i++) {
      this.slow.push(0);
      this.givenUp.push(0);
    }
  }

  isHanging(position: number): boolean {
    return (this.givenUp[position] as number) > 0 || this.isCutOff(position);
  }

  /**
   * Whether a drive is unresponsive and the set can do without all such drives. If more nodes are missing heartbeats
   * than the parity can replace, the cause is this machine's load or network.
   */
  private isCutOff(position: number): boolean {
    if (this.isUnresponsive?.(position) !== true) return false;

    let silent = 0;
    for (let i = 0; i < this.slow.length; i++) if (this.isUnresponsive(i)) silent++;
    return silent <= this.parity;
  }

  /** The responses in call order; null = abandoned. Rejects with the first call that rejects. */
  wait<T extends object>(positions: readonly number[], responses: readonly Promise<T>[]): Promise<(T | null)[]> {
    const { promise, resolve, reject } = Promise.withResolvers<(T | null)[]>();
    const calls = new WatchedCalls<T>(this, positions, resolve);
    this.watch.watch(calls);
    if (this.isUnresponsive !== null) this.pollHeartbeats(calls);

    for (let i = 0; i < responses.length; i++) {
      (responses[i] as Promise<T>).then((value) => calls.onResponse(i, value), reject);
    }
    return promise;
  }

  private pollHeartbeats<T extends object>(calls: WatchedCalls<T>): void {
    calls.heartbeatPoll = this.heartbeatWatch.begin(() => {
      if (calls.isOver) return;
      if (calls.isLeftTo((position) => this.isCutOff(position))) calls.giveUp();
      else this.pollHeartbeats(calls);
    });
  }

  /**
   * Passes the timely responses to `take`, in call order, and returns the calls that are still pending. Does not wait
   * for a drive that is already hung.
   */
  async collect<T extends object>(
    calls: readonly PendingCall<T>[],
    take: (position: number, response: T) => void,
  ): Promise<readonly PendingCall<T>[]> {
    const waited = calls.filter(({ position, response }) => isFulfilled(response) || !this.isHanging(position));
    const positions = waited.map(({ position }) => position);
    const responses = waited.map(({ response }) => response);
    const found = responses.every(isFulfilled) ? await Promise.all(responses) : await this.wait(positions, responses);

    const pending = new Set(calls);
    for (const [i, response] of found.entries()) {
      if (response === null) continue;
      const query = waited[i] as PendingCall<T>;
      pending.delete(query);
      take(query.position, response);
    }
    return [...pending];
  }

  /** Stops watching a group of calls. WatchedCalls calls this when all of them have ended. */
  over(calls: Watched & { readonly heartbeatPoll: Watched | null }): void {
    this.watch.end(calls);
    if (calls.heartbeatPoll !== null) this.heartbeatWatch.end(calls.heartbeatPoll);
  }

  /** Gives a group of calls another half of the limit. WatchedCalls calls this. */
  again(calls: Watched): void {
    calls.ticks = 0;
    this.watch.watch(calls);
  }

  countSlow(position: number, more: 1 | -1): void {
    if (this.isLoad) this.loadMs = this.clock.elapsedMs();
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

  /**
   * Whether slow calls have recently been attributed to load. A flow needs this, because it awaits one drive at a time
   * and so cannot see that the others are just as slow.
   */
  get wasLoad(): boolean {
    return this.isLoad || this.clock.elapsedMs() - this.loadMs < LOAD_MEMORY_MS;
  }
}

/** Calls that are awaited together, until all have ended or the rest are abandoned. */
class WatchedCalls<T extends object> implements Watched {
  ticks = 0;
  heartbeatPoll: Watched | null = null;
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

  onResponse(index: number, value: T): void {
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
    } else if (timeouts.isLoad) {
      timeouts.again(this);
    } else {
      this.giveUp();
    }
  }

  get isOver(): boolean {
    return this.left === 0 || this.state === "given up";
  }

  /** True if only drives at such positions are still pending. */
  isLeftTo(isSuch: (position: number) => boolean): boolean {
    return this.found.every((response, i) => response !== null || isSuch(this.positions[i] as number));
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
