/**
 * The lifecycle document. Rules from clients are checked like AWS does, with MinIO's extensions. Stored rules are read
 * without these checks. Source: docs/reference/s3.md §4.13.1.
 */

import { FormatError } from "#base/core/format-error.ts";
import {
  allChildren,
  firstChild,
  parseLongXmlDocument,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { DocumentError, invalidElement, malformed } from "./document-error.ts";
import type { Expiration, LifecycleFilter, LifecycleRule, Transition } from "./lifecycle.ts";
import { storedDocument, unambiguous } from "./stored-document.ts";

const RULES_MAX = 1000;
/** Of all rules together. Each is evaluated for every version. */
const TRANSITIONS_MAX = 2 * RULES_MAX;
const ID_MAX = 255;
const DAYS_MAX = 2_147_483_647;
const NEWER_MAX = 100_000;
const CONDITIONS = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];
/** The actions that remove something, each with its elements. */
const REMOVALS: ReadonlyMap<string, readonly string[]> = new Map([
  ["Expiration", ["Days", "Date", "ExpiredObjectDeleteMarker", "ExpiredObjectAllVersions"]],
  ["NoncurrentVersionExpiration", ["NoncurrentDays", "NewerNoncurrentVersions", "MaxNoncurrentVersions"]],
  ["DelMarkerExpiration", ["Days"]],
  ["AbortIncompleteMultipartUpload", ["DaysAfterInitiation"]],
]);
const OF_RULE = ["ID", "Status", "Filter", "Prefix", "Transition", "NoncurrentVersionTransition", ...REMOVALS.keys()];
/** The elements that have others, each with those that are stored. */
const PARENTS: ReadonlyMap<string, readonly string[]> = new Map([
  ...REMOVALS,
  ["Rule", OF_RULE],
  ["Filter", ["And", ...CONDITIONS]],
  ["And", CONDITIONS],
  ["Tag", ["Key", "Value"]],
  ["Transition", ["Days", "Date", "StorageClass"]],
  ["NoncurrentVersionTransition", ["NoncurrentDays", "NewerNoncurrentVersions", "StorageClass"]],
]);
const DAY_MS = 86_400_000;
const YEAR_10000_MS = Date.UTC(10_000, 0);
const ISO_DATE = /^\d{4}-\d{2}-\d{2}(T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2}))?$/;

/**
 * Checks a client's document and returns it as it is stored. `newId` makes ids for rules without one. Throws
 * DocumentError if a rule is invalid, names an unknown tier or conflicts with object lock.
 */
export function storedLifecycle(
  root: XmlElement,
  newId: () => string,
  hasObjectLock: boolean,
  tiers: ReadonlySet<string> = new Set(),
): Uint8Array {
  const rules = allChildren(root, "Rule").map(unambiguous);
  if (rules.length === 0 || rules.length > RULES_MAX) throw malformed(`Between 1 and ${RULES_MAX} rules are needed.`);

  const ids = new Set<string>();
  let transitions = 0;
  const nodes = rules.map((element): XmlContent => {
    const id = textOf(element, "ID") || newId();
    if (id.length > ID_MAX) throw invalidElement(`ID length should not exceed allowed limit of ${ID_MAX}`, "ID", id);
    if (ids.has(id)) throw invalidElement("Rule ID must be unique. Found same ID for more than one rule", "ID", id);
    ids.add(id);

    const rule = checked(element, id, tiers);
    transitions += rule.transitions.length;
    if (transitions > TRANSITIONS_MAX) throw malformed(`There are more than ${TRANSITIONS_MAX} transitions.`);
    if (hasObjectLock && (rule.expiration?.allVersions === true || rule.markerDays !== null)) {
      throw new DocumentError("LifecycleWithObjectLock", "Object lock forbids rules that remove all versions.");
    }

    return ["Rule", [["ID", id], ...storedChildren(element).filter(([name]) => name !== "ID")]];
  });
  return storedDocument("LifecycleConfiguration", nodes);
}

/** Writes checked elements as MinIO can parse them. It serves no request for a bucket whose rules it cannot. */
function storedChildren(parent: XmlElement): XmlContent[] {
  const known = PARENTS.get(parent.name) ?? [];
  const kept = parent.children.filter((child) => known.includes(child.name) && !isIdle(child, parent));

  return kept.map((child): XmlContent => {
    const { name, text } = child;
    if (PARENTS.has(name)) return [name, storedChildren(child)];
    return [name, name === "Date" ? new Date(text).toISOString().replace(".000Z", "Z") : text];
  });
}

