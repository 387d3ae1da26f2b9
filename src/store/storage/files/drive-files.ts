/**
 * DriveFiles: one drive's directory layout (docs/internals/format.md §1) and file operations. It knows nothing of the
 * commit protocol. Paths are absolute, errors are DriveErrors.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import { type DirectoryEntry, parseEntries, stat } from "#base/sys/disk-queries.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type Change, DriveError, type DriveOutcome, type NewDirectory, type ObjectPath } from "../drive/drive.ts";
import { driveError, fileReadError } from "../drive/drive-errors.ts";
import type { DriveSpace } from "../drive/drive-space.ts";
import { errnoText } from "../drive/errno-text.ts";
import { ESCAPED, ESCAPED_FOLDER, escapedFolder, isEscaped, storedAs } from "../drive/key-path.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS, stagePath } from "../drive/paths.ts";
import { directoriesUpTo, GroupSync, parentOf } from "./group-sync.ts";

const META_BUFFER_BYTES = 16 * 1024;
/** Bytes of entries that are listed at first. An entry takes three more than its name. */
export const DIRECTORY_BUFFER_BYTES = 64 * 1024;
/** Enough for the parts of any version, and for the data directories of 100,000 versions. */
export const OBJECT_ENTRIES_BYTES = 4 * 1024 * 1024;
const META_BYTES_MAX = 256 * 1024 * 1024;
const POOLED_BUFFERS_MAX = 64;
/** Listings at a time: as many as a drive gets threads. More would only hold buffers, one for each starting node. */
const LISTINGS_MAX = 48;
/** The files that one commit adds to a round of fsyncs, so that a heal of 10,000 parts does not delay other writes. */
const SYNCS_AT_ONCE = 64;
const MOVE_ATTEMPTS = 4;
const MOVED_AWAY_MAX = 256;
const NO_DIRECTORIES: readonly NewDirectory[] = [];
const NOTHING_TO_COPY: readonly number[] = [Errno.ENOENT, Errno.ENOTDIR, Errno.EISDIR, Errno.E2BIG];

export interface SomeEntries {
  /** In the order of the file system. */
  readonly entries: readonly DirectoryEntry[];
  readonly hasMore: boolean;
}

export class DriveFiles {
  /**
   * The absolute paths of staged directories that recent commits have renamed into place. A response need not wait for
   * the removal of such a path. Entries may be forgotten at any time, but whoever recreates a path must delete its
   * entry.
   */
  readonly movedAway = new Set<string>();
  private readonly buffers: Uint8Array[] = [];
  /** Pooled buffers for listings: allocating one costs more than the listing. */
  private readonly directoryBuffers: Uint8Array[] = [];
  private readonly listings = new Semaphore(LISTINGS_MAX);
  /** The system folder. If it exists, the drive is there. */
  readonly system: string;
  /** The device and inode of the system folder; null = not remembered yet. */
  private folder: string | null = null;

  constructor(
    readonly disk: Disk,
    readonly root: string,
    readonly endpoint: string,
    private readonly rng: Rng,
    private readonly groupSync = new GroupSync(disk),
    /** The value of `DriveSync.barrier`. */
    private readonly barrier: string | null = null,
  ) {
    this.system = `${root}/${SYSTEM_BUCKET}`;
  }

  /** Remembers the file system and folder that are there now as this drive. */
  async remember(): Promise<void> {
    const { error, folder } = await this.statSystem();
    if (error === 0) this.folder = folder;
  }

  private async statSystem(): Promise<{ readonly error: number; readonly folder: string }> {
    const { error, device, inode } = await stat(this.disk, this.system, true);
    return { error, folder: `${device}:${inode}` };
  }

  /** Why the path does not lead to this drive: it was unmounted, or another drive is there. Null = it does. */
  async missing(): Promise<DriveError | null> {
    const { error, folder } = await this.statSystem();
    if (error !== 0) return this.unmounted(error);
    if (this.folder === null || folder === this.folder) return null;

    const isSameDevice = folder.split(":")[0] === this.folder.split(":")[0];
    const explanation = `${this.endpoint}: another drive is in its place: was it replaced?`;
    return new DriveError("Faulty", explanation, { endpoint: this.endpoint, isMissing: true, isSameDevice });
  }

