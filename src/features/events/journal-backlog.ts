/**
 * JournalBacklog offers the events of a journal to a Delivery. It keeps only a few segments in memory, also if many
 * have events that are set aside, and removes delivered events from the drives.
 */
import { present } from "#base/core/assert.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Backlog } from "#base/sys/targets/backlog.ts";
import type { BucketEvent } from "./event.ts";
import { idOf, type Journal, type JournalEntry, LOADED_SEGMENTS, type Segment, summaryOf } from "./journal.ts";

/** The most characters that `next` returns. */
const BATCH_SIZE = 256 * 1024;
/** After a segment could not be read or compacted. */
const SEGMENT_RETRY_MS = 2_000;
/** After the outcome of an intent could not be read. */
const INTENT_RETRY_MS = 20_000;
/** A journal without new events for this long is compacted. What was delivered since is sent again after a crash. */
const IDLE_MS = 500;
/** About 6 GiB, or 15 million events. Beyond it the oldest are dropped, so that a forgotten target fills no drives. */
const SEGMENTS_MAX = 200_000;
const NEVER = Number.POSITIVE_INFINITY;

export interface JournalBacklogDeps {
  readonly clock: Clock;
  /** Whether the change of an intent has been made. Throws QuorumError. */
  hasHappened(intent: BucketEvent): Promise<boolean>;
  /** Reports that the journal could not be read or written. */
  onError(error: unknown): void;
  onDrop(count: number, message: string): void;
}

export interface Ticket {
  readonly segment: Segment;
  readonly id: number;
}

export class JournalBacklog implements Backlog<JournalEntry, Ticket> {
  private appendedMs = 0;
  /** When `next` may find what it has had to skip. */
  private skippedUntilMs = NEVER;

  constructor(
    private readonly journal: Journal,
    private readonly deps: JournalBacklogDeps,
  ) {
    journal.appended.listen(() => {
      this.appendedMs = deps.clock.elapsedMs();
    });
  }

  async next(max: number): Promise<readonly JournalEntry[]> {
    for (;;) {
      const taken = await this.take(max);
      const kept = await this.withoutFalseIntents(taken);
      if (kept.length > 0 || taken.length === 0) return kept;
    }
  }

  keyOf({ event }: JournalEntry): string {
    return `${event.bucket}/${event.key}`;
  }

  done(entry: JournalEntry): void {
    this.journal.remove(entry);
  }

  defer(entry: JournalEntry): Ticket {
    const ticket = { segment: present(entry.segment, "the segment of a taken event"), id: idOf(entry.line) };
    entry.state = "deferred";
    ticket.segment.deferred ??= new Set();
    ticket.segment.deferred.add(ticket.id);
    return ticket;
  }

  async recall({ segment, id }: Ticket): Promise<JournalEntry | "gone" | "unreadable"> {
    await this.load(segment);
    if (segment.entries === null) return "unreadable"; // also if it was unloaded again during the await
    segment.deferred?.delete(id);

    const entry = segment.entries.values().find(({ state, line }) => state === "deferred" && idOf(line) === id);
    if (entry === undefined) return "gone";
    entry.state = "taken";
    return entry;
  }

  async tidy(): Promise<number> {
    await this.dropExcess();
    const { journal } = this;
    const nowMs = this.deps.clock.elapsedMs();

    let dueMs = this.skippedUntilMs;
    if (dueMs <= nowMs) this.skippedUntilMs = NEVER; // once, because the delivery may have no use for entries now

    for (const segment of [...journal.loaded]) {
      if (segment.entries?.size === 0) dueMs = Math.min(dueMs, await this.removeEmpty(segment));
      else if (journal.loaded.size > LOADED_SEGMENTS && journal.canUnload(segment)) await this.evict(segment);
    }
    return dueMs;
  }

  /** Records what was delivered, so that a restart sends nothing twice. */
  async close(): Promise<void> {
    const { journal } = this;
    await journal.idle();
    journal.closeIfIdle();

    for (const segment of journal.segments.filter(({ delivered }) => delivered.length > 0)) {
      if (!(await this.attempt(segment, () => journal.compact(segment)))) return;
    }
  }

