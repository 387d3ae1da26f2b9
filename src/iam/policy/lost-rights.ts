/** Finds the rights that an identity policy gives on MinIO and not here, for `sherd plan`. Source: docs/s3.md §4.15. */
import { evaluate, type Policy } from "./policy.ts";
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
