/**
 * Metrics renders the request counters and all metric sources in Prometheus' text format. It uses the names that
 * MinIO's dashboards expect (docs/s3.md §6.2, v2 names), and `sherd_*` for metrics that MinIO does not have. Each
 * scrape gets its own registry. Unknown values are omitted.
 */

import type { Clock } from "../../sys/clock.ts";
import {
  type DriveCallFacts,
  driveCallFamilies,
  type KmsFacts,
  kmsFamilies,
  lastActivityFamilies,
} from "../activity-families.ts";
import { type AlertFacts, alertFamilies } from "../alert-families.ts";
import { type BatchFacts, batchFamilies } from "../batch-families.ts";
import { eventFamilies, type TargetFacts } from "../event-families.ts";
import type { EventLoopLag } from "../event-loop-lag.ts";
import { type FlowFacts, flowFamilies } from "../flow-families.ts";
import { type LifecycleFacts, lifecycleFamilies, type TierFacts, tierFamilies } from "../lifecycle-families.ts";
import { type LogFacts, logFamilies } from "../log-families.ts";
import type { LongTurns } from "../long-turns.ts";
import { loopFamilies } from "../loop-families.ts";
import type { LoopFacts } from "../loops.ts";
import { type MaintenanceFacts, maintenanceFamilies } from "../maintenance-families.ts";
import { nodeFamilies, type OtherNodeFacts, refusalFamilies } from "../node-families.ts";
import { type ObserverFacts, observerFamilies } from "../observer-families.ts";
import { type PoolMoveFacts, poolFamilies } from "../pool-families.ts";
import { type QueueFacts, queueFamilies } from "../queue-families.ts";
import {
  bucketReplicationFamilies,
  nodeReplicationFamilies,
  type ReplicationFacts,
  replicationLagFamilies,
  siteReplicationFamilies,
} from "../replication-families.ts";
import { type SftpFacts, sftpFamilies } from "../sftp-families.ts";
import { type SiteFacts, siteFamilies } from "../site-families.ts";
import { type StoreFacts, storeFamilies, toleranceFamilies } from "../store-families.ts";
import {
  type BucketUsageFacts,
  bucketUsageFamilies,
  clusterUsageFamilies,
  type UsageFacts,
} from "../usage-families.ts";
import type { Families, Labels, MetricsKind, Row } from "./families.ts";
import { machineFamilies } from "./machine-families.ts";
import { mergeFamilies, type RecordedFamily, recordFamilies } from "./metric-totals.ts";
import { translatedToV3, type V3Selection } from "./metrics-v3.ts";
import type { ProcessUsage } from "./process-usage.ts";
import { newRegistry } from "./registry.ts";
import { type ApiCounter, RequestCounters, TTFB_SECONDS } from "./request-counters.ts";

const KINDS: ReadonlySet<string> = new Set<MetricsKind>(["node", "cluster", "bucket", "resource"]);
const PATH = "/minio/v2/metrics/";

/** Returns the kind of metrics that a request path asks for, or null for any other path. */
export function metricsKindOf(path: string): MetricsKind | null {
  if (path === "/minio/prometheus/metrics") return "cluster"; // the path before version 2
  const kind = path.startsWith(PATH) ? path.slice(PATH.length) : "";
  return KINDS.has(kind) ? (kind as MetricsKind) : null;
}

export interface DriveFacts {
  readonly endpoint: string;
  readonly poolIndex: number;
  readonly setIndex: number;
  readonly driveIndex: number;
  readonly online: boolean;
  /** True if the drive is on another node. */
  readonly isRemote?: boolean;
  /** The drives of its set that fail together with it, including itself. Default: 1. */
  readonly drivesOnDisk?: number;
  /** Its share of the file system. Null if the drive is offline. */
  readonly space: {
    readonly totalBytes: number;
    readonly freeBytes: number;
    readonly usedBytes: number;
    readonly freeInodes: number;
  } | null;
}
/** Health of the erasure sets, from `clusterHealth` in `erasure/set/health.ts`. */
export interface HealthFacts {
  readonly writable: boolean;
  readonly writeQuorum: number;
  readonly sets: readonly SetFacts[];
}
export interface SetFacts {
  readonly poolIndex: number;
  readonly setIndex: number;
  readonly drives: number;
  readonly online: number;
  readonly healing: number;
  readonly writeQuorum: number;
  readonly readQuorum: number;
  readonly writable: boolean;
}
/** State of a BlockPool. */
export interface BlockMemory {
  readonly lentBytes: number;
  readonly strayBytes: number;
  readonly capacityBytes: number;
}

