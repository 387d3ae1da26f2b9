/**
 * Metrics renders request counters and the facts of all sources in Prometheus' text format. Names are those that
 * MinIO's dashboards use (docs/s3.md §6.2, v2 names), and `sherd_*` for facts that MinIO does not have. Each scrape
 * gets its own registry. Unknown values are left out.
 */
import type { Counter, Gauge, Registry } from "prom-client";
import type { Clock } from "../sys/clock.ts";
import {
  type DriveCallFacts,
  driveCallFamilies,
  type KmsFacts,
  kmsFamilies,
  lastActivityFamilies,
} from "./activity-families.ts";
import type { EventLoopLag } from "./event-loop-lag.ts";
import { type LogFacts, logFamilies } from "./log-families.ts";
import type { LongTurns } from "./long-turns.ts";
import { type MaintenanceFacts, maintenanceFamilies } from "./maintenance-families.ts";
import { translatedToV3, type V3Selection } from "./metrics-v3.ts";
import { nodeFamilies, type OtherNodeFacts } from "./node-families.ts";
import type { ProcessUsage } from "./process-usage.ts";
import { type ApiCounter, RequestCounters, TTFB_SECONDS } from "./request-counters.ts";
import { type BucketUsageFacts, bucketUsageFamilies, clusterUsageFamilies, type UsageFacts } from "./usage-families.ts";

export type MetricsKind = "node" | "cluster" | "bucket" | "resource";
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
  /** True if another node has the drive. */
  readonly isRemote?: boolean;
  /** Null if the drive does not answer. */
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
  /** Contents of the buckets whose key indexes are complete. */
  bucketUsage(): Promise<readonly BucketUsageFacts[]>;
  /** The number of buckets and their contents together. Each is null if it is not known now. */
  contents(): Promise<{ readonly buckets: number; readonly usage: UsageFacts | null } | null>;
  /** Progress of the rebuild of empty drives. Null if none is under way. */
  rebuild?(): { readonly keys: number; readonly healed: number; readonly bytes: number } | null;
  heal(): { readonly waiting: number; readonly healed: number; readonly failed: number; readonly dropped: number };
  /** When an object was repaired last, in ms since 1970. Null if none was. */
  healedMs(): number | null;
  /** Null if no KMS is configured. */
  kms(): Promise<KmsFacts | null>;
  driveCalls(): readonly DriveCallFacts[];
  /** Facts about debts, scanner and scrub. Null if they do not run. */
  maintenance(): Promise<MaintenanceFacts | null>;
  nativePool(): {
    readonly threads: number;
    readonly idle: number;
    readonly waiting: number;
    readonly completed: number;
  };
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
}

