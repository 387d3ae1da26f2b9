/**
 * ChangeFeed listens to MinIO's event stream and hands out the keys that have changed. It is only a shortcut: events
 * are lost while the stream is down or the queue is full, and the next pass finds those changes.
 */
import { z } from "zod";
import { KeyQueue, placeOf } from "#base/core/key-queue.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import type { RemotePrefix } from "#base/remote/copy/server.ts";
import { RemoteError } from "#base/remote/errors.ts";

/** About 100,000 keys. */
const QUEUE_BYTES = 32 * 1024 * 1024;
const NAME_LENGTH_MAX = 1024;
const LINE_BYTES_MAX = 4 * 1024 * 1024;
const RECONNECT_MS = 5_000;
/** A request carries one value for each parameter, so each kind of event has a stream of its own. */
const EVENTS = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"];

const NAME = z.string().max(NAME_LENGTH_MAX);
const RECORD = z.object({
  s3: z.object({ bucket: z.object({ name: NAME }), object: z.object({ key: NAME }) }),
  source: z.object({ userAgent: z.string().optional() }).optional(),
});
const LINE = z.object({ Records: z.array(RECORD).nullable() });

type EventRecord = z.infer<typeof RECORD>;

export class ChangeFeed {
  private openStreams = 0;

  /** Creates a feed of the keys that change at the source. `source.bucket` is empty for all buckets. */
  constructor(
    private readonly source: RemotePrefix,
    private readonly queueBytes = QUEUE_BYTES,
  ) {}

  get isLive(): boolean {
    return this.openStreams === EVENTS.length;
  }

  /**
   * Calls `sync` for changed keys, never twice at once for one key. Rejects when the source's signal aborts, and with
   * the first error of `sync`. Changes by a User-Agent that matches `ignored` are left out.
   */
  async run(workers: number, sync: (bucket: string, key: string) => Promise<void>, ignored?: RegExp): Promise<void> {
    const { client, prefix, signal } = this.source;
    signal.throwIfAborted();
    const ended = Promise.withResolvers<never>();
    signal.addEventListener("abort", () => ended.reject(signal.reason));

    const queue = new KeyQueue({
      clock: client.clock,
      slots: workers,
      bytesMax: this.queueBytes,
      work(name) {
        const { bucket, key } = placeOf(name);
        return sync(bucket, key);
      },
      onFailure: ended.reject,
    });
    queue.start();

    const enqueue = ({ s3, source }: EventRecord): void => {
      if (ignored?.test(source?.userAgent ?? "") === true) return;
      if (s3.object.key.startsWith(prefix)) queue.add(`${s3.bucket.name}/${s3.object.key}`);
    };

    try {
      await Promise.all([ended.promise, ...EVENTS.map((events) => this.listen(events, enqueue))]);
    } finally {
      await queue.stop();
    }
  }

  private async listen(events: string, onRecord: (record: EventRecord) => void): Promise<void> {
    const { client, bucket, signal } = this.source;
    const query = { events, prefix: "", suffix: "", ping: "10" };

    for (;;) {
      let isOpen = false;
      try {
        using response = await client.send({
          method: "GET",
          ...(bucket === "" ? { path: "/" } : { bucket }),
          query,
          signal,
        });
        // A server without the extension takes the request for a listing.
        if (response.headers.get("content-type")?.includes("xml") === true) return;

        isOpen = true;
        this.openStreams++;
        await readRecords(response.body, onRecord);
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        if (!error.isRetryable) return;
      } finally {
        if (isOpen) this.openStreams--;
      }

      await client.clock.sleep(RECONNECT_MS, signal);
    }
  }
}

/** Reads events until the stream ends, or has a line that is too long. */
async function readRecords(stream: ByteSource, onRecord: (record: EventRecord) => void): Promise<void> {
  let rest = Buffer.alloc(0);
  for (let block = await stream.next(); block !== null && rest.length < LINE_BYTES_MAX; block = await stream.next()) {
    rest = Buffer.concat([rest, block]);
    const end = rest.lastIndexOf("\n") + 1;
    for (const record of rest.toString("utf8", 0, end).split("\n").flatMap(recordsIn)) onRecord(record);
    rest = rest.subarray(end);
  }
}

function recordsIn(line: string): EventRecord[] {
  try {
    return LINE.parse(JSON.parse(line)).Records ?? [];
  } catch {
    return []; // blanks keep the stream alive
  }
}
