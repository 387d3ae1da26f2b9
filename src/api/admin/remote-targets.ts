/** Admin API: remote targets of buckets, which replication rules name by ARN. Source: docs/reference/admin.md §3.4. */

import { z } from "zod";
import type { TargetKind } from "#base/remote/replica.ts";
import type { Target } from "#base/responses/buckets.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { isObject, type JsonObject } from "#domain/iam/documents.ts";
import { isBucketName } from "#domain/object/context/names.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { requireRightsToSend } from "#domain/object/sent-objects.ts";
import { ReplicationError } from "#features/replication/errors.ts";
import { lagOf } from "#features/replication/status.ts";
import {
  changeStoredTargets,
  inOrder,
  isInUse,
  isSameTarget,
  NEVER,
  type StoredTarget,
  storedTargetsIn,
  storedTargetsOf,
} from "#features/replication/stored-targets.ts";
import { checkRules, checkTarget } from "#features/replication/target-check.ts";
import { prepareTarget, replicateBack } from "#features/replication/target-setup.ts";
import { KIND_FIELD, REDACTED, targetFrom } from "#features/replication/targets.ts";
import { bucketNamed } from "./bucket-operations.ts";
import { type AdminCall, type AdminReply, emptyReply, jsonReply, textField } from "./call.ts";
import { type AdminCode, AdminError } from "./errors.ts";

const TYPE = "replication";
const BANDWIDTH_MIN = 100_000_000;
const ARN = /^arn:minio:[a-z]+:[^:]*:[^:]+:[^:]+$/;
/** The region becomes part of the ARN, and versions store their status in a list of the form `ARN=STATUS;`. */
const REGION = /^[\w.-]{0,64}$/;
const ENDPOINT = /^(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9.-]+)(:\d{1,5})?$/;

/** Changes the targets of a bucket. `change` gets the current ones and may throw. */
async function changeTargets(
  call: AdminCall,
  bucket: Bucket,
  change: (targets: readonly StoredTarget[], current: Bucket) => readonly StoredTarget[],
): Promise<void> {
  await changeStoredTargets(call.node.objects, bucket, async (before, current) => {
    call.confirm(); // a remote server can delay its response to the probe
    const targets = change(before, current);
    for (const target of targets) await requireRightsForTarget(call, current, before, target);
    return targets;
  });
}

/**
 * Checks that the caller may send the bucket to this target. A new destination, or one with other credentials, gets the
 * bucket's objects. That needs the right to read them.
 */
async function requireRightsForTarget(
  call: AdminCall,
  bucket: Bucket,
  known: readonly StoredTarget[],
  target: StoredTarget,
): Promise<void> {
  const { arn, endpoint, bucket: remoteBucket } = targetFrom(target);
  const isKnown = known
    .map(targetFrom)
    .some((one) => one.arn === arn && one.bucket === remoteBucket && Bun.deepEquals(one.endpoint, endpoint));
  if (isKnown) return;

  call.requireDestination(endpoint.origin);
  await requireRightsToSend(call.objects(), bucket, [""]);
}

function notFound(): AdminError {
  return new AdminError("XMinioAdminRemoteTargetNotFoundError", "The remote target does not exist");
}

/** Returns the target without its secrets. Its fields are not checked: they are shown as MinIO or sherd stored them. */
function shown(target: StoredTarget): Target {
  const credentials = isObject(target["credentials"]) ? target["credentials"] : {};
  const { [KIND_FIELD]: _, ...fields } = target;
  return { ...fields, credentials: { accessKey: credentials["accessKey"] ?? "" } } as Target;
}

export async function listRemoteTargets(call: AdminCall): Promise<AdminReply<"GET list-remote-targets">> {
  const type = call.optional("type");
  const isOne = call.optional("bucket") !== "";
  const buckets = isOne ? [{ settings: await bucketNamed(call) }] : call.node.objects.buckets.list();

  const found: StoredTarget[] = [];
  for await (const { settings } of buckets) {
    if (settings === null) continue;
    const targets = await storedTargetsOf(call.node.objects, settings);
    found.push(...(isOne ? await withHealth(call, settings, targets) : targets));
  }

  if (isOne && found.length === 0) throw notFound();
  return jsonReply(found.filter((target) => type === "" || target["type"] === type).map(shown));
}

