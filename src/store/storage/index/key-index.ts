/**
 * KeyIndex: every key of one drive in order, with what listings and usage need (index-row.ts). It consists of a table
 * on the drive and an in-memory tail of rows not yet written. Changes are added in sequence order, and the table
 * records the sequence up to which it is complete. Rows are written in batches, off the JavaScript thread.
 *
 * A row costs a seek if its page is not in memory, so the rate of writing varies a thousandfold. A batch therefore ends
 * after a fixed time, and the tail holds only a few batches. A slow table slows the writers.
 *
 * Throws TableError if the table is unreadable or corrupt. The index must then be rebuilt.
 */
import { assert } from "#base/core/assert.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { SortedMap } from "#base/core/sorted-map.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { OrderedTable, TableChange, TableRow, Tables } from "#base/sys/ordered-table.ts";
import { type BucketUsage, usageOf } from "../drive/usage.ts";
import type { QueueEntry, QueueRange, QueueSummary } from "../xl-meta/outbox-queue.ts";

/** Rows that are handed over at once. That takes about half a millisecond. */
const BATCH_ROWS_MAX = 1024;
/**
 * How long a round waits for more rows, in milliseconds. Large batches are cheaper, and a key that changes again is
 * written once.
 */
const GATHER_MS = 300;
/** How long a batch may take, in milliseconds. Cold reads wait for it, and then get as much time. */
const BATCH_MS = 250;
/** Writers wait while the tail has more rows than this many batches write, within these bounds. */
const TAIL = { batches: 8, rowsMin: 128, rowsMax: 16_384 } as const;
/** Writers that a batch admits even if it has written no row, because it has deleted those of a bucket. */
const ADMITTED_MIN = 8;
/** How long a query waits for the tail to be written, in milliseconds. Well below the deadline of a call. */
const FLUSH_MS = 10_000;
/** How long a writer waits to be admitted, in milliseconds. Likewise. */
const ADMISSION_MS = 15_000;
/** Queues, or entries of a queue, that a check reads at once. */
const CHECKED_ROWS = 1_000;

export interface IndexRange {
  readonly bucket: string;
  /** The key at which the range starts, in the client's form. */
  readonly from: string;
  /** True: the range includes `from` itself. */
  readonly inclusive: boolean;
  /** The range ends before this key; null = at the bucket's end. */
  readonly before: string | null;
  readonly limit: number;
  /** True: rows come with the older versions. */
  readonly withExtra: boolean;
}

export interface IndexSlice {
  /** At most `limit`. */
  readonly rows: readonly TableRow[];
  /** The next slice starts after this key; null = this was the last. */
  readonly resume: string | null;
}

export class KeyIndex {
  /** Batches written so far. While it grows, the table is slow but not hung. */
  batches = 0;

  private readonly tail = new IndexTail();
  private tailRowsMax: number = TAIL.rowsMax;
  /** Writers that wait for room in the tail, the oldest first. */
  private readonly waiting = new Set<() => void>();
  /** Reads in progress. They last only if they wait for the drive. */
  private readonly reads = new Set<Promise<unknown>>();
  /** Dropped buckets, each with a symbol of its own: a bucket may be dropped again while the first drop is written. */
  private readonly dropped = new Map<string, symbol>();
  private noted: bigint;
  private held: bigint;
  private readonly notes = new Map<string, string>();

  private writing: Promise<void> | null = null;
  private readonly atRoundEnd: (() => void)[] = [];
  private failure: unknown = null;
  private roundsBegun = 0;
  private roundsDone = 0;
  private isUrgent = false;
  private stopGathering: (() => void) | null = null;

  private constructor(
    private readonly table: OrderedTable,
    private readonly failed: (error: unknown) => void,
    private readonly clock: Clock | null,
    /** All notes: those in the table, and those that are still to be written. */
    private readonly allNotes: Map<string, string>,
  ) {
    this.held = BigInt(allNotes.get("sequence") ?? "0");
    this.noted = this.held;
  }

  /**
   * Opens an existing index, and throws TableError if its file cannot be read. `failed` is called once if a batch
   * cannot be written; then nothing is written any more. `clock`: null = rounds do not wait for more rows or for reads,
   * and nobody stops waiting for them.
   */
  static async open(
    tables: Tables,
    path: string,
    failed: (error: unknown) => void,
    clock: Clock | null = null,
  ): Promise<KeyIndex | "absent" | "damaged"> {
    const table = await tables.open(path);
    if (typeof table === "string") return table;

    try {
      return new KeyIndex(table, failed, clock, new Map(await table.read(() => table.notes())));
    } catch (error) {
      await table.close();
      throw error;
    }
  }

