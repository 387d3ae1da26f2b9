/**
 * Creates, lists and deletes buckets. Also versioning, tags of buckets and objects, RestoreObject, and settings that
 * are stored but cannot be changed. Source: docs/reference/s3.md §1.2 to §1.4, §4.10, §4.12.
 */

import { parseVersioning } from "#domain/bucket/versioning.ts";
import {
  bucketDocument,
  bucketTagging,
  createBucket as create,
  headBucket as head,
  deleteBucket as remove,
  setBucketDocument,
  setBucketTagging,
  putVersioning as setVersioning,
  getVersioning as versioningOf,
} from "#domain/object/buckets.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import type { Caller } from "#domain/object/context/types.ts";
import { deletePrefix } from "#domain/object/delete-prefix.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { requestRestore } from "#domain/object/restore-object.ts";
import { getTagging, putTagging } from "#domain/object/tagging.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { checkTags, encodeTags, isoDate, requestedVersion, versionIdHeader } from "../call/headers.ts";
import { readDocument, readXmlRequest, xmlOf } from "../call/request-body.ts";
import { onObject, requireTagging, visibleBuckets } from "../rights/authorize.ts";
import { ownerNode } from "../rights/owners.ts";
import { S3_ERRORS, type S3Code } from "../wire/errors.ts";
import { decodeTags } from "../wire/header-text.ts";
import { WireError } from "../wire/wire-error.ts";
import { child, childrenOf, childText, parseXml, type XmlElement, type XmlNode, xmlDocument } from "../wire/xml.ts";
import { ownOfNewBucket, requireOwnBucket } from "./acl-operations.ts";
import { publishBucketEvent } from "./event-operations.ts";
import { decodeToken } from "./list-operations.ts";
import { readThrough } from "./read-through.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;
const BUCKETS_MAX = 10_000;
const FIRST_REGION = "us-east-1";
const OBJECT_TAGS_MAX = 10;
const BUCKET_TAGS_MAX = 50;

export async function listBuckets(call: Call): Promise<S3Reply> {
  const prefix = call.query.get("prefix") ?? "";
  const max = bucketsMaxFrom(call.query.get("max-buckets") ?? "");
  const token = call.query.get("continuation-token") ?? "";
  const after = token === "" ? "" : decodeToken(token);

  const region = regionShown(call);
  // Without a configured region, the server responds in every region.
  const wanted = call.query.get("bucket-region") ?? "";
  const isHere = wanted === "" || wanted === region || call.objects.region === "";

  const isWanted = (name: string): boolean => name.startsWith(prefix) && name > after;
  const all = isHere ? await visibleBuckets(call, isWanted, max + 1) : [];
  const page = all.slice(0, max);

  const showsRegion = ["prefix", "max-buckets", "continuation-token", "bucket-region"].some((name) =>
    call.query.has(name),
  );
  const buckets = page.map(
    (b): XmlNode => [
      "Bucket",
      [
        ["Name", b.name],
        ["CreationDate", isoDate(b.createdNs)],
        showsRegion ? ["BucketRegion", region] : null,
        ["BucketArn", arnOf(b.name)],
      ],
    ],
  );
  const next: XmlNode | null =
    all.length > page.length ? ["ContinuationToken", Buffer.from(page.at(-1)?.name ?? "").toString("base64url")] : null;

  return xmlReply(
    200,
    xmlDocument("ListAllMyBucketsResult", [
      ownerNode(call, call.access.principal.canonicalId),
      ["Buckets", buckets],
      prefix === "" ? null : ["Prefix", prefix],
      next,
    ]),
  );
}

/** Returns the region reported to clients. Without a configured region it is us-east-1, which clients assume. */
function regionShown(call: Call): string {
  return call.objects.region || FIRST_REGION;
}

function arnOf(bucket: string): string {
  return `arn:aws:s3:::${bucket}`;
}

/** Returns the page size. An unusable value counts as none, as on MinIO, where AWS refuses the request. */
function bucketsMaxFrom(value: string): number {
  return /^0*[1-9]\d*$/.test(value) ? Math.min(Number(value), BUCKETS_MAX) : BUCKETS_MAX;
}

export async function createBucket(call: Call): Promise<S3Reply> {
  const objectLock = call.request.headers.get("x-amz-bucket-object-lock-enabled")?.toLowerCase() === "true";
  const document = await readDocument(call, DOCUMENT_BYTES_MAX);
  const root = document.length === 0 ? null : await xmlOf(call, document, "CreateBucketConfiguration");
  const constraint = root === null ? "" : (childText(root, "LocationConstraint") ?? "");
  requirePlace(call.objects.region, constraint);

  const tagging = root === null ? null : await taggingOfNewBucket(call, root);
  const own = ownOfNewBucket(call);

  try {
    await create(call.objects, call.bucket, { objectLock, own, tagging });
    publishBucketEvent(call, "s3:BucketCreated:*");
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "BucketAlreadyOwnedByYou")) throw error;
    await requireOwnBucket(call);

    // In us-east-1 AWS lets an owner create a bucket again, unless the request has settings that would get lost. In all
    // other regions, and if no region is configured, it is an error.
    const isRepeat =
      call.objects.region === FIRST_REGION && own.get("acl") === undefined && !objectLock && tagging === null;
    if (!isRepeat && call.request.headers.get("x-minio-force-create") !== "true") throw error;
  }

  return reply(200, { Location: `/${call.bucket}`, "x-amz-bucket-arn": arnOf(call.bucket) });
}

