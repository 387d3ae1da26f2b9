/**
 * Summarizes why drives failed, for two audiences: counted by kind for clients, who must never see a server path, and
 * with the drives' own messages for the log (`drives` in the detail of a QuorumError).
 */
import type { DriveError, DriveErrorCode } from "#store/storage/drive/drive.ts";

const DESCRIPTIONS: Readonly<Record<DriveErrorCode, string>> = {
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
};

export interface DriveReasons {
  /** For example ": 2 offline, 1 full"; "" if no drive failed. */
  readonly explanation: string;
  readonly detail: { readonly drives?: string };
}

export function reasonsOf(errors: readonly DriveError[]): DriveReasons {
  if (errors.length === 0) return { explanation: "", detail: {} };

  const counts = new Map<string, number>();
  for (const { code } of errors) counts.set(DESCRIPTIONS[code], (counts.get(DESCRIPTIONS[code]) ?? 0) + 1);

  const explanation = [...counts].map(([what, count]) => `${count} ${what}`).join(", ");
  return { explanation: `: ${explanation}`, detail: { drives: errors.map(({ message }) => message).join("; ") } };
}
