/**
 * ApplyLog: applies the commit log: it writes what the log holds into MinIO's layout. It goes directory by directory,
 * writes only the newest state of a key, and puts many keys into one native task without a sync of their own. When all
 * changes up to a sequence are in the tree, it makes a checkpoint: one sync of the file system, the checkpoint note,
 * and the segments below are free.
 *
 * It works when records are old enough and the drive is idle, when the log fills up, and at `drain`. There is one pass
 * at a time.
 */

import { processLocks } from "../../core/process-locks.ts";
import type { Clock } from "../../sys/clock.ts";
import { type DiskResult, Errno, Ignore, Op, type Step, step } from "../../sys/disk.ts";
import { DriveError } from "../drive/drive.ts";
import type { KeyMemory } from "../drive/key-memory.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { GroupSync } from "../files/group-sync.ts";
import type { CheckpointNote, NoteFile } from "../log/checkpoint-note.ts";
import type { CommitLog } from "../log/commit-log.ts";
import type { LogHealth } from "../log/log-health.ts";
import type { LogImages } from "../log/log-images.ts";
import type { Entry, Image, Overlay } from "../log/overlay.ts";
import type { CommitSink } from "./commit-sink.ts";
import type { SpaceReserve } from "./space-reserve.ts";

/** A drive without a commit for so long is idle. */
export const IDLE_MS = 200;
/** The used fraction of the log above which space is made, without waiting for age or idleness. */
const HURRY_FROM = 0.5;
/**
 * Up to this used fraction clients come first: after each task the pass rests, at first REST_SHARE times as long as the
 * task took.
 */
const UNHURRIED_TO = 0.65;
const REST_SHARE = 3;
/** The number of tasks between two syncs. The log's own syncs wait behind each of these. */
const TASKS_PER_SYNC = 32;
const FULL_RETRY_MS = 5_000;
const KEYS_PER_TASK = 24;
/** Relocated records may take at most this fraction of the segments that they free. */
const RELOCATED_MAX = 0.5;
/** Bytes of a record beside its images, roughly. */
const RECORD_BYTES = 256;
/** How long a checkpoint waits for the CommitSink. */
const KEEP_WAIT_MS = 10_000;
/** Errors that mean that the bucket is gone, and its keys with it. */
const HARMLESS: readonly number[] = [Errno.ENOENT, Errno.ENOTDIR];

export interface ApplyParts {
  readonly files: DriveFiles;
  readonly log: CommitLog;
  readonly overlay: Overlay;
  readonly memory: KeyMemory;
  readonly images: LogImages;
  readonly groupSync: GroupSync;
  /** Steps that fail with ESTALE if another process owns the drive. */
  readonly guard: readonly Step[];
  readonly note: NoteFile;
  readonly session: string;
  readonly mark: number;
  readonly clock: Clock;
  readonly health: LogHealth;
  readonly changes: CommitSink | null;
  readonly warn: (message: string) => void;
  /** Writes the record of an operation in doubt again at the end of the log. */
  readonly relocate: (name: string) => Promise<DriveError | null>;
  /** The sequence in the checkpoint note that was read at the start. */
  readonly checkpoint: number;
  /**
   * Younger records stay in the log unless space is needed: a key that is overwritten or deleted in the meantime never
   * reaches the tree.
   */
  readonly afterMs: number;
  readonly reserve: SpaceReserve | null;
}

export class ApplyLog {
  /** Everything up to this sequence is durable in the tree. */
  checkpointSequence: number;
  /** When the last checkpoint was made, in the clock's elapsed milliseconds, for the metrics. */
  checkpointMs: number;
  /** Keys written to or removed from the tree, for the metrics. */
  applied = 0;
  /** Set while the tree has no space for new files; removals go on. Null = it has space. */
  full: DriveError | null = null;
  /** The value of `full` as the present pass has found it so far. */
  private fullNow: DriveError | null = null;
  private isAway = false;
  private readonly stays = new Set<Entry>();
  private removed = 0;
  private readonly turn = processLocks();
  private lastCommitMs = 0;
  private stopTimer: (() => void) | null = null;
  /** Records up to this sequence are old enough when the timer fires. */
  private ripe = 0;
  private hurrying: Promise<void> | null = null;
  /** The number of callers that wait for the present pass. It does not rest while there are any. */
  private awaited = 0;
  private isClosed = false;
  /** The timer is set to IDLE_MS or less. */
  private isDueSoon = false;

