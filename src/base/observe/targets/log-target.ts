/**
 * LogTarget delivers audit or log entries to one receiver. Requests never wait for it: entries go to a bounded queue in
 * memory, and from there to a spool on disk if the target has one. Delivery is retried, so a receiver may get an entry
 * twice (ADR 0100).
 */
import { messageOf } from "#base/core/message-of.ts";
import type { QueueState } from "#base/core/queue-state.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Delivery } from "#base/sys/targets/delivery.ts";
import type { SendEntries } from "#base/sys/targets/log-sinks.ts";
import type { Spool } from "#base/sys/targets/spool.ts";
import { type Channel, TargetConnector } from "#base/sys/targets/target-connector.ts";
import type { Log } from "../log.ts";
import { type LogLimit, LogLimiter, ONCE } from "../log-limiter.ts";
import { LogBacklog, type QueuedEntry, queuedEntryOf } from "./log-backlog.ts";

const REQUESTS_AT_ONCE = 8;
/** While a queue is fuller than this, rejected entries are not retried. They could otherwise keep out all new ones. */
const CROWDED = 7 / 8;
/** How long entries gather for a batch or a spool file. */
const LINGER_MS = 100;
/** A logger target is offered these lines too, so it could otherwise keep itself busy with them. */
const OFFLINE_LINES: LogLimit = { lines: 1, periodMs: 10_000 };

export interface LogTargetOptions {
  /** As `mc admin config` names it, for the log. */
  readonly name: string;
  readonly batchSize: number;
  readonly queueSize: number;
  /** Memory for its entries. It changes with the number of targets. */
  readonly bytesMax: () => number;
  /** Attempts after which an entry is dropped. May be infinite. */
  readonly attemptsMax: number;
  readonly retryMs: number;
  readonly timeoutMs: number;
  /** Aborting the signal closes the connection. */
  readonly connect: (signal: AbortSignal) => Promise<SendEntries>;
  /** Null: entries are queued in memory only. */
  readonly openSpool: (() => Promise<Spool>) | null;
  readonly clock: Clock;
  readonly log: Log;
}

export class LogTarget {
  private readonly backlog: LogBacklog;
  private readonly delivery: Delivery<QueuedEntry, QueuedEntry>;
  private offered = 0;
  private dropped = 0;
  private readonly drops: LogLimiter;
  /** `offered` when a drop was logged. The next offer may be the line itself, which must not end the episode. */
  private droppedAtOffer = 0;
  private isLoggedOffline = false;
  private readonly outages: LogLimiter;
  private readonly spoolErrors: LogLimiter;
  /** The opening of the spool, or the flush that is under way. */
  private flushing: Promise<void> | null;
  private endLinger: (() => void) | null = null;
  private isStopping = false;

  constructor(private readonly options: LogTargetOptions) {
    const { clock, retryMs, timeoutMs, attemptsMax } = options;
    this.drops = new LogLimiter(clock, ONCE);
    this.outages = new LogLimiter(clock, OFFLINE_LINES);
    this.spoolErrors = new LogLimiter(clock, ONCE);

    this.backlog = new LogBacklog(
      options.bytesMax,
      (error) => this.spoolFailed(error),
      () => this.flushSoon(),
    );
    this.delivery = new Delivery(this.backlog, {
      clock,
      retry: { firstMs: retryMs, maxMs: retryMs },
      givesUp: ({ failures, refusals, isRejected }) =>
        refusals > 0 || failures >= attemptsMax || (isRejected && this.isCrowded),
      onDrop: (_, message) => this.drop(message),
      onStatus: (failure) => this.logStatus(failure),
    });

    const timeouts = { connectMs: timeoutMs, sendMs: timeoutMs };
    this.delivery.connectTo(new TargetConnector((signal) => this.connect(signal), clock, timeouts));
    this.flushing = this.start();
  }

  /** Entries offered, entries lost, and failed attempts to send. */
  get totals(): { readonly offered: number; readonly dropped: number; readonly failures: number } {
    return { offered: this.offered, dropped: this.dropped, failures: this.delivery.totals.errors };
  }

  /** Whether the target is online. Null until the first attempt. */
  get isOnline(): boolean | null {
    const { totals, failure } = this.delivery;
    return totals.sent + totals.errors === 0 ? null : failure === null;
  }

