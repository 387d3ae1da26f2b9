/**
 * The last renames of a resize, which make a drive plain again (ADR 0145). A crash may interrupt them anywhere: each
 * step can be repeated, and the names of the folders record how far they have come.
 *
 * 1. The entries of the drained pool move from the root to `.sherd-resize/old-<uuid>`, its system folder last.
 * 2. `.sherd-resize/new` becomes `.sherd-resize/rising`. From here on the root belongs to the new pool.
 * 3. Its entries move to the root, the system folder last, so that the drive has a format only when it is whole.
 *
 * After a resize that was turned back, `new` itself is drained and becomes `old-<uuid>`.
 */
import type { Clock } from "#base/sys/clock.ts";
import { type DriveDisk, Errno, Ignore, type Step, step } from "#base/sys/disk.ts";
import type { DirectoryEntry } from "#base/sys/disk-queries.ts";
import type { Rng } from "#base/sys/rng.ts";
import { DriveError } from "../drive/drive.ts";
import {
  freedFlagOf,
  innerSlotOf,
  isBucketDirectory,
  RESIZE_FOLDER,
  risingSlotOf,
  SYSTEM_BUCKET,
} from "../drive/paths.ts";
import { DriveFiles, OBJECT_ENTRIES_BYTES } from "../files/drive-files.ts";
import { DriveSync } from "../files/drive-sync.ts";
import { releaseStartSpace } from "../space/ballast.ts";
import { inspectRoot, isTopOfMount } from "./drive-root.ts";
import { poolIdOf } from "./format.ts";
import type { ResizeNote } from "./resize-note.ts";

const OLD_PREFIX = "old-";
/** The files that sherd and MinIO keep in buckets. */
const OF_OBJECTS = /^(?:xl\.meta(?:\.bkp)?|xl\.json|(?:part|sent)\.\d.*)$/;
const UNLINKS_AT_ONCE = 64;

/** What a folder holds: the id of a pool, or one of these. */
const NO_POOL = "no pool";
const UNREADABLE = "unreadable";

export class PlainDrive {
  private readonly files: DriveFiles;
  private readonly folder: string;
  /** The file that is written during a slow sync. It cannot be in the system folder, which moves. */
  private readonly probe: string;
  private driveSync: DriveSync | null = null;

  /**
   * Prepares to end a resize on one drive. `root`: the absolute path of a drive that this process has locked. No slot
   * that will move may be open.
   */
  constructor(
    private readonly disk: DriveDisk,
    private readonly root: string,
    private readonly rng: Rng,
    private readonly clock: Clock,
  ) {
    this.files = new DriveFiles(disk, root, root, rng);
    this.folder = `${root}/${RESIZE_FOLDER}`;
    this.probe = `${this.folder}/probe`;
  }

  /**
   * Turns the drive back into a plain drive after a resize. Touches only slots whose formats are those of these pools.
   * Returns why it has failed, or null.
   */
  async restore(pools: Pick<ResizeNote, "drained" | "filled">): Promise<string | null> {
    try {
      await this.resumeRising();
      await this.rename(pools);
      return null;
    } catch (error) {
      if (error instanceof DriveError) return error.message;
      throw error;
    }
  }

  private async resumeRising(): Promise<void> {
    const rising = risingSlotOf(this.root);
    const { error } = await this.disk.run([step.stat(rising)]);
    if (error === Errno.ENOENT || error === Errno.ENOTDIR) return;
    if (error !== 0) throw this.files.error(rising, error);

    // Either only the empty folder is left, or the root was taken for a replaced drive and is being rebuilt.
    const outer = await this.poolAt(this.root);
    if (outer === NO_POOL) await this.rise();
    else if (outer !== UNREADABLE) await this.discard(rising);
  }