  constructor(private readonly parts: ApplyParts) {
    this.checkpointSequence = parts.checkpoint;
    this.checkpointMs = parts.clock.elapsedMs();
  }

  /** Called when a commit was accepted or settled. */
  touched(): void {
    this.lastCommitMs = this.parts.clock.elapsedMs();
    this.parts.reserve?.poll(this.lastCommitMs);
    if (this.hurrying !== null) return; // the end of that pass looks at what is left
    if (this.isTight) this.applySoon();
    else this.ripen();
    if (this.parts.log.usedFraction > HURRY_FROM) this.hurry();
  }

  /**
   * Makes space by applying what holds the oldest segment, and no more: some of the rest will be replaced or deleted
   * first. Records in the active segment are left, because applying them frees nothing and a burst of work would make
   * clients wait.
   */
  hurry(): void {
    if (this.isClosed || this.hurrying !== null) return;
    const { log } = this.parts;
    const isNeeded = (): boolean => log.usedFraction > HURRY_FROM;
    const oldest = (): number => (log.firstClosedSequence > 0 ? log.firstClosedSequence : Infinity);
    this.hurrying = this.pass(isNeeded, oldest, true).then(() => this.rest());
  }

  private get isTight(): boolean {
    return this.parts.reserve?.isTight === true;
  }

  /** On a nearly full drive nothing waits for age or idleness: deletes free space only when they are applied. */
  applySoon(): void {
    if (this.isClosed || (this.stopTimer !== null && this.isDueSoon)) return;
    this.stopTimer?.();
    this.wait(IDLE_MS);
  }

  /** Plans to apply what the log holds now, when it is old enough. */
  private ripen(): void {
    if (this.stopTimer !== null || this.isClosed) return;
    this.ripe = this.parts.log.durableSequence;
    this.wait(Math.max(IDLE_MS, this.parts.afterMs));
  }

  private wait(ms: number): void {
    this.isDueSoon = ms <= IDLE_MS;
    this.stopTimer = this.parts.clock.after(ms, () => {
      this.stopTimer = null;
      if (this.isClosed) return;
      const idleMs = this.parts.clock.elapsedMs() - this.lastCommitMs;
      if (idleMs < IDLE_MS && this.full === null && !this.isTight) this.wait(IDLE_MS - idleMs);
      else this.hurrying ??= this.idle();
    });
  }

  private async idle(): Promise<void> {
    const before = this.lastCommitMs;
    const isUrgent = this.isTight || this.full !== null;
    const limit = isUrgent ? this.parts.log.durableSequence : this.ripe;
    await this.pass(
      () => isUrgent || this.lastCommitMs === before,
      () => limit,
    );
    if (this.lastCommitMs === before) this.rest();
    else {
      this.hurrying = null; // the pass was cut short, and goes on when the drive is idle again
      if (this.isTight) this.applySoon();
      else if (this.stopTimer === null && !this.isClosed) this.wait(IDLE_MS);
    }
  }

  /** Called at the end of a pass. What is left is younger, or in doubt; its settling calls `touched`. */
  private rest(): void {
    this.hurrying = null;
    if (this.parts.overlay.settledSize === 0) return;
    if (this.isTight && this.full === null) this.applySoon();
    else this.ripen();
  }

  /** Applies everything that is settled, and makes a checkpoint. True: the log is empty. */
  async drain(): Promise<boolean> {
    this.awaited++; // the pass under way rests no more
    if (this.hurrying !== null) await this.hurrying;
    this.awaited--;
    await this.pass(() => true);
    await this.parts.log.quiet();
    await this.pass(() => true); // what came during the first pass
    return this.parts.overlay.size === 0 && this.parts.log.failure === null;
  }

  /** Stops for good. What is in the log stays there. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.stopTimer?.();
    this.stopTimer = null;
    using _ = await this.ahead();
  }

  /** Applies these entries at once. Used for removals that a listing of the tree must see. */
  async applyNow(entries: readonly Entry[]): Promise<DriveError | null> {
    if (entries.length === 0) return null;
    using _ = await this.ahead();
    for (let at = 0; at < entries.length; at += KEYS_PER_TASK) {
      const failed = await this.applySome(entries.slice(at, at + KEYS_PER_TASK));
      if (failed !== null) return failed;
    }
    return null;
  }