export interface MetricSources {
  drives(): Promise<readonly DriveFacts[]>;
  health(): HealthFacts;
  process(): Promise<ProcessUsage>;
  /** `ofAllNodes`: counters are summed over the deployment. */
  replication(ofAllNodes: boolean): Promise<ReplicationFacts>;
  /** The other sites of site replication. */
  sites?(): readonly SiteFacts[];
  /** Contents of the buckets whose key indexes are complete. */
  bucketUsage(): Promise<readonly BucketUsageFacts[]>;
  /** The number of buckets and their contents together. Each is null if it is not known now. */
  contents(): Promise<{ readonly buckets: number; readonly usage: UsageFacts | null } | null>;
  /** Progress of the current drive rebuild, or null if none is running. */
  rebuild?(): { readonly keys: number; readonly healed: number; readonly bytes: number } | null;
  heal(): { readonly waiting: number; readonly healed: number; readonly failed: number; readonly dropped: number };
  /** Time of the last repair, in ms since the Unix epoch, or null if there was none. */
  healedMs(): number | null;
  /** Null if no KMS is configured. */
  kms(): Promise<KmsFacts | null>;
  readonly sftp?: { facts(): SftpFacts } | null;
  readonly alerts?: { facts(): AlertFacts };
  readonly batch?: { facts(): BatchFacts };
  readonly tiers?: { facts(): TierFacts };
  readonly observers?: { facts(): ObserverFacts };
  store?(): StoreFacts;
  readonly notifier?: { facts(): readonly TargetFacts[] };
  readonly lifecycle?: { facts(): LifecycleFacts };
  /** The queues of this process. */
  queues?(): readonly QueueFacts[];
  readonly loops?: { facts(): readonly LoopFacts[] };
  driveCalls(): readonly DriveCallFacts[];
  /** Facts about hints, scanner and scrub. Null if they do not run. */
  maintenance(): Promise<MaintenanceFacts | null>;
  /** Empty if there is a single pool. */
  pools(): Promise<readonly PoolMoveFacts[]>;
  nativePool(): {
    readonly threads: number;
    readonly idle: number;
    readonly waiting: number;
    readonly completed: number;
  };
  flows(): FlowFacts;
  blocks(): Readonly<Record<"writes" | "reads", BlockMemory>>;
  commitLogs(): readonly LogFacts[];
  otherNodes(): readonly OtherNodeFacts[];
  refusedNodeConnections(): number;
  groupSyncs(): { readonly syncs: number; readonly served: number };
}
export interface MetricsOptions {
  readonly sources: MetricSources;
  readonly clock: Clock;
  readonly lag: EventLoopLag;
  readonly turns: LongTurns;
  /** Value of the `server` label: host:port of this node. */
  readonly server: string;
  readonly version: string;
  /** Returns the `part` of all processes of the node, combined. Default: this is the only process. */
  readonly totals?: ((kind: PartKind) => Promise<readonly RecordedFamily[]>) | undefined;
}

/** The kinds of metrics that differ between the processes of a node. */
export type PartKind = Exclude<MetricsKind, "resource">;
/** Carries the names of operations between processes, for the labels of version 3. It is not exported. */
const OPERATIONS = "operations";

export class Metrics {
  readonly requests = new RequestCounters();
  /** Counts requests to the admin API and STS. */
  readonly adminRequests = new RequestCounters();
  private readonly startedMs: number;

  constructor(private readonly options: MetricsOptions) {
    this.startedMs = options.clock.nowMs();
  }

  async render(kind: MetricsKind): Promise<string> {
    const { registry, families } = await newRegistry();
    registry.setDefaultLabels({ server: this.options.server });
    await this.collectOfNode(kind, families, new Map());
    return await registry.metrics();
  }

  /** Renders groups of version 3. `asList`: a Markdown table of the names instead of the figures. */
  async renderV3(selection: V3Selection, asList: boolean): Promise<string> {
    const { registry, families } = await newRegistry();
    const operations = new Map([...this.requests.apis.keys()].map((api) => [labelOf(api), api]));
    for (const kind of new Set(selection.groups.map(({ from }) => from))) {
      const translated = translatedToV3(families, kind, selection, { server: this.options.server, operations });
      await this.collectOfNode(kind, translated, operations);
    }
    if (!asList) return await registry.metrics();
    const rows = (await registry.getMetricsAsJSON()).map(({ name, type, help, values }) => {
      const labels = Object.keys(values[0]?.labels ?? {}).join(",");
      return `| \`${name}\` | \`${type}\` | ${help} | \`${labels}\` |\n`;
    });
    return `| Name | Type | Help | Labels |\n| --- | --- | --- | --- |\n${rows.join("")}`;
  }

