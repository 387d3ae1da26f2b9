/** Access keys (MinIO's service accounts), and the policies that confine one to a bucket or an object. */
import { admin } from "./admin.ts";
import { type Keys, randomText } from "./sign.ts";

export interface AccessKey {
  readonly accessKey: string;
  readonly parentUser: string;
  readonly accountStatus: "on" | "off";
  /** Whether it has all permissions of its user. */
  readonly impliedPolicy: boolean;
  readonly name?: string;
  readonly description?: string;
  readonly expiration: string;
  /** Set for the key of a short link to a folder. */
  readonly sharesFolder?: boolean;
}

export interface NewAccessKey {
  readonly name?: string;
  readonly description?: string;
  /** A policy document that narrows the user's permissions. */
  readonly policy?: unknown;
  readonly expiresMs?: number;
  /** Default: the signed-in person. */
  readonly targetUser?: string;
}

/** Keys with such a name belong to shared links. */
export const LINK_NAME = /^link-[A-Za-z0-9]{8}$/;

/** Returns a random secret key. */
export function newSecretKey(): string {
  return randomText(40);
}

/** Creates an access key with a random name and secret. Throws ApiError. */
export async function createAccessKey({ expiresMs, ...rest }: NewAccessKey): Promise<Keys> {
  const expiration = expiresMs === undefined ? undefined : new Date(expiresMs).toISOString();
  type Created = { credentials: { accessKey: string; secretKey: string } };
  const { credentials } = await admin<Created>("PUT", "add-service-account", { sealed: { ...rest, expiration } });
  return { accessKeyId: credentials.accessKey, secretAccessKey: credentials.secretKey };
}

/** Lists the keys of a user, or of the signed-in person if `user` is "". Throws ApiError. */
export async function listAccessKeys(user: string): Promise<AccessKey[]> {
  const query = { user: user || undefined };
  return (await admin<{ accounts: AccessKey[] | null }>("GET", "list-service-accounts", { query })).accounts ?? [];
}

/** Throws ApiError. */
export async function deleteAccessKey(accessKey: string): Promise<void> {
  await admin("DELETE", "delete-service-account", { query: { accessKey } });
}

/** Returns when a key expires, in milliseconds, or infinity. */
export function expiryOf({ expiration }: AccessKey): number {
  return Date.parse(expiration) || Number.POSITIVE_INFINITY;
}

/** Returns the ARN of exactly this bucket or object: wildcards and variables in its name are escaped. */
export function arnOf(path: string): string {
  return `arn:aws:s3:::${path.replace(/[*?$]/g, (sign) => `\${${sign}}`)}`;
}

/** Returns a policy for the objects of one bucket. It does not allow changing the bucket's settings. */
export function bucketPolicy(bucket: string, access: "read" | "write") {
  const onBucket = ["GetBucketLocation", "GetBucketVersioning", "ListBucket", "ListBucketVersions"];
  const onObjects = ["GetObject", "GetObjectVersion", "GetObjectTagging", "GetObjectAttributes"];
  if (access === "write") {
    onBucket.push("ListBucketMultipartUploads");
    onObjects.push("PutObject", "PutObjectTagging", "DeleteObject", "AbortMultipartUpload", "ListMultipartUploadParts");
  }
  const allow = (names: string[], arn: string) => ({
    Effect: "Allow",
    Action: names.map((name) => `s3:${name}`),
    Resource: [arn],
  });
  return { Version: "2012-10-17", Statement: [allow(onBucket, arnOf(bucket)), allow(onObjects, `${arnOf(bucket)}/*`)] };
}
