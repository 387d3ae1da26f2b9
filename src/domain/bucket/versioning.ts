/**
 * Versioning of a bucket, with MinIO's extensions: keys that match ExcludedPrefixes, and folders if ExcludeFolders is
 * set, get null versions. Source: docs/reference/s3.md §4.12, docs/internals/format.md §7.2.
 */

import { FormatError } from "#base/core/format-error.ts";
import {
  allChildren,
  firstChild,
  parseXmlDocument,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { DocumentError, malformed } from "./document-error.ts";
import { storedDocument } from "./stored-document.ts";

const EXCLUDED_MAX = 10;

type VersioningStatus = "" | "Enabled" | "Suspended";

export interface Versioning {
  readonly status: VersioningStatus;
  readonly excludedPrefixes: readonly string[];
  readonly excludeFolders: boolean;
}

export const NEVER_VERSIONED: Versioning = { status: "", excludedPrefixes: [], excludeFolders: false };

/** Parses a document from a client or a drive. Throws DocumentError if the document is invalid. */
export function parseVersioning(root: XmlElement): Versioning {
  const status = textOf(root, "Status");
  if (status === undefined) throw invalid("The Versioning element must be specified");
  if (status !== "Enabled" && status !== "Suspended") throw malformed("The status must be Enabled or Suspended.");

  const excludedPrefixes = allChildren(root, "ExcludedPrefixes").map((e) => firstChild(e, "Prefix")?.text ?? "");
  if (excludedPrefixes.length > EXCLUDED_MAX || excludedPrefixes.includes("")) {
    throw invalid(`At most ${EXCLUDED_MAX} excluded prefixes, none of them empty.`);
  }
  return { status, excludedPrefixes, excludeFolders: textOf(root, "ExcludeFolders") === "true" };
}

function invalid(message: string): DocumentError {
  return new DocumentError("IllegalVersioningConfiguration", message);
}

/** Parses the stored document. One that cannot be parsed counts as unset. */
export function parseStoredVersioning(document: Uint8Array): Versioning {
  if (document.length === 0) return NEVER_VERSIONED;
  const text = new TextDecoder().decode(document);
  if (!text.includes("<Status>")) return NEVER_VERSIONED;

  try {
    return parseVersioning(parseXmlDocument(document, "VersioningConfiguration"));
  } catch (error) {
    if (error instanceof DocumentError || error instanceof FormatError) return NEVER_VERSIONED;
    throw error;
  }
}

/**
 * Encodes a versioning configuration as the stored XML document. Throws DocumentError for a character that XML cannot
 * hold.
 */
export function storedVersioning(versioning: Versioning): Uint8Array {
  // They have no effect while versioning is suspended, and MinIO cannot parse them then.
  const excluded = versioning.status === "Suspended" ? [] : versioning.excludedPrefixes;

  return storedDocument("VersioningConfiguration", [
    ["Status", versioning.status],
    ...excluded.map((prefix): XmlContent => ["ExcludedPrefixes", [["Prefix", prefix]]]),
    versioning.excludeFolders ? ["ExcludeFolders", true] : null,
  ]);
}

/** Returns how a write of this key is versioned. */
export function modeOf(versioning: Versioning, key: string): "unversioned" | "enabled" | "suspended" {
  if (versioning.status === "") return "unversioned";
  if (key.endsWith("/")) return "suspended"; // directory objects have only the null version
  if (versioning.status === "Suspended" || isExcluded(versioning, key)) return "suspended";
  return "enabled";
}

/** Whether the key is exempt from versioning, and therefore from replication. */
export function isExcluded(versioning: Versioning, key: string): boolean {
  if (versioning.excludeFolders && key.endsWith("/")) return true;
  return versioning.excludedPrefixes.some((prefix) => matches(prefix, key));
}

/** Whether the key begins with a text that matches the pattern. `*` stands for any run of characters. */
function matches(pattern: string, key: string): boolean {
  const pieces = pattern.split("*");
  if (!key.startsWith(pieces[0] as string)) return false;

  let at = (pieces[0] as string).length;
  for (const piece of pieces.slice(1)) {
    const found = key.indexOf(piece, at);
    if (found < 0) return false;
    at = found + piece.length;
  }
  return true;
}
