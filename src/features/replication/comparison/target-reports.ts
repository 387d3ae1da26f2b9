/** The backlog and the comparisons of each target of a bucket, for the admin API. Any node can read them. */
import { z } from "zod";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isScanning } from "../backfill.ts";
import type { Replicator } from "../replicator.ts";
import { lagOf } from "../status.ts";
import { COMPARISON, comparisonWith, readComparisons, VERDICT, verdictOf } from "./comparison-state.ts";

export const TARGET_REPORT = COMPARISON.omit({ repeats: true }).extend({
  bucket: z.string(),
  /** Numbers of versions. */
  pending: z.number(),
  failed: z.number(),
  /** The age of the oldest pending change. */
  lagMs: z.number(),
  /** False while versions are still being queued, or drives are missing. The backlog may then be larger. */
  isBacklogComplete: z.boolean(),
  verdict: VERDICT,
  /** Why the target cannot take replicas now, or "". It may have lost its bucket since the last comparison. */
  outage: z.string(),
});
export type TargetReport = z.infer<typeof TARGET_REPORT>;

/**
 * Reports the backlog, health and comparison of each target of a bucket. Throws QuorumError if too few drives respond,
 * and also throws if the bucket's targets cannot be read.
 */
export async function targetReports(replicator: Replicator, bucket: Bucket): Promise<TargetReport[]> {
  const { ruleCache, backfill, status } = replicator;
  const { objects } = replicator.deps;

  // Scans first: one that ends between the two reads has filled the queue by then.
  const scans = await backfill.scans(bucket);
  const [lag, targets, comparisons, health] = await Promise.all([
    status.lag(bucket.name),
    ruleCache.targets(bucket),
    readComparisons(objects.store, bucket),
    status.health(bucket),
  ]);

  return targets.map((target) => {
    const { arn } = target;
    const comparison = comparisonWith(target, comparisons);
    const backlog = lagOf(lag, bucket.name, arn);
    const state = health.get(arn);

    return {
      bucket: bucket.name,
      arn,
      place: comparison.place,
      pending: backlog.pending.count,
      failed: backlog.failed.count,
      lagMs: status.ageMs(backlog),
      isBacklogComplete: lag.isComplete && !scans.some((scan) => scan.arn === arn && isScanning(scan)),
      verdict: verdictOf(comparison, objects.clock.nowMs()),
      outage: state?.isOnline === false ? state.lastError || "it does not respond" : "",
      running: comparison.running,
      last: comparison.last,
      problem: comparison.problem,
    };
  });
}
