/**
 * LogTarget delivers audit or log entries to one receiver. Requests never wait for it: entries go to a bounded queue in
 * memory, and from there to a spool on disk if the target has one. Delivery is retried, so a receiver may get an entry
 * twice (ADR 0104).
 */
import { forEachLimit } from "../../core/map-limit.ts";
import { messageOf } from "../../core/message-of.ts";
import type { Clock } from "../../sys/clock.ts";
import { MessageRejected } from "../../sys/targets/connection.ts";
import type { SendEntries } from "../../sys/targets/log-sinks.ts";
import type { Spool } from "../../sys/targets/spool.ts";
import { LineQueue } from "../live/line-queue.ts";
import type { Log } from "../log.ts";

/** In characters. An entry for 1,000 deleted keys must fit into a chunk. */
const MEMORY_MAX = 32 * 1024 * 1024;
const CHUNK = { size: 16 * 1024 * 1024, entries: 1_000 };
const REQUESTS_AT_ONCE = 8;
/** How long entries gather for a batch or a spool file. */
const LINGER_MS = 100;
const IDLE_MS = 3_600_000;

export interface LogTargetOptions {
  /** As `mc admin config` names it, for the log. */
  readonly name: string;
  readonly batchSize: number;
  readonly queueSize: number;
  /** Attempts after which a batch is dropped. May be infinite. */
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

interface Connection {
  readonly controller: AbortController;
  readonly send: Promise<SendEntries>;
}

export class LogTarget {
  /** Entries offered, entries lost, and failed attempts to send. */
  readonly totals = { offered: 0, dropped: 0, failures: 0 };
  /** Null until the first attempt. */
  isOnline: boolean | null = null;
  private readonly memory = new LineQueue();
  /** Batches that have left `memory` and are not delivered yet. */
  private readonly unsent = new Set<readonly string[]>();
  private spool: Spool | null = null;
  private connection: Connection | null = null;
  private isDropping = false;
  /** Entries that `stop` has found in memory, and that are still there. Null before `stop`. */
  private toDrain: number | null = null;
  private isReplaying = false;
  private lastSpoolError = "";
  private readonly stopped = new AbortController();
  private readonly running: Promise<unknown>;

  constructor(private readonly options: LogTargetOptions) {
    this.running = this.run();
  }

  /** Entries that wait for delivery. */
  get length(): number {
    return this.memory.length + (this.spool?.length ?? 0);
  }

  /** Queues an entry, or drops it if the queue is full. `entry` is one line of JSON. */
  offer(entry: string): void {
    this.totals.offered++;
    const fits = entry.length <= CHUNK.size && this.memory.size + entry.length <= MEMORY_MAX;
    if (fits && this.length < this.options.queueSize) this.memory.push(entry);
    else this.drop(1, "the queue is full");
  }

  /** Moves the entries in memory to the spool, or tries for `graceMs` to deliver them. */
  async stop(graceMs: number): Promise<void> {
    this.toDrain = this.memory.length;
    this.memory.wake();
    const cancel = this.options.clock.after(this.isOnline === false ? 0 : graceMs, () => this.abort());
    await this.running;
    cancel();
    this.abort();
  }

  /** After `stop`: removes and returns the entries that are neither delivered nor spooled. */
  takeBacklog(): string[] {
    return [...[...this.unsent].flat(), ...this.memory.take(MEMORY_MAX)];
  }

  private abort(): void {
    this.stopped.abort();
    this.connection?.controller.abort();
  }

  private async run(): Promise<void> {
    const { openSpool, batchSize, clock } = this.options;
    this.spool = (await openSpool?.().catch((error: unknown) => this.spoolFailed(error))) ?? null;
    const { spool } = this;
    let replaying = spool === null ? null : this.replay(spool);
    while (this.toDrain === null || this.toDrain > 0) {
      if (this.memory.length === 0) await this.memory.wait(clock, IDLE_MS);
      const fullLength = spool === null ? batchSize : CHUNK.entries;
      if (this.memory.length < fullLength && this.toDrain === null) await this.pause(LINGER_MS);
      const entries = this.memory.take(CHUNK.size, Math.max(CHUNK.entries, batchSize));
      if (this.toDrain !== null) this.toDrain -= entries.length;
      if (entries.length === 0) continue;
      if (spool !== null && (await spool.append(entries).catch((error: unknown) => this.spoolFailed(error))) !== null)
        replaying = this.isReplaying ? replaying : this.replay(spool);
      else if (!(await this.deliver(entries, this.unsent))) break;
    }
    await replaying;
  }

