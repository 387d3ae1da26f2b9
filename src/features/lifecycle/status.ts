/** The state of lifecycle in one bucket, as the admin API reports it. Any node can read it from the drives. */
import type { BucketStatus } from "#base/responses/lifecycle.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { hasStarted } from "#domain/bucket/lifecycle-start.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { loadState, nextPassMs, revisionOf, summaryOf } from "./bucket-state.ts";

const DAY_MS = 86_400_000;

/** Returns the status of a bucket's lifecycle passes. Throws QuorumError if the stored state cannot be read. */
export async function statusOf(
  objects: ObjectContext,
  bucket: Bucket,
): Promise<Omit<BucketStatus, "failingTransitions">> {
  const state = await loadState(objects.store, bucket.name);
  const nowMs = objects.time.nowMs();
  const nextMs = nextPassMs(summaryOf(bucket), state, nowMs);
  const rules = bucket.lifecycle.filter(({ isEnabled }) => isEnabled).length;
  const running = state.running?.revision === revisionOf(bucket) ? state.running : null;

  return {
    bucket: bucket.name,
    rules,
    hasStarted: hasStarted(bucket),
    nextMs: nextMs > nowMs ? nextMs : null,
    isOverdue: rules > 0 && running === null && hasStarted(bucket) && nextMs > 0 && nowMs - nextMs > DAY_MS,
    running,
    last: state.last?.revision.startsWith(`${bucket.createdNs},`) === true ? state.last : null,
  };
}
