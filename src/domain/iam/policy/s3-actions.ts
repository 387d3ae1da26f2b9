/**
 * The actions that a bucket policy may name, from AWS and MinIO, by the kind of resource. A policy with an unknown
 * action is refused: the name is a mistake, and in a Deny it would leave a gap. Source: docs/reference/s3.md §4.15,
 * AWS's service authorization reference.
 */
import { Glob } from "#base/core/formats/glob.ts";

const SETTINGS = [
  "Accelerate",
  "Analytics",
  "IntelligentTiering",
  "Inventory",
  "Metrics",
  "Replication",
  "Lifecycle",
  "Encryption",
].flatMap((name) => [`Get${name}Configuration`, `Put${name}Configuration`]);
const BUCKET_SETTINGS = [
  "Abac",
  "Acl",
  "CORS",
  "Logging",
  "MetadataTableConfiguration",
  "Notification",
  "ObjectLockConfiguration",
  "OwnershipControls",
  "Policy",
  "PublicAccessBlock",
  "RequestPayment",
  "Tagging",
  "Versioning",
  "Website",
].flatMap((name) => [`GetBucket${name}`, `PutBucket${name}`]);

const OF_BUCKETS = [
  ...SETTINGS,
  ...BUCKET_SETTINGS,
  "CreateBucket",
  "CreateBucketMetadataTableConfiguration",
  "DeleteBucket",
  "DeleteBucketCors",
  "DeleteBucketMetadataTableConfiguration",
  "DeleteBucketPolicy",
  "DeleteBucketWebsite",
  "ForceDeleteBucket",
  "GetBucketLocation",
  "GetBucketPolicyStatus",
  "HeadBucket",
  "ListAllMyBuckets",
  "ListBucket",
  "ListBucketMultipartUploads",
  "ListBucketVersions",
  "ListenBucketNotification",
  "ListenNotification",
  "ListTagsForResource",
  "ResetBucketReplicationState",
  "TagResource",
  "UntagResource",
];

const OF_OBJECTS = [
  "AbortMultipartUpload",
  "BypassGovernanceRetention",
  "DeleteObject",
  "DeleteObjectTagging",
  "DeleteObjectVersion",
  "DeleteObjectVersionTagging",
  "GetObject",
  "GetObjectAcl",
  "GetObjectAttributes",
  "GetObjectLegalHold",
  "GetObjectRetention",
  "GetObjectTagging",
  "GetObjectTorrent",
  "GetObjectVersion",
  "GetObjectVersionAcl",
  "GetObjectVersionAttributes",
  "GetObjectVersionForReplication",
  "GetObjectVersionTagging",
  "GetObjectVersionTorrent",
  "InitiateReplication",
  "ListMultipartUploadParts",
  "ObjectOwnerOverrideToBucketOwner",
  "PutObject",
  "PutObjectAcl",
  "PutObjectFanOut",
  "PutObjectLegalHold",
  "PutObjectRetention",
  "PutObjectTagging",
  "PutObjectVersionAcl",
  "PutObjectVersionTagging",
  "ReplicateDelete",
  "ReplicateObject",
  "ReplicateTags",
  "RestoreObject",
  "UpdateObjectEncryption",
];

export const S3_ACTION_NAMES: readonly string[] = [...OF_BUCKETS, ...OF_OBJECTS].map((name) => `s3:${name}`).sort();

const inLowerCase = (names: readonly string[]): readonly string[] => names.map((name) => `s3:${name}`.toLowerCase());
/** In lower case. */
export const BUCKET_ACTIONS = inLowerCase(OF_BUCKETS);
const OBJECT_ACTIONS = inLowerCase(OF_OBJECTS);

/**
 * The actions on a bucket that an Allow on `bucket/*` gives in an identity policy, in lower case: to create the bucket,
 * and to read from it. Applications do that at every start. MinIO gives all, also those that open or empty the bucket.
 */
export const GIVEN_WITH_OBJECTS = BUCKET_ACTIONS.filter((name) => /^s3:(?:get|list|head|createbucket$)/.test(name));

/** Returns the kinds of resources to which the matching actions apply. If both are false, no action matches. */
export function reachOf(action: string): { readonly buckets: boolean; readonly objects: boolean } {
  const pattern = Glob.of(action.toLowerCase());
  const reaches = (name: string): boolean => pattern.matches(name);
  return { buckets: BUCKET_ACTIONS.some(reaches), objects: OBJECT_ACTIONS.some(reaches) };
}
