/**
 * The entries that replication keeps in a version's MetaSys. Names and values are MinIO's, so that a takeover inherits
 * them (docs/internals/format.md §5.10). All values are ASCII. Times are RFC 3339 on the drives and ns since 1970 here.
 */

import { formatRfc3339, parseRfc3339 } from "#base/core/formats/go-time.ts";
import { LOCK_HOLD_KEY, LOCK_MODE_KEY, LOCK_UNTIL_KEY } from "#domain/bucket/object-lock.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { NO_TARGETS } from "#store/erasure/write/purge-versions.ts";
import { TAGGING_KEY } from "./version-info.ts";

type MetaSys = ReadonlyMap<string, Uint8Array>;

/** At a source: `ARN=STATUS;` for each target, with PENDING, COMPLETED or FAILED. */
export const STATUS_KEY = "x-minio-internal-replication-status";
/** Makes a version a tombstone: `ARN=STATUS;` for each target, with PENDING, COMPLETE or FAILED. */
export const PURGE_STATUS_KEY = "x-minio-internal-purgestatus";
/** In a tombstone: when a purge of the version last arrived or was made. Its grace period counts from then. */
export const PURGE_TIME_KEY = "x-minio-internal-sherd-purged";
/** "REPLICA" in a version that another site has sent. */
export const REPLICA_KEY = "x-minio-internal-replica-status";
/** When a replica arrived. */
export const REPLICA_TIME_KEY = "x-minio-internal-replica-timestamp";
/** In a replica that got its bucket's default retention: when that retention ends. Its source knows nothing of it. */
export const KEPT_UNTIL_KEY = "x-minio-internal-sherd-kept-until";
/** In a delete marker: when another site last sent it again. Its grace period counts from then. */
export const RESENT_KEY = "x-minio-internal-sherd-resent";
/** At a source: for each target, the multipart upload there that a later attempt resumes. */
export const UPLOAD_KEY = "x-minio-internal-sherd-outbox-upload";

/** Returns an entry as text; "" if it is absent. */
export function textOf(metaSys: MetaSys, name: string): string {
  const value = metaSys.get(name);
  return value === undefined ? "" : Buffer.from(value.buffer, value.byteOffset, value.length).toString();
}

/** Returns an entry that holds a time; null if it is absent, invalid or Go's zero time. */
export function timeOf(metaSys: MetaSys, name: string): bigint | null {
  const timeNs = parseRfc3339(textOf(metaSys, name));
  return timeNs !== null && timeNs > 0n ? timeNs : null;
}

/** Encodes a time for MetaSys. */
export function timeEntry(timeNs: bigint): Uint8Array {
  return Buffer.from(formatRfc3339(timeNs));
}

/** Decodes STATUS_KEY or PURGE_STATUS_KEY into target ARN -> status. */
export function statusesOf(metaSys: MetaSys, name: string): Map<string, string> {
  const statuses = new Map<string, string>();
  for (const pair of textOf(metaSys, name).split(";")) {
    const at = pair.lastIndexOf("=");
    if (at > 0) statuses.set(pair.slice(0, at), pair.slice(at + 1));
  }
  return statuses;
}

/** Encodes target ARN -> status for STATUS_KEY. Use `purgeStatusEntry` for a tombstone. */
export function statusEntry(statuses: ReadonlyMap<string, string>): Uint8Array {
  return Buffer.from([...statuses].map(([arn, status]) => `${arn}=${status};`).join(""));
}

/** Encodes target ARN -> status for PURGE_STATUS_KEY. The version stays a tombstone even without any target. */
export function purgeStatusEntry(statuses: ReadonlyMap<string, string>): Uint8Array {
  return statuses.size === 0 ? Buffer.from(NO_TARGETS) : statusEntry(statuses);
}

/** The value of `x-amz-replication-status`; null if the version is neither a replica nor marked for any target. */
export function replicationStatusOf(metaSys: MetaSys): "REPLICA" | "PENDING" | "FAILED" | "COMPLETED" | null {
  if (metaSys.has(REPLICA_KEY) && textOf(metaSys, REPLICA_KEY) === "REPLICA") return "REPLICA";
  if (!metaSys.has(STATUS_KEY)) return null;

  const statuses = [...statusesOf(metaSys, STATUS_KEY).values()];
  if (statuses.length === 0) return null;
  if (statuses.includes("FAILED")) return "FAILED";
  return statuses.every((status) => status.startsWith("COMPLETE")) ? "COMPLETED" : "PENDING";
}

/** The entries that mark a version as a replica that arrived at `nowNs`. */
export function replicaEntries(nowNs: bigint): Map<string, Uint8Array> {
  return new Map([
    [REPLICA_KEY, Buffer.from("REPLICA")],
    [REPLICA_TIME_KEY, timeEntry(nowNs)],
  ]);
}