  /** Takes the next turn, and lets the present pass go on without rests. */
  private async ahead(): Promise<Disposable> {
    this.awaited++;
    const turn = await this.turn.acquire("");
    this.awaited--;
    return turn;
  }

  /** Applies records up to `last()` and makes checkpoints, as long as `goesOn` is true and there is progress. */
  private async pass(goesOn: () => boolean, last: () => number = everything, isSteady = false): Promise<void> {
    using _ = await this.turn.acquire("");
    using _held = this.parts.reserve?.hold();
    this.isAway = false;
    for (let more = true; more && this.parts.log.failure === null; ) {
      const before = this.checkpointSequence;
      const { removed } = this;
      this.parts.log.flush();
      const limit = Math.min(last(), this.parts.log.durableSequence);
      const failed = await this.applyUpTo(limit, goesOn, isSteady);
      const reached = failed === null ? await this.checkpointAndLetGo(limit) : this.checkpointSequence;
      if (failed !== null) this.fail(failed);
      if (this.isAway) break;
      const hasSpent = this.full !== null && this.parts.reserve !== null && (await this.parts.reserve.spend());
      const isAhead = hasSpent || reached > before || (this.full !== null && this.removed > removed);
      more = goesOn() && isAhead && this.parts.overlay.size > 0;
    }
    if (this.full !== null && this.stopTimer === null && !this.isClosed) this.wait(FULL_RETRY_MS);
  }

  /** Makes a checkpoint, and relocates what holds old segments. Returns the sequence of the checkpoint. */
  private async checkpointAndLetGo(limit: number): Promise<number> {
    const unnoted = await this.checkpoint();
    const reached = this.checkpointSequence;
    const failed = unnoted ?? (await this.letGo(limit));
    if (failed !== null && isAbsence(failed)) this.away(failed);
    else if (failed !== null) this.parts.health.end(untilStart(failed));
    return reached;
  }

  /** Handles a drive whose folder is gone: nothing was done, and the log waits until the folder is back. */
  private away(failure: DriveError): void {
    if (!this.isAway) this.parts.warn(`${failure.message}: is the drive mounted? Its commit log waits`);
    this.isAway = true;
  }

  /**
   * Handles a failure to write to the tree: the drive takes no more writes until the tree can be written, because the
   * log would run full.
   */
  private fail(failure: DriveError): void {
    const { health, log } = this.parts;
    if (isAbsence(failure)) {
      this.away(failure);
      return;
    }
    if (failure.code !== "ReadOnly") {
      health.end(untilStart(failure));
      return;
    }
    health.suspend(inWords(failure, "the drive takes no writes until its tree can be written"), async () => {
      using _ = await this.turn.acquire("");
      return (await this.applyUpTo(log.durableSequence, () => true)) === null;
    });
  }

  private async applyUpTo(limit: number, goesOn: () => boolean, isSteady = false): Promise<DriveError | null> {
    const { clock } = this.parts;
    this.fullNow = null;
    let tasks = 0;
    let some: Entry[] = [];
    for (const { name } of this.parts.overlay.all()) {
      const entry = this.parts.overlay.get(name); // the entry may have changed since the list was made
      if (entry === undefined || entry.doubt !== null || entry.placed.sequence > limit) continue;
      if (this.fullNow !== null && entry.image !== null) continue; // removals go on, because they may make space
      some.push(entry);
      if (some.length < KEYS_PER_TASK) continue;
      const beganMs = clock.elapsedMs();
      const failed = await this.applySome(some);
      if (failed !== null || !goesOn()) return failed;
      if (isSteady) {
        await this.leaveTime(clock.elapsedMs() - beganMs);
        const unsynced = ++tasks % TASKS_PER_SYNC === 0 ? await this.sync() : null;
        if (unsynced !== null) return unsynced;
      }
      some = [];
    }
    const failed = some.length > 0 ? await this.applySome(some) : null;
    this.becomeFull(this.fullNow);
    return failed;
  }

  private async leaveTime(taskMs: number): Promise<void> {
    const { clock, log } = this.parts;
    if (this.awaited > 0) return;
    const restMs = (taskMs * REST_SHARE * (UNHURRIED_TO - log.usedFraction)) / (UNHURRIED_TO - HURRY_FROM);
    if (restMs >= 1) await clock.sleep(restMs);
  }

