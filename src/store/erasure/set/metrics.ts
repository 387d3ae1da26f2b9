/** Metrics of the erasure sets: their drives, capacity, health and parity, mostly under MinIO's names. */
import type { Families, Labels, MetricRow, MetricsKind } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { ClusterHealth, SetHealth } from "./health.ts";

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

/** State of a BlockPool. */
interface BlockMemory {
  readonly lentBytes: number;
  readonly strayBytes: number;
  readonly capacityBytes: number;
}

export interface SetSources {
  drives(): Promise<readonly DriveFacts[]>;
  health(): ClusterHealth;
  parity(): { readonly standardParity: number; readonly reducedParity: number };
  readonly blocks: Readonly<Record<"writes" | "reads", BlockMemory>>;
}

export function addSetMetrics(metrics: Metrics, sources: SetSources): void {
  metrics.add("node", async (families, kind) => {
    parityFamilies(families, sources);
    blockFamilies(families, sources);

    const drives = await sources.drives();
    driveFamilies(families, drives, kind);
    if (kind !== "cluster") return;

    const health = sources.health();
    capacityFamilies(families, drives, health);
    healthFamilies(families, health);
    toleranceFamilies(families, health.sets);
  });
}

function parityFamilies({ gauge }: Families, sources: SetSources): void {
  const { standardParity, reducedParity } = sources.parity();
  gauge("minio_node_storage_class_standard_parity", "Parity of the class STANDARD", [[{}, standardParity]]);
  gauge("minio_node_storage_class_rrs_parity", "Parity of the class REDUCED_REDUNDANCY", [[{}, reducedParity]]);
}

function blockFamilies({ gauge }: Families, { blocks }: SetSources): void {
  const each = (of: keyof BlockMemory): MetricRow[] => [
    [{ pool: "writes" }, blocks.writes[of]],
    [{ pool: "reads" }, blocks.reads[of]],
  ];
  gauge("sherd_block_pool_used_bytes", "Block buffer memory in use", each("lentBytes"));
  gauge("sherd_block_pool_stuck_bytes", "Block buffer memory held only by hung drives", each("strayBytes"));
  gauge("sherd_block_pool_capacity_bytes", "Limit on block buffer memory", each("capacityBytes"));
}

/**
 * Adds the metrics of the drives. The cluster metrics include the capacity of every drive, because they may be the only
 * ones that are scraped.
 */
function driveFamilies({ gauge }: Families, all: readonly DriveFacts[], kind: MetricsKind): void {
  const drives = all.filter((d) => d.isRemote !== true);
  const online = drives.filter((d) => d.online).length;
  const each = (of: (space: NonNullable<DriveFacts["space"]>) => number): MetricRow[] =>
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

function capacityFamilies({ gauge }: Families, drives: readonly DriveFacts[], health: ClusterHealth): void {
  const online = drives.filter((d) => d.online).length;
  const share = (d: DriveFacts): number => {
    const set = health.sets.find((s) => s.poolIndex === d.poolIndex && s.setIndex === d.setIndex);
    return set === undefined ? 0 : set.readQuorum / set.drives; // k of n shards are data, and none in a drained pool
  };
  const sum = (of: (d: DriveFacts) => number): MetricRow[] => [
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
}

function healthFamilies({ gauge }: Families, health: ClusterHealth): void {
  gauge("minio_cluster_health_status", "1 if every erasure set has a write quorum", [[{}, health.writable ? 1 : 0]]);
  gauge("minio_cluster_write_quorum", "Largest write quorum of any set", [[{}, health.writeQuorum]]);

  const sets = (of: (s: SetHealth) => number): MetricRow[] =>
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

function toleranceFamilies({ gauge }: Families, sets: readonly SetHealth[]): void {
  const tolerances = {
    read: (set: SetHealth) => set.online - set.healing - set.readQuorum,
    write: (set: SetHealth) => set.online - set.writeQuorum,
  };
  for (const [what, toleranceOf] of Object.entries(tolerances)) {
    const each = (of: (tolerance: number) => number): MetricRow[] =>
      sets.map((set) => [{ pool: String(set.poolIndex), set: String(set.setIndex) }, of(toleranceOf(set))]);
    gauge(
      `sherd_erasure_set_${what}_tolerance`,
      `Drives that may still fail before ${what}s stop`,
      each((count) => count),
    );
    gauge(
      `sherd_erasure_set_${what}_health`,
      `1 if the set has its ${what} quorum`,
      each((count) => Number(count >= 0)),
    );
  }
}
