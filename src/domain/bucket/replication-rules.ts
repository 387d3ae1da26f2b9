/**
 * Replication rules of a bucket, and which targets they select for a change. `replication.ts` validates the document.
 *
 * Every target with a matching enabled rule gets the version. Among several matching rules for one target, the one
 * with the highest priority decides about delete markers, purges, existing objects and changes to replicas.
 */
import { FormatError } from "#base/core/format-error.ts";
import { allChildren, firstChild, parseLongXmlDocument, textOf, type XmlElement } from "#base/core/formats/xml.ts";

export interface ReplicationRule {
  readonly id: string;
  readonly isEnabled: boolean;
  readonly priority: number;
  /** Names the remote target. */
  readonly arn: string;
  readonly prefix: string;
  /** A version must have all of these tags. */
  readonly tags: readonly (readonly [key: string, value: string])[];
  readonly deleteMarkers: boolean;
  /** Whether deletes of specific versions are replicated (MinIO's DeleteReplication). */
  readonly purges: boolean;
  /** Whether versions that are older than the rule are replicated. */
  readonly existingObjects: boolean;
  /** Whether changes to the tags and locks of a received replica are replicated. */
  readonly replicaChanges: boolean;
  /** Whether replicas from outside the group of sites are forwarded. Only the rules of site replication have it. */
  readonly forwardsReplicas?: true;
}

/** Parses a stored document. One that is not XML has no rules, so that the bucket stays usable. */
export async function readStoredReplication(
  document: Uint8Array,
  pause: () => Promise<void>,
): Promise<readonly ReplicationRule[]> {
  if (document.length === 0) return [];

  try {
    return replicationRules(await parseLongXmlDocument(document, "ReplicationConfiguration", pause));
  } catch (error) {
    if (error instanceof FormatError) return [];
    throw error;
  }
}

/** The rules of a document, highest priority first. */
export function replicationRules(root: XmlElement): ReplicationRule[] {
  const role = textOf(root, "Role") ?? "";
  return allChildren(root, "Rule")
    .map((rule) => parseRule(rule, role))
    .sort((a, b) => b.priority - a.priority);
}

function parseRule(rule: XmlElement, role: string): ReplicationRule {
  const statusOf = (parent: XmlElement | undefined, name: string): string | undefined => {
    const element = parent && firstChild(parent, name);
    return element && textOf(element, "Status");
  };

  // mc sends empty And and Tag elements next to the prefix. The first version of the schema has Prefix in the rule.
  const filter = firstChild(rule, "Filter");
  const scopes = [filter && firstChild(filter, "And"), filter, rule].filter((scope) => scope !== undefined);
  const rawText = (parent: XmlElement, name: string): string => firstChild(parent, name)?.text ?? "";
  const tags = scopes.flatMap((scope) => allChildren(scope, "Tag"));
  const isLegacy = filter === undefined && firstChild(rule, "DeleteMarkerReplication") === undefined;

  return {
    id: textOf(rule, "ID") ?? "",
    isEnabled: textOf(rule, "Status") === "Enabled",
    priority: Number(textOf(rule, "Priority") ?? 0) || 0,
    arn: role === "" ? (textOf(firstChild(rule, "Destination") ?? rule, "Bucket") ?? "") : role,
    prefix: scopes.map((scope) => rawText(scope, "Prefix")).find((prefix) => prefix !== "") ?? "",
    tags: tags.map((tag) => [rawText(tag, "Key"), rawText(tag, "Value")] as const).filter(([key]) => key !== ""),
    deleteMarkers: isLegacy || statusOf(rule, "DeleteMarkerReplication") === "Enabled",
    purges: statusOf(rule, "DeleteReplication") === "Enabled",
    existingObjects: statusOf(rule, "ExistingObjectReplication") === "Enabled",
    replicaChanges: statusOf(firstChild(rule, "SourceSelectionCriteria"), "ReplicaModifications") !== "Disabled",
  };
}

/**
 * Returns the deciding rule for each target that a version goes to. `rules` must be sorted by descending priority.
 * `tagging` is the version's tag set in URL query form; null matches every tag filter.
 */
export function matchRules(rules: readonly ReplicationRule[], key: string, tagging: string | null): ReplicationRule[] {
  const matches: ReplicationRule[] = [];
  let arns: Set<string> | undefined;
  let tags: ReadonlyMap<string, string> | undefined;

  for (const rule of rules) {
    if (!rule.isEnabled || !key.startsWith(rule.prefix) || arns?.has(rule.arn) === true) continue;
    if (tagging !== null && rule.tags.length > 0) {
      tags ??= new Map(new URLSearchParams(tagging));
      if (!rule.tags.every(([name, value]) => tags?.get(name) === value)) continue;
    }

    matches.push(rule);
    arns = (arns ?? new Set<string>()).add(rule.arn);
  }
  return matches;
}
