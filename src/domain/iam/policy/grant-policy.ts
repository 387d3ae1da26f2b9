/**
 * Grants are rights that need no JSON: reading, or reading and writing, a bucket or one of its folders. `policyOf`
 * makes the policies of all of them, and `grantsIn` recognises these again (ADR 0098). Pure.
 */

export interface Grant {
  readonly bucket: string;
  /** "" for the whole bucket. Otherwise it ends with a slash. */
  readonly folder: string;
  readonly access: "read" | "write";
}

interface Statement {
  readonly Effect: string;
  readonly Action: readonly string[];
  readonly Resource: readonly string[];
}

const FIND = ["GetBucketLocation", "GetBucketVersioning"];
const LIST = ["ListBucket", "ListBucketVersions"];
const READ = ["GetObject", "GetObjectVersion", "GetObjectTagging", "GetObjectAttributes"];
const WRITE = ["PutObject", "PutObjectTagging", "DeleteObject", "AbortMultipartUpload", "ListMultipartUploadParts"];

/** Returns a pattern of the policy language that matches only this text. */
export function escaped(text: string): string {
  return text.replace(/[*?$]/g, (sign) => `\${${sign}}`);
}

/** The inverse of `escaped`. Wildcards and variables stay as they are. */
export function unescaped(pattern: string): string {
  return pattern.replace(/\$\{([*?$])\}/g, "$1");
}

function allow(actions: readonly string[], arns: readonly string[], more: object = {}): Statement[] {
  if (arns.length === 0) return [];
  return [{ Effect: "Allow", Action: actions.map((name) => `s3:${name}`), Resource: [...new Set(arns)], ...more }];
}

/** Returns a policy for the files of these places. It allows no change of a bucket's settings, and no purge. */
export function policyOf(grants: readonly Grant[]): { Version: string; Statement: Statement[] } {
  const reading = grants.filter(({ access }) => access === "read");
  const writing = grants.filter(({ access }) => access === "write");
  const folders = grants.filter(({ folder }) => folder !== "");
  const bucketArn = ({ bucket }: Grant) => `arn:aws:s3:::${bucket}`;
  const wholeBuckets = (some: readonly Grant[]) => some.filter(({ folder }) => folder === "").map(bucketArn);
  const files = (some: readonly Grant[]) => some.map((grant) => `${bucketArn(grant)}/${escaped(grant.folder)}*`);

  // Unfinished uploads are not listed for a folder: MinIO refuses a condition on their prefix.
  const listings = [...Map.groupBy(folders, bucketArn)].flatMap(([arn, inBucket]) => {
    const prefixes = [...new Set(inBucket.map(({ folder }) => `${escaped(folder)}*`))];
    return allow(LIST, [arn], { Condition: { StringLike: { "s3:prefix": prefixes } } });
  });

  const Statement = [
    ...allow([...FIND, ...LIST], wholeBuckets(reading)),
    ...allow([...FIND, ...LIST, "ListBucketMultipartUploads"], wholeBuckets(writing)),
    ...allow(FIND, folders.map(bucketArn)),
    ...listings,
    ...allow(READ, files(reading)),
    ...allow([...READ, ...WRITE], files(writing)),
    // DeleteObject alone also destroys old versions, as on MinIO.
    ...allow(["DeleteObjectVersion"], files(writing), { Effect: "Deny" }),
  ];
  return { Version: "2012-10-17", Statement };
}

/** Returns the grants of which `policyOf` makes exactly this document. Otherwise null. */
export function grantsIn(document: unknown): Grant[] | null {
  const statements = [(document as { Statement?: (Partial<Statement> | null)[] } | null)?.Statement ?? []].flat();

  const allowing = statements.filter((statement) => statement?.Effect === "Allow");
  const grants = allowing.flatMap((statement) => {
    const access = [statement?.Action].flat().includes("s3:PutObject") ? "write" : "read";
    return [statement?.Resource].flat().flatMap((arn): Grant[] => {
      const [, bucket, pattern = ""] =
        /^arn:aws:s3:::([^/]+)\/((?:.*\/)?)\*$/s.exec(typeof arn === "string" ? arn : "") ?? [];
      return bucket === undefined ? [] : [{ bucket, folder: unescaped(pattern), access }];
    });
  });
  if (grants.length === 0) return null;

  return canonical(policyOf(grants)) === canonical(document) ? grants : null;
}

/** A text that does not depend on the order of fields and lists, which MinIO changes. */
function canonical(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).sort().join()}]`;

  const fields = Object.entries(value).map(([name, inner]) => `${JSON.stringify(name)}:${canonical(inner)}`);
  return `{${fields.sort().join()}}`;
}
