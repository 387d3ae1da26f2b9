/** Operations on a bucket's replication rules, and MinIO's extensions for status, resync and the permission check. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { storedReplication, targetArns } from "#domain/bucket/replication.ts";
import { replicationRules } from "#domain/bucket/replication-rules.ts";
import { putReplication, removeReplication } from "#domain/object/buckets.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { isPrefix } from "#domain/object/context/names.ts";
import { type Call, reply, type S3Reply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { mayList } from "../rights/authorize.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { WireError } from "../wire/wire-error.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;
const RESET_ID_MAX = 128;
const HOUR_MS = 3_600_000;

export async function putBucketReplication(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "ReplicationConfiguration");
  await putReplication(
    call.objects,
    call.bucket,
    (targets) => storedReplication(root, targetArns(targets)),
    (bucket) => call.replication.checkNewRules(bucket, replicationRules(root)),
  );
  return reply(200);
}

/** Removes the rules together with the remote targets. The status is 200, because MinIO's clients accept no other. */
export async function deleteBucketReplication(call: Call): Promise<S3Reply> {
  await removeReplication(call.objects, call.bucket);
  return reply(200);
}

export async function getReplicationMetrics(call: Call): Promise<S3Reply> {
  const metrics = await call.replication.metrics(await replicatedBucket(call));
  return json(call.query.get("replication-metrics") === "2" ? metrics : metrics.currStats);
}

export async function checkReplication(call: Call): Promise<S3Reply> {
  await call.replication.checkStoredRules(await replicatedBucket(call));
  return reply(200);
}

export async function startResync(call: Call): Promise<S3Reply> {
  const bucket = await replicatedBucket(call);
  const id = call.query.get("reset-id") || call.objects.rng.uuid();
  if (id.length > RESET_ID_MAX) throw new WireError("InvalidArgument", "The reset id is too long.");

  const minAgeMs = minAgeOf(call.query.get("older-than") ?? "");
  return json(await call.replication.startResync(bucket, { arn: call.query.get("arn") ?? "", id, minAgeMs }));
}

export async function getResyncStatus(call: Call): Promise<S3Reply> {
  const bucket = await replicatedBucket(call);
  return json(await call.replication.resyncStatus(bucket, call.query.get("arn") ?? "", await mayList(call, "")));
}

/**
 * Describes a range of keys to a replication source that compares itself with this bucket. See
 * replication/comparison/key-range.ts.
 */
export async function compareRange(call: Call): Promise<S3Reply> {
  const text = (name: string): string => call.query.get(name) ?? "";
  const range = { prefix: text("prefix"), after: text("after"), last: text("last") };
  if (!Object.values(range).every(isPrefix)) throw new WireError("InvalidArgument", "The range is not one of keys.");

  const bucket = await bucketOf(call.objects, call.bucket);
  const { signal } = call.request;
  const request = { ...range, hash: text("hash"), wantsLifecycle: text("rules") === "true", signal };
  return json(await call.replication.describeRange(bucket, request));
}

async function replicatedBucket(call: Call): Promise<Bucket> {
  const bucket = await bucketOf(call.objects, call.bucket);
  if (call.replication.hasRules(bucket)) return bucket;

  const code = "ReplicationConfigurationNotFoundError";
  throw new WireError(code, S3_ERRORS[code].message);
}

/** Parses a Go duration. mc writes hours as if they were nanoseconds, so `48ns` means two days. */
function minAgeOf(text: string): number {
  const units: Readonly<Record<string, number>> = { h: HOUR_MS, m: 60_000, s: 1000, ns: HOUR_MS, µs: 1000 * HOUR_MS };
  const terms = [...text.matchAll(/(\d{1,9}(?:\.\d{1,9})?)(ns|µs|h|m|s)/gy)];
  if (terms.map(([term]) => term).join("") !== text) {
    throw new WireError("InvalidArgument", "older-than must be a duration, such as 24h.");
  }

  return terms.reduce((sum, [, amount, unit = ""]) => sum + Number(amount) * (units[unit] ?? 0), 0);
}

function json(document: object): S3Reply {
  return reply(200, { "Content-Type": "application/json" }, JSON.stringify(document));
}
