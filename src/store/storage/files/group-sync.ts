/**
 * GroupSync: group commit for a file system. Callers that arrive during a sync share the next one: a single writer
 * waits for one sync, and sixty-four writers share one. There is no timer. `syncfs` covers data, metadata and directory
 * entries alike (ADR 0008), so a change by rename needs two syncs: one before the rename and one after it.
 */
import { type Disk, Errno, step } from "#base/sys/disk.ts";

export class GroupSync {
  private next: Promise<number> | null = null;
  private running: Promise<number> | null = null;
  /** The number of syncs and of callers so far, for the metrics. */
  syncs = 0;
  served = 0;

  /**
   * Paths on this file system. There are several, so that a drive that was removed does not keep the others from being
   * synced.
   */
  private readonly paths: string[];

  constructor(
    private readonly disk: Disk,
    path: string,
  ) {
    this.paths = [path];
  }

  addPath(path: string): void {
    if (!this.paths.includes(path)) this.paths.push(path);
  }

  /** Forgets a path that leads to another file system now. */
  removePath(path: string): void {
    const at = this.paths.indexOf(path);
    if (at >= 0) this.paths.splice(at, 1);
  }

  /** Resolves when everything written before this call is durable: 0, or the errno of the sync. */
  sync(): Promise<number> {
    this.served++;
    if (this.next === null) this.next = this.start(this.running);
    return this.next;
  }

  private async start(before: Promise<number> | null): Promise<number> {
    if (before !== null) await before;
    else await Promise.resolve(); // lets callers in the same event-loop tick join

    this.running = this.next;
    this.next = null;
    this.syncs++;

    const error = await this.syncOnce();
    if (this.next === null) this.running = null;
    return error;
  }

  private async syncOnce(): Promise<number> {
    let error: number = Errno.ENOENT;
    for (const path of this.paths) {
      const result = await this.disk.run([step.syncfs(path)]);
      error = result.error;
      if (error !== Errno.ENOENT) break;
    }
    return error;
  }
}