export type Labels = Readonly<Record<string, string>>;
export type Row = readonly [labels: Labels, value: number | null | undefined];
export type Family = (name: string, help: string, rows: readonly Row[]) => void;
export interface Families {
  readonly gauge: Family;
  readonly counter: Family;
}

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
    await this.collect(kind, families);
    return await registry.metrics();
  }

  /** Renders groups of version 3. `asList`: a Markdown table of the names instead of the figures. */
  async renderV3(selection: V3Selection, asList: boolean): Promise<string> {
    const { registry, families } = await newRegistry();
    const operations = new Map([...this.requests.apis.keys()].map((api) => [labelOf(api), api]));
    for (const kind of new Set(selection.groups.map(({ from }) => from)))
      await this.collect(kind, translatedToV3(families, kind, selection, { server: this.options.server, operations }));
    if (!asList) return await registry.metrics();
    const rows = (await registry.getMetricsAsJSON()).map(({ name, type, help, values }) => {
      const labels = Object.keys(values[0]?.labels ?? {}).join(",");
      return `| \`${name}\` | \`${type}\` | ${help} | \`${labels}\` |\n`;
    });
    return `| Name | Type | Help | Labels |\n| --- | --- | --- | --- |\n${rows.join("")}`;
  }

  private async collect(kind: MetricsKind, families: Families): Promise<void> {
    if (kind === "bucket") {
      this.bucketFamilies(families);
      bucketUsageFamilies(families, await this.options.sources.bucketUsage());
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
      const kms = await this.options.sources.kms();
      if (kms !== null) kmsFamilies(families, kms);
      logFamilies(families, this.options.sources.commitLogs());
      if (kind === "cluster") {
        const { sources } = this.options;
        const { buckets = null, usage: used = null } = (await sources.contents()) ?? {};
        clusterFamilies(families, drives, { health: sources.health(), buckets });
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
      "S3 requests that have ended",
      each((c) => c.total),
    );
    counter(
      `${NAME}_errors_total`,
      "S3 requests that ended with 4xx or 5xx",
      each((c) => c.errors4xx + c.errors5xx),
    );
    counter(
      `${NAME}_4xx_errors_total`,
      "S3 requests that ended with 4xx",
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
      "S3 requests being worked on",
      each((c) => c.inflight),
    );
    for (const reason of ["auth", "header", "timestamp", "invalid"] as const)
      counter(`${NAME}_rejected_${reason}_total`, `Requests turned away: ${reason}`, [[{}, rejected[reason]]]);
    gauge(
      `${NAME}_ttfb_seconds_distribution`,
      "Requests by the time to the first byte of the answer, cumulative",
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
      "Requests to the admin API and STS that have ended",
      each((c) => c.total),
    );
    counter(
      "sherd_admin_requests_errors_total",
      "Requests to the admin API and STS that ended with 4xx or 5xx",
      each((c) => c.errors4xx + c.errors5xx),
    );
    gauge(
      "sherd_admin_requests_ttfb_seconds_distribution",
      "Requests to the admin API and STS by the time to the first byte of the answer, cumulative",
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
      "S3 requests of the bucket that have ended",
      each((c) => c.total),
    );
    gauge(
      `${NAME}_inflight_total`,
      "S3 requests of the bucket being worked on",
      each((c) => c.inflight),
    );
    counter(
      `${NAME}_4xx_errors_total`,
      "S3 requests of the bucket that ended with 4xx",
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
      "Requests of the bucket by the time to the first byte, cumulative",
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
      "Requests of buckets beyond those that have counters of their own",
      [[{}, this.requests.bucketsLeftOut]],
    );
  }

  private processFamilies({ gauge, counter }: Families, usage: ProcessUsage): void {
    counter("minio_node_process_cpu_total_seconds", "CPU time of the process, user and system", [
      [{}, usage.cpuSeconds],
    ]);
    gauge("minio_node_process_resident_memory_bytes", "Resident memory", [[{}, usage.residentBytes]]);
    gauge("minio_node_process_virtual_memory_bytes", "Virtual memory", [[{}, usage.virtualBytes]]);
    gauge("minio_node_process_starttime_seconds", "Start time in seconds since 1970", [[{}, this.startedMs / 1000]]);
    gauge("minio_node_process_uptime_seconds", "Seconds since the start", [
      [{}, (this.options.clock.nowMs() - this.startedMs) / 1000],
    ]);
    gauge("minio_node_file_descriptor_open_total", "Open files", [[{}, usage.openFiles]]);
    gauge("minio_node_file_descriptor_limit_total", "Most files that may be open", [[{}, usage.openFilesMax]]);
    counter("minio_node_syscall_read_total", "Read system calls", [[{}, usage.io.get("syscr")]]);
    counter("minio_node_syscall_write_total", "Write system calls", [[{}, usage.io.get("syscw")]]);
    counter("minio_node_io_rchar_bytes", "Bytes read, cache included", [[{}, usage.io.get("rchar")]]);
    counter("minio_node_io_wchar_bytes", "Bytes written, cache included", [[{}, usage.io.get("wchar")]]);
    counter("minio_node_io_read_bytes", "Bytes read from storage", [[{}, usage.io.get("read_bytes")]]);
    counter("minio_node_io_write_bytes", "Bytes written to storage", [[{}, usage.io.get("write_bytes")]]);
    gauge("sherd_process_resident_memory_peak_bytes", "Greatest resident memory since the start", [
      [{}, usage.residentPeakBytes],
    ]);
    gauge("sherd_process_threads", "Threads of the process", [[{}, usage.threads]]);
    gauge("minio_node_go_routine_total", "Threads of the process, for dashboards of MinIO", [[{}, usage.threads]]);
    gauge("minio_software_version_info", "Version of the server", [[{ version: this.options.version }, 1]]);
  }

  private ownFamilies(families: Families): void {
    const { gauge, counter } = families;
    const { sources, lag, turns } = this.options;
    const heal = sources.heal();
    counter("minio_heal_objects_total", "Objects that a repair looked at", [[{}, heal.healed + heal.failed]]);
    counter("minio_heal_objects_heal_total", "Objects repaired", [[{}, heal.healed]]);
    counter("minio_heal_objects_errors_total", "Objects whose repair failed", [[{}, heal.failed]]);
    const rebuild = sources.rebuild?.() ?? { keys: 0, healed: 0, bytes: 0 };
    gauge("sherd_rebuild_objects", "Objects that the rebuild of drives has examined; 0 = no rebuild", [
      [{}, rebuild.keys],
    ]);
    gauge("sherd_rebuild_objects_given", "Objects that the rebuild has written to drives", [[{}, rebuild.healed]]);
    gauge("sherd_rebuild_bytes", "Bytes that the rebuild has written to drives", [[{}, rebuild.bytes]]);
    gauge("sherd_heal_queue_length", "Damaged keys that wait for repair", [[{}, heal.waiting]]);
    counter("sherd_heal_dropped_total", "Reports of damage that found the queue full", [[{}, heal.dropped]]);
    gauge("sherd_event_loop_lag_seconds", "How late the last probe of the JavaScript thread ran", [
      [{}, lag.lastSeconds],
    ]);
    gauge("sherd_event_loop_lag_max_seconds", "The greatest lag of the last minute", [[{}, lag.maxSeconds]]);
    turns.families(families);
    const pool = sources.nativePool();
    gauge("sherd_native_pool_threads", "Threads of the native pool", [
      [{ state: "busy" }, pool.threads - pool.idle],
      [{ state: "idle" }, pool.idle],
    ]);
    gauge("sherd_native_pool_waiting", "Tasks that wait for a thread", [[{}, pool.waiting]]);
    counter("sherd_native_pool_tasks_total", "Tasks done by the native pool", [[{}, pool.completed]]);
    const blocks = sources.blocks();
    const each = (of: keyof BlockMemory): Row[] => [
      [{ pool: "writes" }, blocks.writes[of]],
      [{ pool: "reads" }, blocks.reads[of]],
    ];
    gauge("sherd_block_pool_lent_bytes", "Block memory in use", each("lentBytes"));
    gauge("sherd_block_pool_stray_bytes", "Block memory that only hanging drives hold", each("strayBytes"));
    gauge("sherd_block_pool_capacity_bytes", "Block memory that may be in use", each("capacityBytes"));
    const syncs = sources.groupSyncs();
    counter("sherd_group_syncs_total", "Syncs of file systems", [[{}, syncs.syncs]]);
    counter("sherd_group_sync_callers_total", "Callers that these syncs served", [[{}, syncs.served]]);
  }
}

