/**
 * DriveIndex: the lifecycle of one drive's key index. A complete index is opened. Otherwise one is built from the
 * directory tree in the background, while listings walk the directories. An index that is corrupt or cannot be written
 * is rebuilt. A complete index may have gaps (index-gaps.ts).
 *
 * A note in `.minio.sys/tmp` ties the index to this tree: "clean" after a clean shutdown, "open" while the server
 * runs. MinIO empties that directory at startup, so an index that missed MinIO's writes is never used.
 */
import { present } from "#base/core/assert.ts";
import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, Ignore, step } from "#base/sys/disk.ts";
import { type TableChange, TableError, type Tables } from "#base/sys/ordered-table.ts";
import type { CommitSink } from "../commit/commit-sink.ts";
import { nameOf, type ObjectPath, type Stamp } from "../drive/drive.ts";
import { errnoText } from "../drive/errno-text.ts";
import type { IndexListRequest, IndexPage } from "../drive/index-page.ts";
import { decodeKey } from "../drive/key-path.ts";
import { indexPath, SYSTEM_BUCKET } from "../drive/paths.ts";
import type { BucketUsage } from "../drive/usage.ts";
import type { FoundMeta } from "../xl-meta/xl-meta.ts";
import { BuildPace } from "./build-pace.ts";
import { type BuildOptions, buildIndex, buildPath, type Tree, TreeFailed } from "./index-build.ts";
import { type Gap, IndexGaps } from "./index-gaps.ts";
import { listIndex } from "./index-list.ts";
import { indexRow } from "./index-row.ts";
import { KeyIndex } from "./key-index.ts";
import type { RowCache } from "./row-cache.ts";

const RETRY_MS = 30_000;
const GAP_RETRY: Backoff = { firstMs: 1_000, maxMs: RETRY_MS };
export const COMPLETE = "complete";
const BUILT_TO = "built-to";
/** The number of keys that the build has found up to BUILT_TO. It only shows progress. */
const BUILT_KEYS = "built-keys";
const IDENTITY = "identity";
/** The hash of the buckets' folders at the last clean stop. */
export const FOLDERS = "folders";
/** The number of clean stops. It tells copies apart that have the same position, since corrections have no sequence. */
const STOPS = "stops";
/**
 * The kinds of keys that have rows, as a number in the note. A version that knows other kinds does not use the index.
 * "2": escaped keys are included. "3": rows list their replication queue entries. "4": versions have their tags.
 */
const ROWS = "4";

export interface IndexOptions {
  readonly tables: Tables;
  readonly clock: Clock;
  /** One cache for all drives, because a version is on several of them. */
  readonly rowCache: RowCache;
  readonly warn: (message: string) => void;
  /** Whether clients are being served. A build yields to them. Default: never. */
  readonly hasClients?: () => boolean;
  /** Called when a build finds an xl.meta that cannot be decoded. */
  readonly onDamaged?: (key: ObjectPath) => void;
}

export interface DriveIndexOptions extends IndexOptions {
  readonly disk: Disk;
  readonly root: string;
  readonly endpoint: string;
  readonly newIdentity: () => string;
  readonly tree: Tree;
  /** Changes when the folder of a bucket is replaced; null = unknown. Default: unknown. */
  readonly foldersHash?: () => Promise<string | null>;
  /** False: a build would take the space that the drive keeps for deletes. */
  readonly hasRoom?: () => Promise<boolean>;
}

export class DriveIndex implements CommitSink {
  private index: KeyIndex | null = null;
  private isComplete = false;
  /** The gaps of the current index, or of the last one. */
  private indexGaps: IndexGaps | null = null;
  private note = "";

  private isBegun = false;
  private lastSequence = 0;
  /** Keys changed during the current step of the build; null = no step is running. */
  private touched: Set<string> | null = null;
  /** The same for each correction in progress. */
  private readonly correcting = new Set<Set<string>>();
  private readonly stopping = new AbortController();
  private building: Promise<void> = Promise.resolve();
  private isBuilding = false;
  /** The build has failed or found no room, and has not made a step since. */
  private isStalled = false;
  /** The keys of the build so far, and their number when it last began or resumed. */
  private built = { keys: 0, keysBefore: 0, resumedMs: 0 };
  private lost: KeyIndex | null = null;