  /** What this process contributes to the metrics of its node. It leaves out most of what describes the store. */
  part(kind: PartKind): Promise<RecordedFamily[]> {
    return recordFamilies(async (families) => {
      families.counter(
        OPERATIONS,
        "",
        Array.from(this.requests.apis.keys(), (api) => [{ api }, 0]),
      );
      if (kind === "bucket") this.bucketFamilies(families);
      else await this.collect("node", families);
      if (kind === "cluster") refusalFamilies(families, this.options.sources.refusedNodeConnections());
    });
  }

  /** Adds the operations that other processes have counted to `operations`, before it reports any family. */
  private async collectOfNode(kind: MetricsKind, families: Families, operations: Map<string, string>): Promise<void> {
    const { totals } = this.options;
    if (totals === undefined || kind === "resource") return await this.collect(kind, families);
    const [own, ofAll] = await Promise.all([recordFamilies((into) => this.collect(kind, into)), totals(kind)]);
    const merged = mergeFamilies([...own, ...ofAll], (_, total) => total);
    for (const [{ api = "" }] of merged.find(({ name }) => name === OPERATIONS)?.rows ?? [])
      operations.set(labelOf(api), api);
    for (const { type, name, help, rows } of merged) if (name !== OPERATIONS) families[type](name, help, rows);
  }

  private async collect(kind: MetricsKind, families: Families): Promise<void> {
    if (kind === "bucket") {
      this.bucketFamilies(families);
      bucketUsageFamilies(families, await this.options.sources.bucketUsage());
      bucketReplicationFamilies(families, await this.options.sources.replication(true));
    } else if (kind === "resource") machineFamilies(families, await this.options.sources.process());
    else {
      const [drives, usage] = await Promise.all([this.options.sources.drives(), this.options.sources.process()]);
      this.requestFamilies(families);
      this.adminFamilies(families);
      driveFamilies(families, drives, kind);
      driveCallFamilies(families, this.options.sources.driveCalls());
      this.processFamilies(families, usage);
      this.ownFamilies(families);
      const maintenance = await this.options.sources.maintenance();
      const nowMs = this.options.clock.nowMs();
      if (maintenance !== null) maintenanceFamilies(families, maintenance, nowMs);
      const scanned = (maintenance?.scan.sets ?? []).flatMap(({ endedMs }) => (endedMs === null ? [] : [endedMs]));
      const scannedMs = scanned.length === 0 ? null : Math.max(...scanned);
      lastActivityFamilies(families, { scannedMs, healedMs: this.options.sources.healedMs() }, nowMs);
      const lifecycle = this.options.sources.lifecycle?.facts();
      if (lifecycle !== undefined) lifecycleFamilies(families, lifecycle);
      if (this.options.sources.sftp) sftpFamilies(families, this.options.sources.sftp.facts());
      alertFamilies(families, this.options.sources.alerts?.facts() ?? []);
      batchFamilies(families, this.options.sources.batch?.facts() ?? []);
      const tiers = this.options.sources.tiers?.facts();
      if (tiers !== undefined) tierFamilies(families, tiers);
      const kms = await this.options.sources.kms();
      if (kms !== null) kmsFamilies(families, kms);
      logFamilies(families, this.options.sources.commitLogs());
      const replication = await this.options.sources.replication(false);
      nodeReplicationFamilies(families, replication);
      const [observed, store] = [this.options.sources.observers?.facts(), this.options.sources.store?.()];
      if (observed !== undefined) observerFamilies(families, observed);
      if (store !== undefined) storeFamilies(families, store);
      eventFamilies(families, this.options.sources.notifier?.facts() ?? []);
      siteFamilies(families, this.options.sources.sites?.() ?? []);
      queueFamilies(families, this.options.sources.queues?.() ?? []);
      loopFamilies(families, this.options.sources.loops?.facts() ?? []);
      if (kind === "cluster") {
        poolFamilies(families, await this.options.sources.pools());
        const { sources } = this.options;
        const hasSites = (sources.sites?.() ?? []).length > 0;
        const ofAllNodes = hasSites || replication.targets.length > 0 ? await sources.replication(true) : replication;
        replicationLagFamilies(families, ofAllNodes);
        if (hasSites) siteReplicationFamilies(families, ofAllNodes);
        const { buckets = null, usage: used = null } = (await sources.contents()) ?? {};
        clusterFamilies(families, drives, { health: sources.health(), buckets });
        toleranceFamilies(families, sources.health().sets);
        nodeFamilies(families, sources.otherNodes(), sources.refusedNodeConnections());
        if (used !== null) clusterUsageFamilies(families, used);
      }
    }
  }

