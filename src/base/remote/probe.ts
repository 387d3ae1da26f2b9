/** Detects what kind of server a replication target is, and whether its bucket and permissions are sufficient. */
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { textOf } from "#base/core/formats/xml.ts";
import type { RemoteClient, RemoteRequest } from "./client.ts";
import { RemoteError } from "./errors.ts";
import { AS_REPLICA, keepsAnyKey, SOURCE_DELETE_MARKER, SOURCE_MTIME, type TargetKind } from "./replica.ts";
import { ReplicaTarget } from "./replica-target.ts";

const TIMEOUT_MS = 10_000;
/** No version has this id, so a server that does not know the permission check has nothing to delete. */
const PROBE = { key: "minio/sherd/deleteme", versionId: "5e4d0000-0000-4000-8000-000000000000" };

export interface TargetFacts {
  readonly kind: TargetKind;
  /** Writes to the bucket in the dialect of its server. */
  readonly target: ReplicaTarget;
  readonly isVersioned: boolean;
  /** False also if the credentials may not read the bucket's lock configuration. */
  readonly hasObjectLock: boolean;
  /** Why the target would refuse versions, or deletes. Null if it would not. Plain S3 cannot be queried for this. */
  readonly putRefusal: RemoteError | null;
  readonly deleteRefusal: RemoteError | null;
  /** The round trip of the first request. */
  readonly latencyMs: number;
}

export interface ProbeOptions {
  /** The permission check names a key below it, for credentials that are limited to a prefix. */
  readonly prefix?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Returns whether versioning is enabled, and the `Server` header. Throws RemoteError. */
export async function probeVersioning(
  client: RemoteClient,
  bucket: string,
  signal?: AbortSignal,
): Promise<{ readonly isVersioned: boolean; readonly server: string }> {
  const request = { method: "GET", bucket, query: { versioning: "" }, signal, timeoutMs: TIMEOUT_MS } as const;
  const { xml, headers } = await client.callXml(request, "VersioningConfiguration");
  return { isVersioned: textOf(xml, "Status") === "Enabled", server: headers.get("server") ?? "" };
}

/** Writes nothing. Throws RemoteError if the target is unreachable, refuses the credentials or lacks the bucket. */
export async function probeTarget(
  client: RemoteClient,
  bucket: string,
  options: ProbeOptions = {},
): Promise<TargetFacts> {
  const { prefix = "", signal } = options;

  const beganMs = client.clock.elapsedMs();
  const { isVersioned, server } = await probeVersioning(client, bucket, signal);
  const latencyMs = client.clock.elapsedMs() - beganMs;

  const lock = await outcomeOf(client, { method: "GET", bucket, query: { "object-lock": "" }, signal });
  const hasObjectLock = typeof lock === "string" && /<ObjectLockEnabled>\s*Enabled/.test(lock);
  const factsOf = (kind: TargetKind) => ({
    kind,
    target: new ReplicaTarget(client, bucket, kind, keepsAnyKey(kind, server)),
    isVersioned,
    hasObjectLock,
    latencyMs,
  });

  const headers = {
    ...AS_REPLICA,
    [SOURCE_MTIME]: formatRfc3339(BigInt(client.clock.nowMs()) * 1_000_000n),
    "x-minio-source-replication-check": "true",
  };
  const check = { bucket, key: prefix + PROBE.key, query: { versionId: PROBE.versionId }, headers, signal };
  const purge = await outcomeOf(client, { ...check, method: "DELETE" });

  // A proxy may have replaced the Server header. Then the permission check identifies the server, or the health
  // endpoint if the check is denied.
  const knowsReplicas =
    /^(?:sherd|MinIO)/.test(server) ||
    isPassed(purge) ||
    (purge instanceof RemoteError &&
      purge.status === 403 &&
      (await outcomeOf(client, { method: "GET", path: "/minio/health/live", signal })) === "");
  if (!knowsReplicas) return { ...factsOf("s3"), putRefusal: null, deleteRefusal: null };

  const put = await outcomeOf(client, { ...check, method: "PUT", body: Buffer.from("deleteme") });
  const marker = isPassed(purge)
    ? await outcomeOf(client, { ...check, method: "DELETE", headers: { ...headers, [SOURCE_DELETE_MARKER]: "true" } })
    : purge;

  const refusalOf = (outcome: string | RemoteError): RemoteError | null => {
    if (typeof outcome === "string") return new RemoteError("BadResponse", `${client.host} does not accept replicas`);
    return isPassed(outcome) ? null : outcome;
  };

  const isSherd = server.startsWith("sherd") || (typeof put !== "string" && put.headers.has("x-sherd-replication"));
  return { ...factsOf(isSherd ? "sherd" : "minio"), putRefusal: refusalOf(put), deleteRefusal: refusalOf(marker) };
}

/**
 * Whether the permission check has passed. The server reports success as a refusal with a special code: it has verified
 * signature and rights, and stopped there.
 */
function isPassed(outcome: string | RemoteError): boolean {
  return outcome instanceof RemoteError && outcome.s3Code === "ReplicationPermissionCheck";
}

/** Returns the body of a success, or a non-retryable error response. */
async function outcomeOf(client: RemoteClient, request: RemoteRequest): Promise<string | RemoteError> {
  try {
    return (await client.call({ ...request, timeoutMs: TIMEOUT_MS })).body.toString();
  } catch (error) {
    if (error instanceof RemoteError && error.code === "Refused" && !error.isRetryable) return error;
    throw error;
  }
}