  constructor(private readonly options: DriveIndexOptions) {}

  /**
   * Reads the note and returns whether there is one. Call it before `.minio.sys/tmp` is replaced, then `replayFrom` and
   * `begin`.
   */
  async readNote(): Promise<boolean> {
    const buffer = new Uint8Array(new ArrayBuffer(256));
    const { error, results } = await this.options.disk.run([step.readFile(this.notePath, buffer)], true);
    this.note = error === 0 ? Buffer.from(buffer.subarray(0, results[0])).toString("utf8") : "";
    return this.note !== "";
  }

  /**
   * Opens the index if the note allows it. The index is valid only if the changes that it missed will be replayed.
   */
  async replayFrom(first: number | null): Promise<void> {
    this.index = await this.openNoted(this.note, first).catch((error: unknown) => this.unusable(error));
    if (this.index === null) return;

    this.lastSequence = Number(this.index.position());
    this.isComplete = this.index.getNote(COMPLETE) === "yes";
    this.indexGaps = new IndexGaps(this.index);
  }

  /** Marks the index as open, once all missed changes have been replayed. Starts a build if the index is incomplete. */
  async begin(): Promise<void> {
    this.isBegun = true;
    await this.writeNote("open");
    if (!this.isComplete || this.gaps.length > 0) this.startBuilding();
  }

  /**
   * Flushes the buffered rows, and writes the note that lets the next start use the index. `logEnd` is the last durable
   * sequence of the commit log, whose final records may have changed no key.
   */
  async close(logEnd = 0): Promise<void> {
    this.stopping.abort(new Error("the drive is closed"));
    await this.building;

    const { index } = this;
    this.index = null;
    try {
      await this.closeLost();
      if (index === null) return;

      index.note([], BigInt(Math.max(this.lastSequence, logEnd)));
      index.setNote(FOLDERS, (await this.options.foldersHash?.()) ?? "");
      index.setNote(STOPS, String(Number(index.getNote(STOPS) ?? 0) + 1));
      await index.sync();
      await this.writeNoteOf(index, "clean");
      await index.close();
    } catch (error) {
      this.unusable(error);
    }
  }

  /** Closes the index without a clean note. The next open replays what it may lack, or rebuilds it. */
  async abandon(): Promise<void> {
    this.stopping.abort(new Error("the drive is offline"));
    await this.building;

    const { index } = this;
    this.index = null;
    try {
      await this.closeLost();
      await index?.close();
    } catch (error) {
      this.unusable(error);
    }
  }

  /** Whether a build is running that is worth waiting for. */
  get isAdvancing(): boolean {
    return this.isBuilding && !this.isStalled && !this.isComplete;
  }

  /** How far the build has got. Null unless it is advancing. */
  get buildProgress(): { readonly keys: number; readonly keysPerSecond: number } | null {
    if (!this.isAdvancing) return null;

    const { keys, keysBefore, resumedMs } = this.built;
    const seconds = Math.max(1, (this.options.clock.elapsedMs() - resumedMs) / 1000);
    return { keys, keysPerSecond: Math.round((keys - keysBefore) / seconds) };
  }

  /** The paths that the build could not read. */
  get gaps(): readonly Gap[] {
    return this.indexGaps?.all ?? [];
  }

  /** Returns whether the index may lack keys of the bucket, although the build is complete. */
  hasGapIn(bucket: string): boolean {
    return this.indexGaps?.isIn(bucket) === true;
  }

  /** Resolves when no build is running, and no gap is left. */
  async settled(): Promise<void> {
    await this.building;
  }

  // ---- changes: CommitSink

  get after(): number {
    return this.lastSequence;
  }

  get progress(): number {
    return this.index?.batches ?? 0;
  }

