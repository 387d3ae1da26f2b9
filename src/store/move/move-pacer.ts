/**
 * MovePacer paces the mover of one set. Bytes follow the operator's limit, which may change at any time. Unlike the
 * scanner, the mover keeps that speed while clients are served: at a tenth, draining 100 TB would take months.
 * Small keys cost the JavaScript thread rather than bandwidth. KeyPacer limits the share that they take from clients.
 */
import { Semaphore } from "#base/core/semaphore.ts";
import { TokenBucket } from "#base/core/token-bucket.ts";
import type { Clock } from "#base/sys/clock.ts";
import { ClientActivity, type ClientLoadFacts } from "#store/jobs/client-load.ts";

/** While clients are active, keys begin at such intervals that the thread is busy for this share of the time. */
const THREAD_SHARE = 1 / 3;
const INTERVAL_MS_MIN = 1;
/** Clients that saturate the thread do not stop a drain. */
const INTERVAL_MS_MAX = 20;
const LATE_SECONDS = 0.05;
const LATE_REST_MS = 100;
/** The longest sleep before the limit is read again. */
const RECHECK_MS = 1_000;
const BURST_SECONDS = 0.25;
/** While clients are active, bytes flow evenly: a burst occupies all cores and drives for its duration. */
const BUSY_BURST_SECONDS = 0.005;

export interface PacerDeps {
  readonly clock: Clock;
  readonly keyPacer: KeyPacer;
  /** Returns the limit; 0 = none. */
  readonly bytesPerSecond: () => number;
}

export class MovePacer {
  private bucket: { readonly tokens: TokenBucket; readonly rate: number } | null = null;

  constructor(private readonly deps: PacerDeps) {}

  /** Waits until this many more bytes are allowed, or until the limit changes. Throws on abort. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const { clock, bytesPerSecond } = this.deps;
    signal.throwIfAborted();
    const rate = bytesPerSecond();
    if (rate === 0 || bytes === 0) return;

    const nowMs = clock.elapsedMs();
    if (this.bucket?.rate !== rate) this.bucket = { tokens: new TokenBucket(rate * BUSY_BURST_SECONDS, nowMs), rate };
    const burst = this.deps.keyPacer.hasClients() ? 0 : rate * BURST_SECONDS;
    const untilMs = nowMs + this.bucket.tokens.spend(bytes, rate, nowMs, burst);

    while (bytesPerSecond() === rate) {
      const leftMs = untilMs - clock.elapsedMs();
      if (leftMs <= 0) return;

      await clock.sleep(Math.ceil(Math.min(RECHECK_MS, leftMs)), signal);
    }
  }
}

export interface KeyPacerDeps {
  readonly clock: Clock;
  readonly load: ClientLoadFacts;
  /** Returns the event-loop lag, in seconds. */
  readonly eventLoopLag: () => number;
  /** Returns the CPU time that the JavaScript thread has used. */
  readonly threadCpuMs: () => number;
}

/**
 * Spaces out the keys of all movers of a node while it serves clients. The interval follows CPU time, not the duration
 * of a move: that is mostly fsyncs and round trips, which overlap and delay no client.
 */
export class KeyPacer {
  private readonly queue = new Semaphore(1);
  private last = { atMs: Number.NEGATIVE_INFINITY, cpuMs: 0 };
  private readonly clients: ClientActivity;

  constructor(private readonly deps: KeyPacerDeps) {
    this.clients = new ClientActivity(deps.load);
  }

  /** Waits until the next key may begin. Throws on abort. */
  async next(signal: AbortSignal): Promise<void> {
    const { clock, eventLoopLag, threadCpuMs } = this.deps;
    if (eventLoopLag() > LATE_SECONDS) await clock.sleep(LATE_REST_MS, signal);
    if (!this.hasClients()) return;

    await this.queue.acquire(1);
    try {
      signal.throwIfAborted();
      for (let ms = this.remainingMs(); ms > 0; ms = this.remainingMs()) await clock.sleep(Math.ceil(ms), signal);
      this.last = { atMs: clock.elapsedMs(), cpuMs: threadCpuMs() };
    } finally {
      this.queue.release(1);
    }
  }

  private remainingMs(): number {
    const { clock, threadCpuMs } = this.deps;
    const wantedMs = (threadCpuMs() - this.last.cpuMs) / THREAD_SHARE;
    return this.last.atMs + Math.min(INTERVAL_MS_MAX, Math.max(INTERVAL_MS_MIN, wantedMs)) - clock.elapsedMs();
  }

  /** True if this node has served a client within the last second. */
  hasClients(): boolean {
    return this.clients.isActiveAt(this.deps.clock.elapsedMs());
  }
}
