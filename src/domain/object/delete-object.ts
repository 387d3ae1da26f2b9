/**
 * DeleteObject removes a version, or creates a delete marker if the bucket is versioned and the request names no
 * version. Source: docs/reference/s3.md §4.7.
 */

import { OperatingError } from "#base/core/errors.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isProtected } from "#domain/bucket/object-lock.ts";
import { modeOf } from "#domain/bucket/versioning.ts";
import { isCorruptMetaError } from "#store/erasure/repair/clear-damage.ts";
import type {
  CommitRequest,
  DamagedKeyPolicy,
  StoredVersion,
  VersionChange,
  VersionLookup,
} from "#store/erasure/store.ts";
import { bucketOf, knownBucket, type ObjectContext } from "./context/context.ts";
import { type EtagOf, etagForConditions } from "./context/known-etag.ts";
import { clientMarkerEntries } from "./context/marker-origin.ts";
import { checkKey } from "./context/names.ts";
import { ZERO_ID } from "./context/null-versions.ts";
import { evaluateWriteConditions, hasWriteConditions, preconditionFailed } from "./context/precondition.ts";
import { tombstoneOf } from "./context/replication-meta.ts";
import type { Conditions, DeleteObjectRequest, DeleteObjectResult, Permit } from "./context/types.ts";
import { actualSize, modTimeMs } from "./context/version-info.ts";
import { hasObjectLock, locked, requireReplaceable } from "./object-lock.ts";
import { NULL_VERSION } from "./put-object.ts";
import { requireChangeable, VersionWrite } from "./write-version.ts";

/**
 * Deletes a version or adds a delete marker, and reports which. Throws ObjectError if the bucket is missing, the key is
 * invalid, the version is locked or a condition fails, and QuorumError if too few drives respond.
 */
export async function deleteObject(
  ctx: ObjectContext,
  request: DeleteObjectRequest,
  isAgain = false,
): Promise<DeleteObjectResult> {
  checkKey(request.key);
  const bucket = knownBucket(ctx, request.bucket) ?? (await bucketOf(ctx, request.bucket));
  const write = new VersionWrite(ctx, bucket, request);

  try {
    return await remove(ctx, request, bucket, write);
  } catch (error) {
    if (isAgain || !isCorruptMetaError(error)) throw error;

    const isCleared = await write.clearDamage(damagedKeyPolicyOf(request, bucket));
    if (!isCleared) throw error;
    return await deleteObject(ctx, request, true);
  }
}

async function remove(
  ctx: ObjectContext,
  request: DeleteObjectRequest,
  bucket: Bucket,
  write: VersionWrite,
): Promise<DeleteObjectResult> {
  const { conditions, key, versionId: named } = request;
  const mode = modeOf(bucket.versioning, key);
  const etagOf = await etagForConditions(ctx, request, conditions, named);

  const removal: CommitRequest["decide"] = (current) => {
    requireDeletable(conditions, current, etagOf);
    if (current === null) return null;
    requireUnlocked(ctx, request, current);
    return { kind: "delete-version", versionId: current.versionId };
  };

  if (named !== undefined) {
    const change = await write.commit(
      { versionId: named },
      (current, versionOf) => removal(current, versionOf) ?? purgeOfAbsent(ctx, bucket, request, versionOf),
    );
    if (change === null) await publishNoOp(ctx, bucket, request);
    return { versionId: named, isDeleteMarker: change?.before?.isDeleteMarker === true };
  }

  if (bucket.unreadable !== undefined) throw bucket.unreadable; // the effect depends on the bucket's versioning
  if (mode === "unversioned" || key.endsWith("/")) {
    const change = hasWriteConditions(conditions)
      ? await write.commit("latest", removal)
      : await write.commit({ versionId: NULL_VERSION }, removal, !hasObjectLock(bucket));
    if (change === null) await publishNoOp(ctx, bucket, request);
    return { versionId: null, isDeleteMarker: false };
  }

  const versionId = mode === "enabled" ? ctx.rng.uuid() : NULL_VERSION;
  const change = await write.commit("latest", (current, versionOf) => {
    requireDeletable(conditions, current, etagOf);
    if (current === null && hasWriteConditions(conditions)) return null; // the conditions are about an existing version
    requireReplaceable(ctx, versionId, versionOf);
    return { kind: "delete-marker", versionId, metaSys: clientMarkerEntries(bucket) };
  });
  return change === null ? { versionId: null, isDeleteMarker: false } : { versionId, isDeleteMarker: true };
}

