/**
 * Reads, sets and removes object tags. They are stored URL-encoded in the version's metadata.
 */

import { bucketOf, type ObjectContext } from "./context/context.ts";
import { notFound } from "./context/errors.ts";
import { expiryOfVersion, requireAlive } from "./context/expiry.ts";
import { checkKey } from "./context/names.ts";
import { changeTimeEntry } from "./context/replication-meta.ts";
import type { TaggingRequest, VersionInfo } from "./context/types.ts";
import { TAGGING_KEY, versionInfo } from "./context/version-info.ts";
import { readChecked, requireVisible } from "./get-object.ts";
import { patchVersion } from "./patch-version.ts";

/** Returns the version with its tags. Throws ObjectError for a delete marker, because it has no tags. */
export async function getTagging(ctx: ObjectContext, request: TaggingRequest): Promise<VersionInfo> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);

  const version = await readChecked(ctx, request);
  if (version === null) throw notFound(request.versionId);
  requireVisible(version, version.versionId); // delete markers have no tags
  requireAlive(ctx, expiryOfVersion(ctx, bucket, request.key, version), request.versionId);
  return versionInfo(request.bucket, request.key, version);
}

/**
 * Sets the tags, or removes them if `tagging` is "". Returns the id of the changed version. Throws ObjectError if the
 * bucket or the version does not exist, or if the version is a delete marker.
 */
export async function putTagging(
  ctx: ObjectContext,
  request: TaggingRequest & { readonly tagging: string },
): Promise<{ readonly versionId: string }> {
  const metaUsr = new Map([[TAGGING_KEY, request.tagging === "" ? null : request.tagging]]);
  return await patchVersion(ctx, request, (current) => ({
    metaUsr,
    metaSys: changeTimeEntry(current, "tags", ctx.clock.nowNs()),
  }));
}
