/** Admin API: dry runs of lifecycle rules, the state of the passes, and starting found rules. */
import { previewLifecycle } from "../background/lifecycle/preview.ts";
import { statusOf } from "../background/lifecycle/status.ts";
import type { Bucket } from "../bucket/catalog.ts";
import { readStoredLifecycle, storedLifecycle } from "../bucket/lifecycle-document.ts";
import { FormatError } from "../core/format-error.ts";
import { parseLongXmlDocument } from "../core/formats/xml.ts";
import { mapLimit } from "../core/map-limit.ts";
import { startLifecycle } from "../object/buckets.ts";
import { bucketOf } from "../object/context/context.ts";
import { hasObjectLock } from "../object/object-lock.ts";
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const RULES_BYTES_MAX = 2 * 1024 * 1024;
const READS_AT_ONCE = 16;

/** Streams a line of JSON for each page searched. The body, if any, has rules to use instead of the bucket's. */
export async function previewRules(call: AdminCall): Promise<AdminReply> {
  const { objects } = call.context;
  const name = call.parameter("bucket");
  const body = await call.body(RULES_BYTES_MAX);
  demandOn(call, "s3:ListBucketVersions", name); // the result names keys
  const stored = await bucketOf(objects, name);
  const bucket = body.length === 0 ? stored : await withRules(call, stored, body);
  const atMs = call.optional("at") === "" ? objects.time.nowMs() : Date.parse(call.optional("at"));
  if (Number.isNaN(atMs)) throw new AdminError("InvalidArgument", "at is not a date.");
  async function* lines(): AsyncGenerator<string> {
    for await (const line of previewLifecycle(objects, { bucket, atMs, signal: call.request.signal }))
      yield `${JSON.stringify(line)}\n`;
  }
  return { status: 200, headers: [["Content-Type", "application/x-ndjson"]], body: lines() };
}

/** Reports the named bucket, or all that have rules. */
export async function lifecycleStatus(call: AdminCall): Promise<AdminReply> {
  const { objects } = call.context;
  return jsonReply(await mapLimit(await bucketsOf(call), READS_AT_ONCE, (bucket) => statusOf(objects, bucket)));
}

/** Ends the waiting period of the named bucket's rules, or of all. Returns the buckets' names. */
export async function startRules(call: AdminCall): Promise<AdminReply> {
  const buckets = await bucketsOf(call);
  for (const { name } of buckets) demandOn(call, "s3:PutLifecycleConfiguration", name);
  for (const bucket of buckets)
    await startLifecycle(
      call.objects(() => demandOn(call, "s3:PutLifecycleConfiguration", bucket.name)),
      bucket,
    );
  return jsonReply(buckets.map(({ name }) => name));
}

function demandOn(call: AdminCall, action: string, bucket: string): void {
  if (!call.mayDo({ action, resource: `arn:aws:s3:::${bucket}` }))
    throw new AdminError("AccessDenied", "Access Denied.");
}

async function bucketsOf(call: AdminCall): Promise<Bucket[]> {
  const { objects } = call.context;
  const name = call.optional("bucket");
  const buckets = name === "" ? [] : [await bucketOf(objects, name)];
  if (name === "")
    for await (const { settings } of objects.buckets.list()) if (settings !== null) buckets.push(settings);
  return buckets.filter(({ lifecycle }) => lifecycle.length > 0);
}

async function withRules({ context }: AdminCall, bucket: Bucket, body: Uint8Array): Promise<Bucket> {
  const pause = (): Promise<void> => context.clock.yieldNow();
  try {
    const root = await parseLongXmlDocument(body, "LifecycleConfiguration", pause);
    let unnamed = 0;
    const document = storedLifecycle(
      root,
      () => `unnamed-${++unnamed}`,
      hasObjectLock(bucket),
      await context.tiers.names(),
    );
    return { ...bucket, lifecycle: await readStoredLifecycle(document, pause) };
  } catch (cause) {
    if (!(cause instanceof FormatError)) throw cause;
    throw new AdminError("InvalidArgument", `The rules are not a LifecycleConfiguration: ${cause.message}`);
  }
}
