/**
 * Operations on bucket policies. A policy is stored as the client sent it: in MinIO's document if MinIO can read it,
 * otherwise in a document of sherd's own (iam/policy/minio-policy.ts). Source: docs/reference/s3.md §4.15, AWS's rules
 * for resources of a bucket policy.
 */
import { isPublic } from "#domain/bucket/acl.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { newBucketPolicy } from "#domain/iam/policy/bucket-policy.ts";
import { minioReads } from "#domain/iam/policy/minio-policy.ts";
import { POLICY_BYTES_MAX, type Policy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { isPublicPolicy } from "#domain/iam/policy/public-policy.ts";
import { setBucketPolicy } from "#domain/object/buckets.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { readDocument } from "../call/request-body.ts";
import { requireNotBlocked } from "../rights/authorize.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { xmlDocument } from "../wire/xml.ts";

const NOTHING = new Uint8Array(0);

export async function getBucketPolicy(call: Call): Promise<S3Reply> {
  const bucket = await bucketOf(call.objects, call.bucket);
  return reply(200, { "Content-Type": "application/json" }, storedPolicy(bucket));
}

function storedPolicy(bucket: Bucket): Uint8Array {
  const document = bucket.metadata.own.get("ownPolicy") ?? bucket.metadata.documents.policy;
  if (document.length === 0) throw new WireError("NoSuchBucketPolicy", S3_ERRORS.NoSuchBucketPolicy.message);
  return document;
}

export async function putBucketPolicy(call: Call): Promise<S3Reply> {
  const document = await readDocument(call, 4 * POLICY_BYTES_MAX);
  if (hasNoStatements(document)) return await deleteBucketPolicy(call);

  await call.objects.clock.yieldNow(call.signal.client); // checking a policy costs far more than parsing its bytes
  const policy = checkedPolicy(document, call.bucket);
  if (isPublicPolicy(policy)) await requireNotBlocked(call, "BlockPublicPolicy");
  await setBucketPolicy(call.objects, call.bucket, document, minioReads(document, call.bucket));
  return reply(204);
}

/** Returns whether a policy is empty. Clients of MinIO take away all access with an empty list of statements. */
function hasNoStatements(document: Uint8Array): boolean {
  const text = document.length > 256 ? "" : Buffer.from(document).toString().replace(/\s/g, "");
  return /^\{(?:"\w+":"[^"]*",)*"Statement":\[\](?:,"\w+":"[^"]*")*\}$/.test(text);
}

export async function deleteBucketPolicy(call: Call): Promise<S3Reply> {
  await setBucketPolicy(call.objects, call.bucket, NOTHING, true);
  return reply(204);
}

export async function getBucketPolicyStatus(call: Call): Promise<S3Reply> {
  const bucket = await bucketOf(call.objects, call.bucket);
  const settings = call.access.settings(bucket);
  const hasLists = call.access.ownershipOf(settings) !== "BucketOwnerEnforced";
  const isListed = hasLists && settings.block?.IgnorePublicAcls !== true && isPublic(settings.acl);
  const isOpen = call.access.policiesOf(bucket).some(isPublicPolicy) || isListed;
  return xmlReply(200, xmlDocument("PolicyStatus", [["IsPublic", isOpen]]));
}

function checkedPolicy(document: Uint8Array, bucket: string): Policy {
  try {
    return newBucketPolicy(document, bucket);
  } catch (cause) {
    if (cause instanceof PolicyError) throw new WireError(cause.code, cause.message, {}, { cause });
    throw cause;
  }
}
