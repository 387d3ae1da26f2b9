/**
 * Functions for the column `rights` of the operation table: they return the permissions that an operation needs. Most
 * need their own action on the bucket or key, and more if headers set tags, object lock or an ACL. Source:
 * docs/reference/s3.md §1.2 to §1.4.
 */
import { denied, type WantedAccess } from "../auth/access.ts";
import { requestedArchive } from "../call/archive-key.ts";
import type { Call } from "../call/call.ts";
import type { Operation, Rights } from "../call/operation.ts";
import { GRANT_HEADERS } from "./acl-document.ts";
import { onBypass, onObject, requestsLock, requestsTags } from "./authorize.ts";

/** Needs the row's action. */
export const byAction: Rights = (call, operation) =>
  call.key === "" ? [{ anyOf: [operation.action], bucket: call.bucket, key: "" }] : onKey(call, operation, call.key);

/** Needs the row's action or `other`, on the bucket. */
export function orElse(other: string): Rights {
  return ({ bucket }, { action }) => [{ anyOf: [action, other], bucket, key: "" }];
}

/**
 * Needs the row's action, and no Deny of `others` on the bucket. MinIO asks for the actions of the bucket policy where
 * it has none of its own, so a Deny of these is how its policies keep a user from opening a bucket.
 */
export function unlessDenied(...others: readonly string[]): Rights {
  return async (call, operation) => [
    ...(await byAction(call, operation)),
    ...others.map((other): WantedAccess => ({ anyOf: [other], bucket: call.bucket, key: "", unlessDenied: true })),
  ];
}

/**
 * A listing of versions that also shows the lifecycle rules and hashes of tags. It is for those who may replicate to
 * the prefix, and whom no policy denies these two.
 */
export const toCompare: Rights = ({ bucket, query }, operation) => [
  { anyOf: [operation.action, "s3:ListBucket"], implies: "s3:GetLifecycleConfiguration", bucket, key: "" },
  {
    anyOf: ["s3:ReplicateObject"],
    implies: "s3:GetObjectTagging",
    bucket,
    key: query.get("prefix") ?? "",
    reach: "any key below",
  },
];

/** Denies only anonymous callers. The handler checks the row's action for each bucket or key. */
export const unlessAnonymous: Rights = ({ access, bucket }, { action }) => {
  if (access.principal.kind === "anonymous") throw denied({ anyOf: [action], bucket, key: "" });
  return [];
};

export const toCreateBucket: Rights = (call) => {
  const { bucket, request } = call;
  const actions = ["s3:CreateBucket"];
  if (request.headers.get("x-amz-bucket-object-lock-enabled")?.toLowerCase() === "true") {
    actions.push("s3:PutBucketObjectLockConfiguration", "s3:PutBucketVersioning");
  }

  const ownership = call.parameter("x-amz-object-ownership");
  if (hasAcl(call) && (ownership ?? call.access.defaultOwnership) !== "BucketOwnerEnforced") {
    actions.push("s3:PutBucketAcl");
  }
  if (ownership !== undefined) actions.push("s3:PutBucketOwnershipControls");

  const wanted = actions.map((action): WantedAccess => ({ anyOf: [action], bucket, key: "", isNew: true }));
  const turnsOnAcls = ownership !== undefined && ownership !== "BucketOwnerEnforced";
  if (turnsOnAcls) wanted.push({ anyOf: ["s3:PutBucketPolicy"], bucket, key: "", isNew: true, unlessDenied: true });
  return wanted;
};

export const toDeleteBucket: Rights = ({ bucket, request }) => {
  const isForced = request.headers.get("x-minio-force-delete") === "true";
  return [
    { anyOf: [isForced ? "s3:ForceDeleteBucket" : "s3:DeleteBucket"], implies: "s3:DeleteBucket", bucket, key: "" },
  ];
};

/** Needs the row's action. To read a member of an archive, it is needed on the archive. */
export const toRead: Rights = (call, operation) =>
  onKey(call, operation, requestedArchive(call, call.key)?.archive ?? call.key);

export const toReadAttributes: Rights = (call, operation) => [
  ...onKey(call, operation, call.key),
  onObject("s3:GetObject", call.bucket, call.key, call.query.get("versionId")),
];

export const toDelete: Rights = (call, operation) => [...onKey(call, operation, call.key), ...onBypass(call, call.key)];

/** Denies callers who can delete nothing in the bucket, before the body is read. The handler checks each key. */
export const toDeleteSome: Rights = async ({ access, bucket }) => {
  const anyOf = ["s3:DeleteObject", "s3:DeleteObjectVersion"] as const;
  if (!(await access.mayBeAllowed(anyOf, bucket))) throw denied({ anyOf, bucket, key: "" });
  return [];
};

/** Leaves the decision to the handler (`requireTagging`) if policies have conditions on the new tags. */
export const toTag: Rights = async (call, operation) =>
  (await requestsTags(call)) ? [] : onKey(call, operation, call.key);

/** Leaves the decision to the handler (`requireLock`) if policies have conditions on the new legal hold. */
export const toHold: Rights = async (call, operation) =>
  (await requestsLock(call)) ? [] : onKey(call, operation, call.key);

/** Leaves the decision to the handler (`requireLock`) if policies have conditions on the new retention. */
export const toRetain: Rights = async (call, operation) =>
  (await requestsLock(call)) ? [] : [...onKey(call, operation, call.key), ...onBypass(call, call.key)];

function onKey(call: Call, operation: Operation, key: string): WantedAccess[] {
  // A write replaces the latest version, whichever the query names.
  const versionId = operation.action === "s3:PutObject" ? "" : call.query.get("versionId");
  const wanted = [onObject(operation.action, call.bucket, key, versionId)];
  if (operation.source !== null) {
    const source = operation.source(call);
    wanted.push(onObject("s3:GetObject", source.bucket, source.key, source.versionId ?? ""));
  }
  if (operation.makesVersion) wanted.push(...onHeaders(call));
  return wanted;
}

const HEADER_ACTIONS: readonly (readonly [header: string, action: string])[] = [
  ["x-amz-tagging", "s3:PutObjectTagging"],
  ["x-amz-object-lock-mode", "s3:PutObjectRetention"],
  ["x-amz-object-lock-retain-until-date", "s3:PutObjectRetention"],
  ["x-amz-object-lock-legal-hold", "s3:PutObjectLegalHold"],
];

/**
 * Returns the permissions that headers of a new version need. Without the one for ACLs, a caller who may only write
 * could make the object public. `isForOwner`: other accounts own what they write and need none.
 */
function onHeaders(call: Call): WantedAccess[] {
  const { bucket, key } = call;
  const wanted = HEADER_ACTIONS.filter(([header]) => call.parameter(header) !== undefined).map(([, action]) =>
    onObject(action, bucket, key),
  );
  if (hasAcl(call)) wanted.push({ anyOf: ["s3:PutObjectAcl"], bucket, key, isForOwner: true });
  return wanted;
}

const HARMLESS_ACLS: readonly string[] = ["", "private", "bucket-owner-full-control"];

/** Whether headers ask for an ACL that gives something to others than the owners. */
export function hasAcl(call: Call): boolean {
  return (
    !HARMLESS_ACLS.includes(call.parameter("x-amz-acl") ?? "") ||
    GRANT_HEADERS.some(([header]) => call.parameter(header) !== undefined)
  );
}
