/**
 * TreeWrites: writes entries of the overlay to the directory tree, many keys in one native task and without an fsync.
 * It also tests whether an error is due to one path or to the whole drive. ApplyLog decides what follows from that.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Errno, Ignore, Op, type Step, step } from "#base/sys/disk.ts";
import { parseStat, STAT_BYTES } from "#base/sys/disk-queries.ts";
import type { DriveError, DriveOutcome } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { DriveSync } from "../files/drive-sync.ts";
import type { BucketGate } from "../log/bucket-gate.ts";
import type { LogImages } from "../log/log-images.ts";
import type { OverlayEntry } from "../log/overlay.ts";

/** Errors of unlink which prove that there is no such file. */
const NO_FILE: readonly number[] = [Errno.ENOENT, Errno.ENOTDIR, Errno.EISDIR, Errno.ENAMETOOLONG];
/** With less free space or fewer free inodes, a lack of space counts as the whole drive's. */
const ROOMY_BYTES = 1024 * 1024 * 1024;
const ROOMY_INODES = 10_000;

/** The errno of each entry that is not in the directory tree. */
export type Unwritten = ReadonlyMap<OverlayEntry, number>;

export class TreeWrites {
  constructor(
    private readonly parts: {
      readonly files: DriveFiles;
      readonly driveSync: DriveSync;
      readonly images: LogImages;
      readonly gate: BucketGate;
      /** Steps that fail with ESTALE if another process owns the drive. */
      readonly guard: readonly Step[];
    },
  ) {}

  /**
   * Writes the entries to the directory tree, and returns the errno of each entry that failed. The call itself fails
   * only if an error concerns the whole drive. Any of the entries may have been written in that case.
   */
  async write(entries: readonly OverlayEntry[]): Promise<DriveOutcome<Unwritten>> {
    const unwritten = new Map<OverlayEntry, number>();
    const failed = await this.writeTogether(entries, unwritten);
    if (failed !== null) return bad(failed);

    for (const entry of entries) {
      if (entry.image?.kind !== "file") continue;
      const written = await this.writeAlone(entry);
      if (!written.ok) return written;
      if (written.value !== 0) unwritten.set(entry, written.value);
    }

    // The bucket's folder may be missing. The next commit looks for it, so that no more keys get stuck.
    for (const { key } of unwritten.keys()) this.parts.gate.forget(key.bucket);
    return good(unwritten);
  }

  /** True if `errno` is specific to one path. Tests whether the drive can create a folder and a file elsewhere. */
  async isPathError(errno: number): Promise<boolean> {
    const { files, guard } = this.parts;
    if ((errno === Errno.ENOSPC || errno === Errno.EDQUOT) && !(await this.isRoomy())) return false;

    const folder = files.newTmpPath();
    const { error } = await files.disk.run([
      ...guard,
      step.mkdirPath(folder, files.system),
      step.writeFile(`${folder}/probe`, new Uint8Array(1)),
    ]);
    await files.disk.run([step.removeTree(folder, Ignore.any)]);
    return error === 0;
  }

  private async isRoomy(): Promise<boolean> {
    const space = await this.parts.files.space();
    if (!space.ok) return false;

    const { freeBytes, freeInodes, totalInodes } = space.value;
    return freeBytes >= ROOMY_BYTES && (totalInodes === 0 || freeInodes >= ROOMY_INODES);
  }

