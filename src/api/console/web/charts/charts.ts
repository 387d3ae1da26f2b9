/** The table of charts: which series each shows, and in which unit. */
import type { History, SeriesName, SeriesValues } from "#base/observe/history/series.ts";
import { formatBytes } from "../ui/format.ts";

interface Curve {
  readonly name: string;
  /** The class that colours it. */
  readonly colour: "a" | "b" | "c" | "d" | "e";
  readonly values: (series: History["series"]) => SeriesValues;
}

export interface Chart {
  readonly title: string;
  readonly format: (value: number) => string;
  /** The scale goes at least this far, so that noise on an idle server looks like noise. */
  readonly scaleMin: number;
  readonly isBytes?: boolean;
  /** The Prometheus metric with the same data. */
  readonly metric: string;
  /** The metric by bucket. Undefined for charts of the machines. */
  readonly bucketMetric?: string | undefined;
  readonly curves: readonly Curve[];
}

const SHORT = new Intl.NumberFormat("en-GB", { maximumSignificantDigits: 3 });
const inUnit = (unit: string) => (value: number) => `${SHORT.format(Number(value.toFixed(2)))}${unit}`;
const curve = (name: string, colour: Curve["colour"], key: SeriesName): Curve => ({
  name,
  colour,
  values: (series) => series[key],
});

/** Formats a throughput, such as "2.31 GiB/s". */
export function formatRate(bytesPerSecond: number): string {
  return `${formatBytes(bytesPerSecond)}/s`;
}

export const TRAFFIC: Chart = {
  title: "Traffic",
  format: formatRate,
  scaleMin: 1024,
  isBytes: true,
  metric: "minio_s3_traffic_sent_bytes",
  bucketMetric: "minio_bucket_traffic_sent_bytes",
  curves: [curve("out", "a", "sentBytes"), curve("in", "b", "receivedBytes")],
};

export const REQUESTS: Chart = {
  title: "Requests",
  format: inUnit("/s"),
  scaleMin: 1,
  metric: "minio_s3_requests_total",
  bucketMetric: "minio_bucket_requests_total",
  curves: [curve("in all", "a", "requests"), curve("failed", "c", "serverErrors")],
};

export const FIRST_BYTE: Chart = {
  title: "Time to first byte",
  format: inUnit(" ms"),
  scaleMin: 10,
  metric: "minio_s3_requests_ttfb_seconds_distribution",
  bucketMetric: "minio_bucket_requests_ttfb_seconds_distribution",
  curves: [
    {
      name: "on average",
      colour: "a",
      values: ({ firstByteSeconds, requests }) =>
        requests.map((count, i) => (count ? (1000 * (firstByteSeconds[i] ?? 0)) / count : null)),
    },
  ],
};

export const CHARTS: readonly Chart[] = [
  TRAFFIC,
  REQUESTS,
  FIRST_BYTE,
  {
    ...REQUESTS,
    title: "Operations",
    curves: [
      curve("read", "a", "reads"),
      curve("write", "b", "writes"),
      curve("list", "d", "lists"),
      curve("delete", "e", "deletes"),
    ],
  },
  {
    ...REQUESTS,
    title: "Errors",
    metric: "minio_s3_requests_errors_total",
    bucketMetric: "minio_bucket_requests_5xx_errors_total",
    curves: [curve("4xx", "a", "clientErrors"), curve("5xx", "c", "serverErrors")],
  },
  {
    ...FIRST_BYTE,
    title: "Drive latency",
    metric: "minio_node_drive_latency_us",
    bucketMetric: undefined,
    curves: [curve("on the slowest drive", "a", "driveLatencyMs")],
  },
  {
    title: "Processor",
    format: (cores) => inUnit(cores === 1 ? " core" : " cores")(cores),
    scaleMin: 1,
    metric: "minio_node_process_cpu_total_seconds",
    curves: [curve("busy", "a", "cpuCores")],
  },
  {
    ...TRAFFIC,
    title: "Memory",
    format: formatBytes,
    metric: "minio_node_process_resident_memory_bytes",
    bucketMetric: undefined,
    curves: [curve("resident", "a", "memoryBytes")],
  },
];
