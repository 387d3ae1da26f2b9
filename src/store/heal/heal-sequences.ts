/**
 * HealSequences: the heals that operators have started, in the memory of the node that runs them. A token ends with
 * that node's number, so any node can forward a request. Each item is delivered once. A sequence pauses while its items
 * are not fetched, and is dropped after ten minutes without a poll. Source: docs/reference/admin.md §3.6.
 */
import { z } from "zod";
import { messageOf } from "#base/core/message-of.ts";
import { PEER_TOPIC, type Peers, peerAt } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import { type HealItem, type HealPathRequest, type HealStore, healPath } from "./heal-path.ts";

/** The limit on sequences per node. A finished one is evicted for a new one. */
const SEQUENCES_MAX = 32;
/** Maximum size of unfetched items, as JSON. They fit into one RPC response. */
const ITEMS_BYTES_MAX = 512 * 1024;
const UNREAD_MS = 10 * 60_000;
const TOKEN = /^[0-9a-f-]{36}:(\d{1,6})$/;

export interface SequenceFacts {
  readonly token: string;
  /** "bucket/prefix", or "" for everything. */
  readonly path: string;
  /** Address of the client that started it. */
  readonly client: string;
  readonly startedMs: number;
  /** The client's options, which are echoed back to it. */
  readonly settings: object;
}

export interface SequenceStatus extends SequenceFacts {
  /** "running", "finished" or "stopped". */
  readonly summary: string;
  /** Why it has stopped. */
  readonly detail: string;
  /** How many items were delivered before these. */
  readonly delivered: number;
  readonly items: readonly HealItem[];
}

const TEXT = z.string();
const FACTS = z.object({
  token: TEXT,
  path: TEXT,
  client: TEXT,
  startedMs: z.number(),
  settings: z.record(TEXT, z.union([z.boolean(), z.number(), z.null()])),
});
const ITEM = z.object({
  type: TEXT,
  bucket: TEXT,
  key: TEXT,
  versionId: TEXT,
  detail: TEXT,
  dataShards: z.int(),
  sizeBytes: z.number(),
  sets: z.array(z.int()),
  before: z.array(TEXT),
  after: z.array(TEXT),
});

type Sequences = readonly SequenceFacts[];
const RUNNING = new RpcTopic<object, Sequences>(PEER_TOPIC.runningHeals, {
  request: z.object({}),
  response: z.array(FACTS),
});
const STOP = new RpcTopic<string, Sequences>(PEER_TOPIC.stopHeal, { request: TEXT, response: z.array(FACTS) });
const POLL = new RpcTopic<string, SequenceStatus[]>(PEER_TOPIC.pollHeal, {
  request: TEXT,
  response: z.array(FACTS.extend({ summary: TEXT, detail: TEXT, delivered: z.int(), items: z.array(ITEM) })),
});

export interface HealSequencesOptions {
  readonly store: HealStore;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
}

export class HealSequences {
  /** By token, oldest first. */
  private readonly sequences = new Map<string, Sequence>();

  constructor(private readonly options: HealSequencesOptions) {
    RUNNING.handle(options.peers, () => this.runningHere().map(({ facts }) => facts));
    STOP.handle(options.peers, (path) => this.stopHere(path));
    POLL.handle(options.peers, (token) => this.pollHere(token));
  }

  /** Starts a sequence on this node. Null: too many are running. */
  begin(order: HealPathRequest, request: Pick<SequenceFacts, "path" | "client" | "settings">): SequenceFacts | null {
    const { peers, clock, rng } = this.options;
    for (const one of this.sequences.values()) {
      if (this.sequences.size >= SEQUENCES_MAX && one.isOver) one.drop();
    }
    if (this.sequences.size >= SEQUENCES_MAX) return null;

    const facts = { ...request, token: `${rng.uuid()}:${peers.place.number}`, startedMs: clock.nowMs() };
    this.sequences.set(facts.token, new Sequence(facts, order, this.options, () => this.sequences.delete(facts.token)));
    return facts;
  }

  /** The running sequences of all nodes that respond. */
  async running(): Promise<readonly SequenceFacts[]> {
    const { peers, clock } = this.options;
    const others = await RUNNING.broadcast(peers.others, {}, clock);
    return [...this.runningHere().map(({ facts }) => facts), ...others.flatMap((some) => some ?? [])];
  }

