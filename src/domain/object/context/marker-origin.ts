/**
 * Who made a delete marker. A client's marker is replicated; one that lifecycle made stays on its site
 * (docs/features/replication-conflicts.md, ADR 0078). Times are ns since 1970.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { expiryOf, hasExpiration } from "#domain/bucket/lifecycle.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { REPLICA_KEY, STATUS_KEY, timeEntry, timeOf } from "./replication-meta.ts";
import { actualSize, modTimeMs, TAGGING_KEY } from "./version-info.ts";

/** MetaSys entry of a marker that lifecycle made: the time of the version that it expired. */
export const EXPIRED_KEY = "x-minio-internal-sherd-expired";
/** MetaSys entry, without a value, of a client's marker that `looksLikeExpiry` could mistake for lifecycle's. */
const BY_CLIENT_KEY = "x-minio-internal-sherd-by-client";

/** The MetaSys of the marker by which lifecycle expires the version of this time. */
export function expiryEntries(expiredNs: bigint): Map<string, Uint8Array> {
  return new Map([[EXPIRED_KEY, timeEntry(expiredNs)]]);
}

/** The MetaSys of a client's marker. It is empty unless lifecycle makes markers in this bucket too. */
export function clientMarkerEntries(bucket: Bucket): Map<string, Uint8Array> {
  return new Map(hasExpiration(bucket.lifecycle) ? [[BY_CLIENT_KEY, new Uint8Array(0)]] : []);
}

/** Whether lifecycle made this delete marker. Such a marker is never sent, and neither is its removal. */
export function isExpiryMarker({ metaSys }: Pick<StoredVersion, "metaSys">): boolean {
  return metaSys.has(EXPIRED_KEY);
}

/** Whether the version is a delete marker that a client made, on any site. */
export function isClientMarker(version: StoredVersion): boolean {
  return version.isDeleteMarker && !version.isPurged && !isExpiryMarker(version);
}

/** Whether lifecycle made the marker for an older version, and it would hide one of `modTimeNs` too. */
export function hidesUnexpired(marker: StoredVersion, modTimeNs: bigint): boolean {
  const expiredNs = timeOf(marker.metaSys, EXPIRED_KEY);
  return expiredNs !== null && expiredNs < modTimeNs && modTimeNs <= marker.modTimeNs;
}

/**
 * MinIO does not record who made a marker. Returns whether such a marker is one that the bucket's
 * rules would have made. `below` is the next older version of the key, which lifecycle may have removed since.
 */
export function looksLikeExpiry(
  bucket: Bucket,
  key: string,
  marker: StoredVersion,
  below: StoredVersion | undefined,
): boolean {
  const hasKnownOrigin = [EXPIRED_KEY, BY_CLIENT_KEY, STATUS_KEY, REPLICA_KEY].some((name) => marker.metaSys.has(name));
  if (!marker.isDeleteMarker || marker.isPurged || hasKnownOrigin) return false;
  if (marker.modTimeNs < bucket.metadata.updatedAt.lifecycle) return false;

  const rules = bucket.lifecycle.filter(({ filter }) => key.startsWith(filter.prefix));
  if (below === undefined || below.isDeleteMarker) return hasExpiration(rules);

  const tags = new Map(new URLSearchParams(below.metaUsr.get(TAGGING_KEY) ?? ""));
  const due = expiryOf(rules, { key, sizeBytes: actualSize(below), tags, modTimeMs: modTimeMs(below) });
  return due !== null && due.atMs <= modTimeMs(marker);
}
