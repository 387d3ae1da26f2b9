/**
 * HintStore: hinted handoff for one set. The writes that each drive missed are stored durably on the set's other
 * drives, as small files ("notes") below `.minio.sys/sherd/hints/` (docs/internals/special-cases.md §10).
 *
 * A hint is recorded in memory before its write is acknowledged. A timer flushes hints in batches, so writes do not
 * wait for them, and a clean shutdown flushes all. A crash may lose the latest hints: `hints/run` then still says
 * "open", and the next start compares all drives by their key indexes. A drive is also compared if its hints overflow
 * or are corrupt.
 *
 * Each start, clean stop and drive that joins later begins a run with a new number. The drives store that number, and
 * `hints/seen` records each drive's last one. A drive that returns with an older number is not the disk that was last
 * in its place, but for example an old copy. No hints describe what it missed, so it is compared. Half of a set takes
 * no writes and begins no run, so that old copies stay recognizable however often they are started alone.
 */
import { Emitter } from "#base/core/emitter.ts";
import { bad } from "#base/core/fan-out.ts";
import { type Drive, type DriveOutcome, nameOf, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";
import { FOREIGN_NOTE } from "#store/storage/local/foreign-note.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { CommittedWrite, HintSink } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { isOnline, majorityOf } from "../set/quorum.ts";
import { type Hint, HintQueue, type HintSegment } from "./hint-queue.ts";

const FLUSH_MS = 500;
const HINT_BYTES_MAX = 16 * 1024 * 1024;
const INCOMPLETE = "incomplete";
const UNSURE = "unsure";

type Names = readonly string[];
/** Why a set must not be served, if the drives at these positions are old copies; null = it may be. */
export type CopyJudge = (positions: readonly number[]) => string | null;

export interface HintFacts {
  readonly position: number;
  readonly bytes: number;
  readonly keys: number;
  /** ms since 1970; null = there are no hints. */
  readonly oldestMs: number | null;
  /** When the drive last missed a write because it was offline. Null: no hint is as old as that. */
  readonly offlineMs: number | null;
  readonly isIncomplete: boolean;
  /** The drive must be compared only because another server has written to it. */
  readonly isTakenOver: boolean;
}

export class HintStore implements HintSink {
  /** Emits after a timed flush that included new hints, so at most twice a second. */
  readonly added = new Emitter();
  private hasNewHints = false;
  private readonly queues: readonly HintQueue[];
  private flushing: Promise<void> | null = null;
  private stopTimer: (() => void) | null = null;
  private run = 1;
  private isClosed = false;
  /** Names of the state notes that are on drives: `<position>/incomplete`, `<position>/unsure`. */
  private readonly noted = new Set<string>();
  /** By position: the last run in which the drive took part; 0 = not known. */
  private seen: number[];
  /** By position: when the drive last missed a write because it was offline; 0 = never. */
  private readonly offlineMs: number[];
  /** Positions of drives that are joining: their hints are not durable yet. */
  private readonly joining = new Set<number>();
  /**
   * Positions of drives that may have missed more than their hints record. The hints are kept, because they prove which
   * versions to remove there.
   */
  private readonly unsure = new Set<number>();
  /** The positions in `unsure` when the running comparison began. */
  private compares: ReadonlySet<number> = new Set();
  /** The last run ended without a clean stop: any drive may lack its last writes. */
  comparesAll = false;
  /** Positions of drives that another server has written to since they were last compared. */
  private readonly foreign = new Set<number>();
  /**
   * By position: the run that the drive had when it was first read; null = it has not been. The list is dropped once
   * more than half have been read, because one of those took part in the last run.
   */
  private firstRuns: (number | null)[] | null = null;
  private meeting: Promise<void> | null = null;
  private judge: CopyJudge = () => null;
  private readonly refused = Promise.withResolvers<string>();
  /** Resolves with the judge's reason if a drive that comes after `open` shows that the others are old copies. */
  readonly refusal = this.refused.promise;
  /** Once true, no further drive is read or written, so that the next start finds the same evidence. */
  isRefused = false;

  constructor(
    private readonly set: ErasureSet,
    private readonly background: BackgroundWork,
    bytesMax = HINT_BYTES_MAX,
  ) {
    this.queues = set.drives.map(() => new HintQueue(bytesMax));
    this.seen = set.drives.map(() => 0);
    this.offlineMs = set.drives.map(() => 0);
  }

  /** The directory of this node's notes, which is named by the node's number. A single node is number 0. */
  private get folder(): string {
    return folderOf(this.set.resources.stamps.node);
  }

  private get runNote(): string {
    return `${this.folder}/run`;
  }

  addHint({ key, stamp, removed, removedUpTo }: CommittedWrite, positions: readonly number[], isIntact = false): void {
    const sinceMs = this.set.resources.clock.nowMs();
    for (const position of positions) {
      if (this.set.drives[position]?.state === "faulty") this.offlineMs[position] = sinceMs;
      for (const id of removed.length === 0 || removedUpTo !== undefined ? [...removed, ""] : removed) {
        this.queues[position]?.add({ key, stamp: removedUpTo?.get(id) ?? stamp, removed: id, sinceMs, isIntact });
      }
    }

    this.hasNewHints = true;
    this.flushLater();
  }

  behind(key: ObjectPath): ReadonlySet<number> | null {
    let found: Set<number> | null = null;
    for (let position = 0; position < this.queues.length; position++) {
      const queue = this.queues[position] as HintQueue;
      const isUnknown = queue.isIncomplete || this.isUnsure(position);
      if (!isUnknown && (queue.keys === 0 || !queue.has(nameOf(key)))) continue;
      found ??= new Set();
      found.add(position);
    }
    return found;
  }

  hasOnlyMissed(position: number, key: ObjectPath): boolean {
    const queue = this.queues[position] as HintQueue;
    return !queue.isIncomplete && !this.isUnsure(position) && queue.isIntact(nameOf(key));
  }

  unaccounted(): ReadonlySet<number> | null {
    const found = this.queues.flatMap(({ isIncomplete }, i) => (isIncomplete || this.isUnsure(i) ? [i] : []));
    return found.length === 0 ? null : new Set(found);
  }

  private isUnsure(position: number): boolean {
    return this.joining.size + this.unsure.size > 0 && (this.joining.has(position) || this.unsure.has(position));
  }

  removed(position: number, key: ObjectPath): ReadonlyMap<string, Stamp> | null {
    return this.queues[position]?.get(nameOf(key))?.removed ?? null;
  }

  // ---- hints

  facts(): readonly HintFacts[] {
    return this.queues.map(({ bytes, keys, oldestMs, isIncomplete }, position) => {
      const offlineMs = this.offlineMs[position] ?? 0;
      return {
        position,
        bytes: keys === 0 ? 0 : bytes,
        keys,
        oldestMs,
        offlineMs: oldestMs !== null && oldestMs <= offlineMs ? offlineMs : null,
        isIncomplete: isIncomplete || this.comparesAll || this.isUnsure(position),
        isTakenOver: !isIncomplete && this.foreign.has(position),
      };
    });
  }

  /** Names of the keys with hints, once per drive. */
  *hintedNames(): Iterable<string> {
    for (const queue of this.queues) yield* queue.names();
  }

  hasHint(key: ObjectPath): boolean {
    return this.queues.some((queue) => queue.has(nameOf(key)));
  }

  /** Returns the hints for the drive at a position, oldest first. */
  hintsFor(position: number): readonly Hint[] {
    return this.queues[position]?.all() ?? [];
  }

  /** Each drive's hint for one key, by position; null = none. */
  hintsOf(key: ObjectPath): readonly (Hint | null)[] {
    return this.queues.map((queue) => queue.get(nameOf(key)));
  }

  hasHintsFor(position: number): boolean {
    return (this.queues[position]?.keys ?? 0) > 0;
  }

  settled(position: number, hint: Hint): void {
    this.queues[position]?.settled(nameOf(hint.key), hint.stamp, hint.removed);
    this.flushLater();
  }

  needsComparison(position: number): boolean {
    return this.comparesAll || this.queues[position]?.isIncomplete === true || this.unsure.has(position);
  }

  comparisonBegins(): void {
    for (const queue of this.queues) queue.comparisonBegins();
    this.compares = new Set(this.unsure);
  }

  /**
   * Records that the drives at these positions have been compared. A drive that was absent is compared when it joins.
   */
  compared(positions: readonly number[]): void {
    for (const [position, queue] of this.queues.entries()) {
      if (positions.includes(position) && this.compares.has(position)) this.unsure.delete(position);
      if (positions.includes(position)) queue.comparisonEnds();
      else if (this.comparesAll) queue.giveUp();
    }

    this.comparesAll = false;
    this.flushLater();
  }

  /** True until the drives that another server has written to are compared. */
  get hasForeignWrites(): boolean {
    return [...this.foreign].some((position) => this.needsComparison(position));
  }

  /** Removes the foreign-write note from the drives that have been compared. Their hints must be flushed first. */
  async clearForeignNotes(): Promise<void> {
    for (const position of [...this.foreign]) {
      if (this.needsComparison(position)) continue;
      const removed = await this.set.drives[position]?.maintenance.writeNote(FOREIGN_NOTE, null, false);
      if (removed?.ok === true) this.foreign.delete(position);
    }
  }

  // ---- notes

  /**
   * Loads the hints and marks the run as open. Called at startup, before any request is served. Returns the judge's
   * reason against the old copies among the drives, which then stay recognizable as such; null = the set is open.
   */
  async open(judge = this.judge): Promise<string | null> {
    this.judge = judge;
    const [runNotes, foreignNotes, seenNotes, listings] = await Promise.all([
      this.set.each((drive) => drive.maintenance.readNote(this.runNote)),
      this.set.each((drive) => drive.maintenance.readNote(FOREIGN_NOTE)),
      this.set.each((drive) => drive.maintenance.readNote(`${this.folder}/seen`)),
      this.set.each((drive) => drive.maintenance.noteNames(this.folder)),
    ]);

    const read = runNotes.map(textOfNote);
    const runs = runNotes.map((note) => (note.ok ? runOf(textOfNote(note)) : null));
    const last = Math.max(0, ...read.map(runOf));
    this.comparesAll = last > 0 && !endedCleanly(read);

    for (const [position, note] of foreignNotes.entries()) {
      if (note.ok && note.value !== null) this.foreign.add(position);
    }
    this.comparesAll ||= this.foreign.size > 0;

    for (const [position, queue] of this.queues.entries()) await this.load(position, queue, listings);

    for (const note of seenNotes) {
      for (const [i, run] of runsSeenIn(note).entries()) {
        if (i < this.seen.length && run > (this.seen[i] as number)) this.seen[i] = run;
      }
    }

    const refusal = this.refusalOf(runs, this.seen);
    if (refusal !== null) return refusal;
    for (const position of this.outdatedOf(runs, this.seen)) this.unsure.add(position);

    this.run = Math.max(last, 1);
    this.firstRuns = this.isMajority(runs) ? null : runs;
    if (last > 0) this.advance();
    await this.begin();
    return null;
  }

  /** The positions of the drives whose `runs` are older than those in which they were `seen`. */
  private outdatedOf(runs: readonly (number | null)[], seen: readonly number[]): number[] {
    return [...runs.keys()].filter((position) => {
      const run = runs[position] ?? null;
      return run !== null && !this.set.rebuilding.has(position) && run < (seen[position] ?? 0);
    });
  }

  private refusalOf(runs: readonly (number | null)[], seen: readonly number[]): string | null {
    const outdated = this.outdatedOf(runs, seen);
    if (this.foreign.size > 0 || outdated.length === runs.length) return null;

    // A drive that MinIO has replaced lacks its number too, and so does one that another node has replaced.
    const { isShared } = this.set.resources.stamps;
    return this.judge(outdated.filter((position) => !isShared || runs[position] !== 0));
  }

  private isMajority(runs: readonly (number | null)[]): boolean {
    return runs.filter((run) => run !== null).length >= majorityOf(this.set.size);
  }

  private advance(): void {
    if (this.firstRuns === null) this.run++;
  }

  /** Writes this run's number to all online drives, and records which drives those are. */
  private async begin(state: "open" | "clean" = "open"): Promise<void> {
    const runNotes = await this.noteRun(state);
    for (const [i, marked] of runNotes.entries()) if (marked.ok) this.seen[i] = this.run;
    await this.noteSeen();
  }

  private async noteSeen(): Promise<void> {
    const text = new TextEncoder().encode(this.seen.join(" "));
    await this.writeOnKnown(`${this.folder}/seen`, text);
  }

  /** Writes a note to all drives, except the drives that `meet` has yet to read. */
  private writeOnKnown(name: string, text: Uint8Array): Promise<readonly DriveOutcome<void>[]> {
    return this.set.each(async (drive, position) =>
      this.firstRuns?.[position] === null
        ? bad(this.set.noDrive(position))
        : await drive.maintenance.writeNote(name, text, true),
    );
  }

  // ---- drives that join later

  /** Reads the drives that have come online since a start with at most half of the set. Call it regularly. */
  meetLateDrives(): Promise<void> {
    this.meeting ??= this.meetOnlineDrives().finally(() => {
      this.meeting = null;
    });
    return this.meeting;
  }

  private async meetOnlineDrives(): Promise<void> {
    for (const [position, drive] of this.set.drives.entries()) {
      if (this.firstRuns?.[position] !== null || drive === null || !isOnline(drive)) continue;
      if (!(await this.meet(position, drive))) continue;

      await this.catchUp(drive, true);
      await this.begin();
    }
  }

  /** Asks a drive about those that were there before it. False: it does not respond, or they are old copies. */
  private async meet(position: number, drive: Drive): Promise<boolean> {
    const run = await drive.maintenance.readNote(this.runNote);
    const seen = await drive.maintenance.readNote(`${this.folder}/seen`);
    if (this.firstRuns === null) return true;
    if (!run.ok || !seen.ok || this.isRefused) return false;

    const refusal = this.refusalOf(this.firstRuns, runsSeenIn(seen));
    if (refusal !== null) {
      this.isRefused = true;
      this.refused.resolve(refusal);
      return false;
    }

    this.firstRuns[position] = runOf(textOfNote(run));
    if (this.isMajority(this.firstRuns)) this.firstRuns = null;
    return true;
  }

  /**
   * Admits a drive that joins after the start, before it serves requests. Until `joined`, even across a crash, it does
   * not vote on any key. `isReplaced`: the drive was empty, and is rebuilt regardless of its hints. False: it must stay
   * out, because the other drives may be old copies.
   */
  async joins(position: number, drive: Drive, isReplaced: boolean): Promise<boolean> {
    const isUnread = this.firstRuns?.[position] === null;
    if (isUnread && !(await this.meet(position, drive))) return false;

    this.joining.add(position);
    const own = textOfNote(await drive.maintenance.readNote(this.runNote));
    const run = runOf(own);
    if (!isReplaced && run < (this.seen[position] as number)) this.unsure.add(position);

    const note = await drive.maintenance.readNote(FOREIGN_NOTE);
    if (note.ok && note.value !== null) {
      this.foreign.add(position);
      this.unsure.add(position);
    }

    await this.catchUp(drive, isUnread);
    await this.flush();
    const open = new TextEncoder().encode(`${this.run} open\n`);
    const marked = await drive.maintenance.writeNote(this.runNote, open, true);
    if (marked.ok) this.seen[position] = this.run;
    await this.begin();
    return true;
  }

  /** Takes over what only this drive knows, and advances to a run that is later than its own. */
  private async catchUp(drive: Drive, isUnread: boolean): Promise<void> {
    const own = textOfNote(await drive.maintenance.readNote(this.runNote));
    const run = runOf(own);

    if (run > this.run) this.comparesAll = true; // the drive took part in a run in which no present drive did
    if (isUnread || run !== this.run) await this.adopt(drive);

    this.run = Math.max(this.run, run);
    this.advance();
  }

  /** Completes `joins`, once the drive serves requests. From now on it gets hints like any other drive. */
  async joined(position: number): Promise<void> {
    await this.flush(); // persists the hints so far
    this.joining.delete(position);
    await this.flush();
  }

  /** Adopts the hints stored on a drive that was offline. It may have the only copy of some hints for other drives. */
  private async adopt(drive: Drive): Promise<void> {
    for (const position of this.queues.keys()) {
      if (!(await this.adoptNotes(drive, this.folder, position))) this.unsure.add(position);
    }
  }

  /**
   * Adopts another node's hints for the drives at `positions`. That node's notes stay for its return. True: they cover
   * all of its writes that these drives missed.
   */
  async inherit(node: number, positions: readonly number[]): Promise<boolean> {
    const folder = folderOf(node);
    const runNotes = (await this.set.each((drive) => drive.maintenance.readNote(`${folder}/run`))).map(textOfNote);
    let isAll = endedCleanly(runNotes);

    for (const position of positions) {
      for (const drive of this.set.drives) {
        if (drive !== null && !(await this.adoptNotes(drive, folder, position))) isAll = false;
      }
    }

    this.flushLater();
    return isAll;
  }

  /**
   * Adopts the hints of these peers if `open` has found an old copy of a drive. That copy and a drive that missed a
   * removal would be a read quorum for every node that does not know of the removal.
   */
  async inheritBesideOldCopy(peers: readonly number[]): Promise<void> {
    if (this.unsure.size === 0) return;

    for (const peer of peers) {
      const listings = await this.set.each((drive) => drive.maintenance.noteNames(folderOf(peer)));
      const names = new Set(listings.flatMap((listing) => (listing.ok ? listing.value : [])));
      const hinted = [...this.set.positions].filter((position) => names.has(String(position)));
      if (hinted.length > 0) await this.inherit(peer, hinted);
    }
  }

  /** Whether the peer with this number has opened its hints on this set, and has not been retired since. */
  async hasRun(peer: number): Promise<boolean> {
    const runNotes = await this.set.each((drive) => drive.maintenance.readNote(`${folderOf(peer)}/run`));
    return runNotes.some((note) => textOfNote(note) !== "");
  }

  /** Takes over the hints of a process that no longer exists, and removes its notes. */
  async retire(peer: number): Promise<void> {
    const folder = folderOf(peer);
    if (!(await this.inherit(peer, [...this.set.positions]))) this.comparesAll = true;
    await this.flush();

    // An offline drive keeps its numbers. If they began anew on the others, those would later seem to be old copies.
    const runNotes = this.set.drives.every(isOnline) ? ["seen", "run"] : [];

    // The run of this process is marked open, so a crash before the hints are durable leads to a comparison.
    const removals = this.set.drives.map(async (drive) => {
      if (drive === null) return;
      for (const position of this.set.positions) {
        const names = await drive.maintenance.noteNames(`${folder}/${position}`);
        for (const name of names.ok ? names.value : []) {
          await drive.maintenance.writeNote(`${folder}/${position}/${name}`, null, false);
        }
      }
      for (const name of runNotes) await drive.maintenance.writeNote(`${folder}/${name}`, null, false);
    });
    await Promise.all(removals);
  }

  /**
   * Adopts the hints for one position from a folder of notes. Returns false if a note is unreadable or corrupt, or says
   * that the hints are incomplete.
   */
  private async adoptNotes(drive: Drive, folder: string, position: number): Promise<boolean> {
    const names = await drive.maintenance.noteNames(`${folder}/${position}`);
    let isAll = !isDiskError(names);
    for (const name of names.ok ? names.value : []) {
      const note = /^\d{1,12}$/.test(name) ? await drive.maintenance.readNote(`${folder}/${position}/${name}`) : null;
      if (note === null || this.queues[position]?.adopt(textOfNote(note)) !== true) isAll = false;
    }
    return isAll;
  }

  /**
   * Loads the stored hints for one position from all drives. `listings`: by drive, the names in this node's folder.
   * They spare a call for each pair of drives.
   */
  private async load(position: number, queue: HintQueue, listings: readonly DriveOutcome<Names>[]): Promise<void> {
    for (const [holder, drive] of this.set.drives.entries()) {
      const listing = listings[holder];
      if (listing?.ok === true && !listing.value.includes(String(position))) continue;

      const names = await drive?.maintenance.noteNames(`${this.folder}/${position}`);
      if (names !== undefined && isDiskError(names)) this.comparesAll = true;
      if (drive === null || names?.ok !== true) continue;

      for (const name of names.value) {
        if (name === INCOMPLETE) {
          queue.isIncomplete = true;
          this.noted.add(`${position}/${name}`);
        }
        if (name === UNSURE) {
          this.unsure.add(position);
          this.noted.add(`${position}/${name}`);
        }

        if (!/^\d{1,12}$/.test(name)) continue;
        const note = await drive.maintenance.readNote(`${this.folder}/${position}/${name}`);
        if (!queue.load(Number(name), textOfNote(note), holder)) queue.isIncomplete = true;
      }
    }
    if (queue.isIncomplete) queue.clear();
  }

  /** Writes all notes, and then marks the run as clean. If a note cannot be written, the run stays open. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.stopTimer?.();
    await this.flush();
    const isWritten = this.queues.every((queue) => queue.dirty().length === 0);
    if (!isWritten || this.comparesAll) return;

    // A new number tells the drives from copies that were taken during this run.
    this.advance();
    await this.begin("clean");
  }

  private async noteRun(state: "open" | "clean"): Promise<readonly DriveOutcome<void>[]> {
    const text = new TextEncoder().encode(`${this.run} ${state}\n`);
    return await this.writeOnKnown(this.runNote, text);
  }

  private flushLater(): void {
    if (this.stopTimer !== null || this.isClosed) return;
    this.stopTimer = this.set.resources.clock.after(FLUSH_MS, () => {
      this.stopTimer = null;
      this.background.track(this.flush().then(() => this.flushed()));
    });
  }

  private flushed(): void {
    if (this.queues.some((queue) => queue.isUnwritten)) this.flushLater();
    if (!this.hasNewHints) return;
    this.hasNewHints = false;
    this.added.emit();
  }

  /** Persists pending hints. One call runs at a time; later ones wait. */
  async flush(): Promise<void> {
    while (this.flushing !== null) await this.flushing;
    this.flushing = this.write().finally(() => {
      this.flushing = null;
    });
    await this.flushing;
  }

  private async write(): Promise<void> {
    for (const [position, queue] of this.queues.entries()) {
      await this.writeState(position, INCOMPLETE, queue.isIncomplete);
      await this.writeState(position, UNSURE, this.isUnsure(position));

      for (const { segment, text } of queue.dirty()) {
        segment.isDirty = false; // a line added during the write sets it again
        const name = `${this.folder}/${position}/${String(segment.number).padStart(12, "0")}`;
        if (text === null) await this.remove(queue, segment, name);
        else if (!(await this.persist(position, segment, { name, text }))) segment.isDirty = true;
      }
    }
  }

  private async writeState(position: number, name: typeof INCOMPLETE | typeof UNSURE, isSo: boolean): Promise<void> {
    const note = `${position}/${name}`;
    if (isSo === this.noted.has(note)) return;

    const bytes = isSo ? new TextEncoder().encode("compare\n") : null;
    const done = await this.others(position, (drive) =>
      drive.maintenance.writeNote(`${this.folder}/${note}`, bytes, name === UNSURE),
    );

    if (!done.some((outcome) => outcome?.ok === true)) return;
    if (isSo) this.noted.add(note);
    else this.noted.delete(note);
  }

  /** Writes a note to m + 1 drives, so that it survives the loss of m. False: no drive stored it. */
  private async persist(
    position: number,
    segment: HintSegment,
    note: { name: string; text: string },
  ): Promise<boolean> {
    const bytes = new TextEncoder().encode(note.text);
    const wanted = this.set.standardParity + 1;
    let copies = 0;
    for (let i = 1; i < this.set.size && copies < wanted; i++) {
      const holder = (position + i) % this.set.size;
      const drive = this.set.drives[holder];
      if (drive == null || drive.state === "faulty") continue;
      const written = await drive.maintenance.writeNote(note.name, bytes, false);
      if (!written.ok) continue;
      segment.holders.add(holder);
      copies++;
    }
    return copies > 0;
  }

  private async remove(queue: HintQueue, segment: HintSegment, name: string): Promise<void> {
    for (const holder of segment.holders) {
      const gone = await this.set.drives[holder]?.maintenance.writeNote(name, null, false);
      if (gone?.ok === true) segment.holders.delete(holder);
    }
    // A note that could not be removed is reloaded at the next start, and its keys are checked once more.
    queue.forget(segment);
  }

  private async others(
    position: number,
    work: (drive: Drive) => Promise<DriveOutcome<void>>,
  ): Promise<readonly (DriveOutcome<void> | null)[]> {
    return await Promise.all(
      this.set.drives.map((drive, i) => (drive === null || i === position ? null : work(drive))),
    );
  }
}

/** The directory of a node's hints. Its name is part of the format (docs/internals/format.md §10). */
function folderOf(node: number): string {
  return node === 0 ? "hints" : `hints-${node}`;
}

/** The text of a note; "" = there is none, or it cannot be read. */
function textOfNote(note: DriveOutcome<Uint8Array | null>): string {
  return note.ok && note.value !== null ? Buffer.from(note.value).toString("utf8") : "";
}

/** Whether the last run that these notes know was closed, and has not been opened again on half of the set. */
function endedCleanly(runNotes: readonly string[]): boolean {
  const last = Math.max(...runNotes.map(runOf));
  return runNotes.includes(`${last} clean\n`) && !runNotes.includes(`${last} open\n`);
}

/** By position: the last run in which the writer of this note has seen the drive. */
function runsSeenIn(note: DriveOutcome<Uint8Array | null>): readonly number[] {
  return textOfNote(note).split(" ").map(Number);
}

/** The number of the run in a note; 0 = none. */
function runOf(note: string): number {
  const run = Number.parseInt(note, 10);
  return Number.isNaN(run) ? 0 : run;
}

/**
 * Whether a call has failed with an errno, as opposed to an offline drive. Hints have enough copies for offline drives.
 * But an errno such as EMFILE may hit all of their holders at once.
 */
function isDiskError(outcome: DriveOutcome<unknown>): boolean {
  return !outcome.ok && outcome.error.detail["errno"] !== undefined;
}
