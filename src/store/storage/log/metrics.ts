/** Metrics of the drives' commit logs. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

export interface LogFacts {
  /** The drive's endpoint, as in the drive metrics. */
  readonly endpoint: string;
  readonly usedBytes: number;
  readonly totalBytes: number;
  readonly records: number;
  readonly syncs: number;
  /** Number of keys that were applied to the directory tree. */
  readonly applied: number;
  /** Number of keys whose last change is only in the log. */
  readonly waiting: number;
  /** Number of those whose path the directory tree refuses. */
  readonly stuck: number;
  readonly checkpointAgeSeconds: number;
  /** How often the log stopped accepting writes. */
  readonly failures: number;
  readonly isWritable: boolean;
}

export function addCommitLogMetrics(metrics: Metrics, facts: () => readonly LogFacts[]): void {
  metrics.add("node", (families) => logFamilies(families, facts()));
}

function logFamilies({ gauge, counter }: Families, logs: readonly LogFacts[]): void {
  const each = (of: (log: LogFacts) => number): MetricRow[] => logs.map((log) => [{ drive: log.endpoint }, of(log)]);
  const NAME = "sherd_commit_log";
  gauge(
    `${NAME}_used_bytes`,
    "Bytes of the commit log in use",
    each((log) => log.usedBytes),
  );
  gauge(
    `${NAME}_size_bytes`,
    "Capacity of the commit log in bytes",
    each((log) => log.totalBytes),
  );
  counter(
    `${NAME}_records_total`,
    "Records written to the commit log",
    each((log) => log.records),
  );
  counter(
    `${NAME}_syncs_total`,
    "Fsyncs of the commit log",
    each((log) => log.syncs),
  );
  counter(
    `${NAME}_applied_keys_total`,
    "Keys applied from the commit log to the drive's files",
    each((log) => log.applied),
  );
  gauge(
    `${NAME}_unapplied_keys`,
    "Keys whose last change is only in the commit log",
    each((log) => log.waiting),
  );
  gauge(
    `${NAME}_stuck_keys`,
    "Keys that stay in the commit log because the file system refuses their path",
    each((log) => log.stuck),
  );
  gauge(
    `${NAME}_checkpoint_age_seconds`,
    "Seconds since the commit log was last checkpointed",
    each((log) => log.checkpointAgeSeconds),
  );
  counter(
    `${NAME}_failures_total`,
    "Times that the commit log stopped accepting writes",
    each((log) => log.failures),
  );
  gauge(
    `${NAME}_writable`,
    "1 if the commit log accepts writes",
    each((log) => (log.isWritable ? 1 : 0)),
  );
}
