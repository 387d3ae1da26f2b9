/**
 * Lifecycle can expire a version while its successor is still on the way from another site. The successor is older than
 * lifecycle's delete marker, and would be hidden and then removed as noncurrent. So the marker is removed before the
 * successor is stored (ADR 0078). If the rules expire the successor too, lifecycle makes a new marker.
 */

import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { VersionLookup } from "#store/erasure/store.ts";
import type { ObjectContext } from "./context/context.ts";
import { hidesUnexpired } from "./context/marker-origin.ts";
import type { ObjectTarget } from "./context/types.ts";
import { VersionWrite } from "./write-version.ts";

/** A pass of lifecycle can make the marker again between the two commits. */
const ATTEMPTS = 4;

/** A marker of lifecycle would hide the replica of this time. */
class HiddenByExpiry extends Error {
  constructor(readonly modTimeNs: bigint) {
    super();
  }
}

/**
 * Checks that no expiry marker would wrongly hide a replica, and throws HiddenByExpiry otherwise. Call it under the
 * key's lock, within `liftingExpiry`, before a replica of `modTimeNs` is stored.
 */
export function requireUnhidden(bucket: Bucket, modTimeNs: bigint, versionOf: VersionLookup): void {
  const hasHadLifecycle = bucket.lifecycle.length > 0 || bucket.metadata.updatedAt.lifecycle > 0n;
  if (hasHadLifecycle && versionOf.all().some((version) => hidesUnexpired(version, modTimeNs))) {
    throw new HiddenByExpiry(modTimeNs);
  }
}

/**
 * Runs `commit`. If its `requireUnhidden` finds a marker in the way, removes that and runs `commit` again. Throws
 * QuorumError if the key keeps expiring.
 */
export async function liftingExpiry<T>(
  ctx: ObjectContext,
  bucket: Bucket,
  target: ObjectTarget,
  commit: () => Promise<T>,
): Promise<T> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    try {
      return await commit();
    } catch (error) {
      if (!(error instanceof HiddenByExpiry)) throw error;
      await removeMarker(ctx, bucket, target, error.modTimeNs);
    }
  }
  throw new QuorumError("WriteQuorum", "the key keeps expiring");
}

async function removeMarker(
  ctx: ObjectContext,
  bucket: Bucket,
  { key, by }: ObjectTarget,
  modTimeNs: bigint,
): Promise<void> {
  const caller = { accessKey: null, signal: by.signal };
  const target = { bucket: bucket.name, key, by: caller, origin: "server", cause: "lifecycle" } as const;

  await new VersionWrite(ctx, bucket, target).commit("latest", (_, versionOf) => {
    const marker = versionOf.all().find((version) => hidesUnexpired(version, modTimeNs));
    return marker === undefined ? null : { kind: "delete-version", versionId: marker.versionId };
  });
}
