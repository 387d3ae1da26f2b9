/** Admin API: records that only the console shows. Source: docs/reference/admin.md §3.11. */

import { readBucketSizes } from "#base/observe/history/bucket-sizes.ts";
import { policyRevisions } from "#domain/iam/policy-history.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { visibleKeysOf } from "../identities/access-keys.ts";

/** Bucket → its daily sizes, for the buckets whose current size `accountinfo` shows to the caller. */
export async function bucketSizes(call: AdminCall): Promise<AdminReply<"GET sherd/bucket-sizes">> {
  const { pools, clock } = call.node;
  const all = await readBucketSizes(pools, clock.nowMs());

  const shown = [];
  for (const [bucket, sizes] of all) if (await call.mayList(bucket, "")) shown.push([bucket, sizes] as const);
  return jsonReply(Object.fromEntries(shown));
}

/** The last uses of the service accounts of the parameter `user`, by default of the caller's own. */
export async function keyUses(call: AdminCall): Promise<AdminReply<"GET sherd/key-uses">> {
  const { clock } = call.node;
  const { iam } = call.context;
  const visible = visibleKeysOf(call, call.optional("user") || call.ownUser);

  const uses = await iam.keyUse.read(clock.nowMs());
  const keys = visible.map(({ accessKey, updatedNs }) => {
    const usedMs = uses.of(accessKey);
    const idleSinceMs = usedMs ?? Math.max(uses.sinceMs, Number(updatedNs / 1_000_000n));
    return [accessKey, { usedMs, idleSinceMs }] as const;
  });
  return jsonReply(Object.fromEntries(keys));
}

/** The earlier documents of the policy with the parameter `name`, newest first. */
export async function policyHistory(call: AdminCall): Promise<AdminReply<"GET sherd/policy-history">> {
  return jsonReply(await policyRevisions(call.context.iam.options.documents, call.parameter("name")));
}

/** Whether the drives come from MinIO, and which of their stored settings had no effect when this node started. */
export function takeoverReport({ context }: AdminCall): Promise<AdminReply<"GET sherd/takeover">> {
  return Promise.resolve(jsonReply(context.takeover));
}
