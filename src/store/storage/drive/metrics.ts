/** Metrics of the calls to local drives, under MinIO's names. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import { driveOf } from "./paths.ts";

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

function driveCallFamilies({ gauge, counter }: Families, slots: readonly DriveCallFacts[]): void {
  // During a resize a drive has two slots.
  const drives = [...Map.groupBy(slots, ({ endpoint }) => driveOf(endpoint))];
  const each = (of: (slot: DriveCallFacts) => number): MetricRow[] =>
    drives.map(([drive, own]) => [{ drive }, own.reduce((sum, slot) => sum + of(slot), 0)]);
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
    drives.flatMap(([drive, own]) => latencyRows(drive, own)),
  );
}

/** Returns the mean latency of each call of a drive, in microseconds. Of two slots, the slower one counts. */
function latencyRows(drive: string, slots: readonly DriveCallFacts[]): MetricRow[] {
  const calls = new Set(slots.flatMap(({ meanMs }) => [...meanMs.keys()]));
  return [...calls].map((call) => {
    const ms = Math.max(...slots.map(({ meanMs }) => meanMs.get(call) ?? 0));
    return [{ drive, api: `storage.${call}` }, Math.round(ms * 1000)];
  });
}