/**
 * Returns the tombstone for the delete of a version that is not here. In a group of sites, a client can delete a
 * version that is still on its way here. The tombstone stops it, and takes the delete to the other sites. Returns null
 * if the delete has no effect.
 */
function purgeOfAbsent(
  ctx: ObjectContext,
  bucket: Bucket,
  request: DeleteObjectRequest,
  versionOf: VersionLookup,
): VersionChange | null {
  const { versionId } = request;
  if (versionId === undefined || !purgesAbsent(ctx, bucket, request)) return null;
  if (versionOf(versionId, true) !== null) return null;

  const nowNs = ctx.clock.nowNs();
  return tombstoneOf({ versionId, modTimeNs: nowNs, holdTimeNs: null, statuses: new Map(), nowNs });
}

/**
 * Returns whether the delete of a missing version leaves a tombstone. Locks and conditions cannot be checked without
 * the version, and the id "null" does not say which one is meant.
 */
function purgesAbsent(ctx: ObjectContext, bucket: Bucket, { versionId, conditions }: DeleteObjectRequest): boolean {
  if (versionId === NULL_VERSION || versionId === ZERO_ID) return false;
  return !hasWriteConditions(conditions) && !hasObjectLock(bucket) && ctx.hooks.hasOtherSites();
}

/**
 * Publishes the NoOP event. A delete of nothing has an event too: it may be the retry of one that ended between its
 * commit and its event.
 */
function publishNoOp(ctx: ObjectContext, bucket: Bucket, request: DeleteObjectRequest): Promise<void> | undefined {
  const { key, by, versionId, origin = "client" } = request;
  if (origin !== "client" || !ctx.hooks.events.isWanted(bucket)) return undefined;
  return ctx.hooks.events.publish([{ name: "s3:ObjectRemoved:NoOP", bucket, key, by, versionId }]);
}

/**
 * Returns what to do with versions that are too damaged to be read. They are kept if they may be locked, or if the
 * request has conditions that cannot be checked.
 */
function damagedKeyPolicyOf({ conditions }: DeleteObjectRequest, bucket: Bucket): DamagedKeyPolicy {
  if (hasObjectLock(bucket) || hasWriteConditions(conditions)) return "keep";
  return bucket.versioning.status === "" ? "remove" : "quarantine";
}

/** Checks that neither a retention nor a legal hold protects the version, and throws ObjectError otherwise. */
function requireUnlocked(ctx: ObjectContext, request: DeleteObjectRequest, current: StoredVersion): void {
  if (isProtected(current.metaUsr, ctx.time.nowMs(), request.bypassGovernance)) throw locked(ctx, current);
}

/**
 * Checks the conditions of a deletion, and throws PreconditionFailed if one does not hold. If-Match requires that the
 * key exists, also with `*` (docs/reference/s3.md §4.1). Conditions on size and time hold if the key does not exist, as
 * on AWS. A delete marker counts as existing for `*`, but has no ETag, size or time that could match.
 */
function requireDeletable(conditions: Conditions, current: StoredVersion | null, etagOf: EtagOf): void {
  if (current === null && conditions.ifMatch === undefined) return;
  if (current?.isDeleteMarker === true && isUnconditional(conditions)) return;

  const found =
    current === null || current.isDeleteMarker
      ? null
      : { etag: etagOf(current), modTimeMs: modTimeMs(current), sizeBytes: actualSize(current) };
  const verdict = evaluateWriteConditions(conditions, found);
  if (verdict !== "go") throw preconditionFailed(verdict === "absent" ? "If-Match" : verdict);

  const hasMoreConditions = conditions.ifMatchSizeBytes !== undefined || conditions.ifMatchModTimeMs !== undefined;
  if (hasMoreConditions && current?.isDeleteMarker === true) throw preconditionFailed("x-amz-if-match-size");
}

function isUnconditional({ ifMatch, ifNoneMatch, ifMatchSizeBytes, ifMatchModTimeMs }: Conditions): boolean {
  const hasMoreConditions =
    ifNoneMatch !== undefined || ifMatchSizeBytes !== undefined || ifMatchModTimeMs !== undefined;
  return !hasMoreConditions && ifMatch?.includes("*") === true;
}

// ---- several versions of one key

/** Bounds the record in the commit log, which names the data directory of each version. */
const VERSIONS_A_COMMIT_MAX = 1000;

export type VersionDeletion = DeleteObjectRequest & { readonly versionId: string };
export type DeletionOutcome = DeleteObjectResult | OperatingError<string>;

