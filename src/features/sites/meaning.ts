/**
 * Reduces documents to what they mean, so that those of sites that are about to join can be compared. MinIO writes the
 * lists of a policy in another order on each site, and spells "no policy" of an access key in two ways. Pure.
 */
import { CANNED_POLICIES } from "#domain/iam/canned-policies.ts";
import {
  isObject,
  type StoredGroup,
  type StoredIdentity,
  type StoredMapping,
  type StoredPolicy,
} from "#domain/iam/documents.ts";
import { inlineDocument, isEmptyPolicy } from "#domain/iam/principals.ts";
import { decodeSetting } from "./bucket-fields.ts";
import { hashOf } from "./records.ts";

/**
 * Hashes a document's meaning. Returns null for a stored copy of a canned policy, which means the same as no document.
 */
export function meaningOfDocument(
  name: string,
  stored: StoredIdentity | StoredGroup | StoredMapping | StoredPolicy,
): string | null {
  if ("members" in stored) return hashOf(canonical([stored.isEnabled, stored.members]));
  if ("policies" in stored) return hashOf(canonical(stored.policies));
  if (!("document" in stored)) return meaningOfIdentity(stored);

  const policy = canonical(stored.document);
  return policy === canonical(CANNED_POLICIES.get(name) ?? null) ? null : hashOf(policy);
}

function meaningOfIdentity(identity: StoredIdentity): string {
  const { secretKey, isEnabled, parentUser, groups, userId, expiresNs, claims } = identity;
  const inline = claims["sa-policy"] === "inherited-policy" ? null : inlineDocument(claims);
  const policy = inline === null || isEmptyPolicy(inline) ? null : inline;
  return hashOf(canonical({ secretKey, isEnabled, parentUser, groups, userId, policy, expires: `${expiresNs}` }));
}

/**
 * Hashes the meaning of a bucket setting. `value` is that of a field of a bucket's setting, or null if it is not set.
 */
export function meaningOfSetting(value: string | null): string {
  const documents = decodeSetting(value).map((document) => canonicalText(Buffer.from(document).toString()));
  return hashOf(JSON.stringify(documents));
}

function canonicalText(text: string): string {
  try {
    return canonical(JSON.parse(text));
  } catch (error) {
    if (error instanceof SyntaxError) return text.replace(/ xmlns="[^"]*"/, "");
    throw error;
  }
}

/** JSON in which the order of lists and fields does not count, and a list of one is its element. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return value.length === 1 ? canonical(value[0]) : `[${value.map(canonical).sort()}]`;
  if (!isObject(value)) return JSON.stringify(value ?? null);

  const fields = Object.entries(value).map(([name, field]) => `${JSON.stringify(name)}:${canonical(field)}`);
  return `{${fields.sort()}}`;
}
