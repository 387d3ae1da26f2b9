/**
 * Operations on bucket policies. A policy is stored as the client sent it: in MinIO's document if MinIO can read it,
 * otherwise in a document of sherd's own (iam/policy/minio-policy.ts). Source: docs/s3.md §4.15, AWS's rules for
 * resources of a bucket policy.
 */
import { isPublic } from "../../bucket/acl.ts";
import type { Bucket } from "../../bucket/catalog.ts";
import { minioReads } from "../../iam/policy/minio-policy.ts";
import { POLICY_BYTES_MAX, type Policy, parsePolicy, type Statement } from "../../iam/policy/policy.ts";
import { PolicyError } from "../../iam/policy/policy-error.ts";
import { lintPolicy } from "../../iam/policy/policy-lint.ts";
import { isPublicPolicy } from "../../iam/policy/public-policy.ts";
import { reachOf } from "../../iam/policy/s3-actions.ts";
import { policyTarget } from "../../object/buckets.ts";
import { bucketOf } from "../../object/context/context.ts";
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
  const bucket = await bucketOf(call.objects, call.bucket);
  const document = await readDocument(call, 4 * POLICY_BYTES_MAX);
  if (hasNoStatements(document)) return await deleteBucketPolicy(call);

  const policy = checkedPolicy(document, call.bucket);
  if (isPublicPolicy(policy)) await requireNotBlocked(call, "BlockPublicPolicy");
  await storePolicy(call, bucket, minioReads(policy) ? { minio: document } : { own: document });
  return reply(204);
}

/** Clients of MinIO take away all access with an empty list of statements. */
function hasNoStatements(document: Uint8Array): boolean {
  const text = document.length > 256 ? "" : Buffer.from(document).toString().replace(/\s/g, "");
  return /^\{(?:"\w+":"[^"]*",)*"Statement":\[\](?:,"\w+":"[^"]*")*\}$/.test(text);
}

export async function deleteBucketPolicy(call: Call): Promise<S3Reply> {
  await storePolicy(call, await bucketOf(call.objects, call.bucket), {});
  return reply(204);
}

async function storePolicy(
  call: Call,
  bucket: Bucket,
  { minio, own }: { readonly minio?: Uint8Array; readonly own?: Uint8Array },
): Promise<void> {
  await call.objects.buckets.setDocument(
    policyTarget(call.objects, bucket),
    "policy",
    minio ?? NOTHING,
    new Map([["ownPolicy", own ?? NOTHING]]),
  );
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
    const policy = parsePolicy(document, "resource");
    for (const statement of policy.statements) requireOwnResources(statement, bucket);
    lintPolicy(policy, JSON.parse(new TextDecoder().decode(document)));
    return policy;
  } catch (cause) {
    if (cause instanceof PolicyError) throw new WireError(cause.code, cause.message, {}, { cause });
    throw cause;
  }
}

/** Throws MalformedPolicy unless every resource is in this bucket and every action applies to one of the resources. */
function requireOwnResources({ resources, actionNames, actions }: Statement, bucket: string): void {
  const sources = (resources?.list ?? []).map(({ source }) => source);
  const whole = `arn:aws:s3:::${bucket}`;
  if (!sources.every((source) => source === whole || source.startsWith(`${whole}/`) || reaches(source, whole))) {
    throw new WireError("MalformedPolicy", "Policy has invalid resource");
  }

  if (actions.negated || resources?.negated === true) return;
  const hasObjects = sources.some((source) => source.startsWith(`${whole}/`) || source.endsWith("*"));
  const hasBucket = sources.some((source) => !source.startsWith(`${whole}/`));

  for (const name of actionNames) {
    const { buckets, objects } = reachOf(name);
    if (!buckets && !objects) throw new WireError("MalformedPolicy", "Policy has invalid action");

    const applies = (buckets && hasBucket) || (objects && hasObjects);
    if (!applies) throw new WireError("MalformedPolicy", "Action does not apply to any resource(s) in statement");
  }
}

/** Whether a pattern like "*" or "arn:aws:s3:::bu*" can match the bucket. */
function reaches(source: string, whole: string): boolean {
  const star = source.search(/[*?$]/);
  return star >= 0 && whole.startsWith(source.slice(0, star));
}
