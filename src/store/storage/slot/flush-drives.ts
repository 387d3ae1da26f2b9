/**
 * Applies the commit logs, so that another program can use the drives. Returns a message for each drive whose log is
 * still not empty.
 */
import type { LocalDrive } from "../local/local-drive.ts";

/** Flushes one drive after the other. Returns why each failure happened; empty = all logs are applied. */
export async function flushDrives(drives: readonly LocalDrive[]): Promise<string[]> {
  const left: string[] = [];
  for (const drive of drives) {
    if (await drive.flush()) continue;
    const cause = drive.writeFailure?.message ?? drive.stuckText;
    left.push(cause ?? `${drive.endpoint}: a write is in doubt until more drives are back`);
  }
  return left;
}