  async keep(sequence: number): Promise<void> {
    this.lastSequence = Math.max(this.lastSequence, sequence);
    const { index } = this;
    if (index === null) return;

    try {
      index.note([], BigInt(this.lastSequence));
      await index.flushed();
    } catch (error) {
      if (this.index === index) this.lose(error);
    }
  }

  giveUp(why: string): void {
    if (this.index !== null) this.lose(new TableError("Io", why));
  }

  changed(sequence: number, key: ObjectPath, meta: FoundMeta, stamp: Stamp): void {
    this.lastSequence = sequence;
    if (key.bucket === SYSTEM_BUCKET) return;

    this.touched?.add(`${key.bucket}/${decodeKey(key.path)}`);
    if (this.correcting.size > 0) {
      for (const touched of this.correcting) touched.add(`${key.bucket}/${decodeKey(key.path)}`);
    }
    this.index?.note([indexRow(key, meta, stamp, this.options.rowCache)], BigInt(sequence));
  }

  dropped(sequence: number, bucket: string): void {
    this.lastSequence = sequence;
    this.index?.dropBucket(bucket);
    this.index?.note([], BigInt(sequence));
  }

  get isBehind(): boolean {
    return this.index?.isBehind === true;
  }

  backpressure(): Promise<boolean> {
    return this.index?.backpressure() ?? Promise.resolve(true);
  }

  // ---- queries; null = no complete index, or one that is too far behind

  /**
   * Lists one page, or returns null if the index is unavailable or has a gap there. `doubts`: returns the keys in doubt
   * at the moment of the page.
   */
  list(request: IndexListRequest, doubts: () => readonly string[]): Promise<IndexPage | null> {
    return this.consult((index) => {
      const page = listIndex(index, request, doubts());
      return this.indexGaps?.affects(request, page) === true ? null : page;
    });
  }

  usage(...buckets: readonly string[]): Promise<BucketUsage | null> {
    if (buckets.some((bucket) => this.hasGapIn(bucket))) return Promise.resolve(null);
    return this.query((index) => index.usage(...buckets));
  }

  /** Runs an asynchronous query. Returns null if there is no complete index, or if it fails meanwhile. */
  async query<T>(query: (index: KeyIndex) => Promise<T>): Promise<T | null> {
    const { index } = this;
    try {
      return this.isComplete && index !== null ? await query(index) : null;
    } catch (error) {
      if (this.index === index || !(error instanceof TableError)) this.lose(error);
      return null;
    }
  }

  /**
   * Runs a query on a consistent view of the index. The query may be restarted (KeyIndex.read). Null = there is no
   * complete index.
   */
  async consult<T>(query: (index: KeyIndex) => T): Promise<T | null> {
    const { index } = this;
    if (!this.isComplete || index === null) return null;
    try {
      const result = await index.read(() => query(index));
      return this.index === index ? result : null;
    } catch (error) {
      if (this.index === index || !(error instanceof TableError)) this.lose(error);
      return null;
    }
  }

  get rowCache(): RowCache {
    return this.options.rowCache;
  }

  /**
   * Corrects rows that differ from the drive. `find` reads the drive and returns the expected rows; `wrongOf` selects
   * those that differ in the index. Keys that change meanwhile are skipped. Returns the number of corrected rows;
   * null = the index is unavailable.
   */
  async correctRows(
    find: () => Promise<readonly TableChange[]>,
    wrongOf: (index: KeyIndex, rows: readonly TableChange[]) => readonly TableChange[],
  ): Promise<number | null> {
    const { index } = this;
    if (!this.isComplete || index === null) return null;

    const touched = new Set<string>();
    this.correcting.add(touched);
    try {
      const rows = (await find()).filter((row) => !touched.has(`${row.group}/${row.key}`));
      if (this.index !== index || !this.isComplete) return null;

      const wrong = await index.read(() => wrongOf(index, rows));
      if (this.index !== index) return null;
      const still = wrong.filter((row) => !touched.has(`${row.group}/${row.key}`));
      index.found(still);
      return still.length;
    } catch (error) {
      if (!(error instanceof TableError)) throw error;
      if (this.index === index) this.lose(error);
      return null;
    } finally {
      this.correcting.delete(touched);
    }
  }

