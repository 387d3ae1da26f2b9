/** Creates a bucket at the target of an import and copies its settings, each by its own S3 operation. */

import { createHash } from "node:crypto";
import { zipSync } from "fflate";
import { z } from "zod";
import type { RemoteRequest } from "#base/remote/client.ts";
import { fetchBody, hasBucket, type RemotePrefix } from "#base/remote/copy/server.ts";
import { isRefusal, RemoteError } from "#base/remote/errors.ts";
import type { ImportTally } from "./report.ts";

/**
 * "late" settings act on objects, so they wait for the end of the move: lifecycle rules would delete what is then
 * copied again, a quota could refuse the copy, and notifications would announce it.
 */
export type Stage = "early" | "late";

interface BucketSetting {
  /** The sub-resource of S3, except for "quota". */
  readonly name: string;
  readonly stage: Stage;
  /**
   * Servers return a document also for a setting that was never made. Only a document that matches counts as
   * configured.
   */
  readonly isSet: RegExp;
}

const VERSIONING: BucketSetting = { name: "versioning", stage: "early", isSet: /<Status>/ };
const OBJECT_LOCK: BucketSetting = { name: "object-lock", stage: "early", isSet: /<ObjectLockEnabled>/ };
const POLICY: BucketSetting = { name: "policy", stage: "early", isSet: /"Statement"/ };
const PUBLIC_ACCESS_BLOCK: BucketSetting = { name: "publicAccessBlock", stage: "early", isSet: />true</ };
const LIFECYCLE: BucketSetting = { name: "lifecycle", stage: "late", isSet: /<Rule>/ };
const NOTIFICATION: BucketSetting = { name: "notification", stage: "late", isSet: /<Event>/ };
const REPLICATION: BucketSetting = { name: "replication", stage: "late", isSet: /<Rule>/ };

/** Those that are copied, in the order in which they are applied: object lock needs versioning. */
const SETTINGS: readonly BucketSetting[] = [
  VERSIONING,
  OBJECT_LOCK,
  { name: "encryption", stage: "early", isSet: /<Rule>/ },
  { name: "tagging", stage: "early", isSet: /<Tag>/ },
  { name: "cors", stage: "early", isSet: /<CORSRule>/ },
  { name: "website", stage: "early", isSet: /<(?:IndexDocument|RedirectAllRequestsTo)>/ },
  POLICY,
  PUBLIC_ACCESS_BLOCK,
  LIFECYCLE,
  { name: "quota", stage: "late", isSet: /"(?:quota|size)":\s*[1-9]/ },
  NOTIFICATION,
];

/** Creates the bucket unless it exists, and returns whether it did. Throws RemoteError. */
export async function createBucket(from: RemotePrefix, to: RemotePrefix): Promise<boolean> {
  if (await hasBucket(to)) return false;

  const hasLock = from.kind !== "s3" && (await read(from, OBJECT_LOCK)) !== null;
  const headers = hasLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
  await fetchBody(to, { method: "PUT", bucket: to.bucket, headers }).catch((error: unknown) => {
    if (!isRefusal(error, 409) || error.s3Code !== "BucketAlreadyOwnedByYou") throw error;
  });
  return true;
}

/**
 * Copies the settings of one stage. A setting that the source does not have is left at the target, with a note.
 * `isInUse`: clients use the target, so a setting that differs may have been changed there, and is only reported.
 */
export async function copyBucketSettings(
  from: RemotePrefix,
  to: RemotePrefix,
  { stage, isInUse }: { readonly stage: Stage; readonly isInUse: boolean },
  tally: ImportTally,
): Promise<void> {
  for (const setting of SETTINGS.filter((one) => one.stage === stage)) {
    if (setting === PUBLIC_ACCESS_BLOCK && from.kind !== "sherd") continue; // MinIO does not have this setting

    const subject = `${setting.name} of bucket ${from.bucket}`;
    try {
      const [wanted, present] = await Promise.all([read(from, setting), read(to, setting)]);
      if (wanted === null ? present === null : isSame(wanted, present)) continue;

      // No earlier pass has copied a late setting, so it is not missing because somebody has removed it. But a rule
      // that selects by tags could expire a version whose new tags were not moved.
      const mayMisfire = tally.counts.problems > 0 && wanted?.includes("<Tag>") === true;
      const mayWrite = !isInUse || (stage === "late" && present === null && !mayMisfire);
      const mayBeRevoked = isInUse && setting === POLICY;
      if (wanted === null && !mayBeRevoked) tally.note(subject, `only ${to.name} has this setting`);
      else if (wanted === null || !mayWrite)
        tally.problem(subject, `it differs at ${from.name}; ${to.name} keeps its own`);
      else if (setting === POLICY) await copyPolicy(from, to, wanted, tally);
      else await write(to, setting, wanted);
    } catch (error) {
      if (!isPermanent(error)) throw error;
      tally.problem(subject, error.message);
    }
  }

  if (stage !== "late") return;
  const rules = await read(from, REPLICATION).catch(nullIfPermanent);
  if (rules !== null) tally.note(`replication of bucket ${from.bucket}`, "its rules are not copied: set them up again");
}