  /** Stops the sequences of this path on all nodes that respond, and returns them. */
  async stopPath(path: string): Promise<readonly SequenceFacts[]> {
    const { peers, clock } = this.options;
    const others = await STOP.broadcast(peers.others, path, clock);
    return [...this.stopHere(path), ...others.flatMap((some) => some ?? [])];
  }

  /**
   * The state of a sequence, with its new items. "foreign": no node issues such tokens. "forgotten": its node does not
   * know it. "silent": its node does not respond.
   */
  async poll(token: string): Promise<SequenceStatus | "foreign" | "forgotten" | "silent"> {
    const node = TOKEN.exec(token)?.[1];
    if (node === undefined) return "foreign";

    const peer = peerAt(this.options.peers, Number(node));
    const found = peer === null ? this.pollHere(token) : await POLL.call(peer, token);
    return found === null ? "silent" : (found[0] ?? "forgotten");
  }

  async stop(): Promise<void> {
    const all = [...this.sequences.values()];
    for (const one of all) one.drop("the server is shutting down");
    await Promise.all(all.map(({ ended }) => ended));
  }

  private runningHere(): Sequence[] {
    return [...this.sequences.values()].filter(({ summary }) => summary === "running");
  }

  private stopHere(path: string): SequenceFacts[] {
    const found = this.runningHere().filter(({ facts }) => facts.path === path);
    for (const one of found) one.stop("stopped by an administrator");
    return found.map(({ facts }) => facts);
  }

  private pollHere(token: string): SequenceStatus[] {
    const found = this.sequences.get(token);
    return found === undefined ? [] : [found.take()];
  }
}

class Sequence {
  summary: "running" | "finished" | "stopped" = "running";
  /** True once no more work is running. */
  isOver = false;
  readonly ended: Promise<void>;
  private readonly stopping = new AbortController();
  private detail = "";
  private items: HealItem[] = [];
  private bytes = 0;
  private delivered = 0;
  private fetched = Promise.withResolvers<void>();
  private stopTimer: () => void;

  constructor(
    readonly facts: SequenceFacts,
    order: HealPathRequest,
    private readonly options: HealSequencesOptions,
    private readonly forget: () => void,
  ) {
    this.stopTimer = options.clock.after(UNREAD_MS, () => this.drop());
    this.ended = this.run(order);
  }

  take(): SequenceStatus {
    const { facts, summary, detail, delivered, items } = this;
    this.delivered += items.length;
    this.items = [];
    this.bytes = 0;

    this.fetched.resolve();
    this.fetched = Promise.withResolvers();

    this.stopTimer();
    this.stopTimer = this.options.clock.after(UNREAD_MS, () => this.drop());

    return { ...facts, summary, detail, delivered, items };
  }

  stop(why: string): void {
    if (this.summary !== "running") return;
    this.summary = "stopped";
    this.detail = why;
    this.stopping.abort(new Error(why));
    this.fetched.resolve();
  }

  drop(why = "its results were not polled for ten minutes"): void {
    this.stop(why);
    this.stopTimer();
    this.forget();
  }

  private async run(order: HealPathRequest): Promise<void> {
    const { store, log } = this.options;
    const { signal } = this.stopping;

    const counts = { items: 0, healed: 0, failed: 0 };
    const emit = async (item: HealItem): Promise<void> => {
      signal.throwIfAborted();
      counts.items++;
      if (item.detail !== "") counts.failed++;
      else if (item.after.some((state, i) => state === "ok" && item.before[i] !== "ok")) counts.healed++;

      this.items.push(item);
      this.bytes += Buffer.byteLength(JSON.stringify(item));
      if (this.bytes >= ITEMS_BYTES_MAX) await this.fetched.promise;
    };

    try {
      await healPath(store, order, { signal, log, emit });
      if (!signal.aborted) this.summary = "finished";
    } catch (error) {
      this.stop(messageOf(error));
    }

    this.isOver = true;
    log.info("admin heal finished", {
      path: this.facts.path,
      ...counts,
      message: this.detail || "finished",
    });
  }
}
