/**
 * DriveUploads: the multipart uploads on one drive (docs/internals/format.md §6). Two attempts to upload the same part
 * are serialized; otherwise a slow drive that gets both at once could keep the data of one and the record of the other.
 * An upload is removed only when no operation on it is in flight.
 */

import { bad } from "#base/core/fan-out.ts";
import type { Pace } from "#base/core/pace.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import type { DriveLog } from "../commit/drive-log.ts";
import type { Drive, DriveOutcome, PartAttempts, PartNumbers } from "../drive/drive.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import { directoriesUpTo, parentOf } from "../files/group-sync.ts";
import { asideName, keepAside, placeAttempts, readParts, sentNs } from "./upload-parts.ts";

/** A commit that takes the data directory of an upload. */
interface Taking<T> {
  readonly dataDir: string;
  /** Part number -> upload time of the required attempt, in ns since 1970. Null: use the current attempts. */
  readonly attempts: ReadonlyMap<number, bigint> | null;
  readonly commit: () => Promise<DriveOutcome<T>>;
  /** Whether the drive has already accepted this commit. */
  readonly isDone: () => Promise<boolean>;
}

interface DriveUploadsParts {
  readonly files: DriveFiles;
  readonly log: DriveLog;
  readonly disk: Disk;
  /** All reads of part records on the drive take turns. */
  readonly pace: Pace;
}

export class DriveUploads {
  private readonly partLocks = processLocks();
  /** Operations in flight, by upload path. */
  private readonly inFlight = new Map<string, Set<Promise<unknown>>>();
  /** In-flight commits that take the data of an upload, by upload path. */
  private readonly taking = new Map<string, Promise<unknown>>();

  constructor(private readonly parts: DriveUploadsParts) {}

  readParts(
    uploadPath: string,
    dataDir: string,
    only?: PartNumbers,
  ): Promise<DriveOutcome<ReadonlyMap<number, PartAttempts>>> {
    return readParts(this.parts, `${this.directory(uploadPath)}/${dataDir}`, only);
  }

  putPart(request: Parameters<Drive["putPart"]>[0]): Promise<DriveOutcome<void>> {
    // Parts that arrived before a Complete do not wait for it; it waits for them.
    const taken = this.taking.get(request.uploadPath) ?? null;
    return this.within(request.uploadPath, this.putSerialized(request, taken));
  }

  /** Runs work that needs the upload, so that it is not removed before the work ends. */
  async within<T>(uploadPath: string, work: Promise<T>): Promise<T> {
    const all = this.inFlight.get(uploadPath) ?? new Set();
    this.inFlight.set(uploadPath, all.add(work));
    try {
      return await work;
    } finally {
      all.delete(work);
      if (all.size === 0 && this.inFlight.get(uploadPath) === all) this.inFlight.delete(uploadPath);
    }
  }

  /** Runs a commit that takes the data of an upload: after the parts in flight, and before later ones. */
  take<T>(path: string, taking: Taking<T>): Promise<DriveOutcome<T>> {
    const before = [...(this.inFlight.get(path) ?? [])];
    const response = this.takeAfter(before, path, taking);
    this.taking.set(path, response);
    return this.within(path, response).finally(() => {
      if (this.taking.get(path) === response) this.taking.delete(path);
    });
  }

  private async takeAfter<T>(
    before: readonly Promise<unknown>[],
    path: string,
    { dataDir, attempts, commit, isDone }: Taking<T>,
  ): Promise<DriveOutcome<T>> {
    if (before.length > 0) await Promise.all(before);
    if (attempts !== null && !(await isDone())) {
      const error = await placeAttempts(this.parts, `${this.directory(path)}/${dataDir}`, attempts);
      if (error !== 0) return bad(this.parts.files.error(`find the parts of ${path}`, error));
    }
    return await commit();
  }

