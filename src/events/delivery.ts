/**
 * Delivery sends the events of one journal to its target, and removes them when the target has acknowledged them.
 * Events of one key keep their order. An event that the target rejects delays only the later events of its key.
 */
import { messageOf } from "../core/message-of.ts";
import { LogLimiter } from "../jobs/log-limiter.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import type { Message, MessageRejected } from "../sys/targets/connection.ts";
import type { BucketEvent } from "./event.ts";
import { type Entry, type Journal, LOADED_SEGMENTS, type Segment, summaryOf } from "./journal.ts";
import { reasonOf, type TargetLink } from "./target-link.ts";

const BATCH = { events: 256, size: 256 * 1024 };
const TARGET_BACKOFF_MS = { first: 250, max: 5_000 };
const EVENT_BACKOFF_MS = { first: 250, max: 20_000 };
/** After a segment could not be read or compacted. */
const SEGMENT_RETRY_MS = 2_000;
/** A journal without new events for this long is compacted. What was delivered since is sent again after a crash. */
const IDLE_MS = 500;
/** An event that the target calls invalid is dropped after this many attempts, if it has accepted others meanwhile. */
const REFUSALS_MAX = 10;
/** About 6 GiB, or 15 million events. Beyond it the oldest are dropped, so that a forgotten target fills no drives. */
const SEGMENTS_MAX = 200_000;
const STOP_GRACE_MS = 2_000;

export interface DeliveryDeps {
  readonly clock: Clock;
  readonly log: Log;
  messageOf(event: BucketEvent): Message;
  /** Whether the change of an intent has been made. Throws QuorumError. */
  hasHappened(intent: BucketEvent): Promise<boolean>;
}

export class Delivery {
  readonly totals = { sent: 0, errors: 0, dropped: 0 };
  /** Events that are being sent. */
  sending = 0;
  /** Why the last attempt failed; null if it succeeded. */
  failure: string | null = null;
  private link: TargetLink | null = null;
  private backoffMs = 0;
  private notBeforeMs = 0;
  /** When to test a new link that has had nothing to send, so that a dead target is not reported as online. */
  private probeMs = Number.POSITIVE_INFINITY;
  private appendedMs = 0;
  private isStopped = false;
  private isWoken = false;
  private resume: (() => void) | null = null;
  private running: Promise<void> | null = null;
  private readonly limiter: LogLimiter;

  /** `target` names it in the log. */
  constructor(
    private readonly target: string,
    private readonly journal: Journal,
    private readonly deps: DeliveryDeps,
  ) {
    this.limiter = new LogLimiter(deps.clock);
    journal.appended.listen(() => {
      this.appendedMs = deps.clock.elapsedMs();
      if (this.notBeforeMs <= this.appendedMs) this.wake();
    });
  }

  /** Replaces the connection. With null the events stay in the journal. */
  connectTo(link: TargetLink | null): void {
    this.link?.close();
    this.link = link;
    [this.backoffMs, this.notBeforeMs, this.failure] = [0, 0, null];
    this.probeMs = link === null ? Number.POSITIVE_INFINITY : 0;
    this.wake();
  }

  start(): void {
    if (!this.isStopped) this.running ??= this.run();
  }

  wake(): void {
    this.isWoken = true;
    this.resume?.();
  }

