/** How far a replication target is behind. */
import { queryOptions, useQueries, useQuery } from "@tanstack/react-query";
import { Clock } from "lucide-react";
import type { Verdict } from "#base/responses/sites.ts";
import { s3 } from "../../api/s3.ts";
import { Icon } from "../../ui/controls.tsx";
import { formatCount, formatDuration, formatMoment, plural } from "../../ui/format.ts";

export interface TargetStats {
  readonly replicationCount: number;
  readonly completedReplicationSize: number;
  readonly pendingReplicationCount: number;
  readonly pendingReplicationSize: number;
  readonly failedReplicationCount: number;
  readonly currentBandwidth: number;
  readonly oldestPendingSeconds: number;
  readonly isBacklogComplete: boolean;
  readonly comparison: Verdict;
}

/** Queries the counters of a bucket's targets, by their ARNs. */
export function useTargetStats(bucket: string, intervalMs: number) {
  return useQuery(targetStatsQuery(bucket, intervalMs));
}

/** Returns those of the buckets that have versions waiting, refused or found missing. */
export function useLaggingBuckets(buckets: readonly string[]): readonly string[] {
  const isBehind = (stats: TargetStats) =>
    stats.pendingReplicationCount + stats.failedReplicationCount + stats.comparison.differences > 0;
  return useQueries({
    queries: buckets.map((bucket) => targetStatsQuery(bucket, 60_000)),
    combine: (results) => buckets.filter((_, i) => Object.values(results[i]?.data ?? {}).some(isBehind)),
  });
}

function targetStatsQuery(bucket: string, intervalMs: number) {
  return queryOptions({
    queryKey: ["replication-metrics", bucket],
    async queryFn({ signal }): Promise<Record<string, TargetStats>> {
      const response = await s3("GET", bucket, { query: { "replication-metrics": "2" }, signal });
      return (await response.json()).currStats.Stats;
    },
    refetchInterval: intervalMs,
    staleTime: intervalMs,
  });
}

/** The lag of a bucket's slowest target. It says only "On" while that is not known, or if the person may not see it. */
export function BucketLag({ bucket }: { bucket: string }) {
  const all = Object.values(useTargetStats(bucket, 60_000).data ?? {});
  return all.length === 0 ? "On" : <TargetsLag targets={all} />;
}

/** The lag of the slowest of some targets. */
export function TargetsLag({ targets }: { targets: readonly TargetStats[] }) {
  const most = (field: "pendingReplicationCount" | "failedReplicationCount" | "oldestPendingSeconds") =>
    Math.max(...targets.map((stats) => stats[field]));

  return (
    <Lag
      pending={most("pendingReplicationCount")}
      failed={most("failedReplicationCount")}
      seconds={most("oldestPendingSeconds")}
      isBacklogComplete={targets.every(({ isBacklogComplete }) => isBacklogComplete)}
      comparison={worstOf(targets.map(({ comparison }) => comparison))}
    />
  );
}

function worstOf(verdicts: readonly Verdict[]): Verdict | undefined {
  const withState = (wanted: Verdict["state"]) => verdicts.find(({ state }) => state === wanted);
  return withState("differs") ?? withState("unknown") ?? verdicts[0];
}

/** When the last comparison ended, and what it found. */
export function verdictText(verdict: Verdict | undefined): string {
  if (verdict === undefined) return "Not compared";
  const { endedMs, differences } = verdict;
  const found = differences === 0 ? "no difference" : `${plural(differences, "version")} missing or changed`;
  if (endedMs !== null) return `${formatMoment(endedMs)}: ${found}`;
  return differences === 0 ? "Not compared" : `Running: ${found}`;
}

interface LagProps {
  /** Numbers of versions. */
  readonly pending: number;
  readonly failed: number;
  /** The age of the oldest one that waits. */
  readonly seconds: number;
  readonly isBacklogComplete: boolean;
  readonly comparison: Verdict | undefined;
}

/**
 * Shows the replication state as a tag. An empty queue alone is not "In sync": a comparison must have found the target
 * complete.
 */
export function Lag({ pending, failed, seconds, isBacklogComplete, comparison }: LagProps) {
  if (failed > 0) return <span className="tag red">{formatCount(failed)} refused</span>;
  if (comparison?.state === "differs")
    return <span className="tag red">{formatCount(comparison.differences)} differ</span>;
  if (pending === 0 && !isBacklogComplete) return <span className="tag gold">Checking</span>;
  if (pending === 0 && comparison?.state !== "equal") return <span className="tag">Sent, not compared</span>;

  if (pending === 0)
    return (
      <span className="tag green" title={verdictText(comparison)}>
        In sync
      </span>
    );

  return (
    <span className="tag gold">
      <Icon of={Clock} />
      {formatDuration(1000 * seconds)} behind
    </span>
  );
}