  outcome(what: string, errno: number): DriveOutcome<void> {
    return errno === 0 ? good(undefined) : bad(this.error(what, errno));
  }

  error(what: string, errno: number): DriveError {
    return driveError(this.endpoint, what, errno);
  }

  bucketDirectory(bucket: string): string {
    return `${this.root}/${bucket}`;
  }

  objectDirectory(key: ObjectPath): string {
    const { bucket, path } = storedAs(key);
    return `${this.root}/${bucket}/${path}`;
  }

  /** The directory of the keys below a path; "" = the bucket itself. */
  keysDirectory(bucket: string, path: string): string {
    return path === "" ? this.bucketDirectory(bucket) : this.objectDirectory({ bucket, path });
  }

  /** The folder above those that are created for a key, and removed when they are empty. */
  baseDirectory(key: ObjectPath): string {
    return isEscaped(key.path) ? `${this.system}/${SYSTEM_PATHS.buckets}` : this.bucketDirectory(key.bucket);
  }

  /** The folder of the bucket's escaped keys. */
  escapedDirectory(bucket: string): string {
    return `${this.system}/${escapedFolder(bucket)}`;
  }

  /** The directory for staged data. It is directly below tmp, because one more level would cost as much as a file. */
  stageDirectory(op: string, dataDir: string): string {
    return `${this.root}/${stagePath(op, dataDir)}`;
  }

  newTmpPath(): string {
    return `${this.root}/${SYSTEM_BUCKET}/tmp/${this.rng.uuid()}`;
  }

  /** A new path in the trash. */
  trash(): string {
    return `${this.root}/${SYSTEM_BUCKET}/tmp/.trash/${this.rng.uuid()}`;
  }

  /** The data directories that a change adds to its key. */
  sourceDirectories(change: Change): readonly NewDirectory[] {
    if (change.kind === "replace") {
      return change.dataDirs.map((name) => ({ name, from: stagePath(change.op, name), keepParts: null }));
    }
    if (change.kind !== "put") return NO_DIRECTORIES;

    switch (change.data.kind) {
      case "inline":
      case "none":
        return NO_DIRECTORIES;
      case "staged":
        return [{ name: change.dataDir, from: stagePath(change.data.op, change.dataDir), keepParts: null }];
      case "upload":
        return [
          {
            name: change.dataDir,
            from: `${SYSTEM_BUCKET}/${change.data.path}/${change.dataDir}`,
            keepParts: change.data.keepParts,
          },
        ];
    }
  }

  /** Reads the xl.meta of a key; null = absent. */
  async readMeta(key: ObjectPath): Promise<DriveOutcome<Uint8Array | null>> {
    return await this.readSmall(`${this.objectDirectory(key)}/xl.meta`);
  }

  /** Like `readMeta`, after `readMetaNow` has declined. */
  waitForMeta(key: ObjectPath): Promise<DriveOutcome<Uint8Array | null>> {
    return this.waitForSmall(`${this.objectDirectory(key)}/xl.meta`);
  }

  /** Like `readMeta`, if the kernel has the file in memory; undefined = the disk must be read. */
  readMetaNow(key: ObjectPath): Uint8Array | null | undefined {
    return this.readNow(`${this.objectDirectory(key)}/xl.meta`);
  }

  /**
   * Copies the xl.meta into the caller's memory and returns its size in bytes. Negative: it is absent or larger than
   * `into`. NOT_IN_MEMORY: a disk read is needed.
   */
  copyMetaNow(key: ObjectPath, into: Uint8Array): number {
    return this.disk.readCached?.(`${this.objectDirectory(key)}/xl.meta`, into, this.root) ?? -1;
  }

  /** Like `copyMetaNow`, and waits for the disk. */
  async copyMeta(key: ObjectPath, into: Uint8Array): Promise<DriveOutcome<number>> {
    const path = `${this.objectDirectory(key)}/xl.meta`;
    const { error, results } = await this.disk.run([step.readFile(path, into)]);
    if (error === 0) return good(results[0] ?? -1);
    return NOTHING_TO_COPY.includes(error) ? good(-1) : bad(fileReadError(this.endpoint, path, error));
  }