/**
 * Checks that the location constraint fits the server's region, and throws a WireError otherwise. AWS refuses the name
 * us-east-1; MinIO takes it.
 */
function requirePlace(region: string, constraint: string): void {
  const isHere = region === "" || constraint === region;
  if (constraint === "" || isHere || (constraint === "EU" && region === "eu-west-1")) return;

  const locationConstraint = constraint.slice(0, 64);
  if (region === FIRST_REGION) {
    throw new WireError("InvalidLocationConstraint", S3_ERRORS.InvalidLocationConstraint.message, {
      locationConstraint,
    });
  }
  throw new WireError(
    "IllegalLocationConstraintException",
    `The ${locationConstraint} location constraint is incompatible for the region specific endpoint this request was sent to.`,
  );
}

/** Returns the Tagging document of a new bucket, or null if it has no tags. */
async function taggingOfNewBucket(call: Call, root: XmlElement): Promise<Uint8Array | null> {
  const tags = tagsOf(child(root, "Tags"));
  if (tags.length === 0) return null;

  requireFewTags(tags);
  checkTags(tags, BUCKET_TAGS_MAX);
  await call.access.require({ anyOf: ["s3:PutBucketTagging"], bucket: call.bucket, key: "", isNew: true });
  return new TextEncoder().encode(xmlDocument("Tagging", [tagSet(tags)]));
}

export async function headBucket(call: Call): Promise<S3Reply> {
  await head(call.objects, call.bucket);

  // A configured region is on every response already.
  const region = call.objects.region === "" ? { "x-amz-bucket-region": regionShown(call) } : {};
  return reply(200, { "Content-Type": "application/xml", "x-amz-bucket-arn": arnOf(call.bucket), ...region });
}

export async function deleteBucket(call: Call): Promise<S3Reply> {
  if (call.request.headers.get("x-minio-force-delete") === "true") await empty(call);
  await remove(call.objects, call.bucket);
  publishBucketEvent(call, "s3:BucketRemoved:*");
  return reply(204);
}

/** Deletes the bucket's contents. `x-minio-force-delete` is MinIO's extension and needs an action of its own. */
async function empty(call: Call): Promise<void> {
  const bucket = await bucketOf(call.objects, call.bucket);
  if (hasObjectLock(bucket) || bucket.metadata.documents.replication.length > 0) {
    throw new WireError(
      "MethodNotAllowed",
      "A bucket with object lock or replication is not deleted with its contents.",
    );
  }

  // `s3:*` includes the action, so it must not get its holder past a Deny that protects the objects.
  const authorize = (key: string, versionId: string): Promise<Caller> =>
    call.callerFor(() =>
      call.access.require(
        { anyOf: ["s3:ForceDeleteBucket"], bucket: call.bucket, key: "" },
        { ...onObject("s3:DeleteObject", call.bucket, key, versionId), headers: {}, unlessDenied: true },
      ),
    );
  await deletePrefix(call.objects, { bucket: call.bucket, key: "", by: call, authorize });
}

export async function getBucketLocation(call: Call): Promise<S3Reply> {
  await head(call.objects, call.bucket);
  const { region } = call.objects;
  return xmlReply(
    200,
    `<?xml version="1.0" encoding="UTF-8"?>\n<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${region === FIRST_REGION ? "" : region}</LocationConstraint>`,
  );
}

export async function getBucketVersioning(call: Call): Promise<S3Reply> {
  const versioning = await versioningOf(call.objects, call.bucket);
  const nodes: (XmlNode | null)[] = [
    versioning.status === "" ? null : ["Status", versioning.status],
    ...versioning.excludedPrefixes.map((p): XmlNode => ["ExcludedPrefixes", [["Prefix", p]]]),
    versioning.excludeFolders ? ["ExcludeFolders", true] : null,
  ];
  return xmlReply(200, xmlDocument("VersioningConfiguration", nodes));
}

export async function putBucketVersioning(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "VersioningConfiguration");
  if (childText(root, "MfaDelete") === "Enabled") throw new WireError("NotImplemented", "MFA delete is not supported.");

  await setVersioning(call.objects, call.bucket, parseVersioning(root));
  return reply(200);
}

// ---- object tagging

function tagSet(tags: readonly (readonly [string, string])[]): XmlNode {
  return [
    "TagSet",
    tags.map(
      ([k, v]): XmlNode => [
        "Tag",
        [
          ["Key", k],
          ["Value", v],
        ],
      ],
    ),
  ];
}

