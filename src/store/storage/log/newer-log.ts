/**
 * Recognizes a commit log that a later release has written. Its records may be acknowledged writes, so they are neither
 * the end of the log nor damage: the drive is left as it is, for that release. Read-only.
 *
 * The drives of unpublished builds are recognized here too, and only by an intact checkpoint of a lower version. A
 * missing or damaged checkpoint proves nothing: MinIO's drives, empty drives and an interrupted first start have none.
 */
import type { Disk } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { type FoundNote, NoteFile } from "./checkpoint-note.ts";
import { findUnknownRecord } from "./log-replay.ts";
import { LogSegments, type LogSize } from "./log-segments.ts";

export const NEWER_LOG_ADVICE =
  "A later release of sherd has written it, and nothing on it was changed. Run that release.";

export const UNPUBLISHED_ADVICE =
  "Nothing was changed. To keep the data, serve the drives with the build that wrote them, " +
  "and copy the data to a new store with `sherd import`.";

/** Why this release must leave a drive alone, and what the operator can do. */
interface LogRefusal {
  readonly reason: string;
  readonly advice: string;
  readonly isNewer?: true;
}

/** Reads the checkpoint file of the drive at `root`. A failed read is a result, and is not thrown. */
export function readCheckpoint(disk: Disk, root: string): Promise<FoundNote> {
  return new NoteFile(disk, `${directoryOf(root)}/checkpoint`).read();
}

/**
 * Checks that this release knows the format of the log on the drive at `root`, and returns null if so. A log that is
 * damaged or cannot be read is left to the replay, which reports that.
 */
export async function logRefusal(disk: Disk, root: string, size: LogSize): Promise<LogRefusal | null> {
  const found = await readCheckpoint(disk, root);
  if (found.kind === "older") return { reason: found.what, advice: UNPUBLISHED_ADVICE };
  if (found.kind === "newer") return { reason: found.what, advice: NEWER_LOG_ADVICE, isNewer: true };
  if (found.kind !== "intact") return null;

  const opened = await LogSegments.open(disk, directoryOf(root), size);
  if (opened.kind === "unreadable") return null;

  const unknown = await findUnknownRecord(disk, opened.segments, found.note);
  await opened.segments.close();
  return unknown === null ? null : { reason: unknown, advice: NEWER_LOG_ADVICE, isNewer: true };
}

function directoryOf(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/log`;
}
