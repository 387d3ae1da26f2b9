/**
 * Throttle paces one job on one set, in operations and bytes per second. While clients are being served, and for a
 * second afterwards, the job gets a tenth of its speed. While the event loop lags, each step pauses for LAG_PAUSE_MS.
 * Neither takes the job below the speed that its deadline needs.
 *
 * Rates do not protect a slow drive. So while there are clients, a job with a `driveShare` also rests in proportion to
 * the time that its steps took.
 */
import { TokenBucket } from "#base/core/token-bucket.ts";
import type { Clock } from "#base/sys/clock.ts";
import { ClientActivity, type ClientLoadFacts } from "./client-load.ts";
import type { Deadline, Speed } from "./job.ts";
import type { JobStatus } from "./status.ts";

/** Shares of a drive's time: for checks that can wait, and for work that is overdue or that others wait for. */
export const DRIVE_SHARE = { routine: 0.1, urgent: 0.2 } as const;

/** Drive time that can be saved up. Without it, each timer that fires late would cost a fast drive many steps. */
const SAVED_MS_MAX = 2;
const LAG_SECONDS = 0.05;
const LAG_PAUSE_MS = 250;
const BUSY_SHARE = 0.1;
/** A pass aims at this share of its deadline. The rest is for restarts, outages and wrong estimates. */
const AIM = 0.8;
/** A pass that is behind runs at most this many times its average speed, so that it does not saturate the drives. */
const CATCH_UP_MAX = 4;

export interface ThrottleOptions {
  readonly clock: Clock;
  readonly speed: () => Speed;
  readonly load: ClientLoadFacts;
  /** Returns the event-loop lag, in seconds. */
  readonly eventLoopLag: () => number;
}

type Rates = Omit<Speed, "driveShare">;

/** The minimum speed that meets a deadline. */
export interface Floor extends Rates {
  readonly isBehind: boolean;
}

export const NO_FLOOR: Floor = { operationsPerSecond: 0, bytesPerSecond: 0, isBehind: false };

/**
 * Computes the lowest rates at which a pass aims to meet its deadline. The operations of a pass are estimated from the
 * previous pass, or else from the bytes that are left.
 */
export function floorOf({ withinMs, bytes, bytesPerSecondMax }: Deadline, status: JobStatus, nowMs: number): Floor {
  const seconds = (AIM * withinMs) / 1000;
  const spent = Math.max(0, nowMs - status.startedMs) / 1000;
  const rate = (total: number, done: number): number => {
    const even = total / seconds;
    if (spent >= seconds) return CATCH_UP_MAX * even;
    return Math.min(CATCH_UP_MAX * even, Math.max(even, (total - done) / (seconds - spent)));
  };

  const extrapolated = status.bytes > 0 ? (status.operations * bytes) / status.bytes : 0;
  // The operation rate must not be the bottleneck: operations are spread unevenly, and their number is an estimate.
  const operations = 2 * Math.max(status.lastOperations, extrapolated);

  // Small objects have no shard files, so their progress shows only in the operations.
  const isOnTime = (total: number, done: number): boolean => done >= (total * spent) / seconds;
  const areOperationsOnTime = status.lastOperations > 0 && isOnTime(status.lastOperations, status.operations);

  return {
    operationsPerSecond: rate(operations, status.operations),
    bytesPerSecond: Math.min(bytesPerSecondMax, rate(bytes, status.bytes)),
    isBehind: !isOnTime(bytes, status.bytes) && !areOperationsOnTime,
  };
}

export class Throttle {
  private readonly bytes: TokenBucket;
  private readonly operations: TokenBucket;
  private readonly driveTime: TokenBucket;
  private readonly clients: ClientActivity;
  /** Drive time that has not been paid for with a rest. */
  private workedMs = 0;

  constructor(private readonly options: ThrottleOptions) {
    const now = options.clock.elapsedMs();
    const { bytesPerSecond, operationsPerSecond } = options.speed();
    this.bytes = new TokenBucket(bytesPerSecond, now);
    this.operations = new TokenBucket(operationsPerSecond, now);
    this.driveTime = new TokenBucket(SAVED_MS_MAX, now);
    this.clients = new ClientActivity(options.load);
  }

  /** Records the drive time of a step. The next `take` rests for it. */
  charge(ms: number): void {
    this.workedMs += ms;
  }

  /** Waits until the rate limit allows the next unit of work. Throws the signal's reason when it aborts. */
  async take(operations: number, bytes: number, signal: AbortSignal, floor = NO_FLOOR): Promise<void> {
    const { clock, eventLoopLag } = this.options;
    signal.throwIfAborted();

    const isStep = operations + bytes > 0;
    if (isStep && eventLoopLag() > LAG_SECONDS && !floor.isBehind) await clock.sleep(LAG_PAUSE_MS, signal);

    const now = clock.elapsedMs();
    const hasClients = this.clients.isActiveAt(now);
    const share = hasClients ? BUSY_SHARE : 1;
    const speed = this.options.speed();

    // A second of the floor can be saved up, or else each timer that fires late would be lost for the deadline.
    const spend = (tokens: TokenBucket, amount: number, of: keyof Rates): number =>
      amount > 0 ? tokens.spend(amount, Math.max(floor[of], speed[of] * share), now, floor[of]) : 0;
    const operationsMs = spend(this.operations, operations, "operationsPerSecond");
    const bytesMs = spend(this.bytes, bytes, "bytesPerSecond");

    const restMs = this.restMs(hasClients ? speed.driveShare : undefined, floor, now);

    const ms = Math.max(operationsMs, bytesMs, restMs);
    if (ms > 0) await clock.sleep(ms, signal);
  }

  private restMs(share: number | undefined, { isBehind }: Floor, nowMs: number): number {
    const { workedMs } = this;
    this.workedMs = 0;
    if (share === undefined) return 0;

    const msPerSecond = 1000 * (isBehind ? Math.max(share, DRIVE_SHARE.urgent) : share);
    return this.driveTime.spend(workedMs, msPerSecond, nowMs);
  }
}
