/**
 * The rules for a replicated change that depend on who sends it. The request's headers do not say what it will do to
 * the stored version, so it is authorized by its effect, under the key's lock (ADR 0078, ADR 0131).
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { LifecycleRule } from "#domain/bucket/lifecycle.ts";
import {
  LOCK_HOLD_KEY,
  LOCK_MODE_KEY,
  LOCK_UNTIL_KEY,
  legalHoldOf,
  mayChangeRetention,
  retentionOf,
} from "#domain/bucket/object-lock.ts";
import type { StoredVersion, VersionChange, VersionLookup } from "#store/erasure/store.ts";
import { ObjectError } from "./errors.ts";
import { isTombstone, SETTINGS, settingOf, timeOf } from "./replication-meta.ts";
import type { Sender } from "./types.ts";
import type { EqualRequest } from "./user-rights.ts";
import { TAGGING_KEY } from "./version-info.ts";

/** MetaSys entry, without a value, of a version or delete marker that `sherd import` has stored here. */
const IMPORTED_KEY = "x-minio-internal-sherd-imported";
/** MetaSys entries with the time that an import last gave to a lock. A lock with another time is not the import's. */
const IMPORTED_LOCK_KEYS = { retention: `${IMPORTED_KEY}-retention`, legalHold: `${IMPORTED_KEY}-legalhold` };
const LOCK_NAMES = ["retention", "legalHold"] as const;

/** Lifecycle counts whole days, so a replica that is less late than this gains its sender little. */
const LATE_MS = 86_400_000;

/** A stored version that a sender is about to change or remove. */
interface Affected {
  readonly sender: Sender;
  readonly bucket: Bucket;
  readonly key: string;
  readonly held: StoredVersion;
}

interface LockedKey {
  readonly bucket: Bucket;
  readonly key: string;
  readonly versionOf: VersionLookup;
  readonly nowMs: number;
}

type OnVersion = Pick<EqualRequest, "action" | "orElse" | "headers">;

/**
 * Returns the change to commit. Throws AccessDenied if the sender could not do the same to the stored version by
 * ordinary requests, PreconditionFailed if an import would remove a version that no import has stored, and ObjectLocked
 * if it would end a lock that no import has set.
 */
export function changeBy(sender: Sender, change: VersionChange, at: LockedKey): VersionChange {
  if (change.kind === "delete-versions" || change.kind === "patch-versions") return change;

  const held = at.versionOf(change.versionId);
  if (held !== null) requireEffect({ sender, bucket: at.bucket, key: at.key, held }, change, at.nowMs);

  const aged = sender.isNamed ? null : agedBy(change, at);
  if (aged !== null) {
    requireNotDenied({ sender, bucket: at.bucket, key: at.key, held: aged }, { action: "s3:DeleteObject" });
  }

  if (sender.kind !== "import") return change;
  if (change.kind === "patch") {
    if (held !== null) requireOwnLocksKept(held, patched(held.metaUsr, change.metaUsr ?? new Map()), at.nowMs);
    return { ...change, metaSys: withImportedLocks(change.metaSys ?? new Map()) };
  }

  if (change.kind !== "delete-version" && !isTombstone(change)) {
    return { ...change, metaSys: new Map(change.metaSys).set(IMPORTED_KEY, new Uint8Array(0)) };
  }

  // What a client wrote at another site is a replica too, and the import's source has never had it.
  if (held !== null && !held.metaSys.has(IMPORTED_KEY)) {
    throw new ObjectError("PreconditionFailed", "The version was not stored by an import.");
  }
  if (held !== null) requireOwnLocksKept(held, new Map(), at.nowMs);
  return change;
}

/**
 * Refuses an import that weakens a lock which was set on this server. An import's source knows nothing of a lock that a
 * client has set here, so it cannot have lifted it.
 */
function requireOwnLocksKept(held: StoredVersion, after: ReadonlyMap<string, string>, nowMs: number): void {
  const isOwn = (name: (typeof LOCK_NAMES)[number]): boolean =>
    settingOf(held, name).timeNs !== (timeOf(held.metaSys, IMPORTED_LOCK_KEYS[name]) ?? held.modTimeNs);
  const endMs = (locks: ReadonlyMap<string, string>): number => Date.parse(retentionOf(locks)?.until ?? "") || 0;

  const endsHold = legalHoldOf(held.metaUsr) === "ON" && legalHoldOf(after) !== "ON";
  const shortens = endMs(held.metaUsr) > Math.max(nowMs, endMs(after));
  if ((endsHold && isOwn("legalHold")) || (shortens && isOwn("retention"))) {
    const message = "The version has a lock that was set on this server. An import does not lift it.";
    throw new ObjectError("ObjectLocked", message, { versionId: held.versionId });
  }
}

/** Returns the MetaSys of an import's patch, with the entries that mark the locks in it as imported. */
function withImportedLocks(metaSys: ReadonlyMap<string, Uint8Array | null>): Map<string, Uint8Array | null> {
  const marked = new Map(metaSys);
  for (const name of LOCK_NAMES) {
    const time = metaSys.get(SETTINGS[name].timeKey);
    if (time !== undefined) marked.set(IMPORTED_LOCK_KEYS[name], time);
  }
  return marked;
}

