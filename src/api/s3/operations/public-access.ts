/**
 * Operations on a bucket's public access block and ownership setting. MinIO has neither, so they are stored under
 * sherd's own keys in the bucket's metadata.
 */
import {
  BLOCKS,
  encodeBlock,
  NO_BLOCK,
  OWNERSHIP_REMOVED,
  OWNERSHIPS,
  type Ownership,
  type PublicAccessBlock,
} from "#domain/bucket/access-settings.ts";
import { isPrivate } from "#domain/bucket/acl.ts";
import type { OwnDocument } from "#domain/bucket/metadata-format.ts";
import { bucketOf, settingsTarget } from "#domain/object/context/context.ts";
import { type Call, reply, type S3Reply, xmlReply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";
import { child, childrenOf, childText, type XmlNode, xmlDocument } from "../wire/xml.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024;

export async function getPublicAccessBlock(call: Call): Promise<S3Reply> {
  const { block } = call.access.settings(await bucketOf(call.objects, call.bucket));
  if (block === null) {
    throw new WireError("NoSuchPublicAccessBlockConfiguration", S3_ERRORS.NoSuchPublicAccessBlockConfiguration.message);
  }

  const flags = BLOCKS.map((name): XmlNode => [name, block[name]]);
  return xmlReply(200, xmlDocument("PublicAccessBlockConfiguration", flags));
}

export async function putPublicAccessBlock(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "PublicAccessBlockConfiguration");
  const flags = BLOCKS.map((name): [string, boolean] => {
    const text = childText(root, name)?.trim().toLowerCase() ?? "false";
    if (text !== "true" && text !== "false") throw new WireError("MalformedXML", `${name} must be true or false.`);
    return [name, text === "true"];
  });

  const block = { ...NO_BLOCK, ...(Object.fromEntries(flags) as PublicAccessBlock) };
  await setOwn(call, "publicAccessBlock", encodeBlock(block));
  return reply(200);
}

export async function deletePublicAccessBlock(call: Call): Promise<S3Reply> {
  await setOwn(call, "publicAccessBlock", "");
  return reply(204);
}

export async function getOwnershipControls(call: Call): Promise<S3Reply> {
  const settings = call.access.settings(await bucketOf(call.objects, call.bucket));
  const ownership = call.access.ownershipOf(settings);
  if (settings.ownership === null && ownership !== "BucketOwnerEnforced") {
    throw new WireError("OwnershipControlsNotFoundError", S3_ERRORS.OwnershipControlsNotFoundError.message);
  }
  return xmlReply(200, xmlDocument("OwnershipControls", [["Rule", [["ObjectOwnership", ownership]]]]));
}

export async function putOwnershipControls(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "OwnershipControls");
  const rules = childrenOf(root, "Rule");
  const rule = rules[0];
  if (rule === undefined || rules.length > 1 || child(rule, "ObjectOwnership") === undefined) {
    throw new WireError("MalformedXML", S3_ERRORS.MalformedXML.message);
  }
  const ownership = ownershipFrom(childText(rule, "ObjectOwnership") ?? "", "MalformedXML");

  const { acl } = call.access.settings(await bucketOf(call.objects, call.bucket));
  if (ownership === "BucketOwnerEnforced" && !isPrivate(acl)) {
    throw new WireError("InvalidBucketAclWithObjectOwnership", S3_ERRORS.InvalidBucketAclWithObjectOwnership.message);
  }

  await setOwn(call, "ownershipControls", ownership);
  return reply(200);
}

export async function deleteOwnershipControls(call: Call): Promise<S3Reply> {
  await setOwn(call, "ownershipControls", OWNERSHIP_REMOVED);
  return reply(204);
}

export function ownershipFrom(text: string, code: "MalformedXML" | "InvalidArgument"): Ownership {
  const found = OWNERSHIPS.find((o) => o === text.trim());
  if (found !== undefined) return found;
  throw new WireError(code, `Invalid x-amz-object-ownership header: ${text.slice(0, 64)}`, {
    argumentName: "x-amz-object-ownership",
  });
}

async function setOwn(call: Call, which: OwnDocument, text: string): Promise<void> {
  const bucket = await bucketOf(call.objects, call.bucket);
  await call.objects.buckets.setOwnDocuments(
    settingsTarget(call.objects, bucket),
    new Map([[which, new TextEncoder().encode(text)]]),
  );
}
