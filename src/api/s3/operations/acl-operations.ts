/**
 * Reads and sets the ACLs of buckets and versions, and determines the ACL of new ones. With the ownership setting
 * BucketOwnerEnforced a bucket has no ACLs: reading returns the owner's full control, and setting any other ACL is
 * refused as on AWS. If that setting is the server's default rather than the bucket's own, a canned ACL on a new object
 * or bucket is ignored instead. Frameworks send it by default, and MinIO ignores it, too.
 */
import type { AccessSettings } from "#domain/bucket/access-settings.ts";
import {
  ACL_KEY,
  type Acl,
  ANONYMOUS_ID,
  byAccount,
  encodeAcl,
  isPrivate,
  isPublic,
  privateAcl,
} from "#domain/bucket/acl.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { OwnDocument } from "#domain/bucket/metadata-format.ts";
import { ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import { getObjectAcl as readAcl, storedAcl, putObjectAcl as writeAcl } from "#domain/object/acl.ts";
import { bucketOf, knownBucket, settingsTarget } from "#domain/object/context/context.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { requestedVersion, versionIdHeader } from "../call/headers.ts";
import { readDocument } from "../call/request-body.ts";
import { type AclOwners, aclDocument, aclFromDocument, aclFromHeaders, GRANT_HEADERS } from "../rights/acl-document.ts";
import { requireNotBlocked } from "../rights/authorize.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { ownershipFrom } from "./public-access.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024;
const NO_ENTRIES: ReadonlyMap<string, Uint8Array> = new Map();

interface Found {
  readonly bucket: Bucket;
  readonly settings: AccessSettings;
  /** Whether the bucket has ACLs. */
  readonly hasLists: boolean;
}

async function bucketFound(call: Call): Promise<Found> {
  return foundIn(call, await bucketOf(call.objects, call.bucket));
}

function foundIn(call: Call, bucket: Bucket): Found {
  const settings = call.access.settings(bucket);
  return { bucket, settings, hasLists: call.access.ownershipOf(settings) !== "BucketOwnerEnforced" };
}

export async function getBucketAcl(call: Call): Promise<S3Reply> {
  const { settings, hasLists } = await bucketFound(call);
  const acl = hasLists ? settings.acl : privateAcl(settings.owner);
  return xmlReply(200, aclDocument(acl, call.access.accounts, call.access.hasAccounts));
}

export async function putBucketAcl(call: Call): Promise<S3Reply> {
  const { bucket, settings, hasLists } = await bucketFound(call);
  const { owner } = settings;
  const acl = await requestedAcl(call, { owner, bucketOwner: owner });
  await requireAccepted(call, acl, { settings, hasLists });

  if (hasLists) {
    const documents = new Map<OwnDocument, Uint8Array>([["acl", bucketAclDocument(acl)]]);
    await call.objects.buckets.setOwnDocuments(settingsTarget(call.objects, bucket), documents);
  }
  return reply(200);
}

/** Returns the ACL as it is stored. Empty means the default, a private ACL. */
function bucketAclDocument(acl: Acl): Uint8Array {
  return isPrivate(acl) ? new Uint8Array(0) : encodeAcl(acl);
}

export async function getObjectAcl(call: Call): Promise<S3Reply> {
  const { settings, hasLists } = await bucketFound(call);
  const { acl: stored, info } = await readAcl(call.objects, requestedVersion(call), settings.owner);
  const acl = hasLists ? byAccount(stored, (id) => call.access.accountOf(id)) : privateAcl(settings.owner);
  return xmlReply(200, aclDocument(acl, call.access.accounts, call.access.hasAccounts), {
    "x-amz-version-id": versionIdHeader(info),
  });
}

export async function putObjectAcl(call: Call): Promise<S3Reply> {
  const { settings, hasLists } = await bucketFound(call);
  const requested = requestedVersion(call);
  const { acl: current } = await readAcl(call.objects, requested, settings.owner, true);

  const owner = hasLists ? call.access.accountOf(current.owner) : settings.owner;
  const acl = await requestedAcl(call, { owner, bucketOwner: settings.owner });
  await requireAccepted(call, acl, { settings, hasLists });
  if (!hasLists) return reply(200);

  const written = await writeAcl(call.objects, requested, {
    bucketOwner: settings.owner,
    change: ({ owner: now }) => ({ ...acl, owner: call.access.hasAccounts ? now : owner }),
  });
  return reply(200, { "x-amz-version-id": versionIdHeader(written) });
}

/** Returns the ACL that a request sets: by a canned name, by grant headers or by a document, but by only one. */
async function requestedAcl(call: Call, owners: AclOwners): Promise<Acl> {
  const document = await readDocument(call, DOCUMENT_BYTES_MAX);
  const named = aclFromHeaders(call, call.access.accounts, owners);
  if (named !== null) {
    if (document.length > 0) throw new WireError("UnexpectedContent", "This request does not support content");
    return named;
  }

  if (document.length === 0) {
    throw new WireError("MissingSecurityHeader", S3_ERRORS.MissingSecurityHeader.message, {
      missingHeaderName: "x-amz-acl",
    });
  }
  return aclFromDocument(document, call.access.accounts, owners.owner);
}

/**
 * Checks that the bucket accepts the ACL, and throws a WireError otherwise. In a bucket without ACLs a private one is
 * accepted, unless the bucket itself turned ACLs off.
 */
async function requireAccepted(call: Call, acl: Acl, { settings, hasLists }: Omit<Found, "bucket">): Promise<void> {
  if (!hasLists && (!isPrivate(acl) || settings.ownership !== null)) throw notSupported();
  if (isPublic(acl)) await requireNotBlocked(call, "BlockPublicAcls");
}

function notSupported(): WireError {
  return new WireError("AccessControlListNotSupported", S3_ERRORS.AccessControlListNotSupported.message);
}

/** Returns the documents of a new bucket that differ from the defaults: owner, ownership setting and ACL. */
export function ownOfNewBucket(call: Call): ReadonlyMap<OwnDocument, Uint8Array> {
  const { principal, accounts, account, defaultOwnership } = call.access;
  const own = new Map<OwnDocument, Uint8Array>();
  const text = new TextEncoder();

  const maker = principal.canonicalId === "" ? ANONYMOUS_ID : principal.canonicalId;
  if (maker !== ROOT_ACCOUNT_ID) own.set("owner", text.encode(maker)); // has an effect only if users are accounts

  const given = call.parameter("x-amz-object-ownership");
  const ownership = given === undefined ? null : ownershipFrom(given, "InvalidArgument");
  if (ownership !== null) own.set("ownershipControls", text.encode(ownership));

  const owner = account === "" ? ANONYMOUS_ID : account;
  const acl = aclFromHeaders(call, accounts, { owner, bucketOwner: owner });
  if (acl === null || isPrivate(acl)) return own;
  if ((ownership ?? defaultOwnership) !== "BucketOwnerEnforced") return own.set("acl", encodeAcl(acl));

  const canned = call.parameter("x-amz-acl") ?? "";
  if (ownership !== null || canned === "") {
    throw new WireError(
      "InvalidBucketAclWithObjectOwnership",
      "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
    );
  }

  call.access.listIgnored(call.bucket, canned);
  return own;
}

/** Checks that the existing bucket belongs to the caller's account. Throws BucketAlreadyExists otherwise. */
export async function requireOwnBucket(call: Call): Promise<void> {
  const { settings } = await bucketFound(call);
  if (call.access.hasAccounts && settings.owner !== call.access.principal.canonicalId) {
    throw new WireError("BucketAlreadyExists", S3_ERRORS.BucketAlreadyExists.message);
  }
}

/**
 * Returns the MetaSys entries for the owner and ACL of a new version, by the request's headers. There are none if the
 * bucket's owner owns it and no other principal has grants. Throws AccessControlListNotSupported or AccessDenied if the
 * bucket does not accept the ACL.
 */
export async function aclOfNewVersion(call: Call): Promise<ReadonlyMap<string, Uint8Array>> {
  const bucket = knownBucket(call.objects, call.bucket) ?? (await bucketOf(call.objects, call.bucket));
  const { settings, hasLists } = foundIn(call, bucket);
  const bucketOwner = settings.owner;
  const canned = call.parameter("x-amz-acl") ?? "";
  if (!hasLists && settings.ownership === null && settings.block === null) return ignoreAcl(call, canned);

  const { account, accounts } = call.access;
  const isGiven =
    call.access.ownershipOf(settings) === "BucketOwnerPreferred" && canned === "bucket-owner-full-control";
  const writer = account === "" ? ANONYMOUS_ID : account;
  const owner = !hasLists || isGiven ? bucketOwner : writer;

  const requested = aclFromHeaders(call, accounts, { owner, bucketOwner });
  if (requested !== null && isPublic(requested)) await requireNotBlocked(call, "BlockPublicAcls");

  if (!hasLists) {
    if (requested !== null) requireHarmless(call, settings, requested, canned);
    return NO_ENTRIES;
  }

  const stored = storedAcl(requested ?? privateAcl(owner), bucketOwner);
  return stored === null ? NO_ENTRIES : new Map([[ACL_KEY, stored]]);
}

/**
 * Ignores a request's ACL, and notes that it did. A bucket without any setting about ACLs takes every header for them,
 * valid or not, without effect, like MinIO.
 */
function ignoreAcl(call: Call, canned: string): typeof NO_ENTRIES {
  const requested = GRANT_HEADERS.find(([name]) => call.parameter(name) !== undefined)?.[0] ?? canned.slice(0, 64);
  if (!/^(?:|private|bucket-owner-.*)$/.test(requested)) call.access.listIgnored(call.bucket, requested);
  return NO_ENTRIES;
}

/**
 * Checks an ACL that is sent to a bucket without ACLs, and throws a WireError if the bucket refuses it. A private ACL
 * is accepted. Others are ignored if they are canned and ACLs are off by the server's default. A bucket that turned
 * ACLs off itself refuses them, as on AWS.
 */
function requireHarmless(call: Call, settings: AccessSettings, requested: Acl, canned: string): void {
  const isStrict = settings.ownership !== null;
  if (isPrivate(requested) && !(isStrict && canned === "private")) return;
  if (isStrict || canned === "") throw notSupported();
  call.access.listIgnored(call.bucket, canned);
}
