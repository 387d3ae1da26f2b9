/** Audit entries, with MinIO's fields. Credentials are redacted. Source: docs/operate/audit.md. */
import { statusText } from "#base/http/response.ts";
import { decodeLeniently, redactHeaders, redactLinks, redactQuery } from "../live/redact.ts";
import type { NodeIdentity } from "../live/server-log.ts";
import { nanoseconds, sentHeadersOf, type TraceSpan } from "../live/trace.ts";
import type { FinishedRequest } from "../served-request.ts";

/** No valid key or version id is longer. */
const NAME_LENGTH_MAX = 1024;

/** Returns the entry for a request to the S3, admin, KMS or STS API. */
export function auditOfRequest(finished: FinishedRequest, { node, deploymentId }: NodeIdentity, nowMs: number): object {
  const { exchange, caller, status, durationMs, firstByteMs } = finished;
  const { request, response } = exchange;
  const headers = sentHeadersOf(request);
  const timing = (name: string, ms: number) =>
    Number.isNaN(ms) ? {} : { [name]: `${nanoseconds(ms)}ns`, [`${name}InNS`]: String(nanoseconds(ms)) };

  return {
    version: "1",
    deploymentid: deploymentId,
    time: new Date(nowMs - durationMs).toISOString(),
    event: "",
    trigger: "incoming",
    api: {
      name: finished.operation.minioName,
      bucket: finished.bucket || undefined,
      object: finished.bucket === "" ? undefined : finished.key || undefined,
      objects: finished.objects?.map(({ key, versionText }) => ({
        objectName: key.slice(0, NAME_LENGTH_MAX),
        versionId: versionText.slice(0, NAME_LENGTH_MAX) || undefined,
      })),
      status: statusText(status),
      statusCode: status,
      rx: exchange.receivedBytes,
      tx: response.bytesSent,
      ...timing("timeToFirstByte", firstByteMs),
      ...timing("timeToResponse", durationMs),
    },
    remotehost: request.remoteAddress,
    requestID: finished.id,
    userAgent: request.headers.get("user-agent"),
    requestPath: redactLinks(decodeLeniently(request.rawPath)),
    requestHost: headers.get("host"),
    requestNode: node,
    requestClaims: caller === null || caller.claims.size === 0 ? undefined : Object.fromEntries(caller.claims),
    requestQuery:
      request.rawQuery === "" ? undefined : Object.fromEntries(new URLSearchParams(redactQuery(request.rawQuery))),
    requestHeader: Object.fromEntries(redactHeaders(headers)),
    responseHeader: Object.fromEntries(redactHeaders(response.headers)),
    accessKey: caller?.accessKey || undefined,
    parentUser: caller?.parentUser || undefined,
    error: finished.refusal?.code,
  };
}

/** One of the objects that a request or a batch job has read, written or removed. */
export interface ObjectAccess {
  readonly operation: "GetObject" | "PutObject" | "CopyObject" | "DeleteObject";
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string | null;
  /** Null for anonymous callers. */
  readonly accessKey: string | null;
  /** The request or the job. */
  readonly source: Readonly<Record<"operation" | "id" | "address" | "userAgent" | "parentUser", string>>;
}

export interface ObjectAudit {
  readonly isAudited: boolean;
  accessed(access: ObjectAccess): void;
}

/**
 * Builds the audit entry for one of the objects that a request accesses. The entry has no `requestID`: collectors drop
 * repeated entries by it, and a request has many of these.
 */
export function auditOfObject(access: ObjectAccess, identity: NodeIdentity, nowMs: number): object {
  const { operation, bucket, key, versionId, accessKey, source } = access;
  return {
    version: "1",
    deploymentid: identity.deploymentId,
    time: new Date(nowMs).toISOString(),
    event: operation,
    trigger: source.operation,
    api: { name: operation, bucket, object: key, rx: 0, tx: 0 },
    remotehost: source.address,
    userAgent: source.userAgent || undefined,
    requestNode: identity.node,
    accessKey: accessKey ?? undefined,
    parentUser: source.parentUser || undefined,
    tags: { partOf: source.id, versionId: versionId ?? undefined },
  };
}

/** Returns the entry for a version that a lifecycle rule has expired. */
export function auditOfExpiry({ name, object, details }: TraceSpan, identity: NodeIdentity, nowMs: number): object {
  return {
    version: "1",
    deploymentid: identity.deploymentId,
    time: new Date(nowMs).toISOString(),
    event: name,
    trigger: name,
    api: { name: "ILMExpiry", bucket: object?.bucket, object: object?.key, rx: 0, tx: 0 },
    requestNode: identity.node,
    tags: details,
  };
}

/** Returns an entry that only tests a receiver. */
export function auditOfTest(identity: NodeIdentity, nowMs: number): object {
  return {
    version: "1",
    deploymentid: identity.deploymentId,
    time: new Date(nowMs).toISOString(),
    event: "TestEvent",
    trigger: "test",
    api: { name: "TestEvent", rx: 0, tx: 0 },
    requestNode: identity.node,
  };
}
