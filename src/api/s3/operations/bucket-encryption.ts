/**
 * PutBucketEncryption and DeleteBucketEncryption. Source: docs/reference/s3.md §4.14.
 */
import { storedEncryption, withDefaultKey } from "#domain/bucket/encryption.ts";
import { setBucketDocument } from "#domain/object/buckets.ts";
import { type Call, reply, type S3Reply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { WireError } from "../wire/wire-error.ts";

const DOCUMENT_BYTES_MAX = 64 * 1024;

export async function putBucketEncryption(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "ServerSideEncryptionConfiguration");
  const { document, keyId } = storedEncryption(root);

  const { kms } = call.objects.transforms;
  if (kms === null) {
    throw new WireError("NotImplemented", "Server side encryption specified but KMS is not configured.");
  }
  if (keyId !== null && !(await kms.listKeys(keyId)).includes(keyId)) {
    throw new WireError("KMS.NotFoundException", "The specified KMS key does not exist.");
  }

  await setBucketDocument(call.objects, call.bucket, "encryption", withDefaultKey(document, kms.defaultKeyId));
  return reply(200);
}

export async function deleteBucketEncryption(call: Call): Promise<S3Reply> {
  await setBucketDocument(call.objects, call.bucket, "encryption", "");
  return reply(204);
}
