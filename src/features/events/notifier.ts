/**
 * Notifier routes the events of one node: to the journals of the targets that the bucket's rules name, and to the
 * clients that are listening on any node (docs/features/events.md).
 *
 * `object/write-version.ts` publishes the events of a change, and waits until journal.ts has stored them.
 * `sys/targets/delivery.ts` sends them, and adoption.ts takes over the journals of offline nodes (ADR 0100).
 */
import { z } from "zod";
import type { Feed, Feeds } from "#base/observe/live/feed.ts";
import type { QueueFacts } from "#base/observe/status/queues.ts";
import type { Clock } from "#base/sys/clock.ts";
import { matchesEvent, targetsOf } from "#domain/bucket/notification.ts";
import type { EventSink, Intent, ObjectEvent } from "#domain/object/context/events.ts";
import { type BucketEvent, bucketEventOf, type Deployment, recordOf } from "./event.ts";
import { entryOf, type JournalEntry } from "./journal.ts";
import type { EventTargetFacts } from "./metrics.ts";
import type { TargetQueue } from "./target-queue.ts";
import type { Targets } from "./targets.ts";

const LISTENER = z.object({
  /** "" for all buckets. */
  bucket: z.string(),
  events: z.array(z.string()).readonly(),
  prefix: z.string(),
  suffix: z.string(),
});
export type Listener = z.infer<typeof LISTENER>;

export interface NotifierDeps {
  readonly targets: Targets;
  readonly feeds: Feeds;
  readonly clock: Clock;
  readonly deployment: Deployment;
  /** This node's URL. */
  readonly origin: string;
}

export class Notifier implements EventSink {
  readonly targets: Targets;
  readonly listeners: Feed<BucketEvent, Listener>;
  readonly origin: string;

  constructor(private readonly deps: NotifierDeps) {
    const { deployment } = deps;
    this.origin = deps.origin;
    this.targets = deps.targets;
    this.listeners = deps.feeds.open<BucketEvent, Listener>({
      name: "events",
      filter: LISTENER,
      accepts: (listener, { bucket, name, key }) =>
        (listener.bucket === "" || listener.bucket === bucket) && matchesEvent(listener, name, key),
      render: (event) => `{"Records":[${recordOf(event, deployment, event.key)}]}`,
    });
  }

  isWanted(bucket: ObjectEvent["bucket"]): boolean {
    return bucket.notification.length > 0 || this.listeners.isActive;
  }

  async publish(events: readonly ObjectEvent[]): Promise<void> {
    const writes: Promise<unknown>[] = [];
    for (const event of events) {
      const write = this.route(event, (queue, stored) => queue.add(stored));
      if (write !== null) writes.push(write);
    }
    await (writes.length === 1 ? writes[0] : Promise.all(writes));
  }

  publishLater(event: ObjectEvent): void {
    this.route(event, (queue, stored) => queue.addLater(stored))?.catch(() => "addLater counts what it drops");
  }

  async publishAround(intents: readonly Intent[], change: () => Promise<readonly ObjectEvent[]>): Promise<void> {
    if (intents.length === 0) return await this.publish(await change());

    const held: [TargetQueue, JournalEntry][] = [];
    const hold = (queue: TargetQueue, stored: BucketEvent): Promise<void> => {
      const entry = { ...entryOf(stored), dueMs: Number.POSITIVE_INFINITY };
      held.push([queue, entry]);
      return queue.journal.append(entry);
    };

    let isPublished = false;
    const writes = intents.map((intent) => this.route(intent, hold) ?? Promise.resolve());
    try {
      await Promise.allSettled(writes); // `held` must be complete before it is settled
      await Promise.all(writes);
      await this.publish(await change());
      isPublished = true;
    } finally {
      for (const [queue, entry] of held) queue.settleIntent(entry, isPublished);
    }
  }

  /** Passes the event to the listeners, and to `add` for each of its targets. Returns null if it has no target. */
  private route(
    event: ObjectEvent,
    add: (queue: TargetQueue, stored: BucketEvent) => Promise<void> | void,
  ): Promise<unknown> | null {
    const names = targetsOf(event.bucket.notification, event.name, event.key);
    const isHeard = this.listeners.isActive && !("outcome" in event);
    if (names.length === 0 && !isHeard) return null;

    const stored = bucketEventOf(event, this.origin, this.deps.clock);
    if (isHeard) this.listeners.publish(stored);
    if (names.length === 0) return null;

    const addToAll = (queues: readonly TargetQueue[]) =>
      Promise.all(queues.map(async (queue) => await add(queue, stored)));
    const found = this.targets.find(names);
    return found instanceof Promise ? found.then(addToAll) : addToAll(found);
  }

  /** Returns a test for the ARNs that a bucket's rules may name. */
  async arnChecker(): Promise<(arn: string) => boolean> {
    const names = await this.targets.names();
    const { region } = this.deps.deployment;
    return (arn) => {
      const [, ofArn = "", name = ""] = /^arn:minio:sqs:([^:]*):(.+)$/.exec(arn) ?? [];
      return names.has(name) && (ofArn === "" || region === "" || ofArn === region);
    };
  }

  /** Like `facts`, after the changes of the configuration so far have been applied. */
  async status(): Promise<EventTargetFacts[]> {
    await this.targets.loaded();
    return this.facts();
  }

  facts(): EventTargetFacts[] {
    return this.targets.active.map((queue) => queue.facts());
  }

  queueFacts(): QueueFacts[] {
    return this.facts().map(({ id, type, state }) => ({ kind: "events", target: `${id}:${type}`, ...state }));
  }
}
