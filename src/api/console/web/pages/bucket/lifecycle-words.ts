/**
 * Says what a lifecycle rule does. That depends on more than the rule: where versions are kept, an expiration only adds
 * a delete marker, and no space is freed unless some rule removes old versions. Pure, so that a test can compare the
 * words with the server's plan.
 */
import { plural } from "../../ui/format.ts";

export interface Filter {
  readonly prefix: string;
  readonly tags: readonly (readonly [key: string, value: string])[];
  /** In bytes, exclusive. Null means no limit. */
  readonly largerThan: number | null;
  readonly smallerThan: number | null;
}

interface Timed {
  readonly days: number | null;
  readonly dateMs?: number | null;
}

/** A rule in the shape of the server's `LifecycleRule`. */
export interface Rule {
  readonly isEnabled: boolean;
  readonly filter: Filter;
  readonly expiration: (Timed & { readonly loneMarker: boolean; readonly allVersions: boolean }) | null;
  readonly markerDays: number | null;
  readonly noncurrent: (Timed & { readonly newerKept: number | null }) | null;
  readonly abortDays: number | null;
  readonly transitions: readonly (Timed & { tier: string; isNoncurrent: boolean; newerKept: number })[];
}

export interface BucketState {
  /** "unknown": it is being read, or the person may not see it. */
  readonly versioning: "never" | "enabled" | "suspended" | "unknown";
  /** Patterns of prefixes that are exempt from versioning. */
  readonly excludedPrefixes: readonly string[];
  readonly hasLock: boolean;
  readonly rules: readonly Rule[];
}

/** Returns what follows a rule's scope: "hidden after 7 days; old versions are kept for ever." */
export function effectText(rule: Rule, bucket: BucketState): string {
  const { expiration, noncurrent, markerDays, abortDays } = rule;
  const moves = rule.transitions.map((move) => {
    const subject = move.isNoncurrent ? `${oldVersions(move.newerKept)} are ` : "";
    return `${subject}moved to ${move.tier} ${when(move)}`;
  });

  const clauses = [
    ...moves,
    ...expiryClauses(rule, bucket),
    noncurrent !== null && `${oldVersions(noncurrent.newerKept)} are removed ${when(noncurrent)}`,
    markerDays !== null && `all versions of deleted files are removed ${when({ days: markerDays })}`,
    expiration?.loneMarker === true && rule.filter.tags.length === 0 && "leftover delete markers are removed",
    leavesMarkers(rule, bucket) && "delete markers stay",
    abortDays !== null && `unfinished uploads are aborted ${when({ days: abortDays })}`,
  ];

  const sentence = clauses.filter(Boolean).join("; ") || "nothing happens";
  return [`${sentence}.`, ...reservations(rule, bucket)].join(" ");
}

/** Whether the rule removes the last version of a deleted file, and no rule removes the delete marker above it. */
export function leavesMarkers(rule: Rule, bucket: BucketState): boolean {
  if (bucket.versioning === "never" || !removesAllOld(rule)) return false;

  const removesMarkers = (one: Rule): boolean =>
    reachesMarkers(one, rule.filter) &&
    (one.markerDays !== null || one.expiration?.loneMarker === true || one.expiration?.days != null);
  return ![rule, ...enabledRules(bucket)].some(removesMarkers);
}

/** Whether removing old versions after `days` is needed for this filter, and cuts no other rule's time short. */
export function suggestsRemoval(filter: Filter, days: number, bucket: BucketState): boolean {
  const keepsLonger = ({ noncurrent, filter: { prefix } }: Rule): boolean =>
    noncurrent !== null &&
    overlap(prefix, filter.prefix) &&
    (noncurrent.newerKept !== null || (noncurrent.days ?? 0) > days);
  return !isFreedByOthers(filter, bucket) && !enabledRules(bucket).some(keepsLonger);
}

/** Whether a rule of the bucket removes the versions that an expiration with this filter hides. */
function isFreedByOthers(filter: Filter, bucket: BucketState): boolean {
  return enabledRules(bucket).some((one) => frees(one, filter));
}

