/** Metrics of the calls to local drives, under MinIO's names. */
import type { Families, MetricRow } from "../../observe/metrics/families.ts";
import type { Metrics } from "../../observe/metrics/metrics.ts";

export interface DriveCallFacts {
  readonly endpoint: string;
  /** Operations in flight. */
  readonly waiting: number;
  /** Operations rejected because the drive was offline. */
  readonly refused: number;
  readonly timeouts: number;
  /** Operations that failed with an I/O error. */
  readonly ioErrors: number;
  /** Mean latency over the last minute in ms, by operation. */
  readonly meanMs: ReadonlyMap<string, number>;
}

export function addDriveCallMetrics(metrics: Metrics, facts: () => readonly DriveCallFacts[]): void {
  metrics.add("node", (families) => driveCallFamilies(families, facts()));
}

function driveCallFamilies({ gauge, counter }: Families, drives: readonly DriveCallFacts[]): void {
  const each = (of: (drive: DriveCallFacts) => number): MetricRow[] =>
    drives.map((drive) => [{ drive: drive.endpoint }, of(drive)]);
  const NAME = "minio_node_drive";
  counter(
    `${NAME}_errors_availability`,
    "Operations rejected because the drive was offline",
    each((d) => d.refused),
  );
  counter(
    `${NAME}_errors_timeout`,
    "Drive operations that timed out",
    each((d) => d.timeouts),
  );
  counter(
    `${NAME}_errors_ioerror`,
    "Drive operations that failed with an I/O error",
    each((d) => d.ioErrors),
  );
  gauge(
    `${NAME}_io_waiting`,
    "Drive operations in flight",
    each((d) => d.waiting),
  );
  gauge(
    `${NAME}_latency_us`,
    "Mean latency of drive operations over the last minute, in microseconds",
    drives.flatMap(({ endpoint, meanMs }) =>
      [...meanMs].map(([call, ms]): MetricRow => [{ drive: endpoint, api: `storage.${call}` }, Math.round(ms * 1000)]),
    ),
  );
}