  /** Syncs the file system. After a failed sync nobody knows what is on the disk, so the drive takes no more writes. */
  private async sync(): Promise<DriveError | null> {
    const { groupSync, files, health } = this.parts;
    const synced = await groupSync.sync();
    if (synced === 0) return null;
    const failure = files.error("sync", synced);
    if (!isAbsence(failure)) health.end(untilStart(failure));
    return failure;
  }

  private becomeFull(full: DriveError | null): void {
    const { warn, files } = this.parts;
    if (full !== null && this.full === null) warn(full.message);
    if (full === null && this.full !== null) warn(`${files.endpoint}: there is space again`);
    this.full = full;
  }

  private async applySome(entries: readonly Entry[]): Promise<DriveError | null> {
    const { disk } = this.parts.files;
    // "Not found" counts for a key only if the drive itself is there before and after.
    const steps: Step[] = [this.presence(), ...this.parts.guard];
    const owners: (Entry | null)[] = steps.map(() => null);
    let source = -1;
    for (const entry of entries) {
      const { image } = entry;
      if (image === null) {
        for (const one of this.removal(entry)) steps.push(one);
      } else if (image.kind === "tree") {
        continue; // the change was taken back, and the tree has the state before
      } else if (image.kind === "file") {
        const failed = await this.applyFile(entry);
        if (failed !== null) return failed;
        continue;
      } else {
        const { descriptor } = image.segment;
        if (descriptor !== source) steps.push(step.use(descriptor));
        if (descriptor !== source) owners.push(null);
        source = descriptor;
        steps.push(this.placing(entry, { offset: image.offset, bytes: image.sizeBytes }));
      }
      while (owners.length < steps.length) owners.push(entry);
    }
    steps.push(this.presence());
    const failed = this.judgeSteps(await disk.run(steps), steps, owners);
    if (failed !== null) return failed;
    for (const entry of entries) if (!this.stays.delete(entry)) this.finished(entry);
    return null;
  }

  private judgeSteps(
    { results, error }: DiskResult,
    steps: readonly Step[],
    owners: readonly (Entry | null)[],
  ): DriveError | null {
    let failed: DriveError | null = null;
    for (const [at, { op }] of steps.entries()) {
      const errno = -(results[at] ?? 0);
      const owner = owners[at] ?? null;
      if (errno <= 0 || owner === null || (op !== Op.place && op !== Op.unlink)) continue;
      failed ??= this.judge(owner, errno);
    }
    if (failed === null && error !== 0) failed = this.parts.files.error("bring the commit log to its place", error);
    return failed;
  }

  /** Judges the error of one key. Without space the key stays in the log, and the others go on. */
  private judge(entry: Entry, errno: number): DriveError | null {
    if (errno === 0 || HARMLESS.includes(errno)) return null;
    const { overlay } = this.parts;
    const now = overlay.get(entry.name);
    if (now?.isNew === true) overlay.set({ ...now, isNew: false }, false); // a part of the key may be in the tree
    const failure = this.error(entry, errno);
    if (failure.code !== "NoSpace") return failure;
    this.stays.add(entry);
    this.fullNow ??= inWords(failure, "the drive takes deletes only until there is space");
    return null;
  }

  private error({ key }: Entry, errno: number): DriveError {
    return this.parts.files.error(`bring ${key.bucket}/${key.path} from the commit log to its place`, errno);
  }

  private removal(entry: Entry): Step[] {
    if (entry.isNew) return [];
    const { files } = this.parts;
    const directory = files.objectDirectory(entry.key);
    return [step.unlink(`${directory}/xl.meta`, Ignore.any), step.rmdirUp(directory, files.baseDirectory(entry.key))];
  }

  private placing(entry: Entry, from: { readonly offset: number; readonly bytes: number }): Step {
    const { files } = this.parts;
    const base = files.baseDirectory(entry.key);
    const tmp = entry.isNew ? null : files.newTmpPath();
    return step.place(`${files.objectDirectory(entry.key)}/xl.meta`, from, { base, tmp });
  }

  private presence(): Step {
    return step.stat(this.parts.files.bucketDirectory(SYSTEM_BUCKET));
  }

