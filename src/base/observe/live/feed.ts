/**
 * Feeds are live streams of records from all nodes of a cluster: traces, log entries, bucket notifications. Delivery is
 * best effort (ADR 0100):
 *
 * - A publisher checks `isActive` and builds nothing while no node has a subscriber.
 * - Each subscription has a bounded queue. If the subscriber is too slow, new records are dropped and counted.
 * - The subscriber's node polls its peers. A poll renews a lease there, so the subscriptions of a dead node expire, and
 *   a peer that restarts resumes with the next poll. Each peer is polled on its own, so none can delay another.
 */
import { z } from "zod";
import { assert } from "#base/core/assert.ts";
import { NO_PEERS, PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import { LineQueue } from "./line-queue.ts";

export const POLL_MS = 250;
export const LEASE_MS = 10_000;
/** Subscriptions of one feed that clients may open on one node, in total and for each user. */
export const SUBSCRIPTIONS_MAX = { total: 256, ofUser: 128 };
/** Together with SUBSCRIPTIONS_MAX, this keeps a poll below the size limit of an RPC. */
const FILTER_BYTES_MAX = 3_500;
/** Queued characters of one subscription, and of all subscriptions of a feed. */
const QUEUED_MAX = { one: 4 * 1024 * 1024, all: 16 * 1024 * 1024 };
/** Characters in one poll response or one write to a client. In UTF-8 that is at most three times as many bytes. */
const BATCH_MAX = 256 * 1024;
/** How long a stopping node waits for a client to read a write. */
const STOP_GRACE_MS = 1_000;

const POLL = new RpcTopic(PEER_TOPIC.pollFeed, {
  request: z.object({
    feed: z.string(),
    /** Whether the subscriptions have just been opened, and so want the backlog. */
    isFirst: z.boolean(),
    subscriptions: z.array(z.object({ id: z.string(), filter: z.unknown() })).max(SUBSCRIPTIONS_MAX.total),
  }),
  /** `lines` has one entry for each subscription of the request. */
  response: z.object({ lines: z.array(z.array(z.string())), hasMore: z.boolean() }),
});
type Poll = z.infer<typeof POLL.schemas.request>;
type Polled = z.infer<typeof POLL.schemas.response>;

export interface FeedSpec<Item, Filter> {
  /** Identifies the feed between nodes and in metrics. */
  readonly name: string;
  /** Filters are sent to peers, so they must be plain data. */
  readonly filter: z.ZodType<Filter>;
  accepts(filter: Filter, item: Item): boolean;
  /** Returns the item as one line, without a newline. Called at most once, and only if a subscriber accepts it. */
  render(item: Item): string;
  /** Earlier lines of this node, with which a new subscription begins. */
  backlog?(filter: Filter): readonly string[];
  /** Receives the filters of all nodes' subscriptions after one was added or removed. */
  filtersChanged?(filters: readonly Filter[]): void;
}

export interface StreamOptions {
  /** The user who subscribes, for the limit on subscriptions. */
  readonly user: string;
  /** Sent once all reachable nodes have the subscription, and then after each `everyMs` without a record. */
  readonly keepAlive: { readonly text: string; readonly everyMs: number };
  /** Runs before each write and at least once a second. It throws if the client has left or lost its permission. */
  check(): void;
}

/** Thrown by `Feed.stream` before its first piece if the subscription would exceed a limit. */
export class FeedLimitError extends Error {}

interface Subscription<Filter> {
  readonly id: string;
  readonly filter: Filter;
  readonly queue: LineQueue;
}

interface LocalSubscription<Filter> extends Subscription<Filter> {
  readonly user: string;
  isPolled: boolean;
}

interface RemoteSubscription<Filter> extends Subscription<Filter> {
  renewedMs: number;
}

export interface FeedStats {
  readonly name: string;
  /** Subscriptions that clients have opened on this node. */
  readonly subscribers: number;
  /** Records that this node has dropped because a subscriber was too slow. */
  readonly dropped: number;
}

/** The feeds of one node. */
export class Feeds {
  peers: Peers = NO_PEERS;
  isStopped = false;
  private readonly feeds = new Map<string, Pick<Feed<never, never>, "serve" | "stats" | "wakeAll">>();
  /** For each write in progress, the function that starts its grace period. */
  private readonly writes = new Set<() => void>();
  private lastId = 0;

  constructor(readonly clock: Clock) {}

  open<Item, Filter>(spec: FeedSpec<Item, Filter>): Feed<Item, Filter> {
    assert(!this.feeds.has(spec.name), "each feed has a name of its own");

    const feed = new Feed(spec, this);
    this.feeds.set(spec.name, feed);
    return feed;
  }

  /** Extends the feeds to the cluster. Until then they cover this node only. */
  connect(peers: Peers): void {
    this.peers = peers;
    POLL.handle(peers, (poll) => this.feeds.get(poll.feed)?.serve(poll) ?? { lines: [], hasMore: false });
  }

  /** Ends all streams. Call it before the HTTP server drains, which would otherwise wait for them. */
  stop(): void {
    this.isStopped = true;
    for (const feed of this.feeds.values()) feed.wakeAll();
    for (const startGrace of this.writes) startGrace();
    this.writes.clear();
  }

  /**
   * Awaits a write to the client of a stream. After `stop`, it calls `disconnect` if the client does not read: one
   * suspended `mc watch` would otherwise keep the node out of service for the whole shutdown timeout.
   */
  async awaitWrite(write: Promise<void>, disconnect: () => void): Promise<void> {
    let cancel: (() => void) | undefined;
    const startGrace = (): void => {
      cancel = this.clock.after(STOP_GRACE_MS, disconnect);
    };
    if (this.isStopped) startGrace();
    else this.writes.add(startGrace);

    try {
      await write;
    } finally {
      this.writes.delete(startGrace);
      cancel?.();
    }
  }

  stats(): FeedStats[] {
    return [...this.feeds.values()].map((feed) => feed.stats());
  }

  /**
   * Returns a new subscription id. The time keeps the ids of a restarted node apart from those that its peers still
   * hold.
   */
  newId(): string {
    this.lastId++;
    return `${this.peers.place.number}-${this.clock.nowMs()}-${this.lastId}`;
  }
}

export class Feed<Item, Filter> {
  /** Whether any node has a subscriber. Check it before building an item. */
  isActive = false;
  private readonly local = new Set<LocalSubscription<Filter>>();
  private readonly remote = new Map<string, RemoteSubscription<Filter>>();
  /** The peers whose polling loop is running. */
  private readonly polled = new Set<Peer>();
  private isExpiring = false;
  private dropped = 0;

  constructor(
    private readonly spec: FeedSpec<Item, Filter>,
    readonly feeds: Feeds,
  ) {}

  /** Queues the item for the subscribers that accept it. Never waits. */
  publish(item: Item): void {
    let line: string | null = null;
    for (const subscriptions of [this.local, this.remote.values()]) {
      for (const subscription of subscriptions) {
        if (!this.spec.accepts(subscription.filter, item)) continue;
        if (subscription.queue.size >= this.queuedMax) {
          this.dropped++;
          continue;
        }

        line ??= this.spec.render(item);
        this.enqueue(subscription, [line]);
      }
    }
  }

  /**
   * Subscribes, and yields the accepted records of all nodes as newline-terminated lines. Records of one node keep
   * their order. Ends when the server stops, when `options.check` throws, or when the caller stops iterating.
   */
  async *stream(filter: Filter, options: StreamOptions): AsyncGenerator<string> {
    const { clock } = this.feeds;
    const { keepAlive } = options;
    const subscription = this.subscribe(filter, options.user);

    try {
      await this.announce(subscription);
      yield keepAlive.text;

      let writtenMs = clock.elapsedMs();
      while (!this.feeds.isStopped && this.local.has(subscription)) {
        options.check();
        const lines = subscription.queue.take(BATCH_MAX);
        const leftMs = writtenMs + keepAlive.everyMs - clock.elapsedMs();
        if (lines.length === 0 && leftMs > 0) {
          await subscription.queue.wait(clock, Math.min(leftMs, 1_000));
          continue;
        }

        yield lines.length === 0 ? keepAlive.text : `${lines.join("\n")}\n`;
        writtenMs = clock.elapsedMs();
      }
    } finally {
      this.local.delete(subscription);
      this.updateActive();
    }
  }

  stats(): FeedStats {
    return { name: this.spec.name, subscribers: this.local.size, dropped: this.dropped };
  }

  wakeAll(): void {
    for (const { queue } of this.local) queue.wake();
  }

  // ---- the subscriber's node

  private subscribe(filter: Filter, user: string): LocalSubscription<Filter> {
    if (Buffer.byteLength(JSON.stringify(filter)) > FILTER_BYTES_MAX) {
      throw new FeedLimitError("The filter is too long.");
    }
    if (!this.makeRoomFor(user)) throw new FeedLimitError("This node has too many listeners.");

    const subscription = { id: this.feeds.newId(), filter, user, queue: new LineQueue(), isPolled: false };
    this.local.add(subscription);
    this.updateActive();
    this.enqueue(subscription, this.spec.backlog?.(filter) ?? []);
    return subscription;
  }

  /**
   * Makes room for a user's new subscription. If all places are taken, the user with the most subscriptions loses the
   * newest. Returns false if `user` has a full share already.
   */
  private makeRoomFor(user: string): boolean {
    const byUser = Map.groupBy(this.local, (subscription) => subscription.user);
    const own = byUser.get(user)?.length ?? 0;
    if (own >= SUBSCRIPTIONS_MAX.ofUser) return false;
    if (this.local.size < SUBSCRIPTIONS_MAX.total) return true;

    const most = [...byUser.values()].reduce((a, b) => (b.length > a.length ? b : a));
    if (most.length <= own + 1) return false;

    const newest = most.at(-1) as LocalSubscription<Filter>;
    this.local.delete(newest);
    newest.queue.wake();
    return true;
  }

  /** Registers the subscription with all peers. One that does not respond in time gets it with a later poll. */
  private async announce(subscription: LocalSubscription<Filter>): Promise<void> {
    const { peers, clock } = this.feeds;
    const responses = await POLL.broadcast(peers.others, this.pollOf([subscription], true), clock);
    for (const response of responses) this.enqueue(subscription, response?.lines[0] ?? []);
    subscription.isPolled = true;

    for (const peer of peers.others) {
      if (this.polled.has(peer)) continue;
      this.polled.add(peer);
      this.poll(peer, 0);
    }
  }

  private poll(peer: Peer, round: number): void {
    const all = [...this.local].filter(({ isPolled }) => isPolled);
    if (all.length === 0 || this.feeds.isStopped) {
      this.polled.delete(peer);
      return;
    }

    // A response is filled in the order of the request. Rotating it keeps a busy subscription from starving the rest.
    const subscriptions = [...all.slice(round % all.length), ...all.slice(0, round % all.length)];
    const next = (response: Polled | null): void => {
      for (const [i, subscription] of subscriptions.entries()) this.enqueue(subscription, response?.lines[i] ?? []);
      this.feeds.clock.after(response?.hasMore === true ? 0 : POLL_MS, () => this.poll(peer, round + 1));
    };

    POLL.call(peer, this.pollOf(subscriptions, false)).then(next, () => next(null));
  }

  private pollOf(subscriptions: readonly Subscription<Filter>[], isFirst: boolean): Poll {
    return { feed: this.spec.name, isFirst, subscriptions: subscriptions.map(({ id, filter }) => ({ id, filter })) };
  }

  // ---- the publisher's node

  /** Handles a peer's poll. */
  serve({ isFirst, subscriptions }: Poll): Polled {
    let room = BATCH_MAX;
    let hasMore = false;
    const lines = subscriptions.map(({ id, filter }) => {
      const subscription = this.remote.get(id) ?? this.admit(id, filter, isFirst);
      if (subscription === null) return [];
      subscription.renewedMs = this.feeds.clock.elapsedMs();

      const taken = subscription.queue.take(room);
      for (const line of taken) room -= line.length;
      hasMore ||= subscription.queue.size > 0;
      return taken;
    });
    return { lines, hasMore };
  }

  private admit(id: string, given: unknown, isFirst: boolean): RemoteSubscription<Filter> | null {
    const parsed = this.spec.filter.safeParse(given);
    // Twice the limit, because closed subscriptions linger until their lease expires.
    if (!parsed.success || this.remote.size >= 2 * SUBSCRIPTIONS_MAX.total * this.feeds.peers.place.count) return null;

    const subscription = { id, filter: parsed.data, queue: new LineQueue(), renewedMs: 0 };
    this.remote.set(id, subscription);
    this.updateActive();
    if (isFirst) this.enqueue(subscription, this.spec.backlog?.(parsed.data) ?? []);
    this.expireLater();
    return subscription;
  }

  private expireLater(): void {
    if (this.isExpiring || this.remote.size === 0 || this.feeds.isStopped) return;

    const { clock } = this.feeds;
    this.isExpiring = true;
    clock.after(LEASE_MS / 4, () => {
      this.isExpiring = false;
      for (const { id, renewedMs } of this.remote.values()) {
        if (clock.elapsedMs() - renewedMs >= LEASE_MS) this.remote.delete(id);
      }
      this.updateActive();
      this.expireLater();
    });
  }

  // ---- queues

  private get queuedMax(): number {
    return Math.min(QUEUED_MAX.one, QUEUED_MAX.all / (this.local.size + this.remote.size));
  }

  private enqueue({ queue }: Subscription<Filter>, lines: readonly string[]): void {
    for (const line of lines) {
      if (line.length > BATCH_MAX || queue.size >= this.queuedMax) this.dropped++;
      else queue.push(line);
    }
  }

  private updateActive(): void {
    this.isActive = this.local.size + this.remote.size > 0;
    this.spec.filtersChanged?.([...this.local, ...this.remote.values()].map(({ filter }) => filter));
  }
}
