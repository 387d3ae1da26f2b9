/** Metrics of the requests to a KMS, under MinIO's names. */
import type { Metrics } from "../observe/metrics/metrics.ts";
import type { CountedKms } from "./counted-kms.ts";

const NAME = "minio_cluster_kms";

/** Each scrape asks the KMS for its status. */
export function addKmsMetrics(
  metrics: Metrics,
  kms: Pick<CountedKms, "status" | "succeeded" | "refused" | "failed">,
): void {
  metrics.add("node", async ({ gauge, counter }) => {
    const { endpoints } = await kms.status();
    const isOnline = endpoints.every(({ online }) => online);

    gauge(`${NAME}_online`, "1 if the KMS is reachable", [[{}, Number(isOnline)]]);
    counter(`${NAME}_request_success`, "KMS requests that succeeded", [[{}, kms.succeeded]]);
    counter(`${NAME}_request_error`, "KMS requests that were rejected", [[{}, kms.refused]]);
    counter(`${NAME}_request_failure`, "KMS requests that got no response", [[{}, kms.failed]]);
  });
}
