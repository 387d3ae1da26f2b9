/** Checks a new bucket policy, by whichever way it arrives. Source: docs/s3.md §4.15. */
import { type Policy, parsePolicy, type Statement } from "./policy.ts";
import { malformed } from "./policy-error.ts";
import { lintPolicy } from "./policy-lint.ts";
import { reachOf } from "./s3-actions.ts";

/** Compiles a new policy for this bucket. Throws PolicyError. */
export function newBucketPolicy(document: Uint8Array, bucket: string): Policy {
  const policy = parsePolicy(document, "resource");
  for (const statement of policy.statements) requireOwnResources(statement, bucket);
  lintPolicy(policy);
  return policy;
}

/** Throws MalformedPolicy unless every resource is in this bucket and every action applies to one of the resources. */
function requireOwnResources({ resources, actionNames, actions }: Statement, bucket: string): void {
  const sources = (resources?.list ?? []).map(({ source }) => source);
  const whole = `arn:aws:s3:::${bucket}`;
  if (!sources.every((source) => source === whole || source.startsWith(`${whole}/`) || reaches(source, whole))) {
    throw malformed("Policy has invalid resource");
  }

  if (actions.negated || resources?.negated === true) return;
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
