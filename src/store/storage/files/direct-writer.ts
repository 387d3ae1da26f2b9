/**
 * DirectWriter: writes a staged shard file without the kernel's page cache, directly from the caller's memory. So a
 * large upload costs neither a copy nor cache pages (ADR 0002).
 */
import { type Disk, type Step, step } from "#base/sys/disk.ts";
import type { DriveOutcome, ShardWriter } from "../drive/drive.ts";

export interface DirectWriterDeps {
  readonly outcome: (errno: number) => DriveOutcome<void>;
  /** Runs `write` if the drive may take `bytes` more. */
  readonly claiming: (bytes: number, write: () => Promise<DriveOutcome<void>>) => Promise<DriveOutcome<void>>;
}

export class DirectWriter implements ShardWriter {
  private last: Promise<unknown> = Promise.resolve();

  /** Creates the writer of one file. If `descriptor` is null, the file is opened for each write. */
  private constructor(
    private readonly disk: Disk,
    private readonly path: string,
    private descriptor: number | null,
    private readonly deps: DirectWriterDeps,
  ) {}

  /**
   * Creates the file after the step `before`, or returns the errno. It stays open if the disk's descriptor budget
   * allows.
   */
  static async create(
    disk: Disk,
    { before, path }: { readonly before: Step; readonly path: string },
    deps: DirectWriterDeps,
  ): Promise<DirectWriter | number> {
    const staysOpen = disk.keptFiles?.tryAcquire(1) !== false;
    const steps = [before, step.openDirect(path)];
    if (staysOpen) steps.push(step.keep());

    const { error, results } = await disk.run(steps, true);
    if (error === 0) return new DirectWriter(disk, path, staysOpen ? (results[2] as number) : null, deps);
    if (staysOpen) disk.keptFiles?.release(1);
    return error;
  }

  write(bytes: Uint8Array, offset: number): Promise<DriveOutcome<void>> {
    const writing = step.writeDirect(bytes, offset);
    const write = async (): Promise<DriveOutcome<void>> => {
      const { error } = await this.disk.run([this.opening(false), writing]);
      return this.deps.outcome(error);
    };

    // Writes run one after the other, so that `last` tells when the descriptor may be closed.
    const run = this.last.then(() => this.deps.claiming(bytes.length, write));
    this.last = run;
    return run;
  }

  /**
   * Waits for the last write, and then syncs and closes the file. The sync covers what links have written to the file
   * too.
   */
  async close(): Promise<DriveOutcome<void>> {
    await this.last;
    const { error } = await this.disk.run([this.opening(true), step.fdatasync()]);
    return this.deps.outcome(error);
  }

  async abort(): Promise<void> {
    await this.last;
    if (this.descriptor !== null) await this.disk.run([this.opening(true)], true);
  }

  /** The first step of a task. With `isLast`, the task closes the file if it was held open. */
  private opening(isLast: boolean): Step {
    const { descriptor } = this;
    if (descriptor === null) return step.reopenDirect(this.path);
    if (isLast) {
      this.descriptor = null;
      this.disk.keptFiles?.release(1);
    }
    return step.use(descriptor, isLast);
  }
}
