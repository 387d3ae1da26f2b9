/**
 * Checks names of buckets and keys. Source: docs/reference/s3.md §1.5, §1.6.
 */
import { ObjectError } from "./errors.ts";

const BUCKET_NAME = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
const KEY_BYTES_MAX = 1024;
/** The most bytes that one UTF-16 unit has in UTF-8. */
const UTF8_BYTES_MAX = 3;

/** Checks that clients may use this bucket name. Throws InvalidBucketName or ReservedBucket otherwise. */
export function checkBucketName(name: string): void {
  if (name === "minio" || name.startsWith(".minio.sys")) {
    throw new ObjectError("ReservedBucket", "All access to this resource has been disabled.");
  }
  if (!isBucketName(name)) {
    throw new ObjectError("InvalidBucketName", "The specified bucket is not valid.", { bucket: name });
  }
}

/** Whether the name follows S3's bucket naming rules (docs/reference/s3.md §1.5). */
export function isBucketName(name: string): boolean {
  if (!name.includes(".")) return BUCKET_NAME.test(name);
  return BUCKET_NAME.test(name) && !/\.\.|\.-|-\./.test(name) && !/^\d+\.\d+\.\d+\.\d+$/.test(name);
}

/** Whether a key can begin with this prefix. If not, listings are empty. */
export function isPrefix(prefix: string): boolean {
  return prefix.isWellFormed() && hasKeyLength(prefix);
}

/** Validates a key. Throws InvalidObjectName if it is empty or not valid Unicode, and KeyTooLong above the limit. */
export function checkKey(key: string): void {
  if (key === "" || !key.isWellFormed()) {
    throw new ObjectError("InvalidObjectName", "Object name contains unsupported characters.", { key });
  }
  if (!hasKeyLength(key)) throw new ObjectError("KeyTooLong", "Your key is too long.");
}

function hasKeyLength(text: string): boolean {
  return text.length * UTF8_BYTES_MAX <= KEY_BYTES_MAX || Buffer.byteLength(text) <= KEY_BYTES_MAX;
}
