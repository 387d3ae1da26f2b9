/** Metrics of audit and log targets, under MinIO's names where it has the same metric. */
import type { QueueState } from "#base/core/queue-state.ts";
import type { Families, Labels, MetricRow } from "../metrics/families.ts";
import type { Metrics } from "../metrics/metrics.ts";

export interface LogTargetFacts {
  readonly stream: "audit" | "logger";
  /** The name after the colon in the configuration, or "_". */
  readonly id: string;
  readonly isKafka: boolean;
  readonly endpoint: string;
  /** Null until the first attempt. */
  readonly isOnline: boolean | null;
  readonly queued: number;
  readonly offered: number;
  readonly dropped: number;
  readonly failures: number;
  readonly state: QueueState;
}

/** The name under which `mc admin info` and the metrics show a target. */
export function targetName({ stream, id, isKafka }: LogTargetFacts): string {
  return `${stream}-${isKafka ? "kafka-" : ""}${id}`;
}

export function addLogTargetMetrics(metrics: Metrics, facts: () => readonly LogTargetFacts[]): void {
  metrics.add("node", (families) => logTargetFamilies(families, facts()));
}

function logTargetFamilies({ gauge, counter }: Families, targets: readonly LogTargetFacts[]): void {
  const rowsOf =
    (selected: readonly LogTargetFacts[], labelsOf: (target: LogTargetFacts) => Labels) =>
    (of: (target: LogTargetFacts) => number | null): MetricRow[] =>
      selected.map((target) => [labelsOf(target), of(target)]);

  const audit = rowsOf(
    targets.filter(({ stream }) => stream === "audit"),
    (target) => ({ target_id: targetName(target) }),
  );
  const webhook = rowsOf(
    targets.filter(({ isKafka }) => !isKafka),
    (target) => ({ name: targetName(target), endpoint: target.endpoint }),
  );
  const all = rowsOf(targets, (target) => ({ target: targetName(target) }));
  const online = ({ isOnline }: LogTargetFacts): number | null => (isOnline === null ? null : Number(isOnline));

  for (const [prefix, rows, queue] of [
    ["minio_audit", audit, "target_queue_length"],
    ["minio_cluster_webhook", webhook, "queue_length"],
  ] as const) {
    counter(
      `${prefix}_total_messages`,
      "Entries offered to the target",
      rows(({ offered }) => offered),
    );
    counter(
      `${prefix}_failed_messages`,
      "Entries that the target will never get",
      rows(({ dropped }) => dropped),
    );
    gauge(
      `${prefix}_${queue}`,
      "Entries that wait for the target",
      rows(({ queued }) => queued),
    );
  }

  gauge("minio_cluster_webhook_online", "1 if the last request to the target succeeded", webhook(online));
  gauge("sherd_log_target_online", "1 if the last attempt to reach the audit or log target succeeded", all(online));
  counter(
    "sherd_log_target_failures_total",
    "Failed attempts to send entries",
    all(({ failures }) => failures),
  );
}
