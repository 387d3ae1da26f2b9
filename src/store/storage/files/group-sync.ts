/**
 * GroupSync: group commit for a file system. Callers that arrive during a round of fsyncs share the next round. A round
 * syncs its files together and then its directories, so that the file system can cover them with one journal commit.
 * There is no timer: a single writer waits for one round, and sixty-four writers share one.
 *
 * Requests use fsync and never syncfs, because syncfs also waits for the writes of other programs (ADR 0008).
 */
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";

/** The outcome of each path's fsync, as an errno or 0. */
type Outcomes = Map<string, PromiseWithResolvers<number>>;

export class GroupSync {
  /** The number of rounds and of requested fsyncs so far, for the metrics. */
  syncs = 0;
  served = 0;
  private files: Outcomes = new Map();
  private directories: Outcomes = new Map();
  private barriers: Outcomes = new Map();
  private running: Promise<void> | null = null;

  /**
   * Creates a group that syncs on `disk`. That should be a lane of its own, so that the commit logs do not queue behind
   * these fsyncs.
   */
  constructor(private readonly disk: Disk) {}

  /** Makes the current content of a file durable. Resolves to the errno, or to 0. */
  syncFile(path: string): Promise<number> {
    return this.join(this.files, path);
  }

  /** Makes the current entries of a directory durable. Resolves to the errno, or to 0. */
  syncDirectory(path: string): Promise<number> {
    return this.join(this.directories, path);
  }

  /**
   * Makes the file system commit its journal, by changing and syncing the file `barrier`. On ext4, XFS and ZFS, that
   * makes all earlier changes of directories durable, also below a FUSE program that drops the fsync of a directory.
   * Resolves to the errno, or to 0.
   */
  commitJournal(barrier: string): Promise<number> {
    return this.join(this.barriers, barrier);
  }

  private join(outcomes: Outcomes, path: string): Promise<number> {
    const outcome = outcomes.get(path) ?? Promise.withResolvers<number>();
    outcomes.set(path, outcome);

    this.served++;
    this.running ??= this.run();
    return outcome.promise;
  }

  private async run(): Promise<void> {
    await Promise.resolve(); // lets the caller add its other paths

    while (this.files.size + this.directories.size + this.barriers.size > 0) {
      const { files, directories, barriers, disk } = this;
      this.files = new Map();
      this.directories = new Map();
      this.barriers = new Map();
      this.syncs++;

      await Promise.all([
        ...[...files].map(([path, { resolve }]) => syncFile(disk, path).then(resolve)),
        ...[...barriers].map(([path, { resolve }]) => syncBarrier(disk, path).then(resolve)),
      ]);
      await Promise.all([...directories].map(([path, { resolve }]) => syncDirectory(disk, path).then(resolve)));
    }
    this.running = null;
  }
}

async function syncFile(disk: Disk, path: string): Promise<number> {
  const { error } = await disk.run([step.openRead(path), step.fdatasync()]);
  return error;
}

/** The size changes twice, because an unchanged size need not reach the journal. */
async function syncBarrier(disk: Disk, path: string): Promise<number> {
  // A full file system without sparse files refuses the byte, and must still accept deletes.
  const grow = { ...step.truncate(1), flags: Ignore.any };
  const { error } = await disk.run([step.openAppend(path), grow, step.truncate(0), step.fsync()]);
  return error;
}

/** Makes the entries of a directory durable, without sharing the fsync. Returns the errno, or 0. */
export async function syncDirectory(disk: Disk, directory: string): Promise<number> {
  const { error, failedStep } = await disk.run([step.openRead(directory), step.fsync()]);

  // Some network file systems and shared folders of virtual machines have no fsync for directories.
  const isUnsupported = failedStep === 1 && error === Errno.EINVAL;
  return isUnsupported ? 0 : error;
}

/** Lists `directory` and its ancestors, up to and including `top`. The list is empty if `directory` is above `top`. */
export function directoriesUpTo(directory: string, top: string): string[] {
  const directories: string[] = [];
  for (let at = directory; at.length >= top.length; at = parentOf(at)) directories.push(at);
  return directories;
}

/** Removes the last component of an absolute path. */
export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}
