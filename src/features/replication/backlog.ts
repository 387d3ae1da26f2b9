/** Lists the versions that a bucket's targets are missing, and queues refused ones again. */

import type { Cancellation } from "#base/core/cancellation.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { listQueues, queueEntries } from "#store/erasure/list/outbox-queues.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { parseQueueName, type QueuedVersion, queueName } from "#store/storage/xl-meta/outbox-queue.ts";
import { type Failure, failureOf, isOutstanding } from "#store/storage/xl-meta/replication-status.ts";
import type { Replicator } from "./replicator.ts";
import { editStatus, statusesOf } from "./status-edits.ts";

const RETRIES_AT_ONCE = 16;

export interface BacklogFilter {
  readonly bucket: Bucket;
  readonly prefix: string;
  /** "" selects all targets. */
  readonly arn: string;
  readonly onlyFailed: boolean;
  readonly signal: Cancellation;
}

export interface BacklogEntry extends QueuedVersion {
  readonly arn: string;
  readonly version: StoredVersion;
  /** Null unless the target has refused the version. */
  readonly failure: Failure | null;
}

/**
 * Yields one entry for each version and target: for each target the failed ones first, then oldest first. Throws
 * QuorumError if too few drives have a complete key index.
 */
export async function* listBacklog(replicator: Replicator, filter: BacklogFilter): AsyncGenerator<BacklogEntry> {
  const { objects } = replicator.deps;
  for await (const entry of queued(replicator, filter)) {
    const versions = await objects.store.readAllVersions(filter.bucket.name, entry.key);
    const version = versions.find(({ versionId }) => versionId === entry.versionId);
    if (version === undefined || !isOutstanding(statusesOf(version).get(entry.arn))) continue;

    const failure = failureOf(version.metaSys, entry.arn);
    if (failure !== null || !filter.onlyFailed) yield { ...entry, version, failure };
  }
}

/**
 * Makes failed versions pending again, without waiting for their hourly retry. Returns how many there were. Throws like
 * `listBacklog`.
 */
export async function retryFailed(replicator: Replicator, filter: Omit<BacklogFilter, "onlyFailed">): Promise<number> {
  const { objects } = replicator.deps;
  const { bucket, signal } = filter;
  const beganNs = objects.clock.nowNs();

  let count = 0;
  await forEachLimit(queued(replicator, { ...filter, onlyFailed: true }), RETRIES_AT_ONCE, async (entry) => {
    // A version that fails again returns to the end of the queue that is being read.
    if (entry.dueNs > beganNs) return;

    const isQueued = await editStatus(
      { objects, bucket, key: entry.key, signal },
      entry.versionId,
      (statuses, version) => {
        if (statusesOf(version).get(entry.arn) === "FAILED") statuses.pending(entry.arn);
      },
    );
    if (!isQueued) return;

    count++;
    replicator.queued(queueName({ bucket: bucket.name, state: "pending", arn: entry.arn }));
  });

  return count;
}

async function* queued(
  { deps: { pools } }: Replicator,
  filter: BacklogFilter,
): AsyncGenerator<QueuedVersion & { readonly arn: string }> {
  const { queues, isComplete } = await listQueues(pools.activeSets, `${filter.bucket.name}/`);
  if (!isComplete) {
    throw new QuorumError("ReadQuorum", "the backlog is unknown: too few drives have a complete key index");
  }

  for (const { name } of queues) {
    const { state, arn } = parseQueueName(name);
    const isWantedState = filter.onlyFailed ? state === "failed" : state !== "confirmed";
    const isWantedTarget = filter.arn === "" || filter.arn === arn;
    if (!isWantedState || !isWantedTarget) continue;

    for await (const entry of queueEntries(pools.activeSets, name)) {
      filter.signal.throwIfAborted();
      if (entry.key.startsWith(filter.prefix)) yield { ...entry, arn };
    }
  }
}