/** Adds each target's state. mc has no column for the lag, so the current latency is at least the backlog's age. */
async function withHealth(call: AdminCall, bucket: Bucket, targets: readonly StoredTarget[]): Promise<StoredTarget[]> {
  const { status } = call.context.replicator;
  const [healths, lag] = await Promise.all([status.health(bucket), status.lag(bucket.name)]);
  const ns = (ms: number): number => Math.round(ms * 1e6);

  return targets.map((target) => {
    const arn = textField(target, "arn");
    const health = healths.get(arn);
    if (health === undefined) return target;

    const { last, average, max } = health.latencyMs;
    const ageMs = status.ageMs(lagOf(lag, bucket.name, arn));
    return {
      ...target,
      isOnline: health.isOnline === true,
      lastOnline: health.lastOnlineMs === 0 ? NEVER : new Date(health.lastOnlineMs).toISOString(),
      totalDowntime: ns(health.downtimeMs),
      offlineCount: health.outages,
      latency: { curr: ns(Math.max(last, ageMs)), avg: ns(average), max: ns(Math.max(max, ageMs)) },
    };
  });
}

export async function setRemoteTarget(call: AdminCall): Promise<AdminReply<"PUT set-remote-target">> {
  const bucket = await bucketNamed(call);
  const requested = await call.openedJson();
  if (call.optional("update") === "true") return await updateTarget(call, bucket, requested);

  const target = newTarget(bucket.name, requested);
  refuseSynchronous(requested);

  const same = (await storedTargetsOf(call.node.objects, bucket)).find((known) => isSameTarget(known, target));
  if (same !== undefined && isInUse(bucket, textField(same, "arn"))) return jsonReply(textField(same, "arn"));

  requireOtherBucket(call, bucket, target);
  await requireRightsForTarget(call, bucket, [], target);
  const kind = await probe(call, bucket, target, []);

  const id = call.node.rng.uuid();
  const fresh = `arn:minio:${TYPE}:${target["region"] ?? ""}:${id}:${textField(target, "targetbucket")}`;
  const arn = same === undefined ? fresh : textField(same, "arn");

  await changeTargets(call, bucket, (targets, current) => {
    // mc adds the target before the rule. One whose rule was refused must not block the corrected attempt.
    const isLeftOver = (known: StoredTarget): boolean =>
      known["endpoint"] === target["endpoint"] && !isInUse(current, textField(known, "arn"));
    const kept = targets.filter((known) => known["arn"] !== arn && !isLeftOver(known));

    requireUniqueEndpoint(kept, target, arn);
    return [...kept, inOrder({ ...target, arn, [KIND_FIELD]: kind })];
  });
  return jsonReply(arn);
}

/** Changes the fields that the query names, and no others. */
async function updateTarget(call: AdminCall, bucket: Bucket, requested: JsonObject) {
  const arn = textField(requested, "arn");
  if (arn === "") throw new AdminError("XMinioAdminConfigBadJSON", "The ARN of the remote target is missing.");

  const names = CHANGES.filter(([parameter]) => call.optional(parameter) === "true").flatMap(([, fields]) => fields);
  const merged = (known: StoredTarget): StoredTarget => {
    const fresh = { ...fieldsOf(requested), credentials: requested["credentials"] };
    return newTarget(bucket.name, {
      ...known,
      ...Object.fromEntries(names.map((name) => [name, fresh[name as keyof typeof fresh]])),
    });
  };

  const known = (await storedTargetsOf(call.node.objects, bucket)).find((target) => target["arn"] === arn);
  if (known === undefined) throw notFound();

  const changed = merged(known);
  requireOtherBucket(call, bucket, changed);
  await requireRightsForTarget(call, bucket, [known], changed);
  if (call.optional("sync") === "true") refuseSynchronous(requested);

  // A limit can be changed while the target is offline.
  const rules = bucket.replication.filter((rule) => rule.isEnabled && rule.arn === arn);
  const isRedirected = names.includes("endpoint") || names.includes("region");
  const found = isRedirected ? { [KIND_FIELD]: await probe(call, bucket, changed, rules) } : {};

  await changeTargets(call, bucket, (targets) => {
    const at = targets.findIndex((target) => target["arn"] === arn);
    if (at < 0) throw notFound();

    requireUniqueEndpoint(targets, changed, arn);
    return targets.with(at, inOrder({ ...merged(targets[at] as StoredTarget), arn, ...found }));
  });
  return jsonReply(arn);
}

const CHANGES: readonly (readonly [parameter: string, fields: readonly string[]])[] = [
  ["creds", ["credentials", "targetbucket", "secure", "endpoint"]],
  ["sync", ["replicationSync"]],
  ["proxy", ["disableProxy"]],
  ["bandwidth", ["bandwidthlimit"]],
  ["healthcheck", ["healthCheckDuration"]],
  ["path", ["path"]],
  ["region", ["region"]],
];