/** What late settings refer to, and how an admin operation of the target lists those names. */
const PREREQUISITES = [
  {
    setting: LIFECYCLE,
    reference: /<StorageClass>([^<]+)</g,
    what: "tier",
    command: "mc ilm tier add",
    operation: "tier",
    names: z.array(z.object({ Name: z.string() }).transform(({ Name }) => Name)),
  },
  {
    setting: NOTIFICATION,
    reference: /<Queue>arn:minio:sqs:[^:<]*:([^<]+)</g,
    what: "event target",
    command: "mc admin config set",
    operation: "info",
    names: z
      .object({ sqsARN: z.array(z.string()).default([]) })
      .transform(({ sqsARN }) => sqsARN.map((arn) => arn.split(":").slice(4).join(":"))),
  },
];

/**
 * Notes the tiers and event targets that a bucket's rules need and the target lacks. The rules are copied only in the
 * final pass, where a failure would prolong the downtime. Throws RemoteError if a server is offline.
 */
export async function noteMissingPrerequisites(
  from: RemotePrefix,
  to: RemotePrefix,
  tally: ImportTally,
): Promise<void> {
  for (const { setting, reference, what, command, operation, names } of PREREQUISITES) {
    const document = (await read(from, setting).catch(nullIfPermanent)) ?? "";
    const needed = new Set(Array.from(document.matchAll(reference), ([, name = ""]) => name));
    if (needed.size === 0) continue;

    const listing = await fetchBody(to, { method: "GET", path: `/minio/admin/v3/${operation}` }).catch(nullIfPermanent);
    const present = listing === null ? [] : names.parse(JSON.parse(listing.toString()));
    const lacks = listing === null ? "may lack" : "lacks";

    for (const name of needed.difference(new Set(present))) {
      const reason = `${to.name} ${lacks} the ${what} ${name}. Add it with \`${command}\` before the final pass`;
      tally.note(`${setting.name} of bucket ${from.bucket}`, reason);
    }
  }
}

const IMPORTED = z.object({
  buckets: z.record(z.string(), z.object({ policy: z.object({ error: z.string().optional() }) })),
});

/**
 * Copies a bucket policy. If the target refuses it as a new policy, it is sent to the admin API's import, which either
 * accepts the policy or closes the bucket. Otherwise the objects would arrive without the policy's restrictions.
 */
async function copyPolicy(from: RemotePrefix, to: RemotePrefix, text: string, tally: ImportTally): Promise<void> {
  try {
    return await write(to, POLICY, text);
  } catch (error) {
    // A policy never fits a bucket that is renamed. That is no reason to close the bucket if the policy only allows.
    const isHarmless = from.bucket !== to.bucket && !text.includes('"Deny"');
    if (!isRefusal(error, 400) || isHarmless) throw error;
  }

  const body = zipSync({ [`${to.bucket}/policy.json`]: Buffer.from(text) }, { level: 0 });
  const response = await fetchBody(to, { method: "PUT", path: "/minio/admin/v3/import-bucket-metadata", body });
  const error = IMPORTED.parse(JSON.parse(response.toString())).buckets[to.bucket]?.policy.error;
  if (error !== undefined) tally.problem(`policy of bucket ${from.bucket}`, error);
}

/**
 * Removes the target's bucket policy if the source has none. A bucket that was made private during the move must not
 * stay public. A policy with a Deny is kept, because removing it would grant something. Throws RemoteError.
 */
export async function removeRevokedPolicy(from: RemotePrefix, to: RemotePrefix, tally: ImportTally): Promise<void> {
  const present = await read(to, POLICY);
  if (present === null || present.includes('"Deny"') || (await read(from, POLICY)) !== null) return;

  await fetchBody(to, { method: "DELETE", bucket: to.bucket, query: { policy: "" } });
  tally.note(`policy of bucket ${to.bucket}`, `removed, because ${from.name} has none`);
}

/**
 * Copies the object lock configuration, which the objects' locks require. No other setting is copied from another
 * vendor's bucket.
 */
export async function copyObjectLock(from: RemotePrefix, to: RemotePrefix): Promise<void> {
  const wanted = await read(from, OBJECT_LOCK).catch(nullIfPermanent);
  if (wanted === null || isSame(wanted, await read(to, OBJECT_LOCK))) return;

  await write(to, VERSIONING, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  await write(to, OBJECT_LOCK, wanted);
}

function isPermanent(error: unknown): error is RemoteError {
  return error instanceof RemoteError && !error.isRetryable;
}

function nullIfPermanent(error: unknown): null {
  if (isPermanent(error)) return null;
  throw error;
}

function isSame(wanted: string, present: string | null): boolean {
  const normalized = (text: string): string => text.replace(/<\?xml[^>]*>\s*| xmlns="[^"]*"/g, "").trim();
  return present !== null && normalized(wanted) === normalized(present);
}

function requestOf({ bucket }: RemotePrefix, { name }: BucketSetting, method: "GET" | "PUT"): RemoteRequest {
  if (name !== "quota") return { method, bucket, query: { [name]: "" } };
  return { method, path: `/minio/admin/v3/${method === "GET" ? "get" : "set"}-bucket-quota`, query: { bucket } };
}

async function read(place: RemotePrefix, setting: BucketSetting): Promise<string | null> {
  try {
    const text = (await fetchBody(place, requestOf(place, setting, "GET"))).toString();
    return setting.isSet.test(text) ? text : null;
  } catch (error) {
    if (isRefusal(error, 404, 405, 501)) return null;
    throw error;
  }
}

async function write(place: RemotePrefix, setting: BucketSetting, text: string): Promise<void> {
  const body = Buffer.from(text);
  const headers = { "content-md5": createHash("md5").update(body).digest("base64") };
  await fetchBody(place, { ...requestOf(place, setting, "PUT"), headers, body });
}
