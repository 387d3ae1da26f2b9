/**
 * Decides whether MinIO can parse a bucket policy. If it rejects the policy, it loses the bucket's entire metadata.
 * Such a policy is therefore stored under a sherd-specific key, which MinIO ignores. When in doubt, the policy is
 * assumed to be unreadable. Source: docs/s3.md §4.15.
 */
import type { Condition } from "./condition.ts";
import type { Policy, Statement } from "./policy.ts";

const OPERATORS: ReadonlySet<string> = new Set([
  "StringEquals",
  "StringNotEquals",
  "StringEqualsIgnoreCase",
  "StringNotEqualsIgnoreCase",
  "StringLike",
  "StringNotLike",
  "BinaryEquals",
  "IpAddress",
  "NotIpAddress",
  "Null",
  "Bool",
  "NumericEquals",
  "NumericNotEquals",
  "NumericLessThan",
  "NumericLessThanEquals",
  "NumericGreaterThan",
  "NumericGreaterThanEquals",
  "DateEquals",
  "DateNotEquals",
  "DateLessThan",
  "DateLessThanEquals",
  "DateGreaterThan",
  "DateGreaterThanEquals",
]);
const GLOBAL_KEYS: ReadonlySet<string> = new Set(["aws:referer", "aws:sourceip"]);
/** Condition keys that are accepted if ListBucket is the only action. */
const LISTING_KEYS: ReadonlySet<string> = new Set(["s3:prefix", "s3:delimiter", "s3:max-keys"]);
/** Actions in MinIO's policy templates, and similar ones. */
const ACTIONS: ReadonlySet<string> = new Set(
  [
    "*",
    "AbortMultipartUpload",
    "DeleteObject",
    "DeleteObjectTagging",
    "DeleteObjectVersion",
    "GetBucketLocation",
    "GetBucketNotification",
    "GetBucketPolicy",
    "GetBucketTagging",
    "GetBucketVersioning",
    "GetObject",
    "GetObjectAttributes",
    "GetObjectLegalHold",
    "GetObjectRetention",
    "GetObjectTagging",
    "GetObjectVersion",
    "GetObjectVersionTagging",
    "ListBucket",
    "ListBucketMultipartUploads",
    "ListBucketVersions",
    "ListMultipartUploadParts",
    "PutObject",
    "PutObjectLegalHold",
    "PutObjectRetention",
    "PutObjectTagging",
    "PutObjectVersionTagging",
  ].map((name) => `s3:${name}`),
);

/** Whether MinIO is known to accept this bucket policy. */
export function minioReads(policy: Policy): boolean {
  return policy.version === "2012-10-17" && policy.statements.every(readsStatement);
}

function readsStatement({ principals, actionNames, actions, resources, conditions }: Statement): boolean {
  if (principals === null || resources === null) return false;
  if (principals.negated || actions.negated || resources.negated) return false;

  if (!principals.list.every((name) => !name.includes(":") || name.startsWith("arn:"))) return false;
  if (!actionNames.every((name) => ACTIONS.has(name))) return false;
  if (!resources.list.every(({ source }) => source.startsWith("arn:aws:s3:::"))) return false;

  const lists = actionNames.every((name) => name === "s3:ListBucket");
  return conditions.every((condition) => readsCondition(condition, lists));
}

function readsCondition({ key, operator, isOptional }: Condition, lists: boolean): boolean {
  return !isOptional && OPERATORS.has(operator) && (GLOBAL_KEYS.has(key) || (lists && LISTING_KEYS.has(key)));
}
