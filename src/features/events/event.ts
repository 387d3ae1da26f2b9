/** BucketEvent: an event as the journal stores it, and its conversion to the record that MinIO's consumers expect. */

import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Message } from "#base/sys/targets/connection.ts";
import type { EventContent, Intent, ObjectEvent } from "#domain/object/context/events.ts";
import { replicationStatusOf } from "#domain/object/context/replication-meta.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";

const BUCKET_EVENT = z.object({
  name: z.string().regex(/^[\w:*]+$/),
  bucket: z.string(),
  key: z.string(),
  timeMs: z.int().min(0).max(8e15),
  /** Upper-case hex. */
  sequencer: z.string(),
  versionId: z.string().optional(),
  size: z.number().optional(),
  etag: z.string().optional(),
  metadata: z.record(z.string(), z.string()).optional(),
  /** The URL of the node on which it happened. */
  origin: z.string(),
  /** The client's access key and address, and the request id. Absent if the server acted on its own. */
  request: z.tuple([z.string(), z.string(), z.string()]).optional(),
  agent: z.string(),
  /** Only in an intent: the event is true if the version has reached this state. */
  outcome: z
    .object({
      state: z.enum(["removed", "superseded", "transitioned", "restored"]),
      versionId: z.string(),
      modTimeNs: z.string(),
    })
    .optional(),
});
export type BucketEvent = z.infer<typeof BUCKET_EVENT>;

/** Each line of a segment is a document. */
export const DOCUMENT = documentType({
  name: "config/sherd-events/<target>/<node>/<segment>",
  version: 1,
  schema: BUCKET_EVENT,
  ifDamaged: "empty",
});

/** What all records of a deployment share. */
export interface Deployment {
  readonly id: string;
  readonly region: string;
  /** The value of `x-amz-id-2`. */
  readonly hostId: string;
}

/** Converts an event of the object layer to a BucketEvent. `origin` is this node's URL. */
export function bucketEventOf(event: ObjectEvent | Intent, origin: string, clock: Clock): BucketEvent {
  const { name, key, by, versionId, content } = event;
  const source = typeof by === "string" ? undefined : by.source;

  return {
    name,
    bucket: event.bucket.name,
    key,
    timeMs: Math.floor(clock.nowMs()),
    sequencer: (event.sequencer ?? clock.nowNs()).toString(16).toUpperCase(),
    versionId: versionId === "null" ? undefined : versionId,
    size: content?.sizeBytes || undefined,
    etag: content?.etag,
    metadata: content === undefined ? undefined : metadataOf(content),
    origin,
    request:
      typeof by === "string" || source === undefined ? undefined : [by.accessKey ?? "", source.address, source.id],
    agent: source?.userAgent ?? (typeof by === "string" ? `Internal: [${by}]` : "Internal"),
    outcome: "outcome" in event ? { ...event.outcome, modTimeNs: String(event.outcome.modTimeNs) } : undefined,
  };
}

/** An event that only tests a target. Its bucket cannot exist, so that no consumer takes it for a real object. */
export function testEventOf(origin: string, clock: Clock): BucketEvent {
  return {
    name: "s3:TestEvent",
    bucket: "sherd_test",
    key: "test-event",
    timeMs: Math.floor(clock.nowMs()),
    sequencer: clock.nowNs().toString(16).toUpperCase(),
    origin,
    agent: "Internal: [test]",
  };
}

function metadataOf({ metadata, internal }: EventContent): Record<string, string> {
  const shown: Record<string, string> = {};
  for (const [name, value] of metadata) if (name !== "etag" && name !== TAGGING_KEY) shown[name] = value;

  const status = replicationStatusOf(internal);
  if (status !== null) shown["X-Amz-Replication-Status"] = status;
  return shown;
}

/** The event as a line of the journal. */
export function lineOf(event: BucketEvent): string {
  return new TextDecoder().decode(DOCUMENT.encode(event));
}

/** Parses a line of the segment at `path`. Returns null if it is not an event. Throws NewerDocumentError. */
export function parseEvent(line: string, path?: string): BucketEvent | null {
  return DOCUMENT.decode(Buffer.from(line), path);
}

/** Validates the fields of an event from another source than the journal. Returns null if they are invalid. */
export function validEvent(fields: unknown): BucketEvent | null {
  return BUCKET_EVENT.safeParse(fields).data ?? null;
}

/** Returns the record as JSON. Targets get the key form-encoded, listeners plain. */
export function recordOf(event: BucketEvent, { id, region, hostId }: Deployment, key = formEncoded(event.key)): string {
  const { bucket, request, origin, metadata } = event;
  const [principalId = "", address, requestId = ""] = request ?? [];

  return JSON.stringify({
    eventVersion: "2.0",
    eventSource: "minio:s3",
    awsRegion: region,
    eventTime: new Date(event.timeMs).toISOString(),
    eventName: event.name,
    userIdentity: { principalId },
    requestParameters: request === undefined ? null : { principalId, region, sourceIPAddress: address },
    responseElements: {
      "x-amz-id-2": request === undefined ? "" : hostId,
      "x-amz-request-id": requestId,
      "x-minio-deployment-id": id,
      "x-minio-origin-endpoint": origin,
    },
    s3: {
      s3SchemaVersion: "1.0",
      configurationId: "Config",
      bucket: { name: bucket, ownerIdentity: { principalId }, arn: `arn:aws:s3:::${bucket}` },
      object: {
        key,
        size: event.size,
        eTag: event.etag,
        contentType: metadata?.["content-type"],
        userMetadata: metadata,
        versionId: event.versionId,
        sequencer: event.sequencer,
      },
    },
    source: { host: address ?? origin.slice(origin.indexOf("//") + 2), port: "", userAgent: event.agent },
  });
}

/** Like Go's url.QueryEscape. */
function formEncoded(key: string): string {
  return encodeURIComponent(key.toWellFormed()).replace(/%20|[!'()*]/g, (text) =>
    text === "%20" ? "+" : `%${text.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

const REMOVALS: ReadonlySet<string> = new Set([
  "s3:ObjectRemoved:Delete",
  "s3:ObjectRemoved:DeleteAllVersions",
  "s3:LifecycleDelMarkerExpiration:Delete",
]);

export function messageOfEvent(event: BucketEvent, deployment: Deployment): Message {
  const { name, bucket, key, versionId } = event;
  return {
    eventName: name,
    bucket,
    key: `${bucket}/${key}`,
    time: new Date(event.timeMs).toISOString(),
    record: recordOf(event, deployment),
    isRemoval: REMOVALS.has(name) || (name === "s3:ObjectRemoved:NoOP" && versionId === undefined),
  };
}
