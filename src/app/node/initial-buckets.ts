/**
 * Creates the buckets that the operator has configured for the start of the server. Existing buckets and their policies
 * are not changed.
 */
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { checkBucketName } from "#domain/object/context/names.ts";

/** What anonymous callers may do, in the terms of `mc anonymous set`. */
type AnonymousAccess = "private" | "download" | "upload" | "public";

export interface InitialBucket {
  readonly name: string;
  readonly access: AnonymousAccess;
}

/**
 * Creates those of the wanted buckets that do not exist. Throws ObjectError for an invalid name. If a bucket cannot be
 * created, the error is logged and the server starts without it.
 */
export async function makeInitialBuckets(
  ctx: ObjectContext,
  wanted: readonly InitialBucket[],
  log: Log,
): Promise<void> {
  for (const { name } of wanted) checkBucketName(name);

  for (const { name, access } of wanted) {
    try {
      const documents = access === "private" ? {} : { policy: anonymousPolicy(name, access) };
      if ((await ctx.buckets.get(name)) !== null) continue;

      const generation = await ctx.hooks.nextGeneration(name);
      const isCreated = await ctx.buckets.create(name, documents, new Map(), { generation });
      if (isCreated) log.info("bucket created", { bucket: name, anonymous: access });
    } catch (error) {
      log.error("bucket not created", { bucket: name, message: messageOf(error) });
    }
  }
}

/** Returns the same document as `mc anonymous set`. `mc anonymous get` recognizes only these documents. */
function anonymousPolicy(bucket: string, access: Exclude<AnonymousAccess, "private">): Uint8Array {
  const reads = access !== "upload";
  const writes = access !== "download";
  const allow = (actions: readonly (string | false)[], resource: string) => ({
    Effect: "Allow",
    Principal: { AWS: ["*"] },
    Action: actions.filter((action) => action !== false).map((action) => `s3:${action}`),
    Resource: [`arn:aws:s3:::${resource}`],
  });

  const ofBucket = ["GetBucketLocation", reads && "ListBucket", writes && "ListBucketMultipartUploads"];
  const ofObjects = [
    writes && "AbortMultipartUpload",
    writes && "DeleteObject",
    reads && "GetObject",
    writes && "ListMultipartUploadParts",
    writes && "PutObject",
  ];

  const Statement = [allow(ofBucket, bucket), allow(ofObjects, `${bucket}/*`)];
  return new TextEncoder().encode(JSON.stringify({ Version: "2012-10-17", Statement }));
}
