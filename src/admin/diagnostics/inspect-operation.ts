/** Admin API: what each drive holds of a key. Source: docs/admin.md §3.11. */
import { reportKey } from "../../erasure/repair/key-report.ts";
import { checkBucketName, checkKey } from "../../object/context/names.ts";
import type { AdminCall, AdminReply } from "../call.ts";
import { withKeepAlive } from "../live-operations.ts";

export function inspectKey(call: AdminCall): Promise<AdminReply> {
  const [bucket, key] = [call.parameter("bucket"), call.parameter("key")];
  checkBucketName(bucket);
  checkKey(key);
  const pace = (): Promise<void> => Promise.resolve(call.request.signal.throwIfAborted());
  const how = { deep: call.optional("deep") === "true", pace };
  const report = reportKey(call.context.pools, { bucket, key, versionId: call.optional("versionId") }, how);
  const body = withKeepAlive(
    call,
    report.then((value) => [value]),
  );
  return Promise.resolve({ status: 200, headers: [["Content-Type", "application/json"]], body });
}
