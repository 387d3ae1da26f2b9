/**
 * DriveSync makes everything durable that sherd has changed on a drive. Checkpoints, startup, the repair of a log and
 * the last renames of a resize depend on it: a log record is released only after a sync that is known to cover its
 * files (ADR 0008).
 *
 * Usually one syncfs does that. It is not known to reach a file in these cases:
 *
 * - The drive is not on a local file system. On FUSE, for example, syncfs returns 0 and does nothing.
 * - The commit log or the key index is on another file system than the drive's root.
 * - A link or a mount point inside the drive leads a key's folder to another file system.
 *
 * In the first two cases, `disk` notes the paths that each task changes, so that no caller can forget one. In the third
 * case, whoever writes the key calls `includeKey`. A sync then has three steps:
 *
 * 1. If FUSE may be involved, sync all file systems of the machine. Programs such as mergerfs and bindfs silently drop
 *    the fsync of a directory, so nothing else makes a removal or a rename durable on the disks below them.
 * 2. Fsync each noted file and directory. Unlike step 1, this reaches other machines, and reports errors.
 * 3. Call syncfs.
 *
 * No upload may wait for a sync. It also writes what other programs have left in the page cache, which can take minutes
 * on a hard disk.
 */
import { mapLimit } from "#base/core/map-limit.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, type DiskResult, Errno, Ignore, Op, type Step, step } from "#base/sys/disk.ts";
import { parseStat, STAT_BYTES, STATVFS_BYTES, stat } from "#base/sys/disk-queries.ts";
import { FUSE_TYPE, LOCAL_TYPES } from "#base/sys/file-system-types.ts";
import { indexPath, META_FILE, SYSTEM_BUCKET } from "../drive/paths.ts";
import { directoriesUpTo, parentOf } from "./group-sync.ts";
import { SILENT_MS } from "./while-responsive.ts";

const PROBE_MS = SILENT_MS / 10;
const FSYNCS_AT_ONCE = 16;
/**
 * How long to wait for the sync of the whole machine, which hangs if any other file system does. By then a healthy file
 * system has committed its journal unasked: ext4 and ZFS do so every 5 seconds, XFS and Btrfs every 30.
 */
const MACHINE_SYNC_MS = 45_000;
/** The same for a request, which must end well before the deadline of a drive's call. */
const REQUEST_MACHINE_SYNC_MS = 4_000;

/** The steps that change the entries of directories. */
const CHANGING: ReadonlySet<number> = new Set([
  Op.place,
  Op.writeFile,
  Op.rename,
  Op.link,
  Op.mkdir,
  Op.mkdirPath,
  Op.unlink,
  Op.rmdir,
  Op.rmdirUp,
  Op.removeTree,
]);
const REMOVED: readonly number[] = [Errno.ENOENT, Errno.ENOTDIR];
const REFUSED: readonly number[] = [Errno.EACCES, Errno.ENAMETOOLONG, Errno.ELOOP];

export interface DriveSyncOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The absolute path of the drive. */
  readonly root: string;
  /** A file that is written and removed during a slow sync. Default: one in the system folder. */
  readonly probe?: string;
}

interface Reach {
  /** The device that syncfs covers. Null: it is not known to cover anything. */
  readonly device: bigint | null;
  readonly isFuse: boolean;
}

export class DriveSync {
  /** The Disk through which all changes must be made. */
  readonly disk: Disk;
  /** On FUSE, the file for `GroupSync.commitJournal`, because the fsync of a directory may do nothing. Else null. */
  readonly barrier: string | null;

  private readonly system: string;
  /**
   * Whoever writes in these folders also syncs there, except for the xl.meta of an upload, which comes from the log.
   * Their names are never used twice, and would fill the memory.
   */
  private readonly stagingFolders: readonly string[];
  /** The noted paths, each with whether it is a file whose content needs the sync. */
  private noted = new Map<string, boolean>();
  private machineSync: Promise<unknown> = Promise.resolve();
  private readonly lock = processLocks();

  private constructor(
    private readonly options: DriveSyncOptions,
    private readonly reach: Reach,
  ) {
    this.system = `${options.root}/${SYSTEM_BUCKET}`;
    this.stagingFolders = ["tmp", "tmp-old", "multipart"].map((name) => `${this.system}/${name}`);
    this.disk = reach.device === null ? this.notingDisk() : options.disk;
    this.barrier = reach.isFuse ? `${this.system}/sherd/barrier` : null;
  }