  private requestFamilies({ gauge, counter }: Families): void {
    const { apis, rejected, bytesIn, bytesOut } = this.requests;
    const each = (of: (c: ApiCounter) => number): Row[] =>
      [...apis].map(([api, c]) => [{ api: labelOf(api) }, of(c)] as const);
    const NAME = "minio_s3_requests";
    counter(
      `${NAME}_total`,
      "Completed S3 requests",
      each((c) => c.total),
    );
    counter(
      `${NAME}_errors_total`,
      "S3 requests that ended with 4xx or 5xx, except for a 404 that says that a setting is not set",
      each((c) => c.errors4xx + c.errors5xx),
    );
    counter(
      `${NAME}_4xx_errors_total`,
      "S3 requests that ended with 4xx, except for a 404 that says that a setting is not set",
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
    for (const reason of ["auth", "header", "timestamp", "invalid"] as const)
      counter(`${NAME}_rejected_${reason}_total`, `Requests rejected, reason: ${reason}`, [[{}, rejected[reason]]]);
    gauge(
      `${NAME}_ttfb_seconds_distribution`,
      "Cumulative distribution of the time to first byte",
      distribution(apis, {}),
    );
    counter("minio_s3_traffic_received_bytes", "Bytes of request bodies", [[{}, bytesIn]]);
    counter("minio_s3_traffic_sent_bytes", "Bytes of response bodies", [[{}, bytesOut]]);
  }

  private adminFamilies({ gauge, counter }: Families): void {
    const { apis } = this.adminRequests;
    const each = (of: (c: ApiCounter) => number): Row[] =>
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
    gauge(
      "sherd_admin_requests_ttfb_seconds_distribution",
      "Cumulative distribution of the time to first byte of admin API and STS requests",
      distribution(apis, {}),
    );
  }

  private bucketFamilies({ gauge, counter }: Families): void {
    const buckets = [...this.requests.buckets];
    const each = (of: (c: ApiCounter) => number): Row[] =>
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
      "S3 requests of the bucket that ended with 4xx, except for a 404 that says that a setting is not set",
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
      [[{}, this.requests.bucketsLeftOut]],
    );
  }

  private processFamilies({ gauge, counter }: Families, usage: ProcessUsage): void {
    counter("minio_node_process_cpu_total_seconds", "CPU time of the process, user and system", [
      [{}, usage.cpuSeconds],
    ]);
    gauge("minio_node_process_resident_memory_bytes", "Resident memory", [[{}, usage.residentBytes]]);
    gauge("minio_node_process_virtual_memory_bytes", "Virtual memory", [[{}, usage.virtualBytes]]);
    gauge("minio_node_process_starttime_seconds", "Process start time, as a Unix timestamp", [
      [{}, this.startedMs / 1000],
    ]);
    gauge("minio_node_process_uptime_seconds", "Process uptime in seconds", [
      [{}, (this.options.clock.nowMs() - this.startedMs) / 1000],
    ]);
    gauge("minio_node_file_descriptor_open_total", "Open files", [[{}, usage.openFiles]]);
    gauge("minio_node_file_descriptor_limit_total", "Limit on open file descriptors", [[{}, usage.openFilesMax]]);
    counter("minio_node_syscall_read_total", "Read system calls", [[{}, usage.io.get("syscr")]]);
    counter("minio_node_syscall_write_total", "Write system calls", [[{}, usage.io.get("syscw")]]);
    counter("minio_node_io_rchar_bytes", "Bytes read, cache included", [[{}, usage.io.get("rchar")]]);
    counter("minio_node_io_wchar_bytes", "Bytes written, cache included", [[{}, usage.io.get("wchar")]]);
    counter("minio_node_io_read_bytes", "Bytes read from storage", [[{}, usage.io.get("read_bytes")]]);
    counter("minio_node_io_write_bytes", "Bytes written to storage", [[{}, usage.io.get("write_bytes")]]);
    gauge("sherd_process_resident_memory_peak_bytes", "Peak resident memory since startup", [
      [{}, usage.residentPeakBytes],
    ]);
    gauge("sherd_process_threads", "Threads of the process", [[{}, usage.threads]]);
    gauge("minio_node_go_routine_total", "Threads of the process, under the name that MinIO's dashboards use", [
      [{}, usage.threads],
    ]);
    gauge("minio_software_version_info", "Version of the server", [[{ version: this.options.version }, 1]]);
  }