  private readNow(path: string): Uint8Array | null | undefined {
    if (this.disk.readCached === undefined) return undefined;

    const buffer = this.buffers.pop() ?? new Uint8Array(new ArrayBuffer(META_BUFFER_BYTES));
    const bytes = this.disk.readCached(path, buffer, this.root);
    const content = bytes < 0 ? null : buffer.slice(0, bytes);
    this.buffers.push(buffer);
    return bytes === -Errno.EAGAIN ? undefined : content;
  }

  /** Reads a small file; null = absent. */
  async readSmall(path: string): Promise<DriveOutcome<Uint8Array | null>> {
    const known = this.readNow(path);
    return known === undefined ? await this.waitForSmall(path) : good(known);
  }

  private async waitForSmall(path: string): Promise<DriveOutcome<Uint8Array | null>> {
    const buffer = this.buffers.pop() ?? new Uint8Array(new ArrayBuffer(META_BUFFER_BYTES));

    // "Absent" counts only if the drive is there before and after. One task checks all of it.
    const isThere = step.stat(this.system);
    const steps = [isThere, step.readFile(path, buffer, Ignore.enoent), isThere];
    // Not light: the cache has declined. Light tasks share a thread, so the drives would seek one after the other.
    const { error, failedStep, results } = await this.disk.run(steps);

    const size = results[1] ?? 0;
    const isRead = size >= 0 && (error === 0 || failedStep === 2);
    const bytes = isRead ? buffer.slice(0, size) : null;
    if (this.buffers.length < POOLED_BUFFERS_MAX) this.buffers.push(buffer);

    if (bytes !== null) return good(bytes);
    if (error === 0) return good(null);
    if (failedStep !== 1) return bad(this.unmounted(error));
    if (error === Errno.ENOTDIR) return await this.absent();
    if (error !== Errno.E2BIG || size > META_BYTES_MAX) return bad(fileReadError(this.endpoint, path, error));
    return await this.readLarge(path, size + 4096);
  }

  /** Returns "absent", or an error if the drive itself is missing: an empty mount point proves nothing about a key. */
  async absent(): Promise<DriveOutcome<null>> {
    const { error } = await this.disk.run([step.stat(this.system)], true);
    return error === 0 ? good(null) : bad(this.unmounted(error));
  }

  unmounted(errno: number): DriveError {
    const explanation = `${this.endpoint}: ${SYSTEM_BUCKET}: ${errnoText(errno)}: is the drive mounted?`;
    return new DriveError("Faulty", explanation, { endpoint: this.endpoint, isMissing: true, errno });
  }

  private async readLarge(path: string, capacity: number): Promise<DriveOutcome<Uint8Array | null>> {
    const large = new Uint8Array(new ArrayBuffer(capacity));
    const { error, results } = await this.disk.run([step.readFile(path, large)]);
    if (error === 0) return good(large.subarray(0, results[0]));
    if (error === Errno.ENOENT) return await this.absent();
    if (error === Errno.E2BIG && (results[0] ?? 0) < META_BYTES_MAX) {
      return await this.readLarge(path, (results[0] ?? 0) + 65_536); // the file has grown since
    }
    return bad(fileReadError(this.endpoint, path, error));
  }

  /** Lists a directory whole. Not for one that may have keys, which can be millions. */
  async readDirectory(path: string): Promise<DriveOutcome<readonly DirectoryEntry[]>> {
    const found = await this.readSome(path, Number.POSITIVE_INFINITY);
    return found.ok ? good(found.value.entries) : found;
  }

  /** Lists as much of a directory as fits into `bytesMax`, and reads no further. */
  async readSome(path: string, bytesMax = DIRECTORY_BUFFER_BYTES): Promise<DriveOutcome<SomeEntries>> {
    if (!this.listings.tryAcquire(1)) await this.listings.acquire(1);
    try {
      return await this.list(path, bytesMax);
    } finally {
      this.listings.release(1);
    }
  }

