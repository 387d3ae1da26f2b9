/**
 * Defines the table of all S3 operations, in the order in which requests are matched. A row has the method, the target,
 * the query keys or the header that select the operation, the required permission, the handler and the properties in
 * which the operation differs from others. No other file compares names of operations. Operations that are not
 * supported have rows, too, which return NotImplemented, so that no other operation takes their requests. Source:
 * docs/reference/s3.md §1.
 */

import { operationNamed } from "#base/observe/served-operation.ts";
import { RANGE_QUERY } from "#features/replication/comparison/key-range.ts";
import { copySourceOf, WRITE_OFFSET } from "./call/headers.ts";
import type { Operation, OperationTarget } from "./call/operation.ts";
import { isReplicated } from "./call/replica.ts";
import { getBucketAcl, getObjectAcl, putBucketAcl, putObjectAcl } from "./operations/acl-operations.ts";
import { deleteBucketEncryption, putBucketEncryption } from "./operations/bucket-encryption.ts";
import {
  createBucket,
  deleteBucket,
  deleteBucketTagging,
  deleteObjectTagging,
  getBucketLocation,
  getBucketTagging,
  getBucketVersioning,
  getEmpty,
  getNotification,
  getObjectTagging,
  getStored,
  headBucket,
  listBuckets,
  notImplemented,
  putBucketTagging,
  putBucketVersioning,
  putObjectTagging,
  removeStored,
  restoreObject,
} from "./operations/bucket-operations.ts";
import { deleteBucketCors, getBucketCors, putBucketCors } from "./operations/cors.ts";
import { downloadArchive } from "./operations/download-archive.ts";
import { listenForEvents, putBucketNotification } from "./operations/event-operations.ts";
import { extractArchive } from "./operations/extract-archive.ts";
import { getBucketLifecycle, putBucketLifecycle } from "./operations/lifecycle-operations.ts";
import { listing, listObjectsV1, listObjectsV2, listObjectVersions } from "./operations/list-operations.ts";
import {
  getObjectLegalHold,
  getObjectRetention,
  putObjectLegalHold,
  putObjectLockConfiguration,
  putObjectRetention,
} from "./operations/lock-operations.ts";
import {
  abortMultipartUpload,
  completeMultipartUpload,
  createMultipartUpload,
  getObjectAttributes,
  listMultipartUploads,
  listParts,
  uploadPart,
  uploadPartCopy,
} from "./operations/multipart-operations.ts";
import {
  appendObject,
  copyObject,
  deleteObject,
  deleteObjects,
  getObject,
  headObject,
  putObject,
} from "./operations/object-operations.ts";
import {
  deleteBucketPolicy,
  getBucketPolicy,
  getBucketPolicyStatus,
  putBucketPolicy,
} from "./operations/policy-operations.ts";
import { postObject } from "./operations/post-object.ts";
import {
  deleteOwnershipControls,
  deletePublicAccessBlock,
  getOwnershipControls,
  getPublicAccessBlock,
  putOwnershipControls,
  putPublicAccessBlock,
} from "./operations/public-access.ts";
import {
  completeReplica,
  replicateDelete,
  replicated,
  replicateObject,
  replicatePart,
  replicateSettings,
  replicateUpload,
} from "./operations/replica-operations.ts";
import {
  checkReplication,
  compareRange,
  deleteBucketReplication,
  getReplicationMetrics,
  getResyncStatus,
  putBucketReplication,
  startResync,
} from "./operations/replication-operations.ts";
import { selectObjectContent } from "./operations/select-operations.ts";
import {
  deleteBucketWebsite,
  getBucketWebsite,
  putBucketAccelerate,
  putBucketLogging,
  putBucketRequestPayment,
  putBucketWebsite,
} from "./operations/setting-operations.ts";
import { toAppend } from "./rights/append-rights.ts";
import {
  byAction,
  orElse,
  toCompare,
  toCreateBucket,
  toDelete,
  toDeleteBucket,
  toDeleteSome,
  toHold,
  toRead,
  toReadAttributes,
  toRetain,
  toTag,
  unlessAnonymous,
  unlessDenied,
} from "./rights/operation-rights.ts";
import { toReplicate } from "./rights/replica-rights.ts";
import { isStandardHeader } from "./wire/query.ts";

