/** DriveStaging: the shard files of writes that are not committed yet, in `.minio.sys/tmp` of one drive. */
import { bad, good } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Errno, Ignore, type Step, step } from "#base/sys/disk.ts";
import type { DriveOutcome, ShardWriter } from "../drive/drive.ts";
import { WAIT_MS } from "../drive/wait-limits.ts";
import { DirectWriter } from "../files/direct-writer.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { SpaceReserve } from "../space/space-reserve.ts";
import { BLOCK_BYTES } from "../space/space-rule.ts";

/** Smaller files are written through the page cache, which is cheaper for them. */
const DIRECT_BYTES_MIN = 64 * 1024;
/** No write takes this long. A node that dies between staging and commit never removes what it staged here. */
const ABANDONED_MS = 7 * 86_400_000;
/** What a file takes beside its content: its directory, the rest of its last block, and the record of a part. */
const FILE_OVERHEAD_BYTES = 3 * BLOCK_BYTES;

interface Staging {
  readonly dataDirs: Set<string>;
  /** Monotonic time of the first file. */
  readonly sinceMs: number;
}

export class DriveStaging {
  /** Operation -> its staged data directories. What a crash left is removed at the next start. */
  private readonly staged = new Map<string, Staging>();
  /** Operations whose commit is in flight. Their staged data must stay. */
  private readonly committing = new Set<string>();
  /** Operations in `committing` that were unstaged since. Their data are removed when the commit ends. */
  private readonly abandoned = new Set<string>();
  /** Operation -> the function that ends its lease of space. */
  private readonly leases = new Map<string, () => void>();

  constructor(
    private readonly files: DriveFiles,
    private readonly clock: Clock,
    private readonly reserve: SpaceReserve | null,
  ) {}

  /** Implements Drive.stage. */
  stage(op: string, dataDir: string, part: number): Promise<DriveOutcome<ShardWriter>> {
    const { files } = this;
    return this.claiming(FILE_OVERHEAD_BYTES, async () => {
      const directory = this.directoryFor(op, dataDir);
      const file = { before: step.mkdir(directory, Ignore.eexist), path: `${directory}/part.${part}` };
      const made = await DirectWriter.create(files.disk, file, {
        outcome: (error) => files.outcome(`write ${op}`, error),
        claiming: (bytes, write) => this.claiming(bytes, write),
      });
      return typeof made === "number" ? bad(files.error(`stage ${op}`, made)) : good(made);
    });
  }

  /** Implements Drive.stageWhole. */
  stageWhole(op: string, dataDir: string, part: number, bytes: Uint8Array): Promise<DriveOutcome<void>> {
    return this.claiming(FILE_OVERHEAD_BYTES + bytes.length, async () => {
      const directory = this.directoryFor(op, dataDir);
      const steps = [step.mkdir(directory, Ignore.eexist), ...wholeFile(`${directory}/part.${part}`, bytes)];
      const { error } = await this.files.disk.run(steps);
      return this.files.outcome(`stage ${op}`, error);
    });
  }

  /** Implements Drive.stageLink. */
  stageLink(op: string, dataDir: string, part: number, sourcePath: string): Promise<DriveOutcome<number | null>> {
    return this.claiming<number | null>(FILE_OVERHEAD_BYTES, async () => {
      const directory = this.directoryFor(op, dataDir);
      const path = `${directory}/part.${part}`;
      const link = step.link(sourcePath, path);
      const steps = [step.mkdir(directory, Ignore.eexist), link, step.stat(path)];
      const { error, failedStep, results } = await this.files.disk.run(steps);
      if (error === 0) return good(results[2] as number);

      // File systems refuse links with EPERM, ENOTSUP, ENOSYS, EMLINK or EXDEV. That must not count against the drive.
      const isRefused = steps[failedStep] === link && error !== Errno.EIO;
      return isRefused ? good(null) : bad(this.files.error(`stage ${op}`, error));
    });
  }

