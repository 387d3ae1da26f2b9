/** Access keys (MinIO's service accounts). */

import type { AccessKey } from "#base/responses/identities.ts";
import { escaped, type Grant } from "#domain/iam/policy/grant-policy.ts";
import { admin } from "./admin.ts";
import { grantsText } from "./grants.ts";
import { type Keys, randomText } from "./sign.ts";

export interface NewAccessKey {
  readonly name?: string;
  readonly description?: string;
  /** A policy document that narrows the user's permissions. */
  readonly policy?: unknown;
  readonly expiresMs?: number;
  /** Default: the signed-in person. */
  readonly targetUser?: string;
  /** Both or neither. Default: random ones. */
  readonly accessKey?: string;
  readonly secretKey?: string;
}

const NAME_MAX = 32;
export const DESCRIPTION_MAX = 256;

/** Keys with such a name belong to shared links. */
export const LINK_NAME = /^link-[A-Za-z0-9]{8}$/;

/** Returns a random secret key. */
export function newSecretKey(): string {
  return randomText(40);
}

/** Creates an access key. Throws ApiError. */
export async function createAccessKey({ expiresMs, ...rest }: NewAccessKey): Promise<Keys> {
  const expiration = expiresMs === undefined ? undefined : new Date(expiresMs).toISOString();
  const { credentials } = await admin("PUT", "add-service-account", { sealed: { ...rest, expiration } });
  return { accessKeyId: credentials.accessKey, secretAccessKey: credentials.secretKey };
}

/** Lists the keys of a user, or of the signed-in person if `user` is "". Throws ApiError. */
export async function listAccessKeys(user: string): Promise<AccessKey[]> {
  const query = { user: user || undefined };
  return (await admin("GET", "list-service-accounts", { query })).accounts ?? [];
}

/** Deletes an access key. Throws ApiError if the request fails. */
export async function deleteAccessKey(accessKey: string): Promise<void> {
  await admin("DELETE", "delete-service-account", { query: { accessKey } });
}

/** Returns when a key expires, in milliseconds, or infinity. */
export function expiryOf({ expiration }: AccessKey): number {
  return Date.parse(expiration) || Number.POSITIVE_INFINITY;
}

/** Returns the ARN of exactly this bucket or object: wildcards and variables in its name are escaped. */
export function arnOf(path: string): string {
  return `arn:aws:s3:::${escaped(path)}`;
}

/** Returns a name for a key of this bucket. The rules for the names of keys are stricter than those for buckets. */
export function keyNameFor(bucket: string): string {
  const name = bucket.replace(/[^\w-]/g, "-");
  const needsWord = !/^[A-Za-z]/.test(name) || LINK_NAME.test(name);
  return (needsWord ? `bucket ${name}` : name).slice(0, NAME_MAX);
}

/** Returns the description of a key with these grants, which the list of keys shows. */
export function descriptionOf(grants: readonly Grant[]): string {
  const text = grantsText(grants);
  return text.length > DESCRIPTION_MAX ? `${text.slice(0, DESCRIPTION_MAX - 1).toWellFormed()}…` : text;
}
