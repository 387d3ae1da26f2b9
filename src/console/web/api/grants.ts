/**
 * Grants are rights that need no JSON: reading, or reading and writing, a bucket or one of its folders. `policyOf`
 * makes the policies of all of them, and `grantsIn` recognises these again (ADR 0098). Pure.
 */
import { Sha256 } from "@aws-crypto/sha256-js";

export interface Grant {
  readonly bucket: string;
  /** "" for the whole bucket. Otherwise it ends with a slash. */
  readonly folder: string;
  readonly access: "read" | "write";
}

const FIND = ["GetBucketLocation", "GetBucketVersioning"];
const LIST = ["ListBucket", "ListBucketVersions"];
const READ = ["GetObject", "GetObjectVersion", "GetObjectTagging", "GetObjectAttributes"];
const WRITE = ["PutObject", "PutObjectTagging", "DeleteObject", "AbortMultipartUpload", "ListMultipartUploadParts"];

/** Returns the folder that a person means. Without its slash, "docs" would also be "docs-internal/". */
export function folderOf(typed: string): string {
  const folder = typed.trim().replace(/^\/+/, "");
  return folder === "" || folder.endsWith("/") ? folder : `${folder}/`;
}

/** Returns a pattern of the policy language that matches only this text. */
export function escaped(text: string): string {
  return text.replace(/[*?$]/g, (sign) => `\${${sign}}`);
}

/** The inverse of `escaped`. Wildcards and variables stay as they are. */
export function unescaped(pattern: string): string {
  return pattern.replace(/\$\{([*?$])\}/g, "$1");
}

function allow(actions: readonly string[], arns: readonly string[], more: object = {}): object[] {
  if (arns.length === 0) return [];
  return [{ Effect: "Allow", Action: actions.map((name) => `s3:${name}`), Resource: [...new Set(arns)], ...more }];
}

/** Returns a policy for the files of these places. It allows no change of a bucket's settings, and no purge. */
export function policyOf(grants: readonly Grant[]): { Version: string; Statement: object[] } {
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
  ];
  return { Version: "2012-10-17", Statement };
}

/** Returns the grants of which `policyOf` makes this document, or null if it says anything else. */
export function grantsIn(document: unknown): Grant[] | null {
  type Statement = { readonly Action?: unknown; readonly Resource?: unknown } | null;
  const statements = [(document as { Statement?: Statement[] } | null)?.Statement ?? []].flat();

  const grants = statements.flatMap((statement) => {
    const access = [statement?.Action].flat().includes("s3:PutObject") ? "write" : "read";
    return [statement?.Resource].flat().flatMap((arn): Grant[] => {
      const [, bucket, pattern = ""] = /^arn:aws:s3:::([^/]+)\/((?:.*\/)?)\*$/s.exec(String(arn)) ?? [];
      return bucket === undefined ? [] : [{ bucket, folder: unescaped(pattern), access }];
    });
  });
  return grants.length > 0 && canonical(policyOf(grants)) === canonical(document) ? grants : null;
}

/** A text that does not depend on the order of fields and lists, which MinIO changes. */
function canonical(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonical).sort().join()}]`;

  const fields = Object.entries(value).map(([name, inner]) => `${JSON.stringify(name)}:${canonical(inner)}`);
  return `{${fields.sort().join()}}`;
}

/** Returns the name of a grant's policy, such as `readwrite_media_2026_raw`. Different grants have different names. */
export function policyNameOf({ bucket, folder, access }: Grant): string {
  const path = `${bucket}/${folder}`.slice(0, -1);
  const name = `${access === "read" ? "read" : "readwrite"}_${path.replace(/[^A-Za-z0-9.-]+/g, "_").slice(0, 100)}`;
  if (path.length <= 100 && /^[A-Za-z0-9.-]+(?:\/[A-Za-z0-9.-]+)*$/.test(path)) return name;

  const hash = new Sha256();
  hash.update(path);
  const digits = Array.from(hash.digestSync().slice(0, 6), (byte) => byte.toString(16).padStart(2, "0"));
  return `${name}__${digits.join("")}`;
}

/** Returns the grant for which this named policy stands, or null if a person has written or changed it. */
export function grantOfPolicy(name: string, document: unknown): Grant | null {
  if (!/^read(?:write)?_/.test(name)) return null;

  const [grant, ...more] = grantsIn(document) ?? [];
  return grant !== undefined && more.length === 0 && name.startsWith(policyNameOf(grant)) ? grant : null;
}

/** "Reads media/raw/; reads and writes photos". */
export function grantsText(grants: readonly Grant[]): string {
  const sentences = grants.map(({ bucket, folder, access }) => {
    const place = folder === "" ? bucket : `${bucket}/${folder}`;
    return `${access === "read" ? "reads" : "reads and writes"} ${place}`;
  });
  return sentences.join("; ").replace(/^r/, "R");
}
