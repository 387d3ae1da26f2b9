/**
 * Waits for work on a drive as long as the drive keeps completing tasks. Startup or shutdown may take minutes, so a
 * fixed deadline could not distinguish them from a hung drive. Times are in milliseconds.
 */
import type { Clock } from "#base/sys/clock.ts";
import type { DriveDisk } from "#base/sys/disk.ts";

/** A drive that completes no task for this long is unresponsive. */
export const SILENT_MS = 20_000;
const POLL_MS = 1_000;

/** The result of the work, or null if the drive is unresponsive. The work continues if the drive recovers. */
export async function whileResponsive<T extends object>(
  disk: DriveDisk,
  clock: Clock,
  work: Promise<T>,
): Promise<T | null> {
  const { promise: stalled, resolve } = Promise.withResolvers<null>();
  let { ended } = disk;
  let sinceMs = clock.elapsedMs();

  const poll = (): (() => void) =>
    clock.after(POLL_MS, () => {
      if (disk.ended !== ended) {
        ended = disk.ended;
        sinceMs = clock.elapsedMs();
      }
      if (clock.elapsedMs() - sinceMs >= SILENT_MS) resolve(null);
      else stop = poll();
    });

  let stop = poll();
  try {
    return await Promise.race([work, stalled]);
  } finally {
    stop();
  }
}
