/**
 * Changes metadata of an existing version. Tags, ACLs and object lock use it.
 */
import { present } from "#base/core/assert.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { notFound } from "./context/errors.ts";
import { checkKey } from "./context/names.ts";
import type { TaggingRequest } from "./context/types.ts";
import { requireVisible } from "./get-object.ts";
import { VersionWrite } from "./write-version.ts";

export interface MetadataPatch {
  /** Entries to set. null removes an entry. */
  readonly metaUsr?: ReadonlyMap<string, string | null>;
  readonly metaSys?: ReadonlyMap<string, Uint8Array | null>;
}

/**
 * Changes the named or the latest version. `patchOf` gets the version under the key's lock. Returns the id of the
 * changed version. Throws ObjectError.
 */
export async function patchVersion(
  ctx: ObjectContext,
  request: TaggingRequest,
  patchOf: (current: StoredVersion) => MetadataPatch,
): Promise<{ readonly versionId: string }> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);

  const reads = request.versionId === undefined ? "latest" : { versionId: request.versionId };
  const change = await new VersionWrite(ctx, bucket, request).commit(reads, (current) => {
    if (current === null) throw notFound(request.versionId);
    requireVisible(current, current.versionId); // delete markers cannot be changed
    return { kind: "patch", versionId: current.versionId, ...patchOf(current) };
  });
  return present(change, "a patch").after;
}
