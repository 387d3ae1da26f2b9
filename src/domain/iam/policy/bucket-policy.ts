/** Checks new and imported bucket policies. Source: docs/reference/s3.md §4.15. */
import { type Policy, parsePolicy, type Statement } from "./policy.ts";
import { malformed } from "./policy-error.ts";
import { lintPolicy, requireFewSlowPatterns } from "./policy-lint.ts";
import { reachOf } from "./s3-actions.ts";

/** Compiles a new policy for this bucket. Throws PolicyError if the policy is invalid or too large. */
export function newBucketPolicy(document: Uint8Array, bucket: string): Policy {
  const policy = importedBucketPolicy(document, bucket);
  requireFewSlowPatterns(policy);
  for (const statement of policy.statements) requireFittingActions(statement, bucket);
  lintPolicy(policy);
  return policy;
}

/**
 * Compiles a policy that is already in force elsewhere, even if a part of it can match nothing. Throws PolicyError if
 * the policy is malformed, too large, or names another bucket.
 */
export function importedBucketPolicy(document: Uint8Array, bucket: string): Policy {
  const policy = parsePolicy(document, "resource");
  for (const statement of policy.statements) requireOwnResources(statement, bucket);
  return policy;
}

/** Returns a policy that closes the bucket to everyone but root. */
export function closingPolicy(bucket: string): Uint8Array {
  const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  const Statement = [{ Effect: "Deny", Principal: { AWS: ["*"] }, Action: ["s3:*"], Resource }];
  return new TextEncoder().encode(JSON.stringify({ Version: "2012-10-17", Statement }));
}

/** Checks that every resource is in this bucket. Throws MalformedPolicy otherwise. */
function requireOwnResources({ resources }: Statement, bucket: string): void {
  const sources = (resources?.list ?? []).map(({ source }) => source);
  const whole = `arn:aws:s3:::${bucket}`;
  if (!sources.every((source) => source === whole || source.startsWith(`${whole}/`) || reaches(source, whole))) {
    throw malformed("Policy has invalid resource");
  }
}

/** Checks that every action applies to one of the resources. Throws MalformedPolicy otherwise. */
function requireFittingActions({ resources, actionNames, actions }: Statement, bucket: string): void {
  if (actions.negated || resources?.negated === true) return;

  const sources = (resources?.list ?? []).map(({ source }) => source);
  const whole = `arn:aws:s3:::${bucket}`;
  const hasObjects = sources.some((source) => source.startsWith(`${whole}/`) || source.endsWith("*"));
  const hasBucket = sources.some((source) => !source.startsWith(`${whole}/`));

  for (const name of actionNames) {
    const { buckets, objects } = reachOf(name);
    if (!buckets && !objects) throw malformed("Policy has invalid action");

    const applies = (buckets && hasBucket) || (objects && hasObjects);
    if (!applies) throw malformed("Action does not apply to any resource(s) in statement");
  }
}

/** Whether a pattern like "*" or "arn:aws:s3:::bu*" can match the bucket. */
function reaches(source: string, whole: string): boolean {
  const star = source.search(/[*?$]/);
  return star >= 0 && whole.startsWith(source.slice(0, star));
}
