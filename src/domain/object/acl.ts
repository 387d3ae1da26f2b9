/**
 * Reads and sets the access control list (ACL) of a version. It is stored in the version's metadata under a key that
 * MinIO ignores (bucket/acl.ts).
 */

import { ACL_KEY, type Acl, decodeAcl, encodeAcl, isPrivate } from "#domain/bucket/acl.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { notFound } from "./context/errors.ts";
import { expiryOfVersion, requireAlive } from "./context/expiry.ts";
import { checkKey } from "./context/names.ts";
import type { TaggingRequest, VersionInfo } from "./context/types.ts";
import { versionInfo } from "./context/version-info.ts";
import { readChecked, requireVisible } from "./get-object.ts";
import { patchVersion } from "./patch-version.ts";

/**
 * Returns the ACL and the version that has it. With `toChange`, a delete marker is reported as such even if the request
 * names no version. Throws ObjectError if the bucket or the version does not exist, or if the version is a delete
 * marker.
 */
export async function getObjectAcl(
  ctx: ObjectContext,
  request: TaggingRequest,
  bucketOwner: string,
  toChange = false,
): Promise<{ readonly acl: Acl; readonly info: VersionInfo }> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);

  const version = await readChecked(ctx, request);
  if (version === null) throw notFound(request.versionId);
  requireVisible(version, toChange ? version.versionId : request.versionId);
  requireAlive(ctx, expiryOfVersion(ctx, bucket, request.key, version), request.versionId);

  return {
    acl: decodeAcl(version.metaSys.get(ACL_KEY), bucketOwner),
    info: versionInfo(request.bucket, request.key, version),
  };
}

/** Replaces the ACL by the result of `change`. Returns the id of the changed version. Throws like `getObjectAcl`. */
export async function putObjectAcl(
  ctx: ObjectContext,
  request: TaggingRequest,
  deps: { readonly bucketOwner: string; readonly change: (current: Acl) => Acl },
): Promise<{ readonly versionId: string }> {
  return await patchVersion(ctx, request, (current) => {
    const acl = deps.change(decodeAcl(current.metaSys.get(ACL_KEY), deps.bucketOwner));
    return { metaSys: new Map([[ACL_KEY, storedAcl(acl, deps.bucketOwner)]]) };
  });
}

/** Encodes an ACL. Returns null for the default, a private ACL of the bucket's owner, which is not stored. */
export function storedAcl(acl: Acl, bucketOwner: string): Uint8Array | null {
  return acl.owner === bucketOwner && isPrivate(acl) ? null : encodeAcl(acl);
}
