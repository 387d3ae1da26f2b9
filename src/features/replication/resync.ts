/** A resync queues all versions for a target again, for example after the target has lost its data. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isScanning } from "./backfill.ts";
import { changeScans, newScan, type Scan, scansPath } from "./backfill-state.ts";
import { ReplicationError } from "./errors.ts";
import type { Replicator } from "./replicator.ts";
import { lagOf } from "./status.ts";
import type { Amount } from "./target-stats.ts";

export interface ResyncRequest {
  /** May be "" if only one target replicates existing objects. */
  readonly arn: string;
  readonly id: string;
  /** Only versions of at least this age are sent; 0 means all. */
  readonly minAgeMs: number;
}

export interface ResyncStatus {
  readonly arn: string;
  readonly id: string;
  /** "Failed": it has ended, but the target has refused versions. */
  readonly state: "Ongoing" | "Completed" | "Failed";
  readonly startedMs: number;
  /** When the last version was queued; null until then. */
  readonly endedMs: number | null;
  /** Lower bounds while the resync is ongoing, because the target's backlog includes newer changes. */
  readonly sent: Amount;
  readonly failed: Amount;
  readonly lastKey: string;
}

/**
 * Starts a resync, which replaces an earlier one for the target. Returns the target's ARN. Throws ReplicationError
 * unless the request selects exactly one target with an enabled rule for existing objects.
 */
export async function startResync(replicator: Replicator, bucket: Bucket, request: ResyncRequest): Promise<string> {
  const { objects, register } = replicator.deps;
  const rules = replicator.ruleCache.rules(bucket).filter((rule) => [rule.arn, ""].includes(request.arn));
  if (rules.length === 0) throw new ReplicationError("NoSuchTarget", "No replication rule names this remote target.");

  const arns = new Set(rules.flatMap((rule) => (rule.isEnabled && rule.existingObjects ? [rule.arn] : [])));
  const [arn] = arns;
  if (arn === undefined) {
    throw new ReplicationError("NoExistingObjects", "No enabled rule for this target replicates existing objects.");
  }
  if (arns.size > 1) throw new ReplicationError("Invalid", "The bucket has several targets. Name one by its ARN.");

  const startedMs = objects.clock.nowMs();
  const olderThanMs = request.minAgeMs === 0 ? null : startedMs - request.minAgeMs;
  const scan = newScan({ arn, kind: "resync", id: request.id, startedMs, olderThanMs });
  await changeScans(objects.store, bucket, (scans) => [
    ...scans.filter((one) => one.arn !== arn || one.kind !== "resync"),
    scan,
  ]);

  replicator.backfill.changed(bucket.name);
  await register.announce([scansPath(bucket.name)]);
  return arn;
}

/** The last resync of each target of a bucket. */
export async function resyncStatus(replicator: Replicator, bucket: Bucket): Promise<ResyncStatus[]> {
  const scans = (await replicator.backfill.scans(bucket)).filter(({ kind }) => kind === "resync");
  const lag = await replicator.status.lag(bucket.name);

  return scans.map((scan: Scan) => {
    const { arn, id, startedMs, endedMs, queued, cursor } = scan;
    const { pending, failed, oldestNs } = lagOf(lag, bucket.name, arn);
    const hasOlderChanges = oldestNs !== null && Number(oldestNs / 1_000_000n) <= (endedMs ?? 0);
    const isOngoing = isScanning(scan) || hasOlderChanges || !lag.isComplete;

    const sentOf = (field: keyof Amount): number =>
      Math.max(0, queued[field] - failed[field] - (isOngoing ? pending[field] : 0));
    const sent = { count: sentOf("count"), bytes: sentOf("bytes") };

    const endState = failed.count > 0 ? "Failed" : "Completed";
    const state = isOngoing ? "Ongoing" : endState;
    return { arn, id, state, startedMs, endedMs, sent, failed, lastKey: cursor };
  });
}