  /** Delivers the files of the spool until it is empty. */
  private async replay(spool: Spool): Promise<void> {
    this.isReplaying = true;
    while (spool.length > 0 && !this.stopped.signal.aborted) {
      const entries = await spool.readOldest().catch((error: unknown) => this.spoolFailed(error));
      if (entries !== null && !(await this.deliver(entries, new Set()))) break;
      await spool.dropOldest({ keepFile: entries === null }).catch((error: unknown) => this.spoolFailed(error));
    }
    this.isReplaying = false;
  }

  /** Sends entries until all are acknowledged or dropped. False if stopped first; `pending` then has the rest. */
  private async deliver(entries: readonly string[], pending: Set<readonly string[]>): Promise<boolean> {
    const { batchSize, attemptsMax, retryMs } = this.options;
    for (let at = 0; at < entries.length; at += batchSize) pending.add(entries.slice(at, at + batchSize));
    for (let attempts = 1; !this.stopped.signal.aborted; attempts++) {
      const error = await this.attempt(pending);
      if (error === null) return true;
      if (attempts >= attemptsMax) {
        this.drop([...pending].flat().length, error);
        pending.clear();
        return true;
      }
      await this.pause(retryMs);
    }
    return false;
  }

  /** Sends the batches and removes them from `pending`. Stops at the first failure, and returns its message. */
  private async attempt(pending: Set<readonly string[]>): Promise<string | null> {
    const { name, log } = this.options;
    let failure: string | null = null;
    await forEachLimit([...pending], this.isOnline === false ? 1 : REQUESTS_AT_ONCE, async (batch) => {
      try {
        if (failure !== null || this.stopped.signal.aborted) failure ??= "stopped";
        else {
          await this.send(batch);
          pending.delete(batch);
        }
      } catch (error) {
        this.totals.failures++;
        if (error instanceof MessageRejected && error.isPermanent) {
          pending.delete(batch);
          this.drop(batch.length, error.message);
        } else failure ??= messageOf(error);
      }
    });
    if (this.stopped.signal.aborted) return failure;
    const wasOnline = this.isOnline;
    this.isOnline = failure === null;
    if (failure !== null) {
      this.connection?.controller.abort();
      this.connection = null;
      if (wasOnline !== false) log.warn("log target offline", { target: name, message: failure });
    } else if (wasOnline === false) log.info("log target online", { target: name, queued: this.length });
    if (failure === null && this.length === 0) this.isDropping = false;
    return failure;
  }

  private async send(batch: readonly string[]): Promise<void> {
    const { connect, clock, timeoutMs } = this.options;
    if (this.connection === null) {
      const controller = new AbortController();
      this.connection = { controller, send: connect(controller.signal) };
    }
    const { controller, send } = this.connection;
    // A client library may never settle a call whose connection was closed.
    const closed = Promise.withResolvers<never>();
    const onAbort = (): void => closed.reject(controller.signal.reason);
    controller.signal.addEventListener("abort", onAbort);
    const cancel = clock.after(timeoutMs, () => controller.abort(new Error(`no response within ${timeoutMs} ms`)));
    try {
      if (controller.signal.aborted) onAbort();
      await Promise.race([closed.promise, send.then((sendEntries) => sendEntries(batch))]);
    } finally {
      cancel();
      controller.signal.removeEventListener("abort", onAbort);
    }
  }

  private async pause(ms: number): Promise<void> {
    const { signal } = this.stopped;
    if (!signal.aborted) await this.options.clock.sleep(ms, signal).catch(() => "stopped");
  }

  /** Logs only the first drop until the queue has emptied. The line itself is offered to logger targets. */
  private drop(count: number, message: string): void {
    this.totals.dropped += count;
    if (this.isDropping) return;
    this.isDropping = true;
    this.options.log.error("log target drops entries", { target: this.options.name, message });
  }

  private spoolFailed(error: unknown): null {
    const { code = "failed" } = error as { readonly code?: string };
    const isNew = code !== this.lastSpoolError;
    this.lastSpoolError = code;
    if (isNew)
      this.options.log.error("log target queue_dir failed", { target: this.options.name, message: messageOf(error) });
    return null;
  }
}
