/** Errors of site replication. */
import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";

/** A request or a record is refused. The message says why, and never has a secret. */
export class SiteError extends OperatingError<"Invalid" | "NotMember" | "Changed" | "Waiting"> {}

export function invalid(message: string): SiteError {
  return new SiteError("Invalid", message);
}

/** Turns a lost quorum or a damaged document into null, for callers that treat it as unknown. Rethrows other errors. */
export function asUnreadable(error: unknown): null {
  if (error instanceof OperatingError || error instanceof FormatError) return null;
  throw error;
}