  /** Entries that wait for delivery. */
  get length(): number {
    return this.backlog.length;
  }

  state(): QueueState {
    const ageMs = Math.max(0, this.options.clock.nowMs() - this.backlog.oldestMs);
    return { ...this.delivery.state, length: this.length, ageMs };
  }

  /** Queues an entry, or drops it if the queue is full. `line` is one line of JSON; `timeMs` is since 1970. */
  offer(line: string, timeMs = this.options.clock.nowMs()): void {
    const { backlog, length } = this;
    this.offered++;

    const isQueued = length < this.options.queueSize && backlog.offer(queuedEntryOf(line, timeMs));
    if (!isQueued) {
      this.drop("the queue is full");
      return;
    }

    const hasRecovered = length === 0 && this.delivery.failure === null && this.offered > this.droppedAtOffer + 1;
    if (hasRecovered) this.drops.reset();
    this.flushSoon();
  }

  /** Moves the entries in memory to the spool, and tries for `graceMs` to deliver what waits. */
  async stop(graceMs: number): Promise<void> {
    const { backlog, delivery } = this;
    this.isStopping = true;
    this.endLinger?.();
    await this.flushing;

    if (graceMs > 0 && this.isOnline !== false) await withTimeout(this.options.clock, graceMs, delivery.emptied());
    await delivery.stop(0);
    await backlog.idle();
  }

  /** Returns the entries that are neither delivered nor spooled. Call it after `stop`. */
  takeBacklog(): readonly QueuedEntry[] {
    return this.backlog.unspooled();
  }

  private get isCrowded(): boolean {
    const { backlog, options } = this;
    if (backlog.length > CROWDED * options.queueSize) return true;
    return backlog.spool === null && backlog.bytes > CROWDED * options.bytesMax();
  }

  private flushSoon(): void {
    if (!this.isStopping) this.flushing ??= this.flush();
  }

  private async start(): Promise<void> {
    try {
      this.backlog.spool = (await this.options.openSpool?.()) ?? null;
    } catch (error) {
      this.spoolFailed(error);
    }

    this.delivery.start();
    await this.flush();
  }

  private async connect(signal: AbortSignal): Promise<Channel<QueuedEntry>> {
    const send = await this.options.connect(signal);
    return {
      batchMax: this.options.batchSize,
      requestsMax: REQUESTS_AT_ONCE,
      send: (entries) => send(entries.map(({ line }) => line)),
    };
  }

  /** Hands the offered entries to the delivery until there are none. During a stop, only those that were there. */
  private async flush(): Promise<void> {
    const { backlog } = this;
    let untilStop = Number.POSITIVE_INFINITY;
    await this.options.clock.yieldNow(); // the other requests of this turn add their entries

    while (backlog.incomingLength > 0 && untilStop > 0) {
      const isFull = backlog.spool === null ? backlog.incomingLength >= this.options.batchSize : backlog.fillsFile;
      if (!isFull && !this.isStopping) await this.linger();
      if (this.isStopping) untilStop = Math.min(untilStop, backlog.incomingLength);

      untilStop -= await backlog.flush();
      this.delivery.wake();
    }
    this.flushing = null;
  }

  private async linger(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.options.clock.after(LINGER_MS, resolve);
    this.endLinger = resolve;
    await promise;
    cancel();
  }

  private logStatus(failure: string | null): void {
    const { name, log } = this.options;
    if (failure === null) {
      if (this.isLoggedOffline) log.info("log target online", { target: name, queued: this.length });
      this.isLoggedOffline = false;
    } else if (this.outages.shouldLog()) {
      this.isLoggedOffline = true;
      log.warn("log target offline", { target: name, message: failure });
    }
  }

  /**
   * Counts a dropped entry. Logs only the first drop until the queue has emptied. The line itself is offered to logger
   * targets.
   */
  private drop(message: string): void {
    this.dropped++;
    if (!this.drops.shouldLog()) return;

    this.droppedAtOffer = this.offered;
    this.options.log.error("log target drops entries", { target: this.options.name, message });
  }

  private spoolFailed(error: unknown): void {
    const { code = "failed" } = error as { readonly code?: string };
    if (!this.spoolErrors.shouldLog(code)) return;
    this.options.log.error("log target queue_dir failed", { target: this.options.name, message: messageOf(error) });
  }
}
