/** Metrics of bucket replication. MinIO has none for the lag, so those have names of sherd's own. */
import { sum } from "#base/core/sum.ts";
import type { Families, Family, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

interface Amount {
  readonly count: number;
  readonly bytes: number;
}

interface Reads {
  readonly total: number;
  readonly failed: number;
}
type ProxiedReads = Readonly<Record<"GET" | "HEAD" | "tagging", Reads>>;

const MIB = 1024 * 1024;
/** MinIO's labels for the sizes of uploads, each with the size in bytes below which it applies. */
export const SIZE_CLASSES: readonly (readonly [label: string, belowBytes: number])[] = [
  ["LESS_THAN_1_KiB", 1024],
  ["LESS_THAN_1_MiB", MIB],
  ["LESS_THAN_10_MiB", 10 * MIB],
  ["LESS_THAN_100_MiB", 100 * MIB],
  ["LESS_THAN_1_GiB", 1024 * MIB],
  ["GREATER_THAN_1_GiB", Number.POSITIVE_INFINITY],
];

/** One target of one bucket. Times are in milliseconds. */
export interface BucketTargetFacts {
  readonly bucket: string;
  readonly arn: string;
  readonly host: string;
  readonly pending: Amount;
  readonly failed: Amount;
  /** Of the oldest pending change. */
  readonly ageMs: number;
  readonly isScanning: boolean;
  /** The last comparison with the target. `endedMs` is in ms since 1970, and null if none has ended. */
  readonly comparison: {
    readonly state: "equal" | "differs" | "unknown";
    readonly endedMs: number | null;
    readonly differences: number;
  };
  readonly sent: Amount;
  readonly errors: Readonly<Record<"lastMinute" | "lastHour" | "totals", Amount>>;
  readonly bytesPerSecond: number;
  readonly peakBytesPerSecond: number;
  readonly active: number;
  /** Of the last minute, for each of SIZE_CLASSES. */
  readonly uploads: readonly { readonly count: number; readonly ms: number }[];
  /** Null if this node has not contacted the target yet. */
  readonly isOnline: boolean | null;
  /** See TargetHealth. */
  readonly isBeingSetUp?: boolean;
  /** Why this node's last request failed; "" after a success. */
  readonly lastError: string;
  readonly downtimeMs: number;
  readonly outageMs: number;
  readonly latencyMs: Readonly<Record<"last" | "average" | "max", number>>;
}

export interface ReplicationFacts {
  readonly targets: readonly BucketTargetFacts[];
  readonly isComplete: boolean;
  /** Null if the deployment neither sends nor receives. */
  readonly tombstones: number | null;
  readonly uptimeMs: number;
  /** Since this node started: the keys that it was sending, and the deployment's pending versions. */
  readonly history: Readonly<Record<"active" | "count" | "bytes", { readonly average: number; readonly max: number }>>;
  readonly received: readonly (Amount & { readonly bucket: string })[];
  readonly proxied: readonly (ProxiedReads & { readonly bucket: string })[];
}

type Column = readonly [name: string, help: string, of: (target: BucketTargetFacts) => number];

const LAG: readonly Column[] = [
  ["lag_seconds", "Age of the oldest change that the target has not confirmed", (t) => t.ageMs / 1000],
  ["pending_versions", "Versions, changes and deletions waiting for the target", (t) => t.pending.count],
  ["pending_bytes", "Size of the versions waiting for the target", (t) => t.pending.bytes],
  ["failed_versions", "Versions, changes and deletions that the target has refused", (t) => t.failed.count],
  ["scanning", "1 while existing versions of the bucket are still being queued", (t) => Number(t.isScanning)],
  ["differences", "Versions that a comparison found missing or changed at the target", (t) => t.comparison.differences],
  [
    "compared_timestamp_seconds",
    "When the last comparison with the target ended; 0 if none has",
    (t) => Math.floor((t.comparison.endedMs ?? 0) / 1000),
  ],
];

const TOTALS: readonly Column[] = [
  ["sent_bytes", "Bytes of versions that the target has stored", (t) => t.sent.bytes],
  ["total_failed_count", "Failed attempts to send to the target", (t) => t.errors.totals.count],
  ["total_failed_bytes", "Size of the versions in failed attempts", (t) => t.errors.totals.bytes],
];

const RECENT: readonly Column[] = [
  ["sent_count", "Versions, changes and deletions that the target has confirmed", (t) => t.sent.count],
  ["last_minute_failed_count", "Failed attempts in the last minute", (t) => t.errors.lastMinute.count],
  ["last_minute_failed_bytes", "Size of the versions that failed in the last minute", (t) => t.errors.lastMinute.bytes],
  ["last_hour_failed_count", "Failed attempts in the last hour", (t) => t.errors.lastHour.count],
  ["last_hour_failed_bytes", "Size of the versions that failed in the last hour", (t) => t.errors.lastHour.bytes],
];

const SUMS: readonly Column[] = [
  ["current_active_workers", "Keys that this node is sending", (t) => t.active],
  ["current_transfer_rate", "Bytes per second that this node is sending", (t) => t.bytesPerSecond],
  ["last_minute_queued_count", "Pending versions of the whole deployment", (t) => t.pending.count],
  ["last_minute_queued_bytes", "Size of the pending versions of the whole deployment", (t) => t.pending.bytes],
  ["recent_backlog_count", "Refused versions of the whole deployment", (t) => t.failed.count],
];

const LINK: readonly Column[] = [
  ["link_online", "1 if this node's last contact with the target succeeded", (t) => Number(t.isOnline)],
  ["link_downtime_duration_seconds", "Time for which the target was offline", (t) => t.downtimeMs / 1000],
  ["link_offline_duration_seconds", "Duration of the target's current outage", (t) => t.outageMs / 1000],
  ["current_link_latency_ms", "Round trip of the last probe", (t) => t.latencyMs.last],
  ["average_link_latency_ms", "Average round trip of probes", (t) => t.latencyMs.average],
  ["max_link_latency_ms", "Longest round trip of a probe", (t) => t.latencyMs.max],
];

const HISTORY = [
  ["active_workers", "keys that this node was sending", "active"],
  ["queued_count", "pending versions of the whole deployment", "count"],
  ["queued_bytes", "size of the pending versions of the whole deployment", "bytes"],
] as const;

/** sherd changes tags only locally. The last two exist for MinIO's dashboards, and are always 0. */
const PROXIED: readonly (readonly [name: string, what: string, kind: keyof ProxiedReads | null])[] = [
  ["get", "GET", "GET"],
  ["head", "HEAD", "HEAD"],
  ["get_tagging", "GetObjectTagging", "tagging"],
  ["put_tagging", "PutObjectTagging", null],
  ["delete_tagging", "DeleteObjectTagging", null],
];

export interface ReplicationSources {
  /** Returns the figures for the metrics. With `ofAllNodes`, counters are summed over the deployment. */
  facts(ofAllNodes: boolean): Promise<ReplicationFacts>;
  hasOtherSites(): boolean;
}

export function addReplicationMetrics(metrics: Metrics, sources: ReplicationSources): void {
  metrics.add("bucket", async (families) => bucketReplicationFamilies(families, await sources.facts(true)));

  metrics.add("node", async (families, kind) => {
    const own = await sources.facts(false);
    nodeReplicationFamilies(families, own);
    if (kind !== "cluster") return;

    // A deployment that replicates nothing spares its peers the question.
    const hasSites = sources.hasOtherSites();
    const ofAllNodes = hasSites || own.targets.length > 0 ? await sources.facts(true) : own;
    replicationLagFamilies(families, ofAllNodes);
    if (hasSites) siteReplicationFamilies(families, ofAllNodes);
  });
}

/** Adds the counters of proxied reads. `rows` returns the rows for one count of a bucket's proxied reads. */
function proxiedFamilies(
  counter: Family,
  prefix: string,
  rows: (of: (reads: ProxiedReads) => number) => MetricRow[],
): void {
  for (const [name, what, kind] of PROXIED) {
    const counts = (field: keyof Reads): MetricRow[] => rows((reads) => (kind === null ? 0 : reads[kind][field]));
    counter(`${prefix}_proxied_${name}_requests_total`, `${what} requests proxied to a target`, counts("total"));
    counter(`${prefix}_proxied_${name}_requests_failures`, `Proxied ${what} requests that failed`, counts("failed"));
  }
}

function byTarget({ targets }: ReplicationFacts, of: Column[2]): MetricRow[] {
  return targets.map((target) => [{ bucket: target.bucket, targetArn: target.arn }, of(target)]);
}

function replicationLagFamilies({ gauge }: Families, facts: ReplicationFacts): void {
  for (const [name, help, of] of LAG) {
    // MinIO's label `targetArn` is against the conventions of Prometheus.
    const rows = facts.targets.map((one): MetricRow => [{ bucket: one.bucket, target_arn: one.arn }, of(one)]);
    gauge(`sherd_replication_${name}`, help, rows);
  }

  gauge(
    "sherd_replication_lag_incomplete",
    "1 while drives are offline or being indexed, so that the lag may be larger than shown",
    facts.targets.length === 0 ? [] : [[{}, Number(!facts.isComplete)]],
  );
  gauge(
    "sherd_replication_tombstones",
    "Tombstones of deleted versions, which are kept for an hour",
    facts.tombstones === null ? [] : [[{}, facts.tombstones]],
  );
}

/** MinIO's totals for site replication. `facts` has the counters of all nodes. */
function siteReplicationFamilies({ gauge, counter }: Families, facts: ReplicationFacts): void {
  const NAME = "minio_cluster_replication";
  const total = <T>(all: readonly T[], of: (one: T) => number): MetricRow[] => [[{}, sum(all, of)]];

  for (const [name, help, of] of TOTALS) counter(`${NAME}_${name}`, help, total(facts.targets, of));
  for (const [name, help, of] of RECENT) gauge(`${NAME}_${name}`, help, total(facts.targets, of));

  const received = (field: keyof Amount): MetricRow[] => total(facts.received, (amount) => amount[field]);
  gauge(`${NAME}_received_count`, "Replicas received", received("count"));
  counter(`${NAME}_received_bytes`, "Stored size of the replicas received", received("bytes"));
  proxiedFamilies(counter, NAME, (of) => total(facts.proxied, of));
}

function bucketReplicationFamilies({ gauge, counter }: Families, facts: ReplicationFacts): void {
  const NAME = "minio_bucket_replication";
  for (const [name, help, of] of TOTALS) counter(`${NAME}_${name}`, help, byTarget(facts, of));
  for (const [name, help, of] of RECENT) gauge(`${NAME}_${name}`, help, byTarget(facts, of));

  const received = (field: keyof Amount): MetricRow[] =>
    facts.received.map((one) => [{ bucket: one.bucket }, one[field]]);
  gauge(`${NAME}_received_count`, "Replicas that the bucket has received", received("count"));
  counter(`${NAME}_received_bytes`, "Stored size of the replicas that the bucket has received", received("bytes"));
  proxiedFamilies(counter, NAME, (of) => facts.proxied.map((reads) => [{ bucket: reads.bucket }, of(reads)]));

  const latencies = facts.targets.flatMap(({ bucket, arn, uploads }) =>
    SIZE_CLASSES.map(([range], i): MetricRow => {
      const { count = 0, ms = 0 } = uploads[i] ?? {};
      return [{ bucket, operation: "upload", range, targetArn: arn }, ms / Math.max(1, count)];
    }),
  );
  gauge(`${NAME}_latency_ms`, "Average time to send a version in the last minute", latencies);
}

function nodeReplicationFamilies({ gauge }: Families, { targets, history, uptimeMs }: ReplicationFacts): void {
  const NAME = "minio_node_replication";
  const single = (name: string, help: string, value: number): void =>
    gauge(`${NAME}_${name}`, help, targets.length === 0 ? [] : [[{}, value]]);

  for (const [name, help, of] of SUMS) single(name, help, sum(targets, of));
  for (const [name, what, field] of HISTORY) {
    single(`average_${name}`, `Average since the start: ${what}`, history[field].average);
    single(`max_${name}`, `Maximum since the start: ${what}`, history[field].max);
  }

  const averageRate = (1000 * sum(targets, (t) => t.sent.bytes)) / Math.max(1, uptimeMs);
  const peakRate = targets.reduce((max, t) => Math.max(max, t.peakBytesPerSecond), averageRate);
  single("average_transfer_rate", "Bytes per second that this node has sent since the start", averageRate);
  single("max_transfer_rate", "Most bytes per second that this node has sent to one target", peakRate);

  // Of several buckets on one server, an offline one represents it.
  const byHost = new Map<string, BucketTargetFacts>();
  for (const target of targets.filter(({ isOnline }) => isOnline === true)) byHost.set(target.host, target);
  for (const target of targets.filter(({ isOnline }) => isOnline === false)) byHost.set(target.host, target);

  for (const [name, help, of] of LINK) {
    const rows = Array.from(byHost, ([endpoint, target]): MetricRow => [{ endpoint }, of(target)]);
    gauge(`${NAME}_${name}`, help, rows);
  }
}
