/** Metrics of bucket replication. MinIO has none for the lag, so those have names of sherd's own. */
import type { Families, Row } from "./families.ts";

interface Amount {
  readonly count: number;
  readonly bytes: number;
}

/** One target of one bucket. Times are in milliseconds. */
export interface TargetFacts {
  readonly bucket: string;
  readonly arn: string;
  readonly host: string;
  readonly pending: Amount;
  readonly failed: Amount;
  /** Of the oldest pending change. */
  readonly ageMs: number;
  readonly isScanning: boolean;
  readonly sent: Amount;
  readonly errors: Readonly<Record<"lastMinute" | "lastHour" | "totals", Amount>>;
  readonly bytesPerSecond: number;
  readonly active: number;
  /** Null if this node has not contacted the target yet. */
  readonly isOnline: boolean | null;
  readonly downtimeMs: number;
  readonly latencyMs: Readonly<Record<"last" | "average" | "max", number>>;
}

export interface ReplicationFacts {
  readonly targets: readonly TargetFacts[];
  readonly isComplete: boolean;
  readonly received: readonly (Amount & { readonly bucket: string })[];
}

type Column = readonly [name: string, help: string, of: (target: TargetFacts) => number];

const LAG: readonly Column[] = [
  ["lag_seconds", "Age of the oldest change that the target has not confirmed", (t) => t.ageMs / 1000],
  ["pending_versions", "Versions, changes and deletions waiting for the target", (t) => t.pending.count],
  ["pending_bytes", "Size of the versions waiting for the target", (t) => t.pending.bytes],
  ["failed_versions", "Versions, changes and deletions that the target has refused", (t) => t.failed.count],
  ["scanning", "1 while existing versions of the bucket are still being queued", (t) => Number(t.isScanning)],
];
const TOTALS: readonly Column[] = [
  ["sent_bytes", "Bytes of versions that the target has stored", (t) => t.sent.bytes],
  ["total_failed_count", "Failed attempts to send to the target", (t) => t.errors.totals.count],
  ["total_failed_bytes", "Size of the versions in failed attempts", (t) => t.errors.totals.bytes],
];
const RECENT: readonly Column[] = [
  ["sent_count", "Versions, changes and deletions that the target has confirmed", (t) => t.sent.count],
  ["last_minute_failed_count", "Failed attempts in the last minute", (t) => t.errors.lastMinute.count],
  ["last_minute_failed_bytes", "Size of their versions", (t) => t.errors.lastMinute.bytes],
  ["last_hour_failed_count", "Failed attempts in the last hour", (t) => t.errors.lastHour.count],
  ["last_hour_failed_bytes", "Size of their versions", (t) => t.errors.lastHour.bytes],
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
  ["current_link_latency_ms", "Round trip of the last probe", (t) => t.latencyMs.last],
  ["average_link_latency_ms", "Average round trip of probes", (t) => t.latencyMs.average],
  ["max_link_latency_ms", "Longest round trip of a probe", (t) => t.latencyMs.max],
];

function byTarget({ targets }: ReplicationFacts, of: Column[2]): Row[] {
  return targets.map((target) => [{ bucket: target.bucket, targetArn: target.arn }, of(target)]);
}

export function replicationLagFamilies({ gauge }: Families, facts: ReplicationFacts): void {
  for (const [name, help, of] of LAG) gauge(`sherd_replication_${name}`, help, byTarget(facts, of));
  gauge(
    "sherd_replication_lag_incomplete",
    "1 while drives are offline or being indexed, so that the lag may be larger than shown",
    facts.targets.length === 0 ? [] : [[{}, Number(!facts.isComplete)]],
  );
}

export function bucketReplicationFamilies({ gauge, counter }: Families, facts: ReplicationFacts): void {
  const NAME = "minio_bucket_replication";
  for (const [name, help, of] of TOTALS) counter(`${NAME}_${name}`, help, byTarget(facts, of));
  for (const [name, help, of] of RECENT) gauge(`${NAME}_${name}`, help, byTarget(facts, of));
  const received = (field: keyof Amount): Row[] => facts.received.map((one) => [{ bucket: one.bucket }, one[field]]);
  gauge(`${NAME}_received_count`, "Replicas that the bucket has received", received("count"));
  counter(`${NAME}_received_bytes`, "Stored size of the replicas that the bucket has received", received("bytes"));
}

export function nodeReplicationFamilies({ gauge }: Families, { targets }: ReplicationFacts): void {
  const NAME = "minio_node_replication";
  for (const [name, help, of] of SUMS)
    gauge(`${NAME}_${name}`, help, targets.length === 0 ? [] : [[{}, targets.reduce((sum, t) => sum + of(t), 0)]]);
  // Of several buckets on one server, an offline one represents it.
  const contacted = targets.filter(({ isOnline }) => isOnline !== null);
  const byHost = new Map(contacted.sort((a, b) => Number(b.isOnline) - Number(a.isOnline)).map((t) => [t.host, t]));
  for (const [name, help, of] of LINK)
    gauge(
      `${NAME}_${name}`,
      help,
      [...byHost].map(([endpoint, target]) => [{ endpoint }, of(target)]),
    );
}
