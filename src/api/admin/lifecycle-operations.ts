/** Admin API: dry runs of lifecycle rules, the state of the passes, and starting found rules. */

import { FormatError } from "#base/core/format-error.ts";
import { parseLongXmlDocument } from "#base/core/formats/xml.ts";
import { parsedBytesOf } from "#base/core/formats/xml-reader.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import type { PassState, StatusRow } from "#base/responses/lifecycle.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { readStoredLifecycle, storedLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { mergedPrefixes } from "#domain/bucket/lifecycle-plan.ts";
import { startLifecycle } from "#domain/object/buckets.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { previewLifecycle } from "#features/lifecycle/preview.ts";
import { statusOf } from "#features/lifecycle/status.ts";
import { type AdminCall, type AdminReply, jsonReply, linesReply } from "./call.ts";
import { AdminError } from "./errors.ts";

const RULES_BYTES_MAX = 2 * 1024 * 1024;
const READS_AT_ONCE = 16;

/** Streams a line of JSON for each page searched. The body, if any, has rules to use instead of the bucket's. */
export async function previewRules(call: AdminCall): Promise<AdminReply<"POST lifecycle/preview">> {
  const { objects } = call.node;
  const name = call.parameter("bucket");
  const body = await call.body(RULES_BYTES_MAX);

  const stored = await bucketOf(objects, name);
  call.requireListing(stored, ""); // the result names keys
  const bucket = body.length === 0 ? stored : await withRules(call, stored, body);
  requireRightToSeeTags(call, bucket);

  const atMs = call.optional("at") === "" ? objects.time.nowMs() : Date.parse(call.optional("at"));
  if (Number.isNaN(atMs)) throw new AdminError("InvalidArgument", "at is not a date.");

  async function* lines() {
    for await (const line of previewLifecycle(objects, { bucket, atMs, signal: call.request.signal })) {
      call.requireListing(await bucketOf(objects, name), "");
      yield line;
    }
  }
  return linesReply(lines(), "application/x-ndjson");
}

/** Reports the named bucket, or all that have rules or may have: one that cannot be read has only an `error`. */
export async function lifecycleStatus(call: AdminCall): Promise<AdminReply<"GET lifecycle/status">> {
  const { objects } = call.node;
  const { tiers } = call.context;
  const unreadable: StatusRow[] = [];
  const buckets = await bucketsOf(call, (bucket) => unreadable.push({ bucket, error: "its settings cannot be read" }));
  const failing = await tiers.work.failures.ofAllNodes(call.optional("bucket") || null);

  const statuses = await mapLimit(buckets, READS_AT_ONCE, async (bucket) => {
    const moves = bucket.lifecycle.some(({ isEnabled, transitions }) => isEnabled && transitions.length > 0);
    const failingTransitions = moves ? (failing.get(bucket.name) ?? null) : null;

    const status = await statusOf(objects, bucket);
    const running = status.running && (await shownPass(call, bucket.name, status.running));
    const last = status.last && (await shownPass(call, bucket.name, status.last));
    return { ...status, running, last, failingTransitions };
  });
  return jsonReply([...statuses, ...unreadable]);
}

async function shownPass(call: AdminCall, bucket: string, pass: PassState): Promise<PassState> {
  const after = await call.shownKey(bucket, pass.after);
  return { ...pass, after, failure: await call.shownText(bucket, pass.failure) };
}

/** Ends the waiting period of the named bucket's rules, or of all. Returns the buckets' names. */
export async function startRules(call: AdminCall): Promise<AdminReply<"POST lifecycle/start">> {
  const buckets = await bucketsOf(call);
  const requireRight = (bucket: Bucket): void =>
    call.requireRequest({ action: "s3:PutLifecycleConfiguration", bucket });
  for (const bucket of buckets) requireRight(bucket);

  for (const bucket of buckets) await startLifecycle(call.objects(requireRight), bucket);
  return jsonReply(buckets.map(({ name }) => name));
}

/** Checks that the caller may read the tags that the rules filter on, because the selected keys reveal their tags. */
function requireRightToSeeTags(call: AdminCall, bucket: Bucket): void {
  const prefixes = bucket.lifecycle.flatMap(({ filter }) => (filter.tags.length > 0 ? [filter.prefix] : []));
  for (const key of mergedPrefixes(prefixes)) {
    call.requireRequest({ action: "s3:GetObjectTagging", bucket, object: { kind: "any key below", key } });
  }
}

async function bucketsOf(call: AdminCall, onUnreadable?: (bucket: string) => void): Promise<Bucket[]> {
  const { objects } = call.node;
  const name = call.optional("bucket");

  const buckets = name === "" ? [] : [await bucketOf(objects, name)];
  if (name === "") {
    for await (const listed of objects.buckets.list()) {
      if (listed.settings === null) onUnreadable?.(listed.name);
      else buckets.push(listed.settings);
    }
  }
  return buckets.filter(({ lifecycle }) => lifecycle.length > 0);
}

async function withRules({ context, request }: AdminCall, bucket: Bucket, body: Uint8Array): Promise<Bucket> {
  const pause = (): Promise<void> => context.node.clock.yieldNow();
  let unnamed = 0;
  const newId = (): string => {
    unnamed++;
    return `unnamed-${unnamed}`;
  };

  request.signal.holdsMore?.(parsedBytesOf(body));
  try {
    const root = await parseLongXmlDocument(body, "LifecycleConfiguration", pause);
    const document = storedLifecycle(root, newId, hasObjectLock(bucket), await context.tiers.names());
    return { ...bucket, lifecycle: await readStoredLifecycle(document, pause) };
  } catch (cause) {
    if (!(cause instanceof FormatError)) throw cause;
    throw new AdminError("InvalidArgument", `The rules are not a LifecycleConfiguration: ${cause.message}`);
  }
}
