/**
 * Version 3 of MinIO's metrics (docs/reference/s3.md §6.2) exposes the same values as version 2, under different names
 * and in groups selected by path. This file maps one to the other. Metrics that sherd does not have are omitted.
 */
import type { Families, Family, Labels, MetricsKind } from "./families.ts";

export const V3_PATH = "/minio/metrics/v3";

interface Group {
  readonly path: string;
  /** The metrics of version 2 that have the figures. */
  readonly from: MetricsKind;
  /** Name in version 2, without `minio_` or `sherd_` → end of the name in version 3. */
  readonly names: Readonly<Record<string, string>>;
}

/** Names that differ only by their prefix. */
function renamed(prefix: string, ends: string): Record<string, string> {
  return Object.fromEntries(ends.split(" ").map((end) => [prefix + end, end]));
}

const REQUESTS = "total inflight_total 4xx_errors_total 5xx_errors_total canceled_total ttfb_seconds_distribution";
const TRAFFIC = "traffic_received_bytes traffic_sent_bytes";
const REJECTED = "rejected_auth_total rejected_header_total rejected_timestamp_total rejected_invalid_total";
const CAPACITY = "raw_total_bytes raw_free_bytes usable_total_bytes usable_free_bytes".replace(/\w+/g, "capacity_$&");
const PROXIED = "get head get_tagging put_tagging delete_tagging".replace(
  /\w+/g,
  "proxied_$&_requests_total proxied_$&_requests_failures",
);
const BUCKET_API = "/bucket/api";

const GROUPS: readonly Group[] = [
  {
    path: "/api/requests",
    from: "node",
    names: { ...renamed("s3_requests_", `${REQUESTS} errors_total ${REJECTED}`), ...renamed("s3_", TRAFFIC) },
  },
  { path: "/audit", from: "node", names: renamed("audit_", "failed_messages total_messages target_queue_length") },
  {
    path: "/logger/webhook",
    from: "node",
    names: renamed("cluster_webhook_", "failed_messages total_messages queue_length"),
  },
  { path: "/cluster/config", from: "node", names: renamed("node_storage_class_", "standard_parity rrs_parity") },
  {
    path: "/cluster/iam",
    from: "node",
    names: renamed("node_iam_", "last_sync_duration_millis since_last_sync_millis sync_failures sync_successes"),
  },
  {
    path: "/scanner",
    from: "node",
    names: {
      scanner_last_activity_seconds: "last_activity_seconds",
      ...renamed(
        "node_scanner_",
        "bucket_scans_finished bucket_scans_started directories_scanned objects_scanned versions_scanned",
      ),
    },
  },
  {
    path: "/system/network/internode",
    from: "node",
    names: { inter_node_traffic_sent_bytes: "sent_bytes_total", inter_node_traffic_received_bytes: "recv_bytes_total" },
  },
  {
    path: BUCKET_API,
    from: "bucket",
    names: { ...renamed("bucket_requests_", REQUESTS), ...renamed("bucket_", TRAFFIC) },
  },
  {
    path: "/bucket/replication",
    from: "bucket",
    names: renamed(
      "bucket_replication_",
      "sent_bytes sent_count total_failed_bytes total_failed_count last_hour_failed_bytes last_hour_failed_count " +
        `last_minute_failed_bytes last_minute_failed_count latency_ms ${PROXIED}`,
    ),
  },
  {
    path: "/cluster/erasure-set",
    from: "cluster",
    names: {
      cluster_write_quorum: "overall_write_quorum",
      cluster_health_status: "overall_health",
      cluster_health_erasure_set_status: "health",
      cluster_health_erasure_set_online_drives: "online_drives_count",
      cluster_health_erasure_set_healing_drives: "healing_drives_count",
      ...renamed("cluster_health_erasure_set_", "read_quorum write_quorum"),
      ...renamed("erasure_set_", "read_tolerance write_tolerance read_health write_health"),
    },
  },
  {
    path: "/cluster/health",
    from: "cluster",
    names: {
      cluster_drive_total: "drives_count",
      cluster_drive_online_total: "drives_online_count",
      cluster_drive_offline_total: "drives_offline_count",
      cluster_nodes_online_total: "nodes_online_count",
      cluster_nodes_offline_total: "nodes_offline_count",
      ...renamed("cluster_", CAPACITY),
    },
  },
  {
    path: "/cluster/usage/buckets",
    from: "bucket",
    names: {
      bucket_usage_total_bytes: "total_bytes",
      bucket_usage_object_total: "objects_count",
      bucket_usage_version_total: "versions_count",
      bucket_usage_deletemarker_total: "delete_markers_count",
      bucket_objects_size_distribution: "object_size_distribution",
      bucket_objects_version_distribution: "object_version_count_distribution",
    },
  },
  {
    path: "/cluster/usage/objects",
    from: "cluster",
    names: {
      cluster_usage_total_bytes: "total_bytes",
      cluster_usage_object_total: "count",
      cluster_usage_version_total: "versions_count",
      cluster_usage_deletemarker_total: "delete_markers_count",
      cluster_bucket_total: "buckets_count",
      cluster_objects_size_distribution: "size_distribution",
      cluster_objects_version_distribution: "version_count_distribution",
    },
  },
  { path: "/ilm", from: "node", names: renamed("node_ilm_", "expiry_pending_tasks versions_scanned") },
  {
    path: "/replication",
    from: "node",
    names: {
      node_replication_current_transfer_rate: "current_data_transfer_rate",
      node_replication_average_transfer_rate: "average_data_transfer_rate",
      node_replication_max_transfer_rate: "max_data_transfer_rate",
      ...renamed(
        "node_replication_",
        "current_active_workers last_minute_queued_bytes last_minute_queued_count recent_backlog_count " +
          "average_active_workers average_queued_bytes average_queued_count " +
          "max_active_workers max_queued_bytes max_queued_count",
      ),
    },
  },
  {
    path: "/notification",
    from: "node",
    names: renamed("notify_", "current_send_in_progress events_errors_total events_sent_total events_skipped_total"),
  },
  { path: "/system/cpu", from: "resource", names: { node_cpu_avg_load1: "load" } },
  {
    path: "/system/drive",
    from: "node",
    names: {
      node_drive_total: "count",
      node_drive_online_total: "online_count",
      node_drive_offline_total: "offline_count",
      node_drive_io_waiting: "waiting_io",
      node_drive_errors_timeout: "timeout_errors_total",
      node_drive_errors_ioerror: "io_errors_total",
      node_drive_errors_availability: "availability_errors_total",
      node_drive_latency_us: "api_latency_micros",
      ...renamed("node_drive_", "total_bytes used_bytes free_bytes free_inodes"),
    },
  },
  {
    path: "/system/memory",
    from: "resource",
    names: renamed("node_mem_", "total used free available buffers cache shared used_perc"),
  },
  {
    path: "/system/process",
    from: "node",
    names: {
      node_process_starttime_seconds: "start_time_seconds",
      ...renamed("node_process_", "cpu_total_seconds uptime_seconds resident_memory_bytes virtual_memory_bytes"),
      ...renamed("node_", "file_descriptor_open_total file_descriptor_limit_total go_routine_total"),
      ...renamed(
        "node_",
        "io_rchar_bytes io_wchar_bytes io_read_bytes io_write_bytes syscall_read_total syscall_write_total",
      ),
    },
  },
];