  private async rename({ drained, filled }: Pick<ResizeNote, "drained" | "filled">): Promise<void> {
    const outer = await this.poolAt(this.root);
    const inner = await this.poolAt(innerSlotOf(this.root));
    if (outer === UNREADABLE || inner === UNREADABLE) return;

    const isInnerDrained = drained.includes(inner);
    if (isInnerDrained) await this.discard(innerSlotOf(this.root));

    const isOuterDrained = drained.includes(outer);
    const rises = filled.includes(inner) && !isInnerDrained && (isOuterDrained || outer === NO_POOL);
    if (isOuterDrained && !rises) await this.markFreed();
    if (isOuterDrained || rises) await this.clearRoot();
    if (!rises) return;

    await this.durably([step.rename(innerSlotOf(this.root), risingSlotOf(this.root))]);
    await this.rise();
  }

  private async poolAt(path: string): Promise<string> {
    const { reading } = await inspectRoot({ endpoint: path, path, disk: this.disk });
    if (reading.kind === "format") return poolIdOf(reading.format);
    return reading.kind === "unformatted" ? NO_POOL : UNREADABLE;
  }

  /**
   * Flags the drive as freed by a resize. Without the flag, a start with the old arguments would find empty drives, and
   * serve a second, empty store.
   */
  private async markFreed(): Promise<void> {
    await releaseStartSpace(this.disk, this.root);
    await this.durably([step.mkdirPath(freedFlagOf(this.root), this.root)]);
  }

  private async clearRoot(): Promise<void> {
    const { root } = this;
    const old = this.newOldFolder();
    await releaseStartSpace(this.disk, root);
    await this.durably([step.mkdirPath(old, root)]);

    for (const entry of await this.list(root)) {
      if (await this.mustLeave(entry)) await this.run([step.rename(`${root}/${entry.name}`, `${old}/${entry.name}`)]);
    }

    const system = step.rename(`${root}/${SYSTEM_BUCKET}`, `${old}/${SYSTEM_BUCKET}`, Ignore.enoent);
    await this.sync();
    await this.durably([system]);
  }

  /**
   * Whether an entry in the drive's root must make way for the new pool. What the operator keeps in the root stays
   * there, unless the new pool has objects under the same name.
   */
  private async mustLeave({ name, isDirectory }: DirectoryEntry): Promise<boolean> {
    if (!isBucketDirectory(name)) return false;

    const path = `${this.root}/${name}`;
    const mayBeBucket = isDirectory && !(await isTopOfMount(this.disk, path));
    if (mayBeBucket && OF_OBJECTS.test((await this.firstFileBelow(path)) ?? "xl.meta")) return true;

    const { error } = await this.disk.run([step.rmdir(`${innerSlotOf(this.root)}/${name}`, Ignore.enoent)]);
    return error !== 0;
  }

  private async firstFileBelow(path: string): Promise<string | null> {
    const some = await this.files.readSome(path);
    if (!some.ok) return ""; // sherd can read all that is its own

    const file = some.value.entries.find(({ isDirectory }) => !isDirectory);
    if (file !== undefined) return file.name;

    for (const { name } of some.value.entries) {
      const below = await this.firstFileBelow(`${path}/${name}`);
      if (below !== null) return below;
    }
    return null;
  }

  private async rise(): Promise<void> {
    const { root } = this;
    const rising = risingSlotOf(root);
    const up = (name: string): Step => step.rename(`${rising}/${name}`, `${root}/${name}`);

    for (const { name } of await this.list(rising)) if (name !== SYSTEM_BUCKET) await this.run([up(name)]);
    await this.sync();
    await this.durably([up(SYSTEM_BUCKET)]);
    await this.durably([step.rmdir(rising)]);
  }

  private discard(slot: string): Promise<void> {
    return this.durably([step.rename(slot, this.newOldFolder())]);
  }

  private newOldFolder(): string {
    return `${this.folder}/${OLD_PREFIX}${this.rng.uuid()}`;
  }

  private async durably(steps: readonly Step[]): Promise<void> {
    await this.run(steps);
    await this.sync();
  }

  private async run(steps: readonly Step[]): Promise<void> {
    const { disk } = await this.openSync();
    const { error, failedStep } = await disk.run(steps);
    if (error !== 0) throw this.files.error(String(steps[failedStep]?.a[0]), error);
  }

  /** Always covers the entries of the root, so also those that a killed process has moved. */
  private async sync(): Promise<void> {
    const driveSync = await this.openSync();
    const error = await driveSync.run();
    if (error !== 0) throw this.files.error(this.root, error);
  }

