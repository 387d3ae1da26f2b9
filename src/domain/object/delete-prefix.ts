/**
 * Deletes all versions of a key and of all keys below it, or of a whole bucket. This is MinIO's forced delete. It works
 * page by page; if it fails, the pages before are deleted. Callers must refuse it for buckets with object lock. Source:
 * docs/reference/s3.md §4.7, §4.11.
 */

import { mapLimit } from "#base/core/map-limit.ts";
import { Pace } from "#base/core/pace.ts";
import type { ListedKey } from "#store/erasure/store.ts";
import { auditObject } from "./audit.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { checkKey } from "./context/names.ts";
import type { Caller, ObjectTarget } from "./context/types.ts";
import { deleteVersions, type VersionDeletion } from "./delete-object.ts";

const KEYS_AT_ONCE = 1000;
const DELETES_AT_ONCE = 16;

export interface DeletePrefixRequest extends ObjectTarget {
  /**
   * If the key ends with a slash, the keys with this prefix are deleted. Otherwise the key and all keys below `key/`
   * are. "" deletes everything in the bucket.
   */
  readonly key: string;
  /**
   * Throws if the caller may not delete the version, and otherwise returns who deletes it. It is called for all
   * versions of a page before any of them is deleted.
   */
  readonly authorize: (key: string, versionId: string) => Promise<Caller>;
}

/**
 * Deletes every version under `request.key`. Not atomic. Throws ObjectError if the bucket is missing or a deletion is
 * refused, and QuorumError if too few drives respond.
 */
export async function deletePrefix(ctx: ObjectContext, request: DeletePrefixRequest): Promise<void> {
  await bucketOf(ctx, request.bucket);
  if (request.key !== "") checkKey(request.key);
  for await (const keys of pages(ctx, request)) await removeAll(ctx, request, keys);
}

async function* pages(ctx: ObjectContext, request: DeletePrefixRequest): AsyncGenerator<readonly ListedKey[]> {
  const { key } = request;
  const isFolder = key === "" || key.endsWith("/");
  if (!isFolder) {
    const { entries } = await page(ctx, request, { prefix: key, after: "", limit: 1 });
    const [first] = entries;
    if (first?.key === key) yield [first];
  }

  const prefix = isFolder ? key : `${key}/`;
  for (let after = ""; ; ) {
    const { entries, isTruncated, next } = await page(ctx, request, { prefix, after, limit: KEYS_AT_ONCE });
    yield entries;
    if (!isTruncated) return;
    after = next;
  }
}

function page(
  ctx: ObjectContext,
  { bucket, by: { signal } }: DeletePrefixRequest,
  at: { readonly prefix: string; readonly after: string; readonly limit: number },
): ReturnType<ObjectContext["store"]["list"]> {
  return ctx.store.list({ bucket, signal, delimiter: "", inclusive: false, allVersions: true, ...at });
}

async function removeAll(ctx: ObjectContext, request: DeletePrefixRequest, keys: readonly ListedKey[]): Promise<void> {
  const pace = new Pace(ctx.clock);
  const { bucket } = request;
  const byKey: VersionDeletion[][] = [];
  for (const { key, versions } of keys) {
    const deletions: VersionDeletion[] = [];
    for (const { versionId } of versions) {
      await pace.pause(); // evaluating a policy for each key takes time
      request.by.signal.throwIfAborted();
      const by = await request.authorize(key, versionId);
      deletions.push({ bucket, key, versionId, by, conditions: {}, bypassGovernance: false });
    }
    byKey.push(deletions);
  }

  await mapLimit(byKey, DELETES_AT_ONCE, async (deletions) => {
    const outcomes = await deleteVersions(ctx, deletions);

    for (const [deletion, outcome] of outcomes) {
      if (!(outcome instanceof Error)) auditObject(ctx, request.by, "DeleteObject", deletion);
    }
    for (const outcome of outcomes.values()) if (outcome instanceof Error) throw outcome;
  });
}