  static async create(
    tables: Tables,
    path: string,
    failed: (error: unknown) => void,
    clock: Clock | null = null,
  ): Promise<KeyIndex> {
    return new KeyIndex(await tables.create(path), failed, clock, new Map());
  }

  /** Returns the sequence up to which the table has every change. */
  position(): bigint {
    return this.held;
  }

  /** Adds the rows of changes up to `sequence`, which must not decrease. The next read sees them. */
  note(rows: readonly TableChange[], sequence: bigint): void {
    assert(sequence >= this.noted, "change sequence numbers never decrease");

    for (const row of rows) this.tail.set(row);
    this.noted = sequence;
    if (this.tail.size >= BATCH_ROWS_MAX) this.stopGathering?.();
    this.startWriting();
  }

  /** Adds rows that were read from the drive. A row counts only if no change of its key waits to be written. */
  found(rows: readonly TableChange[]): void {
    for (const row of rows) {
      if (!this.tail.has(row.group, row.key)) this.tail.set(row);
    }
    this.startWriting();
  }

  /** Stores a named value in the table with the next batch. */
  setNote(name: string, value: string): void {
    this.allNotes.set(name, value);
    this.notes.set(name, value);
    this.startWriting();
  }

  getNote(name: string): string | null {
    return this.allNotes.get(name) ?? null;
  }

  /** True if writers must wait. */
  get isBehind(): boolean {
    return this.failure === null && (this.tail.size >= this.tailRowsMax || this.waiting.size > 0);
  }

  /** Resolves with true when the caller may add a row, and with false if that takes too long. */
  async backpressure(): Promise<boolean> {
    if (!this.isBehind) return true;
    this.expedite();

    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.add(resolve);
    const admitted = await (this.clock === null ? promise : withTimeout(this.clock, ADMISSION_MS, promise));
    this.waiting.delete(resolve);
    return admitted !== null;
  }

  /** Lets so many of the waiting writers go on. Default: all. */
  admit(count = this.waiting.size): void {
    for (const resume of [...this.waiting].slice(0, count)) {
      this.waiting.delete(resume);
      resume();
    }
  }

  /**
   * Runs several reads on one consistent view. `query` must be synchronous and may be restarted (OrderedTable.read).
   */
  async read<T>(query: () => T): Promise<T> {
    const reading = this.table.read(query);
    this.reads.add(reading);
    try {
      return await reading;
    } finally {
      this.reads.delete(reading);
    }
  }

  range(range: IndexRange): IndexSlice {
    const request = { ...range, group: range.bucket };
    const rows = this.dropped.has(range.bucket) ? [] : this.table.range(request);
    const reach = rows.length < range.limit ? null : ((rows.at(-1) as TableRow).key as string);
    const merged = this.tail.merge(rows, request, reach);

    if (merged.length <= range.limit) return { rows: merged, resume: reach };
    const cut = merged.slice(0, range.limit);
    return { rows: cut, resume: (cut.at(-1) as TableRow).key };
  }

  /** The value of a key's row; null = there is none. */
  valueOf(bucket: string, key: string): string | null {
    const { rows } = this.range({ bucket, from: key, inclusive: true, before: null, limit: 1, withExtra: false });
    return rows[0]?.key === key ? rows[0].value : null;
  }

  isEmpty(bucket: string): boolean {
    for (let from = ""; ; ) {
      const range = { bucket, from, inclusive: false, before: null, limit: 16, withExtra: false };
      const { rows, resume } = this.range(range);
      if (rows.length > 0) return false;
      if (resume === null) return true;
      from = resume;
    }
  }

  /** The usage of these buckets together, with every change recorded so far; null = the table is too far behind. */
  async usage(...buckets: readonly string[]): Promise<BucketUsage | null> {
    if (!(await this.isFlushedInTime())) return null;
    return usageOf(await this.read(() => this.table.sums(...buckets)));
  }

  /**
   * Summaries of replication queues. Secondary rows exist only in the table, so the first page flushes the tail.
   * Null = the table is too far behind.
   */
  async queues({ name, after, limit }: QueueRange): Promise<readonly QueueSummary[] | null> {
    if (after === "" && !(await this.isFlushedInTime())) return null;
    const groups = await this.read(() => this.table.secondaryGroups(name, after, limit));
    return groups.map((one) => ({ name: one.group, versions: one.rows, bytes: one.amount, first: one.firstKey }));
  }

