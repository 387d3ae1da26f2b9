/**
 * Which bucket an upload belongs to. Uploads are stored by the bucket's name, and a name can be reused after
 * DeleteBucket, possibly by another user. So an upload records the creation time of its bucket.
 */

import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { UploadState } from "#store/erasure/store.ts";

/** MetaSys entry of an upload: `Bucket.storedCreated` in decimal. */
export const BUCKET_CREATED_KEY = "x-minio-internal-sherd-upload-bucket-created";

export function ownerEntry({ storedCreated }: Bucket): readonly [string, Uint8Array] {
  return [BUCKET_CREATED_KEY, Buffer.from(String(storedCreated))];
}

/** Returns whether the upload was begun in this bucket, rather than in another bucket of the same name. */
export function belongsTo({ storedCreated }: Bucket, { metaSys, initiatedNs }: UploadState): boolean {
  const entry = metaSys.get(BUCKET_CREATED_KEY);
  // Uploads of MinIO have only their time.
  if (entry === undefined) return initiatedNs >= storedCreated;
  // An old bucket of MinIO has no creation time until its first setting is stored.
  return [String(storedCreated), String(GO_ZERO_TIME)].includes(Buffer.from(entry).toString());
}
