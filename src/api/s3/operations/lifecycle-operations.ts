/**
 * Operations on a bucket's lifecycle rules, and the headers that tell clients when a rule will apply. Source:
 * docs/reference/s3.md §4.13.
 */

import type { Due } from "#domain/bucket/lifecycle.ts";
import { storedLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { lifecycleOf, putLifecycle } from "#domain/object/buckets.ts";
import { type Call, reply, type S3Reply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";

const DOCUMENT_BYTES_MAX = 2 * 1024 * 1024;
/**
 * Stored and returned because infrastructure tools compare it. It has no effect, because transitions move
 * objects of any size, as in MinIO.
 */
const TRANSITION_MINIMUM = "x-amz-transition-default-minimum-object-size";
const DEFAULT_MINIMUM = "all_storage_classes_128K";

export async function getBucketLifecycle(call: Call): Promise<S3Reply> {
  const { document, updatedAtMs, transitionMinimum } = await lifecycleOf(call.objects, call.bucket);
  if (document.length === 0) {
    throw new WireError("NoSuchLifecycleConfiguration", S3_ERRORS.NoSuchLifecycleConfiguration.message);
  }

  const wantsTime = call.query.get("withUpdatedAt") === "true";
  const time = new Date(updatedAtMs).toISOString().replace(/[-:]|\.\d{3}/g, "");
  return reply(
    200,
    {
      "Content-Type": "application/xml",
      [TRANSITION_MINIMUM]: transitionMinimum || DEFAULT_MINIMUM,
      "X-Minio-LifecycleConfig-UpdatedAt": wantsTime ? time : null,
    },
    document,
  );
}

export async function putBucketLifecycle(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "LifecycleConfiguration");
  const minimum = call.parameter(TRANSITION_MINIMUM) ?? DEFAULT_MINIMUM;
  if (minimum !== DEFAULT_MINIMUM && minimum !== "varies_by_storage_class") {
    throw new WireError("InvalidRequest", `Invalid TransitionDefaultMinimumObjectSize found: ${minimum.slice(0, 64)}`);
  }

  const newRuleId = (): string => call.objects.rng.uuid().replaceAll("-", "");
  await putLifecycle(
    call.objects,
    call.bucket,
    (bucket) => storedLifecycle(root, newRuleId, bucket.hasObjectLock, bucket.tiers),
    minimum === DEFAULT_MINIMUM ? "" : minimum,
  );
  return reply(200, { [TRANSITION_MINIMUM]: minimum });
}

/** Returns the value of `x-amz-expiration`. */
export function expirationHeader(due: Due | null | undefined): string | null {
  if (due === null || due === undefined) return null;
  return `expiry-date="${new Date(due.atMs).toUTCString()}", rule-id="${ruleName(due)}"`;
}

/** Returns the headers that tell when a new upload will be aborted. */
export function abortHeaders(due: Due | null): Record<string, string> {
  if (due === null) return {};
  return { "x-amz-abort-date": new Date(due.atMs).toUTCString(), "x-amz-abort-rule-id": ruleName(due) };
}

/** Encodes a rule's id for a header. The id can be any text. */
function ruleName(due: Due): string {
  return encodeURIComponent(due.ruleId).replaceAll("%20", " ").replaceAll("%2F", "/");
}
