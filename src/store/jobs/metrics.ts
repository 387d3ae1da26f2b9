/** Metrics of the background jobs that this node runs. */
import type { Families, MetricRow } from "#base/observe/metrics/families.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";

/** One background job on one set, as this node runs it. */
export interface JobFacts {
  readonly job: string;
  readonly pool: number;
  readonly set: number;
  readonly isRunning: boolean;
  readonly isSuspended: boolean;
  readonly failedKeys: number;
}

export function addJobMetrics(metrics: Metrics, facts: () => readonly JobFacts[]): void {
  metrics.add("node", (families) => jobFamilies(families, facts()));
}

function jobFamilies({ gauge }: Families, jobs: readonly JobFacts[]): void {
  const each = (of: (job: JobFacts) => number | boolean): MetricRow[] =>
    jobs.map((one) => [{ name: one.job, pool: String(one.pool), set: String(one.set) }, Number(of(one))]);

  gauge(
    "sherd_job_running",
    "1 if this node is running the background job on the set",
    each((j) => j.isRunning),
  );
  gauge(
    "sherd_job_suspended",
    "1 if the job is suspended, usually for lack of a quorum",
    each((j) => j.isSuspended),
  );
  gauge(
    "sherd_job_failed_keys",
    "Keys on which the job failed and which it will retry",
    each((j) => j.failedKeys),
  );
}