  private async openSync(): Promise<DriveSync> {
    const { disk, clock, root, probe } = this;
    this.driveSync ??= await DriveSync.open({ disk, clock, root, probe });
    return this.driveSync;
  }

  private async list(path: string): Promise<readonly DirectoryEntry[]> {
    const entries = await this.files.readDirectory(path);
    if (!entries.ok) throw entries.error;
    return entries.value;
  }

  // ---- what the drained pools have left

  /**
   * Deletes what `restore` has moved away, until `stop` aborts. Versions in quarantine stay, and so do files that are
   * no parts of objects. Returns the folders that are left for this reason.
   */
  async deleteOld(stop: AbortSignal): Promise<readonly string[]> {
    const names = (await this.listIfPossible(this.folder)).map(({ name }) => name);
    const folders = names.filter((name) => name.startsWith(OLD_PREFIX)).map((name) => `${this.folder}/${name}`);

    const kept: string[] = [];
    for (const old of folders) {
      await this.deleteAllBut(`${old}/${SYSTEM_BUCKET}`, ["sherd", "quarantine"]);
      for (const { name } of await this.listIfPossible(old)) {
        if (name !== SYSTEM_BUCKET) await this.deleteObjects(`${old}/${name}`, stop);
      }

      const { error } = await this.disk.run([step.rmdir(old)]);
      if (error === Errno.ENOTEMPTY && !stop.aborted) kept.push(old);
    }

    const pool = await this.poolAt(this.root);
    if (pool !== NO_POOL && pool !== UNREADABLE) await this.disk.run([step.rmdir(freedFlagOf(this.root), Ignore.any)]);
    await this.disk.run([step.unlink(this.probe, Ignore.any), step.rmdir(this.folder, Ignore.any)]);
    return kept;
  }

  /**
   * Deletes a folder's contents, except for one folder. `spared`: the names that lead to a folder below `path`, which
   * stays unless it is empty.
   */
  private async deleteAllBut(path: string, spared: readonly string[]): Promise<void> {
    const [next, ...below] = spared;
    for (const { name, isDirectory } of next === undefined ? [] : await this.listIfPossible(path)) {
      const entry = `${path}/${name}`;
      if (name === next) await this.deleteAllBut(entry, below);
      else await this.disk.run([isDirectory ? step.removeTree(entry) : step.unlink(entry)]);
    }
    await this.disk.run([step.rmdir(path, Ignore.any)]);
  }

  private async deleteObjects(path: string, stop: AbortSignal): Promise<void> {
    const entries = await this.deleteBelow(path, stop);
    if (entries === null) return;

    // No listing shows an object of the form of 2020, so no drain has moved it.
    if (entries.some(({ name }) => name === "xl.json")) return;

    const files = entries.filter(({ name, isDirectory }) => !isDirectory && OF_OBJECTS.test(name));
    const steps = [...files.map(({ name }) => step.unlink(`${path}/${name}`)), step.rmdir(path, Ignore.any)];
    for (let at = 0; at < steps.length; at += UNLINKS_AT_ONCE) {
      await this.disk.run(steps.slice(at, at + UNLINKS_AT_ONCE));
    }
  }

  /** Deletes the objects in the subfolders. Returns the last listing; null = it has stopped, or too much must stay. */
  private async deleteBelow(path: string, stop: AbortSignal): Promise<readonly DirectoryEntry[] | null> {
    for (let before = new Set<string>(); ; ) {
      const some = await this.files.readSome(path, OBJECT_ENTRIES_BYTES);
      if (!some.ok) return [];

      const { entries, hasMore } = some.value;
      const fresh = entries.filter(({ name }) => !before.has(name));
      for (const { name, isDirectory } of fresh) {
        if (stop.aborted) return null;
        if (isDirectory) await this.deleteObjects(`${path}/${name}`, stop);
      }

      if (!hasMore) return entries;
      if (fresh.length === 0) return null;
      before = new Set(entries.map(({ name }) => name));
    }
  }

  private async listIfPossible(path: string): Promise<readonly DirectoryEntry[]> {
    const entries = await this.files.readDirectory(path);
    return entries.ok ? entries.value : [];
  }
}
