/** Metrics of the calls to drives and to the KMS, and of how long ago background work was done, under MinIO's names. */
import type { Families, Row } from "./metrics.ts";

export interface DriveCallFacts {
  readonly endpoint: string;
  /** Calls under way. */
  readonly waiting: number;
  /** Calls that were refused because the drive was out of use. */
  readonly refused: number;
  readonly timeouts: number;
  /** Calls that ended with an error of the disk. */
  readonly ioErrors: number;
  /** Mean time of the last minute in ms, by the name of the call. */
  readonly deps: ReadonlyMap<string, number>;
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
    "Calls that were refused because the drive was out of use",
    each((d) => d.refused),
  );
  counter(
    `${NAME}_errors_timeout`,
    "Calls that the drive did not answer in time",
    each((d) => d.timeouts),
  );
  counter(
    `${NAME}_errors_ioerror`,
    "Calls that ended with an error of the disk",
    each((d) => d.ioErrors),
  );
  gauge(
    `${NAME}_io_waiting`,
    "Calls of the drive under way",
    each((d) => d.waiting),
  );
  gauge(
    `${NAME}_latency_us`,
    "Mean time of a call in the last minute, in microseconds",
    drives.flatMap(({ endpoint, deps }) =>
      [...deps].map(([call, ms]): Row => [{ drive: endpoint, api: `storage.${call}` }, Math.round(ms * 1000)]),
    ),
  );
}

export function kmsFamilies({ gauge, counter }: Families, kms: KmsFacts): void {
  const NAME = "minio_cluster_kms";
  gauge(`${NAME}_online`, "1 = the KMS is reached", [[{}, kms.online ? 1 : 0]]);
  counter(`${NAME}_request_success`, "Requests that the KMS carried out", [[{}, kms.succeeded]]);
  counter(`${NAME}_request_error`, "Requests that the KMS refused", [[{}, kms.refused]]);
  counter(`${NAME}_request_failure`, "Requests that the KMS did not answer", [[{}, kms.failed]]);
}

/** Times are in ms since 1970. Null = not since the start. */
export function lastActivityFamilies(
  { gauge }: Families,
  { scannedMs, healedMs }: { readonly scannedMs: number | null; readonly healedMs: number | null },
  nowMs: number,
): void {
  const since = (ms: number | null): Row[] => [[{}, ms === null ? null : Math.max(0, nowMs - ms) * 1_000_000]];
  gauge("minio_usage_last_activity_nano_seconds", "Time since the scanner finished a round", since(scannedMs));
  gauge("minio_heal_time_last_activity_nano_seconds", "Time since an object was repaired", since(healedMs));
}
