/**
 * Applies the changes without data that another site sends: tags and locks, delete markers, and purges (deletes of a
 * version). All of them may be repeated. The rules are in context/replica-rules.ts. Times are ns since 1970.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { StoredVersion, VersionChange, VersionLookup } from "#store/erasure/store.ts";
import { bucketOf, type ObjectContext } from "../context/context.ts";
import { notFound, ObjectError } from "../context/errors.ts";
import { checkKey } from "../context/names.ts";
import { keepsNullVersions, localId } from "../context/null-versions.ts";
import {
  isNew,
  isSameObject,
  keptUntilMs,
  mergedSettings,
  type ReplicaId,
  resistsPurge,
} from "../context/replica-rules.ts";
import {
  PURGE_STATUS_KEY,
  PURGE_TIME_KEY,
  RESENT_KEY,
  replicaEntries,
  replicationStatusOf,
  SETTINGS,
  type SettingName,
  statusesOf,
  type TimedSettings,
  timeEntry,
  timeOf,
  tombstoneOf,
} from "../context/replication-meta.ts";
import type { ObjectTarget } from "../context/types.ts";
import { displacingNull, type RequireVacant } from "../displace-null.ts";
import { hasObjectLock, locked } from "../object-lock.ts";
import { NULL_VERSION } from "../put-object.ts";
import { VersionWrite } from "../write-version.ts";

const NS_PER_MS = 1_000_000n;

export interface ReplicaVersionTarget extends ObjectTarget {
  /** A UUID or "null". */
  readonly versionId: string;
}

/** Settings as a request carries them. A setting without a time has that of its version. */
export type SentSettings = Readonly<
  Record<SettingName, { readonly values: readonly string[]; readonly timeNs: bigint | null }>
>;

/** Fills in the version's time where a setting has none. */
export function timedSettings(sent: SentSettings, modTimeNs: bigint): TimedSettings {
  const timed = (name: SettingName) => ({ values: sent[name].values, timeNs: sent[name].timeNs ?? modTimeNs });
  return { tags: timed("tags"), retention: timed("retention"), legalHold: timed("legalHold") };
}

/** Refuses, with InvalidRequest, settings with a lock that the bucket would not enforce. */
export function requireLockableSettings(bucket: Bucket, { retention, legalHold }: SentSettings): void {
  if ([...retention.values, ...legalHold.values].some((value) => value !== "") && !hasObjectLock(bucket)) {
    throw new ObjectError("InvalidRequest", "Bucket is missing Object Lock Configuration", { bucket: bucket.name });
  }
}

async function writeOf(ctx: ObjectContext, request: ReplicaVersionTarget): Promise<[VersionWrite, Bucket]> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);
  return [new VersionWrite(ctx, bucket, { ...request, origin: "replica" }), bucket];
}

/**
 * Merges tags, retention and hold into a version, each by its own time. It needs no encryption key. Throws
 * NoSuchVersion if the version has not arrived, so that the sender puts it.
 */
export async function mergeSettings(
  ctx: ObjectContext,
  request: ReplicaVersionTarget & ReplicaId & { readonly settings: SentSettings },
): Promise<void> {
  const { versionId, settings } = request;
  const [write, bucket] = await writeOf(ctx, request);
  requireLockableSettings(bucket, settings);

  await write.commit({ versionId }, (_, versionOf) => {
    const id = localId(bucket, request, versionOf);
    const held = versionOf(id.versionId);
    if (held === null || isNew(id, held)) throw notFound(versionId);
    if (!isSameObject(id, held)) return null;
    return mergedSettings(held, timedSettings(settings, held.modTimeNs), ctx.time.nowMs());
  });
}

/**
 * Stores a delete marker. MinIO sends the same request to remove a marker, but with the time of that removal. So a
 * request with the marker's own time is a repetition, and one with another millisecond is a purge. Throws
 * InvalidBucketState if the bucket has no versioning.
 */
export async function receiveMarker(ctx: ObjectContext, request: ReplicaVersionTarget & ReplicaId): Promise<void> {
  const [write, bucket] = await writeOf(ctx, request);
  if (bucket.versioning.status === "") {
    throw new ObjectError("InvalidBucketState", "A bucket without versioning cannot keep a delete marker.");
  }

  const decide = (versionOf: VersionLookup, requireVacant: RequireVacant): VersionChange | null => {
    const id = localId(bucket, request, versionOf);
    const { versionId, modTimeNs } = id;
    const held = versionOf(versionId, true);
    if (held === null || isNew(id, held)) {
      requireVacant(versionId, versionOf);
      return { kind: "delete-marker", versionId, modTimeNs, metaSys: replicaEntries(ctx.clock.nowNs()) };
    }

    const isRepeated = held.modTimeNs / NS_PER_MS === modTimeNs / NS_PER_MS;
    if (!held.isDeleteMarker || held.isPurged) return null;
    // An older version may follow, and lifecycle must not remove the marker just before it.
    if (isRepeated) return { kind: "patch", versionId, metaSys: new Map([[RESENT_KEY, timeEntry(ctx.clock.nowNs())]]) };
    if (request.versionId === NULL_VERSION) return null;
    return tombstoneFor(ctx, { ...held, holdEndNs: null }, held);
  };

  await displacingNull(ctx, bucket, request, (requireVacant) =>
    write.commit({ versionId: request.versionId }, (_, versionOf) => decide(versionOf, requireVacant)),
  );
}