function patched(before: ReadonlyMap<string, string>, patch: ReadonlyMap<string, string | null>): Map<string, string> {
  const after = new Map(before);
  for (const [name, value] of patch) {
    if (value === null) after.delete(name);
    else after.set(name, value);
  }
  return after;
}

/**
 * Checks that the sender may displace the null version. Throws AccessDenied if a policy protects the null version from
 * deletion, and a replica would take its id. No client can do that while versioning is enabled. It needs no Allow,
 * because the version is kept under another id.
 */
export function requireDisplaceable(affected: Affected): void {
  requireNotDenied(affected, { action: "s3:DeleteObject" });
}

/**
 * Returns the version that a backdated change would hand to lifecycle early, or null. A version's days as a noncurrent
 * one count from the time of its successor, so whoever chooses that time could otherwise remove it despite a Deny.
 */
function agedBy(change: VersionChange, { bucket, key, versionOf, nowMs }: LockedKey): StoredVersion | null {
  if ((change.kind !== "put" && change.kind !== "delete-marker") || isTombstone(change)) return null;
  const { modTimeNs } = change;
  if (modTimeNs === undefined || nowMs - Number(modTimeNs / 1_000_000n) < LATE_MS) return null;

  const countsDays = ({ isEnabled, filter, noncurrent, markerDays, expiration }: LifecycleRule): boolean => {
    const allVersionsDays = expiration?.allVersions === true ? expiration.days : null;
    return isEnabled && key.startsWith(filter.prefix) && (noncurrent?.days ?? markerDays ?? allVersionsDays) !== null;
  };
  if (!bucket.lifecycle.some(countsDays)) return null;

  return versionOf.all().find((version) => !version.isPurged && version.modTimeNs <= modTimeNs) ?? null;
}

function requireEffect(affected: Affected, change: VersionChange, nowMs: number): void {
  if (change.kind === "patch") {
    requireSettings(affected, change.metaUsr ?? new Map(), nowMs);
  } else if (change.kind === "delete-version" || isTombstone(change)) {
    requireRemoval(affected, nowMs);
  } else if (affected.bucket.versioning.status === "Enabled") {
    // A null version is replaced. Without versioning, any client's write does that.
    requireDisplaceable(affected);
  }
}

function requireRemoval(affected: Affected, nowMs: number): void {
  const { metaUsr } = affected.held;
  requireAllowed(affected, { action: "s3:DeleteObject" });
  if (metaUsr.get(LOCK_HOLD_KEY) === "ON") requireHold(affected, "OFF");
  requireBypass(affected, new Map(), nowMs);
}

/**
 * Checks that the sender may change the tags, retention and legal hold in the patch. Only what differs counts: a sender
 * repeats all settings with each change, and clears those that it leaves out.
 */
function requireSettings(affected: Affected, patch: ReadonlyMap<string, string | null>, nowMs: number): void {
  const before = affected.held.metaUsr;
  const after = patched(before, patch);
  const differs = (name: string): boolean => (before.get(name) ?? "") !== (after.get(name) ?? "");

  if (differs(TAGGING_KEY)) {
    const headers = { "x-amz-tagging": after.get(TAGGING_KEY) };
    requireAllowed(affected, { action: "s3:PutObjectTagging", orElse: "s3:ReplicateTags", headers });
    if (!after.has(TAGGING_KEY)) requireNotDenied(affected, { action: "s3:DeleteObjectTagging" });
  }

  if (differs(LOCK_MODE_KEY) || differs(LOCK_UNTIL_KEY)) {
    const headers = {
      "x-amz-object-lock-mode": after.get(LOCK_MODE_KEY),
      "x-amz-object-lock-retain-until-date": after.get(LOCK_UNTIL_KEY),
    };
    requireAllowed(affected, { action: "s3:PutObjectRetention", headers });
    requireBypass(affected, after, nowMs);
  }

  if (differs(LOCK_HOLD_KEY)) requireHold(affected, after.get(LOCK_HOLD_KEY) ?? "OFF");
}

function requireHold(affected: Affected, status: string): void {
  requireAllowed(affected, { action: "s3:PutObjectLegalHold", headers: { "x-amz-object-lock-legal-hold": status } });
}

/**
 * Checks that no policy denies the sender a bypass of GOVERNANCE that the change needs. The source has checked the
 * right to bypass GOVERNANCE, and MinIO's policy for replication does not grant it.
 */
function requireBypass(affected: Affected, after: ReadonlyMap<string, string>, nowMs: number): void {
  const current = retentionOf(affected.held.metaUsr);
  if (current?.mode === "GOVERNANCE" && !mayChangeRetention(current, retentionOf(after), nowMs, false)) {
    requireNotDenied(affected, { action: "s3:BypassGovernanceRetention" });
  }
}

function requireAllowed(affected: Affected, request: OnVersion): void {
  if (verdictOn(affected, request) !== "allow") throw refusal(request);
}

function requireNotDenied(affected: Affected, request: OnVersion): void {
  if (verdictOn(affected, request) === "deny") throw refusal(request);
}

function verdictOn({ sender, bucket, key, held }: Affected, request: OnVersion): "allow" | "deny" | "none" {
  return sender.rights().verdictOn({ ...request, bucket, object: { kind: "version", key, version: held } });
}

function refusal({ action }: OnVersion): ObjectError {
  return new ObjectError("AccessDenied", `The sender is not allowed ${action} on this version.`);
}
