/**
 * Applies a bucket's lifecycle rules to a version. Readers do not see an expired version, even before it is removed.
 * Source: docs/reference/s3.md §4.13.2.
 */

import type { Bucket } from "#domain/bucket/catalog.ts";
import { type Due, expiryOf, hasExpiration } from "#domain/bucket/lifecycle.ts";
import { isProtected } from "#domain/bucket/object-lock.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { ObjectContext } from "./context.ts";
import { notFound } from "./errors.ts";
import { STATUS_KEY, statusesOf } from "./replication-meta.ts";
import { actualSize, modTimeMs, TAGGING_KEY } from "./version-info.ts";

/**
 * Returns when the version expires. null if it never does, is not the current version, or is protected by object lock.
 */
export function expiryOfVersion(ctx: ObjectContext, bucket: Bucket, key: string, version: StoredVersion): Due | null {
  if (bucket.lifecycle.length === 0 || !version.isLatest || version.isDeleteMarker) return null;
  if (isProtected(version.metaUsr, ctx.time.nowMs(), false)) return null;

  const due = expiryOf(bucket.lifecycle, {
    key,
    sizeBytes: actualSize(version),
    tags: new Map(new URLSearchParams(version.metaUsr.get(TAGGING_KEY) ?? "")),
    modTimeMs: modTimeMs(version),
  });
  return isExpired(ctx, due) && awaitsReplication(ctx, bucket, key, version) ? null : due;
}

/** Whether a replication target still lacks the version. Until it has it, the version is neither hidden nor removed. */
export function awaitsReplication(ctx: ObjectContext, bucket: Bucket, key: string, version: StoredVersion): boolean {
  const statuses = [...statusesOf(version.metaSys, STATUS_KEY).values()];
  const isUnsent = statuses.some((status) => status === "PENDING" || status === "FAILED");
  return isUnsent || ctx.hooks.holds(bucket, key, version);
}

export function isExpired(ctx: ObjectContext, due: Due | null): boolean {
  return due !== null && due.atMs <= ctx.time.nowMs();
}

/** Hides an expired current version, by throwing NoSuchKey. A request that names a version can still read it. */
export function requireAlive(ctx: ObjectContext, due: Due | null, versionId: string | undefined): void {
  if (versionId === undefined && isExpired(ctx, due)) throw notFound(undefined);
}

/** Returns when a new version will expire, or null. */
export function expiryOfNew(
  bucket: Bucket,
  key: string,
  made: { readonly sizeBytes: number; readonly tagging: string; readonly modTimeNs: bigint },
): Due | null {
  if (!hasExpiration(bucket.lifecycle)) return null;
  return expiryOf(bucket.lifecycle, {
    key,
    sizeBytes: made.sizeBytes,
    tags: new Map(new URLSearchParams(made.tagging)),
    modTimeMs: Number(made.modTimeNs / 1_000_000n),
  });
}