  /** Checks the index with `KeyIndex.check`. Returns false if the index is corrupt; it is then rebuilt. */
  async check(): Promise<boolean> {
    const { index } = this;
    if (!this.isComplete || index === null) return true;

    try {
      if (await index.check()) return true;
      throw new TableError("Damaged", "its file is corrupt");
    } catch (error) {
      if (error instanceof TableError && this.index !== index) return true; // it was closed meanwhile
      this.lose(error);
      return false;
    }
  }

  // ---- lifecycle

  private get path(): string {
    return indexPath(this.options.root);
  }

  private get notePath(): string {
    return `${this.options.root}/${SYSTEM_BUCKET}/tmp/sherd-index`;
  }

  private async openNoted(note: string, replayFrom: number | null): Promise<KeyIndex | null> {
    const { tables, clock } = this.options;
    const opened = await KeyIndex.open(tables, this.path, (error) => this.lose(error), clock);
    if (opened === "absent") return null;
    if (opened === "damaged") {
      this.options.warn(`${this.options.endpoint}: the key index is damaged and is being rebuilt`);
      return null;
    }

    const lacksChanges = replayFrom !== null && opened.position() + 1n < BigInt(replayFrom);
    if (!lacksChanges) {
      if (note === noteOf(opened, "clean") && (await this.hasSameFolders(opened))) return opened;
      if (note === noteOf(opened, "open") && replayFrom !== null) return opened;
    }

    const rows = note.split(" ")[2] ?? ROWS;
    if (rows !== ROWS) {
      const versions = `has rows of version ${rows} and is rebuilt in this release's version ${ROWS}`;
      this.options.warn(`${this.options.endpoint}: the key index ${versions}`);
    }

    await opened.close();
    return null;
  }

  /** True unless the buckets' folders are known to have changed since the clean stop. */
  private async hasSameFolders(index: KeyIndex): Promise<boolean> {
    const before = index.getNote(FOLDERS) ?? "";
    if (before === "") return true;

    const now = (await this.options.foldersHash?.()) ?? before;
    if (now !== before)
      this.options.warn(
        `${this.options.endpoint}: buckets were copied or changed by hand, so the key index is rebuilt`,
      );
    return now === before;
  }

  private async writeNote(state: "open" | "clean"): Promise<void> {
    if (this.index !== null) await this.writeNoteOf(this.index, state);
  }

  private async writeNoteOf(index: KeyIndex, state: "open" | "clean"): Promise<void> {
    const text = new TextEncoder().encode(noteOf(index, state));
    const { error } = await this.options.disk.run([
      step.unlink(this.notePath, Ignore.enoent),
      step.writeFile(this.notePath, text, { exclusive: true, sync: true }),
    ]);
    if (error !== 0) {
      this.options.warn(`${this.options.endpoint}: cannot write the mark of the key index: ${errnoText(error)}`);
    }
  }

  /** Discards the index: listings walk the directories while a new one is built. */
  private lose(error: unknown): void {
    this.unusable(error);
    if (this.index === null) return;
    this.index.admit();
    this.lost = this.index;
    this.index = null;
    this.isComplete = false;
    this.startBuilding();
  }

  private unusable(error: unknown): null {
    if (!(error instanceof TableError)) throw error;
    this.options.warn(`${this.options.endpoint}: the key index cannot be used: ${error.message}`);
    return null;
  }

  private startBuilding(): void {
    if (!this.isBegun || this.isBuilding || this.stopping.signal.aborted) return;
    this.isBuilding = true;
    this.building = this.build().finally(() => {
      this.isBuilding = false;
    });
  }

