/**
 * Admin API: imports the documents of buckets from a zip archive. Each is checked like the corresponding S3 operation
 * does. Invalid ones are reported by name, and the others are applied. Source: docs/reference/admin.md §3.4.
 */

import { FormatError } from "#base/core/format-error.ts";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { accessSettings } from "#domain/bucket/access-settings.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { parseCors, storedCors } from "#domain/bucket/cors.ts";
import { DocumentError } from "#domain/bucket/document-error.ts";
import { storedEncryption, withDefaultKey } from "#domain/bucket/encryption.ts";
import { storedLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { storedNotification } from "#domain/bucket/notification.ts";
import { parseLockConfiguration } from "#domain/bucket/object-lock.ts";
import { quotaOf, storedQuota } from "#domain/bucket/quota.ts";
import { storedReplication, targetArns } from "#domain/bucket/replication.ts";
import { storedTagging } from "#domain/bucket/tagging.ts";
import { parseVersioning } from "#domain/bucket/versioning.ts";
import { storedWebsite } from "#domain/bucket/website.ts";
import { closingPolicy, importedBucketPolicy } from "#domain/iam/policy/bucket-policy.ts";
import { minioReads } from "#domain/iam/policy/minio-policy.ts";
import type { Policy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { isPublicPolicy } from "#domain/iam/policy/public-policy.ts";
import { ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import {
  createBucket,
  putLifecycle,
  putLockConfiguration,
  putNotification,
  putReplication,
  putVersioning,
  setBucketDocument,
  setBucketPolicy,
  setBucketTagging,
  setOwnDocument,
} from "#domain/object/buckets.ts";
import { bucketOf, type ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import type { EqualRequest } from "#domain/object/context/user-rights.ts";
import { LEFT_OUT_FILE, UNREADABLE_FILE } from "./bucket-export.ts";
import { type AdminAction, type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";
import { importTargets } from "./remote-targets.ts";
import { ARCHIVE_BYTES_MAX, unzipped } from "./zip-archive.ts";

/** `objects` rechecks the caller's permission for the setting inside the change. */
type Setter = (by: { call: AdminCall; objects: ObjectContext }, bucket: string, content: Uint8Array) => Promise<void>;

type Action = AdminAction | EqualRequest["action"];

/** A file of the archive, its name in the response, and the right that it needs. */
interface Import {
  readonly file: string;
  readonly result: string;
  readonly action: Action;
  readonly set: Setter;
}

/**
 * In the order in which they are applied: object lock and replication need versioning, and replication needs its
 * targets.
 */
const IMPORTS: readonly Import[] = [
  {
    file: "versioning.xml",
    result: "versioning",
    action: "s3:PutBucketVersioning",
    async set({ objects }, bucket, content) {
      await putVersioning(objects, bucket, parseVersioning(parseXmlDocument(content, "VersioningConfiguration")));
    },
  },
  {
    file: "object-lock.xml",
    result: "olock",
    action: "s3:PutBucketObjectLockConfiguration",
    async set({ objects }, bucket, content) {
      const configuration = parseLockConfiguration(parseXmlDocument(content, "ObjectLockConfiguration"));
      await putLockConfiguration(objects, bucket, configuration);
    },
  },
  {
    file: "bucket-targets.json",
    result: "targets",
    action: "admin:SetBucketTarget",
    set: ({ call }, bucket, content) => importTargets(call, bucket, content),
  },
  {
    file: "replication.xml",
    result: "replication",
    action: "s3:PutReplicationConfiguration",
    async set({ objects }, bucket, content) {
      await putReplication(objects, bucket, (targets) =>
        storedReplication(parseXmlDocument(content, "ReplicationConfiguration"), targetArns(targets)),
      );
    },
  },
  {
    file: "lifecycle.xml",
    result: "lifecycle",
    action: "s3:PutLifecycleConfiguration",
    async set({ objects }, bucket, content) {
      await putLifecycle(objects, bucket, ({ hasObjectLock, tiers }) => {
        const root = parseXmlDocument(content, "LifecycleConfiguration");
        return storedLifecycle(root, () => objects.rng.uuid().replaceAll("-", ""), hasObjectLock, tiers);
      });
    },
  },
  {
    file: "notification.xml",
    result: "notification",
    action: "s3:PutBucketNotification",
    async set({ objects, call }, bucket, content) {
      const root = parseXmlDocument(content, "NotificationConfiguration");
      const document = storedNotification(root, await call.context.notifier.arnChecker());
      await putNotification(objects, bucket, document);
    },
  },
  {
    file: "bucket-encryption.xml",
    result: "sse",
    action: "s3:PutEncryptionConfiguration",
    set: ({ objects }, bucket, content) => importEncryption(objects, bucket, content),
  },
  {
    file: "tagging.xml",
    result: "tagging",
    action: "s3:PutBucketTagging",
    async set({ objects }, bucket, content) {
      await setBucketTagging(objects, bucket, storedTagging(parseXmlDocument(content, "Tagging")));
    },
  },
  {
    file: "quota.json",
    result: "quota",
    action: "admin:SetBucketQuota",
    async set({ objects }, bucket, content) {
      const quota = quotaOf(content);
      if (quota === null) throw new DocumentError("Malformed", "The quota is not a JSON object.");
      await setBucketDocument(objects, bucket, "quota", storedQuota(quota));
    },
  },
  {
    file: "policy.json",
    result: "policy",
    action: "s3:PutBucketPolicy",
    async set({ objects }, bucket, content) {
      const policy = await parseOrClose(objects, bucket, content);
      const { block } = accessSettings((await bucketOf(objects, bucket)).metadata, ROOT_ACCOUNT_ID);
      if (isPublicPolicy(policy) && block?.BlockPublicPolicy === true) {
        throw new AdminError("AccessDenied", "Access Denied: the bucket blocks public policies.");
      }

      await setBucketPolicy(objects, bucket, content, minioReads(content, bucket));
    },
  },
  {
    file: "cors.xml",
    result: "cors",
    action: "s3:PutBucketCORS",
    async set({ objects }, bucket, content) {
      const rules = parseCors(parseXmlDocument(content, "CORSConfiguration"));
      await setOwnDocument(objects, bucket, "cors", storedCors(rules));
    },
  },
  {
    file: "website.xml",
    result: "website",
    action: "s3:PutBucketWebsite",
    async set({ objects }, bucket, content) {
      await setOwnDocument(
        objects,
        bucket,
        "website",
        storedWebsite(parseXmlDocument(content, "WebsiteConfiguration")),
      );
    },
  },
];

/**
 * Imports a bucket's default encryption. Throws KmsKeyNotFound if the KMS or the master key is missing. An unencrypted
 * bucket still gets the setting, so that it accepts no plain uploads.
 */
async function importEncryption(objects: ObjectContext, bucket: string, content: Uint8Array): Promise<void> {
  const { document, keyId } = storedEncryption(parseXmlDocument(content, "ServerSideEncryptionConfiguration"));
  const { kms } = objects.transforms;
  if (kms !== null && (keyId === null || (await kms.listKeys(keyId)).includes(keyId))) {
    await setBucketDocument(objects, bucket, "encryption", withDefaultKey(document, kms.defaultKeyId));
    return;
  }

  const problem = kms === null ? "Server side encryption needs a KMS." : "The specified KMS key does not exist.";
  const { metadata } = await bucketOf(objects, bucket);
  if (metadata.documents.encryption.length > 0) throw new ObjectError("KmsKeyNotFound", problem);

  await setBucketDocument(objects, bucket, "encryption", document);
  const advice = "Uploads fail until you add the key, or change the bucket's default encryption.";
  throw new ObjectError("KmsKeyNotFound", `${problem} ${advice}`);
}

/**
 * Parses an imported bucket policy. A policy that cannot be imported may contain a Deny, so the bucket is closed before
 * the error is thrown.
 */
async function parseOrClose(objects: ObjectContext, bucket: string, content: Uint8Array): Promise<Policy> {
  try {
    return importedBucketPolicy(content, bucket);
  } catch (cause) {
    if (!(cause instanceof PolicyError)) throw cause;

    await setBucketPolicy(objects, bucket, closingPolicy(bucket), true);
    const message = `Only root can use the bucket until you replace its policy: ${cause.message}`;
    throw new PolicyError(cause.code, message, {}, { cause });
  }
}

const NOTICE_BYTES_MAX = 256;

type Status = { isSet: boolean; error?: string };

export async function importBucketMetadata(call: AdminCall): Promise<AdminReply<"PUT import-bucket-metadata">> {
  const only = call.optional("bucket");
  const buckets: Record<string, Record<string, Status | string>> = {};
  for (const [name, files] of filesByBucket(unzipped(await call.body(ARCHIVE_BYTES_MAX)))) {
    if (only !== "" && name !== only) continue;

    const results: Record<string, Status | string> = {};
    buckets[name] = results;

    const existing = isBucketName(name) ? await call.node.objects.buckets.get(name) : null;
    for (const { file, action } of IMPORTS) if (files.has(file)) requireOnBucket(call, existing ?? name, action);

    const refused = await failureOf(() => ensureBucket(call, name, files.has("object-lock.xml")));
    if (refused !== null) {
      results["error"] = refused;
      continue;
    }

    for (const { file, result, action, set } of IMPORTS) {
      const content = files.get(file);
      if (content === undefined) continue;

      const requireRight = (current: Bucket): void => requireOnBucket(call, current, action);
      const error = await failureOf(() => set({ call, objects: call.objects(requireRight) }, name, content));
      results[result] = error === null ? { isSet: true } : { isSet: false, error };
    }

    const lacking = files.get(UNREADABLE_FILE) ?? files.get(LEFT_OUT_FILE);
    if (lacking !== undefined) results["error"] = Buffer.from(lacking.subarray(0, NOTICE_BYTES_MAX)).toString().trim();
  }

  return jsonReply({ buckets });
}

function filesByBucket(archive: ReadonlyMap<string, Uint8Array>): ReadonlyMap<string, ReadonlyMap<string, Uint8Array>> {
  const out = new Map<string, Map<string, Uint8Array>>();
  for (const [path, content] of archive) {
    const slash = path.indexOf("/");
    if (slash <= 0 || content.length === 0) continue;

    const name = path.slice(0, slash);
    const files = out.get(name) ?? new Map<string, Uint8Array>();
    files.set(path.slice(slash + 1), content);
    out.set(name, files);
  }

  return out;
}

/** Checks that the caller may also make this setting without an import. Throws AccessDenied otherwise. */
function requireOnBucket(call: AdminCall, bucket: Bucket | string, action: Action): void {
  if (isS3Action(action)) {
    call.requireRequest({ action, bucket });
  } else if (!call.mayDo({ action, resource: "" })) {
    throw new AdminError("AccessDenied", `Access Denied: this needs ${action}.`);
  }
}

function isS3Action(action: Action): action is EqualRequest["action"] {
  return action.startsWith("s3:");
}

/** Creates the bucket if it does not exist. Object lock can only be turned on at that time. */
async function ensureBucket(call: AdminCall, name: string, objectLock: boolean): Promise<void> {
  const { context } = call;
  if ((await context.node.objects.buckets.get(name)) !== null) return;

  call.confirm();
  requireOnBucket(call, name, "s3:CreateBucket");
  await createBucket(context.node.objects, name, { objectLock, own: new Map() });
}

/** Runs `work`, and returns the error's message if the work is refused, or null if it succeeds. */
async function failureOf(work: () => Promise<void>): Promise<string | null> {
  try {
    await work();
    return null;
  } catch (error) {
    const isRefusal =
      error instanceof ObjectError ||
      error instanceof DocumentError ||
      error instanceof PolicyError ||
      error instanceof AdminError ||
      error instanceof FormatError;
    if (isRefusal) return error.message;
    throw error;
  }
}
