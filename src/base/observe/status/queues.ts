/** The queues of background work, as `sherd status` and the metrics show them (ADR 0060). */
import { isStuck, type QueueState } from "#base/core/queue-state.ts";
import type { Families, MetricRow } from "../metrics/families.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { QueueKind } from "./status-summary.ts";

export interface QueueFacts extends QueueState {
  readonly kind: QueueKind;
  /** The target of events, log entries or replication. "" for the other kinds. */
  readonly target: string;
}

/** The queues of this process. Each feature adds its own. The outbox of replication belongs to no process. */
export class Queues {
  private readonly sources: (() => readonly QueueFacts[])[] = [];

  add(facts: () => readonly QueueFacts[]): void {
    this.sources.push(facts);
  }

  facts(): QueueFacts[] {
    return this.sources.flatMap((facts) => facts());
  }
}

/** Groups the parts of each queue: those of several nodes, processes or buckets. */
export function partsOfQueues(queues: readonly QueueFacts[]): (readonly [QueueFacts, ...QueueFacts[]])[] {
  const oldestFirst = queues.toSorted((a, b) => b.ageMs - a.ageMs);
  const groups = Map.groupBy(oldestFirst, ({ kind, target }) => `${kind} ${target}`);
  return [...groups.values()] as [QueueFacts, ...QueueFacts[]][];
}

export function addQueueMetrics(metrics: Metrics, queues: Queues): void {
  metrics.add("node", (families) => queueFamilies(families, queues.facts()));
}

function queueFamilies({ gauge }: Families, queues: readonly QueueFacts[]): void {
  const groups = partsOfQueues(queues);
  const each = (of: (parts: (typeof groups)[number]) => number): MetricRow[] =>
    groups.map((parts) => [{ queue: parts[0].kind, target: parts[0].target }, of(parts)]);

  gauge(
    "sherd_queue_length",
    "Items that wait in the queue or are being worked on",
    each((parts) => parts.reduce((sum, { length }) => sum + length, 0)),
  );
  gauge(
    "sherd_queue_oldest_seconds",
    "Age of the oldest item in the queue",
    each(([oldest]) => oldest.ageMs / 1000),
  );
  gauge(
    "sherd_queue_stuck",
    "1 if an item has failed and the oldest is over a minute old, or nothing has moved for 15 minutes",
    each((parts) => Number(parts.some(isStuck))),
  );
}
