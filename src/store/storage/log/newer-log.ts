/**
 * Recognizes a commit log that a later release has written. Its records may be acknowledged writes, so they are neither
 * the end of the log nor damage: the drive is left as it is, for that release. Read-only.
 */
import type { Disk } from "#base/sys/disk.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import { NoteFile } from "./checkpoint-note.ts";
import { findUnknownRecord } from "./log-replay.ts";
import { LogSegments, type LogSize } from "./log-segments.ts";

export const NEWER_LOG_ADVICE =
  "A later release of sherd has written it, and nothing on it was changed. Run that release.";

/**
 * Describes what this release does not know in the log of the drive at `root`. Null: nothing. A log that is damaged or
 * cannot be read is left to the replay, which reports that.
 */
export async function unknownInLog(disk: Disk, root: string, size: LogSize): Promise<string | null> {
  const directory = `${root}/${SYSTEM_BUCKET}/sherd/log`;
  const found = await new NoteFile(disk, `${directory}/checkpoint`).read();
  if (found.kind === "newer") return found.what;
  if (found.kind !== "intact") return null;

  const segments = await LogSegments.open(disk, directory, size);
  if (typeof segments === "number") return null;

  const unknown = await findUnknownRecord(disk, segments, found.note);
  await segments.close();
  return unknown;
}