// ---- tombstones

export interface PurgedVersion {
  readonly versionId: string;
  /** The time of the purged version. */
  readonly modTimeNs: bigint;
  /** When its legal hold last changed; null if it never had one. */
  readonly holdTimeNs: bigint | null;
  /** Target ARN -> PENDING, COMPLETE or FAILED. Empty if the purge is sent nowhere. */
  readonly statuses: ReadonlyMap<string, string>;
  readonly nowNs: bigint;
}

export type Tombstone = Extract<VersionChange, { kind: "delete-marker" }> & { readonly metaSys: MetaSys };

/**
 * The change that replaces a version by its tombstone: a delete marker with the same id and time that no client sees.
 * It frees the version's data, and keeps a late or repeated replica from bringing the version back.
 */
export function tombstoneOf({ versionId, modTimeNs, holdTimeNs, statuses, nowNs }: PurgedVersion): Tombstone {
  const metaSys = new Map([
    [PURGE_STATUS_KEY, purgeStatusEntry(statuses)],
    [PURGE_TIME_KEY, timeEntry(nowNs)],
  ]);
  if (holdTimeNs !== null) metaSys.set(SETTINGS.legalHold.timeKey, timeEntry(holdTimeNs));
  return { kind: "delete-marker", versionId, modTimeNs, metaSys };
}

/** Whether a change writes a tombstone. */
export function isTombstone(change: VersionChange): change is Tombstone {
  return change.kind === "delete-marker" && change.metaSys?.has(PURGE_STATUS_KEY) === true;
}

// ---- settings that change after a put

/** For each setting: its entries in MetaUsr, and the entry in MetaSys with the time of its last change. */
export const SETTINGS = {
  tags: { names: [TAGGING_KEY], timeKey: "x-minio-internal-tagging-timestamp" },
  retention: { names: [LOCK_MODE_KEY, LOCK_UNTIL_KEY], timeKey: "x-minio-internal-objectlock-retention-timestamp" },
  legalHold: { names: [LOCK_HOLD_KEY], timeKey: "x-minio-internal-objectlock-legalhold-timestamp" },
} as const;
export type SettingName = keyof typeof SETTINGS;
export const SETTING_NAMES: readonly SettingName[] = ["tags", "retention", "legalHold"];

export interface TimedSetting {
  /** In the order of the setting's `names`; "" = not set. */
  readonly values: readonly string[];
  /** The time of its last change, or that of the version if it was never changed. */
  readonly timeNs: bigint;
}

export type TimedSettings = Readonly<Record<SettingName, TimedSetting>>;

type WithSettings = Pick<StoredVersion, "metaUsr" | "metaSys" | "modTimeNs">;

/** Returns one setting of a version with its time. */
export function settingOf({ metaUsr, metaSys, modTimeNs }: WithSettings, name: SettingName): TimedSetting {
  const { names, timeKey } = SETTINGS[name];
  return { values: names.map((entry) => metaUsr.get(entry) ?? ""), timeNs: timeOf(metaSys, timeKey) ?? modTimeNs };
}

/** Returns the tags, retention and legal hold of a version, each with its time. */
export function settingsOf(version: WithSettings): TimedSettings {
  return {
    tags: settingOf(version, "tags"),
    retention: settingOf(version, "retention"),
    legalHold: settingOf(version, "legalHold"),
  };
}

/**
 * The MetaSys entry for a client's change of a setting. Its time is above the previous one even if that came from a
 * faster clock; otherwise other sites would keep the value that the client has just replaced.
 */
export function changeTimeEntry(version: WithSettings, name: SettingName, nowNs: bigint): Map<string, Uint8Array> {
  const { timeNs } = settingOf(version, name);
  return new Map([[SETTINGS[name].timeKey, timeEntry(nowNs > timeNs ? nowNs : timeNs + 1n)]]);
}

/**
 * Whether `one` wins over `other` in a merge. It is a total order, so sites converge in any order of arrival. A
 * COMPLIANCE retention ranks by its end instead of its time, so that no merge shortens it.
 */
export function outranks(name: SettingName, one: TimedSetting, other: TimedSetting): boolean {
  const rank = ({ values: [mode, until = ""], timeNs }: TimedSetting): bigint =>
    name === "retention" && mode === "COMPLIANCE" ? (parseRfc3339(until) ?? timeNs) : timeNs;
  if (rank(one) !== rank(other)) return rank(one) > rank(other);

  const text = one.values.join(" ");
  const otherText = other.values.join(" ");
  if (text === otherText) return one.timeNs > other.timeNs;

  // MinIO sends a removal of tags with the time at which they were set.
  if (name === "tags" && (text === "" || otherText === "")) return text === "";
  return text > otherText;
}
