/**
 * One time for all nodes of a simulated cluster. Nothing happens by itself: `run` fires the next event and runs
 * everything that it woke before the following one. Each process of a node sees that time through a clock of its own,
 * which may be wrong, stop or end.
 */
import type { Clock } from "#base/sys/clock.ts";
import { turns } from "../../support/seeded.ts";

export const START_MS = 1_700_000_000_000;
/** More events at one instant are a loop that would keep a real server busy. */
const EVENTS_AT_ONCE_MAX = 50_000;
const TICK_MS_MIN = 1e-6;

interface Event {
  readonly at: number;
  readonly run: () => void;
}

export class SimulatedTime {
  /** Milliseconds since the beginning. */
  now = 0;
  /** By time; those of one time in the order in which they came. */
  private readonly events: Event[] = [];

  after(ms: number, run: () => void): () => void {
    // A remainder of rounding must still advance the time, or whoever waits for it would wait again and again.
    const event = { at: this.now + (ms > 0 ? Math.max(ms, TICK_MS_MIN) : 0), run };
    let [low, high] = [0, this.events.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.events[middle] as Event).at <= event.at) low = middle + 1;
      else high = middle;
    }
    this.events.splice(low, 0, event);
    return () => {
      const place = this.events.indexOf(event);
      if (place >= 0) this.events.splice(place, 1);
    };
  }

  /** Runs until `isOver`, for at most `limitMs`. False: it timed out. */
  async run(isOver: () => boolean, limitMs: number): Promise<boolean> {
    const end = this.now + limitMs;
    for (let atOnce = 0; ; atOnce++) {
      if (atOnce > EVENTS_AT_ONCE_MAX) throw new Error(`a timer loop spins at ${this.now} ms`);
      await turns();
      if (isOver()) return true;
      const next = this.events[0];
      if (next === undefined || next.at > end) {
        this.now = end;
        return false;
      }
      this.events.shift();
      if (next.at > this.now) atOnce = 0;
      this.now = Math.max(this.now, next.at);
      next.run();
    }
  }

  /** The number of events that have not fired. */
  get pending(): number {
    return this.events.length;
  }

  /** As if all machines were suspended: the timers that expire meanwhile fire afterwards, in their order. */
  jump(ms: number): void {
    this.now += ms;
  }

  async pass(ms: number): Promise<void> {
    await this.run(() => false, ms);
  }

  /** Returns the result of `work`, in simulated time. Throws if it takes more than `limitMs`. */
  async finish<T>(work: Promise<T>, limitMs = 120_000): Promise<T> {
    let isOver = false;
    const done = work.finally(() => {
      isOver = true;
    });
    done.catch(() => undefined as never); // it is awaited below, when its time has come
    if (!(await this.run(() => isOver, limitMs))) throw new Error(`it does not end in ${limitMs} ms`);
    return await done;
  }
}

/** The clock of one process. */
export class NodeClock implements Clock {
  private lastNs = 0n;
  private isFrozen = false;
  private isEnded = false;
  private readonly held: (() => void)[] = [];
  /** Of the sleeps in progress. A listener on a signal that outlives the run would keep all its nodes in memory. */
  private readonly unlisteners = new Set<() => void>();

  constructor(
    private readonly time: SimulatedTime,
    /** How far its time of day is ahead. */
    public aheadMs = 0,
  ) {}

  nowMs(): number {
    return START_MS + Math.floor(this.time.now) + this.aheadMs;
  }
  nowNs(): bigint {
    const now = BigInt(this.nowMs()) * 1_000_000n;
    this.lastNs = now > this.lastNs ? now : this.lastNs + 1n;
    return this.lastNs;
  }
  elapsedMs(): number {
    return this.time.now;
  }
  async sleep(ms: number, signal?: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stop = this.after(ms, resolve);
    const abort = (): void => {
      stop();
      reject(signal?.reason as Error);
    };
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });

    const unlisten = (): void => signal?.removeEventListener("abort", abort);
    this.unlisteners.add(unlisten);
    try {
      await promise;
    } finally {
      this.unlisteners.delete(unlisten);
      unlisten();
    }
  }
  yieldNow(): Promise<void> {
    return Promise.resolve();
  }
  after(ms: number, run: () => void): () => void {
    let isStopped = false;
    const fire = (): void => {
      if (isStopped || this.isEnded) return;
      if (this.isFrozen) this.held.push(fire);
      else run();
    };
    const stop = this.time.after(ms, fire);
    return () => {
      isStopped = true;
      stop();
    };
  }

  freeze(): void {
    this.isFrozen = true;
  }
  /** Timers that expired meanwhile fire now. */
  thaw(): void {
    this.isFrozen = false;
    for (const fire of this.held.splice(0)) fire();
  }
  /** The process is dead. */
  end(): void {
    this.isEnded = true;
    for (const unlisten of this.unlisteners) unlisten();
  }
}
