/** Admin API: quota of buckets. Source: docs/reference/admin.md §3.4. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { quotaOf, storedQuota } from "#domain/bucket/quota.ts";
import { setBucketDocument } from "#domain/object/buckets.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

/**
 * Returns the bucket that the parameter `bucket` names. Throws InvalidRequest if the parameter is missing, and
 * NoSuchBucket if the bucket does not exist.
 */
export async function bucketNamed(call: AdminCall): Promise<Bucket> {
  const name = call.parameter("bucket");
  const bucket = await call.node.objects.buckets.get(name);
  if (bucket === null) throw new AdminError("NoSuchBucket", "The specified bucket does not exist");
  return bucket;
}

export async function getBucketQuota(call: AdminCall): Promise<AdminReply<"GET get-bucket-quota">> {
  const bucket = await bucketNamed(call);
  return jsonReply(quotaOf(bucket.metadata.documents.quota) ?? { quota: 0, size: 0, rate: 0, requests: 0 });
}

export async function setBucketQuota(call: AdminCall): Promise<AdminReply> {
  const bucket = await bucketNamed(call);
  const body = await call.json();
  const bytes = (name: string): number => {
    const value = body[name] ?? 0;
    if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0) {
      throw new AdminError("InvalidArgument", `${name} is not a number of bytes.`);
    }
    return value;
  };

  const quota = bytes("quota");
  const size = bytes("size");
  const type = body["quotatype"];
  if (type !== undefined && type !== "" && type !== "hard") {
    throw new AdminError("InvalidArgument", "The only type of quota is hard.");
  }

  const document = storedQuota({ quota, size, rate: bytes("rate"), requests: bytes("requests") });
  await setBucketDocument(call.objects(), bucket.name, "quota", document);
  return emptyReply();
}
