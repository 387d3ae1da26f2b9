/**
 * HintQueue: the operations that one drive missed, in memory and as the text of the hint files ("notes") that other
 * drives store. Pure; the total size of the files is bounded.
 *
 * A hint file is one segment: up to SEGMENT_BYTES of lines `["bucket","path","stamp",sinceMs,"removed"]`, and a last
 * line with their hash. `removed` is the id of the version that the missed operation removed or replaced, or "". It
 * proves that the drive may drop that version. A later line supersedes an earlier one for the same key and version. A
 * file is deleted when none of its lines is live.
 */
import { nameOf, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";

const SEGMENT_BYTES = 64 * 1024;

/** One missed operation. */
export interface MissedOperation {
  readonly key: ObjectPath;
  readonly stamp: Stamp;
  /** Id of the version that the operation removed or replaced; "" = none, or not known. */
  readonly removed: string;
  readonly sinceMs: number;
  /** The drive has lost nothing that it had of the key. Not stored: a hint that was read from a note never says so. */
  readonly isIntact?: boolean;
}

export interface Hint {
  readonly key: ObjectPath;
  /** The stamp of the newest operation that the drive missed. */
  readonly stamp: Stamp;
  /** Version id -> stamp of the newest missed operation that removed it. */
  readonly removed: ReadonlyMap<string, Stamp>;
  readonly sinceMs: number;
}

interface Line extends MissedOperation {
  readonly text: string;
  readonly segment: HintSegment;
}

interface Entry {
  readonly key: ObjectPath;
  readonly sinceMs: number;
  /** Lines by the id of the removed version. */
  readonly lines: Map<string, Line>;
  /** True if every hint for the key said so. */
  isIntact: boolean;
}

export interface HintSegment {
  readonly number: number;
  /** All lines of the segment, also those that a later line replaced. */
  readonly texts: Set<string>;
  bytes: number;
  /** The number of live lines. */
  live: number;
  /** True if the notes on the drives lack lines, or if no line is live and the notes must be deleted. */
  isDirty: boolean;
  /** Positions of the drives that have a note of it. */
  readonly holders: Set<number>;
}

export class HintQueue {
  private readonly entries = new Map<string, Entry>();
  private readonly segments = new Map<number, HintSegment>();
  private current: HintSegment | null = null;
  private nextNumber = 1;
  /** Bytes of all notes. */
  bytes = 0;
  /** The hints do not cover all that the drive missed. A comparison with other drives must find the rest. */
  isIncomplete = false;
  /** True while a comparison is running. What the drive misses after its start is recorded. */
  private isCompared = false;

  constructor(private readonly bytesMax: number) {}

  get keys(): number {
    return this.entries.size;
  }

  get oldestMs(): number | null {
    const first = this.entries.values().next();
    return first.done === true ? null : first.value.sinceMs;
  }

  has(name: string): boolean {
    return this.entries.has(name);
  }

  isIntact(name: string): boolean {
    return this.entries.get(name)?.isIntact === true;
  }

  get(name: string): Hint | null {
    const entry = this.entries.get(name);
    return entry === undefined ? null : hintOf(entry);
  }

  names(): IterableIterator<string> {
    return this.entries.keys();
  }

  /** Returns all hints, oldest first. */
  all(): readonly Hint[] {
    return [...this.entries.values()].map(hintOf);
  }

  /**
   * Adds a missed operation. False: the queue is full or has overflowed before, and a comparison will find the
   * operation.
   */
  add(missed: MissedOperation): boolean {
    const known = this.entries.get(nameOf(missed.key));
    if (known !== undefined) known.isIntact &&= missed.isIntact === true;
    if (this.isIncomplete && !this.isCompared) return false;
    if (!this.isUnseen(missed)) return true;

    const text = textOf(missed);
    const bytes = Buffer.byteLength(text) + 1;
    if (this.bytes + bytes > this.bytesMax) {
      this.giveUp();
      return false;
    }

    const segment = this.segmentFor(bytes);
    segment.isDirty = true;
    this.take({ ...missed, text, segment }, bytes);
    return true;
  }

  /**
   * Drops the operations on this key up to `stamp`: the drive has caught up with them. `removed`: the removals that its
   * heal knew of. A resolver may have added another since, with the old stamp of the removed write.
   */
  settled(name: string, stamp: Stamp, removed?: Hint["removed"]): void {
    const entry = this.entries.get(name);
    if (entry === undefined) return;

    for (const line of entry.lines.values()) {
      const upTo = line.removed === "" || removed === undefined ? stamp : (removed.get(line.removed) ?? -1n);
      if (line.stamp <= upTo) this.drop(entry, line);
    }
    if (entry.lines.size === 0) this.entries.delete(name);
  }

  /** Segments whose notes are to be written (`text`) or removed (null). */
  dirty(): readonly { readonly segment: HintSegment; readonly text: string | null }[] {
    return [...this.segments.values()]
      .filter(({ isDirty }) => isDirty)
      .map((segment) => ({ segment, text: segment.live === 0 ? null : noteText(segment.texts) }));
  }

  /** True if lines wait to be written. */
  get isUnwritten(): boolean {
    return [...this.segments.values()].some(({ isDirty, live }) => isDirty && live > 0);
  }

  /** Forgets a segment whose notes were removed from the drives. */
  forget(segment: HintSegment): void {
    if (segment.live > 0) return;
    this.segments.delete(segment.number);
    this.bytes -= segment.bytes;
    if (this.current === segment) this.current = null;
  }

  /** Loads a note at startup. `holder`: the position of the drive that stores it. False: the note is corrupt. */
  load(number: number, text: string, holder: number): boolean {
    this.nextNumber = Math.max(this.nextNumber, number + 1);
    const lines = linesOf(text);
    if (lines === null) return false;

    const segment = this.segments.get(number) ?? this.newSegment(number);
    segment.holders.add(holder);
    this.segments.set(number, segment);

    for (const line of lines) {
      const missed = segment.texts.has(line) ? null : missedOf(line);
      if (missed === null) continue;
      const bytes = Buffer.byteLength(line) + 1;
      if (this.isUnseen(missed)) this.take({ ...missed, text: line, segment }, bytes);
    }
    if (segment.live === 0) segment.isDirty = true;
    return true;
  }

  /** Adds the lines of a note from a drive that joined later. False: the note is damaged. */
  adopt(text: string): boolean {
    const lines = linesOf(text);
    for (const line of lines ?? []) {
      const missed = missedOf(line);
      if (missed !== null) this.add(missed);
    }
    return lines !== null;
  }

  /** Drops all entries and marks the queue as incomplete: a comparison will find what it held. */
  giveUp(): void {
    this.isIncomplete = true;
    this.isCompared = false;
    this.clear();
  }

  comparisonBegins(): void {
    this.isCompared = true;
  }

  /** Records that the comparison has found all that the drive missed before the comparison began. */
  comparisonEnds(): void {
    if (this.isCompared) this.isIncomplete = false;
    this.isCompared = false;
  }

  clear(): void {
    for (const entry of this.entries.values()) {
      for (const line of entry.lines.values()) this.drop(entry, line);
    }
    this.entries.clear();
  }

  private isUnseen({ key, stamp, removed }: MissedOperation): boolean {
    const entry = this.entries.get(nameOf(key));
    if (entry === undefined) return true;

    const same = entry.lines.get(removed);
    if (same !== undefined) return same.stamp < stamp;
    return removed !== "" || [...entry.lines.values()].every((line) => line.stamp < stamp);
  }

  private take(line: Line, bytes: number): void {
    const { segment } = line;
    segment.texts.add(line.text);
    segment.bytes += bytes;
    segment.live++;
    this.bytes += bytes;

    const name = nameOf(line.key);
    const entry = this.entries.get(name) ?? {
      key: line.key,
      sinceMs: line.sinceMs,
      lines: new Map<string, Line>(),
      isIntact: true,
    };
    entry.isIntact &&= line.isIntact === true;
    this.entries.set(name, entry);

    const before = entry.lines.get(line.removed);
    if (before !== undefined) this.drop(entry, before);
    // A line without a removed version says only that something was missed, and any later line says that too.
    const plain = entry.lines.get("");
    if (plain !== undefined && plain.stamp <= line.stamp) this.drop(entry, plain);
    entry.lines.set(line.removed, line);
  }

  private drop(entry: Entry, line: Line): void {
    entry.lines.delete(line.removed);
    line.segment.live--;
    if (line.segment.live === 0) line.segment.isDirty = true; // the notes of this segment are removed
  }

  private segmentFor(bytes: number): HintSegment {
    const { current } = this;
    if (current !== null && current.bytes + bytes <= SEGMENT_BYTES && current.live > 0) return current;

    const fresh = this.newSegment(this.nextNumber);
    this.nextNumber++;
    this.segments.set(fresh.number, fresh);
    this.current = fresh;
    return fresh;
  }

  private newSegment(number: number): HintSegment {
    return { number, texts: new Set(), bytes: 0, live: 0, isDirty: false, holders: new Set() };
  }
}

function hintOf({ key, sinceMs, lines }: Entry): Hint {
  let stamp = 0n;
  const removed = new Map<string, Stamp>();
  for (const line of lines.values()) {
    if (line.stamp > stamp) stamp = line.stamp;
    if (line.removed !== "") removed.set(line.removed, line.stamp);
  }
  return { key, stamp, removed, sinceMs };
}

function textOf({ key, stamp, sinceMs, removed }: MissedOperation): string {
  return JSON.stringify([key.bucket, key.path, stamp.toString(), sinceMs, removed]);
}

function noteText(lines: Iterable<string>): string {
  let body = "";
  for (const line of lines) body += `${line}\n`;
  return `${body}${hashOf(body)}\n`;
}

/**
 * The lines of a note. Null: the hash does not match, or a line has a later release's form. Passing over that line
 * would leave its key unhealed, whereas null leads to a comparison.
 */
function linesOf(text: string): readonly string[] | null {
  const end = text.lastIndexOf("\n", text.length - 2) + 1;
  const body = text.slice(0, end);
  if (text.slice(end).trimEnd() !== hashOf(body)) return null;

  const lines = body.split("\n").slice(0, -1);
  return lines.every((line) => missedOf(line) !== null) ? lines : null;
}

function hashOf(body: string): string {
  return `end ${(Bun.hash.xxHash64(body) as bigint).toString(16)}`;
}

function missedOf(line: string): MissedOperation | null {
  if (!line.startsWith("[")) return null;

  const fields: unknown[] = JSON.parse(line); // the hash has proved that sherd wrote the line
  const [bucket, path, stamp, sinceMs, removed] = fields;
  if (typeof bucket !== "string" || typeof path !== "string" || typeof stamp !== "string") return null;
  if (typeof removed !== "string" || !/^\d{1,20}$/.test(stamp)) return null;
  return { key: { bucket, path }, stamp: BigInt(stamp), sinceMs: Number(sinceMs), removed };
}