export async function getObjectTagging(call: Call): Promise<S3Reply | null> {
  const info = await getTagging(call.objects, requestedVersion(call)).catch((error: unknown) =>
    readThrough(call, error, "tagging"),
  );
  if (info === null) return null;

  return xmlReply(200, xmlDocument("Tagging", [tagSet(decodeTags(info.tagging))]), {
    "x-amz-version-id": versionIdHeader(info),
  });
}

export async function putObjectTagging(call: Call): Promise<S3Reply> {
  const tags = await readTags(call);
  await requireTagging(call, tags);
  checkTags(tags, OBJECT_TAGS_MAX);
  return await setTags(call, encodeTags(tags), 200);
}

async function readTags(call: Call): Promise<(readonly [string, string])[]> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "Tagging");
  return tagsOf(child(root, "TagSet"));
}

/** Parses a Tagging document, which a form has in a field. */
export function tagsFrom(document: Uint8Array): (readonly [string, string])[] {
  return tagsOf(child(parseXml(document, "Tagging"), "TagSet")); // no TagSet means no tags
}

function tagsOf(set: XmlElement | undefined): (readonly [string, string])[] {
  if (set === undefined) return [];
  return childrenOf(set, "Tag").map((tag) => {
    const key = child(tag, "Key");
    if (key === undefined) throw new WireError("MalformedXML", S3_ERRORS.MalformedXML.message);
    return [key.text, child(tag, "Value")?.text ?? ""] as const;
  });
}

export async function getBucketTagging(call: Call): Promise<S3Reply> {
  const document = await bucketTagging(call.objects, call.bucket);
  if (document.length === 0) throw new WireError("NoSuchTagSet", S3_ERRORS.NoSuchTagSet.message);
  return reply(200, { "Content-Type": "application/xml" }, document);
}

function requireFewTags(tags: readonly unknown[]): void {
  if (tags.length > BUCKET_TAGS_MAX) {
    throw new WireError("BadRequest", `Bucket tag count cannot be greater than ${BUCKET_TAGS_MAX}`);
  }
}

export async function putBucketTagging(call: Call): Promise<S3Reply> {
  const tags = await readTags(call);
  requireFewTags(tags);
  checkTags(tags, BUCKET_TAGS_MAX);

  const document = tags.length === 0 ? "" : xmlDocument("Tagging", [tagSet(tags)]);
  await setBucketTagging(call.objects, call.bucket, new TextEncoder().encode(document));
  return reply(200); // AWS returns 204, but minio-js accepts only 200
}

export async function deleteBucketTagging(call: Call): Promise<S3Reply> {
  await setBucketTagging(call.objects, call.bucket, new Uint8Array(0));
  return reply(204);
}

export async function deleteObjectTagging(call: Call): Promise<S3Reply> {
  return await setTags(call, "", 204);
}

async function setTags(call: Call, tagging: string, status: number): Promise<S3Reply> {
  const result = await putTagging(call.objects, { ...requestedVersion(call), tagging });
  return reply(status, { "x-amz-version-id": versionIdHeader(result) });
}

/**
 * Requests a local copy of a version that is in a tier. Responds 202 if a copy is being made, and 200 if there is one
 * already.
 */
export async function restoreObject(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "RestoreRequest");
  const days = childText(root, "Days") ?? "";
  if (!/^[1-9]\d{0,5}$/.test(days)) throw new WireError("MalformedXML", "Days must be at least 1.");

  const request = requestedVersion(call);
  await getTagging(call.objects, request); // refuses a missing bucket, and an expired object

  const hasCopy = await requestRestore(call.objects, request, Number(days));
  return reply(hasCopy ? 200 : 202);
}

// ---- settings that MinIO may have stored, and settings that no bucket has

type Stored = Parameters<typeof setBucketDocument>[2];

/** Returns a handler that reads a document of the bucket as it is stored. Without one it throws `missing`. */
export function getStored(which: Stored, missing: S3Code): (call: Call) => Promise<S3Reply> {
  return async (call) => {
    const document = await bucketDocument(call.objects, call.bucket, which);
    if (document.length === 0) throw new WireError(missing, S3_ERRORS[missing].message);
    return reply(200, { "Content-Type": "application/xml" }, document);
  };
}

export function removeStored(which: Stored): (call: Call) => Promise<S3Reply> {
  return async (call) => {
    await setBucketDocument(call.objects, call.bucket, which, "");
    return reply(204);
  };
}

export async function getNotification(call: Call): Promise<S3Reply> {
  const document = await bucketDocument(call.objects, call.bucket, "notification");
  return document.length > 0
    ? reply(200, { "Content-Type": "application/xml" }, document)
    : xmlReply(200, xmlDocument("NotificationConfiguration", []));
}

export function getEmpty(root: string, children: readonly XmlNode[] = []): (call: Call) => Promise<S3Reply> {
  return async (call) => {
    await head(call.objects, call.bucket);
    return xmlReply(200, xmlDocument(root, children));
  };
}

export function notImplemented(_call: Call): Promise<S3Reply> {
  return Promise.reject(new WireError("NotImplemented", S3_ERRORS.NotImplemented.message));
}
