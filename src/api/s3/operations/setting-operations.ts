/**
 * Operations on website settings. Logging, transfer acceleration and payment by the requester are not supported: they
 * can only be read and turned off. Source: docs/reference/s3.md §1.3, §4.18.
 */
import { storedWebsite } from "#domain/bucket/website.ts";
import { headBucket, ownDocument, setOwnDocument } from "#domain/object/buckets.ts";
import { type Call, reply, type S3Reply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { childText, type XmlElement } from "../wire/xml.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;

async function documentOf(call: Call, root: string): Promise<XmlElement> {
  return await readXmlRequest(call, DOCUMENT_BYTES_MAX, root);
}

export async function getBucketWebsite(call: Call): Promise<S3Reply> {
  const document = await ownDocument(call.objects, call.bucket, "website");
  if (document.length === 0) {
    throw new WireError("NoSuchWebsiteConfiguration", S3_ERRORS.NoSuchWebsiteConfiguration.message);
  }
  return reply(200, { "Content-Type": "application/xml" }, document);
}

export async function putBucketWebsite(call: Call): Promise<S3Reply> {
  const document = storedWebsite(await documentOf(call, "WebsiteConfiguration"));
  await setOwnDocument(call.objects, call.bucket, "website", document);
  return reply(200);
}

export async function deleteBucketWebsite(call: Call): Promise<S3Reply> {
  await setOwnDocument(call.objects, call.bucket, "website", new Uint8Array(0));
  return reply(204);
}

/** Returns a handler that accepts only settings that turn the feature off. */
function staysOff(
  root: string,
  isOff: (document: XmlElement) => boolean,
  what: string,
): (call: Call) => Promise<S3Reply> {
  return async (call) => {
    const document = await documentOf(call, root);
    await headBucket(call.objects, call.bucket);
    if (!isOff(document)) throw new WireError("NotImplemented", `${what} is not implemented.`);
    return reply(200);
  };
}

export const putBucketLogging = staysOff(
  "BucketLoggingStatus",
  (d) => d.children.length === 0,
  "Access logging to a bucket",
);

export const putBucketAccelerate = staysOff(
  "AccelerateConfiguration",
  (d) => childText(d, "Status") === "Suspended",
  "Transfer acceleration",
);

export const putBucketRequestPayment = staysOff(
  "RequestPaymentConfiguration",
  (d) => childText(d, "Payer") === "BucketOwner",
  "Payment by the requester",
);
