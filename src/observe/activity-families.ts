/** Metrics for drive operations, KMS requests and the last background activity, under MinIO's names. */
import type { Families, Row } from "./metrics/families.ts";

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

export interface KmsFacts {
  readonly online: boolean;
  readonly succeeded: number;
  readonly refused: number;
  readonly failed: number;
}

export function driveCallFamilies({ gauge, counter }: Families, drives: readonly DriveCallFacts[]): void {
  const each = (of: (drive: DriveCallFacts) => number): Row[] =>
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
      [...meanMs].map(([call, ms]): Row => [{ drive: endpoint, api: `storage.${call}` }, Math.round(ms * 1000)]),
    ),
  );
}

export function kmsFamilies({ gauge, counter }: Families, kms: KmsFacts): void {
  const NAME = "minio_cluster_kms";
  gauge(`${NAME}_online`, "1 if the KMS is reachable", [[{}, kms.online ? 1 : 0]]);
  counter(`${NAME}_request_success`, "KMS requests that succeeded", [[{}, kms.succeeded]]);
  counter(`${NAME}_request_error`, "KMS requests that were rejected", [[{}, kms.refused]]);
  counter(`${NAME}_request_failure`, "KMS requests that got no response", [[{}, kms.failed]]);
}

/** Times are in ms since the Unix epoch, or null if there has been no activity since startup. */
export function lastActivityFamilies(
  { gauge }: Families,
  { scannedMs, healedMs }: { readonly scannedMs: number | null; readonly healedMs: number | null },
  nowMs: number,
): void {
  const since = (ms: number | null): Row[] => [[{}, ms === null ? null : Math.max(0, nowMs - ms) * 1_000_000]];
  gauge("minio_usage_last_activity_nano_seconds", "Time since the scanner last finished a pass", since(scannedMs));
  gauge("sherd_scanner_last_activity_seconds", "Time since the scanner last finished a pass", [
    [{}, scannedMs === null ? null : (nowMs - scannedMs) / 1000],
  ]);
  gauge("minio_heal_time_last_activity_nano_seconds", "Time since an object was last healed", since(healedMs));
}
