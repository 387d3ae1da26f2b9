/**
 * IamError: a request about identities, groups or policies is refused. The admin API's error table has a row for each
 * code.
 */
import { OperatingError } from "#base/core/errors.ts";

export type IamErrorCode =
  | "NoSuchUser"
  | "NoSuchGroup"
  | "NoSuchPolicy"
  | "NoSuchAccessKey"
  | "GroupNotEmpty"
  | "InvalidGroupName"
  | "InvalidAccessKey"
  | "InvalidSecretKey"
  | "InvalidArgument"
  | "NameInUse"
  | "ActionNotAllowed"
  | "PolicyInUse"
  | "MalformedPolicy"
  | "PolicyTooLarge"
  | "InvalidPolicyName"
  | "NoChange"
  | "TooMany"
  /** The identities have not been read from the drives. */
  | "NotLoaded";

export class IamError extends OperatingError<IamErrorCode> {}
