/**
 * Object lock: retention and legal hold of a version, and the default retention of a bucket. Times are in ms since the
 * Unix epoch. Source: docs/reference/s3.md §4.11, docs/internals/format.md §5.10.
 */

import { firstChild, textOf, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
import { invalidElement, malformed } from "./document-error.ts";
import type { BucketMetadataFile } from "./metadata-format.ts";
import { storedDocument } from "./stored-document.ts";
import { NEVER_VERSIONED, storedVersioning } from "./versioning.ts";

export const LOCK_MODE_KEY = "x-amz-object-lock-mode";
export const LOCK_UNTIL_KEY = "x-amz-object-lock-retain-until-date";
export const LOCK_HOLD_KEY = "x-amz-object-lock-legal-hold";

const DAY_MS = 86_400_000;
/** The last second that a date with a year of four digits can express. */
const LAST_MS = Date.UTC(9999, 11, 31, 23, 59, 59);
const DAYS_MAX = 36_500;
const YEARS_MAX = 100;

export interface Retention {
  readonly mode: "GOVERNANCE" | "COMPLIANCE";
  /** End of the retention, in ISO 8601. */
  readonly until: string;
}

/** Returns the retention in a version's user metadata, or null if it has none. */
export function retentionOf(metadata: ReadonlyMap<string, string>): Retention | null {
  const mode = metadata.get(LOCK_MODE_KEY)?.toUpperCase();
  const until = metadata.get(LOCK_UNTIL_KEY);
  if (until === undefined || (mode !== "GOVERNANCE" && mode !== "COMPLIANCE")) return null;
  return { mode, until: isoTime(until) };
}

/** Returns the time with milliseconds, which older MinIO releases did not store. */
function isoTime(text: string): string {
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? text : new Date(ms).toISOString();
}

/** Returns the legal hold in a version's user metadata, or null if it was never set. */
export function legalHoldOf(metadata: ReadonlyMap<string, string>): "ON" | "OFF" | null {
  const hold = metadata.get(LOCK_HOLD_KEY)?.toUpperCase();
  return hold === "ON" || hold === "OFF" ? hold : null;
}

/**
 * Whether the lock forbids deleting the version. `bypass` means that the caller requested a GOVERNANCE override and is
 * allowed one.
 */
export function isProtected(metadata: ReadonlyMap<string, string>, nowMs: number, bypass: boolean): boolean {
  if (legalHoldOf(metadata) === "ON") return true;

  const retention = retentionOf(metadata);
  if (retention === null) return false;

  const untilMs = Date.parse(retention.until);
  const isOver = !Number.isNaN(untilMs) && untilMs <= nowMs; // an invalid date protects the version
  return !isOver && !(retention.mode === "GOVERNANCE" && bypass);
}

// ---- the bucket's configuration

interface DefaultRetention {
  readonly mode: Retention["mode"];
  readonly days: number;
  readonly years: number;
}

/** `retention` is null if the bucket has object lock without a default. */
export interface LockConfiguration {
  readonly retention: DefaultRetention | null;
}

/** Parses an ObjectLockConfiguration element. Throws DocumentError if it is invalid. */
export function parseLockConfiguration(root: XmlElement): LockConfiguration {
  if (textOf(root, "ObjectLockEnabled") !== "Enabled") throw malformed("ObjectLockEnabled must be Enabled.");

  const rule = firstChild(root, "Rule");
  if (rule === undefined) return { retention: null };

  const wanted = firstChild(rule, "DefaultRetention");
  if (wanted === undefined) throw malformed("A rule needs a DefaultRetention.");
  const mode = textOf(wanted, "Mode");
  if (mode !== "GOVERNANCE" && mode !== "COMPLIANCE") throw malformed("The mode must be GOVERNANCE or COMPLIANCE.");

  const days = textOf(wanted, "Days");
  const years = textOf(wanted, "Years");
  if ((days === undefined) === (years === undefined)) throw malformed("One of Days and Years must be given.");
  return { retention: { mode, days: periodOf("Days", days, DAYS_MAX), years: periodOf("Years", years, YEARS_MAX) } };
}

/** The number in the element `name`, or 0 if there is no such element. */
function periodOf(name: string, text: string | undefined, max: number): number {
  if (text === undefined) return 0;
  if (!/^-?\d{1,15}$/.test(text)) throw malformed("A retention period must be a number.");

  const period = Number(text);
  if (period < 1) throw invalidElement("Default retention period must be a positive integer value", name, text);
  if (period > max) throw invalidElement(`Default retention period too large: at most ${max}`, name, text);
  return period;
}

/** Encodes an object lock configuration as the stored XML document. */
export function storedLockConfiguration({ retention }: LockConfiguration): Uint8Array {
  const rule: XmlContent | null = retention === null ? null : ["Rule", [nodeOf(retention)]];
  return storedDocument("ObjectLockConfiguration", [["ObjectLockEnabled", "Enabled"], rule]);
}

function nodeOf({ mode, days, years }: DefaultRetention): XmlContent {
  return ["DefaultRetention", [["Mode", mode], days > 0 ? ["Days", days] : null, years > 0 ? ["Years", years] : null]];
}

/** Returns the metadata that the default retention gives to a new version. Empty if there is no default. */
export function defaultRetention(configuration: Uint8Array, nowMs: number): ReadonlyMap<string, string> {
  if (configuration.length === 0) return new Map();

  const whole = new TextDecoder().decode(configuration);
  const from = whole.indexOf("<DefaultRetention>");
  if (from < 0) return new Map();

  const text = whole.slice(from);
  const mode = /<Mode>\s*(GOVERNANCE|COMPLIANCE)\s*<\/Mode>/.exec(text)?.[1];
  const days = /<Days>\s*(\d+)\s*<\/Days>/.exec(text)?.[1];
  const years = /<Years>\s*(\d+)\s*<\/Years>/.exec(text)?.[1];
  if (mode === undefined || (days === undefined && years === undefined)) return new Map();

  const until = new Date(nowMs + Number(days ?? 0) * DAY_MS);
  if (years !== undefined) until.setUTCFullYear(until.getUTCFullYear() + Number(years));
  const untilMs = Math.min(until.getTime(), LAST_MS); // NaN if the date is out of range
  return new Map([
    [LOCK_MODE_KEY, mode],
    [LOCK_UNTIL_KEY, new Date(Number.isNaN(untilMs) ? LAST_MS : untilMs).toISOString()],
  ]);
}

// ---- one version

export interface RequestedLock {
  readonly retention: Retention | null;
  readonly legalHold: "ON" | "OFF" | null;
}

export const NO_LOCK: RequestedLock = { retention: null, legalHold: null };

/** Converts an ISO 8601 time with a time zone to its stored form. Returns null if the text is not such a time. */
export function retainUntil(text: string): string | null {
  if (!/^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/.test(text)) return null;
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms > LAST_MS ? null : new Date(ms).toISOString();
}

/** Returns the lock metadata of a new version: those of the request, otherwise those of the bucket's default. */
export function lockMetadata(
  configuration: Uint8Array,
  requested: RequestedLock,
  nowMs: number,
): ReadonlyMap<string, string> {
  const metadata = new Map(requested.retention === null ? defaultRetention(configuration, nowMs) : []);
  if (requested.retention !== null) {
    metadata.set(LOCK_MODE_KEY, requested.retention.mode);
    metadata.set(LOCK_UNTIL_KEY, requested.retention.until);
  }
  if (requested.legalHold !== null) metadata.set(LOCK_HOLD_KEY, requested.legalHold);
  return metadata;
}

/**
 * Whether a version's retention may change to `next`, or be removed if that is null. Anyone may extend it. Only
 * GOVERNANCE can be shortened, removed or replaced, by callers who may bypass it.
 */
export function mayChangeRetention(
  current: Retention | null,
  next: Retention | null,
  nowMs: number,
  bypass: boolean,
): boolean {
  if (current === null) return true;

  const untilMs = Date.parse(current.until);
  if (untilMs <= nowMs) return true;

  const grows = next !== null && next.mode === current.mode && Date.parse(next.until) >= untilMs;
  return grows || (current.mode === "GOVERNANCE" && bypass);
}

/** Translates the field `LockEnabled` of 2020, which stood for object lock and versioning, into their documents. */
export function withLegacyLock(metadata: BucketMetadataFile): BucketMetadataFile {
  if (!metadata.lockEnabled) return metadata;

  const { documents } = metadata;
  const objectLock =
    documents.objectLock.length > 0 ? documents.objectLock : storedLockConfiguration({ retention: null });
  const versioning = storedVersioning({ ...NEVER_VERSIONED, status: "Enabled" });
  return { ...metadata, lockEnabled: false, documents: { ...documents, objectLock, versioning } };
}
