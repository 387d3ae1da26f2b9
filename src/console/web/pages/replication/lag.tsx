/** How far a replication target is behind. */
import { queryOptions, useQueries, useQuery } from "@tanstack/react-query";
import { Clock } from "lucide-react";
import { s3 } from "../../api/s3.ts";
import { Icon } from "../../ui/controls.tsx";
import { formatCount, formatDuration } from "../../ui/format.ts";

interface TargetStats {
  readonly replicationCount: number;
  readonly completedReplicationSize: number;
  readonly pendingReplicationCount: number;
  readonly pendingReplicationSize: number;
  readonly failedReplicationCount: number;
  readonly currentBandwidth: number;
  readonly oldestPendingSeconds: number;
}

/** Queries the counters of a bucket's targets, by their ARNs. */
export function useTargetStats(bucket: string, intervalMs: number) {
  return useQuery(targetStatsQuery(bucket, intervalMs));
}

/** Returns those of the buckets that have versions waiting or refused. */
export function useLaggingBuckets(buckets: readonly string[]): readonly string[] {
  const isBehind = (stats: TargetStats) => stats.pendingReplicationCount + stats.failedReplicationCount > 0;
  return useQueries({
    queries: buckets.map((bucket) => targetStatsQuery(bucket, 60_000)),
    combine: (results) => buckets.filter((_, i) => Object.values(results[i]?.data ?? {}).some(isBehind)),
  });
}

function targetStatsQuery(bucket: string, intervalMs: number) {
  return queryOptions({
    queryKey: ["replication-metrics", bucket],
    queryFn: async ({ signal }): Promise<Record<string, TargetStats>> =>
      (await (await s3("GET", bucket, { query: { "replication-metrics": "2" }, signal })).json()).currStats.Stats,
    refetchInterval: intervalMs,
    staleTime: intervalMs,
  });
}

/** The lag of a bucket's slowest target. It says only "On" while that is not known, or if the person may not see it. */
export function BucketLag({ bucket }: { bucket: string }) {
  const all = Object.values(useTargetStats(bucket, 60_000).data ?? {});
  if (all.length === 0) return "On";
  const most = (field: keyof TargetStats) => Math.max(...all.map((stats) => stats[field]));
  return (
    <Lag
      pending={most("pendingReplicationCount")}
      failed={most("failedReplicationCount")}
      seconds={most("oldestPendingSeconds")}
    />
  );
}

/** `pending` and `failed` count versions. `seconds` is the age of the oldest one that waits. */
export function Lag({ pending, failed, seconds }: { pending: number; failed: number; seconds: number }) {
  if (failed > 0) return <span className="tag red">{formatCount(failed)} refused</span>;
  if (pending === 0) return <span className="tag green">In sync</span>;
  return (
    <span className="tag gold">
      <Icon of={Clock} />
      {formatDuration(1000 * seconds)} behind
    </span>
  );
}
