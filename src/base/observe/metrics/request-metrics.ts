/** Metrics of the requests to the S3 and admin APIs. */
import type { Families, Labels, MetricRow } from "./families.ts";
import { type ApiCounter, type RequestCounters, TTFB_SECONDS } from "./request-counters.ts";

export function requestFamilies({ gauge, counter }: Families, requests: RequestCounters): void {
  const { apis, rejected, bytesIn, bytesOut } = requests;
  const each = (of: (c: ApiCounter) => number): MetricRow[] =>
    [...apis].map(([api, c]) => [{ api: labelOf(api) }, of(c)] as const);

  const NAME = "minio_s3_requests";
  counter(
    `${NAME}_total`,
    "Completed S3 requests",
    each((c) => c.total),
  );
  counter(
    `${NAME}_errors_total`,
    "S3 requests that ended with 4xx or 5xx, excluding 404 responses for unset bucket settings",
    each((c) => c.errors4xx + c.errors5xx),
  );
  counter(
    `${NAME}_4xx_errors_total`,
    "S3 requests that ended with 4xx, excluding 404 responses for unset bucket settings",
    each((c) => c.errors4xx),
  );
  counter(
    `${NAME}_5xx_errors_total`,
    "S3 requests that ended with 5xx",
    each((c) => c.errors5xx),
  );
  counter(
    `${NAME}_canceled_total`,
    "S3 requests whose client disconnected",
    each((c) => c.canceled),
  );
  gauge(
    `${NAME}_inflight_total`,
    "S3 requests in flight",
    each((c) => c.inflight),
  );

  for (const reason of ["auth", "header", "timestamp", "invalid"] as const) {
    counter(`${NAME}_rejected_${reason}_total`, `Requests rejected, reason: ${reason}`, [[{}, rejected[reason]]]);
  }
  gauge(
    `${NAME}_ttfb_seconds_distribution`,
    "Cumulative distribution of the time to first byte",
    distribution(apis, {}),
  );

  counter("minio_s3_traffic_received_bytes", "Bytes of request bodies", [[{}, bytesIn]]);
  counter("minio_s3_traffic_sent_bytes", "Bytes of response bodies", [[{}, bytesOut]]);
}

export function adminFamilies({ counter }: Families, requests: RequestCounters): void {
  const { apis } = requests;
  const each = (of: (c: ApiCounter) => number): MetricRow[] =>
    [...apis].map(([api, c]) => [{ api: labelOf(api) }, of(c)] as const);

  counter(
    "sherd_admin_requests_total",
    "Completed admin API and STS requests",
    each((c) => c.total),
  );
  counter(
    "sherd_admin_requests_errors_total",
    "Requests to the admin API and STS that ended with 4xx or 5xx",
    each((c) => c.errors4xx + c.errors5xx),
  );
  // Prometheus reserves the label `le` for histograms, which also have a sum.
  counter(
    "sherd_admin_requests_answered_total",
    "Admin API and STS requests whose first byte was sent within the time of the label `within_seconds`",
    distribution(apis, {}, "within_seconds"),
  );
}

export function bucketFamilies({ gauge, counter }: Families, requests: RequestCounters): void {
  const buckets = [...requests.buckets];
  const each = (of: (c: ApiCounter) => number): MetricRow[] =>
    buckets.flatMap(([bucket, { apis }]) =>
      [...apis].map(([api, c]) => [{ bucket, api: labelOf(api) }, of(c)] as const),
    );

  const NAME = "minio_bucket_requests";
  counter(
    `${NAME}_total`,
    "Completed S3 requests for the bucket",
    each((c) => c.total),
  );
  gauge(
    `${NAME}_inflight_total`,
    "S3 requests in flight for the bucket",
    each((c) => c.inflight),
  );
  counter(
    `${NAME}_4xx_errors_total`,
    "S3 requests of the bucket that ended with 4xx, excluding 404 responses for unset bucket settings",
    each((c) => c.errors4xx),
  );
  counter(
    `${NAME}_5xx_errors_total`,
    "S3 requests of the bucket that ended with 5xx",
    each((c) => c.errors5xx),
  );
  counter(
    `${NAME}_canceled_total`,
    "S3 requests of the bucket whose client disconnected",
    each((c) => c.canceled),
  );
  gauge(
    `${NAME}_ttfb_seconds_distribution`,
    "Cumulative distribution of the time to first byte for the bucket",
    buckets.flatMap(([bucket, { apis }]) => distribution(apis, { bucket })),
  );

  counter(
    "minio_bucket_traffic_received_bytes",
    "Bytes of request bodies",
    buckets.map(([bucket, b]) => [{ bucket }, b.bytesIn]),
  );
  counter(
    "minio_bucket_traffic_sent_bytes",
    "Bytes of response bodies",
    buckets.map(([bucket, b]) => [{ bucket }, b.bytesOut]),
  );

  counter(
    "sherd_bucket_requests_uncounted_total",
    "Requests not counted per bucket, because the limit on tracked buckets was reached",
    [[{}, requests.bucketsLeftOut]],
  );
}

/** Returns the label for an operation. MinIO writes it in lower case. */
export function labelOf(api: string): string {
  return api.toLowerCase();
}

function distribution(apis: ReadonlyMap<string, ApiCounter>, labels: Labels, limitLabel = "le"): MetricRow[] {
  return [...apis].flatMap(([api, { slots }]) => {
    let sum = 0;
    return [...slots].map((count, i): MetricRow => {
      sum += count;
      const limit = i < TTFB_SECONDS.length ? String(TTFB_SECONDS[i]) : "+Inf";
      return [{ ...labels, api: labelOf(api), [limitLabel]: limit }, sum];
    });
  });
}
