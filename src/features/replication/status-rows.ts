/** What `sherd status` shows of replication: a row for each host, and the outboxes as queues. */
import type { QueueFacts } from "#base/observe/status/queues.ts";
import type { StatusFacts } from "#base/observe/status/status-summary.ts";
import { sumOfVerdicts } from "./comparison/comparison-state.ts";
import type { BucketTargetFacts, ReplicationFacts } from "./metrics.ts";

/** The outbox of one target of one bucket. `facts` must have the traffic of all nodes. */
export function outboxFacts(facts: BucketTargetFacts): QueueFacts {
  const { host, pending, ageMs, isOnline, lastError, errors, active, bytesPerSecond } = facts;
  const isMoving = active > 0 || bytesPerSecond > 0;
  // The retries of a version are more than a minute apart.
  const hasErrors = (isMoving ? errors.lastMinute : errors.lastHour).count > 0;

  return {
    kind: "replication",
    target: host,
    length: pending.count,
    ageMs,
    failure: isOnline === false || hasErrors ? lastError || "see mc admin logs" : null,
    stalledMs: isMoving ? 0 : ageMs,
  };
}

export function targetRows({ targets, isComplete }: ReplicationFacts): StatusFacts["replication"] {
  const byHost = Map.groupBy(targets, ({ host }) => host);
  return Array.from(byHost, ([host, ofHost]) => targetRow(host, ofHost, isComplete));
}

function targetRow(
  host: string,
  targets: readonly BucketTargetFacts[],
  isComplete: boolean,
): StatusFacts["replication"][number] {
  const sum = (of: (target: BucketTargetFacts) => number): number => targets.reduce((total, one) => total + of(one), 0);
  const pendingBytes = sum(({ pending }) => pending.bytes);
  const bytesPerSecond = sum((target) => target.bytesPerSecond);
  const isOnline = targets.every((target) => target.isOnline !== false);

  return {
    host,
    isOnline,
    isBeingSetUp: isOnline && targets.some((target) => target.isBeingSetUp),
    pendingBytes,
    buckets: new Set(targets.map(({ bucket }) => bucket)).size,
    pending: sum(({ pending }) => pending.count),
    failed: sum(({ failed }) => failed.count),
    lagSeconds: Math.round(targets.reduce((most, { ageMs }) => Math.max(most, ageMs), 0) / 1000),
    secondsLeft: isOnline && bytesPerSecond > 0 ? Math.ceil(pendingBytes / bytesPerSecond) : null,
    isBacklogComplete: isComplete && !targets.some(({ isScanning }) => isScanning),
    comparison: sumOfVerdicts(targets.map(({ comparison }) => comparison)),
  };
}
