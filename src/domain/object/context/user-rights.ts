/**
 * UserRights decides for the paths that reach objects without an S3 request for each: batch jobs, listeners, rules that
 * send data, and the admin API. They name the S3 request that would do the same, and get its verdict (ADR 0131).
 * `s3/auth/equal-requests.ts` is the only implementation.
 */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { StoredVersion } from "#store/erasure/store.ts";

/** Headers by their lower-case names. */
export type RequestHeaders = Readonly<Record<string, string | undefined>>;

/** The S3 request that equals what a path is about to do. */
export interface EqualRequest {
  /** For a request on a version, the plain action. Its counterpart for versions is added. */
  readonly action: `s3:${string}`;
  /** An action that can allow or deny the request as well. */
  readonly orElse?: `s3:${string}`;
  /** A name stands for a bucket that does not exist. */
  readonly bucket: Bucket | string;
  /** Absent for a request on the bucket. */
  readonly object?: RequestedObject;
  /** The `prefix` of a listing. */
  readonly prefix?: string;
  /** The headers that say what the request does, such as `x-amz-tagging`. Default: none. */
  readonly headers?: RequestHeaders;
}

type RequestedObject =
  /** This version, by its id. Policies see its tags and its ACL. */
  | { readonly kind: "version"; readonly key: string; readonly version: StoredVersion }
  /** A request for each version of the key, or of every key with this prefix. All of them must be allowed. */
  | { readonly kind: "any version" | "any key below"; readonly key: string };

export interface UserRights {
  /** Whether every request is allowed, whatever the bucket's policy says. */
  readonly mayEverything: boolean;
  /** Whether the user may change the policies of other users. */
  isAdministrator(): boolean;
  /** Decides in memory, so it can be called under a key's lock. "none" means that nothing allows or denies it. */
  verdictOn(request: EqualRequest): "allow" | "deny" | "none";
  /** Runs a few calls of `verdictOn` in the user's turn. Use it in loops. `work` must have no side effects. */
  inTurn<T>(work: () => T): T | Promise<T>;
}

export function isAllowed(rights: UserRights, request: EqualRequest): boolean {
  return rights.verdictOn(request) === "allow";
}

/** Whether the user may learn the names of the keys with this prefix, and of their versions. */
export function mayListVersions(rights: UserRights, bucket: Bucket | string, prefix: string): boolean {
  return isAllowed(rights, { action: "s3:ListBucketVersions", orElse: "s3:ListBucket", bucket, prefix });
}

/** Whether the user may list and read all that is, or will be, stored below this prefix. */
export function mayReadBelow(rights: UserRights, bucket: Bucket, prefix: string): boolean {
  const object = { kind: "any key below", key: prefix } as const;
  return (
    mayListVersions(rights, bucket, prefix) &&
    isAllowed(rights, { action: "s3:GetObject", bucket, object }) &&
    rights.verdictOn({ action: "s3:GetObjectTagging", bucket, object }) !== "deny"
  );
}
