/**
 * Two sites can each have a null version of one key, written before versioning was enabled. Neither may destroy the
 * other. The newest keeps the id "null", and every older one gets an id that is derived from its time (ADR 0078). The
 * two names denote the same version, so a request finds it under either. Times are ns since 1970.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { modeOf } from "#domain/bucket/versioning.ts";
import type { VersionLookup } from "#store/erasure/store.ts";
import type { ReplicaId } from "./replica-rules.ts";

/** On the drives this id is the null version. Nothing may be stored under it. */
export const ZERO_ID = "00000000-0000-0000-0000-000000000000";

/** Whether older null versions of this key are kept. Elsewhere any write replaces the null version, a client's too. */
export function keepsNullVersions(bucket: Bucket, key: string): boolean {
  return modeOf(bucket.versioning, key) === "enabled";
}

/** The id of a null version that a newer one has displaced: a UUID of version 8 with the time, and "null" in ASCII. */
export function displacedId(modTimeNs: bigint): string {
  const hex = BigInt.asUintN(64, modTimeNs).toString(16).padStart(16, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(12, 15)}-8${hex.slice(15)}00-00006e756c6c`;
}

/** Whether `displacedId` has made this id. */
export function isDisplacedId(versionId: string): boolean {
  return versionId.endsWith("00-00006e756c6c");
}

/** Returns the name under which the sender's version is stored here, or is to be stored. */
export function localId(
  bucket: Bucket,
  sent: ReplicaId & { readonly key: string },
  versionOf: VersionLookup,
): ReplicaId {
  const { versionId, modTimeNs } = sent;
  if (!keepsNullVersions(bucket, sent.key)) return { versionId, modTimeNs };

  const held = versionOf("null", true);
  if (versionId !== "null") {
    // The sender has displaced the version, and this site has not yet.
    const isHeld = held !== null && versionId === displacedId(held.modTimeNs) && versionOf(versionId, true) === null;
    return isHeld ? { versionId: "null", modTimeNs: held.modTimeNs } : { versionId, modTimeNs };
  }

  if (held?.modTimeNs === modTimeNs) return { versionId, modTimeNs };

  const displaced = displacedId(modTimeNs);
  const isDisplaced = (held !== null && held.modTimeNs > modTimeNs) || versionOf(displaced, true) !== null;
  return { versionId: isDisplaced ? displaced : versionId, modTimeNs };
}
