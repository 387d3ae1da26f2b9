/**
 * The fields by which a bucket's expiry rules are replicated, if the group does that: one for each rule, without its
 * transitions. Those name tiers, which are local, so they stay as they are on each site. Pure.
 */

import { z } from "zod";
import { unlessMalformed } from "#base/core/format-error.ts";
import { validated } from "#base/core/formats/validated.ts";
import {
  allChildren,
  contentOf,
  parseXmlDocument,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { hasStarted, startEntry } from "#domain/bucket/lifecycle-start.ts";
import type { OwnDocuments } from "#domain/bucket/metadata-format.ts";
import { storedDocument } from "#domain/bucket/stored-document.ts";
import type { FieldValues } from "./bucket-fields.ts";

/** Set while a site replicates expiry rules. It tells a site that has stopped from one that has removed them. */
const EXPIRY_ON = "expiry";
/** Followed by the id of a rule. */
export const RULE_PREFIX = "expiry/";
/** Set while the rules wait for their dry run (bucket/lifecycle-start.ts). They then wait on every site. */
const EXPIRY_WAITS = "expiryWaits";

const SCOPE = ["Status", "Filter", "Prefix"];
const TRANSITIONS = ["Transition", "NoncurrentVersionTransition"];
const ID_MAX = 255;
const EMPTY = new Uint8Array(0);

const Element: z.ZodType<XmlContent> = z.lazy(() =>
  z.tuple([z.string().regex(/^[A-Za-z_][\w.-]*$/), z.union([z.string(), z.array(Element)])]),
);

interface Rule {
  readonly id: string;
  /** Its status and its filter. */
  readonly scope: readonly XmlContent[];
  /** Every other action than a transition, so also one of a later release. */
  readonly expiries: readonly XmlContent[];
  readonly transitions: readonly XmlContent[];
}

export interface StoredLifecycle {
  readonly document: Uint8Array;
  readonly own: OwnDocuments;
}

export function isExpiryField(name: string): boolean {
  return name === EXPIRY_ON || name === EXPIRY_WAITS || name.startsWith(RULE_PREFIX);
}

/** The values of a bucket's expiry fields. */
export function expiryOf(bucket: Bucket): Map<string, string> {
  const values = new Map([[EXPIRY_ON, "true"]]);
  const rules = rulesOf(bucket).filter(({ expiries }) => expiries.length > 0);
  if (rules.length > 0 && !hasStarted(bucket)) values.set(EXPIRY_WAITS, "true");

  for (const { id, scope, expiries } of rules) values.set(RULE_PREFIX + id, JSON.stringify([...scope, ...expiries]));
  return values;
}

/**
 * The lifecycle of `bucket` after another site's changes; of a new bucket if it is null. Returns null if the changes
 * have nothing for it.
 */
export function withExpiry(bucket: Bucket | null, changes: FieldValues): StoredLifecycle | null {
  const changed = [...changes].filter(([name]) => name.startsWith(RULE_PREFIX));
  if (changes.get(EXPIRY_ON) === null || (changed.length === 0 && !changes.has(EXPIRY_WAITS))) return null;

  const before = bucket === null ? [] : rulesOf(bucket);
  const rules = new Map(before.map((rule) => [rule.id, rule]));
  const taken = new Set([...rules.keys(), ...changed.map(([name]) => name.slice(RULE_PREFIX.length))]);

  for (const [name, value] of changed) {
    const id = name.slice(RULE_PREFIX.length);
    const local = rules.get(id);
    if (value === null) {
      if (local !== undefined) rules.set(id, { ...local, expiries: [] });
      continue;
    }

    const sent = ruleOf(id, validated(z.array(Element), JSON.parse(value)));
    const sharesScope = local !== undefined && Bun.deepEquals(local.scope, sent.scope);
    rules.set(id, { ...sent, transitions: sharesScope ? local.transitions : [] });

    // The transitions must keep their filter and status, and the expiry must not take them over.
    if (local !== undefined && !sharesScope) {
      const ownId = freeId(id, taken);
      rules.set(ownId, { ...local, id: ownId, expiries: [] });
    }
  }

  const kept = [...rules.values()].filter(({ expiries, transitions }) => expiries.length + transitions.length > 0);
  const document = kept.length === 0 ? EMPTY : storedDocument("LifecycleConfiguration", kept.map(elementOf));

  const waited = bucket !== null && before.length > 0 && !hasStarted(bucket);
  const waits = changes.has(EXPIRY_WAITS) ? changes.get(EXPIRY_WAITS) !== null : waited;
  return { document, own: new Map([waits ? ["lifecycleStarted", EMPTY] : startEntry(document)]) };
}

/**
 * Returns a bucket's lifecycle rules. Includes the rules that this release cannot run: one that is left out would count
 * as removed here, and be removed on the site that has sent it. A rule whose id is missing or repeated gets one that is
 * derived from it.
 */
function rulesOf(bucket: Bucket): Rule[] {
  const taken = new Set([""]);
  return ruleElementsIn(bucket.metadata.documents.lifecycle).map((element) => {
    const id = freeId(textOf(element, "ID") ?? "", taken);
    return ruleOf(id, element.children.map(contentOf));
  });
}

/** Returns the Rule elements of a lifecycle document. A document that is not XML has none. */
function ruleElementsIn(document: Uint8Array): readonly XmlElement[] {
  if (document.length === 0) return [];

  return unlessMalformed(() => allChildren(parseXmlDocument(document, "LifecycleConfiguration"), "Rule")) ?? [];
}

function ruleOf(id: string, children: readonly XmlContent[]): Rule {
  return {
    id,
    scope: children.filter(([name]) => SCOPE.includes(name)),
    expiries: children.filter(([name]) => name !== "ID" && !SCOPE.includes(name) && !TRANSITIONS.includes(name)),
    transitions: children.filter(([name]) => TRANSITIONS.includes(name)),
  };
}

function elementOf({ id, scope, expiries, transitions }: Rule): XmlContent {
  return ["Rule", [["ID", id], ...scope, ...expiries, ...transitions]];
}

/** Returns `id`, with a number if it is taken, and adds the result to `taken`. */
function freeId(id: string, taken: Set<string>): string {
  let free = id;
  for (let number = 2; taken.has(free); number++) free = `${id.slice(0, ID_MAX - 8)}-${number}`;
  taken.add(free);
  return free;
}