/** Whether an element has no effect here, and MinIO would refuse it or prefer it to the one that has. */
function isIdle(element: XmlElement, parent: XmlElement): boolean {
  const { name, text } = element;
  if (name === "DelMarkerExpiration") return firstChild(element, "Days") === undefined;
  if (parent.name !== "NoncurrentVersionExpiration") return false;

  if (name === "NoncurrentDays") return Number(text) === 0;
  return name === "MaxNoncurrentVersions" && Number(textOf(parent, "NewerNoncurrentVersions")) > 0;
}

/**
 * Reads the stored rules. Rules that cannot be parsed are skipped, and a document that is not XML has none: the bucket
 * stays usable. `pause` is awaited between the pieces of a long document.
 */
export async function readStoredLifecycle(
  document: Uint8Array,
  pause: () => Promise<void>,
): Promise<readonly LifecycleRule[]> {
  if (document.length === 0) return [];

  try {
    return storedRules(await parseLongXmlDocument(document, "LifecycleConfiguration", pause));
  } catch (error) {
    if (error instanceof FormatError) return [];
    throw error;
  }
}

/** The rules of a stored document that can be parsed. `onSkipped` gets the id of each other one, and the reason. */
export function storedRules(root: XmlElement, onSkipped?: (id: string, why: string) => void): readonly LifecycleRule[] {
  return allChildren(root, "Rule").flatMap((element) => {
    const id = textOf(element, "ID") ?? "";
    try {
      return [ruleOf(element, id)];
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      onSkipped?.(id, error.message);
      return [];
    }
  });
}

/** Checks and parses a client's rule. */
function checked(element: XmlElement, id: string, tiers: ReadonlySet<string>): LifecycleRule {
  const status = textOf(element, "Status");
  if (status !== "Enabled" && status !== "Disabled") throw malformed("The status must be Enabled or Disabled.");
  if (firstChild(element, "Prefix") !== undefined && (firstChild(element, "Filter")?.children.length ?? 0) > 0) {
    throw malformed("A rule has a Filter, or the Prefix of older clients, and not both.");
  }
  if (hasStrayCondition(element)) throw malformed("A filter condition is in the wrong element.");

  const transitions = transitionsOf(element);
  if (transitions.some(({ tier }) => !tiers.has(tier))) {
    throw new DocumentError("InvalidStorageClass", "The storage class does not exist.");
  }

  const rule = ruleOf(element, id);
  refuseLoneUnset(element);

  const { markerDays, noncurrent, abortDays, filter } = rule;
  const hasExpiration = firstChild(element, "Expiration") !== undefined;
  const hasAction =
    hasExpiration || markerDays !== null || noncurrent !== null || abortDays !== null || transitions.length > 0;
  if (!hasAction) throw new DocumentError("InvalidRequest", "At least one action needs to be specified in a rule.");

  const hasTags = filter.tags.length > 0;
  const hasSizes = filter.largerThan !== null || filter.smallerThan !== null;
  if (markerDays !== null && hasTags) {
    throw new DocumentError("InvalidRequest", "Rules for delete markers cannot have tags.");
  }
  if (abortDays !== null && (hasTags || hasSizes)) {
    throw new DocumentError("InvalidRequest", "AbortIncompleteMultipartUpload cannot be specified with tags or sizes.");
  }
  return rule;
}

/** Whether a condition stands where `filterOf` does not look. The rule would expire more than its author meant. */
function hasStrayCondition(rule: XmlElement): boolean {
  const isCondition = ({ name }: XmlElement): boolean => name === "And" || CONDITIONS.includes(name);
  const isMisshapen = ({ name, text, children }: XmlElement): boolean => {
    if (name === "Prefix") return children.length > 0;
    return ["Filter", "And", "Tag"].includes(name) && (text.trim() !== "" || children.some(isMisshapen));
  };
  return rule.children.some((child) => (isCondition(child) && child.name !== "Prefix") || isMisshapen(child));
}

/**
 * Refuses, with DocumentError, a filter whose only condition is one that `filterOf` takes for "not set". Its author
 * meant to select something, and the rule would expire everything. An SDK that writes what is not set writes more than
 * one element.
 */
