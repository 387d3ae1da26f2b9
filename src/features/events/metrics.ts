/** Metrics of bucket notifications. Each node reports the events that it has queued or adopted. */
import type { QueueState } from "#base/core/queue-state.ts";
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** An event target as one node sees it. The counters run since the node's start. */
export interface EventTargetFacts {
  readonly id: string;
  /** Such as "webhook". */
  readonly type: string;
  readonly sent: number;
  /** Failed attempts. */
  readonly errors: number;
  readonly dropped: number;
  readonly sending: number;
  readonly queued: number;
  /** Age of the oldest queued event; 0 without one. */
  readonly ageMs: number;
  /** Why the last attempt failed; null if it did not. */
  readonly failure: string | null;
  readonly state: QueueState;
}

export function addEventMetrics(metrics: Metrics, facts: () => readonly EventTargetFacts[]): void {
  metrics.add("node", (families) => eventFamilies(families, facts()));
}

function eventFamilies({ gauge, counter }: Families, targets: readonly EventTargetFacts[]): void {
  type Value = (target: EventTargetFacts) => number;
  const each = (of: Value): MetricRow[] =>
    targets.map((one) => [{ target_id: one.id, target_name: one.type }, of(one)]);
  const sum = (of: Value): MetricRow[] => [[{}, targets.reduce((total, one) => total + of(one), 0)]];

  counter(
    "minio_notify_events_sent_total",
    "Events that targets have acknowledged",
    sum((one) => one.sent),
  );
  counter(
    "minio_notify_events_errors_total",
    "Failed attempts to deliver events",
    sum((one) => one.errors),
  );
  counter(
    "minio_notify_events_skipped_total",
    "Events that were dropped",
    sum((one) => one.dropped),
  );
  gauge(
    "minio_notify_current_send_in_progress",
    "Events that are being sent",
    sum((one) => one.sending),
  );

  counter(
    "minio_notify_target_total_events",
    "Events that the target has acknowledged",
    each((one) => one.sent),
  );
  counter(
    "minio_notify_target_failed_events",
    "Failed attempts to deliver to the target",
    each((one) => one.errors),
  );
  gauge(
    "minio_notify_target_current_send_in_progress",
    "Events that are being sent to the target",
    each((one) => one.sending),
  );
  gauge(
    "minio_notify_target_queue_length",
    "Events that the target has not acknowledged yet",
    each((one) => one.queued),
  );

  gauge(
    "sherd_notify_target_oldest_event_seconds",
    "Age of the oldest undelivered event",
    each((one) => one.ageMs / 1000),
  );
  gauge(
    "sherd_notify_target_online",
    "0 if the last attempt to deliver failed",
    each((one) => Number(one.failure === null)),
  );
  counter(
    "sherd_notify_target_dropped_events_total",
    "Events that the target will never get",
    each((one) => one.dropped),
  );
}
