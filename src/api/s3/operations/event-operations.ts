/**
 * Operations on bucket notifications: the rules of a bucket, and listening (`mc watch`). Source: docs/reference/s3.md
 * §4.16.
 */

import { FeedLimitError } from "#base/observe/live/feed.ts";
import { checkedFilter, storedNotification } from "#domain/bucket/notification.ts";
import { auditObject } from "#domain/object/audit.ts";
import { putNotification } from "#domain/object/buckets.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import type { EventContent } from "#domain/object/context/events.ts";
import type { VersionInfo } from "#domain/object/context/types.ts";
import { type Call, reply, type S3Reply } from "../call/call.ts";
import { readXmlRequest } from "../call/request-body.ts";
import { requireSomeEvents, visibleEvents } from "../rights/visible-events.ts";
import { parseQuery } from "../wire/query.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";

const DOCUMENT_BYTES_MAX = 1024 * 1024;
const NO_RULES = [] as const;

export async function putBucketNotification(call: Call): Promise<S3Reply> {
  const root = await readXmlRequest(call, DOCUMENT_BYTES_MAX, "NotificationConfiguration");
  const { notification } = await bucketOf(call.objects, call.bucket);
  const document = storedNotification(root, await call.notifier.arnChecker(), notification);
  await putNotification(call.objects, call.bucket, document);
  return reply(200);
}

/** Streams the events of a bucket, or of all buckets, one JSON document per line, until the client disconnects. */
export async function listenForEvents(call: Call): Promise<null> {
  const pairs = parseQuery(call.request.rawQuery);
  const all = (name: string): string[] => pairs.filter(([key]) => key === name).map(([, value]) => value);
  const filter = checkedFilter(all("events"), all("prefix"), all("suffix"));

  const ping = call.query.get("ping");
  if (ping !== undefined && !/^[1-9]\d{0,5}$/.test(ping)) {
    throw invalidArgument("ping must be a number of seconds, at least 1.", "ping", ping);
  }
  const keepAlive =
    ping === undefined ? { text: " ", everyMs: 500 } : { text: '{"Records":null}\n', everyMs: Number(ping) * 1000 };
  await requireSomeEvents(call);

  const { clock } = call.objects;
  const { listeners } = call.notifier;
  const stream = listeners.stream(
    { ...filter, bucket: call.bucket },
    {
      user: call.identity.principal.parentUser || call.identity.principal.userName,
      keepAlive,
      check() {
        call.signal.throwIfAborted();
        // This throws for a revoked key, which would otherwise keep its place until the next event or ping.
        call.permit?.isCurrent();
      },
    },
  );

  const headers = reply(200, {
    "Content-Type": "text/event-stream",
    "Cache-Control": "no-cache",
    "X-Accel-Buffering": "no",
  }).headers;
  const sink = call.response.start(200, [...headers, ...call.commonHeaders], null);

  try {
    let writtenMs = clock.elapsedMs();
    for await (const piece of stream) {
      // A listener that has lost its permission gets no further event.
      if (call.permit?.isCurrent() === false) await call.permit.renew();

      // The feed sends no keep-alive while it has events, even if this listener sees none of them.
      const visible = piece === keepAlive.text ? piece : await visibleEvents(call, piece);
      if (visible === "" && clock.elapsedMs() - writtenMs < keepAlive.everyMs) continue;

      const text = visible || keepAlive.text;
      writtenMs = clock.elapsedMs();
      await listeners.feeds.awaitWrite(sink.write(Buffer.from(text)), () => call.response.destroy());
    }
  } catch (error) {
    if (error instanceof FeedLimitError) throw new WireError("SlowDownRead", error.message);
    if (!call.response.clientLeft) throw error;
    return null;
  }

  await call.response.end();
  return null;
}

type ReadVersion = EventContent & Pick<VersionInfo, "bucket" | "key" | "versionId" | "modTimeNs">;

/** Publishes the event of a read. `kind` is the last part of its name, such as "Get". */
export function publishAccess(call: Call, kind: string, info: ReadVersion): void {
  const { buckets, hooks } = call.objects;
  const bucket = buckets.known(info.bucket);
  if (bucket !== null && !hooks.events.isWanted(bucket)) return;

  const { key, versionId, modTimeNs: sequencer } = info;
  const event = { name: `s3:ObjectAccessed:${kind}`, key, by: call, versionId, sequencer, content: info };
  if (bucket !== null) {
    hooks.events.publishLater({ ...event, bucket });
    return;
  }

  buckets
    .get(info.bucket)
    .then((read) => read !== null && hooks.events.publishLater({ ...event, bucket: read }))
    .catch(() => "the rules cannot be read, and a read must not fail for that");
}

/**
 * Audits the read of an object that the request's path does not name, and publishes its event. Call it before the
 * content is sent, or a client could avoid both by disconnecting before the last byte.
 */
export function recordRead(call: Call, info: VersionInfo): void {
  auditObject(call.objects, call, "GetObject", info);
  publishAccess(call, "Get", info);
}

/** Notifies listeners that the call has created or removed its bucket. */
export function publishBucketEvent(call: Call, name: "s3:BucketCreated:*" | "s3:BucketRemoved:*"): void {
  call.objects.hooks.events.publishLater({
    name,
    bucket: { name: call.bucket, notification: NO_RULES },
    key: "",
    by: call,
  });
}
