/**
 * Syncs a whole file system, for checkpoints and at startup. No request may wait for this call: it also writes what
 * other programs have left in the page cache, which can take minutes on a hard disk.
 */
import { withTimeout } from "#base/core/timeout.ts";
import type { Clock } from "#base/sys/clock.ts";
import { type Disk, type DiskResult, Ignore, type Step, step } from "#base/sys/disk.ts";
import type { DriveFiles } from "./drive-files.ts";
import { SILENT_MS } from "./while-responsive.ts";

const PROBE_MS = SILENT_MS / 10;

/**
 * Makes everything on the drive's file system durable. Returns the errno, or 0.
 *
 * Linux reports a failed writeback once to each descriptor that was open at the time. A new descriptor therefore misses
 * an error that another program's syncfs has already received. To learn of every error, pass as `held` a descriptor
 * that was opened before the writes.
 */
export function syncFileSystem(files: DriveFiles, clock: Clock, held?: number): Promise<number> {
  const { disk, root, system } = files;
  return runWithProbe(disk, clock, [step.syncfs(root, held)], `${system}/sherd/probe`).then(({ error }) => error);
}

/** Runs steps that include a syncfs. While they take long, it keeps writing and removing a file at the path `probe`. */
export async function runWithProbe(
  disk: Disk,
  clock: Clock,
  steps: readonly Step[],
  probe: string,
): Promise<DiskResult> {
  const syncing = disk.run(steps);

  for (;;) {
    const synced = await withTimeout(clock, PROBE_MS, syncing);
    if (synced !== null) return synced;

    // Startup and shutdown give up on a drive that completes no task. A disk that is only busy completes this write.
    await disk.run([step.writeFile(probe, new Uint8Array(1), { sync: true }), step.unlink(probe, Ignore.any)]);
  }
}
