/**
 * DirectWriter: appends frames to a staged shard file without the kernel's page cache. Whole pages are written directly
 * from the caller's memory. The part of a page that remains is kept in a tail, and written with the next frame. So a
 * large upload costs neither a copy nor cache pages (ADR 0028).
 */
import { assert } from "../../core/assert.ts";
import { type Disk, PAGE_BYTES, type Step, step } from "../../sys/disk.ts";
import type { DriveOutcome, ShardWriter } from "../drive/drive.ts";

export interface DirectWriterDeps {
  readonly outcome: (errno: number) => DriveOutcome<void>;
  /** Runs `write` if the drive may take `bytes` more. */
  readonly claiming: (bytes: number, write: () => Promise<DriveOutcome<void>>) => Promise<DriveOutcome<void>>;
}

export class DirectWriter implements ShardWriter {
  private readonly tail = new Uint8Array(new ArrayBuffer(PAGE_BYTES));
  private size = 0;
  private last: Promise<unknown> = Promise.resolve();

  /** `descriptor`: null = the file is opened for each write. */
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
    const { error, results } = await disk.run(
      [before, step.openDirect(path), ...(staysOpen ? [step.keep()] : [])],
      true,
    );
    if (error === 0) return new DirectWriter(disk, path, staysOpen ? (results[2] as number) : null, deps);
    if (staysOpen) disk.keptFiles?.release(1);
    return error;
  }

  async append(region: Uint8Array, lead: number): Promise<DriveOutcome<void>> {
    assert(lead === this.size % PAGE_BYTES, "a frame has leading space for the tail of the previous one");
    const to = { tail: this.tail, offset: this.size - lead };
    this.size += region.length - lead;

    const write = async (): Promise<DriveOutcome<void>> => {
      const { error } = await this.disk.run([this.opening(false), step.append(region, lead, to)]);
      return this.deps.outcome(error);
    };

    // Appends run one after the other, because they share the tail.
    const run = this.last.then(() => this.deps.claiming(region.length, write));
    this.last = run;
    return await run;
  }

  async close(): Promise<DriveOutcome<void>> {
    await this.last;
    const left = this.size % PAGE_BYTES;
    const { error } = await this.disk.run([
      this.opening(true),
      step.flush(this.tail, left, this.size - left),
      step.fdatasync(),
    ]);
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
