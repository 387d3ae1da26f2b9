/**
 * Opens the coding of an upload that is in progress: for a new part, for the ETags of parts, and for the checksum of
 * the whole object. Source: docs/reference/s3.md §4.14, docs/internals/format.md §5.13, §6.
 */

import { plainSize } from "#base/codec/dare.ts";
import type { UploadPart, UploadState } from "#store/erasure/store.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import { encryptionKind, isSealedEtag, opaqueEtag, openObjectKey, shownEtag } from "../context/object-key.ts";
import { REPLICA_KEY } from "../context/replication-meta.ts";
import { encryptionInfo } from "./content.ts";
import { uploadIsCompressed, VersionCoding } from "./new-coding.ts";

/** Whether the upload is that of a replica with SSE-C, whose parts arrive encrypted and are stored as they are. */
export function isCiphertextUpload({ metaSys }: UploadState): boolean {
  return metaSys.has(REPLICA_KEY) && encryptionKind(metaSys) === "SSE-C";
}

/** Returns the size of the plaintext in bytes. Throws InvalidRequest if no ciphertext can have this size. */
export function sealedPlainSize(sealedBytes: number): number {
  const sizeBytes = plainSize(sealedBytes);
  if (sizeBytes === null) throw new ObjectError("InvalidRequest", "The body does not have the size of encrypted data.");
  return sizeBytes;
}

/** Returns the coding for a part. Throws ObjectError if the client's key is missing, wrong, or not needed. */
export async function uploadCoding(
  ctx: ObjectContext,
  state: UploadState,
  customerKey: Uint8Array | undefined,
): Promise<VersionCoding> {
  const { metaSys, ref } = state;
  const kind = encryptionKind(metaSys);
  if (kind !== "SSE-C" && customerKey !== undefined) {
    throw new ObjectError(
      "InvalidRequest",
      "The encryption parameters are not those that the upload was started with.",
    );
  }

  const compressed = uploadIsCompressed(metaSys);
  if (kind === null || isCiphertextUpload(state)) return new VersionCoding(null, compressed, null, new Map());

  const key = await openObjectKey(ctx.transforms, ref, metaSys, customerKey ?? null);
  return new VersionCoding(key, compressed, encryptionInfo(metaSys, customerKey), new Map());
}

/**
 * Returns the coding for CompleteMultipartUpload. null for SSE-C without the client's key, which clients may leave out
 * there. Throws like `uploadCoding`.
 */
export async function completionCoding(
  ctx: ObjectContext,
  state: UploadState,
  customerKey: Uint8Array | undefined,
): Promise<VersionCoding | null> {
  if (encryptionKind(state.metaSys) === "SSE-C" && customerKey === undefined) return null;
  return await uploadCoding(ctx, state, customerKey);
}

/**
 * Whether the client may learn checksums of the upload's plaintext. With SSE-C that requires the key. Throws
 * ObjectError if the key is wrong.
 */
export async function maySeeChecksums(
  ctx: ObjectContext,
  state: UploadState,
  customerKey: Uint8Array | undefined,
): Promise<boolean> {
  if (encryptionKind(state.metaSys) !== "SSE-C" || isCiphertextUpload(state)) return true;
  if (customerKey === undefined) return false;

  using _ = await uploadCoding(ctx, state, customerKey);
  return true;
}

/** Returns the parts' ETags as clients know them, in the order of `parts`. */
export async function shownPartEtags(
  ctx: ObjectContext,
  state: UploadState,
  parts: readonly Pick<UploadPart, "etag">[],
): Promise<readonly string[]> {
  const kind = encryptionKind(state.metaSys);
  if (kind !== "SSE-S3" || !parts.some((part) => isSealedEtag(part.etag))) {
    return parts.map((part) => opaqueEtag(part.etag));
  }

  const key = await openObjectKey(ctx.transforms, state.ref, state.metaSys, null);
  try {
    return parts.map((part) => shownEtag(ctx.transforms.codec, kind, key, part.etag));
  } finally {
    key.fill(0);
  }
}
