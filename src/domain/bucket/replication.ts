/**
 * The replication document: says where new versions are copied. Destinations are ARNs of remote targets that are
 * registered for the bucket. Source: docs/reference/s3.md §4.18.
 */

import { z } from "zod";
import { FormatError } from "#base/core/format-error.ts";
import { allChildren, contentOf, firstChild, textOf, type XmlElement } from "#base/core/formats/xml.ts";
import { DocumentError, malformed } from "./document-error.ts";
import { replicationRules } from "./replication-rules.ts";
import { storedDocument, unambiguous } from "./stored-document.ts";

const RULES_MAX = 1000;
const ID_MAX = 255;
/** No object has more. */
const TAGS_MAX = 10;

const Entries = z.array(z.looseObject({})).nullish();
/** MinIO reads the name in any case, and writes `Targets`. */
const StoredTargets = z.object({ targets: Entries, Targets: Entries }).nullable();

/**
 * Checks a client's document and returns it as it is stored. `known` are the ARNs of the bucket's remote targets.
 * Throws DocumentError if a rule is invalid or names an unknown target.
 */
export function storedReplication(root: XmlElement, known: ReadonlySet<string>): Uint8Array {
  const rules = allChildren(root, "Rule");
  if (rules.length === 0 || rules.length > RULES_MAX) throw malformed(`Between 1 and ${RULES_MAX} rules are needed.`);

  const role = textOf(root, "Role") ?? "";
  const ids = new Set<string>();
  const priorities = new Set<string>();
  for (const rule of rules) {
    const id = textOf(rule, "ID") ?? "";
    if (id.length > ID_MAX) throw malformed(`An ID has at most ${ID_MAX} characters.`);
    if (id !== "" && ids.has(id)) throw malformed("Rule ID must be unique.");
    ids.add(id);

    requireStatus(rule, "the rule");
    for (const name of ["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"]) {
      const part = firstChild(rule, name);
      if (part !== undefined) requireStatus(part, name);
    }

    const priority = textOf(rule, "Priority") ?? "";
    if (priority !== "" && !/^\d{1,9}$/.test(priority)) throw malformed("A priority is a number.");
    if (rules.length > 1 && (priority === "" || priorities.has(priority))) {
      throw malformed("Each rule needs a different priority.");
    }
    priorities.add(priority);

    const bucket = destinationOf(firstChild(rule, "Destination") ?? rule, role);
    const arn = role === "" ? bucket : role;
    if (!known.has(arn)) throw new DocumentError("NoSuchRemoteTarget", "The remote target does not exist.", { arn });
  }

  const parsed = replicationRules(root);
  if (parsed.some(({ tags }) => tags.length > TAGS_MAX)) throw malformed(`A filter has at most ${TAGS_MAX} tags.`);
  if (parsed.some((rule) => rule.tags.length > 0 && rule.deleteMarkers)) {
    throw new DocumentError("InvalidRequest", "Delete marker replication is not supported with a tag filter.");
  }
  return storedDocument("ReplicationConfiguration", unambiguous(root).children.map(contentOf));
}

/** Returns the destination's ARN. Refuses what would make MinIO fail on the whole bucket, and has no effect here. */
function destinationOf(destination: XmlElement, role: string): string {
  const bucket = textOf(destination, "Bucket") ?? "";
  if (bucket === "") throw malformed("A rule has no destination.");
  if (role !== "" && !/^arn:(?:aws:s3:::|minio:replication:)/.test(bucket)) {
    throw malformed("A destination must be the ARN of a bucket.");
  }

  if (!["", "STANDARD", "REDUCED_REDUNDANCY"].includes(textOf(destination, "StorageClass") ?? "")) {
    throw new DocumentError("InvalidStorageClass", "Set the storage class of replicas in the remote target.");
  }
  return bucket;
}

function requireStatus(element: XmlElement, what: string): void {
  const status = textOf(element, "Status");
  if (status !== "Enabled" && status !== "Disabled") {
    throw malformed(`The status of ${what} must be Enabled or Disabled.`);
  }
}

/**
 * Returns the ARNs of the bucket's remote targets from the decrypted document. Throws FormatError if the document is
 * damaged.
 */
export function targetArns(document: Uint8Array): ReadonlySet<string> {
  return new Set(targetEntries(document).flatMap(({ arn }) => (typeof arn === "string" ? [arn] : [])));
}

/** The entries of the decrypted targets document. Throws FormatError, without quoting the document. */
export function targetEntries(document: Uint8Array): readonly Readonly<Record<string, unknown>>[] {
  if (document.length === 0) return [];

  try {
    const stored = StoredTargets.parse(JSON.parse(new TextDecoder().decode(document)));
    return stored?.targets ?? stored?.Targets ?? [];
  } catch {
    throw new FormatError("the bucket's remote targets are not a valid document");
  }
}
