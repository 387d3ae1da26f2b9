/**
 * Summarizes why drives failed, for two audiences: counted by kind for clients, who must never see a server path, and
 * with the drives' own messages for the log (`drives` in the detail of a QuorumError).
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { DriveError, DriveErrorCode, ObjectPath } from "#store/storage/drive/drive.ts";
import { errnoOfPath } from "#store/storage/drive/drive-errors.ts";
import { errnoText } from "#store/storage/drive/errno-text.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";

/** Why one drive did not count for a quorum: a DriveError, or one of two reasons that are not errors. */
export interface DriveFailure {
  readonly code: DriveErrorCode | "Unread" | "Refused";
  /** For the log. May contain server paths. */
  readonly message: string;
}

const DESCRIPTIONS: Readonly<Record<DriveFailure["code"], string>> = {
  Io: "failing",
  NoSpace: "full",
  ReadOnly: "read-only",
  // A call to a node that has died ends with Timeout too, so the description must not suggest a cause.
  Timeout: "not responding",
  Faulty: "offline",
  NotFound: "missing the bucket or upload data",
  Corrupt: "corrupt",
  Exists: "conflicting",
  NotEmpty: "not empty",
  Denied: "not accessible",
  Unsupported: "on a node of another release",
  // The drive may be slow, failing or being rebuilt. A read does not record which of these applies.
  Unread: "not returning the key's metadata",
  Refused: "with another state of the key",
};

export interface DriveReasons {
  /** For example ": 2 offline, 1 full"; "" if no drive failed. */
  readonly explanation: string;
  readonly detail: { readonly drives?: string };
}

export function reasonsOf(errors: readonly DriveFailure[]): DriveReasons {
  if (errors.length === 0) return { explanation: "", detail: {} };

  const counts = new Map<string, number>();
  for (const { code } of errors) counts.set(DESCRIPTIONS[code], (counts.get(DESCRIPTIONS[code]) ?? 0) + 1);

  const explanation = [...counts].map(([what, count]) => `${count} ${what}`).join(", ");
  return { explanation: `: ${explanation}`, detail: { drives: errors.map(({ message }) => message).join("; ") } };
}

/** A read has no quorum, and drives that are online have failed to read its file or folder. */
export class UnreadablePath extends QuorumError {}

/**
 * Returns the error for a read without a quorum, if drives that are online have failed to read the path. Otherwise
 * returns null. `detail` is added to the error's own.
 */
export function unreadablePathError(
  { bucket, path }: ObjectPath,
  failures: readonly DriveError[],
  detail: QuorumError["detail"],
): UnreadablePath | null {
  const errnos = new Set(failures.flatMap((failure) => errnoOfPath(failure) ?? []));
  if (errnos.size === 0) return null;

  const explanation = `too few drives can read ${bucket}/${decodeKey(path)}: ${[...errnos].map(errnoText).join(", ")}`;
  return new UnreadablePath("ReadQuorum", explanation, { ...detail, ...reasonsOf(failures).detail });
}
