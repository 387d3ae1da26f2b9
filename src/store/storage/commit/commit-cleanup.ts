/**
 * Cleanup in the directory tree after a commit is settled or rolled back: directories are removed, or moved back to
 * their source.
 */
import { good } from "#base/core/fan-out.ts";
import type { DriveOutcome, ObjectPath } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { Doubt } from "../log/overlay.ts";

/**
 * Removes what a settled commit has replaced: parts of the upload that the object does not list, and old data
 * directories.
 */
export async function cleanUpAfterSettle(
  files: DriveFiles,
  key: ObjectPath,
  doubt: Pick<Doubt, "newDirs" | "oldDirs">,
): Promise<DriveOutcome<void>> {
  for (const { name, keepParts } of doubt.newDirs) {
    const pruned = keepParts === null ? good(undefined) : await files.keepOnlyParts(key, name, keepParts);
    if (!pruned.ok) return pruned;
  }

  for (const dir of doubt.oldDirs) {
    const gone = await files.discardDirectory(key, dir);
    if (!gone.ok) return gone;
  }
  return good(undefined);
}

/**
 * Moves the data of a rolled-back commit back to its source, so that the operation can be retried. Data that cannot be
 * moved goes to the trash.
 */
export async function cleanUpAfterRollBack(
  files: DriveFiles,
  key: ObjectPath,
  doubt: Pick<Doubt, "newDirs">,
): Promise<DriveOutcome<void>> {
  for (const dir of doubt.newDirs) {
    const back = await files.moveDirectoryBack(key, dir);
    if (!back.ok) return back;
    const gone = await files.discardDirectory(key, dir.name);
    if (!gone.ok) return gone;
  }
  return good(undefined);
}
