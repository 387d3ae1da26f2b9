/**
 * The rules for merging a change from another site with what is stored here (ADR 0078). They are pure, and applying the
 * same changes twice or in another order gives the same state. Times are ns since 1970.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isProtected, LOCK_HOLD_KEY, retentionOf } from "#domain/bucket/object-lock.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { ObjectError } from "./errors.ts";
import {
  KEPT_UNTIL_KEY,
  outranks,
  SETTING_NAMES,
  SETTINGS,
  settingOf,
  type TimedSetting,
  type TimedSettings,
  timeEntry,
  timeOf,
} from "./replication-meta.ts";

/** Identifies a version on all sites. The time is needed for the null version, which writes replace. */
export interface ReplicaId {
  /** A UUID or "null". */
  readonly versionId: string;
  readonly modTimeNs: bigint;
}

/**
 * Checks that the bucket can hold a version with this id, and throws InvalidBucketState otherwise. Any bucket holds a
 * null version.
 */
export function requireVersioned(bucket: Bucket, versionId: string): void {
  if (versionId !== "null" && bucket.versioning.status === "") {
    throw new ObjectError("InvalidBucketState", "A bucket without versioning cannot keep the version id of a replica.");
  }
}

/**
 * Whether a replica is to be stored. `held` is the version or tombstone with its id. Only the null version is ever
 * replaced, and only by a newer one; null-versions.ts says what becomes of the older.
 */
export function isNew({ versionId, modTimeNs }: ReplicaId, held: StoredVersion | null): boolean {
  return held === null || (versionId === "null" && held.modTimeNs < modTimeNs);
}

/** The error for a replica that is not new. Senders take it for success. */
export function replicaExistsError(): ObjectError {
  return new ObjectError("PreconditionFailed", "The bucket has this version already, or has deleted it.");
}

/** Whether `held` is the very object that the sender means, and not a marker or another null version. */
export function isSameObject({ versionId, modTimeNs }: ReplicaId, held: StoredVersion): boolean {
  return !held.isDeleteMarker && !held.isPurged && (versionId !== "null" || held.modTimeNs === modTimeNs);
}

/**
 * The patch that takes over those of the sent settings that outrank the stored ones; null if none does. Throws
 * ClockAhead if the patch would replace a COMPLIANCE retention that has not ended here yet.
 */
export function mergedSettings(
  held: StoredVersion,
  sent: TimedSettings,
  nowMs: number,
): Extract<VersionChange, { kind: "patch" }> | null {
  const metaUsr = new Map<string, string | null>();
  const metaSys = new Map<string, Uint8Array>();

  for (const name of SETTING_NAMES) {
    const setting = sent[name];
    if (!outranks(name, setting, settingOf(held, name))) continue;
    if (name === "retention" && shortensDefault(held, setting, nowMs)) continue;
    if (name === "retention" && setting.values[0] !== "COMPLIANCE") requireComplianceOver(held, nowMs);

    for (const [i, entry] of SETTINGS[name].names.entries()) metaUsr.set(entry, setting.values[i] || null);
    metaSys.set(SETTINGS[name].timeKey, timeEntry(setting.timeNs));
  }
  return metaSys.size === 0 ? null : { kind: "patch", versionId: held.versionId, metaUsr, metaSys };
}

/**
 * When the default retention that a replica got on arrival ends, in ms since 1970. Null if it got none, or if that has
 * ended or was lifted here. Until then its source can neither delete it nor shorten the retention, in either mode.
 */
export function keptUntilMs({ metaSys, metaUsr }: StoredVersion, nowMs: number): number | null {
  const defaultNs = timeOf(metaSys, KEPT_UNTIL_KEY);
  const retention = retentionOf(metaUsr);
  if (defaultNs === null || retention === null) return null;

  const untilMs = Math.min(Number(defaultNs / 1_000_000n), Date.parse(retention.until));
  return untilMs > nowMs ? untilMs : null;
}

function shortensDefault(held: StoredVersion, { values: [, until = ""] }: TimedSetting, nowMs: number): boolean {
  const keptMs = keptUntilMs(held, nowMs);
  return keptMs !== null && (until === "" || Date.parse(until) < keptMs);
}

/**
 * Checks that the version is not under COMPLIANCE, and throws ClockAhead otherwise. A sender whose clock is ahead sees
 * a COMPLIANCE retention end before this site does. It has to retry.
 */
function requireComplianceOver({ metaUsr }: StoredVersion, nowMs: number): void {
  const retention = retentionOf(metaUsr);
  if (retention?.mode === "COMPLIANCE" && !(Date.parse(retention.until) <= nowMs)) {
    throw new ObjectError("ClockAhead", "The retention that this change replaces has not ended at this site yet.");
  }
}

/**
 * Whether a lock forbids a replicated delete. GOVERNANCE does not: the source has checked it. `holdEndNs` is when the
 * hold was lifted at the source. An older hold here does not count, because "hold off, then delete" arrives as one
 * request.
 */
export function resistsPurge(held: StoredVersion, holdEndNs: bigint | null, nowMs: number): boolean {
  const locks = new Map(held.metaUsr);
  if (holdEndNs !== null && holdEndNs > settingOf(held, "legalHold").timeNs) locks.delete(LOCK_HOLD_KEY);
  return isProtected(locks, nowMs, true);
}
