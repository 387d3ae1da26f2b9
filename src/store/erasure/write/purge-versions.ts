/**
 * Removals that depend on other versions of the key, as an expiry does (docs/internals/special-cases.md §1).
 *
 * Drive 3 of three has missed a version. Its expiry is sent, and is late. A DELETE on drives 2 and 3 makes the version
 * current. Then drive 1 takes the expiry, and a resolver counts drive 3 for it, because that lacks the version. Such a
 * drive does not count for a patch. So a patch turns the versions into tombstones, which can be removed at any time.
 */

import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { counted } from "#base/core/formats/counted.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { PURGE_STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import { NULL_VERSION_ID } from "#store/storage/xl-meta/uuid.ts";
import { STAMP_KEY, stampEntry } from "#store/storage/xl-meta/version-stamp.ts";
import { quorumsOf } from "../set/quorum.ts";
import type { CommitRequest, Committed } from "../store.ts";
import { batchOf, type LockedKey, patchVersions } from "./change-version.ts";

/** The purge status of a tombstone that no target is waiting for. It names no ARN. */
export const NO_TARGETS = "=COMPLETE;";
const PURGED = new Map([[PURGE_STATUS_KEY, Buffer.from(NO_TARGETS)]]);

/**
 * Like `removeVersions`, but leaves tombstones. Null: nothing was done, because `removeVersions` is safe. Throws
 * QuorumError if too few drives have the version or accept the change.
 */
export async function purgeIfMissed(at: LockedKey, versionIds: readonly string[]): Promise<Committed | null> {
  const versions = at.located?.versions ?? [];
  const isUnversioned = versions.every(({ merged }) => merged.header.hasId(NULL_VERSION_ID));
  if (isUnversioned) return null;

  const batch = batchOf(versions, versionIds);
  const [first] = batch;
  if (first === undefined) return null;

  const { set } = first;
  const { copies } = first.merged;
  if (copies.length === set.size) return null;

  // A patch that cannot reach its quorum would block the key if this node died. The error has the key healed.
  if (copies.length < quorumsOf({ kind: "patch" }, set).spareQuorum) {
    throw new QuorumError("WriteQuorum", `the version is on only ${counted(copies.length, "drive")}`, {
      lacksVersion: true,
    });
  }

  const removed = batch.map(({ merged }) => merged.header.versionId);
  const patches = removed.map((versionId) => ({ kind: "patch", versionId, metaSys: PURGED }) as const);
  const { versionId, modTimeNs, stamp } = await patchVersions(at, patches);
  return { versionId, modTimeNs, stamp, removed };
}

/** Removes the tombstones that `purged` has left, unless replication has changed them since, and so needs them. */
export function removalOfTombstones({ bucket, key }: CommitRequest, purged: Committed): CommitRequest {
  const stamp = stampEntry(purged.stamp);

  const decide: CommitRequest["decide"] = (_, versionOf) => {
    const left = versionOf.all().filter(({ isPurged, metaSys }) => isPurged && isEqual(metaSys.get(STAMP_KEY), stamp));
    return left.length === 0 ? null : { kind: "delete-versions", versionIds: left.map(({ versionId }) => versionId) };
  };
  return { bucket, key, reads: { versionId: purged.versionId }, decide, signal: NEVER_ABORTED };
}

function isEqual(entry: Uint8Array | undefined, other: Uint8Array): boolean {
  return entry !== undefined && Buffer.compare(entry, other) === 0;
}