  /** Builds until the index has every key. Resumes after a drive error; starts over after a table error. */
  private async build(): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted) {
      try {
        await this.closeLost();
        if (!this.isComplete) await this.buildOnce();
        await this.closeGaps();
        if (this.isComplete) return;
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof TreeFailed) this.options.warn(`${this.options.endpoint}: key index: ${error.message}`);
        else this.unusable(error);
        await this.stall();
      }
    }
  }

  private async closeLost(): Promise<void> {
    const { lost } = this;
    this.lost = null;
    await lost?.close();
  }

  private async buildOnce(): Promise<void> {
    this.index ??= await this.create();
    const { index } = this;

    const keysBefore = Number(index.getNote(BUILT_KEYS) ?? 0);
    this.built = { keys: keysBefore, keysBefore, resumedMs: this.options.clock.elapsedMs() };
    await buildIndex(this.buildOptionsOf(index, present(this.indexGaps, "the gaps of an index")));

    index.setNote(COMPLETE, "yes");
    await index.flushed();
    if (this.index === index) this.isComplete = true;
  }

  /** Walks the gaps of a complete index again and again, until none is left or the index is lost. */
  private async closeGaps(): Promise<void> {
    const { index, indexGaps } = this;
    if (index === null || indexGaps === null) return;

    for (let attempt = 1; this.gaps.length > 0; attempt++) {
      await this.pause(delayAfter(GAP_RETRY, attempt));
      this.stopping.signal.throwIfAborted();

      for (const gap of indexGaps.retryable) {
        if (this.index !== index) return;
        await buildPath(this.buildOptionsOf(index, indexGaps), gap);
        indexGaps.close(gap);
      }
    }
  }

  private buildOptionsOf(index: KeyIndex, gaps: IndexGaps): BuildOptions {
    const pace = new BuildPace(this.options.hasClients ?? (() => false));
    let startedMs = this.options.clock.elapsedMs();
    return {
      tree: this.options.tree,
      rowCache: this.options.rowCache,
      position: index.getNote(BUILT_TO) ?? "",
      signal: this.stopping.signal,
      stepSize: () => pace.stepSize,
      onDamaged: (key) => this.options.onDamaged?.(key),
      onGap: (path, errno) => {
        if (!gaps.add(path, errno)) return;
        this.options.warn(`${this.options.endpoint}: key index: cannot read ${nameOf(path)}: ${errnoText(errno)}`);
      },
      begin: () => {
        this.touched = new Set();
        startedMs = this.options.clock.elapsedMs();
      },
      end: async (rows, position) => {
        const touched = this.touched ?? new Set<string>();
        this.touched = null;
        if (this.index !== index) throw new TableError("Io", "the key index was lost while it was being built");
        index.found(rows.filter((row: TableChange) => !touched.has(`${row.group}/${row.key}`)));
        if (!this.isComplete) {
          index.setNote(BUILT_TO, position);
          this.built.keys += rows.length;
          index.setNote(BUILT_KEYS, String(this.built.keys));
        }
        this.isStalled = false;

        await index.backpressure();
        const stepMs = this.options.clock.elapsedMs() - startedMs;
        await this.pause(pace.endStep(stepMs));
        await this.waitForRoom();
      },
    };
  }

  private async waitForRoom(): Promise<void> {
    while (!this.stopping.signal.aborted && (await this.options.hasRoom?.()) === false) await this.stall();
  }

  private async stall(): Promise<void> {
    this.isStalled = true;
    await this.pause(RETRY_MS);
  }

  private async create(): Promise<KeyIndex> {
    const { tables, clock } = this.options;
    const made = await KeyIndex.create(tables, this.path, (error) => this.lose(error), clock);

    made.note([], BigInt(this.lastSequence));
    made.setNote(IDENTITY, this.options.newIdentity());
    this.index = made;
    this.indexGaps = new IndexGaps(made);
    await this.writeNote("open");
    return made;
  }

  private async pause(ms: number): Promise<void> {
    try {
      await this.options.clock.sleep(ms, this.stopping.signal);
    } catch (error) {
      if (!this.stopping.signal.aborted) throw error;
    }
  }
}

/** The text of the note in `.minio.sys/tmp`. A clean note fits only the index as it was at that stop. */
function noteOf(index: KeyIndex, state: "open" | "clean"): string {
  const text = `${index.getNote(IDENTITY)} ${state} ${ROWS}`;
  return state === "open" ? text : `${text} ${index.position()} ${index.getNote(STOPS)}`;
}