/** Columns of a row that differ from the defaults in `op`. */
type Columns = Partial<Omit<Operation, "name" | "method" | "target" | "run">>;

function op(
  name: string,
  method: string,
  target: OperationTarget,
  run: Operation["run"],
  columns: Columns = {},
): Operation {
  const { action = `s3:${name}` } = columns;
  return {
    ...operationNamed(name),
    method,
    target,
    run,
    query: [],
    header: null,
    action,
    rights: byAction,
    needsBucket: target !== "service",
    rescue: null,
    source: null,
    event: undefined,
    makesVersion: false,
    createsObject: action === "s3:PutObject" ? true : undefined,
    readsObject: false,
    streams: false,
    isLive: false,
    isForm: false,
    reportsRegion: false,
    ...columns,
  };
}

type Change = {
  readonly put?: Operation["run"];
  readonly remove?: Operation["run"];
  /** The setting's name in policy actions, if it is not Bucket<Name>. */
  readonly called?: string;
  /** Whether removing the setting has an action of its own. Otherwise the Put action covers it. */
  readonly deletes?: boolean;
  /** The rights for its removal. Default: the action of that row. */
  readonly toRemove?: Operation["rights"];
  /** Whether a Deny of reading or of setting the bucket's policy covers this setting, too. */
  readonly isLikePolicy?: boolean;
};

const LIKE_GET_POLICY = unlessDenied("s3:GetBucketPolicy");
const LIKE_PUT_POLICY = unlessDenied("s3:PutBucketPolicy");

const bucketSettings = (name: string, key: string, get: Operation["run"], change: Change = {}): Operation[] => {
  const called = change.called ?? `Bucket${name}`;
  const removal = change.deletes === true ? `s3:Delete${called}` : `s3:Put${called}`;

  return [
    op(`GetBucket${name}`, "GET", "bucket", get, {
      query: [key],
      action: `s3:Get${called}`,
      rights: change.isLikePolicy === true ? LIKE_GET_POLICY : byAction,
    }),
    op(`PutBucket${name}`, "PUT", "bucket", change.put ?? notImplemented, {
      query: [key],
      action: `s3:Put${called}`,
      rights: change.isLikePolicy === true ? LIKE_PUT_POLICY : byAction,
    }),
    op(`DeleteBucket${name}`, "DELETE", "bucket", change.remove ?? notImplemented, {
      query: [key],
      action: removal,
      rights: change.toRemove ?? byAction,
    }),
  ];
};

const REFUSED_BUCKET = [
  "inventory",
  "metrics",
  "analytics",
  "intelligent-tiering",
  "metadataTable",
  "metadataConfiguration",
  "session",
  "abac",
];

