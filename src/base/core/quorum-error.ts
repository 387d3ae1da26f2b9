/** QuorumError: an operation failed because too few drives took part. Clients get status 503, never 404. */
import { OperatingError } from "./errors.ts";

export type QuorumErrorCode =
  /** Too few drives responded to determine a key's state, or to supply the shards of a version. */
  | "ReadQuorum"
  /** A committed version has too few shards left to decode it, and no offline drive could supply enough. */
  | "ShardsLost"
  /** Too few drives accepted the write. Nothing changed. */
  | "WriteQuorum"
  /** Some drives accepted the write, and it could be neither completed nor undone. */
  | "OutcomeUnknown"
  /** The drives have no space left. */
  | "StorageFull";

/** Why drives did not take part, if the caller can do something about it. */
interface QuorumFlags {
  /** Some cannot decode their xl.meta of the key. */
  isDamaged: boolean;
  /** Some have missed the version that was to be changed. */
  lacksVersion: boolean;
  /** Some do not have the bucket's directory. */
  lacksBucket: boolean;
}

export class QuorumError extends OperatingError<QuorumErrorCode, QuorumFlags> {}

/** Turns a QuorumError into null, and rethrows any other error. Pass it to `catch`. */
export function nullIfUnavailable(error: unknown): null {
  if (error instanceof QuorumError) return null;
  throw error;
}

/** Returns each drive's response, for the log. The error's message goes to clients and names no drives. */
export function drivesOf(error: unknown): string | undefined {
  const drives = error instanceof QuorumError ? error.detail["drives"] : undefined;
  return typeof drives === "string" ? drives : undefined;
}
