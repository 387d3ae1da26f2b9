/**
 * Journal: the durable queue of one node for one target (ADR 0100). It consists of segments, system documents with one
 * event per line:
 *
 *     config/sherd-events/<target>/<node>/<run>-<number>
 *
 * Appending rewrites the open segment without its delivered events. Appends that arrive during a write share the next
 * one. Only the process that created a segment adds to it. Any node may remove delivered lines from it, by
 * compare-and-swap, so a node that is wrongly taken for dead loses nothing: its events are only delivered twice.
 */
import { assert } from "#base/core/assert.ts";
import { Emitter } from "#base/core/emitter.ts";
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Store } from "#store/erasure/store.ts";
import { type BucketEvent, lineOf, parseEvent } from "./event.ts";

export const JOURNAL_FOLDER = "config/sherd-events/";
/** A segment is closed at this many characters, which bounds what an append rewrites. */
const SEGMENT_SIZE = 32 * 1024;
/** The most characters that one write adds. */
const BATCH_SIZE = 256 * 1024;
/** Closed segments that keep their events in memory. */
export const LOADED_SEGMENTS = 16;
/** Each attempt uses another name, and so probably another erasure set. */
const WRITE_ATTEMPTS = 16;
const WRITE_TIMEOUT_MS = 10_000;
/** A write of fewer events than LINGER_BELOW waits for more, for at most LINGER_MAX_MS. */
const LINGER_BELOW = 12;
const LINGER_MAX_MS = 5;

export type JournalStore = Pick<Store, "readDocument" | "writeDocument" | "changeDocument" | "listDocuments">;

export interface JournalEntry {
  readonly event: BucketEvent;
  readonly line: string;
  /** Not before this elapsed time is it delivered. Infinite for a running intent. */
  dueMs: number;
  /** "taken": the delivery holds this object. "deferred": it holds a ticket for it. */
  state: "new" | "taken" | "deferred";
  /** Null until it is durable. */
  segment: Segment | null;
}

export interface Segment {
  readonly path: string;
  /** The number of the node that wrote it. */
  readonly owner: number;
  /** The undelivered events; null while they are only on the drives. */
  entries: Set<JournalEntry> | null;
  /** How many events are undelivered, and the time of the first. Null until the segment has been read. */
  summary: { readonly count: number; readonly oldestMs: number } | null;
  /** Lines that are delivered, but still on the drives. */
  delivered: string[];
  /** The ids of the deferred events, which outlast their entries in memory. Null if there have been none. */
  deferred: Set<number> | null;
  /** Whether it had only deferred events when it was unloaded. */
  isAllDeferred: boolean;
  /** After a failed read or write: the elapsed time of the next attempt. */
  retryMs: number;
}

interface Append {
  readonly entry: JournalEntry;
  readonly done: PromiseWithResolvers<void>;
}

export function entryOf(event: BucketEvent, line = lineOf(event)): JournalEntry {
  return { event, line, dueMs: 0, state: "new", segment: null };
}

/** Identifies an event within its segment. */
export function idOf(line: string): number {
  return Number(Bun.hash(line) >> 11n);
}

export class Journal {
  /** Emits when entries have become durable. */
  readonly appended = new Emitter();
  /** Oldest first. The open segment, if any, is the last. */
  segments: Segment[] = [];
  /** The segments whose events are in memory, in the order in which they were loaded. */
  readonly loaded = new Set<Segment>();
  private open: Segment | null = null;
  private readonly waiting: Append[] = [];
  private writing: Promise<void> | null = null;
  private readonly folder: string;
  private readonly run: string;
  private created = 0;
  /** How long the next write waits for more events. */
  private lingerMs = 0;

  /** Creates the journal of a target. `target` must be valid as a folder's name. */
  constructor(
    target: string,
    private readonly deps: {
      readonly store: JournalStore;
      readonly clock: Clock;
      readonly rng: Rng;
      readonly node: number;
    },
  ) {
    this.folder = `${JOURNAL_FOLDER}${target}/`;
    this.run = `${Math.floor(deps.clock.nowMs()).toString(16).padStart(12, "0")}${deps.rng.uuid().slice(0, 8)}`;
  }

  /** Entries that are not durable yet. */
  get unwritten(): number {
    return this.waiting.length;
  }

