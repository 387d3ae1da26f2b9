/** DocumentError: a client wants to store an invalid bucket setting. `s3/wire/errors.ts` maps each code. */
import { OperatingError } from "#base/core/errors.ts";

export type DocumentErrorCode =
  | "NoSuchBucket"
  | "Malformed"
  | "InvalidArgument"
  | "InvalidRequest"
  | "NotImplemented"
  | "IllegalVersioningConfiguration"
  | "InvalidStorageClass"
  | "LifecycleWithObjectLock"
  | "UnsupportedNotification"
  | "NoSuchRemoteTarget";

export class DocumentError extends OperatingError<DocumentErrorCode> {}

export function malformed(message: string): DocumentError {
  return new DocumentError("Malformed", message);
}

/** Returns the error for a well-formed document with a wrong value. `name` is the element that AWS names. */
export function invalidElement(message: string, name: string, value?: string): DocumentError {
  return new DocumentError("InvalidArgument", message, { argumentName: name, argumentValue: value?.slice(0, 128) });
}
