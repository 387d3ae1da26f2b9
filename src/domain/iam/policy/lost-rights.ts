/** Finds where a policy gives other rights here than on MinIO, for `sherd plan`. Source: docs/s3.md §4.15. */
import { evaluate, type Policy, parsePolicy } from "./policy.ts";
import { PolicyError } from "./policy-error.ts";
import { BELOW_BUCKET } from "./policy-lint.ts";
import { BUCKET_ACTIONS } from "./s3-actions.ts";

/**
 * Returns the ARNs of the buckets that the policy lets its holder change or delete on MinIO by `bucket/*` alone. To
 * add them to the policy restores that. Conditions are taken to hold for an Allow, and to fail for a Deny.
 */
export function missingBucketArns(policy: Policy): string[] {
  const statements = policy.statements
    .filter(({ effect, conditions }) => effect === "Allow" || conditions.length === 0)
    .map((statement) => ({ ...statement, conditions: [] }));

  // A variable stands for itself, so that a pattern matches its own text.
  const values = { get: (key: string) => [`\${${key}}`] };
  const verdictOn = (action: string, resource: string) =>
    evaluate([{ ...policy, statements }], { action, resource, principalNames: [], values });
  const isLost = (arn: string): boolean =>
    BUCKET_ACTIONS.some((action) => verdictOn(action, `${arn}/`) === "allow" && verdictOn(action, arn) === "none");

  const sources = statements.flatMap(({ resources }) => resources?.list ?? []).map(({ source }) => source);
  const arns = new Set(sources.flatMap((source) => BELOW_BUCKET.exec(source)?.[1] ?? []));
  return [...arns].filter(isLost);
}

/** Returns the keys of the conditions that have AWS's meaning here, and may allow what MinIO denies. */
export function differingConditions({ statements }: Policy): string[] {
  const differing = statements.flatMap(({ conditions }) => conditions).filter(({ differsOnMinio }) => differsOnMinio);
  return [...new Set(differing.map(({ key }) => key))];
}

/** Whether a bucket policy may allow more here. MinIO applies it to anonymous callers only, and to no named user. */
export function bucketPolicyGivesMore(text: string): boolean {
  let policy: Policy;
  try {
    policy = parsePolicy(text, "resource");
  } catch (error) {
    if (error instanceof PolicyError) return false; // it denies everything, or there is none
    throw error;
  }

  const allowed = policy.statements.flatMap(({ effect, principals }) => (effect === "Allow" ? principals?.list : []));
  return allowed.some((name) => name !== "*") || differingConditions(policy).length > 0;
}
