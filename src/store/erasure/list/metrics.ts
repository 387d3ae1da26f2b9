/** Metrics about the contents of buckets, under MinIO's names (docs/reference/s3.md §6.2). */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { BucketUsage } from "#store/storage/drive/usage.ts";

/** Per-bucket distributions are omitted above this many buckets: at 17 series each, they would dominate a scrape. */
const DISTRIBUTIONS_MAX = 1000;

export interface BucketUsageFacts extends BucketUsage {
  readonly bucket: string;
}

export interface UsageSources {
  /** Returns the usage of the buckets whose key indexes are complete. */
  buckets(): Promise<readonly BucketUsageFacts[]>;
  /** The number of buckets and their contents together. Each is null if it is not known now. */
  contents(): Promise<{ readonly buckets: number; readonly usage: BucketUsage | null } | null>;
}

export function addUsageMetrics(metrics: Metrics, sources: UsageSources): void {
  metrics.add("bucket", async (families) => bucketUsageFamilies(families, await sources.buckets()));

  metrics.add("cluster", async (families) => {
    const contents = await sources.contents();
    if (contents === null) return;

    families.gauge("minio_cluster_bucket_total", "Buckets", [[{}, contents.buckets]]);
    if (contents.usage !== null) clusterUsageFamilies(families, contents.usage);
  });
}

function bucketUsageFamilies({ gauge }: Families, buckets: readonly BucketUsageFacts[]): void {
  const each = (of: (b: BucketUsageFacts) => number): MetricRow[] => buckets.map((b) => [{ bucket: b.bucket }, of(b)]);
  const ranges = (of: (b: BucketUsageFacts) => ReadonlyMap<string, number>): MetricRow[] =>
    buckets.flatMap((b) => [...of(b)].map(([range, count]): MetricRow => [{ bucket: b.bucket, range }, count]));
  const NAME = "minio_bucket_usage";
  gauge(
    `${NAME}_total_bytes`,
    "Bytes of all versions in the bucket",
    each((b) => b.bytes),
  );
  gauge(
    `${NAME}_object_total`,
    "Objects in the bucket",
    each((b) => b.objects),
  );
  gauge(
    `${NAME}_version_total`,
    "Versions in the bucket",
    each((b) => b.versions),
  );
  gauge(
    `${NAME}_deletemarker_total`,
    "Delete markers in the bucket",
    each((b) => b.deleteMarkers),
  );
  if (buckets.length > DISTRIBUTIONS_MAX) return;
  gauge(
    "minio_bucket_objects_size_distribution",
    "Versions in the bucket by size; only in stores with up to 1,000 buckets",
    ranges((b) => b.sizes),
  );
  gauge(
    "minio_bucket_objects_version_distribution",
    "Objects in the bucket by their number of versions; only in stores with up to 1,000 buckets",
    ranges((b) => b.versionCounts),
  );
}

function clusterUsageFamilies({ gauge }: Families, usage: BucketUsage): void {
  const sum = (of: (b: BucketUsage) => number): MetricRow[] => [[{}, of(usage)]];
  const ranges = (of: (b: BucketUsage) => ReadonlyMap<string, number>): MetricRow[] =>
    [...of(usage)].map(([range, count]) => [{ range }, count]);
  gauge(
    "minio_cluster_usage_total_bytes",
    "Bytes of all versions",
    sum((b) => b.bytes),
  );
  gauge(
    "minio_cluster_usage_object_total",
    "Objects",
    sum((b) => b.objects),
  );
  gauge(
    "minio_cluster_usage_version_total",
    "Versions",
    sum((b) => b.versions),
  );
  gauge(
    "minio_cluster_usage_deletemarker_total",
    "Delete markers",
    sum((b) => b.deleteMarkers),
  );
  gauge(
    "minio_cluster_objects_size_distribution",
    "Versions by size",
    ranges((b) => b.sizes),
  );
  gauge(
    "minio_cluster_objects_version_distribution",
    "Objects by their number of versions",
    ranges((b) => b.versionCounts),
  );
}
