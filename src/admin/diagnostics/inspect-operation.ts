/** Admin API: what each drive holds of a key. Source: docs/admin.md §3.11. */
import { reportKey } from "../../erasure/repair/key-report.ts";
import { checkBucketName, checkKey } from "../../object/context/names.ts";
import type { AdminCall, AdminReply } from "../call.ts";

/** A deep check of a large object takes minutes. Blanks at this interval keep the connection from timing out. */
const KEEP_ALIVE_MS = 5_000;

export function inspectKey(call: AdminCall): Promise<AdminReply> {
  const [bucket, key] = [call.parameter("bucket"), call.parameter("key")];
  checkBucketName(bucket);
  checkKey(key);
  const pace = (): Promise<void> => Promise.resolve(call.request.signal.throwIfAborted());
  const how = { deep: call.optional("deep") === "true", pace };
  const report = reportKey(call.context.pools, { bucket, key, versionId: call.optional("versionId") }, how);
  const body = withKeepAlive(call, report);
  return Promise.resolve({ status: 200, headers: [["Content-Type", "application/json"]], body });
}

/** Yields blanks until `work` has ended, and then its result as a line of JSON. */
export async function* withKeepAlive({ context }: AdminCall, work: Promise<unknown>): AsyncGenerator<string> {
  const result = work.then((value) => `${JSON.stringify(value)}\n`);
  for (let piece = " "; piece === " "; yield piece) {
    const tick = Promise.withResolvers<string>();
    const cancel = context.clock.after(KEEP_ALIVE_MS, () => tick.resolve(" "));
    piece = await Promise.race([result, tick.promise]).finally(cancel);
  }
}