  /** Implements Drive.leaseSpace. */
  async leaseSpace(op: string, dataDir: string, bytes: number): Promise<DriveOutcome<boolean>> {
    this.endLease(op);
    const claim = this.reserve?.tryLease(FILE_OVERHEAD_BYTES + bytes) ?? null;
    if (claim === null) return good(false);

    const cancelExpiry = this.clock.after(WAIT_MS.call, () => this.endLease(op));
    this.leases.set(op, () => {
      cancelExpiry();
      claim[Symbol.dispose]();
    });

    if (this.staged.get(op)?.dataDirs.has(dataDir) === true) return good(true);
    const { error } = await this.files.disk.run([step.mkdir(this.directoryFor(op, dataDir), Ignore.eexist)], true);
    return error === 0 ? good(true) : bad(this.files.error(`stage ${op}`, error));
  }

  private endLease(op: string): void {
    this.leases.get(op)?.();
    this.leases.delete(op);
  }

  /** Implements Drive.unstage. */
  async unstage(op: string): Promise<DriveOutcome<void>> {
    this.endLease(op);
    if (this.committing.has(op)) {
      this.abandoned.add(op);
      return good(undefined);
    }

    const dataDirs = [...(this.staged.get(op)?.dataDirs ?? [])];
    this.staged.delete(op);

    const directories = dataDirs.map((dir) => this.files.stageDirectory(op, dir));
    const remaining = directories.filter((directory) => !this.files.movedAway.has(directory));
    if (remaining.length === 0) return good(undefined);

    const steps = remaining.map((directory) => step.removeTree(directory));
    const { error } = await this.files.disk.run(steps, true);
    return this.files.outcome(`unstage ${op}`, error);
  }

  has(op: string): boolean {
    return this.staged.has(op);
  }

  /** True if the operation may still commit its data. */
  isWanted(op: string): boolean {
    const known = this.staged.get(op);
    return this.committing.has(op) || (known !== undefined && this.clock.elapsedMs() - known.sinceMs < ABANDONED_MS);
  }

  /** Forgets the operations that are no longer wanted. Their files are left to the sweep. */
  forgetUnwanted(): void {
    for (const op of this.staged.keys()) {
      if (!this.isWanted(op)) this.staged.delete(op);
    }
  }

  /**
   * Runs the commit of a staged operation. Staged data stay while their commit is in flight, and after an "Io" error,
   * because the record may be durable.
   */
  async commit<T>(op: string, commit: () => Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    const staged = this.staged.get(op) as Staging;
    this.endLease(op);
    this.staged.delete(op);
    this.committing.add(op);

    const response = await commit().finally(() => this.committing.delete(op));
    if (response.ok || response.error.code !== "Io") this.staged.set(op, staged);
    if (this.abandoned.delete(op)) await this.unstage(op);
    return response;
  }

  /** Runs `put`, and keeps the operation's staged data until the part is stored. */
  async putPart(op: string, put: () => Promise<DriveOutcome<void>>): Promise<DriveOutcome<void>> {
    this.endLease(op);
    this.committing.add(op);
    const outcome = await put().finally(() => this.committing.delete(op));
    if (this.abandoned.delete(op)) await this.unstage(op);
    return outcome;
  }

  private claiming<T>(bytes: number, write: () => Promise<DriveOutcome<T>>): Promise<DriveOutcome<T>> {
    return this.reserve?.within("data", bytes, write) ?? write();
  }

  private directoryFor(op: string, dataDir: string): string {
    const known = this.staged.get(op);
    if (known === undefined) this.staged.set(op, { dataDirs: new Set([dataDir]), sinceMs: this.clock.elapsedMs() });
    else known.dataDirs.add(dataDir);

    const directory = this.files.stageDirectory(op, dataDir);
    this.files.movedAway.delete(directory);
    return directory;
  }
}

/**
 * Returns the steps that write a whole file, replacing an existing file. A link that has failed may have left a part of
 * the file.
 */
function wholeFile(path: string, bytes: Uint8Array): Step[] {
  if (bytes.length < DIRECT_BYTES_MIN) return [step.writeFile(path, bytes)];
  return [step.unlink(path, Ignore.enoent), step.openDirect(path), step.writeDirect(bytes, 0)];
}
