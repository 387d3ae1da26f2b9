/** Metrics of lifecycle: MinIO's `minio_node_ilm_*`, and `sherd_lifecycle_*`. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** Counted since the start of this node. */
export interface LifecycleTotals {
  /** By MinIO's name of the action. */
  readonly actions: Map<string, number>;
  versionsScanned: number;
  bytes: number;
  uploads: number;
  failures: number;
}

/** The last complete pass of a bucket. */
interface LastPassFacts {
  readonly bucket: string;
  readonly endedMs: number | null;
  readonly isDryRun: boolean;
  readonly held: number;
  readonly failed: number;
}

export interface LifecycleFacts extends Readonly<LifecycleTotals> {
  /** Recently written keys that are still to be checked. */
  readonly queued: number;
  readonly buckets: readonly LastPassFacts[];
}

export function addLifecycleMetrics(metrics: Metrics, facts: () => LifecycleFacts): void {
  metrics.add("node", (families) => lifecycleFamilies(families, facts()));
}

function lifecycleFamilies({ gauge, counter }: Families, facts: LifecycleFacts): void {
  for (const [action, count] of facts.actions) {
    counter(`minio_node_ilm_action_count_${action}`, "Lifecycle actions of this kind", [[{}, count]]);
  }
  counter("minio_node_ilm_versions_scanned", "Versions that lifecycle has examined", [[{}, facts.versionsScanned]]);
  gauge("minio_node_ilm_expiry_pending_tasks", "Recently written keys that await lifecycle", [[{}, facts.queued]]);

  counter("sherd_lifecycle_removed_bytes_total", "Size of the versions that lifecycle has removed", [
    [{}, facts.bytes],
  ]);
  counter("sherd_lifecycle_aborted_uploads_total", "Uploads that lifecycle has aborted", [[{}, facts.uploads]]);
  counter("sherd_lifecycle_failures_total", "Attempts of lifecycle to change a key that failed", [
    [{}, facts.failures],
  ]);

  const each = (of: (pass: LastPassFacts) => number | null): MetricRow[] =>
    facts.buckets.map((pass) => [{ bucket: pass.bucket }, of(pass)]);
  gauge(
    "sherd_lifecycle_last_pass_timestamp_seconds",
    "When the bucket's last complete lifecycle pass ended",
    each(({ endedMs }) => (endedMs === null ? null : Math.floor(endedMs / 1000))),
  );
  gauge(
    "sherd_lifecycle_held_versions",
    "Versions that were due in the last pass, but locked or not replicated yet",
    each(({ held }) => held),
  );
  gauge(
    "sherd_lifecycle_failed_keys",
    "Keys that were due in the last pass and could not be changed",
    each(({ failed }) => failed),
  );
  gauge(
    "sherd_lifecycle_waiting",
    "1 if the bucket's rules were found on the drives and have not started yet",
    each(({ isDryRun }) => Number(isDryRun)),
  );
}
