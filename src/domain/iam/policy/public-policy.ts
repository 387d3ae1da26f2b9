/**
 * Decides whether a bucket policy is public by AWS's definition: a statement allows something to everyone, and no
 * condition restricts it to fixed values of a key that identifies callers.
 */
import { parseIpRange } from "#base/core/formats/ip-range.ts";
import type { Condition } from "./condition.ts";
import type { Policy, Statement } from "./policy.ts";

const IDENTIFYING_KEYS: ReadonlySet<string> = new Set([
  "aws:sourceip",
  "aws:sourcearn",
  "aws:sourcevpc",
  "aws:sourcevpce",
  "aws:sourceowner",
  "aws:sourceaccount",
  "aws:principalorgid",
  "aws:principalaccount",
  "aws:principalarn",
  "aws:userid",
  "aws:username",
  "s3:dataaccesspointarn",
  "s3:dataaccesspointaccount",
  "s3:x-amz-server-side-encryption-aws-kms-key-id",
]);
const FIXING_OPERATORS: ReadonlySet<string> = new Set([
  "StringEquals",
  "StringEqualsIgnoreCase",
  "StringLike",
  "ArnEquals",
  "ArnLike",
  "IpAddress",
]);

/** Whether any statement of a bucket policy is public by AWS's definition. */
export function isPublicPolicy(policy: Policy): boolean {
  return policy.statements.some(isPublicStatement);
}

function isPublicStatement({ effect, principals, conditions }: Statement): boolean {
  if (effect !== "Allow" || principals === null) return false;
  if (!principals.negated && !principals.list.includes("*")) return false;
  return !conditions.some(identifiesCallers);
}

function identifiesCallers({ key, operator, wanted, isOptional }: Condition): boolean {
  if (isOptional || !IDENTIFYING_KEYS.has(key) || !FIXING_OPERATORS.has(operator)) return false;

  // Every unsigned request has this account.
  if (key === "aws:principalaccount" && wanted.some((value) => value.toLowerCase() === "anonymous")) return false;

  return wanted.every((value) => (operator === "IpAddress" ? isNarrow(value) : !/[*?]|\$\{/.test(value)));
}

/** Whether a range of addresses is narrow enough to identify callers: at least /8 for IPv4 and /32 for IPv6. */
function isNarrow(range: string): boolean {
  const found = parseIpRange(range);
  return found !== null && found.prefixBits >= (found.bits === 32 ? 8 : 32);
}
