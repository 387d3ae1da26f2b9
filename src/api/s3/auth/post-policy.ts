/**
 * Parses the policy of a POST upload and checks the form against it. An invalid policy is InvalidPolicyDocument (400);
 * a form that it does not allow is AccessDenied (403). Every field of the form needs a condition. Source:
 * docs/reference/s3.md §2.9.
 */
import { WireError } from "../wire/wire-error.ts";

const POLICY_BYTES_MAX = 64 * 1024;
const CONDITIONS_MAX = 500;
/** Fields that need no condition. */
const FREE = new Set(["policy", "file", "signature", "x-amz-signature", "awsaccesskeyid"]);
/**
 * Prefixes of fields that need no condition. Checksums are among them, because a wrong one can only make the upload
 * fail.
 */
const FREE_PREFIXES = ["x-ignore-", "x-amz-checksum-"];
/** Fields that a condition can only compare by equality. */
const EXACT = new Set(["bucket", "x-amz-algorithm", "x-amz-credential", "x-amz-date"]);

const EXPIRATION = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}:\d{2}(\.\d{1,9})?(Z|[+-]\d{2}:\d{2})$/;

interface Condition {
  readonly kind: "eq" | "starts-with";
  /** Lower case, without "$". */
  readonly field: string;
  readonly value: string;
}

interface SizeRange {
  readonly min: number;
  readonly max: number;
}

export interface PostPolicy {
  readonly expiresMs: number;
  readonly conditions: readonly Condition[];
  readonly size: SizeRange | null;
}

/**
 * Parses the form's `policy` field, which is JSON in base64. Throws InvalidPolicyDocument if the policy is malformed or
 * too long.
 */
export function parsePostPolicy(text: string): PostPolicy {
  if (text.length > POLICY_BYTES_MAX) throw invalid("The policy is too long.");

  const policy = parsed(text);
  if (typeof policy !== "object" || policy === null) throw invalid("The policy is not a JSON object.");

  const { expiration, conditions } = policy as { expiration?: unknown; conditions?: unknown };
  if (typeof expiration !== "string" || !EXPIRATION.test(expiration)) {
    throw invalid("The policy's expiration is missing, or not a date like 2030-01-01T00:00:00Z.");
  }
  const expiresMs = Date.parse(expiration);
  if (Number.isNaN(expiresMs)) throw invalid("The policy's expiration is not a valid date.");

  if (!Array.isArray(conditions) || conditions.length > CONDITIONS_MAX) {
    throw invalid("The policy's list of conditions is missing or too long.");
  }

  let size: SizeRange | null = null;
  const found: Condition[] = [];
  for (const condition of conditions as readonly unknown[]) {
    const range = sizeRange(condition);
    if (range !== null) size = narrower(size, range);
    else if (Array.isArray(condition)) found.push(listed(condition));
    else found.push(...equalities(condition));
  }

  return { expiresMs, conditions: found, size };
}

function parsed(text: string): unknown {
  const bytes = Buffer.from(text, "base64");
  if (bytes.length === 0) throw invalid("The policy is empty, or not base64.");

  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new WireError("InvalidPolicyDocument", "The policy is not JSON.", {}, { cause });
  }
}

function sizeRange(condition: unknown): SizeRange | null {
  if (!Array.isArray(condition) || String(condition[0]).toLowerCase() !== "content-length-range") return null;

  const min = bytesOf(condition[1]);
  const max = bytesOf(condition[2]);
  if (condition.length !== 3 || min === undefined || max === undefined || min > max) {
    throw invalid("A content-length-range needs two sizes, the smaller one first.");
  }
  return { min, max };
}

/** Parses a size. Some clients write it as text. */
function bytesOf(value: unknown): number | undefined {
  const number = typeof value === "string" && /^\d{1,16}$/.test(value) ? Number(value) : value;
  return typeof number === "number" && Number.isSafeInteger(number) && number >= 0 ? number : undefined;
}

function narrower(a: SizeRange | null, b: SizeRange): SizeRange {
  return a === null ? b : { min: Math.max(a.min, b.min), max: Math.min(a.max, b.max) };
}

function listed(condition: readonly unknown[]): Condition {
  const [operator, field, value] = condition;
  const kind = typeof operator === "string" ? operator.toLowerCase() : "";
  const isKnown = kind === "eq" || kind === "starts-with";
  const isField = typeof field === "string" && field.startsWith("$");
  if (condition.length !== 3 || !isKnown || !isField || typeof value !== "string") {
    throw invalid('A condition is ["eq" or "starts-with", "$field", "value"], or a content-length-range.');
  }

  const name = field.slice(1).toLowerCase();
  if (kind === "starts-with" && EXACT.has(name)) throw invalid(`The field ${name} can only be compared by eq.`);
  return { kind, field: name, value };
}

function equalities(condition: unknown): Condition[] {
  const entries = typeof condition === "object" && condition !== null ? Object.entries(condition) : [];
  if (entries.length === 0) throw invalid("A condition is empty.");

  return entries.map(([field, value]) => {
    if (typeof value !== "string") throw invalid("The value of a condition is not a string.");
    return { kind: "eq", field: field.toLowerCase(), value };
  });
}

/**
 * Checks a form's fields against its policy. The fields must include the bucket, and the key as it will be stored.
 * Throws AccessDenied if the policy has expired or does not allow the fields.
 */
export function requireAllowed(policy: PostPolicy, fields: ReadonlyMap<string, string>, nowMs: number): void {
  const deny = (why: string): WireError => new WireError("AccessDenied", `Invalid according to Policy: ${why}`);
  if (policy.expiresMs <= nowMs) throw deny("Policy expired.");

  const named = new Set<string>();
  for (const { kind, field, value } of policy.conditions) {
    named.add(field);
    const given = fields.get(field) ?? ""; // as in MinIO, a missing field counts as empty
    const holds = kind === "eq" ? given === value : startsWith(field, given, value);
    if (!holds) throw deny(`Policy Condition failed: [${kind}, $${field}, ${value}]`);
  }

  for (const field of fields.keys()) {
    const isFree = FREE.has(field) || FREE_PREFIXES.some((prefix) => field.startsWith(prefix));
    if (!isFree && !named.has(field)) throw deny(`Extra input fields: ${field}`);
  }
}

/** Evaluates a `starts-with` condition. For Content-Type, each item of a comma-separated list must have the prefix. */
function startsWith(field: string, given: string, prefix: string): boolean {
  if (field !== "content-type") return given.startsWith(prefix);
  return given.split(",").every((one) => one.trimStart().startsWith(prefix));
}

function invalid(message: string): WireError {
  return new WireError("InvalidPolicyDocument", message);
}