export const OPERATIONS: readonly Operation[] = [
  op("ListenNotification", "GET", "service", listenForEvents, { query: ["events"], isLive: true }),
  op("ListBuckets", "GET", "service", listBuckets, {
    action: "s3:ListAllMyBuckets",
    rights: unlessAnonymous,
    reportsRegion: true,
  }),

  op("GetBucketLocation", "GET", "bucket", getBucketLocation, {
    rescue: "read",
    query: ["location"],
    reportsRegion: true,
  }),
  op("GetBucketVersioning", "GET", "bucket", getBucketVersioning, { query: ["versioning"] }),
  op("PutBucketVersioning", "PUT", "bucket", putBucketVersioning, { query: ["versioning"] }),
  op("GetBucketPolicyStatus", "GET", "bucket", getBucketPolicyStatus, { query: ["policyStatus"] }),
  ...bucketSettings("Policy", "policy", getBucketPolicy, {
    put: putBucketPolicy,
    remove: deleteBucketPolicy,
    deletes: true,
  }),
  ...bucketSettings("Tagging", "tagging", getBucketTagging, {
    put: putBucketTagging,
    remove: deleteBucketTagging,
  }),
  ...bucketSettings("Lifecycle", "lifecycle", getBucketLifecycle, {
    called: "LifecycleConfiguration",
    put: putBucketLifecycle,
    remove: removeStored("lifecycle"),
  }),
  ...bucketSettings(
    "Encryption",
    "encryption",
    getStored("encryption", "ServerSideEncryptionConfigurationNotFoundError"),
    { called: "EncryptionConfiguration", put: putBucketEncryption, remove: deleteBucketEncryption },
  ),
  ...bucketSettings(
    "ObjectLockConfiguration",
    "object-lock",
    getStored("objectLock", "ObjectLockConfigurationNotFoundError"),
    { put: putObjectLockConfiguration },
  ),
  ...bucketSettings("Replication", "replication", getStored("replication", "ReplicationConfigurationNotFoundError"), {
    called: "ReplicationConfiguration",
    put: putBucketReplication,
    remove: deleteBucketReplication,
  }),
  op("GetBucketReplicationMetrics", "GET", "bucket", getReplicationMetrics, {
    query: ["replication-metrics"],
    action: "s3:GetReplicationConfiguration",
  }),
  op("ValidateBucketReplicationCreds", "GET", "bucket", checkReplication, {
    query: ["replication-check"],
    action: "s3:GetReplicationConfiguration",
  }),
  op("ResetBucketReplicationStart", "PUT", "bucket", startResync, {
    query: ["replication-reset"],
    action: "s3:ResetBucketReplicationState",
  }),
  op("ResetBucketReplicationStatus", "GET", "bucket", getResyncStatus, {
    query: ["replication-reset-status"],
    action: "s3:ResetBucketReplicationState",
  }),
  op("CompareReplicaRange", "GET", "bucket", compareRange, {
    query: [RANGE_QUERY],
    action: "s3:ListBucketVersions",
    rights: toCompare,
  }),
  ...bucketSettings("Notification", "notification", getNotification, { put: putBucketNotification }),
  op("ListenBucketNotification", "GET", "bucket", listenForEvents, { query: ["events"], isLive: true }),
  ...bucketSettings("Cors", "cors", getBucketCors, {
    put: putBucketCors,
    remove: deleteBucketCors,
    toRemove: orElse("s3:DeleteBucketCors"), // MinIO has this action, and AWS has not
  }),
  ...bucketSettings("Website", "website", getBucketWebsite, {
    put: putBucketWebsite,
    isLikePolicy: true,
    remove: deleteBucketWebsite,
    deletes: true,
  }),
  ...bucketSettings("PublicAccessBlock", "publicAccessBlock", getPublicAccessBlock, {
    put: putPublicAccessBlock,
    remove: deletePublicAccessBlock,
    toRemove: unlessDenied("s3:DeleteBucket"), // MinIO takes the request for that
  }),
  ...bucketSettings("OwnershipControls", "ownershipControls", getOwnershipControls, {
    put: putOwnershipControls,
    isLikePolicy: true,
    remove: deleteOwnershipControls,
    // Without the controls, ACLs count, and can open the bucket.
    toRemove: unlessDenied("s3:DeleteBucket", "s3:PutBucketPolicy"),
  }),
  ...bucketSettings("Acl", "acl", getBucketAcl, { put: putBucketAcl, isLikePolicy: true }),
  ...bucketSettings("Logging", "logging", getEmpty("BucketLoggingStatus"), {
    put: putBucketLogging,
    isLikePolicy: true,
  }),
  ...bucketSettings("Accelerate", "accelerate", getEmpty("AccelerateConfiguration"), {
    called: "AccelerateConfiguration",
    put: putBucketAccelerate,
    isLikePolicy: true,
  }),
  ...bucketSettings(
    "RequestPayment",
    "requestPayment",
    getEmpty("RequestPaymentConfiguration", [["Payer", "BucketOwner"]]),
    { put: putBucketRequestPayment, isLikePolicy: true },
  ),
  ...REFUSED_BUCKET.flatMap((key) =>
    ["GET", "PUT", "DELETE", "POST"].map((method) =>
      op(`Bucket:${key}`, method, "bucket", notImplemented, { query: [key] }),
    ),
  ),
  op("ListMultipartUploads", "GET", "bucket", listing(listMultipartUploads, "max-uploads"), {
    query: ["uploads"],
    action: "s3:ListBucketMultipartUploads",
  }),
  op("ListObjectVersions", "GET", "bucket", listing(listObjectVersions), {
    rescue: "read",
    query: ["versions"],
    action: "s3:ListBucketVersions",
    rights: orElse("s3:ListBucket"),
    counts: "lists",
  }),
  op("ListObjectsV2", "GET", "bucket", listing(listObjectsV2), {
    rescue: "read",
    query: ["list-type=2"],
    action: "s3:ListBucket",
    counts: "lists",
  }),
  op("DeleteObjects", "POST", "bucket", deleteObjects, {
    rescue: "delete",
    query: ["delete"],
    action: "s3:DeleteObject",
    rights: toDeleteSome,
    counts: "deletes",
    minioName: "DeleteMultipleObjects",
  }),
  op("DownloadArchive", "POST", "bucket", downloadArchive, {
    query: ["x-sherd-archive"],
    action: "s3:GetObject",
    rights: unlessAnonymous,
  }),
  op("PostObject", "POST", "bucket", postObject, {
    action: "s3:PutObject",
    isForm: true,
    makesVersion: true,
    event: "s3:ObjectCreated:Post",
    counts: "writes",
    minioName: "PostPolicyBucket",
  }),
  op("HeadBucket", "HEAD", "bucket", headBucket, {
    rescue: "read",
    action: "s3:ListBucket",
    rights: orElse("s3:HeadBucket"),
  }),
  op("ListObjects", "GET", "bucket", listing(listObjectsV1), {
    rescue: "read",
    action: "s3:ListBucket",
    counts: "lists",
    minioName: "ListObjectsV1",
  }),
  op("CreateBucket", "PUT", "bucket", createBucket, {
    rights: toCreateBucket,
    needsBucket: false,
    minioName: "PutBucket",
  }),
  op("DeleteBucket", "DELETE", "bucket", deleteBucket, {
    rescue: "delete",
    rights: toDeleteBucket,
    provesBucket: false,
  }),

  ...["GET", "PUT", "POST", "DELETE"].map((method) =>
    op("ObjectTorrent", method, "object", notImplemented, { query: ["torrent"] }),
  ),
  op("GetObjectAttributes", "GET", "object", getObjectAttributes, {
    query: ["attributes"],
    rights: toReadAttributes,
    readsObject: true,
  }),
  op("UploadPartCopy", "PUT", "object", uploadPartCopy, {
    query: ["partNumber", "uploadId"],
    header: "x-amz-copy-source",
    action: "s3:PutObject",
    source: copySourceOf,
    counts: "writes",
    createsObject: false,
    minioName: "CopyObjectPart",
  }),
  op("UploadPart", "PUT", "object", uploadPart, {
    query: ["partNumber", "uploadId"],
    action: "s3:PutObject",
    streams: true,
    counts: "writes",
    createsObject: false,
    minioName: "PutObjectPart",
  }),
  op("ListParts", "GET", "object", listParts, {
    query: ["uploadId"],
    action: "s3:ListMultipartUploadParts",
    minioName: "ListObjectParts",
  }),
  op("CompleteMultipartUpload", "POST", "object", completeMultipartUpload, {
    query: ["uploadId"],
    action: "s3:PutObject",
    event: "s3:ObjectCreated:CompleteMultipartUpload",
  }),
  op("CreateMultipartUpload", "POST", "object", createMultipartUpload, {
    query: ["uploads"],
    action: "s3:PutObject",
    makesVersion: true,
    createsObject: false,
    minioName: "NewMultipartUpload",
  }),
  op("AbortMultipartUpload", "DELETE", "object", abortMultipartUpload, { query: ["uploadId"] }),
  op("GetObjectAcl", "GET", "object", getObjectAcl, { query: ["acl"], rights: LIKE_GET_POLICY, readsObject: true }),
  op("PutObjectAcl", "PUT", "object", putObjectAcl, { query: ["acl"], rights: LIKE_PUT_POLICY }),
  op("DeleteObjectAcl", "DELETE", "object", notImplemented, { query: ["acl"] }),
  op("GetObjectTagging", "GET", "object", getObjectTagging, { query: ["tagging"] }),
  op("PutObjectTagging", "PUT", "object", putObjectTagging, {
    query: ["tagging"],
    rights: toTag,
    event: "s3:ObjectCreated:PutTagging",
  }),
  op("DeleteObjectTagging", "DELETE", "object", deleteObjectTagging, {
    query: ["tagging"],
    event: "s3:ObjectCreated:DeleteTagging",
  }),
  op("SelectObjectContent", "POST", "object", selectObjectContent, { query: ["select"], action: "s3:GetObject" }),
  op("RestoreObject", "POST", "object", restoreObject, {
    query: ["restore"],
    event: "s3:ObjectRestore:Post",
    minioName: "PostRestoreObject",
  }),
  op("GetObjectRetention", "GET", "object", getObjectRetention, { query: ["retention"] }),
  op("PutObjectRetention", "PUT", "object", putObjectRetention, {
    query: ["retention"],
    rights: toRetain,
    event: "s3:ObjectCreated:PutRetention",
  }),
  op("GetObjectLegalHold", "GET", "object", getObjectLegalHold, { query: ["legal-hold"] }),
  op("PutObjectLegalHold", "PUT", "object", putObjectLegalHold, {
    query: ["legal-hold"],
    rights: toHold,
    event: "s3:ObjectCreated:PutLegalHold",
  }),
  op("GetObjectLambda", "GET", "object", notImplemented, { query: ["lambdaArn"] }),
  ...["PUT", "GET"].map((method) => op("RenameObject", method, "object", notImplemented, { query: ["renameObject"] })),
  op("HeadObject", "HEAD", "object", headObject, {
    rescue: "read",
    action: "s3:GetObject",
    rights: toRead,
    readsObject: true,
    counts: "reads",
  }),
  op("GetObject", "GET", "object", getObject, { rescue: "read", rights: toRead, readsObject: true, counts: "reads" }),
  op("CopyObject", "PUT", "object", copyObject, {
    header: "x-amz-copy-source",
    action: "s3:PutObject",
    source: copySourceOf,
    makesVersion: true,
    event: "s3:ObjectCreated:Copy",
    counts: "writes",
  }),
  op("PutObjectExtract", "PUT", "object", extractArchive, {
    header: "x-amz-meta-snowball-auto-extract",
    action: "s3:PutObject",
    makesVersion: true,
    streams: true,
  }),
  op("AppendObject", "PUT", "object", appendObject, {
    header: WRITE_OFFSET,
    action: "s3:PutObject",
    rights: toAppend,
    makesVersion: true,
    streams: true,
    counts: "writes",
  }),
  op("PutObject", "PUT", "object", putObject, { makesVersion: true, streams: true, counts: "writes" }),
  op("DeleteObject", "DELETE", "object", deleteObject, { rescue: "delete", rights: toDelete, counts: "deletes" }),
];

