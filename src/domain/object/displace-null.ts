/**
 * Before a replica takes the id "null" from an older version, that version is copied to its derived id (ADR 0078). The
 * copy and the replacement are two commits, and the second checks the first under the key's lock. A crash between them
 * leaves the version under both ids until the sender retries.
 */

import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Staged, StoredVersion, VersionChange, VersionLookup } from "#store/erasure/store.ts";
import type { ObjectContext } from "./context/context.ts";
import { displacedId, keepsNullVersions } from "./context/null-versions.ts";
import { REMOTE_KEYS, RESTORE_DAYS_KEY, RESTORE_KEY, throughTier } from "./context/remote-data.ts";
import { mergedSettings } from "./context/replica-rules.ts";
import { requireDisplaceable } from "./context/replica-sender.ts";
import { STATUS_KEY, settingsOf, statusEntry, statusesOf, UPLOAD_KEY } from "./context/replication-meta.ts";
import type { ObjectTarget } from "./context/types.ts";
import { requireReplaceable } from "./object-lock.ts";
import { NULL_VERSION } from "./put-object.ts";
import { VersionWrite } from "./write-version.ts";

/** A copy and its check take one attempt each. They are repeated if the null version changes meanwhile. */
const ATTEMPTS = 7;

/** The null version needs a durable copy before it is replaced. */
class NotDisplaced extends Error {
  /** Reports a null version that is in the way. `copy` is null if the version's copy is missing or stale. */
  constructor(readonly copy: StoredVersion | null) {
    super();
  }
}

/**
 * Call it under the key's lock, before a replica is stored under `versionId`. Throws ObjectLocked and AccessDenied if
 * the version that has this id must keep it.
 */
export type RequireVacant = (versionId: string, versionOf: VersionLookup) => void;

/**
 * Runs `commit`. If its `requireVacant` finds a null version in the way, copies that and runs `commit` again. Throws
 * QuorumError if the null version keeps changing.
 */
export async function displacingNull<T>(
  ctx: ObjectContext,
  bucket: Bucket,
  target: ObjectTarget,
  commit: (requireVacant: RequireVacant) => Promise<T>,
): Promise<T> {
  const { key, by } = target;
  let durableId: string | null = null;

  const requireVacant: RequireVacant = (versionId, versionOf) => {
    requireReplaceable(ctx, versionId, versionOf);

    const held = versionId === NULL_VERSION && keepsNullVersions(bucket, key) ? versionOf(versionId, true) : null;
    if (held === null) return;

    // Now, or a sender that is refused later would leave a copy behind.
    if (!held.isPurged && by.sender !== undefined) requireDisplaceable({ sender: by.sender, bucket, key, held });
    if (missingChange(ctx, held, versionOf) !== null) throw new NotDisplaced(null);

    // A node dies while an earlier request commits the copy, which stays without spare shards. The sender retries.
    const copy = versionOf(displacedId(held.modTimeNs));
    if (copy !== null && !copy.isDeleteMarker && copy.versionId !== durableId) throw new NotDisplaced(copy);
  };

  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    try {
      return await commit(requireVacant);
    } catch (error) {
      if (!(error instanceof NotDisplaced)) throw error;

      if (error.copy === null) {
        await copyNull(ctx, bucket, target);
      } else {
        await ctx.store.ensureDurable(bucket.name, key, error.copy);
        durableId = error.copy.versionId;
      }
    }
  }
  throw new QuorumError("WriteQuorum", "the null version keeps changing");
}

async function copyNull(ctx: ObjectContext, bucket: Bucket, { key, by }: ObjectTarget): Promise<void> {
  const { store } = ctx;
  await using reader = await store.openVersion(bucket.name, key, NULL_VERSION);
  const hasData = reader !== null && !reader.version.isDeleteMarker;
  await using staged = hasData ? await store.stageCopy(bucket.name, key, throughTier(ctx, reader)) : null;

  const target = { bucket: bucket.name, key, by: { accessKey: null, signal: by.signal }, origin: "server" } as const;
  await new VersionWrite(ctx, bucket, target).commit({ versionId: NULL_VERSION }, (_, versionOf) => {
    const held = versionOf(NULL_VERSION, true);
    const change = held && missingChange(ctx, held, versionOf);
    if (change !== "put") return change;

    if (held === null || staged === null || held.writeStamp !== reader?.version.writeStamp) return null;
    return copyOf(held, staged);
  });
}

/** What the derived id still lacks of the null version or its tombstone: a change, a put with its data, or nothing. */
function missingChange(
  ctx: ObjectContext,
  held: StoredVersion,
  versionOf: VersionLookup,
): VersionChange | "put" | null {
  const { modTimeNs, metaSys } = held;
  const versionId = displacedId(modTimeNs);
  const copy = versionOf(versionId, true);
  if (copy?.isPurged === true) return null;

  // A tombstone moves too: its purge may still be pending, and it must go on stopping late requests.
  if (held.isPurged || (held.isDeleteMarker && copy === null)) {
    return { kind: "delete-marker", versionId, modTimeNs, metaSys };
  }
  return copy === null ? "put" : catchUp(ctx, held, copy);
}

/** The patch with the settings and pending statuses that the null version has got since it was copied. */
function catchUp(ctx: ObjectContext, held: StoredVersion, copy: StoredVersion): VersionChange | null {
  const merged = mergedSettings(copy, settingsOf(held), ctx.time.nowMs());
  const statuses = statusesOf(copy.metaSys, STATUS_KEY);
  const due = [...statusesOf(held.metaSys, STATUS_KEY)].filter(
    ([arn, status]) => !status.startsWith("COMPLETE") && (merged !== null || !statuses.has(arn)),
  );
  if (due.length === 0) return merged;

  for (const [arn] of due) statuses.set(arn, "PENDING");
  const metaSys = new Map(merged?.metaSys).set(STATUS_KEY, statusEntry(statuses));
  return { ...merged, kind: "patch", versionId: copy.versionId, metaSys };
}

/**
 * Returns the change that stores a null version under its derived id. The copy has its data on the drives, and cannot
 * resume an upload that was begun under the id "null".
 */
function copyOf(held: StoredVersion, staged: Staged): VersionChange {
  const metaUsr = new Map(held.metaUsr);
  for (const name of [RESTORE_KEY, RESTORE_DAYS_KEY]) metaUsr.delete(name);

  const metaSys = new Map(held.metaSys);
  for (const name of [...REMOTE_KEYS, UPLOAD_KEY]) metaSys.delete(name);

  return { kind: "put", versionId: displacedId(held.modTimeNs), modTimeNs: held.modTimeNs, staged, metaUsr, metaSys };
}