  /** Finds out what syncfs covers on a drive. Writes nothing, and never fails: in doubt, syncfs covers nothing. */
  static async open(options: DriveSyncOptions): Promise<DriveSync> {
    const driveSync = new DriveSync(options, await reachOf(options));

    // This start may have created the root, such as the inner slot of a resize, and the folders above it.
    if (driveSync.device === null) {
      for (const folder of await foldersAbove(options)) driveSync.noted.set(folder, false);
    }
    return driveSync;
  }

  /** The device that syncfs covers, as stat reports it. Null: `disk` notes every change instead. */
  get device(): bigint | null {
    return this.reach.device;
  }

  /**
   * Makes the next sync cover a key's folder and its xl.meta, wherever they are, and even if an earlier process has
   * changed them. `directory` is the absolute path of the folder, which need not exist.
   */
  async includeKey(directory: string): Promise<void> {
    if (this.reach.device !== null) {
      const device = await this.deviceOf(directory);
      if (device === this.reach.device || device === "refused") return;
    }
    this.note(`${directory}/${META_FILE}`, true);
  }

  /** Like `includeKey`, for a folder that a rename from the system folder has reached. */
  includeRenameInto(directory: string): void {
    if (this.reach.device === null) this.note(`${directory}/${META_FILE}`, false);
  }

  /**
   * Makes all changes so far durable. Returns the errno, or 0.
   *
   * Linux reports a failed writeback once to each descriptor that was open at the time. A new descriptor therefore
   * misses an error that another program's syncfs has already received. To learn of every error, pass as `held` a
   * descriptor that was opened before the writes.
   */
  async run(held?: number): Promise<number> {
    const { disk, root } = this.options;
    using _ = this.lock.take("") ?? (await this.lock.acquire(""));

    if (this.reach.device === null || this.noted.size > 0) {
      const errno = await this.syncNoted();
      if (errno !== 0) return errno;
    }

    const synced = await this.waitWithProbe(disk.run([step.syncfs(root, held)]), Number.POSITIVE_INFINITY);
    return synced?.error ?? 0;
  }

  /**
   * On FUSE, syncs the disks below it, and waits a few seconds at most. Call this after a bucket's folder was created
   * or emptied, because it may be on another disk of a pool than the barrier.
   */
  async syncBelowFuse(): Promise<void> {
    if (this.reach.isFuse) await this.syncMachine(REQUEST_MACHINE_SYNC_MS);
  }

  private async syncNoted(): Promise<number> {
    // SQLite writes the key index without a Disk. This also includes the root and the system folder in every sync.
    this.note(`${indexPath(this.options.root)}-wal`, true);
    const paths = [...this.noted];
    this.noted = new Map();

    // A key's folder on another file system can be on any kind of it.
    const mayHaveFuse = this.reach.isFuse || this.reach.device !== null;
    if (mayHaveFuse) await this.syncMachine(MACHINE_SYNC_MS);

    const errnos = await mapLimit(paths, FSYNCS_AT_ONCE, ([path, isFile]) => this.fsync(path, isFile));
    const errno = errnos.find((one) => one !== 0) ?? 0;

    // A drive that was missing for a moment is synced again, and the keys are not written again before that.
    if (errno !== 0) for (const [path, isFile] of paths) this.note(path, isFile);
    return errno;
  }

  private async syncMachine(limitMs: number): Promise<void> {
    // One call at a time, because each call that hangs keeps a thread.
    const syncing = this.machineSync.then(() => this.options.disk.run([step.syncMachine()]));
    this.machineSync = syncing;
    await this.waitWithProbe(syncing, limitMs);
  }

  private async fsync(path: string, isFile: boolean): Promise<number> {
    const { disk, root } = this.options;
    // The stat tells a removed path from a missing drive.
    const { error, failedStep } = await disk.run([step.stat(root), step.openRead(path), step.fsync()]);

    // A folder without permission belongs to another program, and only lies on the way to a key.
    const isUnchanged = REMOVED.includes(error) || (error === Errno.EACCES && !isFile);
    if (failedStep === 1 && isUnchanged) return 0;

    // Some file systems have no fsync for directories.
    return failedStep === 2 && error === Errno.EINVAL ? 0 : error;
  }