/** The rows grouped by target and method, so that a request is compared with few of them. */
const ROWS: Readonly<Record<OperationTarget, ReadonlyMap<string, readonly Operation[]>>> = {
  service: rowsOf("service"),
  bucket: rowsOf("bucket"),
  object: rowsOf("object"),
};

function rowsOf(target: OperationTarget): Map<string, Operation[]> {
  return Map.groupBy(
    OPERATIONS.filter((operation) => operation.target === target),
    ({ method }) => method,
  );
}

/** Requests in which another server replicates an object. They take precedence over OPERATIONS. */
const REPLICATED: readonly Operation[] = [
  replica("ReplicatePart", "PUT", replicatePart, {
    query: ["partNumber", "uploadId"],
    streams: true,
    createsObject: false,
  }),
  replica("CompleteReplica", "POST", completeReplica, { query: ["uploadId"] }),
  replica("ReplicateUpload", "POST", replicateUpload, { query: ["uploads"], createsObject: false }),
  replica("ReplicateSettings", "PUT", replicateSettings, { header: "x-amz-copy-source" }),
  replica("ReplicateObject", "PUT", replicateObject, { streams: true }),
  replica("ReplicateDelete", "DELETE", replicateDelete, { action: "s3:ReplicateDelete" }),
];

function replica(name: string, method: string, run: Parameters<typeof replicated>[0], columns: Columns): Operation {
  return op(name, method, "object", replicated(run), { action: "s3:ReplicateObject", rights: toReplicate, ...columns });
}