/** The group for Go's runtime. */
const MISSING_GROUPS = ["/debug/go"];

export interface V3Selection {
  readonly groups: readonly Group[];
  /** The bucket in a path like `/bucket/api/NAME`, or "". */
  readonly bucket: string;
}

/**
 * Returns the groups selected by a path under V3_PATH: "missing" if only MinIO has them, "unknown" if they do not exist
 * at all.
 */
export function selectV3(path: string): V3Selection | "missing" | "unknown" {
  const folder = path.endsWith("/") ? path : `${path}/`;
  const [, group, bucket = ""] = /^(\/bucket\/[a-z]+\/)([^/]+)\/$/.exec(folder) ?? [];
  const isSelected = (one: string): boolean => `${one}/`.startsWith(group ?? folder);

  const groups = GROUPS.filter((one) => isSelected(one.path));
  if (groups.length > 0) return { groups, bucket };
  return MISSING_GROUPS.some(isSelected) ? "missing" : "unknown";
}

export interface V3Labels {
  readonly server: string;
  /** Label `api` of version 2 → the operation's name. */
  readonly operations: ReadonlyMap<string, string>;
}

/** Returns families that take the metrics of one kind of version 2, and add those that are selected to `target`. */
export function translatedToV3(target: Families, kind: MetricsKind, selection: V3Selection, known: V3Labels): Families {
  const translate =
    (add: Family): Family =>
    (name, help, rows) => {
      for (const { path, from, names } of selection.groups) {
        const end = from === kind ? names[name.replace(/^(?:minio|sherd)_/, "")] : undefined;
        if (end === undefined) continue;

        const isOfBucket = path.startsWith("/bucket/");
        const shown = isOfBucket ? rows.filter(([labels]) => labels["bucket"] === selection.bucket) : rows;
        const relabeled = shown.map(([labels, value]) => [labelsOf(path, labels, known), value] as const);

        const addFamily = end === "ttfb_seconds_distribution" ? target.counter : add;
        addFamily(`minio${path.replace(/[/-]/g, "_")}_${end}`, help, relabeled);
      }
    };

  return { gauge: translate(target.gauge), counter: translate(target.counter) };
}

function labelsOf(path: string, labels: Labels, { server, operations }: V3Labels): Labels {
  const { api, pool, set, ...rest } = labels;
  if (pool !== undefined && set !== undefined) return { ...rest, pool_id: pool, set_id: set };
  if (path.startsWith("/cluster/")) return labels;
  if (path !== "/api/requests" && path !== BUCKET_API) return { ...labels, server };
  return { ...rest, ...(api === undefined ? {} : { name: operations.get(api) ?? api }), type: "s3", server };
}
