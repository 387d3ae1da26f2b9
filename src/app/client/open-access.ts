/** Reads and changes what a bucket's policy allows anyone below a prefix. Other statements stay as they are. Pure. */

export type Permission = "private" | "download" | "upload" | "public";

type OneOrMany = string | readonly string[];

export interface Statement {
  readonly Effect?: string;
  readonly Principal?: string | { readonly AWS?: OneOrMany };
  readonly Action?: OneOrMany;
  readonly Resource?: OneOrMany;
  readonly Condition?: { readonly StringEquals?: { readonly "s3:prefix"?: OneOrMany } };
}

const READ = ["s3:GetObject"];
const WRITE = ["s3:AbortMultipartUpload", "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:PutObject"];
const LOCATE = "s3:GetBucketLocation";
const LIST = "s3:ListBucket";
const LIST_UPLOADS = "s3:ListBucketMultipartUploads";

/**
 * Returns the anonymous permission for a prefix, including what shorter prefixes allow. "custom" means that the policy
 * has statements, which are none of the permissions for this prefix.
 */
export function permissionOf(statements: readonly Statement[], bucket: string, prefix: string): Permission | "custom" {
  const covering = openPrefixes(statements, bucket).filter((one) => prefix.startsWith(one));
  const listed = statements.flatMap((statement) => listedPrefixes(statement, bucket));
  const lists = (one: string): boolean => listed.includes(one) || allows(statements, arnOf(bucket), [LIST]);

  const reads = covering.some((one) => allows(statements, arnOf(bucket, one), READ) && lists(one));
  const writes = covering.some((one) => allows(statements, arnOf(bucket, one), WRITE));

  if (reads) return writes ? "public" : "download";
  if (writes) return "upload";
  return statements.length === 0 ? "private" : "custom";
}

/** Returns the prefixes that statements for anyone name. */
export function openPrefixes(statements: readonly Statement[], bucket: string): string[] {
  const start = `${arnOf(bucket)}/`;
  const resources = statements.filter(isOpen).flatMap(({ Resource }) => listOf(Resource));
  const ofObjects = resources.filter((arn) => arn.startsWith(start) && arn.endsWith("*"));
  return [...new Set(ofObjects.map((arn) => arn.slice(start.length, -1)))];
}

export function withPermission(
  statements: readonly Statement[],
  bucket: string,
  prefix: string,
  permission: Permission,
): Statement[] {
  const reads = permission === "download" || permission === "public";
  const writes = permission === "upload" || permission === "public";
  const result = statements.flatMap((statement) => without(statement, bucket, prefix) ?? []);

  if (reads && prefix !== "") {
    result.push({ ...forAnyone([LIST], arnOf(bucket)), Condition: { StringEquals: { "s3:prefix": [prefix] } } });
  }
  if (reads || writes) {
    result.push(forAnyone([...(reads ? READ : []), ...(writes ? WRITE : [])].sort(), arnOf(bucket, prefix)));
  }

  // All prefixes share the statement on the bucket itself.
  const prefixes = openPrefixes(result, bucket);
  const ofBucket = prefixes.length > 0 ? [LOCATE] : [];
  if (reads && prefix === "") ofBucket.push(LIST);
  if (prefixes.some((one) => allows(result, arnOf(bucket, one), WRITE))) ofBucket.push(LIST_UPLOADS);

  return ofBucket.length === 0 ? result : [forAnyone(ofBucket, arnOf(bucket)), ...result];
}

/** Returns what is left of a statement without the prefix, and without the shared actions. */
function without(statement: Statement, bucket: string, prefix: string): Statement | null {
  const listed = listedPrefixes(statement, bucket);
  if (listed.includes(prefix)) {
    const others = listed.filter((one) => one !== prefix);
    return others.length === 0 ? null : { ...statement, Condition: { StringEquals: { "s3:prefix": others } } };
  }
  if (!isOpen(statement)) return statement;

  const gone = prefix === "" ? [arnOf(bucket), arnOf(bucket, "")] : [arnOf(bucket, prefix)];
  const Resource = listOf(statement.Resource).filter((arn) => !gone.includes(arn));
  const Action = listOf(statement.Action).filter((action) => action !== LOCATE && action !== LIST_UPLOADS);
  return Resource.length === 0 || Action.length === 0 ? null : { ...statement, Action, Resource };
}

/** The prefixes of a statement that does nothing but let anyone list them. */
function listedPrefixes({ Condition, ...rest }: Statement, bucket: string): readonly string[] {
  const prefixes = Condition?.StringEquals?.["s3:prefix"];
  const isOnlyCondition = Bun.deepEquals(Condition, { StringEquals: { "s3:prefix": prefixes } });
  return isOnlyCondition && allows([rest], arnOf(bucket), [LIST]) ? listOf(prefixes) : [];
}

function allows(statements: readonly Statement[], arn: string, actions: readonly string[]): boolean {
  const fitting = statements.filter((statement) => isOpen(statement) && listOf(statement.Resource).includes(arn));
  const allowed = fitting.flatMap(({ Action }) => listOf(Action));
  return actions.every((action) => allowed.includes(action));
}

/** Whether it allows named actions on named resources to anyone, without a condition. */
function isOpen({ Effect, Principal, Action, Resource, Condition }: Statement): boolean {
  const principals = listOf(typeof Principal === "string" ? Principal : Principal?.AWS);
  const isPlain = Action !== undefined && Resource !== undefined && Object.keys(Condition ?? {}).length === 0;
  return Effect === "Allow" && isPlain && principals.length === 1 && principals[0] === "*";
}

function forAnyone(actions: readonly string[], arn: string): Statement {
  return { Action: actions, Effect: "Allow", Principal: { AWS: ["*"] }, Resource: [arn] };
}

/** Returns the ARN of a bucket, or of its objects below a prefix. */
function arnOf(bucket: string, prefix?: string): string {
  return `arn:aws:s3:::${bucket}${prefix === undefined ? "" : `/${prefix}*`}`;
}

function listOf(value: OneOrMany | undefined): readonly string[] {
  return typeof value === "string" ? [value] : (value ?? []);
}
