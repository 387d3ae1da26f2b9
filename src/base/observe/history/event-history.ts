/**
 * EventHistory keeps the events of each node (`events.ts`) in a document of the store, so that they survive a restart
 * and can be read while their node is offline.
 */
import { z } from "zod";
import { type DocumentStore, documentType } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";
import { KEPT_ENTRIES_MAX, type LogEntry } from "../live/server-log.ts";
import { nodeFolder } from "./archive.ts";
import { EVENT_TEXTS, type StoreEvent, subjectOf } from "./events.ts";

const TEXT_LENGTH_MAX = 300;
/** Every node reports a change of a drive or of a peer. Equal reports within this time are one event. */
const SAME_EVENT_MS = 60_000;
const NODES_AT_ONCE = 4;

const text = z.string();
const EVENTS = z.array(
  z.object({
    timeMs: z.number(),
    level: z.enum(["info", "warn", "error"]).catch("warn"),
    kind: text,
    node: text,
    subject: text,
    text,
  }),
);
const RECENT = new RpcTopic(PEER_TOPIC.recentEvents, { request: z.object({}), response: EVENTS });
/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-history/<node>/events.json",
  version: 1,
  schema: z.object({ entries: EVENTS }),
  ifDamaged: "empty",
});

export interface EventHistoryDeps {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly documents: DocumentStore;
  /** The log entries of this process that are events, oldest first. */
  readonly entries: readonly LogEntry[];
  ownName(): string;
}

export class EventHistory {
  private lastSaved: LogEntry | undefined;

  constructor(private readonly deps: EventHistoryDeps) {
    RECENT.handle(deps.peers, () => this.eventsOf(deps.entries));
  }

  /** Appends the new events to this node's document. Throws QuorumError, and the next call saves them. */
  async save(): Promise<void> {
    const { entries, documents, peers } = this.deps;
    const unsaved = entries.slice(this.lastSaved === undefined ? 0 : entries.indexOf(this.lastSaved) + 1);
    if (unsaved.length === 0) return;

    await DOCUMENT.at(documents, pathOf(peers.place.number)).change((stored) => {
      const all = [...(stored?.entries ?? []), ...this.eventsOf(unsaved)];
      return { entries: all.slice(-KEPT_ENTRIES_MAX) };
    });
    this.lastSaved = unsaved.at(-1);
  }

  /** Returns the last `limit` events before `beforeMs`, newest first. Without a quorum, only those in memory. */
  async query(beforeMs: number, limit: number): Promise<StoreEvent[]> {
    const { peers, clock, entries } = this.deps;
    const numbers = [peers.place, ...peers.others].map(({ number }) => number);
    const [recent, stored] = await Promise.all([
      RECENT.broadcast(peers.others, {}, clock),
      mapLimit(numbers, NODES_AT_ONCE, (number) => this.stored(number)).catch((error: unknown) => {
        if (error instanceof QuorumError) return [];
        throw error;
      }),
    ]);

    const all = [...stored, ...recent, this.eventsOf(entries)].flatMap((events) => events ?? []);
    return withoutRepeats(all)
      .filter(({ timeMs }) => timeMs < beforeMs)
      .slice(-limit)
      .reverse();
  }

  private async stored(node: number): Promise<StoreEvent[]> {
    const stored = await DOCUMENT.at(this.deps.documents, pathOf(node)).read();
    return stored?.entries ?? [];
  }

  private eventsOf(entries: readonly LogEntry[]): StoreEvent[] {
    return entries.map(({ timeMs, level, event: kind, fields }) => ({
      timeMs,
      level,
      kind,
      node: this.deps.ownName(),
      subject: subjectOf(kind, fields),
      text: (EVENT_TEXTS.get(kind)?.(fields) ?? kind).slice(0, TEXT_LENGTH_MAX),
    }));
  }
}

function pathOf(node: number): string {
  return `${nodeFolder(node)}/events.json`;
}

/** Sorts the events, oldest first. Of equal reports it keeps the first, unless their subject has changed in between. */
function withoutRepeats(events: readonly StoreEvent[]): StoreEvent[] {
  // An event that has been saved is also still in memory.
  const distinct = new Map(events.map((event) => [`${event.timeMs} ${event.node} ${event.text}`, event]));

  const latest = new Map<string, StoreEvent>();
  return [...distinct.values()]
    .sort((a, b) => a.timeMs - b.timeMs)
    .filter((event) => {
      const last = latest.get(event.subject || event.text);
      if (last?.text === event.text && event.timeMs - last.timeMs < SAME_EVENT_MS) return false;

      latest.set(event.subject || event.text, event);
      return true;
    });
}