  private ownFamilies(families: Families): void {
    const { gauge, counter } = families;
    const { sources, lag, turns } = this.options;
    const heal = sources.heal();
    counter("minio_heal_objects_total", "Objects for which a heal was attempted", [[{}, heal.healed + heal.failed]]);
    counter("minio_heal_objects_heal_total", "Objects repaired", [[{}, heal.healed]]);
    counter("minio_heal_objects_errors_total", "Objects whose repair failed", [[{}, heal.failed]]);
    const rebuild = sources.rebuild?.() ?? { keys: 0, healed: 0, bytes: 0 };
    gauge("sherd_rebuild_objects", "Objects examined by the current drive rebuild; 0 if none is running", [
      [{}, rebuild.keys],
    ]);
    gauge("sherd_rebuild_objects_written", "Objects that the rebuild has written to drives", [[{}, rebuild.healed]]);
    gauge("sherd_rebuild_bytes", "Bytes that the rebuild has written to drives", [[{}, rebuild.bytes]]);
    gauge("sherd_heal_queue_length", "Damaged keys waiting to be healed", [[{}, heal.waiting]]);
    counter("sherd_heal_dropped_total", "Damage reports dropped because the heal queue was full", [[{}, heal.dropped]]);
    gauge("sherd_event_loop_lag_seconds", "Most recent event loop lag", [[{}, lag.lastSeconds]]);
    gauge("sherd_event_loop_lag_max_seconds", "Maximum event loop lag over the last minute", [[{}, lag.maxSeconds]]);
    turns.families(families);
    const pool = sources.nativePool();
    gauge("sherd_native_pool_threads", "Threads of the native pool", [
      [{ state: "busy" }, pool.threads - pool.idle],
      [{ state: "idle" }, pool.idle],
    ]);
    gauge("sherd_native_pool_waiting", "Tasks waiting for a thread", [[{}, pool.waiting]]);
    counter("sherd_native_pool_tasks_total", "Tasks done by the native pool", [[{}, pool.completed]]);
    flowFamilies(families, sources.flows());
    const blocks = sources.blocks();
    const each = (of: keyof BlockMemory): Row[] => [
      [{ pool: "writes" }, blocks.writes[of]],
      [{ pool: "reads" }, blocks.reads[of]],
    ];
    gauge("sherd_block_pool_used_bytes", "Block buffer memory in use", each("lentBytes"));
    gauge("sherd_block_pool_stuck_bytes", "Block buffer memory held only by hung drives", each("strayBytes"));
    gauge("sherd_block_pool_capacity_bytes", "Limit on block buffer memory", each("capacityBytes"));
    const syncs = sources.groupSyncs();
    counter("sherd_group_syncs_total", "File system syncs issued by group commit", [[{}, syncs.syncs]]);
    counter("sherd_group_sync_callers_total", "Callers served by group commit syncs", [[{}, syncs.served]]);
  }
}

/** Returns the label for an operation. MinIO writes it in lower case. */
function labelOf(api: string): string {
  return api.toLowerCase();
}

function distribution(apis: ReadonlyMap<string, ApiCounter>, labels: Labels): Row[] {
  return [...apis].flatMap(([api, { slots }]) => {
    let sum = 0;
    return [...slots].map(
      (count, i): Row => [
        { ...labels, api: labelOf(api), le: i < TTFB_SECONDS.length ? String(TTFB_SECONDS[i]) : "+Inf" },
        (sum += count),
      ],
    );
  });
}

