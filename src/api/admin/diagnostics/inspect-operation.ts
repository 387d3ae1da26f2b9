/** Admin API: what each drive holds of a key. Source: docs/reference/admin.md §3.11. */

import { checkBucketName, checkKey } from "#domain/object/context/names.ts";
import { reportKey } from "#store/erasure/repair/key-report.ts";
import type { AdminCall, AdminReply } from "../call.ts";
import { withKeepAlive } from "../live-operations.ts";

export async function inspectKey(call: AdminCall): Promise<AdminReply> {
  const bucket = call.parameter("bucket");
  const key = call.parameter("key");
  checkBucketName(bucket);
  checkKey(key);

  // The report has the metadata of every version, like a HEAD of each.
  if (!call.rights.mayEverything) {
    const settings = (await call.node.objects.buckets.get(bucket)) ?? bucket;
    call.requireRequest({ action: "s3:GetObject", bucket: settings, object: { kind: "any version", key } });
  }

  const pace = (): Promise<void> => Promise.resolve(call.request.signal.throwIfAborted());
  const how = { deep: call.optional("deep") === "true", pace };
  const report = reportKey(call.node.pools, { bucket, key, versionId: call.optional("versionId") }, how);

  const lines = report.then((value) => [value]);
  return { status: 200, headers: [["Content-Type", "application/json"]], body: withKeepAlive(call, lines) };
}