const WayBack = z.object({
  /** The other bucket, and this one as its server reaches it. Both are like the body of `set-remote-target`. */
  there: z.looseObject({}),
  here: z.looseObject({}),
  rule: z.object({
    prefix: z.string().max(1024),
    existingObjects: z.boolean(),
    deleteMarkers: z.boolean(),
    purges: z.boolean(),
  }),
});

/**
 * Makes a bucket of another server replicate to this one. The stored credentials of a target are never used for that:
 * a caller who does not know them could otherwise have the other bucket sent anywhere.
 */
export async function setWayBack(call: AdminCall): Promise<AdminReply> {
  const bucket = await bucketNamed(call);
  const way = WayBack.safeParse(await call.openedJson()).data;
  if (way === undefined) throw new AdminError("XMinioAdminConfigBadJSON", "The body needs there, here and rule.");

  const there = targetFrom(newTarget(bucket.name, way.there));
  const here = newTarget(there.bucket, { ...way.here, targetbucket: bucket.name });
  call.requireDestination(there.endpoint.origin);

  const { secretKey } = there.endpoint.credentials;
  const sealedTarget = await call.node.envelope.seal(secretKey, Buffer.from(JSON.stringify(here)), call.request.signal);
  call.confirm();

  await replicateBack(call.node, there, { sealedTarget, rule: way.rule }).catch(throwAsAdminError);
  return emptyReply();
}

export async function removeRemoteTarget(call: AdminCall): Promise<AdminReply> {
  const bucket = await bucketNamed(call);
  const arn = call.parameter("arn");
  if (!ARN.test(arn)) {
    throw new AdminError("XMinioAdminRemoteArnInvalid", "The bucket remote ARN does not have correct format");
  }

  await changeTargets(call, bucket, (targets, current) => {
    const left = targets.filter((target) => target["arn"] !== arn);
    if (left.length === targets.length) throw notFound();
    if (isInUse(current, arn)) {
      throw new AdminError("XMinioAdminRemoteRemoveDisallowed", "A replication rule uses this remote target.");
    }
    return left;
  });
  return emptyReply(204);
}

/**
 * Imports targets from an export. It is trusted, so the remote servers are not contacted. Existing targets stay as they
 * are.
 */
export async function importTargets(call: AdminCall, name: string, content: Uint8Array): Promise<void> {
  const bucket = await call.node.objects.buckets.get(name);
  if (bucket === null) throw new AdminError("NoSuchBucket", "The specified bucket does not exist");

  const fresh = storedTargetsIn(content).map((target) => inOrder(newTarget(name, target)));
  if (fresh.some((target) => !ARN.test(textField(target, "arn")))) {
    throw new AdminError("XMinioAdminRemoteArnInvalid", "The ARN of a remote target is invalid.");
  }

  await changeTargets(call, bucket, (targets) => {
    const known = new Set(targets.map((target) => target["arn"]));
    return [...targets, ...fresh.filter((target) => !known.has(target["arn"]))];
  });
}

/** Returns a targets document for an export: with a placeholder for each secret key, and without session tokens. */
export function withoutSecrets(document: Uint8Array): Uint8Array {
  const targets = storedTargetsIn(document).map((target) => {
    const accessKey = isObject(target["credentials"]) ? textField(target["credentials"], "accessKey") : "";
    return { ...target, credentials: { accessKey, secretKey: REDACTED } };
  });
  return targets.length === 0 ? new Uint8Array(0) : Buffer.from(JSON.stringify({ targets }));
}

// ---- one target

/** Checks a new target and returns it in its stored form. */
function newTarget(bucket: string, requested: JsonObject): StoredTarget {
  const fields = fieldsOf(requested);
  if (fields.type !== TYPE) {
    throw new AdminError("XMinioAdminRemoteARNTypeInvalid", "The bucket remote ARN type is not valid");
  }

  const given = isObject(requested["credentials"]) ? requested["credentials"] : {};
  const accessKey = textField(given, "accessKey");
  const secretKey = textField(given, "secretKey");
  const sessionToken = textField(given, "sessionToken");
  if (accessKey === "" || secretKey === "") {
    throw new AdminError("XMinioAdminConfigBadJSON", "The credentials of the remote target are missing.");
  }

  if (!ENDPOINT.test(fields.endpoint)) {
    throw new AdminError("XMinioAdminConfigBadJSON", "The endpoint of the remote target must be a host, or host:port.");
  }
  if (!REGION.test(fields.region)) {
    throw new AdminError("XMinioAdminConfigBadJSON", "The region of the remote target is invalid.");
  }
  if (!isBucketName(fields.targetbucket)) {
    throw new AdminError("XMinioAdminConfigBadJSON", "The bucket name of the remote target is invalid.");
  }
  if (fields.bandwidthlimit > 0 && fields.bandwidthlimit < BANDWIDTH_MIN) {
    throw new AdminError(
      "XMinioAdminReplicationBandwidthLimitError",
      "Bandwidth limit for remote target must be at least 100MBps",
    );
  }

  const credentials = { accessKey, secretKey, ...(sessionToken === "" ? {} : { sessionToken }) };
  return { ...requested, ...fields, sourcebucket: bucket, credentials };
}