  /** Entries of one replication queue. The first page flushes the tail. Null = the table is too far behind. */
  async queueEntries({ name, after, limit }: QueueRange): Promise<readonly QueueEntry[] | null> {
    if (after === "" && !(await this.isFlushedInTime())) return null;
    const rows = await this.read(() => this.table.secondaryRange(name, after, limit));
    return rows.map(({ key, amount }) => ({ position: key, bytes: amount }));
  }

  /**
   * Flushes the tail, and returns false if that takes longer than FLUSH_MS. A tail that has filled while the pages were
   * in memory takes minutes once they are not.
   */
  private async isFlushedInTime(): Promise<boolean> {
    const flushing = this.flushed();
    return (await (this.clock === null ? flushing : withTimeout(this.clock, FLUSH_MS, flushing))) !== null;
  }

  dropBucket(bucket: string): void {
    this.tail.dropGroup(bucket);
    this.dropped.set(bucket, Symbol(bucket));
    this.startWriting();
  }

  /**
   * Resolves when every row recorded so far is in the table. Throws the table's error if a batch could not be written.
   */
  async flushed(): Promise<void> {
    this.startWriting();
    const enough = this.roundsBegun + 1; // the present round may lack some rows
    while (this.writing !== null && this.roundsDone < enough) {
      this.expedite();
      await this.roundEnd();
    }
    if (this.failure !== null) throw this.failure;
  }

  /**
   * Makes the table durable. Returns its sequence: after a crash later changes must be recorded again. Throws the
   * table's error if a write or the sync fails.
   */
  async sync(): Promise<bigint> {
    await this.flushed();
    const position = this.held;
    await this.table.sync();
    return position;
  }

  /**
   * Checks the integrity of the table. Returns false, or throws, if the table is damaged. Of a large table it reads
   * only the replication queues, page by page. The comparison of the drives reads the rows of the keys.
   */
  async check(): Promise<boolean> {
    if (!(await this.table.check())) return false;

    for (let after = ""; ; ) {
      const queues = await this.read(() => this.table.secondaryGroups("", after, CHECKED_ROWS));
      for (const { group } of queues) {
        if (compareKeys(group, after) <= 0 || !(await this.isQueueInOrder(group))) return false;
        after = group;
      }
      if (queues.length < CHECKED_ROWS) return true;
    }
  }

  private async isQueueInOrder(name: string): Promise<boolean> {
    for (let after = ""; ; ) {
      await this.clock?.sleep(1); // pages that are in memory would otherwise all be read in one turn
      const entries = await this.read(() => this.table.secondaryRange(name, after, CHECKED_ROWS));
      for (const { key } of entries) {
        if (compareKeys(key, after) <= 0) return false;
        after = key;
      }
      if (entries.length < CHECKED_ROWS) return true;
    }
  }

  /** Writes the pending rows, unless writing has failed, and closes the table. */
  async close(): Promise<void> {
    while (this.writing !== null) {
      this.expedite();
      await this.writing;
    }
    await this.table.close();
  }

  private roundEnd(): Promise<void> {
    return new Promise((resolve) => this.atRoundEnd.push(resolve));
  }

  private startWriting(): void {
    if (this.writing !== null || this.failure !== null) return;
    this.writing = this.write().catch((error: unknown) => {
      this.failure = error;
      this.done();
      this.failed(error);
    });
  }

  private done(): void {
    this.writing = null;
    this.admit();
    this.wake();
  }

  private wake(): void {
    for (const resume of this.atRoundEnd.splice(0)) resume();
  }

  private expedite(): void {
    this.isUrgent = true;
    this.stopGathering?.();
  }