  /** Lets the running batch finish, and records what was delivered, so that a restart sends nothing twice. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.wake();
    const cancel = this.deps.clock.after(this.failure === null ? STOP_GRACE_MS : 0, () => this.connectTo(null));
    await this.running;
    cancel();
    this.connectTo(null);
    await this.journal.idle();
    this.journal.closeIfIdle();
    for (const segment of this.journal.segments.filter(({ delivered }) => delivered.length > 0))
      if (!(await this.attempt(segment, () => this.journal.compact(segment)))) return;
  }

  private async run(): Promise<void> {
    const { clock } = this.deps;
    while (!this.isStopped) {
      this.isWoken = false;
      await this.dropExcess();
      const { batch, nextMs } = await this.collect();
      const { link } = this;
      const maySend = link !== null && batch.length > 0;
      if (this.isStopped) return;
      if (maySend && this.notBeforeMs <= clock.elapsedMs()) await this.send(link, batch);
      else if (link !== null && this.probeMs <= clock.elapsedMs()) await this.probe(link);
      else await this.sleepUntil(maySend ? this.notBeforeMs : Math.min(nextMs, this.probeMs));
    }
  }

  /** A failure causes no backoff: the first event is still sent at once. */
  private async probe(link: TargetLink): Promise<void> {
    const failure = await link.connect().then(() => null, reasonOf);
    if (link !== this.link) return;
    this.setFailure(failure);
    this.probeMs = failure === null ? Number.POSITIVE_INFINITY : this.deps.clock.elapsedMs() + TARGET_BACKOFF_MS.max;
  }

  private async sleepUntil(atMs: number): Promise<void> {
    if (this.isWoken) return;
    const { clock } = this.deps;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = Number.isFinite(atMs)
      ? clock.after(Math.max(0, Math.ceil(atMs - clock.elapsedMs())), resolve)
      : null;
    this.resume = resolve;
    await promise;
    cancel?.();
  }

  /** Returns the next events to send, and the elapsed time at which more work is due. Compacts empty segments. */
  private async collect(): Promise<{ readonly batch: Entry[]; readonly nextMs: number }> {
    const { journal } = this;
    const nowMs = this.deps.clock.elapsedMs();
    const batch: Entry[] = [];
    const delayedKeys = new Set<string>();
    let [size, loaded, nextMs] = [0, 0, Number.POSITIVE_INFINITY];
    for (let at = 0; at < journal.segments.length && loaded < LOADED_SEGMENTS && !this.isStopped; at++) {
      const segment = journal.segments[at] as Segment;
      if (segment.retryMs <= nowMs) await this.prepare(segment);
      if (journal.segments[at] !== segment) {
        // It was compacted, or other segments were discovered. A segment is never moved behind a newer one.
        if (batch.length > 0) break;
        [at, loaded] = [-1, 0];
        continue;
      }
      if (segment.retryMs > nowMs) nextMs = Math.min(nextMs, segment.retryMs);
      if (segment.entries?.size === 0 && journal.isOpen(segment))
        nextMs = Math.min(nextMs, Math.max(this.appendedMs + IDLE_MS, nowMs + IDLE_MS / 10));
      if ((segment.entries?.size ?? 0) > 0) loaded++;
      for (const entry of segment.entries ?? []) {
        const { bucket, key } = entry.event;
        if (entry.dueMs > nowMs) {
          nextMs = Math.min(nextMs, entry.dueMs);
          if (entry.rejections > 0) delayedKeys.add(`${bucket}/${key}`);
        } else if (delayedKeys.size === 0 || !delayedKeys.has(`${bucket}/${key}`)) {
          batch.push(entry);
          entry.dueMs ||= -1; // keeps it in memory
          size += entry.line.length;
          if (batch.length === BATCH.events || size >= BATCH.size) return { batch, nextMs };
        }
      }
    }
    return { batch, nextMs };
  }

  /** Loads a segment, or compacts it if all of it is delivered. */
  private async prepare(segment: Segment): Promise<void> {
    const { journal } = this;
    if (segment.entries === null)
      await this.attempt(segment, async () => (segment.entries = await journal.read(segment)));
    if (segment.entries?.size !== 0) return;
    if (journal.isOpen(segment) && this.deps.clock.elapsedMs() >= this.appendedMs + IDLE_MS) journal.closeIfIdle();
    if (!journal.isOpen(segment)) await this.attempt(segment, () => journal.compact(segment));
  }

