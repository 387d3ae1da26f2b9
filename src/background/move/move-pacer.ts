/**
 * MovePacer paces the mover of one set. Bytes follow the operator's limit, which may change at any time. Unlike the
 * scanner, the mover keeps that speed while clients are served: at a tenth, draining 100 TB would take months. But it
 * then moves one key at a time and pauses in between, because small keys cost the JavaScript thread that clients need.
 */
import { Semaphore } from "../../core/semaphore.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import type { ClientLoadFacts } from "../../jobs/throttle.ts";
import type { Clock } from "../../sys/clock.ts";

/** Clients count as active for this long after a request. */
const BUSY_MS = 1_000;
/** While clients are active, each key is followed by a pause of this many times its duration. */
const REST_FACTOR = 2;
/** A large key mostly waits for drives or for the limit, so it delays the next one by at most this long. */
const TURN_MS_MAX = 20;
const LATE_SECONDS = 0.05;
const LATE_REST_MS = 100;
/** The longest sleep before the limit is read again. */
const RECHECK_MS = 1_000;
const BURST_SECONDS = 0.25;
/** While clients are active, bytes flow evenly: a burst occupies all cores and drives for its duration. */
const BUSY_BURST_SECONDS = 0.005;

export interface PacerDeps {
  readonly clock: Clock;
  readonly load: ClientLoadFacts;
  /** Returns the event-loop lag, in seconds. */
  readonly eventLoopLag: () => number;
  /** Returns the limit; 0 = none. */
  readonly bytesPerSecond: () => number;
}

export class MovePacer {
  private bucket: { readonly tokens: TokenBucket; readonly rate: number } | null = null;
  private readonly turns = new Semaphore(1);
  private begun = 0;
  private busyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly deps: PacerDeps) {}

  /** Waits until this many more bytes are allowed, or until the limit changes. Throws on abort. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const { clock, bytesPerSecond } = this.deps;
    signal.throwIfAborted();
    const rate = bytesPerSecond();
    if (rate === 0 || bytes === 0) return;
    const nowMs = clock.elapsedMs();
    if (this.bucket?.rate !== rate) this.bucket = { tokens: new TokenBucket(rate * BUSY_BURST_SECONDS, nowMs), rate };
    const burst = this.hasClients() ? 0 : rate * BURST_SECONDS;
    const untilMs = nowMs + this.bucket.tokens.spend(bytes, rate, nowMs, burst);
    while (clock.elapsedMs() < untilMs && bytesPerSecond() === rate)
      await clock.sleep(Math.ceil(Math.min(RECHECK_MS, untilMs - clock.elapsedMs())), signal);
  }

  /** Runs the move of one key when the client load allows it. */
  async inTurn<T>(move: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { clock, eventLoopLag } = this.deps;
    if (eventLoopLag() > LATE_SECONDS) await clock.sleep(LATE_REST_MS, signal);
    if (!this.hasClients()) return await move();
    await this.turns.acquire(1);
    const beganMs = clock.elapsedMs();
    let isOver = false;
    const endTurn = (): void => {
      if (isOver) return;
      isOver = true;
      const restMs = signal.aborted ? 0 : REST_FACTOR * Math.min(TURN_MS_MAX, clock.elapsedMs() - beganMs);
      clock.after(restMs, () => this.turns.release(1));
    };
    const cancel = clock.after(TURN_MS_MAX, endTurn);
    try {
      signal.throwIfAborted();
      return await move();
    } finally {
      cancel();
      endTurn();
    }
  }

  /** True if this node has served a client within the last second. */
  hasClients(): boolean {
    const { clock, load } = this.deps;
    const nowMs = clock.elapsedMs();
    if (load.inFlight > 0 || load.begun !== this.begun) this.busyUntilMs = nowMs + BUSY_MS;
    this.begun = load.begun;
    return nowMs < this.busyUntilMs;
  }
}
