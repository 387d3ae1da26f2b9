/** Reads lifecycle rules from their XML as the server does, and writes the parts that several forms share. */
import { parseTag } from "../../api/tags.ts";
import { childrenOf, element, parseXml, textOf } from "../../api/xml.ts";
import { type BucketState, type Filter, leavesMarkers, type Rule } from "./lifecycle-words.ts";
import { conditionsOf, prefixOf } from "./rule-xml.ts";

const REMOVE_MARKERS = element("Expiration", [element("ExpiredObjectDeleteMarker", true)]);

export function parseRule(rule: Element): Rule {
  const [expiration] = childrenOf(rule, "Expiration");
  const [noncurrent] = childrenOf(rule, "NoncurrentVersionExpiration");
  const transitions = [...childrenOf(rule, "Transition"), ...childrenOf(rule, "NoncurrentVersionTransition")];

  return {
    isEnabled: textOf(rule, "Status") === "Enabled",
    filter: filterOf(rule),
    expiration: expiration
      ? {
          ...timeOf(expiration),
          loneMarker: textOf(expiration, "ExpiredObjectDeleteMarker") === "true",
          allVersions: textOf(expiration, "ExpiredObjectAllVersions") === "true",
        }
      : null,
    markerDays: positive(rule, "DelMarkerExpiration", "Days"),
    noncurrent: noncurrent ? { ...timeOf(noncurrent), newerKept: newerKeptOf(noncurrent) } : null,
    abortDays: positive(rule, "AbortIncompleteMultipartUpload", "DaysAfterInitiation"),
    transitions: transitions
      .map((action) => ({
        ...timeOf(action),
        tier: textOf(action, "StorageClass"),
        isNoncurrent: action.localName !== "Transition",
        newerKept: newerKeptOf(action) ?? 0,
      }))
      .filter(({ tier }) => tier !== ""),
  };
}

function filterOf(rule: Element): Filter {
  const named = (name: string) => conditionsOf(rule).filter(({ localName }) => localName === name);
  const size = (name: string) => named(name).map(({ textContent }) => Number(textContent))[0] ?? null;

  return {
    prefix: prefixOf(rule),
    tags: named("Tag").map(parseTag),
    largerThan: size("ObjectSizeGreaterThan"),
    smallerThan: size("ObjectSizeLessThan"),
  };
}

function timeOf(action: Element) {
  const dateMs = Date.parse(textOf(action, "Date"));
  return {
    days: positive(action, "Days") ?? positive(action, "NoncurrentDays"),
    dateMs: Number.isNaN(dateMs) ? null : dateMs,
  };
}

function newerKeptOf(action: Element): number | null {
  return positive(action, "NewerNoncurrentVersions") ?? positive(action, "MaxNoncurrentVersions");
}

function positive(parent: Element, ...path: string[]): number | null {
  return Number(textOf(parent, ...path)) || null;
}

/** Returns an enabled rule. The arguments are XML. */
export function ruleXml(filter: string, ...actions: string[]): string {
  return element("Rule", [element("Status", "Enabled"), filter, ...actions]);
}

/** Returns the action that removes versions this many days after they were overwritten or deleted. */
export function removeOldXml(days: string): string {
  return element("NoncurrentVersionExpiration", [element("NoncurrentDays", days)]);
}

/** The default limit. Without one, deletes in a versioned bucket never free space. */
export const OLD_VERSION_DAYS = "30";

/** Returns a rule that removes the old versions of the whole bucket, and the delete markers that are then left. */
export function versionLimitXml(days: string): string {
  return ruleXml(element("Filter", [element("Prefix", "")]), removeOldXml(days), REMOVE_MARKERS);
}

/**
 * Returns the rule, completed so that it leaves no delete markers behind. That takes a second rule if this one has
 * conditions that a marker cannot meet, or an expiration with a date.
 */
export function withMarkerRemoval(xml: string, bucket: BucketState): [rule: string, second?: string] {
  const root = parseXml(xml);
  const rule = parseRule(root);
  if (!rule.isEnabled || !leavesMarkers(rule, bucket)) return [xml];

  if (rule.expiration === null && conditionsOf(root).length === 0)
    return [xml.replace(/<\/Rule>$/, `${REMOVE_MARKERS}</Rule>`)];
  return [xml, ruleXml(element("Filter", [element("Prefix", rule.filter.prefix)]), REMOVE_MARKERS)];
}

/** Returns what is wrong with a number of days or versions, or null. */
export function countProblem(text: string, min = 1): string | null {
  return /^\d{1,5}$/.test(text) && Number(text) >= min ? null : `Enter a whole number from ${min}.`;
}
