/**
 * The permissions that a replicated write needs: those of the same write by a client, and `s3:ReplicateObject` or
 * `s3:ReplicateDelete`. Source: docs/reference/s3.md §4.18.
 */
import { generationOf } from "#domain/bucket/metadata-format.ts";
import { bucketOf, noSuchBucket } from "#domain/object/context/context.ts";
import type { Sender } from "#domain/object/context/types.ts";
import { denied, type WantedAccess } from "../auth/access.ts";
import { rightsOf } from "../auth/equal-requests.ts";
import type { Call } from "../call/call.ts";
import type { Rights } from "../call/operation.ts";
import { hasSeal, SETTING_TIMES, SOURCE_MARKER } from "../call/replica.ts";
import { WireError } from "../wire/wire-error.ts";
import { onObject } from "./authorize.ts";

export const BUCKET_GENERATION = "x-sherd-bucket-generation";
const MUST_BE_SIGNED = /^x-(?:minio-source-|minio-replication-|sherd-)/;

/**
 * Permissions for every row of the table of replicated operations, as far as the headers tell them. What the request
 * does to a stored version is authorized later (`object/context/replica-sender.ts`).
 */
export const toReplicate: Rights = async (call) => {
  const { bucket, key, request } = call;
  if ((await call.access.needsNamedSender(bucket)) && !(await isNamed(call))) {
    const advice = `a policy of the user must name ${actionOf(call)}. A wildcard does not grant it for this bucket`;
    throw new WireError("AccessDenied", `Access Denied: ${advice}.`);
  }

  const has = (...names: string[]): boolean => names.some((name) => request.headers.has(name));
  const wanted = [onObject(actionOf(call), bucket, key), request.method === "DELETE" ? toDelete(call) : toWrite(call)];
  if (has("x-amz-tagging", "x-amz-copy-source", SETTING_TIMES.tags)) {
    wanted.push({ anyOf: ["s3:ReplicateTags", "s3:PutObjectTagging"], bucket, key });
  }
  if (has("x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date", SETTING_TIMES.retention)) {
    wanted.push(onObject("s3:PutObjectRetention", bucket, key));
  }
  if (has("x-amz-object-lock-legal-hold", SETTING_TIMES.legalHold)) {
    wanted.push(onObject("s3:PutObjectLegalHold", bucket, key));
  }
  return wanted;
};

function actionOf({ request }: Call): string {
  return request.method === "DELETE" ? "s3:ReplicateDelete" : "s3:ReplicateObject";
}

function isNamed(call: Call): Promise<boolean> {
  return call.access.may({ ...onObject(actionOf(call), call.bucket, call.key), needsName: true });
}

/**
 * Returns the access that a client would need for this delete. A client's request for a delete marker names no version.
 */
function toDelete({ bucket, key, request, query }: Call): WantedAccess {
  const versionId = request.headers.get(SOURCE_MARKER) === "true" ? undefined : query.get("versionId");
  return { ...onObject("s3:DeleteObject", bucket, key, versionId), headers: {} };
}

/**
 * Returns the access that a client would need for this write. A client's write names no version, and cannot store SSE-C
 * without a header that policies see.
 */
function toWrite(call: Call): WantedAccess {
  const headers = Object.fromEntries(call.request.headers);
  if (hasSeal(call)) headers["x-amz-server-side-encryption-customer-algorithm"] = "AES256";
  return { ...onObject("s3:PutObject", call.bucket, call.key), headers };
}

/**
 * Checks that the signature covers the replication headers, and throws AccessDenied if it does not. Without this check,
 * the holder of a presigned URL could add the headers and use the signer's permission to replicate: to backdate a
 * version, or to bypass a GOVERNANCE retention.
 */
export function requireSignedReplication({ identity, request }: Call): void {
  if (identity.authType !== "REST-HEADER" || identity.signatureVersion !== "AWS4-HMAC-SHA256") throw denied();

  const signed = /SignedHeaders=([^,\s]*)/.exec(request.headers.get("authorization") ?? "")?.[1]?.split(";") ?? [];
  for (const name of request.headers.keys()) {
    if (MUST_BE_SIGNED.test(name) && !signed.includes(name)) throw denied();
  }
}

/**
 * Checks the bucket generation in a peer site's request. Throws NoSuchBucket if a peer site means an earlier or a later
 * bucket of this name. Otherwise versions would pass between a removed bucket and its successor while only one of the
 * two sites knows of the change.
 */
export async function requireSameBucket({ access, request, objects, bucket }: Call): Promise<void> {
  if (!access.isSitePeer) return;

  const { metadata } = await bucketOf(objects, bucket);
  if (request.headers.get(BUCKET_GENERATION) !== `${generationOf(metadata)}`) throw noSuchBucket(bucket);
}

/** Describes the sender of a replicated write. */
export async function senderOf(call: Call): Promise<Sender> {
  return {
    kind: senderKindOf(call),
    isNamed: await isNamed(call),
    rights: () => rightsOf(call.access), // it is replaced when the caller or the bucket changes
  };
}

function senderKindOf({ access, request }: Call): Sender["kind"] {
  if (access.isSitePeer) return "site";
  return request.headers.has("x-sherd-import") ? "import" : "rule";
}
