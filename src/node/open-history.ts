/** Connects the metric history to the counters and gauges that it records. */

import { usageOfBuckets } from "../erasure/list/bucket-usage.ts";
import { usableSpaceOf } from "../erasure/pools/set-space.ts";
import type { KeyUse } from "../iam/key-use.ts";
import { bucketSizeRecorder } from "../observe/history/bucket-sizes.ts";
import { MetricHistory } from "../observe/history/metric-history.ts";
import { requestTotals } from "../observe/history/request-totals.ts";
import type { RequestCounters } from "../observe/metrics/request-counters.ts";
import { processCpuSeconds, residentBytes } from "../sys/machine.ts";
import type { Runtime } from "./runtime.ts";
import type { OpenedStore } from "./store/open-store.ts";

/** Returns a history that has started to record. */
export function openHistory(
  { pools, peers, sets, loops }: OpenedStore,
  requests: RequestCounters,
  keyUse: KeyUse,
  { clock, log }: Runtime,
): MetricHistory {
  const localSlots = () => sets.flatMap(({ slots }) => slots).filter(({ remote }) => remote === null);
  const history = new MetricHistory({
    ...{ clock, log, peers, documents: pools },
    loops,
    counters: () => ({ ...requestTotals(requests), cpuCores: processCpuSeconds() }),
    gauges: () => ({
      memoryBytes: residentBytes(),
      driveLatencyMs: Math.max(0, ...localSlots().map(({ guard }) => mean([...guard.stats().meanMs.values()]))),
    }),
    recorders: [(nowMs) => keyUse.save(nowMs), bucketSizeRecorder(pools, () => usageOfBuckets(pools))],
    async space() {
      const { totalBytes, freeBytes } = await usableSpaceOf(pools.allSets);
      return { usedBytes: totalBytes - freeBytes, usableBytes: totalBytes };
    },
  });
  history.start();
  return history;
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
