/**
 * The reads that pages make by themselves, and the permission that each needs. Without it, the read is not sent: it
 * would put a 403 into the trace and the audit log although the person has tried nothing. Pure.
 */

const ADMIN = "/minio/admin/v3/";

/** Path → permission. */
export const GUARDED_ADMIN_READS: ReadonlyMap<string, string> = new Map([
  [`${ADMIN}info`, "admin:ServerInfo"],
  [`${ADMIN}group`, "admin:GetGroup"],
  [`${ADMIN}groups`, "admin:ListGroups"],
  [`${ADMIN}list-users`, "admin:ListUsers"],
  [`${ADMIN}list-canned-policies`, "admin:ListUserPolicies"],
  [`${ADMIN}info-canned-policy`, "admin:GetPolicy"],
  [`${ADMIN}sherd/policy-history`, "admin:GetPolicy"],
  [`${ADMIN}sherd/events`, "admin:ConsoleLog"],
  [`${ADMIN}sherd/quarantine`, "admin:Heal"],
  [`${ADMIN}lost-versions`, "admin:Heal"],
  [`${ADMIN}lifecycle/status`, "admin:DataUsageInfo"],
  [`${ADMIN}get-bucket-quota`, "admin:GetBucketQuota"],
  [`${ADMIN}list-remote-targets`, "admin:GetBucketTarget"],
  [`${ADMIN}replication/failed`, "admin:ReplicationDiff"],
  [`${ADMIN}replication/status`, "admin:ReplicationDiff"],
  [`${ADMIN}site-replication/info`, "admin:SiteReplicationInfo"],
  [`${ADMIN}site-replication/status`, "admin:SiteReplicationInfo"],
  [`${ADMIN}rebalance/status`, "admin:Rebalance"],
  [`${ADMIN}config`, "admin:ConfigUpdate"],
  [`${ADMIN}get-config-kv`, "admin:ConfigUpdate"],
  [`${ADMIN}tier`, "admin:ListTier"],
  [`${ADMIN}list-jobs`, "admin:ListBatchJobs"],
  [`${ADMIN}generate-job`, "admin:GenerateBatchJob"],
  ["/minio/kms/v1/status", "kms:Status"],
  ["/minio/kms/v1/key/list", "kms:ListKeys"],
]);

/** Query key → permission on the bucket. */
const GUARDED_BUCKET_READS: ReadonlyMap<string, string> = new Map([
  ["cors", "s3:GetBucketCORS"],
  ["encryption", "s3:GetEncryptionConfiguration"],
  ["lifecycle", "s3:GetLifecycleConfiguration"],
  ["notification", "s3:GetBucketNotification"],
  ["object-lock", "s3:GetBucketObjectLockConfiguration"],
  ["policy", "s3:GetBucketPolicy"],
  ["publicAccessBlock", "s3:GetBucketPublicAccessBlock"],
  ["replication", "s3:GetReplicationConfiguration"],
  ["replication-metrics", "s3:GetReplicationConfiguration"],
  ["replication-reset-status", "s3:ResetBucketReplicationState"],
  ["tagging", "s3:GetBucketTagging"],
  ["uploads", "s3:ListBucketMultipartUploads"],
  ["versioning", "s3:GetBucketVersioning"],
]);

export interface Permission {
  readonly action: string;
  /** The name of a bucket, or "". */
  readonly resource: string;
}

/** Returns the permission that a request needs, or null if it is not a guarded read. */
export function permissionFor(request: { method: string; path: string; query?: object }): Permission | null {
  if (request.method !== "GET") return null;

  const adminAction = GUARDED_ADMIN_READS.get(request.path);
  if (adminAction !== undefined) return { action: adminAction, resource: "" };

  const bucket = request.path.slice(1);
  if (bucket.includes("/")) return null;

  for (const key of Object.keys(request.query ?? {})) {
    const action = GUARDED_BUCKET_READS.get(key);
    if (action !== undefined) return { action, resource: bucket };
  }

  return null;
}