async function newRegistry(): Promise<{ readonly registry: Registry; readonly families: Families }> {
  // prom-client is loaded at the first scrape. It costs 70 ms and 18 MB, which a server without scrapes saves.
  const { Registry, Gauge, Counter } = await import("prom-client");
  const registry = new Registry();
  return { registry, families: familiesOf(registry, { Gauge, Counter }) };
}

/**
 * Returns functions that add a metric family to `registry`. Rows without a value are left out, and so are families
 * without rows.
 */
function familiesOf(registry: Registry, types: { Gauge: typeof Gauge; Counter: typeof Counter }): Families {
  const known = (rows: readonly Row[]): (readonly [Labels, number])[] =>
    rows.flatMap(([labels, value]) => (value === null || value === undefined ? [] : [[labels, value] as const]));
  const settings = (name: string, help: string, rows: readonly (readonly [Labels, number])[]) => ({
    name,
    help,
    labelNames: Object.keys(rows[0]?.[0] ?? {}),
    registers: [registry],
  });
  return {
    gauge(name, help, rows) {
      const told = known(rows);
      const metric = told.length === 0 ? null : new types.Gauge<string>(settings(name, help, told));
      for (const [labels, value] of told) metric?.set(labels, value);
    },
    counter(name, help, rows) {
      const told = known(rows);
      const metric = told.length === 0 ? null : new types.Counter<string>(settings(name, help, told));
      for (const [labels, value] of told) metric?.inc(labels, value);
    },
  };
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

/** The metrics of the cluster show the space of all drives, because they may be the only ones that are collected. */
function driveFamilies({ gauge }: Families, all: readonly DriveFacts[], kind: MetricsKind): void {
  const drives = all.filter((d) => d.isRemote !== true);
  const online = drives.filter((d) => d.online).length;
  const each = (of: (space: NonNullable<DriveFacts["space"]>) => number): Row[] =>
    (kind === "cluster" ? all : drives).map((d) => [driveLabels(d), d.space === null ? null : of(d.space)]);
  gauge("minio_node_drive_total", "Drives of this node", [[{}, drives.length]]);
  gauge("minio_node_drive_online_total", "Drives of this node that answer", [[{}, online]]);
  gauge("minio_node_drive_offline_total", "Drives of this node that do not answer", [[{}, drives.length - online]]);
  gauge(
    "minio_node_drive_total_bytes",
    "Size of the drive",
    each((s) => s.totalBytes),
  );
  gauge(
    "minio_node_drive_used_bytes",
    "Used on the drive",
    each((s) => s.usedBytes),
  );
  gauge(
    "minio_node_drive_free_bytes",
    "Free on the drive",
    each((s) => s.freeBytes),
  );
  gauge(
    "minio_node_drive_free_inodes",
    "Free inodes of the drive",
    each((s) => s.freeInodes),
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
    "Size of all drives",
    sum((d) => d.space?.totalBytes ?? 0),
  );
  gauge(
    "minio_cluster_capacity_raw_free_bytes",
    "Free on all drives",
    sum((d) => d.space?.freeBytes ?? 0),
  );
  gauge(
    "minio_cluster_capacity_usable_total_bytes",
    "Size of all drives without parity",
    sum((d) => (d.space?.totalBytes ?? 0) * share(d)),
  );
  gauge(
    "minio_cluster_capacity_usable_free_bytes",
    "Free on all drives without parity",
    sum((d) => (d.space?.freeBytes ?? 0) * share(d)),
  );
  gauge("minio_cluster_drive_total", "Drives of the cluster", [[{}, drives.length]]);
  gauge("minio_cluster_drive_online_total", "Drives that answer", [[{}, online]]);
  gauge("minio_cluster_drive_offline_total", "Drives that do not answer", [[{}, drives.length - online]]);
  gauge("minio_cluster_bucket_total", "Buckets", [[{}, facts.buckets]]);
  gauge("minio_cluster_health_status", "1 = every erasure set can be written", [[{}, health.writable ? 1 : 0]]);
  gauge("minio_cluster_write_quorum", "Drives that a write needs, the most of any set", [[{}, health.writeQuorum]]);
  const sets = (of: (s: SetFacts) => number): Row[] =>
    health.sets.map((s) => [{ pool: String(s.poolIndex), set: String(s.setIndex) }, of(s)]);
  const NAME = "minio_cluster_health_erasure_set";
  gauge(
    `${NAME}_status`,
    "1 = the set can be written",
    sets((s) => (s.writable ? 1 : 0)),
  );
  gauge(
    `${NAME}_online_drives`,
    "Drives of the set that answer",
    sets((s) => s.online),
  );
  gauge(
    `${NAME}_healing_drives`,
    "Drives of the set that are being rebuilt",
    sets((s) => s.healing),
  );
  gauge(
    `${NAME}_read_quorum`,
    "Drives that a read needs",
    sets((s) => s.readQuorum),
  );
  gauge(
    `${NAME}_write_quorum`,
    "Drives that a write needs",
    sets((s) => s.writeQuorum),
  );
}

function machineFamilies({ gauge }: Families, usage: ProcessUsage): void {
  const memory = (name: string): number | undefined => usage.memory.get(name);
  const [total, available] = [memory("MemTotal"), memory("MemAvailable")];
  gauge("minio_node_mem_total", "Memory of the machine in bytes", [[{}, total]]);
  gauge("minio_node_mem_available", "Memory available in bytes", [[{}, available]]);
  gauge("minio_node_mem_free", "Memory free in bytes", [[{}, memory("MemFree")]]);
  gauge("minio_node_mem_buffers", "Memory in buffers in bytes", [[{}, memory("Buffers")]]);
  gauge("minio_node_mem_cache", "Memory in the page cache in bytes", [[{}, memory("Cached")]]);
  gauge("minio_node_mem_shared", "Memory shared in bytes", [[{}, memory("Shmem")]]);
  if (total !== undefined && available !== undefined) {
    gauge("minio_node_mem_used", "Memory used in bytes", [[{}, total - available]]);
    gauge("minio_node_mem_used_perc", "Memory used in percent", [[{}, (100 * (total - available)) / total]]);
  }
  for (const [i, minutes] of [1, 5, 15].entries())
    gauge(`minio_node_cpu_avg_load${minutes}`, `Load of the last ${minutes} min`, [[{}, usage.load[i]]]);
}
