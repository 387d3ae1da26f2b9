/**
 * MinIO lists nothing below a prefix that begins with a slash. But two kinds of listings look the prefix up as a whole
 * key, and so drop the slash: a listing of uploads, and a listing of a single object. Applications use these listings
 * to resume an upload and to test whether an object exists.
 */
import type { Call } from "../call/call.ts";

/**
 * Returns the stored key that `prefix` names. Returns null if the prefix has no slash to drop, or if the caller may not
 * list the stored key with `action`. Without that check, a slash would evade a policy's condition on `s3:prefix`.
 */
export async function keyOfSlashedPrefix(call: Call, prefix: string, action: string): Promise<string | null> {
  const key = call.keyOf(prefix);
  if (key === prefix || key === "") return null;

  const isAllowed = await call.access.may({ anyOf: [action], bucket: call.bucket, key: "", prefix: key });
  return isAllowed ? key : null;
}