  /** Appends an entry, and resolves when it is durable. Throws QuorumError if too few drives respond. */
  append(entry: JournalEntry): Promise<void> {
    assert(entry.segment === null, "an event is in one segment");

    const done = Promise.withResolvers<void>();
    this.waiting.push({ entry, done });
    this.writing ??= this.writeAll();
    return done.promise;
  }

  /** Resolves when all appends so far have ended. */
  async idle(): Promise<void> {
    await this.writing;
  }

  private async writeAll(): Promise<void> {
    const { clock } = this.deps;
    do {
      // At least the other commits of this turn, which shared an fsync, join the batch.
      const shouldLinger = this.lingerMs > 0 && this.waiting.length < LINGER_BELOW;
      await (shouldLinger ? clock.sleep(this.lingerMs) : clock.yieldNow());
      const beganMs = clock.elapsedMs();
      const batch = this.takeBatch();
      // A write replaces the open segment with what is in memory, so it would drop the events that are not.
      assert(this.open === null || this.open.entries !== null, "the open segment is in memory");

      try {
        await this.write(batch.map(({ entry }) => entry));
        for (const { done } of batch) done.resolve();
        this.appended.emit();
      } catch (cause) {
        const error = new QuorumError("OutcomeUnknown", `the event could not be recorded: ${messageOf(cause)}`);
        for (const { done } of batch) done.reject(error);
      }

      // A write costs as much as a small PUT. Under concurrent load, waiting as long as one takes halves their number.
      const isConcurrent = batch.length + this.waiting.length > 2;
      this.lingerMs = isConcurrent ? Math.min(Math.floor(clock.elapsedMs() - beganMs), LINGER_MAX_MS) : 0;
    } while (this.waiting.length > 0);
    this.writing = null;
  }

  /** Takes the oldest appends that fit into one write, and at least one. */
  private takeBatch(): Append[] {
    let count = 0;
    let size = 0;
    for (const { entry } of this.waiting) {
      size += entry.line.length;
      if (size > BATCH_SIZE && count > 0) break;
      count++;
    }
    return this.waiting.splice(0, count);
  }

  private async write(entries: readonly JournalEntry[]): Promise<void> {
    const { store, clock } = this.deps;
    const deadlineMs = clock.elapsedMs() + WRITE_TIMEOUT_MS;

    for (let attempt = 1; ; attempt++) {
      const segment = this.open ?? this.newSegment();
      const omitted = segment.delivered.length;
      const text = [...(segment.entries ?? []), ...entries].map(({ line }) => line).join("\n");

      try {
        await store.writeDocument(segment.path, Buffer.from(text));
      } catch (error) {
        // The failed write may still take effect, so its name is never written again.
        this.close();
        if (attempt === WRITE_ATTEMPTS || clock.elapsedMs() > deadlineMs) throw error;
        continue;
      }

      segment.delivered.splice(0, omitted);
      for (const entry of entries) {
        entry.segment = segment;
        segment.entries?.add(entry);
      }

      if (this.open === null) this.segments.push(segment);
      this.open = segment;
      this.loaded.add(segment);
      if (text.length >= SEGMENT_SIZE) this.close();
      return;
    }
  }

  private newSegment(): Segment {
    const { node } = this.deps;
    this.created++;
    return segmentAt(`${this.folder}${node}/${this.newestName}`, node, new Set());
  }

  /** The name of the last segment that this run has created. */
  private get newestName(): string {
    return `${this.run}-${String(this.created).padStart(10, "0")}`;
  }

  private close(): void {
    const segment = this.open;
    this.open = null;
    if (segment !== null) this.unloadIfMany(segment);
  }

  /** Frees the memory of a segment if the backlog is long, unless it must be compacted first. */
  unloadIfMany(segment: Segment): void {
    if (this.loaded.size > LOADED_SEGMENTS && segment.delivered.length === 0) this.unload(segment);
  }

  /** Whether the segment is closed, and nobody holds one of its entries: a running intent, or one being sent. */
  canUnload(segment: Segment): boolean {
    const { entries } = segment;
    if (entries === null || entries.size === 0 || segment === this.open) return false;
    return entries.values().every(({ state, dueMs }) => state !== "taken" && Number.isFinite(dueMs));
  }

  /** Frees the memory of a segment, if it can. Events that are delivered but not compacted will be sent again. */
  unload(segment: Segment): void {
    if (!this.canUnload(segment)) return;

    const isAllDeferred = segment.entries?.values().every(({ state }) => state === "deferred") === true;
    segment.isAllDeferred = isAllDeferred && segment.delivered.length === 0;
    segment.summary = summaryOf(segment);
    segment.entries = null;
    segment.delivered = [];
    this.loaded.delete(segment);
  }

