/** Turns request counters into the series of the history. */
import type { BucketCounter } from "../metrics/request-counters.ts";
import type { HistorySample } from "./series.ts";

/** Returns the totals of a bucket, or of the node, since the process started. */
export function requestTotals({ apis, bytesIn, bytesOut }: BucketCounter): HistorySample {
  const kinds = { reads: 0, writes: 0, lists: 0, deletes: 0 };
  const all = { requests: 0, clientErrors: 0, serverErrors: 0, firstByteSeconds: 0 };

  for (const { kind, total, errors4xx, errors5xx, seconds } of apis.values()) {
    if (kind !== null) kinds[kind] += total;

    all.requests += total;
    all.clientErrors += errors4xx;
    all.serverErrors += errors5xx;
    all.firstByteSeconds += seconds;
  }

  return { ...all, ...kinds, sentBytes: bytesOut, receivedBytes: bytesIn };
}
