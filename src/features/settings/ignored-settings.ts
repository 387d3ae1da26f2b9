/**
 * Lists the bucket settings stored by MinIO that have no effect here. Both `sherd plan` and startup report them,
 * and docs/internals/format.md §7.8 lists every field. Only names are returned, never values, which may be secrets.
 */

import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { parseStoredCors } from "#domain/bucket/cors.ts";
import { storedRules } from "#domain/bucket/lifecycle-document.ts";
import {
  type BucketMetadataFile,
  GENERATION_KEY,
  HAS_OWN_KEY,
  POLICY_REVOCATION_KEY,
  SILO_CORS_KEYS,
  siloCorsOf,
} from "#domain/bucket/metadata-format.ts";
import { quotaOf } from "#domain/bucket/quota.ts";
import { parseStoredVersioning } from "#domain/bucket/versioning.ts";
import { parsePolicy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";

/** Settings in files of their own, from before June 2020. Any later MinIO moves them into `.metadata.bin`. */
const OLD_FILES = [
  "policy.json",
  "notification.xml",
  "lifecycle.xml",
  "object-lock.xml",
  "object-lock-enabled.json",
  "bucket-encryption.xml",
  "tagging.xml",
  "quota.json",
  "replication.xml",
  "bucket-targets.json",
];

/** Whether MinIO would look for settings in files of their own. */
export function mayHaveOldFiles(metadata: BucketMetadataFile | null): boolean {
  return metadata === null || metadata.created === GO_ZERO_TIME;
}

/**
 * Describes the settings of a bucket that sherd does not apply. `metadata` is null if the bucket has no
 * `.metadata.bin`. `names` are the documents beside that file.
 */
export function ignoredBucketSettings(metadata: BucketMetadataFile | null, names: readonly string[]): string[] {
  const ignored = mayHaveOldFiles(metadata) ? OLD_FILES.filter((name) => names.includes(name)) : [];
  if (metadata === null) return ignored;

  const { documents } = metadata;
  if (!isUsablePolicy(documents.policy)) ignored.push("an unreadable policy (it denies all but root)");
  if (quotaOf(documents.quota)?.quotatype === "fifo") ignored.push("a FIFO quota");
  if (!isEmpty(documents.versioning) && parseStoredVersioning(documents.versioning).status === "") {
    ignored.push("unreadable versioning");
  }

  const cors = siloCorsOf(metadata);
  if (cors.length > 0 && parseStoredCors(cors)?.length === 0) ignored.push("invalid CORS rules (no origin is allowed)");

  const readKeys = [HAS_OWN_KEY, GENERATION_KEY, POLICY_REVOCATION_KEY, ...SILO_CORS_KEYS];
  const unknownKeys = [...metadata.unknownKeys.keys()].filter((key) => !readKeys.includes(key));
  return [...ignored, ...ignoredLifecycle(documents.lifecycle), ...unknownKeys.map((key) => `field ${key}`)];
}

function isUsablePolicy(document: Uint8Array): boolean {
  try {
    if (document.length > 0) parsePolicy(Buffer.from(document).toString(), "resource");
    return true;
  } catch (error) {
    if (error instanceof PolicyError) return false;
    throw error;
  }
}

function ignoredLifecycle(document: Uint8Array): string[] {
  if (isEmpty(document)) return [];

  const ignored: string[] = [];
  try {
    storedRules(parseXmlDocument(document, "LifecycleConfiguration"), (id, why) =>
      ignored.push(`lifecycle rule "${id}" (${why})`),
    );
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    ignored.push("unreadable lifecycle rules");
  }
  return ignored;
}

/** Whether the setting is empty: an XML document without content, or an empty list of targets. */
function isEmpty(document: Uint8Array): boolean {
  const text = new TextDecoder().decode(document).trim();
  return (
    text === "" ||
    text === "null" ||
    /^\{"Targets":(?:null|\[\])\}$/i.test(text) ||
    /^<(\w+)[^>]*(?:\/>|><\/\1>)$/.test(text)
  );
}
