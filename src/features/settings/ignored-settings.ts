/**
 * Lists the settings stored by MinIO that have no effect in this release. Both `sherd plan` and startup report them,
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
import { isObject } from "#domain/iam/documents.ts";
import { parsePolicy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { isOwnSubSystem, SUB_SYSTEMS } from "./config-table.ts";

/** Keys that change durability, access or what clients see. They are named unless they have their default. */
const SIGNIFICANT_KEYS: Readonly<Record<string, readonly string[]>> = {
  storage_class: ["standard", "rrs", "optimize"],
  site: ["region"],
  region: ["name"],
  api: ["root_access", "cors_allow_origin", "stale_uploads_expiry", "object_max_versions", "requests_max"],
};
const HONOURED = ["identity_openid", "identity_ldap", "identity_tls", "audit_webhook", "audit_kafka", "logger_webhook"];
/** A sub-system without `enable` is on if one of these keys has a value. */
const ADDRESS_KEYS = ["endpoint", "endpoints", "url", "drives", "license", "api_key"];

/** `config`: the parsed `config/config.json`. Returns names of sub-systems, and of keys as "sub-system key". */
export function ignoredConfiguration(config: unknown): string[] {
  const ignored = new Set<string>();
  for (const [name, targets] of Object.entries(isObject(config) ? config : {})) {
    if (HONOURED.includes(name) || (name.startsWith("notify_") && name !== "notify_nsq")) continue;
    if (isOwnSubSystem(name)) continue;

    for (const pairs of Object.values(isObject(targets) ? targets : {})) {
      const values = new Map<unknown, unknown>(
        (Array.isArray(pairs) ? pairs : []).filter(isObject).map((pair) => [pair["key"], pair["value"]]),
      );
      const isSet = (key: string): boolean =>
        ![undefined, "", SUB_SYSTEMS.get(name)?.keys[key]].includes(values.get(key) as string);

      const enable = values.get("enable");
      if (enable === "on" || (enable !== "off" && ADDRESS_KEYS.some(isSet))) ignored.add(name);

      const significant = Object.hasOwn(SIGNIFICANT_KEYS, name) ? (SIGNIFICANT_KEYS[name] ?? []) : [];
      for (const key of significant.filter(isSet)) ignored.add(`${name} ${key}`);
    }
  }
  return [...ignored];
}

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

/** `metadata`: null = the bucket has no `.metadata.bin`. `names`: the documents beside that file. */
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
