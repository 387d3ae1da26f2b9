/**
 * ChangeFeed listens to MinIO's event stream and hands out the keys that have changed. It is only a shortcut: events
 * are lost while the stream is down or the queue is full, and the next pass finds those changes.
 */
import { z } from "zod";
import { RemoteError } from "../remote/errors.ts";
import type { Place } from "./server.ts";

const QUEUED_KEYS_MAX = 100_000;
const NAME_LENGTH_MAX = 1024;
const LINE_BYTES_MAX = 4 * 1024 * 1024;
const RECONNECT_MS = 5_000;
/** A request carries one value for each parameter, so each kind of event has a stream of its own. */
const EVENTS = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"];

const NAME = z.string().max(NAME_LENGTH_MAX);
const LINE = z.object({
  Records: z
    .array(z.object({ s3: z.object({ bucket: z.object({ name: NAME }), object: z.object({ key: NAME }) }) }))
    .nullable(),
});

export class ChangeFeed {
  /** Each is `bucket/key`. */
  private readonly queued = new Set<string>();
  private readonly running = new Set<string>();
  private changed = Promise.withResolvers<void>();
  private openStreams = 0;

  /** `source.bucket` is empty for all buckets. */
  constructor(private readonly source: Place) {}

  get isLive(): boolean {
    return this.openStreams === EVENTS.length;
  }

  /** Calls `sync` for changed keys, never twice at once for one key. Rejects when the source's signal aborts. */
  async run(workers: number, sync: (bucket: string, key: string) => Promise<void>): Promise<void> {
    this.source.signal.addEventListener("abort", () => this.wake());
    const working = Array.from({ length: workers }, () => this.work(sync));
    await Promise.all([...EVENTS.map((events) => this.listen(events)), ...working]);
  }

  private async work(sync: (bucket: string, key: string) => Promise<void>): Promise<void> {
    for (;;) {
      this.source.signal.throwIfAborted();
      const name = this.queued.values().find((one) => !this.running.has(one));
      if (name === undefined) {
        await this.changed.promise;
        continue;
      }
      this.queued.delete(name);
      this.running.add(name);
      const slash = name.indexOf("/");
      await sync(name.slice(0, slash), name.slice(slash + 1));
      this.running.delete(name);
    }
  }

  private async listen(events: string): Promise<void> {
    const { client, bucket, prefix, signal } = this.source;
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
        let rest = Buffer.alloc(0);
        for (
          let block = await response.body.next();
          block !== null && rest.length < LINE_BYTES_MAX;
          block = await response.body.next()
        ) {
          rest = Buffer.concat([rest, block]);
          const end = rest.lastIndexOf("\n") + 1;
          for (const line of rest.toString("utf8", 0, end).split("\n")) this.take(line, prefix);
          rest = rest.subarray(end);
        }
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        if (!error.isRetryable) return;
      } finally {
        if (isOpen) this.openStreams--;
      }
      await client.clock.sleep(RECONNECT_MS, signal);
    }
  }

  private take(line: string, prefix: string): void {
    for (const { s3 } of recordsIn(line))
      if (s3.object.key.startsWith(prefix) && this.queued.size < QUEUED_KEYS_MAX)
        this.queued.add(`${s3.bucket.name}/${s3.object.key}`);
    if (this.queued.size > 0) this.wake();
  }

  private wake(): void {
    this.changed.resolve();
    this.changed = Promise.withResolvers();
  }
}

function recordsIn(line: string): NonNullable<z.infer<typeof LINE>["Records"]> {
  try {
    return LINE.parse(JSON.parse(line)).Records ?? [];
  } catch {
    return []; // blanks keep the stream alive
  }
}