  private async putSerialized(
    request: Parameters<Drive["putPart"]>[0],
    taken: Promise<unknown> | null,
  ): Promise<DriveOutcome<void>> {
    const { files, log, disk } = this.parts;
    if (taken !== null) await taken;
    using _ = await this.partLocks.acquire(`${request.uploadPath}/${request.part}`);

    const refusal = await log.health.refusal();
    if (refusal !== null) return bad(refusal);

    const known = await log.commits.read({ bucket: SYSTEM_BUCKET, path: request.uploadPath });
    if (!known.ok) return known;
    if (known.value.meta === null) return files.outcome(`put part into ${request.uploadPath}`, Errno.ENOENT);
    // A Complete in doubt has taken the data directory. If it is rolled back and finds a new directory in that place,
    // all parts of the upload on this drive go to the trash.
    if (log.needsStagedData(request.uploadPath))
      return files.outcome(`put part into ${request.uploadPath}`, Errno.ENOENT);

    const directory = `${this.directory(request.uploadPath)}/${request.dataDir}`;
    const target = `${directory}/part.${request.part}`;
    const before = await files.readSmall(`${target}.meta`);
    if (!before.ok) return before;

    // The newest attempt gets the part's name, and the other one is kept aside.
    const beforeNs = before.value === null ? null : sentNs(before.value);
    const isLate = beforeNs !== null && sentNs(request.meta) < beforeNs;
    const isNext = beforeNs !== null && sentNs(request.meta) > beforeNs;
    const place = isLate ? `${directory}/${asideName(request.part, sentNs(request.meta))}` : target;

    const tmp = files.newTmpPath();
    const kept = isNext ? keepAside(directory, request.part, beforeNs) : [];
    const staged = files.stageDirectory(request.op, request.dataDir);
    const [first, ofShard] = await Promise.all([
      disk.run([step.writeFile(tmp, request.meta, { exclusive: true, sync: true }), ...kept]),
      files.syncStagedFiles(staged, ["part.1"]),
    ]);
    if (first.error !== 0) return files.outcome("write part record", first.error);
    if (ofShard !== 0) return files.outcome(`sync part ${request.part}`, ofShard);

    // The earlier attempt may have been acknowledged, so its second name must be durable before it loses the first.
    const synced = isNext ? await files.syncDirectories([directory]) : 0;
    if (synced !== 0) return files.outcome("sync", synced);

    // The old record is removed first and the new one comes last: a part without its record does not exist
    // (docs/internals/format.md §6.3). A late call whose shard is unstaged already must not remove it.
    const shard = `${staged}/part.1`;
    const steps = [
      step.stat(shard),
      step.mkdirPath(directory, files.bucketDirectory(SYSTEM_BUCKET)),
      step.unlink(`${place}.meta`, Ignore.enoent),
      step.rename(shard, place),
      step.rename(tmp, `${place}.meta`),
    ];
    const { error } = await disk.run(steps, true);
    if (error !== 0) return files.outcome(`put part ${request.part}`, error);
    return files.outcome("sync", await files.syncDirectories(this.foldersUpFrom(directory)));
  }

  /**
   * Removes an upload, after its calls in flight have ended. A later Complete waits for the removal. Otherwise it finds
   * its parts and is recorded, they are removed, and the node dies. The replay takes them for moved, so a version
   * without data replaces an acknowledged one.
   */
  remove(uploadPath: string): Promise<DriveOutcome<void>> {
    const before = [...(this.inFlight.get(uploadPath) ?? [])];
    return this.within(uploadPath, this.removeAfter(before, uploadPath));
  }

  private async removeAfter(before: readonly Promise<unknown>[], uploadPath: string): Promise<DriveOutcome<void>> {
    const { files, log, disk } = this.parts;
    await Promise.all(before);

    const refusal = await log.health.refusal();
    if (refusal !== null) return bad(refusal);
    const failed = await log.commits.remove({ bucket: SYSTEM_BUCKET, path: uploadPath });
    if (failed !== null) return bad(failed);

    // Without this sync, a power loss could undo a commit's rename out of the upload, and the data would be removed
    // with the upload.
    const synced = await files.syncRemaining([this.directory(uploadPath)]);
    if (synced !== 0) return files.outcome("sync", synced);

    const system = files.bucketDirectory(SYSTEM_BUCKET);
    const trash = files.trash();
    const parent = parentOf(uploadPath);

    const { error } = await disk.run([
      step.rename(`${system}/${uploadPath}`, trash, Ignore.enoent),
      step.rmdir(`${system}/${parent}`, Ignore.any),
      step.removeTree(trash, Ignore.any),
    ]);
    if (error !== 0) return files.outcome(`remove upload ${uploadPath}`, error);
    return files.outcome("sync", await files.syncRemaining(this.foldersUpFrom(`${system}/${parent}`)));
  }

  private foldersUpFrom(directory: string): string[] {
    return directoriesUpTo(directory, `${this.parts.files.system}/multipart`);
  }

  private directory(uploadPath: string): string {
    return `${this.parts.files.bucketDirectory(SYSTEM_BUCKET)}/${uploadPath}`;
  }
}
