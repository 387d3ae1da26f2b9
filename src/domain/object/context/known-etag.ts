/**
 * Determines the client-visible ETag for conditional writes and deletes. For SSE-S3 it is the MD5, which is stored
 * encrypted. It is decrypted before the write takes the key's lock, because the KMS must not be called under the lock.
 * Versions committed in the meantime are compared by their stored ETag.
 */

import type { StoredVersion } from "#store/erasure/store.ts";
import type { ObjectContext } from "./context.ts";
import { encryptionKind, isSealedEtag, opaqueEtag, openObjectKey, shownEtag } from "./object-key.ts";
import type { Conditions, ObjectTarget } from "./types.ts";

export type EtagOf = (version: StoredVersion) => string;

const storedEtag = (version: StoredVersion): string => version.metaUsr.get("etag") ?? "";
const opaque: EtagOf = (version) => opaqueEtag(storedEtag(version));

/**
 * Returns a function from a version to its ETag. It only waits if a condition names an ETag and there is a KMS. Throws
 * ObjectError if the current version's key cannot be opened.
 */
export function etagForConditions(
  ctx: ObjectContext,
  target: Pick<ObjectTarget, "bucket" | "key">,
  conditions: Conditions,
  versionId?: string,
): EtagOf | Promise<EtagOf> {
  return ctx.transforms.kms === null || !namesEtag(conditions) ? opaque : etagOfCurrent(ctx, target, versionId);
}

async function etagOfCurrent(
  ctx: ObjectContext,
  { bucket, key }: Pick<ObjectTarget, "bucket" | "key">,
  versionId: string | undefined,
): Promise<EtagOf> {
  const current = await ctx.store.readVersion(bucket, key, versionId);
  if (current === null || current.isDeleteMarker) return opaque;

  const sealed = storedEtag(current);
  if (encryptionKind(current.metaSys) !== "SSE-S3" || !isSealedEtag(sealed)) return opaque;

  const shown = await openEtag(ctx, { bucket, key }, current);
  return (version) => (storedEtag(version) === sealed ? shown : opaque(version));
}

function namesEtag({ ifMatch, ifNoneMatch }: Conditions): boolean {
  const isOne = (etag: string): boolean => etag !== "*";
  return ifMatch?.some(isOne) === true || ifNoneMatch?.some(isOne) === true;
}

/** Decrypts the ETag of a version with SSE-S3. */
export async function openEtag(
  { transforms }: ObjectContext,
  place: { readonly bucket: string; readonly key: string },
  version: StoredVersion,
): Promise<string> {
  const sealed = storedEtag(version);
  const known = transforms.etags.get(sealed);
  if (known !== undefined) return known;

  const objectKey = await openObjectKey(transforms, place, version.metaSys, null);
  try {
    const shown = shownEtag(transforms.codec, "SSE-S3", objectKey, sealed);
    transforms.etags.set(sealed, shown);
    return shown;
  } finally {
    objectKey.fill(0);
  }
}
