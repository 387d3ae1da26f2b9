/** Metrics of the full reloads of identities, under MinIO's names. */
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { IamStore } from "./iam-store.ts";

const NAME = "minio_node_iam";

export function addIdentityMetrics(metrics: Metrics, reloads: IamStore["reloads"], clock: Clock): void {
  metrics.add("node", ({ gauge, counter }) => {
    const { successes, failures, last } = reloads;
    counter(`${NAME}_sync_successes`, "Full reloads of the identities", [[{}, successes]]);
    counter(`${NAME}_sync_failures`, "Full reloads of the identities that failed", [[{}, failures]]);
    if (last === null) return;

    gauge(`${NAME}_last_sync_duration_millis`, "Duration of the last reload", [[{}, last.endedMs - last.startedMs]]);
    gauge(`${NAME}_since_last_sync_millis`, "Time since the last reload", [[{}, clock.elapsedMs() - last.endedMs]]);
  });
}
