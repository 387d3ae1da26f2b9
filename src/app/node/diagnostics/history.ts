/** Connects the histories that the console shows to the counters, gauges and log entries that they record. */
import type { AdminContext } from "#api/admin/context.ts";
import { Activity } from "#base/observe/history/activity.ts";
import { bucketSizeRecorder } from "#base/observe/history/bucket-sizes.ts";
import { MetricHistory } from "#base/observe/history/metric-history.ts";
import { requestTotals } from "#base/observe/history/request-totals.ts";
import { processCpuSeconds, residentBytes } from "#base/sys/machine.ts";
import type { KeyUse } from "#domain/iam/key-use.ts";
import { usageOfBuckets } from "#store/erasure/list/bucket-usage.ts";
import { usableSpaceOf } from "#store/erasure/pools/set-space.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import type { BuiltNode } from "../assembly/build-node.ts";

/** Starts recording. */
export function openHistory(node: BuiltNode, keyUse: KeyUse): AdminContext["history"] {
  return { activity: startActivity(node), metrics: startMetricHistory(node, keyUse) };
}

function startActivity(node: BuiltNode): Activity {
  const { clock, log, loops, peers, pools } = node;
  const { buckets } = node.metrics.requests;

  const activity = new Activity({
    clock,
    log,
    loops,
    peers,
    documents: pools,
    entries: node.observers.serverLog.events,
    ownName: () => node.endpoint,
    counters: () => new Map([...buckets].map(([bucket, counter]) => [bucket, requestTotals(counter)])),
  });

  node.stops.add("services", () => activity.stop());
  return activity;
}

function startMetricHistory(node: BuiltNode, keyUse: KeyUse): MetricHistory {
  const { clock, log, loops, peers, pools } = node;

  const history = new MetricHistory({
    clock,
    log,
    loops,
    peers,
    documents: pools,
    counters: () => ({ ...requestTotals(node.metrics.requests), cpuCores: processCpuSeconds() }),
    gauges: () => ({
      memoryBytes: residentBytes(),
      driveLatencyMs: Math.max(0, ...node.store.localSlots.map(meanLatencyMs)),
    }),
    recorders: [(nowMs) => keyUse.save(nowMs), bucketSizeRecorder(pools, () => usageOfBuckets(pools))],
    async space() {
      const { totalBytes, freeBytes } = await usableSpaceOf(pools);
      return { usedBytes: totalBytes - freeBytes, usableBytes: totalBytes };
    },
  });

  if (!node.options.readOnly) history.start();
  node.stops.add("services", () => history.stop());
  return history;
}

function meanLatencyMs({ guard }: DriveSlot): number {
  const times = [...guard.stats().meanMs.values()];
  return times.reduce((sum, ms) => sum + ms, 0) / Math.max(1, times.length);
}
