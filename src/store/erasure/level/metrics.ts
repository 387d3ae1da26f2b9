/** The metric of the store's level. `sherd_build_info` has the levels that each node runs. */
import type { Metrics } from "#base/observe/metrics/metrics.ts";

export function addLevelMetrics(metrics: Metrics, level: () => number): void {
  metrics.add("cluster", ({ gauge }) => {
    gauge("sherd_store_level", "The store's feature level, which sherd upgrade finish raises", [[{}, level()]]);
  });
}
