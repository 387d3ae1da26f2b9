/** ReplicationError: an operator's request cannot be carried out. The message says why, and contains no secret. */
import { OperatingError } from "#base/core/errors.ts";

export type ReplicationErrorCode =
  | "Invalid"
  | "NoSuchTarget"
  | "NoExistingObjects"
  | "TargetUnreachable"
  | "TargetNotVersioned"
  | "TargetWithoutLock"
  | "TargetDenies";

export class ReplicationError extends OperatingError<ReplicationErrorCode> {}
