/**
 * ObjectError reports why an S3 operation is refused, independent of HTTP. s3/wire/errors.ts maps each code to S3's.
 */
import { OperatingError } from "#base/core/errors.ts";

export type ObjectErrorCode =
  | "AccessDenied"
  | "NoSuchBucket"
  | "NoSuchKey"
  | "NoSuchVersion"
  | "NoSuchUpload"
  | "DeleteMarker"
  | "NotModified"
  | "PreconditionFailed"
  | "BucketAlreadyOwnedByYou"
  | "BucketNotEmpty"
  | "InvalidBucketName"
  | "InvalidObjectName"
  | "KeyTooLong"
  | "ReservedBucket"
  | "InvalidPart"
  | "InvalidPartOrder"
  | "InvalidPartNumber"
  | "EntityTooSmall"
  | "EntityTooLarge"
  | "IncompleteBody"
  | "InvalidRange"
  | "InvalidArgument"
  | "InvalidRequest"
  | "InvalidCopy"
  | "InvalidBucketState"
  | "InvalidWriteOffset"
  | "EncryptionMismatch"
  | "Conflict"
  | "ClockAhead"
  | "InvalidTag"
  | "BadDigest"
  | "ChecksumMismatch"
  | "ObjectExistsAsDirectory"
  | "ObjectLocked"
  | "NoSuchLock"
  | "QuotaExceeded"
  | "MethodNotAllowed"
  | "NotImplemented"
  | "WrongKey"
  | "ObjectTampered"
  | "KmsNotConfigured"
  | "KmsKeyNotFound"
  | "TierUnavailable"
  | "InvalidObjectState"
  | "RestoreAlreadyInProgress"
  | "KmsUnavailable";

export class ObjectError extends OperatingError<ObjectErrorCode> {}

export function notFound(versionId: string | undefined): ObjectError {
  return versionId === undefined
    ? new ObjectError("NoSuchKey", "The specified key does not exist.")
    : new ObjectError("NoSuchVersion", "The specified version does not exist.", { versionId });
}
