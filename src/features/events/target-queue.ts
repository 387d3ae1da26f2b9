/** TargetQueue puts together what one node has for one target: journal, adoption and delivery. */
import { newerOrThrow } from "#base/core/formats/document-type.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter } from "#base/observe/log-limiter.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Rng } from "#base/sys/rng.ts";
import { Delivery } from "#base/sys/targets/delivery.ts";
import { Adoption } from "./adoption.ts";
import type { BucketEvent } from "./event.ts";
import { entryOf, Journal, type JournalEntry, type JournalStore, summaryOf } from "./journal.ts";
import { JournalBacklog, type JournalBacklogDeps, type Ticket } from "./journal-backlog.ts";
import type { EventTargetFacts } from "./metrics.ts";

const TICK_MS = 1_000;
/** Segments from before a restart that are counted per tick, for the metrics. */
const COUNTED_PER_TICK = 200;
/** Events of reads that may wait for the drives. Nobody waits for them, so nothing else bounds their number. */
const UNWRITTEN_MAX = 10_000;
const RETRY = { firstMs: 250, maxMs: 20_000 };
/** An event that the target calls invalid is dropped after this many attempts, if it has accepted others meanwhile. */
const REFUSALS_MAX = 10;
const STOP_GRACE_MS = 2_000;

export interface QueueDeps extends Pick<JournalBacklogDeps, "clock" | "hasHappened"> {
  readonly log: Log;
  readonly loops: Loops;
  readonly store: JournalStore;
  readonly rng: Rng;
  readonly peers: Peers;
}

export class TargetQueue {
  readonly journal: Journal;
  readonly delivery: Delivery<JournalEntry, Ticket>;
  private readonly backlog: JournalBacklog;
  private readonly limiter: LogLimiter;
  private dropped = 0;
  private readonly adoption: Adoption;
  private readonly stopping = new AbortController();
  private readonly loop: Loop;
  private imported: Promise<void> | null = null;

  /**
   * Creates the queue of a target. `name` is `id:type`, the end of the target's ARN. `laneBytesMax` is its memory for
   * failing keys.
   */
  constructor(
    readonly name: string,
    private readonly deps: QueueDeps,
    laneBytesMax: () => number,
  ) {
    const { store, clock, rng, peers, hasHappened } = deps;
    this.limiter = new LogLimiter(clock);
    this.journal = new Journal(folderOf(name), { store, clock, rng, node: peers.place.number });
    this.adoption = new Adoption(this.journal, peers, clock);
    this.backlog = new JournalBacklog(this.journal, {
      clock,
      hasHappened,
      onError: (error) => this.journalFailed(error),
      onDrop: (count, message) => this.drop(count, message),
    });

    this.delivery = new Delivery(this.backlog, {
      clock,
      laneBytesMax,
      retry: RETRY,
      // A target that rejects everything is broken, whatever status it uses.
      givesUp: ({ refusals, acceptsOthers }) => refusals >= REFUSALS_MAX && acceptsOthers,
      onDrop: ({ event }, message) => this.drop(1, `${event.name} of ${event.bucket}/${event.key}: ${message}`),
      onStatus: (failure) => this.logStatus(failure),
    });
    this.journal.appended.listen(() => this.delivery.wake());

    this.loop = deps.loops.add({
      name: "event-journal",
      everyMs: TICK_MS,
      round: (signal) => this.tick(signal),
      onFailure: (error) => this.journalFailed(error),
    });
  }

  /** Starts the delivery. `alongside` runs once, in the background, and must not reject. */
  start(alongside: (signal: AbortSignal) => Promise<void>): void {
    this.imported ??= alongside(this.stopping.signal);
    this.loop.start();
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    const graceMs = this.delivery.failure === null ? STOP_GRACE_MS : 0;
    await Promise.all([this.delivery.stop(graceMs), this.loop.stop(), this.imported]);
    await this.backlog.close();
  }

  private async tick(signal: AbortSignal): Promise<void> {
    try {
      if (await this.adoption.update()) this.delivery.wake();
    } finally {
      this.delivery.start(); // not earlier, so that events from before a restart come first
    }
    await this.countBacklog(signal);
  }

  private async countBacklog(signal: AbortSignal): Promise<void> {
    const uncounted = this.journal.segments.filter((segment) => summaryOf(segment) === null);
    for (const segment of uncounted.slice(0, COUNTED_PER_TICK)) {
      if (signal.aborted) return;
      await this.journal.read(segment).catch(newerOrThrow); // the delivery reports a newer one
    }
  }

  /** Queues an event, and resolves when it is durable. Throws QuorumError if too few drives respond. */
  add(event: BucketEvent): Promise<void> {
    return this.journal.append(entryOf(event));
  }

  /** Like `add`, without waiting. An event that cannot be written is dropped. */
  addLater(event: BucketEvent): void {
    const drop = (): void => this.drop(1, "the event of a read could not be written to the journal");
    if (this.journal.unwritten >= UNWRITTEN_MAX) drop();
    else this.add(event).catch(drop);
  }

  /** Withdraws an intent whose events are in the journal, or else has it checked and delivered. */
  settleIntent(entry: JournalEntry, isPublished: boolean): void {
    entry.dueMs = 0;
    if (isPublished) this.journal.remove(entry);
    if (entry.segment !== null) this.journal.unloadIfMany(entry.segment);
    this.journal.appended.emit();
  }

  facts(): EventTargetFacts {
    let queued = 0;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const segment of this.journal.segments) {
      const summary = summaryOf(segment);
      queued += summary?.count ?? 0;
      oldestMs = Math.min(oldestMs, summary?.oldestMs ?? oldestMs);
    }

    const { totals, sending, failure } = this.delivery;
    const colon = this.name.lastIndexOf(":");
    const id = this.name.slice(0, colon);
    const type = this.name.slice(colon + 1);

    const ageMs = Math.max(0, this.deps.clock.nowMs() - oldestMs);
    const state = { ...this.delivery.state, length: queued, ageMs };
    return { id, type, ...totals, dropped: this.dropped, sending, queued, ageMs, failure, state };
  }

  private logStatus(failure: string | null): void {
    const { log } = this.deps;
    if (!this.limiter.shouldLog(failure === null ? "online" : "offline")) return;

    if (failure === null) log.info("event target online", { target: this.name });
    else log.warn("event target offline", { target: this.name, message: failure });
  }

  private journalFailed(error: unknown): void {
    if (!this.limiter.shouldLog("journal")) return;
    this.deps.log.warn("event journal unavailable", { target: this.name, message: messageOf(error) });
  }

  /** Counts and logs events that will never be delivered. */
  private drop(count: number, message: string): void {
    this.dropped += count;
    if (this.limiter.shouldLog("dropped")) this.deps.log.error("events dropped", { target: this.name, count, message });
  }
}

/** The name of a target's folder. Its id may come from a bucket's document or the environment, and be any text. */
export function folderOf(name: string): string {
  return name.replace(":", "@").replace(/[^\w@.-]/g, (text) => `%${text.charCodeAt(0).toString(16)}`);
}