  /** Waits for more rows, unless there are enough or a caller is waiting. */
  private async gather(): Promise<void> {
    if (this.clock !== null && !this.isUrgent && this.tail.size < BATCH_ROWS_MAX) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.stopGathering = resolve;
      const stop = this.clock.after(GATHER_MS, resolve);
      await promise;
      stop();
      this.stopGathering = null;
    }
    this.isUrgent = false;
  }

  /** Writes in rounds until nothing is left. Rows that are recorded during a round go into the next. */
  private async write(): Promise<void> {
    await Promise.resolve(); // lets changes in the same event-loop tick join
    while (this.tail.size > 0 || this.dropped.size > 0 || this.notes.size > 0 || this.held < this.noted) {
      await this.gather();
      this.roundsBegun++;
      await this.writeRound();
      this.roundsDone++;
      this.wake();
    }

    // No await may separate this from the check above: a row that arrived in between would start no round.
    this.done();
  }

  private async writeRound(): Promise<void> {
    const changes = this.tail.all();
    const notes = [...this.notes];
    const sequence = this.noted;
    let dropped = [...this.dropped];

    for (let at = 0, isOver = false; !isOver; ) {
      if (this.reads.size > 0) await this.yieldToReads();

      const rows = changes.slice(at, at + BATCH_ROWS_MAX);
      const isLast = at + rows.length === changes.length;
      const written = await this.table.write({
        dropped: dropped.map(([group]) => group),
        changes: rows,
        notes: isLast ? { ...Object.fromEntries(notes), sequence: sequence.toString() } : {},
        forMs: BATCH_MS,
      });

      if (written.hasDropped) {
        for (const [group, mark] of dropped) {
          if (this.dropped.get(group) === mark) this.dropped.delete(group);
        }
        dropped = [];
      }

      this.onWritten(rows, written.changes);
      at += written.changes;
      isOver = written.hasDropped && at === changes.length;
    }

    for (const [name, value] of notes) {
      if (this.notes.get(name) === value) this.notes.delete(name);
    }
    this.held = sequence;
  }

  /**
   * Waits up to BATCH_MS for the reads in flight. A cold read fetches one page after the other. Without this pause,
   * each of them would wait for a batch.
   */
  private async yieldToReads(): Promise<void> {
    if (this.clock !== null) await withTimeout(this.clock, BATCH_MS, Promise.allSettled(this.reads));
  }

  /** Shortens the tail and admits waiting writers, after a batch has written the first `count` of the rows. */
  private onWritten(rows: readonly TableChange[], count: number): void {
    this.batches++;
    this.tail.written(rows.slice(0, count));

    const fitting = count < rows.length ? TAIL.batches * count : 2 * this.tailRowsMax;
    this.tailRowsMax = Math.min(Math.max(fitting, TAIL.rowsMin), TAIL.rowsMax);

    // Writers go on even while the tail is too long, which can last minutes. At half the rate it still shrinks.
    const room = this.tailRowsMax - this.tail.size;
    this.admit(Math.max(room, count === 0 ? ADMITTED_MIN : Math.ceil(count / 2)));
  }
}

/**
 * Rows that are not in the table yet. With them a listing is exact at once. Rows are sorted, and each key has only its
 * newest one. A row that has been written is dropped, unless a newer one has replaced it.
 */
class IndexTail {
  private readonly groups = new Map<string, SortedMap<TableChange>>();
  private rows = 0;

  get size(): number {
    return this.rows;
  }

  has(group: string, key: string): boolean {
    return this.groups.get(group)?.get(key) !== undefined;
  }

  set(change: TableChange): void {
    let group = this.groups.get(change.group);
    if (group === undefined) {
      group = new SortedMap();
      this.groups.set(change.group, group);
    }

    const before = group.size;
    group.set(change.key, change);
    this.rows += group.size - before;
  }

  dropGroup(group: string): void {
    this.rows -= this.groups.get(group)?.size ?? 0;
    this.groups.delete(group);
  }

  /** All rows, by group and key. */
  all(): TableChange[] {
    return [...this.groups.values()].flatMap((group) => group.all());
  }

  written(changes: readonly TableChange[]): void {
    for (const change of changes) {
      const group = this.groups.get(change.group);
      if (group?.get(change.key) !== change) continue;
      group.delete(change.key);
      this.rows--;
      if (group.size === 0) this.groups.delete(change.group);
    }
  }

  /** Merges the table's rows of a range with those of the tail. `reach`: the last key that `rows` cover; null = all. */
  merge(
    rows: readonly TableRow[],
    range: {
      readonly group: string;
      readonly from: string;
      readonly inclusive: boolean;
      readonly before: string | null;
    },
    reach: string | null,
  ): readonly TableRow[] {
    const group = this.groups.get(range.group);
    if (group === undefined) return rows;

    const out: TableRow[] = [];
    let at = 0;
    for (const [key, change] of group.range(range.from, range.inclusive, range.before)) {
      if (reach !== null && compareKeys(key, reach) > 0) break;
      for (; at < rows.length && compareKeys((rows[at] as TableRow).key, key) < 0; at++) out.push(rows[at] as TableRow);
      if (at < rows.length && (rows[at] as TableRow).key === key) at++;
      if (change.value !== null) out.push({ key, value: change.value, extra: change.extra });
    }

    for (; at < rows.length; at++) out.push(rows[at] as TableRow);
    return out;
  }
}
