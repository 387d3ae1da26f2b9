/** Metrics of the requests to a KMS, under MinIO's names. */
import { type Timers, withTimeout } from "#base/core/timeout.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { CountedKms } from "./counted-kms.ts";

const NAME = "minio_cluster_kms";
/** Prometheus gives up a scrape after 10 s by default. A silent KMS would then look like a node that is down. */
const STATUS_TIMEOUT_MS = 3_000;

/** Registers the KMS metrics. Each scrape asks the KMS for its status. */
export function addKmsMetrics(
  metrics: Metrics,
  kms: Pick<CountedKms, "status" | "succeeded" | "refused" | "failed">,
  timers: Timers,
): void {
  metrics.add("node", async ({ gauge, counter }) => {
    const status = await withTimeout(timers, STATUS_TIMEOUT_MS, kms.status());
    const isOnline = status?.endpoints.every(({ online }) => online) ?? false;

    gauge(`${NAME}_online`, "1 if the KMS is reachable", [[{}, Number(isOnline)]]);
    counter(`${NAME}_request_success`, "KMS requests that succeeded", [[{}, kms.succeeded]]);
    counter(`${NAME}_request_error`, "KMS requests that were rejected", [[{}, kms.refused]]);
    counter(`${NAME}_request_failure`, "KMS requests that got no response", [[{}, kms.failed]]);
  });
}
