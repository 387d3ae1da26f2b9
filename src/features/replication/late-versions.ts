/**
 * A delete marker can reach a site before the versions that it hides. If lifecycle removed it there as a lone marker,
 * the deleted object would be current once it arrives. These rules prevent that (ADR 0078):
 *
 * 1. A site keeps a marker while an older version may still arrive: `mustKeepMarker`.
 * 2. A sender cannot know whether the target still has a marker, so it sends the marker ahead of an older version:
 *    `markerToSendAhead`.
 * 3. A sender that learns of a marker too late for that sends it afterwards: `mustFollowVersions`.
 *
 * Times are ns since 1970.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { isClientMarker } from "#domain/object/context/marker-origin.ts";
import { REPLICA_KEY, RESENT_KEY, timeOf } from "#domain/object/context/replication-meta.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { isOutstanding } from "#store/storage/xl-meta/replication-status.ts";
import type { RuleCache } from "./rule-cache.ts";
import { isDue, statusesOf } from "./status-edits.ts";

/** A marker outlives every request that was in flight when it was made, or when it last arrived. */
const MARKER_GRACE_NS = 3_600_000_000_000n;
/** No site has removed a younger marker, even if its clock is ahead. */
const FRESH_NS = MARKER_GRACE_NS / 2n;

/** The time before which no change of another site is still waiting to be sent to this bucket, as far as is known. */
export function settledNs(objects: ObjectContext, ruleCache: RuleCache, bucket: string): bigint {
  return BigInt(Math.floor(Math.min(objects.time.nowMs(), ruleCache.receivedUntilMs(bucket)))) * 1_000_000n;
}

/** Whether the version is a delete marker below which another site's version may still arrive. */
export function mustKeepMarker(
  objects: ObjectContext,
  ruleCache: RuleCache,
  bucket: Bucket,
  version: StoredVersion,
): boolean {
  if (!isClientMarker(version)) return false;

  const resentNs = timeOf(version.metaSys, RESENT_KEY);
  const isShared = version.metaSys.has(REPLICA_KEY) || resentNs !== null || ruleCache.rules(bucket).length > 0;
  return isShared && (resentNs ?? version.writeStamp) + MARKER_GRACE_NS > settledNs(objects, ruleCache, bucket.name);
}

/**
 * The marker that the target must have before it gets the versions that are due, or null. `versions`: all of the key,
 * newest first.
 */
export function markerToSendAhead(
  versions: readonly StoredVersion[],
  arn: string,
  nowNs: bigint,
): StoredVersion | null {
  const marker = versions.find(isClientMarker);
  if (marker === undefined) return null;

  const older = versions.slice(versions.indexOf(marker) + 1);
  if (!older.some((version) => !version.isDeleteMarker && !version.isPurged && isDue(version, arn, nowNs))) return null;

  // A new marker that is queued follows its versions at once.
  const isNext = statusesOf(marker).get(arn) === "PENDING" && isFresh(marker.modTimeNs, nowNs);
  return isNext ? null : marker;
}

/**
 * Whether a marker that arrives here must be sent on to a target, because a version from here may reach that target, or
 * may have reached it, after it has removed the marker. `versions`: all of the key.
 */
export function mustFollowVersions(
  markerNs: bigint,
  versions: readonly StoredVersion[],
  arn: string,
  nowNs: bigint,
): boolean {
  return versions.some((version) => {
    const status = statusesOf(version).get(arn);
    if (version.isDeleteMarker || version.modTimeNs > markerNs || status === undefined) return false;
    return isOutstanding(status) || !isFresh(markerNs, nowNs);
  });
}

function isFresh(markerNs: bigint, nowNs: bigint): boolean {
  return nowNs - markerNs < FRESH_NS;
}
