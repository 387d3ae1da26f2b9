/** Turns request counters into the series of the history. */
import type { BucketCounter } from "../metrics/request-counters.ts";
import type { HistorySample } from "./series.ts";

const KINDS = new Map(
  Object.entries({
    reads: "GetObject HeadObject",
    writes: "PutObject PostObject CopyObject AppendObject UploadPart UploadPartCopy",
    lists: "ListObjects ListObjectsV2 ListObjectVersions",
    deletes: "DeleteObject DeleteObjects",
  }).flatMap(([kind, names]) =>
    names.split(" ").map((name) => [name, kind as "reads" | "writes" | "lists" | "deletes"]),
  ),
);

/** Returns the totals of a bucket, or of the node, since the process started. */
export function requestTotals({ apis, bytesIn, bytesOut }: BucketCounter): HistorySample {
  const kinds = { reads: 0, writes: 0, lists: 0, deletes: 0 };
  const all = { requests: 0, clientErrors: 0, serverErrors: 0, firstByteSeconds: 0 };

  for (const [name, { total, errors4xx, errors5xx, seconds }] of apis) {
    const kind = KINDS.get(name);
    if (kind !== undefined) kinds[kind] += total;

    all.requests += total;
    all.clientErrors += errors4xx;
    all.serverErrors += errors5xx;
    all.firstByteSeconds += seconds;
  }

  return { ...all, ...kinds, sentBytes: bytesOut, receivedBytes: bytesIn };
}
