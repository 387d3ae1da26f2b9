/** Checks at set-up that a target can take what a bucket will send, and says why not. Throws ReplicationError. */

import { RemoteClient, type RemoteDeps } from "#base/remote/client.ts";
import { credentialsProblem, RemoteError } from "#base/remote/errors.ts";
import { probeTarget, type TargetFacts } from "#base/remote/probe.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ReplicationRule } from "#domain/bucket/replication-rules.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { ReplicationError } from "./errors.ts";
import type { RemoteTarget } from "./targets.ts";

/**
 * Checks that the target is reachable and versioned. `prefix` is where the permission check tests write access. Throws
 * ReplicationError if a check fails.
 */
export async function checkTarget(deps: RemoteDeps, target: RemoteTarget, prefix = ""): Promise<TargetFacts> {
  let facts: TargetFacts;
  try {
    facts = await probeTarget(new RemoteClient(target.endpoint, deps), target.bucket, { prefix });
  } catch (error) {
    throw error instanceof RemoteError ? unusable(target, error) : error;
  }

  if (facts.isVersioned) return facts;
  throw new ReplicationError("TargetNotVersioned", "The remote target does not have versioning enabled");
}

/**
 * Checks the target, and that it has the object lock and grants the rights that these rules need. Throws
 * ReplicationError if a check fails.
 */
export async function checkRules(
  deps: RemoteDeps,
  bucket: Bucket,
  target: RemoteTarget,
  rules: readonly ReplicationRule[],
): Promise<TargetFacts> {
  const facts = await checkTarget(deps, target, rules[0]?.prefix);
  const { hasObjectLock: isLockable, putRefusal, deleteRefusal } = facts;
  if (hasObjectLock(bucket) && !isLockable) {
    throw new ReplicationError(
      "TargetWithoutLock",
      `The bucket has object lock, so the remote bucket ${target.bucket} needs it too, and its user needs ` +
        "s3:GetBucketObjectLockConfiguration",
    );
  }

  const deny = (actions: string, { message }: RemoteError): ReplicationError =>
    new ReplicationError("TargetDenies", `The user of the remote target needs ${actions}: ${message}`);
  if (putRefusal !== null) throw deny("s3:ReplicateObject and s3:PutObject", putRefusal);
  if (deleteRefusal !== null && rules.some((rule) => rule.purges || rule.deleteMarkers)) {
    throw deny("s3:ReplicateDelete and s3:DeleteObject", deleteRefusal);
  }
  return facts;
}

/**
 * Converts a failed probe to the error that the caller sees. Anything but an S3 server gets the same message, so that
 * callers cannot probe which ports this server can reach. The precise reason goes to the log.
 */
export function unusable({ bucket, endpoint }: RemoteTarget, cause: RemoteError): ReplicationError {
  if (cause.s3Code === "NoSuchBucket") {
    return new ReplicationError("NoSuchTarget", `The remote bucket ${bucket} does not exist`);
  }
  if (cause.s3Code === "AccessDenied") {
    const message = `The user of the remote target needs s3:GetBucketVersioning on ${bucket}`;
    return new ReplicationError("TargetDenies", message);
  }

  const problem = credentialsProblem(cause);
  if (problem !== null) {
    const message = `${endpoint.origin} refuses the keys: ${problem}`;
    return new ReplicationError("TargetUnreachable", message, { reason: cause.message }, { cause });
  }

  const reason =
    cause.s3Code !== "" && cause.status !== 0
      ? cause.message
      : "no S3 server responds there. Check the address, the scheme, and that its certificate is trusted";
  const message = `The bucket ${bucket} at ${endpoint.origin} cannot be used: ${reason}`;
  return new ReplicationError("TargetUnreachable", message, { reason: cause.message }, { cause });
}