  private async list(path: string, bytesMax: number): Promise<DriveOutcome<SomeEntries>> {
    for (let capacity = DIRECTORY_BUFFER_BYTES; ; capacity = Math.min(4 * capacity, bytesMax)) {
      const isFirst = capacity === DIRECTORY_BUFFER_BYTES;
      const buffer = (isFirst ? this.directoryBuffers.pop() : undefined) ?? new Uint8Array(new ArrayBuffer(capacity));
      const { error, results } = await this.disk.run([step.readdir(path, buffer, true)], isFirst);
      const hasMore = error === Errno.E2BIG;

      // The names are copies, so the buffer can be used again.
      const isOver = error === 0 || (hasMore && capacity >= bytesMax);
      const entries = isOver ? parseEntries(buffer.subarray(0, results[0])) : null;
      if (isFirst) this.directoryBuffers.push(buffer);
      if (entries !== null) return good({ entries, hasMore });

      if (!hasMore) {
        const absent = error === Errno.ENOENT ? await this.absent() : good(null);
        return absent.ok ? bad(this.error(`list ${path}`, error)) : absent;
      }
    }
  }

  /** Like `readSome`, for a directory of keys. At the top of a bucket, includes the directory of its escaped keys. */
  async readKeys(bucket: string, path: string, bytesMax: number): Promise<DriveOutcome<SomeEntries>> {
    const found = await this.readSome(this.keysDirectory(bucket, path), bytesMax);
    if (!found.ok) return found;

    const { entries, hasMore } = found.value;
    if (bucket === SYSTEM_BUCKET)
      return good({ entries: entries.filter(({ name }) => name !== ESCAPED_FOLDER), hasMore });
    if (path !== "") return found;

    const { error } = await this.disk.run([step.stat(this.escapedDirectory(bucket))], true);
    if (error === Errno.ENOENT || error === Errno.ENOTDIR) return found;
    if (error !== 0) return bad(this.error(`stat the escaped keys of ${bucket}`, error));
    return good({ entries: [...entries, { name: ESCAPED, isDirectory: true }], hasMore });
  }

  /** Moves a data directory of a key to the trash, and removes its parents if they are empty then. */
  async discardDirectory(key: ObjectPath, name: string): Promise<DriveOutcome<void>> {
    const directory = this.objectDirectory(key);
    const trash = this.trash();
    const steps = [
      step.rename(`${directory}/${name}`, trash, Ignore.enoent),
      step.rmdirUp(directory, this.baseDirectory(key)),
      step.removeTree(trash, Ignore.any),
    ];

    const { error } = await this.disk.run(steps, true);
    return error === 0 || error === Errno.ENOTDIR ? good(undefined) : bad(this.error(`discard ${name}`, error));
  }

  /** Removes all files but the listed parts from a data directory that came from an upload. */
  async keepOnlyParts(key: ObjectPath, name: string, keep: readonly number[]): Promise<DriveOutcome<void>> {
    const directory = `${this.objectDirectory(key)}/${name}`;
    const entries = await this.readDirectory(directory);
    if (!entries.ok) return entries.error.code === "NotFound" ? good(undefined) : entries;

    const kept = new Set(keep.map((number) => `part.${number}`));
    const steps = entries.value
      .filter((e) => !kept.has(e.name))
      .map((e) => step.unlink(`${directory}/${e.name}`, Ignore.enoent));

    for (let at = 0; at < steps.length; at += 64) {
      const { error } = await this.disk.run(steps.slice(at, at + 64), true);
      if (error !== 0) return bad(this.error("drop unlisted parts", error));
    }
    return good(undefined);
  }

  /** Makes the entries of these directories durable. Returns the first errno, or 0. */
  async syncDirectories(directories: readonly string[]): Promise<number> {
    const errors = await this.syncEach(directories);
    return errors.find((error) => error !== 0) ?? 0;
  }

  /** Like `syncDirectories`, but skips directories that have been removed. */
  async syncRemaining(directories: readonly string[]): Promise<number> {
    const errors = await this.syncEach(directories);
    return errors.find((error) => error !== 0 && error !== Errno.ENOENT) ?? 0;
  }

  private syncEach(directories: readonly string[]): Promise<number[]> {
    const syncs = directories.map((directory) => this.groupSync.syncDirectory(directory));
    if (this.barrier !== null && syncs.length > 0) syncs.push(this.groupSync.commitJournal(this.barrier));
    return Promise.all(syncs);
  }

  /**
   * Makes the content of these files in a staged directory durable. Returns the errno, or 0.
   *
   * After a failed fsync the directory is removed. Linux reports the error only once, so a retry of the commit would
   * succeed although the bytes never reached the disk.
   */
  async syncStagedFiles(directory: string, names: readonly string[]): Promise<number> {
    for (let at = 0; at < names.length; at += SYNCS_AT_ONCE) {
      const some = names.slice(at, at + SYNCS_AT_ONCE);
      const errors = await Promise.all(some.map((name) => this.groupSync.syncFile(`${directory}/${name}`)));

      const error = errors.find((errno) => errno !== 0);
      if (error === undefined) continue;

      await this.disk.run([step.removeTree(directory, Ignore.any)]);
      return error;
    }
    return 0;
  }