  /** Reads a segment into memory. Throws QuorumError. */
  async load(segment: Segment): Promise<void> {
    const entries = await this.read(segment);
    if (segment.entries !== null) return; // it was released meanwhile

    for (const entry of entries) if (segment.deferred?.has(idOf(entry.line)) === true) entry.state = "deferred";
    segment.entries = entries;
    this.loaded.add(segment);
  }

  /** Closes the open segment, unless it is being written, so that it can be compacted. */
  closeIfIdle(): void {
    if (this.writing === null) this.open = null;
  }

  isOpen(segment: Segment): boolean {
    return segment === this.open;
  }

  /** Marks a durable entry as delivered. The next write or compaction of its segment removes it from the drives. */
  remove(entry: JournalEntry): void {
    if (entry.segment?.entries?.delete(entry) === true) entry.segment.delivered.push(entry.line);
  }

  /**
   * Reads the undelivered events of a segment. Damaged lines count as delivered. Throws QuorumError, and
   * NewerDocumentError, so that the segment waits for a release that knows all of its events.
   */
  async read(segment: Segment): Promise<Set<JournalEntry>> {
    const entries = new Set<JournalEntry>();
    const lines = linesOf(await this.deps.store.readDocument(segment.path));
    const delivered = new Set(segment.delivered);

    for (const line of lines) {
      if (delivered.has(line)) continue;
      const event = parseEvent(line, segment.path);
      if (event === null) segment.delivered.push(line);
      else entries.add({ ...entryOf(event, line), segment });
    }

    segment.summary = summaryOf({ ...segment, entries });
    return entries;
  }

  /** Removes the delivered lines of a closed segment from the drives, and forgets it if it is empty. */
  async compact(segment: Segment): Promise<void> {
    const count = segment.delivered.length;
    const delivered = new Set(segment.delivered);
    const isEmpty = segment.entries?.size === 0;

    if (count > 0) {
      await this.deps.store.changeDocument(segment.path, (bytes) => {
        const left = linesOf(bytes).filter((line) => !delivered.has(line));
        return left.length === 0 ? null : Buffer.from(left.join("\n"));
      });
    }
    segment.delivered.splice(0, count);
    if (!isEmpty) return;

    const at = this.segments.indexOf(segment);
    if (at >= 0) this.segments.splice(at, 1);
    this.loaded.delete(segment);
  }

  /** Returns the numbers of the nodes that may have segments. Throws QuorumError. */
  async owners(): Promise<number[]> {
    const paths = await this.deps.store.listDocuments(this.folder, () => true);
    return paths.map((path) => Number(path.slice(this.folder.length))).filter(Number.isInteger);
  }

  /** Adds the segments of a node that this journal does not know, in front of the others. Throws QuorumError. */
  async discover(owner: number): Promise<void> {
    const folder = `${this.folder}${owner}/`;
    const paths = await this.deps.store.listDocuments(folder, () => true);
    const known = new Set(this.segments.map(({ path }) => path));

    // A segment of this run is unknown during its first write. If that has failed, none of it was acknowledged.
    const newest = `${folder}${this.newestName}`;
    const found = paths.filter((path) => !known.has(path) && path !== newest).sort();
    this.segments = [...found.map((path) => segmentAt(path, owner, null)), ...this.segments];
  }

  /** Leaves the segments of a node to that node again. */
  release(owner: number): void {
    for (const segment of this.segments) {
      if (segment.owner !== owner) continue;
      segment.entries = new Set(); // so that its deferred events are gone
      this.loaded.delete(segment);
    }
    this.segments = this.segments.filter((segment) => segment.owner !== owner);
  }
}

function segmentAt(path: string, owner: number, entries: Set<JournalEntry> | null): Segment {
  return { path, owner, entries, summary: null, delivered: [], deferred: null, isAllDeferred: false, retryMs: 0 };
}

/** Returns the number of undelivered events and the time of the first, as far as they are known. */
export function summaryOf({ entries, summary }: Segment): Segment["summary"] {
  if (entries === null) return summary;
  return { count: entries.size, oldestMs: entries.values().next().value?.event.timeMs ?? Number.POSITIVE_INFINITY };
}

function linesOf(bytes: Uint8Array | null): string[] {
  return bytes === null ? [] : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString().split("\n");
}