/**
 * Like `deleteObject` for each request, but usually in a single commit (ADR 0063). All requests must have the same
 * bucket and key. Permissions, conditions and object locks are checked per version, and a rejected version does not
 * block the others. Returns the outcome of every request.
 */
export async function deleteVersions(
  ctx: ObjectContext,
  requests: readonly VersionDeletion[],
): Promise<ReadonlyMap<VersionDeletion, DeletionOutcome>> {
  const batch = new Batch(ctx);
  for (const request of requests) await batch.add(request);

  try {
    while (batch.pending.size > 0) await batch.commitSome();
  } catch (error) {
    // Fall back to single deletes, which can handle a damaged key.
    for (const request of [...batch.pending.keys()]) {
      const outcome = isCorruptMetaError(error) ? await deleteObject(ctx, request).catch(asOutcome) : asOutcome(error);
      batch.end(request, outcome);
    }
  }
  return batch.outcomes;
}

/** A batch of deletes. As a Permit, it represents the permits of all pending requests. */
class Batch implements Permit {
  readonly outcomes = new Map<VersionDeletion, DeletionOutcome>();
  readonly pending = new Map<VersionDeletion, EtagOf>();

  constructor(private readonly ctx: ObjectContext) {}

  async add(request: VersionDeletion): Promise<void> {
    try {
      this.pending.set(request, await etagForConditions(this.ctx, request, request.conditions, request.versionId));
    } catch (error) {
      this.end(request, asOutcome(error));
    }
  }

  end(request: VersionDeletion, outcome: DeletionOutcome): void {
    this.pending.delete(request);
    this.outcomes.set(request, outcome);
  }

  isCurrent(): boolean {
    return [...this.pending.keys()].every(({ by }) => by.permit?.isCurrent() ?? true);
  }

  async renew(): Promise<void> {
    for (const request of [...this.pending.keys()]) {
      await request.by.permit?.renew().catch((error: unknown) => this.end(request, asOutcome(error)));
    }
  }

  /** Makes at most one commit, and finishes at least one request. */
  async commitSome(): Promise<void> {
    const { bucket, key, by, origin, versionId } = this.pending.keys().next().value as VersionDeletion;
    checkKey(key);

    const caller = { accessKey: by.accessKey, signal: by.signal, source: by.source, permit: this };
    const settings = await bucketOf(this.ctx, bucket);
    const write = new VersionWrite(this.ctx, settings, { bucket, key, origin, by: caller });

    // The key may be read several times. Only the decisions based on the last read count.
    let allowed = new Map<VersionDeletion, StoredVersion>();
    let unchanged = new Map<VersionDeletion, DeletionOutcome>();
    const change = await write.commit({ versionId }, (_, versionOf) => {
      allowed = new Map();
      unchanged = new Map();

      for (const [request, etagOf] of this.pending) {
        if (allowed.size === VERSIONS_A_COMMIT_MAX) break;
        try {
          requireChangeable(request, versionOf);
          const current = versionOf(request.versionId);
          requireDeletable(request.conditions, current, etagOf);
          if (current === null) {
            unchanged.set(request, { versionId: request.versionId, isDeleteMarker: false });
          } else {
            requireUnlocked(this.ctx, request, current);
            allowed.set(request, current);
          }
        } catch (error) {
          unchanged.set(request, asOutcome(error));
        }
      }

      const versionIds = [...new Set([...allowed.values()].map((version) => version.versionId))];
      return versionIds.length === 0 ? null : { kind: "delete-versions", versionIds };
    });

    const absent = [...unchanged].filter(([, outcome]) => !(outcome instanceof Error));
    await Promise.all(absent.map(([request]) => this.deleteAbsent(settings, request)));
    for (const [request, outcome] of unchanged) this.end(request, outcome);

    const removed = new Set(change?.after.removed);
    for (const [request, version] of allowed) {
      if (removed.has(version.versionId)) {
        this.end(request, { versionId: request.versionId, isDeleteMarker: version.isDeleteMarker });
      }
    }
  }

  private async deleteAbsent(bucket: Bucket, request: VersionDeletion): Promise<void> {
    if (purgesAbsent(this.ctx, bucket, request)) await deleteObject(this.ctx, request);
    else await publishNoOp(this.ctx, bucket, request);
  }
}

function asOutcome(error: unknown): OperatingError<string> {
  if (error instanceof OperatingError) return error;
  throw error;
}
