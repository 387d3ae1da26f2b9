/** Moves the events that MinIO has left in a target's `queue_dir` into the journal. */
import { z } from "zod";
import { mapLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import type { QueueDirs } from "#base/sys/targets/queue-dir.ts";
import { type BucketEvent, validEvent } from "./event.ts";
import type { TargetQueue } from "./target-queue.ts";

const FILES_AT_ONCE = 64;
const FAILURES_LOGGED = 5;

const STRINGS = z.record(z.string(), z.string());
const RECORD = z.object({
  eventName: z.string(),
  eventTime: z.string(),
  userIdentity: z.object({ principalId: z.string() }),
  requestParameters: STRINGS.nullable(),
  responseElements: STRINGS,
  s3: z.object({
    bucket: z.object({ name: z.string() }),
    object: z.object({
      key: z.string(),
      size: z.number().optional(),
      eTag: z.string().optional(),
      userMetadata: STRINGS.optional(),
      versionId: z.string().optional(),
      sequencer: z.string(),
    }),
  }),
  source: z.object({ host: z.string(), userAgent: z.string() }),
});

export interface ImportDeps {
  readonly queueDirs: QueueDirs;
  readonly log: Log;
  /** Decompresses an S2 block, in which MinIO stores batches for Kafka. */
  decompress(block: Uint8Array): Uint8Array;
}

/**
 * Imports the events that MinIO has queued in a directory. A file is removed once its events are durable. One that
 * cannot be parsed stays. Logs failures, and never throws.
 */
export async function importQueueDir(
  queue: TargetQueue,
  directory: string,
  { queueDirs, log, decompress }: ImportDeps,
  signal: AbortSignal,
): Promise<void> {
  const failed = (path: string, error: unknown): void =>
    log.warn("queued events of MinIO not imported", { target: queue.name, path, message: messageOf(error) });

  let unreadable = 0;
  const read = async (path: string): Promise<BucketEvent[] | null> => {
    try {
      const bytes = await queueDirs.read(path);
      const text = Buffer.from(path.endsWith(".snappy") ? decompress(bytes) : bytes).toString();
      return text.trim().split("\n").map(eventOf);
    } catch (error) {
      unreadable++;
      if (unreadable <= FAILURES_LOGGED) failed(path, error);
      return null;
    }
  };

  let count = 0;
  try {
    const paths = await queueDirs.list(directory);
    for (let at = 0; at < paths.length && !signal.aborted; at += FILES_AT_ONCE) {
      const some = paths.slice(at, at + FILES_AT_ONCE);
      const files = await mapLimit(some, 8, read);
      const events = files.flatMap((ofFile) => ofFile ?? []);

      await Promise.all(events.map((event) => queue.add(event)));
      await Promise.all(some.filter((_, i) => files[i] !== null).map((path) => queueDirs.remove(path)));
      count += events.length;
    }
  } catch (error) {
    failed(directory, error);
  }
  if (count > 0) log.info("queued events of MinIO imported", { target: queue.name, count });
}

function eventOf(line: string): BucketEvent {
  const record = RECORD.safeParse(JSON.parse(line)).data;
  if (record === undefined) throw new Error("it is not an event record");

  const { s3, source, responseElements: response } = record;
  const request = [record.userIdentity.principalId, source.host, response["x-amz-request-id"] ?? ""];
  const event = validEvent({
    name: record.eventName,
    bucket: s3.bucket.name,
    key: decodeURIComponent(s3.object.key.replaceAll("+", " ")),
    timeMs: Date.parse(record.eventTime),
    sequencer: s3.object.sequencer,
    versionId: s3.object.versionId,
    size: s3.object.size,
    etag: s3.object.eTag,
    metadata: s3.object.userMetadata,
    origin: response["x-minio-origin-endpoint"] ?? "",
    request: record.requestParameters === null ? undefined : request,
    agent: source.userAgent,
  });

  if (event === null) throw new Error("it is not an event record");
  return event;
}