  /** Handles the removals, and the images that are inside segments. */
  private async writeTogether(
    entries: readonly OverlayEntry[],
    unwritten: Map<OverlayEntry, number>,
  ): Promise<DriveError | null> {
    const { files, guard } = this.parts;

    // Check that the drive is present before and after the task. Race: (1) the drive is unmounted; (2) the unlink of an
    // xl.meta returns ENOENT, which counts as success; (3) the drive returns. Without the checks, the removal would be
    // dropped from the overlay, and the deleted key would reappear.
    const steps: Step[] = [step.stat(files.system), ...guard];
    const entryAt = new Map<number, OverlayEntry>();
    const folders = new KeyFolders(this.parts.driveSync, entries.length);
    let source = -1;

    for (const entry of entries) {
      const { image, key, isNew } = entry;
      const directory = files.objectDirectory(key);
      const base = files.baseDirectory(key);

      if (image === null && !isNew) {
        folders.addStat(steps, directory);
        entryAt.set(steps.length, entry);
        steps.push(step.unlink(`${directory}/xl.meta`, Ignore.any), step.rmdirUp(directory, base, Ignore.any));
      }
      if (image?.kind !== "segment") continue;

      if (image.segment.descriptor !== source) steps.push(step.use(image.segment.descriptor));
      source = image.segment.descriptor;

      // Verify the record first, so that a damaged image never replaces a good xl.meta with all the key's versions. A
      // mismatch fails the whole task, and stops the log.
      steps.push(step.verifyRecord(image.recordOffset, image.sequence));

      const from = { offset: image.offset, bytes: image.sizeBytes };
      entryAt.set(steps.length, entry);
      steps.push(step.place(`${directory}/xl.meta`, from, { base, tmp: isNew ? null : files.newTmpPath() }));
      if (isNew) folders.addStat(steps, directory); // a rename from tmp cannot leave the file system
    }

    steps.push(step.stat(files.system));
    const { error, results } = await files.disk.run(steps);
    if (error !== 0) return files.error("apply the commit log", error);

    for (const [at, entry] of entryAt) {
      const errno = -(results[at] ?? 0);
      const isRemoved = steps[at]?.op === Op.unlink && NO_FILE.includes(errno);
      if (errno > 0 && !isRemoved) unwritten.set(entry, errno);
    }

    await folders.includeForeign(results);
    return null;
  }

  /** Writes an image that is in a file of its own. Returns the key's errno, or 0. */
  private async writeAlone(entry: OverlayEntry): Promise<DriveOutcome<number>> {
    const { files, images, guard } = this.parts;
    const meta = await images.read(entry.image);
    if (!meta.ok) return bad(applyError(files, entry, Errno.EIO));

    const directory = files.objectDirectory(entry.key);
    const tmp = files.newTmpPath();
    const steps = [
      ...guard,
      step.stat(files.system),
      step.mkdirPath(directory, files.baseDirectory(entry.key)),
      step.writeFile(tmp, meta.value as Uint8Array, { exclusive: true }),
      step.rename(tmp, `${directory}/xl.meta`),
      step.stat(files.system),
    ];

    const { error, failedStep } = await files.disk.run(steps);
    if (error === 0) return good(0);

    await files.disk.run([step.unlink(tmp, Ignore.any)]);
    const isOfDrive = failedStep <= guard.length || failedStep === steps.length - 1;
    return isOfDrive ? bad(applyError(files, entry, error)) : good(error);
  }
}

/** Finds the key folders of one task that a link or a mount point has led to another file system. */
class KeyFolders {
  private readonly facts: ArrayBuffer;
  private readonly stats: { readonly at: number; readonly directory: string; readonly into: Uint8Array }[] = [];

  constructor(
    private readonly driveSync: DriveSync,
    foldersMax: number,
  ) {
    this.facts = new ArrayBuffer(foldersMax * STAT_BYTES);
  }

  /** Appends the stat of a folder to the task, unless the sync covers every folder anyway. */
  addStat(steps: Step[], directory: string): void {
    if (this.driveSync.device === null) return;

    const into = new Uint8Array(this.facts, this.stats.length * STAT_BYTES, STAT_BYTES);
    this.stats.push({ at: steps.length, directory, into });
    steps.push(step.stat(directory, into, Ignore.any));
  }

  /** Includes in the next sync each folder that is not known to be on the drive's file system. */
  async includeForeign(results: readonly number[]): Promise<void> {
    for (const { at, directory, into } of this.stats) {
      const isAtHome = (results[at] ?? -1) >= 0 && parseStat(into).device === this.driveSync.device;
      if (!isAtHome) await this.driveSync.includeKey(directory);
    }
  }
}

/** Returns the error for an entry that could not be written to the directory tree. */
export function applyError(files: DriveFiles, { key }: OverlayEntry, errno: number): DriveError {
  return files.error(`apply ${key.bucket}/${key.path} from the commit log`, errno);
}