/**
 * Finds the operation for a replicated request. A request with another sub-resource, such as the abort of an upload, is
 * an ordinary one.
 */
function replicatedOperation(
  method: string,
  query: ReadonlyMap<string, string>,
  headers: ReadonlyMap<string, string>,
): Operation | undefined {
  const isPlain = [...query].every(([key, value]) => !mayMeanMore("object", key, value));
  return REPLICATED.find(
    (row) =>
      row.method === method &&
      (row.header === null || headers.has(row.header)) &&
      (row.query.length === 0 ? isPlain : hasKeys(query, row.query) && !headers.has("x-amz-copy-source")),
  );
}

/** Query keys that a plain PUT or DELETE can have, also without a value. */
const HARMLESS = /^(x-id|versionId|X-Amz-.*|AWSAccessKeyId|Signature|Expires|response-.*)$/i;

/**
 * Whether a query key of a request without a matching row may select an operation that this server does not know. That
 * is so for known sub-resources and for keys without a value. Other keys with a value are headers of a presigned URL
 * (`If-None-Match=*`) or the client's own. They are ignored, as on AWS and MinIO.
 */
function mayMeanMore(target: OperationTarget, key: string, value: string): boolean {
  if (HARMLESS.test(key) || isStandardHeader(key)) return false;
  return value === "" || key === "partNumber" || SUB_RESOURCES[target].has(key);
}