  /** Marks the oldest new entries as taken. */
  private async take(max: number): Promise<JournalEntry[]> {
    const { segments } = this.journal;
    const nowMs = this.deps.clock.elapsedMs();
    const batch: JournalEntry[] = [];
    let size = 0;
    this.skippedUntilMs = NEVER;

    for (const segment of segments) {
      if (segment.entries === null) {
        if (segment.isAllDeferred) continue;
        if (!(await this.load(segment))) this.skipUntil(segment.retryMs);
        // Older segments may have been discovered meanwhile, and must come first.
        if (this.journal.segments !== segments) return batch.length > 0 ? batch : await this.take(max);
      }

      for (const entry of segment.entries ?? []) {
        if (entry.state !== "new") continue;
        if (entry.dueMs > nowMs) {
          this.skipUntil(entry.dueMs);
          continue;
        }

        entry.state = "taken";
        batch.push(entry);
        size += entry.line.length;
        if (batch.length === max || size >= BATCH_SIZE) return batch;
      }
    }
    return batch;
  }

  private skipUntil(dueMs: number): void {
    this.skippedUntilMs = Math.min(this.skippedUntilMs, dueMs);
  }

  private async withoutFalseIntents(batch: readonly JournalEntry[]): Promise<JournalEntry[]> {
    const { deps } = this;
    const kept: JournalEntry[] = [];

    for (const entry of batch) {
      try {
        if (entry.event.outcome === undefined || (await deps.hasHappened(entry.event))) kept.push(entry);
        else this.journal.remove(entry);
      } catch (error) {
        entry.state = "new";
        entry.dueMs = deps.clock.elapsedMs() + INTENT_RETRY_MS;
        this.skipUntil(entry.dueMs);
        deps.onError(error);
      }
    }
    return kept;
  }

  /** Returns whether the segment is in memory. */
  private async load(segment: Segment): Promise<boolean> {
    return segment.entries !== null || (await this.attempt(segment, () => this.journal.load(segment)));
  }

  /** Returns the elapsed time at which to try again. */
  private async removeEmpty(segment: Segment): Promise<number> {
    const { journal } = this;
    const nowMs = this.deps.clock.elapsedMs();

    if (journal.isOpen(segment) && nowMs >= this.appendedMs + IDLE_MS) journal.closeIfIdle();
    if (journal.isOpen(segment)) return Math.max(this.appendedMs + IDLE_MS, nowMs + IDLE_MS / 10);
    return (await this.attempt(segment, () => journal.compact(segment))) ? NEVER : segment.retryMs;
  }

  /**
   * Compacts a segment and drops it from memory. If the compaction fails, delivered events will be sent again. That is
   * better than memory that keeps growing.
   */
  private async evict(segment: Segment): Promise<void> {
    const { journal } = this;
    if (segment.delivered.length > 0) await this.attempt(segment, () => journal.compact(segment));
    journal.unload(segment);
  }

  /**
   * Runs work on a segment, and returns whether it succeeded. A segment whose erasure set is offline is skipped for a
   * while, so that it stops no other.
   */
  private async attempt(segment: Segment, work: () => Promise<unknown>): Promise<boolean> {
    const { clock, onError } = this.deps;
    if (segment.retryMs > clock.elapsedMs()) return false;

    try {
      await work();
      return true;
    } catch (error) {
      segment.retryMs = clock.elapsedMs() + SEGMENT_RETRY_MS;
      onError(error);
      return false;
    }
  }

  private async dropExcess(): Promise<void> {
    const { journal } = this;
    for (const segment of journal.segments.slice(0, Math.max(0, journal.segments.length - SEGMENTS_MAX))) {
      if (!(await this.load(segment)) || segment.entries?.size === 0) continue;

      this.deps.onDrop(summaryOf(segment)?.count ?? 0, "the journal is full");
      for (const entry of segment.entries ?? []) journal.remove(entry);
      await this.attempt(segment, () => journal.compact(segment));
    }
  }
}
