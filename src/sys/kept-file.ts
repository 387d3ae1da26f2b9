/**
 * KeptFile keeps a shard file open between the reads of a download. The kernel tracks the access pattern per open file,
 * and only then reads ahead in large pages, which are a third cheaper to copy (ADR 0048).
 */
import { type Disk, type Step, step } from "./disk.ts";

export class KeptFile {
  /** Null while a task has the descriptor, and if there is none. */
  private open: { readonly disk: Disk; readonly path: string; readonly descriptor: number } | null = null;
  private isClosed = false;

  /** Runs `read` on the file at `path`. Returns the errno, or 0. A file that fails is not kept. */
  async run(disk: Disk, path: string, read: Step): Promise<number> {
    if (this.open?.path !== path || this.open.disk !== disk) this.release();
    if (this.open === null && disk.keptFiles?.tryAcquire(1) === false)
      return (await disk.run([step.openRead(path), read])).error;
    const first = this.open === null ? step.openRead(path) : step.use(this.open.descriptor, true);
    this.open = null;
    const { error, results } = await disk.run([first, read, step.keep()]);
    if (error !== 0) {
      disk.keptFiles?.release(1);
      return error;
    }
    this.release();
    this.open = { disk, path, descriptor: results[2] as number };
    if (this.isClosed) this.release();
    return 0;
  }

  /** Does not wait. If a read hangs, its file is closed when it ends. */
  close(): void {
    this.isClosed = true;
    this.release();
  }

  private release(): void {
    const { open } = this;
    this.open = null;
    open?.disk.keptFiles?.release(1);
    open?.disk.run([step.use(open.descriptor, true)], true).catch((error: unknown) => {
      throw error; // Disk.run returns errors as values, so this is a bug
    });
  }
}
