/** Metrics about the states of pools, their drains and rebalances, and the marking of keys. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import type { ResizeFacts } from "#base/observe/status/resize-facts.ts";

/** The current or last pass of the marking job over a set. */
export interface MarkingFacts {
  readonly pool: number;
  readonly set: number;
  readonly keys: number;
  /** Keys that cannot be marked, because their versions lie in several pools. */
  readonly spreadKeys: number;
  readonly isDone: boolean;
}

export interface MoveSources {
  /** Returns the progress of the marking on the sets whose jobs this node runs. */
  marking(): readonly MarkingFacts[];
  /** Returns the state of each pool, or an empty list if there is a single pool. */
  pools(): Promise<readonly PoolMoveFacts[]>;
  resize(pools: readonly PoolMoveFacts[]): ResizeFacts | undefined;
}

const GAUGES = [
  ["moved_versions", "Versions that the running drain or rebalance has moved out of the pool", "versions"],
  ["moved_bytes", "Bytes that the running drain or rebalance has moved out of the pool", "bytes"],
  ["left_versions", "Versions that a draining pool still has", "versionsLeft"],
  ["left_bytes", "Bytes that are still to be moved", "bytesLeft"],
  ["bytes_per_second", "Recent rate of the drain or rebalance", "bytesPerSecond"],
  ["left_seconds", "Estimated time until the drain or rebalance finishes", "secondsLeft"],
  ["failed_keys", "Keys that could not be moved and are retried", "failedKeys"],
  ["open_uploads", "Multipart uploads that a drain waits for", "uploads"],
] as const;

export function addMoveMetrics(metrics: Metrics, sources: MoveSources): void {
  metrics.add("node", (families) => markingFamilies(families, sources.marking()));
  metrics.add("cluster", async (families) => {
    const pools = await sources.pools();
    poolFamilies(families, pools);
    resizeFamilies(families, sources.resize(pools));
  });
}

function markingFamilies({ gauge }: Families, sets: readonly MarkingFacts[]): void {
  const each = (field: keyof MarkingFacts): MetricRow[] =>
    sets.map((one) => [{ pool: String(one.pool), set: String(one.set) }, Number(one[field])]);

  gauge(
    "sherd_pool_marking_done",
    "1 once the set's keys are marked, so that requests for those keys need no other pool",
    each("isDone"),
  );
  gauge("sherd_pool_marking_keys", "Keys that the marking job has visited in its current or last pass", each("keys"));
  gauge(
    "sherd_pool_marking_spread_keys",
    "Keys that need all pools online, because their versions are in several pools",
    each("spreadKeys"),
  );
}

function poolFamilies({ gauge }: Families, pools: readonly PoolMoveFacts[]): void {
  const states = pools.map(({ index, state }): MetricRow => [{ pool: String(index), state }, 1]);
  gauge("sherd_pool_state", "1 if the pool is in this state", states);

  for (const [name, help, field] of GAUGES) {
    const rows = pools.flatMap((pool) =>
      (["drain", "rebalance"] as const).flatMap((kind): MetricRow[] => {
        const value = pool[kind]?.outcome === "running" ? pool[kind][field] : null;
        return value === null ? [] : [[{ pool: String(pool.index), kind }, value]];
      }),
    );
    gauge(`sherd_pool_move_${name}`, help, rows);
  }
}

function resizeFamilies({ gauge }: Families, resize: ResizeFacts | undefined): void {
  const rows: MetricRow[] = resize === undefined ? [] : [[{ state: resize.state }, 1]];
  gauge("sherd_resize_state", "1 if a resize is in this state: waiting, moving, stuck or done", rows);
}