  private async applyFile(entry: Entry): Promise<DriveError | null> {
    const { files, images } = this.parts;
    const meta = await images.read(entry.image);
    if (!meta.ok) return this.judge(entry, Errno.EIO);
    const directory = files.objectDirectory(entry.key);
    const tmp = files.newTmpPath();
    const steps = [
      ...this.parts.guard,
      this.presence(),
      step.mkdirPath(directory, files.baseDirectory(entry.key)),
      step.writeFile(tmp, meta.value as Uint8Array, { exclusive: true }),
      step.rename(tmp, `${directory}/xl.meta`),
      this.presence(),
    ];
    const { error, failedStep } = await files.disk.run(steps);
    if (error !== 0) await files.disk.run([step.unlink(tmp, Ignore.any)]);
    const isPresence = (error !== 0 && failedStep <= this.parts.guard.length) || failedStep === steps.length - 1;
    return error !== 0 && isPresence ? this.error(entry, error) : this.judge(entry, error);
  }

  private finished(entry: Entry): void {
    const { overlay } = this.parts;
    this.applied++;
    if (entry.image === null) this.removed++;
    const now = overlay.get(entry.name);
    if (now === undefined) return;
    if (now.doubt === null && now.placed === entry.placed && now.image === entry.image) overlay.drop(now);
    else if (now.isNew) overlay.set({ ...now, isNew: false }, false);
  }

  private async checkpoint(): Promise<DriveError | null> {
    const { overlay, log, note, memory, images, files, session, mark } = this.parts;
    const oldest = overlay.oldest();
    const sequence = oldest === undefined ? log.durableSequence : oldest.placed.sequence - 1;
    if (sequence <= this.checkpointSequence) return null;
    const place =
      oldest === undefined ? log.nextPlace : { segment: oldest.placed.segment.index, offset: oldest.placed.offset };
    await this.keptElsewhere(sequence);
    const unsynced = await this.sync();
    if (unsynced !== null) return unsynced;
    const next: CheckpointNote = { sequence, floor: memory.highest, isClean: false, session, mark, ...place };
    const noted = await note.write(next);
    if (noted !== 0) return files.error("note the checkpoint", noted);
    this.checkpointSequence = sequence;
    this.checkpointMs = this.parts.clock.elapsedMs();
    log.release(sequence);
    await images.release(sequence);
    return null;
  }

  /**
   * Waits until the CommitSink has written everything up to the sequence. If that takes too long, the sink is given up,
   * because it must not keep the log from being freed.
   */
  private async keptElsewhere(sequence: number): Promise<void> {
    const { changes, clock } = this.parts;
    if (changes === null) return;
    const { promise, resolve } = Promise.withResolvers<"late">();
    const stop = clock.after(KEEP_WAIT_MS, () => resolve("late"));
    const outcome = await Promise.race([changes.keep(sequence), promise]);
    stop();
    if (outcome === "late") changes.giveUp("it is too far behind the commit log");
  }

  /**
   * Relocates old operations in doubt, so that they do not keep their segments. It does not if that would free hardly
   * more space than it takes.
   */
  private async letGo(limit: number): Promise<DriveError | null> {
    const { overlay, log, relocate } = this.parts;
    if (log.usedFraction <= HURRY_FROM) return null;
    const old = [...overlay.doubts()].filter((entry) => entry.placed.sequence <= limit);
    const bytes = old.reduce((sum, entry) => sum + bytesInLog(entry), 0);
    if (bytes > log.bytesUpTo(limit) * RELOCATED_MAX) return null;
    for (const { name } of old) {
      const failed = await relocate(name);
      if (failed !== null) return failed;
    }
    return old.length > 0 ? await this.checkpoint() : null;
  }
}

/** The bytes that the record of an operation in doubt takes in the log, roughly. */
function bytesInLog({ image, doubt }: Entry): number {
  const of = (stored: Image | null | undefined): number => (stored?.kind === "segment" ? stored.sizeBytes : 0);
  return RECORD_BYTES + of(image) + of(doubt?.prev.image);
}

function everything(): number {
  return Infinity;
}

function isAbsence({ detail }: DriveError): boolean {
  return HARMLESS.includes(Number(detail["errno"]));
}

function inWords(failure: DriveError, what: string): DriveError {
  const words = `${failure.message}: ${what}. What was acknowledged stays in the commit log and is read from there`;
  return new DriveError(failure.code, words, failure.detail);
}

/**
 * The error for a log that takes no writes until the next start. It is a clean refusal: what was not written will not
 * be written later.
 */
function untilStart(failure: DriveError): DriveError {
  return inWords(
    new DriveError("ReadOnly", failure.message, failure.detail),
    "the drive takes no writes until sherd is started again",
  );
}