function refuseLoneUnset(rule: XmlElement): void {
  const given = firstChild(rule, "Filter")?.children ?? [];
  const [only, ...others] = given
    .flatMap((child) => (child.name === "And" && child.children.length > 0 ? child.children : [child]))
    .filter(({ name, text }) => name !== "Prefix" || text !== "");
  if (only === undefined || others.length > 0) return;

  const { name, text, children } = only;
  if (name === "Tag" && children.length === 0) throw malformed("The tag of a filter needs a key.");
  if (name === "ObjectSizeLessThan" && Number(text) === 0) {
    throw invalidElement(`'${name}' must be at least 1`, name, text);
  }
}

function transitionsOf(rule: XmlElement): Transition[] {
  const tierOf = (element: XmlElement): string => textOf(element, "StorageClass") ?? "";
  const current = allChildren(rule, "Transition").map((element) => {
    const { days, dateMs } = dateOrDays(element, "Transition", 0);
    return { tier: tierOf(element), isNoncurrent: false, days: days ?? 0, dateMs, newerKept: 0 };
  });
  const noncurrent = allChildren(rule, "NoncurrentVersionTransition").map((element) => {
    const days = numberIn(element, "NoncurrentDays", 0, DAYS_MAX) ?? 0;
    const newerKept = numberIn(element, "NewerNoncurrentVersions", 0, NEWER_MAX) ?? 0;
    return { tier: tierOf(element), isNoncurrent: true, days, dateMs: null, newerKept };
  });
  return [...current, ...noncurrent];
}

function ruleOf(element: XmlElement, id: string): LifecycleRule {
  refuseUnknown(element, OF_RULE);
  for (const action of element.children) {
    const known = REMOVALS.get(action.name);
    if (known !== undefined) refuseUnknown(action, known);
  }

  const marker = firstChild(element, "DelMarkerExpiration");
  const abort = firstChild(element, "AbortIncompleteMultipartUpload");
  const noncurrent = firstChild(element, "NoncurrentVersionExpiration");
  const abortDays = abort === undefined ? null : numberIn(abort, "DaysAfterInitiation", 1, DAYS_MAX);
  if (abort !== undefined && abortDays === null) throw malformed("DaysAfterInitiation is missing.");

  const kept = noncurrent === undefined ? null : noncurrentOf(noncurrent);
  return {
    id,
    isEnabled: textOf(element, "Status") === "Enabled",
    filter: filterOf(element),
    expiration: expirationOf(firstChild(element, "Expiration")),
    markerDays: marker === undefined ? null : (numberIn(marker, "Days", 1, DAYS_MAX) ?? null),
    noncurrent: kept,
    abortDays,
    transitions: transitionsOf(element).filter(({ tier }) => tier !== ""),
  };
}

/**
 * Refuses child elements that are not `known`. An element that is mistyped, or of a later release, may be meant to keep
 * data that the rule would remove without it. An empty one counts as absent, as some SDKs write it for what is not set.
 */
function refuseUnknown(element: XmlElement, known: readonly string[]): void {
  const given = element.children.filter(({ text, children }) => text !== "" || children.length > 0);
  const unknown = given.find(({ name }) => !known.includes(name));
  if (unknown !== undefined) throw malformed(`${element.name} has no element ${unknown.name.slice(0, 64)}.`);
}

function noncurrentOf(element: XmlElement): { days: number | null; newerKept: number | null } {
  // MaxNoncurrentVersions is MinIO's earlier name. Overlooking it would remove the versions that it keeps.
  const newerKept =
    numberIn(element, "NewerNoncurrentVersions", 0, NEWER_MAX) ||
    numberIn(element, "MaxNoncurrentVersions", 0, NEWER_MAX) ||
    null;

  const days = numberIn(element, "NoncurrentDays", newerKept === null ? 1 : 0, DAYS_MAX) || null;
  if (days === null && newerKept === null) throw malformed("NoncurrentDays is missing.");
  return { days, newerKept };
}

