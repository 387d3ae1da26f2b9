/**
 * Gives root access to the objects of a bucket whose settings cannot be read (ADR 0046). Only operations that do not
 * depend on the settings qualify: bucket policies never restrict root, and retention and legal hold are stored with
 * each version. Root can therefore read objects and, if the settings are permanently damaged, also delete specific
 * versions and the bucket.
 */

import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { Bucket, Buckets, UnreadableBucket } from "#domain/bucket/catalog.ts";
import { newBucketMetadata } from "#domain/bucket/metadata-format.ts";
import { NEVER_VERSIONED } from "#domain/bucket/versioning.ts";
import type { ObjectContext } from "./context.ts";

export type Rescue = "read" | "delete";

/** Returns a context in which a placeholder stands for the bucket. Throws `unreadable` if the operation cannot run. */
export async function rescueContext(
  ctx: ObjectContext,
  unreadable: UnreadableBucket,
  rescue: Rescue | null,
): Promise<ObjectContext> {
  if (rescue === null || (rescue === "delete" && !unreadable.isDamaged)) throw unreadable;

  const name = unreadable.bucket;
  const directoryNs = await ctx.store.statBucket(name);
  // Without directories the bucket was being removed, and that removal must be able to finish.
  if (directoryNs === null && rescue === "read") throw unreadable;

  const createdNs = directoryNs ?? 0n;
  const placeholder: Bucket = {
    name,
    createdNs,
    versioning: { ...NEVER_VERSIONED, status: "Enabled" }, // so that responses name their versions
    metadata: newBucketMetadata(name, createdNs),
    storedCreated: GO_ZERO_TIME,
    cors: null,
    lifecycle: [],
    notification: [],
    replication: [],
    unreadable,
  };
  return { ...ctx, buckets: withPlaceholder(ctx.buckets, placeholder, unreadable) };
}

function withPlaceholder(catalog: Buckets, placeholder: Bucket, unreadable: UnreadableBucket): Buckets {
  const refuse = (): never => {
    throw unreadable;
  };
  return {
    known: (name) => (name === placeholder.name ? placeholder : null),
    get: (name) => (name === placeholder.name ? Promise.resolve(placeholder) : catalog.get(name)),
    readCurrent: refuse,
    remove: (name) => catalog.remove(name),
    changes: catalog.changes,
    list: refuse,
    stillDamaged: refuse,
    create: refuse,
    replace: refuse,
    keep: refuse,
    setDocument: refuse,
    changeDocuments: refuse,
    setOwnDocuments: refuse,
    stop: refuse,
  };
}