/** Whether the rule ends current versions, after some days or on a date. */
export function expires({ expiration }: Rule): boolean {
  return expiration !== null && (expiration.days !== null || expiration.dateMs != null);
}

function expiryClauses(rule: Rule, bucket: BucketState): string[] {
  const { expiration, filter } = rule;
  if (expiration === null || !expires(rule)) return [];

  const time = when(expiration);
  if (expiration.allVersions && expiration.days !== null) return [`deleted with all versions ${time}`];
  if (bucket.versioning === "never" || frees(rule, filter)) return [`deleted ${time}`];
  if (isFreedByOthers(filter, bucket)) return [`deleted ${time}`, "another rule removes the old versions"];

  const hidden = {
    enabled: `hidden ${time}`,
    suspended: `deleted ${time}, but only hidden if they were written with versioning`,
    unknown: `deleted ${time}, but only hidden if the bucket keeps versions`,
  }[bucket.versioning];
  if (rule.noncurrent !== null) return [hidden];

  const removesSome = (one: Rule): boolean =>
    (one.noncurrent !== null || one.markerDays !== null) && overlap(one.filter.prefix, filter.prefix);
  const exception = enabledRules(bucket).some(removesSome) ? ", except those that other rules remove" : "";
  return [hidden, `old versions are kept for ever${exception}`];
}

/** Sentences about the settings of the bucket that limit the rule, or make it more final than it reads. */
function reservations(rule: Rule, { versioning, excludedPrefixes, hasLock }: BucketState): string[] {
  const sentences: string[] = [];
  const movesOld = rule.transitions.some(({ isNoncurrent }) => isNoncurrent);
  if (versioning === "never" && (rule.noncurrent !== null || movesOld))
    sentences.push("This bucket has no old versions.");

  const excluded = excludedPrefixes.filter((pattern) => overlap(pattern.replace(/\*.*/s, ""), rule.filter.prefix));
  if (versioning === "enabled" && expires(rule) && excluded.length > 0)
    sentences.push(`Files in ${excluded.join(", ")} get no versions, so they cannot be restored.`);

  if (hasLock && (expires(rule) || rule.noncurrent !== null))
    sentences.push("Locked versions stay until their lock ends.");
  return sentences;
}

function frees(rule: Rule, filter: Filter): boolean {
  if (rule.markerDays !== null && reachesMarkers(rule, filter)) return true;
  return removesAllOld(rule) && covers(rule.filter, filter);
}

function removesAllOld({ noncurrent }: Rule): boolean {
  return noncurrent !== null && noncurrent.newerKept === null;
}

/** Returns whether a rule covers the delete markers below a prefix. A delete marker matches no tag and every size. */
function reachesMarkers(rule: Rule, { prefix }: Filter): boolean {
  return rule.filter.tags.length === 0 && prefix.startsWith(rule.filter.prefix);
}

/** Whether `wide` selects every version that `narrow` selects. */
function covers(wide: Filter, narrow: Filter): boolean {
  return (
    narrow.prefix.startsWith(wide.prefix) &&
    wide.tags.every(([key, value]) => narrow.tags.some((tag) => tag[0] === key && tag[1] === value)) &&
    (wide.largerThan ?? -1) <= (narrow.largerThan ?? -1) &&
    (wide.smallerThan ?? Number.POSITIVE_INFINITY) >= (narrow.smallerThan ?? Number.POSITIVE_INFINITY)
  );
}

function overlap(prefix: string, other: string): boolean {
  return prefix.startsWith(other) || other.startsWith(prefix);
}

function enabledRules({ rules }: BucketState): Rule[] {
  return rules.filter(({ isEnabled }) => isEnabled);
}

function oldVersions(newerKept: number | null): string {
  return newerKept ? `old versions except the newest ${newerKept}` : "old versions";
}

function when({ days, dateMs }: Timed): string {
  if (dateMs != null) return `from ${new Date(dateMs).toISOString().slice(0, 10)} on`;
  return days ? `after ${plural(days, "day")}` : "at once";
}