/**
 * Sub-resources by target. A plain GET, HEAD or POST ignores unknown query keys, but must not answer a request for one
 * of these.
 */
const SUB_RESOURCES: Readonly<Record<OperationTarget, ReadonlySet<string>>> = {
  service: new Set(),
  bucket: subResourcesOf("bucket"),
  object: subResourcesOf("object"),
};

function subResourcesOf(target: OperationTarget): ReadonlySet<string> {
  const keys = OPERATIONS.filter((o) => o.target === target).flatMap((o) => o.query);
  return new Set(keys.filter((key) => !key.includes("=") && key !== "partNumber"));
}

/**
 * Returns the operation that a request means. "not-implemented" if a query key may select an unknown operation, null if
 * no operation has this method and these parameters.
 */
export function findOperation(
  method: string,
  target: OperationTarget,
  query: ReadonlyMap<string, string>,
  headers: ReadonlyMap<string, string>,
): Operation | "not-implemented" | null {
  const rows = ROWS[target].get(method);
  if (rows === undefined) return null;

  if (target === "object" && method !== "GET" && isReplicated(headers)) {
    const row = replicatedOperation(method, query, headers);
    if (row !== undefined) return row;
  }

  for (const row of rows) {
    if (query.size === 0 && row.query.length > 0) continue;
    if (row.header !== null && !headers.has(row.header) && !isHoisted(query, row.header)) continue;
    if (!hasKeys(query, row.query)) continue;

    const isPlainRow = row.query.length === 0 && query.size > 0;
    return isPlainRow && namesOtherOperation(method, target, query) ? "not-implemented" : row;
  }
  return null;
}

/** Whether a request that only fits a row without query keys may mean an operation that has no row. */
function namesOtherOperation(method: string, target: OperationTarget, query: ReadonlyMap<string, string>): boolean {
  const isWrite = method === "PUT" || method === "DELETE";
  for (const [key, value] of query) {
    if (isWrite ? mayMeanMore(target, key, value) : SUB_RESOURCES[target].has(key)) return true;
  }
  return false;
}

/** Whether the query contains the header, as in presigned URLs. */
function isHoisted(query: ReadonlyMap<string, string>, header: string): boolean {
  for (const key of query.keys()) if (key.toLowerCase() === header) return true;
  return false;
}

function hasKeys(query: ReadonlyMap<string, string>, all: readonly string[]): boolean {
  for (const wanted of all) if (!hasKey(query, wanted)) return false;
  return true;
}

function hasKey(query: ReadonlyMap<string, string>, wanted: string): boolean {
  const equals = wanted.indexOf("=");
  return equals < 0 ? query.has(wanted) : query.get(wanted.slice(0, equals)) === wanted.slice(equals + 1);
}