  /** Waits for a sync. Returns null if it has not ended after `limitMs`. */
  private async waitWithProbe(syncing: Promise<DiskResult>, limitMs: number): Promise<DiskResult | null> {
    const { disk, clock, probe = `${this.system}/sherd/probe` } = this.options;

    for (let waitedMs = 0; waitedMs < limitMs; waitedMs += PROBE_MS) {
      const synced = await withTimeout(clock, PROBE_MS, syncing);
      if (synced !== null) return synced;

      // Startup and shutdown give up on a drive that completes no task. A disk that is only busy completes this write.
      await disk.run([step.writeFile(probe, new Uint8Array(1), { sync: true }), step.unlink(probe, Ignore.any)]);
    }
    return null;
  }

  /**
   * Returns the device of a folder, or of the nearest folder above it that exists. "refused": the path cannot be used,
   * so nothing was written there.
   */
  private async deviceOf(directory: string): Promise<bigint | "refused" | "unknown"> {
    const { disk, root } = this.options;
    for (const folder of directoriesUpTo(directory, root)) {
      const { error, device } = await stat(disk, folder);
      if (error === 0) return device;
      if (REFUSED.includes(error)) return "refused";
      if (!REMOVED.includes(error)) break;
    }
    return "unknown";
  }

  // ---- noting changes

  private notingDisk(): Disk {
    const { disk } = this.options;
    const run = async (steps: readonly Step[], light?: boolean): Promise<DiskResult> => {
      const result = await disk.run(steps, light);
      const completed = result.error === 0 ? steps : steps.slice(0, result.failedStep);

      for (const [at, one] of completed.entries()) {
        // What is already gone may have been removed by a process that was killed before its sync.
        const errno = -(result.results[at] ?? 0);
        if (CHANGING.has(one.op) && (errno <= 0 || errno === Errno.ENOENT)) this.noteStep(one);
      }
      return result;
    };

    return {
      ...(disk.keptFiles === undefined ? {} : { keptFiles: disk.keptFiles }),
      ...(disk.readCached === undefined ? {} : { readCached: disk.readCached.bind(disk) }),
      ...(disk.preadCached === undefined ? {} : { preadCached: disk.preadCached.bind(disk) }),
      run,
    };
  }

  private noteStep({ op, a }: Step): void {
    const isSynced = op === Op.writeFile && ((a[3] as number) & 2) !== 0;
    const isWritten = op === Op.place || (op === Op.writeFile && !isSynced);
    this.note(a[0] as string, isWritten);

    // The source of a rename may be a file in tmp that nobody has synced.
    if (op === Op.rename || op === Op.link) this.note(a[1] as string, op === Op.rename);
  }

  /** Notes the directories that lead to a path, and with `isFile` the path itself. */
  private note(path: string, isFile: boolean): void {
    const isOfUpload = path.startsWith(`${this.system}/multipart/`) && path.endsWith(`/${META_FILE}`);
    const staging = isOfUpload ? undefined : this.stagingFolders.find((folder) => path.startsWith(`${folder}/`));
    if (isFile && staging === undefined) this.noted.set(path, true);

    for (const directory of directoriesUpTo(staging ?? parentOf(path), this.options.root)) {
      this.noted.set(directory, false);
    }
  }
}

/** Lists the folders above the drive's root that are on the same file system. */
async function foldersAbove({ disk, root }: DriveSyncOptions): Promise<string[]> {
  const own = await stat(disk, root);
  const folders: string[] = [];

  for (const folder of directoriesUpTo(parentOf(root), "/")) {
    const { error, device } = await stat(disk, folder);
    if (error !== 0 || device !== own.device) break;
    folders.push(folder);
  }
  return folders;
}

/** Compares the file systems of the drive's root and of the folders that hold the commit log and the key index. */
async function reachOf({ disk, root }: DriveSyncOptions): Promise<Reach> {
  const system = `${root}/${SYSTEM_BUCKET}`;
  const devices = new Set<bigint>();
  const types: number[] = [];
  let isKnown = true;

  for (const path of [root, system, `${system}/sherd`, `${system}/sherd/log`]) {
    const facts = new Uint8Array(new ArrayBuffer(STAT_BYTES));
    const space = new Uint8Array(new ArrayBuffer(STATVFS_BYTES));
    const { error, results } = await disk.run([step.stat(path, facts), step.statvfs(path, space)]);

    // What is missing will be created on the file system of its parent.
    if (error === Errno.ENOENT && path !== root) break;
    if (error !== 0) {
      isKnown = false;
      break;
    }

    devices.add(parseStat(facts).device);
    types.push(results[1] as number);
  }

  const [device = null] = devices;
  const isCovered = isKnown && devices.size === 1 && types.every((type) => LOCAL_TYPES.has(type));
  return { device: isCovered ? device : null, isFuse: !isKnown || types.includes(FUSE_TYPE) };
}
