/** What `sherd status` reports about lifecycle. `sherd lifecycle status` has the details for each bucket. Pure. */
import type { Finding } from "#base/observe/status/status-summary.ts";

/** With the backoff between them, so many attempts take minutes. A short outage causes fewer. */
const FAILURES_MIN = 5;
/** A bucket has a pass every day. */
const OVERDUE_MS = 2 * 86_400_000;
/** A pass that follows a long downtime gets this long to end. */
const GRACE_MS = 3_600_000;

/** The part of a BucketState that tells whether its passes work. Times are in ms since 1970. */
interface Passes {
  readonly failedPasses: number;
  readonly running: { readonly revision: string; readonly startedMs: number } | null;
  readonly last: { readonly revision: string; readonly endedMs: number | null } | null;
}

export interface LifecycleHealth {
  /** The buckets whose passes this process runs. */
  readonly buckets: readonly Passes[];
  /** The most attempts in a row in which the pass of a bucket could not go on. */
  readonly failedAttempts: number;
  readonly nowMs: number;
  readonly uptimeMs: number;
}

export function lifecycleFindings({ buckets, failedAttempts, nowMs, uptimeMs }: LifecycleHealth): Finding[] {
  const texts: string[] = [];

  if (failedAttempts >= FAILURES_MIN || buckets.some(({ failedPasses }) => failedPasses >= FAILURES_MIN)) {
    texts.push("The lifecycle rules of a bucket keep failing.");
  }
  if (uptimeMs > GRACE_MS && buckets.some((passes) => isOverdue(passes, nowMs))) {
    texts.push("A bucket has not completed a lifecycle pass for two days.");
  }

  const action = "sherd lifecycle status names the bucket, and mc admin logs shows any errors.";
  return texts.map((text) => ({ state: "safe", headline: text, text, action }));
}

function isOverdue({ running, last }: Passes, nowMs: number): boolean {
  // Rules that were disabled for weeks, and have just been enabled again, are not late.
  const hasNewRules = running !== null && running.revision !== last?.revision;
  const sinceMs = hasNewRules ? running.startedMs : (last?.endedMs ?? nowMs);
  return nowMs - sinceMs > OVERDUE_MS;
}
