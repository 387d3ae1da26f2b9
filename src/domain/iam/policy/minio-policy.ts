/**
 * Decides whether MinIO understands a policy. If it rejects that of a bucket, it loses the bucket's entire metadata.
 * Such a policy is therefore stored under a sherd-specific key, which MinIO ignores. A user's policy that it rejects
 * is lost there with its Deny, so `sherd plan` names those. When in doubt, a policy is assumed to be unreadable.
 * Source: docs/reference/s3.md §4.15; `test/compat/both-ways.py settings` compares these rules with MinIO.
 */
import { z } from "zod";
import { Glob } from "#base/core/formats/glob.ts";
import { type Policy, parsePolicy, type Statement } from "./policy.ts";
import { ACTION_NAMES } from "./policy-lint.ts";
import { reachOf } from "./s3-actions.ts";

/** The condition keys that MinIO knows, as it spells them. */
const KEYS = new RegExp(
  `^(?:${`aws:(?:Referer|SourceIp|UserAgent|SecureTransport|CurrentTime|EpochTime|principaltype|userid|username|groups)
    s3:(?:prefix|delimiter|max-keys|versionid|LocationConstraint|signatureversion|signatureAge|authType)
    s3:x-amz-(?:copy-source|metadata-directive|storage-class|content-sha256)
    s3:x-amz-server-side-encryption(?:-customer-algorithm|-aws-kms-key-id)?
    s3:object-lock-(?:mode|legal-hold|retain-until-date|remaining-retention-days)
    s3:(?:RequestObjectTagKeys|(?:Existing|Request)ObjectTag/[^/]+)
    jwt:(?:sub|iss|aud|jti|upn|name|groups|email|scope|client_id|given_name|family_name|preferred_username)
    ldap:(?:user|username|groups)
    (?:sts|svc):DurationSeconds`.replace(/\s+/g, "|")})$`,
);
/** The keys whose values MinIO checks. */
const VALUES: ReadonlyMap<string, RegExp> = new Map([
  ["s3:x-amz-content-sha256", /./],
  ["s3:x-amz-copy-source", /^\/?[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]\/./],
  ["s3:x-amz-metadata-directive", /^(?:COPY|REPLACE)$/],
  ["s3:x-amz-server-side-encryption", /^(?:AES256|aws:kms)$/],
  ["s3:x-amz-server-side-encryption-customer-algorithm", /^AES256$/],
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
/** MinIO takes an IPv6 address without a length for a whole /32. */
const RANGE = /^(?:(?:0|[1-9]\d*)(?:\.(?:0|[1-9]\d*)){3}(?:\/(?:0|[1-9]\d?))?|[\da-f:]+\/(?:0|[1-9]\d*))$/i;
const Time = z.iso.datetime({ offset: true }).regex(/T\d\d:\d\d:/);

const Values = z.preprocess((value) => [value].flat(), z.array(z.unknown()));
const Conditions = z.record(z.string(), z.record(z.string(), Values));
/** What parsing has lost of a document, and MinIO minds. */
const Written = z.looseObject({
  Statement: z.array(z.looseObject({ Condition: Conditions.optional() })),
});

/** Whether MinIO is known to accept this valid policy for the bucket, and to allow no more by it. */
export function minioReads(document: Uint8Array, bucket: string): boolean {
  const text = Buffer.from(document).toString();
  if (text.startsWith("\ufeff")) return false;

  const policy = parsePolicy(text, "resource");
  if (policy.version !== "2012-10-17" || unreadByMinio(JSON.parse(text), policy) !== null) return false;
  return policy.statements.every((statement) => readsStatement(statement, `arn:aws:s3:::${bucket}`));
}

function readsStatement({ principals, actionNames, actions, resources, conditions }: Statement, arn: string): boolean {
  if (principals === null || resources === null) return false;
  if (principals.negated || actions.negated || resources.negated) return false;

  // On MinIO a pattern such as "**" matches anonymous callers.
  const isPrincipal = (name: string): boolean => name === "*" || name.startsWith("arn:") || !/[:*?]/.test(name);
  if (!principals.list.every(isPrincipal) || !actionNames.every((name) => ACTIONS.has(name))) return false;

  const sources = resources.list.map(({ source }) => source);
  const isAll = (source: string): boolean => source === `${arn}*` || source === "arn:aws:s3:::*";
  const isObjects = (source: string): boolean => isAll(source) || source.startsWith(`${arn}/`);
  if (!sources.every((source) => (source === arn || isObjects(source)) && !source.includes("${"))) return false;
  if (actionNames.some((name) => reachOf(name).objects) && !sources.some(isObjects)) return false;

  const hasBucket = sources.some((source) => source === arn || isAll(source));
  if (actionNames.some((name) => !reachOf(name).objects) && !hasBucket) return false;

  const lists = actionNames.every((name) => name === "s3:ListBucket");
  return conditions.every(
    ({ key, differsOnMinio }) => !differsOnMinio && (GLOBAL_KEYS.has(key) || (lists && LISTING_KEYS.has(key))),
  );
}

/** Names the first element of a policy that MinIO may reject or ignore, or returns null. `document` is its JSON. */
export function unreadByMinio(document: unknown, { statements }: Policy): string | null {
  const written = Written.safeParse(document).data;
  if (written === undefined) return "a Statement that is not a list";

  const remarks = [written, ...written.Statement].flatMap((item) => Object.entries(item));
  const remark = remarks.find(([name, value]) => /^s?id$/i.test(name) && typeof value !== "string");
  if (remark !== undefined) return `an ${remark[0]} that is not a string`;

  for (const { actionNames, resources } of statements) {
    const action = actionNames.find((name) => !isSpelled(name));
    if (action !== undefined) return action;
    if (resources?.negated === true) return "NotResource";
    if (resources?.list.some(({ source }) => source === "*") === true) return 'the Resource "*"';
  }

  const blocks = written.Statement.flatMap(({ Condition }) => (Condition === undefined ? [] : [Condition]));
  return blocks.map(unreadCondition).find((element) => element !== null) ?? null;
}

/** Returns whether an action matches a known action in exact case, as MinIO requires. */
function isSpelled(action: string): boolean {
  const pattern = Glob.of(action);
  return ACTION_NAMES.some((name) => pattern.matches(name));
}

function unreadCondition(block: z.infer<typeof Conditions>): string | null {
  const operators = Object.entries(block);
  if (operators.length === 0 || operators.some(([, keys]) => Object.keys(keys).length === 0)) {
    return "an empty Condition";
  }

  for (const [operator, keys] of operators) {
    for (const [key, values] of Object.entries(keys)) {
      if (!KEYS.test(key) || !readsValues(operator, key, values)) return `${operator} on ${key}`;
    }
  }
  return null;
}

function readsValues(operator: string, key: string, values: readonly unknown[]): boolean {
  const are = (form: RegExp): boolean => values.every((value) => form.test(String(value)));
  const areTexts = values.every((value) => typeof value === "string") && new Set(values).size === values.length;
  const isOne = values.length === 1;

  if (/^(?:For(?:AllValues|AnyValue):)?String(?:Not)?(?:Equals|EqualsIgnoreCase|Like)$/.test(operator)) {
    return areTexts && are(VALUES.get(key) ?? /^/);
  }
  if (/^(?:Not)?IpAddress$/.test(operator)) return areTexts && key === "aws:SourceIp" && are(RANGE);
  if (operator === "Null") return isOne && are(/^(?:true|false)$/);
  if (operator === "Bool") return isOne && key === "aws:SecureTransport" && are(/^(?:true|false)$/);

  const ordered = /^(Numeric|Date)(?:(?:Not)?Equals|(?:Less|Greater)Than(?:Equals)?)$/.exec(operator)?.[1];
  if (ordered === "Date") return isOne && Time.safeParse(values[0]).success;
  return isOne && ordered === "Numeric" && are(/^\d{1,15}$/);
}