/** The cluster metrics include the capacity of every drive, because they may be the only ones that are scraped. */
function driveFamilies({ gauge }: Families, all: readonly DriveFacts[], kind: MetricsKind): void {
  const drives = all.filter((d) => d.isRemote !== true);
  const online = drives.filter((d) => d.online).length;
  const each = (of: (space: NonNullable<DriveFacts["space"]>) => number): Row[] =>
    (kind === "cluster" ? all : drives).map((d) => [driveLabels(d), d.space === null ? null : of(d.space)]);
  gauge("minio_node_drive_total", "Drives of this node", [[{}, drives.length]]);
  gauge("minio_node_drive_online_total", "Online drives on this node", [[{}, online]]);
  gauge("minio_node_drive_offline_total", "Offline drives on this node", [[{}, drives.length - online]]);
  gauge(
    "minio_node_drive_total_bytes",
    "Size of the drive. Drives on one file system have equal shares of it",
    each((s) => s.totalBytes),
  );
  gauge(
    "minio_node_drive_used_bytes",
    "Used bytes on the drive",
    each((s) => s.usedBytes),
  );
  gauge(
    "minio_node_drive_free_bytes",
    "Free bytes on the drive",
    each((s) => s.freeBytes),
  );
  gauge(
    "minio_node_drive_free_inodes",
    "Free inodes of the drive",
    each((s) => s.freeInodes),
  );
  gauge(
    "sherd_drive_set_drives_on_disk",
    "Drives of the same set on this drive's disk, which fail together",
    (kind === "cluster" ? all : drives).map((d) => [driveLabels(d), d.drivesOnDisk ?? 1]),
  );
}

function driveLabels(d: DriveFacts): Labels {
  return {
    drive: d.endpoint,
    pool_index: String(d.poolIndex),
    set_index: String(d.setIndex),
    drive_index: String(d.driveIndex),
  };
}

function clusterFamilies(
  { gauge }: Families,
  drives: readonly DriveFacts[],
  facts: { readonly health: HealthFacts; readonly buckets: number | null },
): void {
  const { health } = facts;
  const online = drives.filter((d) => d.online).length;
  const share = (d: DriveFacts): number => {
    const set = health.sets.find((s) => s.poolIndex === d.poolIndex && s.setIndex === d.setIndex);
    return set === undefined ? 1 : set.readQuorum / set.drives; // k of n shards are data
  };
  const sum = (of: (d: DriveFacts) => number): Row[] => [
    [{}, Math.floor(drives.reduce((total, d) => total + of(d), 0))],
  ];
  gauge(
    "minio_cluster_capacity_raw_total_bytes",
    "Raw capacity of all drives",
    sum((d) => d.space?.totalBytes ?? 0),
  );
  gauge(
    "minio_cluster_capacity_raw_free_bytes",
    "Raw free bytes on all drives",
    sum((d) => d.space?.freeBytes ?? 0),
  );
  gauge(
    "minio_cluster_capacity_usable_total_bytes",
    "Usable capacity of all drives, excluding parity",
    sum((d) => (d.space?.totalBytes ?? 0) * share(d)),
  );
  gauge(
    "minio_cluster_capacity_usable_free_bytes",
    "Usable free bytes on all drives, excluding parity",
    sum((d) => (d.space?.freeBytes ?? 0) * share(d)),
  );
  gauge("minio_cluster_drive_total", "Drives of the cluster", [[{}, drives.length]]);
  gauge("minio_cluster_drive_online_total", "Online drives", [[{}, online]]);
  gauge("minio_cluster_drive_offline_total", "Offline drives", [[{}, drives.length - online]]);
  gauge("minio_cluster_bucket_total", "Buckets", [[{}, facts.buckets]]);
  gauge("minio_cluster_health_status", "1 if every erasure set has a write quorum", [[{}, health.writable ? 1 : 0]]);
  gauge("minio_cluster_write_quorum", "Largest write quorum of any set", [[{}, health.writeQuorum]]);
  const sets = (of: (s: SetFacts) => number): Row[] =>
    health.sets.map((s) => [{ pool: String(s.poolIndex), set: String(s.setIndex) }, of(s)]);
  const NAME = "minio_cluster_health_erasure_set";
  gauge(
    `${NAME}_status`,
    "1 if the set has a write quorum",
    sets((s) => (s.writable ? 1 : 0)),
  );
  gauge(
    `${NAME}_online_drives`,
    "Online drives in the set",
    sets((s) => s.online),
  );
  gauge(
    `${NAME}_healing_drives`,
    "Drives of the set that are being rebuilt",
    sets((s) => s.healing),
  );
  gauge(
    `${NAME}_read_quorum`,
    "Read quorum of the set",
    sets((s) => s.readQuorum),
  );
  gauge(
    `${NAME}_write_quorum`,
    "Write quorum of the set",
    sets((s) => s.writeQuorum),
  );
}
