/** The series of the server's own metric history, and the response of the admin call `sherd/history`. Pure. */

/**
 * Series → how the values of several nodes are combined. Counts and bytes of requests are per second. `usedBytes` and
 * `usableBytes` describe the whole store, so every node records the same value.
 */
const SERIES = {
  requests: "sum",
  reads: "sum",
  writes: "sum",
  lists: "sum",
  deletes: "sum",
  clientErrors: "sum",
  serverErrors: "sum",
  /** Seconds that requests waited for their first byte, per second. Divide by `requests` for the mean. */
  firstByteSeconds: "sum",
  sentBytes: "sum",
  receivedBytes: "sum",
  cpuCores: "sum",
  memoryBytes: "sum",
  /** The mean latency of the slowest drive. */
  driveLatencyMs: "max",
  usedBytes: "max",
  usableBytes: "max",
} as const;
export type SeriesName = keyof typeof SERIES;
export const SERIES_NAMES = Object.keys(SERIES) as readonly SeriesName[];

/** The series that are also recorded by bucket. Stored rows have this order, so a new one goes to the end. */
export const REQUEST_SERIES: readonly SeriesName[] = [
  "requests",
  "reads",
  "writes",
  "lists",
  "deletes",
  "clientErrors",
  "serverErrors",
  "firstByteSeconds",
  "sentBytes",
  "receivedBytes",
];

/** One value for each series that is known. */
export type HistorySample = Partial<Record<SeriesName, number>>;
export type SeriesValues = readonly (number | null)[];

/** Value `i` of a series is its mean during the step that begins at `fromMs + i * stepMs`. Null: no sample. */
export interface History {
  readonly fromMs: number;
  readonly stepMs: number;
  readonly series: Readonly<Record<SeriesName, SeriesValues>>;
  /** The latest sample of each node that responded, by its name. */
  readonly latest: Readonly<Record<string, HistorySample>>;
}

/** The response of `sherd/bucket-traffic`: the series of one bucket, and the totals of the busiest buckets. */
export interface BucketHistory extends History {
  readonly buckets: readonly { readonly name: string; readonly totals: HistorySample }[];
}

/** Returns the mean of each series over the samples that have it. */
export function meanOf(samples: readonly HistorySample[]): HistorySample {
  const mean: HistorySample = {};
  for (const name of SERIES_NAMES) {
    const known = samples.map((sample) => sample[name]).filter((value) => value !== undefined);
    if (known.length > 0) mean[name] = known.reduce((sum, value) => sum + value, 0) / known.length;
  }
  return mean;
}

/** Combines the samples that several nodes took at the same time. */
export function combine(samples: readonly HistorySample[]): HistorySample {
  const all: HistorySample = {};
  for (const name of SERIES_NAMES) {
    const known = samples.map((sample) => sample[name]).filter((value) => value !== undefined);
    if (known.length === 0) continue;
    all[name] = SERIES[name] === "max" ? Math.max(...known) : known.reduce((sum, value) => sum + value, 0);
  }
  return all;
}
