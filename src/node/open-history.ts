/** Connects the metric history to the counters and gauges that it records. */

import { usageOfBuckets } from "../erasure/list/bucket-usage.ts";
import { usableSpaceOf } from "../erasure/pools/set-space.ts";
import type { KeyUse } from "../iam/key-use.ts";
import { bucketSizeRecorder } from "../observe/history/bucket-sizes.ts";
import { MetricHistory } from "../observe/history/metric-history.ts";
import type { Sample } from "../observe/history/series.ts";
import type { ApiCounter, RequestCounters } from "../observe/request-counters.ts";
import { processCpuSeconds, residentBytes } from "../sys/machine.ts";
import type { OpenedStore, Runtime } from "./open-store.ts";

/** Returns a history that has started to record. */
export function openHistory(
  { pools, peers, sets }: OpenedStore,
  requests: RequestCounters,
  keyUse: KeyUse,
  { clock, log }: Runtime,
): MetricHistory {
  const localSlots = () => sets.flatMap(({ slots }) => slots).filter(({ remote }) => remote === null);
  const history = new MetricHistory({
    ...{ clock, log, peers, documents: pools },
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

function requestTotals({ apis, bytesIn, bytesOut }: RequestCounters): Sample {
  const sum = (field: keyof Omit<ApiCounter, "slots">, names = /./): number =>
    [...apis].reduce((total, [name, counter]) => total + (names.test(name) ? counter[field] : 0), 0);
  return {
    requests: sum("total"),
    reads: sum("total", /^(Get|Head)Object$/),
    writes: sum("total", /^((Put|Post|Copy|Append)Object|UploadPart(Copy)?)$/),
    lists: sum("total", /^ListObject/),
    deletes: sum("total", /^DeleteObjects?$/),
    clientErrors: sum("errors4xx"),
    serverErrors: sum("errors5xx"),
    firstByteSeconds: sum("seconds"),
    sentBytes: bytesOut,
    receivedBytes: bytesIn,
  };
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