function fieldsOf(requested: JsonObject) {
  const number = (name: string): number => {
    const value = requested[name] ?? 0;
    if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0) {
      throw new AdminError("XMinioAdminConfigBadJSON", `${name} is not a number.`);
    }
    return value;
  };
  const flag = (name: string): boolean => requested[name] === true;

  const path = textField(requested, "path");
  if (!["", "on", "off", "auto"].includes(path)) {
    throw new AdminError("XMinioAdminConfigBadJSON", "path must be on, off or auto.");
  }
  return {
    endpoint: textField(requested, "endpoint"),
    targetbucket: textField(requested, "targetbucket"),
    secure: flag("secure"),
    path,
    api: textField(requested, "api"),
    type: textField(requested, "type"),
    region: textField(requested, "region"),
    bandwidthlimit: number("bandwidthlimit"),
    replicationSync: flag("replicationSync"),
    storageclass: textField(requested, "storageclass"),
    healthCheckDuration: number("healthCheckDuration"),
    disableProxy: flag("disableProxy"),
    resetID: textField(requested, "resetID"),
    deploymentID: textField(requested, "deploymentID"),
  };
}

/** Checks that no other target has the same endpoint, as MinIO does. Throws an AdminError otherwise. */
function requireUniqueEndpoint(targets: readonly StoredTarget[], target: StoredTarget, arn: string): void {
  if (targets.some((known) => known["arn"] !== arn && known["endpoint"] === target["endpoint"])) {
    const explanation = "The remote target already exists: each target of a bucket needs an address of its own";
    throw new AdminError("XMinioAdminBucketRemoteAlreadyExists", explanation);
  }
}

/** Checks that the target is not the bucket itself. Throws XMinioAdminRemoteIdenticalToSource otherwise. */
function requireOtherBucket(call: AdminCall, bucket: Bucket, target: StoredTarget): void {
  const port = (address: string): string => /:(\d+)$/.exec(address)?.[1] ?? "";
  const host = (address: string): string => address.replace(/:\d+$/, "").toLowerCase();

  const own = call.context.server.endpoint;
  const endpoint = textField(target, "endpoint");
  const isHere =
    port(endpoint) === port(own) && [host(own), "localhost", "127.0.0.1", "[::1]"].includes(host(endpoint));

  if (isHere && target["targetbucket"] === bucket.name) {
    throw new AdminError("XMinioAdminRemoteIdenticalToSource", "The remote target cannot be identical to source");
  }
}

/**
 * Checks that both buckets are versioned and that the target suits the `rules` that name it. Returns what kind of
 * server it is. With `prepare=true`, the remote bucket is created and versioned first.
 */
async function probe(
  call: AdminCall,
  bucket: Bucket,
  target: StoredTarget,
  rules: Bucket["replication"],
): Promise<TargetKind> {
  if (bucket.versioning.status !== "Enabled") {
    throw new AdminError(
      "ReplicationSourceNotVersionedError",
      "The replication source does not have versioning enabled",
    );
  }

  const { node } = call;
  const remote = targetFrom(target);
  if (call.optional("prepare") === "true") {
    await prepareTarget(node, remote, hasObjectLock(bucket)).catch(throwAsAdminError);
  }

  const check = rules.length === 0 ? checkTarget(node, remote) : checkRules(node, bucket, remote, rules);
  return (await check.catch(throwAsAdminError)).kind;
}

const ADMIN_CODES: Partial<Record<ReplicationError["code"], AdminCode>> = {
  NoSuchTarget: "XMinioAdminRemoteTargetNotFoundError",
  TargetNotVersioned: "RemoteTargetNotVersionedError",
};

function throwAsAdminError(cause: unknown): never {
  if (!(cause instanceof ReplicationError)) throw cause;

  const code = ADMIN_CODES[cause.code] ?? "XMinioAdminReplicationRemoteConnectionError";
  throw new AdminError(code, cause.message, cause.detail, { cause });
}

function refuseSynchronous(requested: JsonObject): void {
  if (requested["replicationSync"] === true) {
    throw new AdminError(
      "NotImplemented",
      "Synchronous replication is not supported: a write never waits for a target.",
    );
  }
}
