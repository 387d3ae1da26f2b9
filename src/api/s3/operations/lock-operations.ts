/**
 * Operations on object lock: the bucket's configuration, and retention and legal hold of versions. Source:
 * docs/reference/s3.md §4.11.
 */

import { legalHoldOf, parseLockConfiguration, retentionOf } from "#domain/bucket/object-lock.ts";
import { putLockConfiguration } from "#domain/object/buckets.ts";
import { lockedVersion, putLegalHold, putRetention } from "#domain/object/object-lock.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { requestedVersion, versionIdHeader } from "../call/headers.ts";
import { retentionFrom } from "../call/lock-headers.ts";
import { hasBodyDigest, readXmlRequest } from "../call/request-body.ts";
import { isBypassRequested, requireLock } from "../rights/authorize.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { child, childText, xmlDocument } from "../wire/xml.ts";
import { publishAccess } from "./event-operations.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024;

export async function putObjectLockConfiguration(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "ObjectLockConfiguration");
  await putLockConfiguration(call.objects, call.bucket, parseLockConfiguration(root));
  return reply(200);
}

export async function getObjectRetention(call: Call): Promise<S3Reply> {
  const info = await lockedVersion(call.objects, requestedVersion(call));
  const retention = retentionOf(info.metadata);
  if (retention === null) {
    throw new WireError("NoSuchObjectLockConfiguration", S3_ERRORS.NoSuchObjectLockConfiguration.message);
  }

  publishAccess(call, "GetRetention", info);
  return xmlReply(
    200,
    xmlDocument("Retention", [
      ["Mode", retention.mode],
      ["RetainUntilDate", retention.until],
    ]),
  );
}

export async function putObjectRetention(call: Call): Promise<S3Reply> {
  requireDigest(call);
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "Retention");
  const mode = childText(root, "Mode");
  const date = childText(root, "RetainUntilDate");
  const isEmpty = mode === undefined && date === undefined;
  const retention = isEmpty ? null : retentionFrom(mode, date, "MalformedXML");

  await requireLock(call, "s3:PutObjectRetention", {
    "x-amz-object-lock-mode": mode,
    "x-amz-object-lock-retain-until-date": date,
  });

  const result = await putRetention(call.objects, {
    ...requestedVersion(call),
    retention,
    bypassGovernance: isBypassRequested(call),
  });
  return reply(200, { "x-amz-version-id": versionIdHeader(result) });
}

export async function getObjectLegalHold(call: Call): Promise<S3Reply> {
  const info = await lockedVersion(call.objects, requestedVersion(call));
  const hold = legalHoldOf(info.metadata);
  if (hold === null) {
    throw new WireError("NoSuchObjectLockConfiguration", S3_ERRORS.NoSuchObjectLockConfiguration.message);
  }

  publishAccess(call, "GetLegalHold", info);
  return xmlReply(200, xmlDocument("LegalHold", [["Status", hold]]));
}

export async function putObjectLegalHold(call: Call): Promise<S3Reply> {
  requireDigest(call);
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "LegalHold");
  const hold = child(root, "Status")?.text.trim();
  if (hold !== "ON" && hold !== "OFF") throw new WireError("MalformedXML", "The status must be ON or OFF.");

  await requireLock(call, "s3:PutObjectLegalHold", { "x-amz-object-lock-legal-hold": hold });
  const result = await putLegalHold(call.objects, { ...requestedVersion(call), legalHold: hold });
  return reply(200, { "x-amz-version-id": versionIdHeader(result) });
}

function requireDigest(call: Call): void {
  if (!hasBodyDigest(call)) {
    throw new WireError("MissingContentMD5", "Missing required header for this request: Content-Md5 or a checksum.");
  }
}
