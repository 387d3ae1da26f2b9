/** The state of lifecycle in one bucket, as the admin API reports it. Any node can read it from the drives. */
import { z } from "zod";
import type { Bucket } from "../../bucket/catalog.ts";
import { hasStarted } from "../../bucket/lifecycle-start.ts";
import type { ObjectContext } from "../../object/context/context.ts";
import { loadState, nextPassMs, PASS, revisionOf } from "./bucket-state.ts";

export const BUCKET_STATUS = z.object({
  bucket: z.string(),
  /** The number of enabled rules. */
  rules: z.number(),
  hasStarted: z.boolean(),
  /** When the next pass is due, or when the rules start; ms since 1970. Null while a pass is due or running. */
  nextMs: z.number().nullable(),
  running: PASS.nullable(),
  last: PASS.nullable(),
});
export type BucketStatus = z.infer<typeof BUCKET_STATUS>;

/** Throws QuorumError. */
export async function statusOf(objects: ObjectContext, bucket: Bucket): Promise<BucketStatus> {
  const state = await loadState(objects.store, bucket.name);
  const nowMs = objects.time.nowMs();
  const nextMs = nextPassMs(bucket, state, nowMs);
  return {
    bucket: bucket.name,
    rules: bucket.lifecycle.filter(({ isEnabled }) => isEnabled).length,
    hasStarted: hasStarted(bucket),
    nextMs: nextMs > nowMs ? nextMs : null,
    running: state.running?.revision === revisionOf(bucket) ? state.running : null,
    last: state.last?.revision.startsWith(`${bucket.createdNs},`) === true ? state.last : null,
  };
}
