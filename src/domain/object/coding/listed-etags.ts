/**
 * Decrypts the ETags of objects with SSE-S3 in listings. The key index has only the encrypted ETag. Decrypting it needs
 * the version's metadata and the KMS, so results are cached.
 */
import { mapLimit } from "#base/core/map-limit.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import { openEtag } from "../context/known-etag.ts";
import { encryptionKind, isSealedEtag, opaqueEtag } from "../context/object-key.ts";
import type { ListedObject } from "../context/types.ts";

const LOOKUPS_AT_ONCE = 16;

/** Returns the objects with the ETags that clients know. */
export async function withShownEtags(
  ctx: ObjectContext,
  bucket: string,
  objects: readonly ListedObject[],
): Promise<readonly ListedObject[]> {
  const sealed = [...objects.keys()].filter((i) => isSealedEtag((objects[i] as ListedObject).version.etag));
  if (sealed.length === 0) return objects;

  const out = [...objects];
  await mapLimit(sealed, LOOKUPS_AT_ONCE, async (i) => {
    const object = objects[i] as ListedObject;
    out[i] = { ...object, version: { ...object.version, etag: await shownOf(ctx, bucket, object) } };
  });
  return out;
}

async function shownOf(ctx: ObjectContext, bucket: string, { key, version }: ListedObject): Promise<string> {
  const known = ctx.transforms.etags.get(version.etag);
  if (known !== undefined) return known;

  const stored = await ctx.store.readVersion(bucket, key, version.versionId);
  const kind = stored === null ? null : encryptionKind(stored.metaSys);
  if (stored === null || kind !== "SSE-S3" || stored.metaUsr.get("etag") !== version.etag) {
    return opaqueEtag(version.etag);
  }

  try {
    return await openEtag(ctx, { bucket, key }, stored);
  } catch (error) {
    if (error instanceof ObjectError) return opaqueEtag(version.etag); // a listing does not fail because of one key
    throw error;
  }
}