export interface PurgeRequest extends ReplicaVersionTarget, ReplicaId {
  /** False if `modTimeNs` is only an upper bound of the version's time, as from MinIO or an import. */
  readonly hasExactTime: boolean;
  /** When the version's legal hold was lifted at the source; null = it had none, or the sender does not say. */
  readonly holdEndNs: bigint | null;
}

/**
 * Deletes a version or a marker, and returns whether it was a marker. A null version that the sender cannot have meant
 * stays. A tombstone is left even for an unknown id, because the version may still be on its way. Throws ObjectLocked.
 */
export async function receivePurge(ctx: ObjectContext, request: PurgeRequest): Promise<boolean> {
  const { holdEndNs } = request;
  const [write, bucket] = await writeOf(ctx, request);
  const keepsNull = keepsNullVersions(bucket, request.key);
  let isMarker = false;

  const decide = (versionOf: VersionLookup, requireVacant: RequireVacant): VersionChange | null => {
    const meant = keepsNull ? meantBy(request, versionOf(request.versionId, true)) : request;
    if (meant === null) return null;

    const id = localId(bucket, meant, versionOf);
    const { versionId, modTimeNs } = id;
    const held = versionOf(versionId, true);

    if (held?.isPurged === true && !isNew(id, held)) {
      return { kind: "patch", versionId, metaSys: new Map([[PURGE_TIME_KEY, timeEntry(ctx.clock.nowNs())]]) };
    }
    if (held !== null && versionId === NULL_VERSION && held.modTimeNs > modTimeNs) return null;
    if (keepsNull && isNew(id, held)) {
      // The purged version never arrived. An older null version moves aside, as it does on the sites where it did.
      requireVacant(versionId, versionOf);
      return tombstoneFor(ctx, { ...id, holdEndNs }, null);
    }

    // A refusal would have the source repeat every delete for the whole retention, and MinIO keep the data meanwhile.
    if (held !== null && request.by.sender?.kind === "rule" && keptUntilMs(held, ctx.time.nowMs()) !== null) {
      return null;
    }
    if (held?.isPurged === false && resistsPurge(held, holdEndNs, ctx.time.nowMs())) throw locked(ctx, held);

    isMarker = held?.isDeleteMarker === true && !held.isPurged;
    // Such a bucket has no replication rules. Its only sender is an import, whose requests do not overtake each other.
    if (bucket.versioning.status === "") return held === null ? null : { kind: "delete-version", versionId };
    return tombstoneFor(ctx, { ...id, holdEndNs }, held);
  };

  await displacingNull(ctx, bucket, request, (requireVacant) =>
    write.commit({ versionId: request.versionId }, (_, versionOf) => decide(versionOf, requireVacant)),
  );
  return isMarker;
}

/**
 * Gives the exact time to a purge that lacks it. Returns null if the null version here is not the sender's: it is newer
 * than the purge, or it was written here and never replicated.
 */
function meantBy(request: PurgeRequest, held: StoredVersion | null): PurgeRequest | null {
  if (request.hasExactTime || request.versionId !== NULL_VERSION || held === null) return request;

  const isShared = held.isPurged || ["REPLICA", "COMPLETED"].includes(replicationStatusOf(held.metaSys) ?? "");
  return isShared && held.modTimeNs <= request.modTimeNs ? { ...request, modTimeNs: held.modTimeNs } : null;
}

/**
 * Returns the tombstone for a received purge. The tombstone of a null version takes the sender's time. For a folder it
 * thus also stops older, late versions.
 */
function tombstoneFor(
  ctx: ObjectContext,
  { versionId, modTimeNs, holdEndNs }: Pick<PurgeRequest, "versionId" | "modTimeNs" | "holdEndNs">,
  held: StoredVersion | null,
): VersionChange {
  const metaSys = held?.metaSys ?? new Map<string, Uint8Array>();
  const ownHoldNs = timeOf(metaSys, SETTINGS.legalHold.timeKey);
  return tombstoneOf({
    versionId,
    modTimeNs: held === null || versionId === NULL_VERSION ? modTimeNs : held.modTimeNs,
    holdTimeNs: holdEndNs === null || (ownHoldNs ?? 0n) > holdEndNs ? ownHoldNs : holdEndNs,
    statuses: statusesOf(metaSys, PURGE_STATUS_KEY),
    nowNs: ctx.clock.nowNs(),
  });
}
