/**
 * LogBacklog holds the entries of one audit or log target. They arrive in memory. With a spool they move on to its
 * files, and are read back a file at a time. A file is removed when all its entries are done.
 */
import { MemoryBacklog } from "#base/sys/targets/backlog.ts";
import type { Spool, SpoolFile } from "#base/sys/targets/spool.ts";

/** Memory for an entry without its text, including a lane if it fails. */
const ENTRY_BYTES = 320;
/** The limits of a spool file. A single entry may be larger. */
const FILE = { entries: 1_000, bytes: 1024 * 1024 };

export interface QueuedEntry {
  /** One line of JSON. */
  readonly line: string;
  /** When it was offered, or its file was written, in ms since 1970. */
  readonly timeMs: number;
  readonly bytes: number;
  /** Null if it is only in memory. */
  readonly from: { readonly file: SpoolFile; left: number } | null;
}

export function queuedEntryOf(line: string, timeMs: number, from: QueuedEntry["from"] = null): QueuedEntry {
  // A string with any character outside of Latin-1 takes two bytes for each.
  const isAscii = Buffer.byteLength(line) === line.length;
  return { line, timeMs, from, bytes: ENTRY_BYTES + (isAscii ? 1 : 2) * line.length };
}

export class LogBacklog extends MemoryBacklog<QueuedEntry> {
  /** Null until it is opened, and without `queue_dir`. */
  spool: Spool | null = null;
  /** Of all entries in memory. */
  bytes = 0;
  /** Entries that `flush` has not handled yet. */
  private readonly incoming: QueuedEntry[] = [];
  /** Entries that are being written to the spool. */
  private writing: readonly QueuedEntry[] = [];
  private readonly removals = new Set<Promise<unknown>>();

  constructor(
    private readonly bytesMax: () => number,
    private readonly onSpoolError: (error: unknown) => void,
    /** Must lead to a `flush`. */
    private readonly onRequeue: () => void,
  ) {
    super();
  }

  get length(): number {
    return this.incoming.length + this.writing.length + this.entries.size + (this.spool?.length ?? 0);
  }

  get incomingLength(): number {
    return this.incoming.length;
  }

  /** The time of the oldest entry, in ms since 1970. Infinite without entries. */
  get oldestMs(): number {
    const firsts = [this.entries.values().next().value, this.spool?.oldest, this.writing[0], this.incoming[0]];
    return Math.min(...firsts.map((first) => first?.timeMs ?? Number.POSITIVE_INFINITY));
  }

  /** Queues an entry. Returns false if the entry does not fit. */
  offer(entry: QueuedEntry): boolean {
    if (this.bytes + entry.bytes > this.bytesMax()) return false;
    this.incoming.push(entry);
    this.bytes += entry.bytes;
    return true;
  }

  /** Whether the offered entries are enough for a file of the spool. */
  get fillsFile(): boolean {
    return this.fileLength() < this.incoming.length;
  }

  /** Makes offered entries available to `next`: through the spool, or directly if that fails. Returns how many. */
  async flush(): Promise<number> {
    const count = this.spool === null ? this.incoming.length : this.fileLength();
    const entries = this.incoming.splice(0, count);

    if (this.spool === null) for (const entry of entries) this.add(entry);
    else await this.write(this.spool, entries);
    return count;
  }

  /** How many of the offered entries go into the next file. */
  private fileLength(): number {
    let bytes = 0;
    for (const [i, entry] of this.incoming.entries()) {
      bytes += entry.bytes;
      if (i === FILE.entries || (i > 0 && bytes > FILE.bytes)) return i;
    }
    return this.incoming.length;
  }

  private async write(spool: Spool, entries: readonly QueuedEntry[]): Promise<void> {
    this.writing = entries;
    try {
      const lines = this.writing.map(({ line }) => line);
      await spool.append(lines, this.writing[0]?.timeMs ?? 0);
      for (const entry of this.writing) this.release(entry);
    } catch (error) {
      this.onSpoolError(error);
      for (const entry of this.writing) this.add(entry);
    }
    this.writing = [];
  }

  /**
   * Whether there is enough memory to read another spool file. Entries that keep failing must leave memory for new
   * ones, which would otherwise never reach the spool.
   */
  private get mayRead(): boolean {
    return this.bytes < this.bytesMax() / 2;
  }

  override async next(max: number): Promise<readonly QueuedEntry[]> {
    while (this.unseenLength === 0 && this.spool?.oldest !== undefined && this.mayRead) {
      await this.readOldest(this.spool);
    }
    return await super.next(max);
  }

  override done(entry: QueuedEntry): void {
    super.done(entry);
    this.release(entry);
  }

  /** Moves a rejected entry to the end of the spool, if its memory is needed to read the others. */
  requeue(entry: QueuedEntry): boolean {
    if (this.mayRead || this.spool?.oldest === undefined) return false;

    this.entries.delete(entry);
    this.incoming.push(entry);
    this.onRequeue();
    return true;
  }

  /** Releases an entry that is delivered or in a newer file. A spool file is removed with its last entry. */
  private release(entry: QueuedEntry): void {
    this.bytes -= entry.bytes;
    if (entry.from === null) return;

    entry.from.left--;
    if (entry.from.left === 0) this.remove(entry.from.file);
  }

  /** Resolves when the files of delivered entries are gone. */
  async idle(): Promise<void> {
    await Promise.all(this.removals);
  }

  /** The entries that are neither done nor spooled. */
  unspooled(): QueuedEntry[] {
    return [...this.entries, ...this.incoming].filter(({ from }) => from === null);
  }

  /** Loads the entries of the oldest spool file. A file that cannot be read stays for the next start. */
  private async readOldest(spool: Spool): Promise<void> {
    try {
      const { file, lines } = await spool.takeOldest();
      const from = { file, left: lines.length };
      if (lines.length === 0) this.remove(file);

      for (const line of lines) {
        const entry = queuedEntryOf(line, file.timeMs, from);
        this.bytes += entry.bytes;
        this.add(entry);
      }
    } catch (error) {
      this.onSpoolError(error);
    }
  }

  private remove(file: SpoolFile): void {
    const removal: Promise<unknown> = (this.spool as Spool)
      .remove(file)
      .catch(this.onSpoolError)
      .then(() => this.removals.delete(removal));
    this.removals.add(removal);
  }
}