function expirationOf(element: XmlElement | undefined): Expiration | null {
  if (element === undefined) return null;

  const loneMarker = flag(element, "ExpiredObjectDeleteMarker");
  const allVersions = flag(element, "ExpiredObjectAllVersions");
  const { days, dateMs } = dateOrDays(element, "Expiration", 1);
  if (loneMarker && (days !== null || dateMs !== null)) {
    throw malformed("ExpiredObjectDeleteMarker cannot be specified with Days or Date.");
  }
  if (!loneMarker && days === null && dateMs === null) {
    if (firstChild(element, "ExpiredObjectDeleteMarker") !== undefined) return null; // it is switched off
    throw malformed("An expiration needs Days, Date or more.");
  }
  return { days, dateMs, loneMarker, allVersions };
}

function flag(element: XmlElement, name: string): boolean {
  const text = textOf(element, name);
  if (text !== undefined && text !== "true" && text !== "false") throw malformed(`${name} must be true or false.`);
  return text === "true";
}

function dateOrDays(
  element: XmlElement,
  action: string,
  daysMin: number,
): { days: number | null; dateMs: number | null } {
  const days = numberIn(element, "Days", daysMin, DAYS_MAX);
  const date = textOf(element, "Date");
  if (date === undefined) return { days, dateMs: null };
  if (days !== null) throw malformed(`${action} must have Days or Date, not both.`);

  const dateMs = ISO_DATE.test(date) ? Date.parse(date) : Number.NaN;
  if (Number.isNaN(dateMs) || dateMs >= YEAR_10000_MS)
    throw malformed(`The date of ${action} is not an ISO 8601 date.`);
  if (dateMs % DAY_MS !== 0) throw invalidElement("'Date' must be at midnight GMT", "Date", date);
  return { days: null, dateMs };
}

function numberIn(element: XmlElement, name: string, min: number, max: number): number | null {
  const text = textOf(element, name);
  if (text === undefined) return null;

  if (!/^[+-]?\d{1,15}$/.test(text)) throw malformed(`${name} is not a number.`);
  const number = Number(text);
  if (number < min || number > max) throw invalidElement(`'${name}' must be at least ${min}`, name, text);
  return number;
}

/**
 * Parses and validates a rule's filter. Some SDKs write what is not set as an empty element or as 0. As on MinIO, that
 * counts as absent.
 */
function filterOf(rule: XmlElement): LifecycleFilter {
  const given = (firstChild(rule, "Filter")?.children ?? []).filter(
    (c) => (c.name !== "And" && c.name !== "Tag") || c.children.length > 0,
  );
  const children = given.length > 1 ? given.filter((c) => !c.name.startsWith("ObjectSize") || c.text !== "0") : given;
  const filter = { ...rule, children };

  const all = firstChild(filter, "And");
  if (all === undefined && filter.children.length > 1) {
    throw malformed("A filter with several conditions needs an And.");
  }
  if (all !== undefined && filter.children.length > 1) throw malformed("Conditions must be inside of And.");

  const from = all ?? filter;
  // Ignoring a condition would make the rule expire more than its author meant.
  const unknown = from.children.find(({ name }) => !CONDITIONS.includes(name));
  if (unknown !== undefined) throw malformed(`A filter has no condition ${unknown.name.slice(0, 64)}.`);

  const tags = allChildren(from, "Tag").map((tag) => {
    const key = firstChild(tag, "Key")?.text ?? "";
    if (key === "" || key.length > 128) throw malformed("The key of a filter's tag is missing or too long.");
    return [key, firstChild(tag, "Value")?.text ?? ""] as const;
  });
  if (new Set(tags.map(([key]) => key)).size < tags.length) {
    throw new DocumentError("InvalidRequest", "Duplicate Tag Keys are not allowed.");
  }

  const largerThan = numberIn(from, "ObjectSizeGreaterThan", 0, Number.MAX_SAFE_INTEGER);
  const smallerThan = numberIn(from, "ObjectSizeLessThan", 0, Number.MAX_SAFE_INTEGER) || null;
  if (largerThan !== null && smallerThan !== null && largerThan >= smallerThan) {
    throw new DocumentError("InvalidRequest", "'ObjectSizeLessThan' has to be larger than 'ObjectSizeGreaterThan'.");
  }

  // Until September 2024 MinIO stored the Prefix of older clients beside an empty Filter. That Prefix wins there.
  const prefix = firstChild(rule, "Prefix")?.text || (firstChild(from, "Prefix")?.text ?? "");
  return { prefix, tags, largerThan, smallerThan };
}
