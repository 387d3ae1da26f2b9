/** Names objects in the audit log that a user reaches although the path of its request names another, or none. */
import type { ObjectAccess } from "#base/observe/targets/audit-entry.ts";
import type { ObjectContext } from "./context/context.ts";
import type { Caller } from "./context/types.ts";

/**
 * Records an access to an object in the audit log. `operation` is the S3 operation with the same effect. What the
 * server does on its own has no entry.
 */
export function auditObject(
  { audit }: ObjectContext,
  by: Caller,
  operation: ObjectAccess["operation"],
  { bucket, key, versionId }: Pick<ObjectAccess, "bucket" | "key" | "versionId">,
): void {
  if (audit?.isAudited !== true) return;

  const { accessKey, source } = by;
  if (source !== undefined) audit.accessed({ operation, bucket, key, versionId, accessKey, source });
}