  /** The directories that must be synced to make a key's directory durable. */
  ancestorsOf(key: ObjectPath): string[] {
    return directoriesUpTo(parentOf(this.objectDirectory(key)), this.baseDirectory(key));
  }

  /** Creates the directory of a key, without a sync. Returns the errno, or 0. */
  async makeKeyDirectory(key: ObjectPath): Promise<number> {
    const { error } = await this.disk.run([step.mkdirPath(this.objectDirectory(key), this.baseDirectory(key))], true);
    return error;
  }

  /**
   * Renames the data directories of a commit into place. Returns the errno, or 0. `isPrepared`: the caller has made the
   * key's directory durable.
   *
   * The rename is not synced, because a replay repeats it. But its target must be durable first. Otherwise, on a file
   * system without an ordered journal, the next upload's fsync of `tmp` makes the rename durable, a power failure loses
   * the key's directory, and the data are in neither place.
   */
  async moveDirectories(
    key: ObjectPath,
    dirs: readonly NewDirectory[],
    replaces: boolean,
    isPrepared = false,
  ): Promise<number> {
    const directory = this.objectDirectory(key);
    let left = dirs;

    for (let attempt = 1; ; attempt++) {
      // A heal replaces a damaged directory with the same name.
      const replaced = replaces && attempt === 1 ? left : NO_DIRECTORIES;
      const steps = [
        ...replaced.map(({ name }) => step.rename(`${directory}/${name}`, this.trash(), Ignore.enoent)),
        ...left.map(({ name, from }) => step.rename(`${this.root}/${from}`, `${directory}/${name}`)),
      ];

      let error = 0;
      if (!isPrepared || attempt > 1) {
        error = await this.makeKeyDirectory(key);
        error ||= await this.syncDirectories(this.ancestorsOf(key));
      }
      error ||= (await this.disk.run(steps, true)).error;
      if (error === 0) this.noteMovedAway(left);

      // The removal of another key may delete an empty parent between mkdir and rename, so it is created again.
      if (error !== Errno.ENOENT || attempt === MOVE_ATTEMPTS) return error;
      const there = await Promise.all(left.map(({ name }) => this.disk.run([step.stat(`${directory}/${name}`)], true)));
      left = left.filter((_, i) => there[i]?.error !== 0);
    }
  }

  private noteMovedAway(dirs: readonly NewDirectory[]): void {
    if (this.movedAway.size >= MOVED_AWAY_MAX) this.movedAway.clear();
    for (const { from } of dirs) this.movedAway.add(`${this.root}/${from}`);
  }

  async moveDirectoryBack(key: ObjectPath, dir: NewDirectory): Promise<DriveOutcome<void>> {
    this.movedAway.delete(`${this.root}/${dir.from}`);

    const directory = this.objectDirectory(key);
    const steps = [
      step.rename(`${directory}/${dir.name}`, `${this.root}/${dir.from}`, Ignore.enoent),
      step.rmdirUp(directory, this.baseDirectory(key)),
    ];

    const { error } = await this.disk.run(steps, true);
    return error === 0 ? good(undefined) : bad(this.error(`move back ${dir.name}`, error));
  }

  async space(): Promise<DriveOutcome<DriveSpace>> {
    const missing = await this.missing();
    if (missing !== null) return bad(missing);

    const out = new BigUint64Array(new ArrayBuffer(1024));
    const { error } = await this.disk.run([step.statvfs(this.system, new Uint8Array(out.buffer))], true);
    if (error !== 0) return bad(this.error("statvfs", error));

    const at = (i: number): number => Number(out[i] ?? 0n);
    const reserved = at(1) - at(2); // space reserved for root counts neither as free nor as used, as in MinIO and df
    return good({
      totalBytes: at(0) - reserved,
      freeBytes: at(2),
      usedBytes: at(0) - at(1),
      totalInodes: at(3),
      freeInodes: at(4),
    });
  }
}