  /** A segment whose erasure set is offline is skipped for a while, so that it stops no other. */
  private async attempt(segment: Segment, work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      segment.retryMs = this.deps.clock.elapsedMs() + SEGMENT_RETRY_MS;
      this.journalFailed(error);
      return false;
    }
  }

  /** Logs, at a limited rate, that the journal could not be read or written. */
  journalFailed(error: unknown): void {
    if (this.limiter.shouldLog("journal"))
      this.deps.log.warn("event journal unavailable", { target: this.target, message: messageOf(error) });
  }

  private async send(link: TargetLink, collected: readonly Entry[]): Promise<void> {
    const { deps, totals, journal } = this;
    const batch = await this.withoutFalseIntents(collected);
    if (batch.length === 0) return;
    const sentBefore = totals.sent;
    let failure: string | null = null;
    this.sending = batch.length;
    try {
      await link.send(
        batch.map(({ event }) => deps.messageOf(event)),
        (index, rejection) => {
          const entry = batch[index] as Entry;
          if (rejection === null) {
            totals.sent++;
            journal.remove(entry);
          } else {
            if (!rejection.isPermanent) failure = rejection.message;
            this.rejected(entry, rejection);
          }
        },
      );
    } catch (error) {
      totals.errors++;
      failure = reasonOf(error);
    }
    this.sending = 0;
    if (link === this.link) this.recordOutcome(totals.sent > sentBefore ? null : failure);
  }

  private setFailure(failure: string | null): void {
    const { target, deps } = this;
    if (failure !== null && this.failure === null && this.limiter.shouldLog("offline"))
      deps.log.warn("event target offline", { target, message: failure });
    if (failure === null && this.failure !== null && this.limiter.shouldLog("online"))
      deps.log.info("event target online", { target });
    this.failure = failure;
  }

  private recordOutcome(failure: string | null): void {
    this.setFailure(failure);
    this.probeMs = Number.POSITIVE_INFINITY;
    this.backoffMs =
      failure === null ? 0 : Math.min(this.backoffMs * 2 || TARGET_BACKOFF_MS.first, TARGET_BACKOFF_MS.max);
    this.notBeforeMs = this.deps.clock.elapsedMs() + this.backoffMs;
  }

  private rejected(entry: Entry, { isPermanent, message }: MessageRejected): void {
    const { totals } = this;
    totals.errors++;
    entry.refusals = isPermanent ? entry.refusals + 1 : 0;
    if (entry.refusals === 1) entry.sentBefore = totals.sent;
    const backoffMs = Math.min(EVENT_BACKOFF_MS.first * 2 ** entry.rejections++, EVENT_BACKOFF_MS.max);
    entry.dueMs = this.deps.clock.elapsedMs() + backoffMs;
    // A target that rejects everything is broken, whatever status it uses.
    if (entry.refusals < REFUSALS_MAX || totals.sent === entry.sentBefore) return;
    this.journal.remove(entry);
    this.dropped(1, `${entry.event.name} of ${entry.event.bucket}/${entry.event.key}: ${message}`);
  }

  /** Counts and logs events that will never be delivered. */
  dropped(count: number, message: string): void {
    this.totals.dropped += count;
    if (this.limiter.shouldLog("dropped"))
      this.deps.log.error("events dropped", { target: this.target, count, message });
  }

  private async withoutFalseIntents(batch: readonly Entry[]): Promise<Entry[]> {
    const kept: Entry[] = [];
    for (const entry of batch)
      try {
        if (entry.event.outcome === undefined || (await this.deps.hasHappened(entry.event))) kept.push(entry);
        else this.journal.remove(entry);
      } catch (error) {
        entry.dueMs = this.deps.clock.elapsedMs() + EVENT_BACKOFF_MS.max;
        this.journalFailed(error);
      }
    return kept;
  }

  private async dropExcess(): Promise<void> {
    const { journal } = this;
    for (const segment of journal.segments.slice(0, Math.max(0, journal.segments.length - SEGMENTS_MAX)))
      if (!this.isStopped && segment.retryMs <= this.deps.clock.elapsedMs())
        await this.attempt(segment, async () => {
          segment.entries ??= await journal.read(segment);
          this.dropped(summaryOf(segment)?.count ?? 0, "the journal is full");
          for (const entry of segment.entries) journal.remove(entry);
          await journal.compact(segment);
        });
  }
}
