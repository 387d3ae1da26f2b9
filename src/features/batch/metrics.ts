/** Metrics of batch jobs: MinIO's `minio_bucket_batch_*`, and `sherd_batch_jobs`. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

export type BatchFacts = readonly {
  readonly id: string;
  readonly type: string;
  readonly bucket: string;
  readonly state: "running" | "complete" | "failed";
  readonly counts: { readonly objects: number; readonly objectsFailed: number };
}[];

export function addBatchMetrics(metrics: Metrics, facts: () => BatchFacts): void {
  metrics.add("node", (families) => batchFamilies(families, facts()));
}

function batchFamilies({ gauge, counter }: Families, jobs: BatchFacts): void {
  for (const [type, own] of Map.groupBy(jobs, (job) => job.type)) {
    const each = (name: "objects" | "objectsFailed"): MetricRow[] =>
      own.map(({ bucket, id, counts }) => [{ bucket, jobId: id }, counts[name]]);
    counter(`minio_bucket_batch_${type}_objects`, "Versions that the batch job has processed", each("objects"));
    counter(
      `minio_bucket_batch_${type}_objects_failed`,
      "Versions that the batch job failed on",
      each("objectsFailed"),
    );
  }

  const byState = [...Map.groupBy(jobs, (job) => job.state)].map(([state, own]): MetricRow => [{ state }, own.length]);
  gauge("sherd_batch_jobs", "Batch jobs by state, on the node that runs them", byState);
}
