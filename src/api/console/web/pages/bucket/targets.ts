/** The admin API for a bucket's replication targets. All functions throw ApiError. */
import type { Target } from "#base/responses/buckets.ts";
import { arnOf, createAccessKey, DESCRIPTION_MAX, deleteAccessKey } from "../../api/access-keys.ts";
import { admin } from "../../api/admin.ts";
import { orElse } from "../../api/errors.ts";
import { region } from "../../api/server.ts";
import type { NewRule } from "./replication-rule.tsx";

/** The code for a target that is not stored here, and for a bucket that is missing there. */
export const NO_TARGET = "XMinioAdminRemoteTargetNotFoundError";

/** What a sender of replicas needs (docs/features/bucket-replication.md). */
const BUCKET_ACTIONS = ["GetBucketVersioning", "GetBucketObjectLockConfiguration", "ListBucket"];
const OBJECT_ACTIONS = [
  "ReplicateObject",
  "ReplicateTags",
  "PutObject",
  "PutObjectTagging",
  "GetObject",
  "GetObjectVersion",
  "AbortMultipartUpload",
  "ListMultipartUploadParts",
  "PutObjectRetention",
  "PutObjectLegalHold",
];
const DELETE_ACTIONS = ["ReplicateDelete", "DeleteObject", "DeleteObjectVersion"];

/** A bucket on some server, with keys for it. */
export interface RemoteBucket {
  /** "https://host:port". */
  readonly address: string;
  readonly region: string;
  readonly bucket: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

export function listTargets(bucket: string): Promise<Target[]> {
  return orElse(admin("GET", "list-remote-targets", { query: { bucket } }), [], NO_TARGET);
}

/** Removes a remote target, unless it is gone or a rule names it. */
export async function removeUnusedTarget(bucket: string, arn: string): Promise<void> {
  const removal = admin("DELETE", "remove-remote-target", { query: { bucket, arn } });
  await orElse(removal, null, NO_TARGET, "XMinioAdminRemoteRemoveDisallowed");
}

export function addressOf({ secure, endpoint }: Target): string {
  return `${secure ? "https" : "http"}://${endpoint}`;
}

/** Returns the body of `set-remote-target`. */
export function targetBody({ address, region, bucket, accessKey, secretKey }: RemoteBucket) {
  const { host, protocol } = new URL(address);

  return {
    endpoint: host,
    secure: protocol === "https:",
    region,
    targetbucket: bucket,
    credentials: { accessKey, secretKey },
    type: "replication",
    api: "s3v4",
    path: "auto",
  };
}

/**
 * Makes `there` replicate to `bucket`, which it reaches at `address`, with a new access key for that bucket alone.
 * Throws if a request fails, after deleting the new key.
 */
export async function replicateBack(
  { bucket, address }: Pick<RemoteBucket, "bucket" | "address">,
  there: RemoteBucket,
  { prefix, enabled }: NewRule,
): Promise<void> {
  const rule = {
    prefix,
    existingObjects: enabled.includes("ExistingObjectReplication"),
    deleteMarkers: enabled.includes("DeleteMarkerReplication"),
    purges: enabled.includes("DeleteReplication"),
  };

  const { accessKeyId: accessKey, secretAccessKey: secretKey } = await createAccessKey({
    name: "replication",
    description: `Copies to ${bucket} from ${there.address}`.slice(0, DESCRIPTION_MAX),
    policy: senderPolicy(bucket, rule.deleteMarkers || rule.purges),
  });

  const here = targetBody({ address, region: region(), bucket, accessKey, secretKey });
  try {
    await admin("PUT", "replication/back", { query: { bucket }, sealed: { there: targetBody(there), here, rule } });
  } catch (error) {
    await deleteAccessKey(accessKey);
    throw error;
  }
}

function senderPolicy(bucket: string, mayDelete: boolean) {
  const allow = (names: readonly string[], arn: string) => ({
    Effect: "Allow",
    Action: names.map((name) => `s3:${name}`),
    Resource: [arn],
  });

  const onObjects = mayDelete ? [...OBJECT_ACTIONS, ...DELETE_ACTIONS] : OBJECT_ACTIONS;
  const Statement = [allow(BUCKET_ACTIONS, arnOf(bucket)), allow(onObjects, `${arnOf(bucket)}/*`)];
  return { Version: "2012-10-17", Statement };
}
