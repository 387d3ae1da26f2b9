/** The remote targets of a bucket as they are stored, in MinIO's format. Source: docs/reference/admin.md §3.4. */

import { unlessMalformed } from "#base/core/format-error.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { targetEntries } from "#domain/bucket/replication.ts";
import { openTargets, sealTargets } from "#domain/object/coding/sealed-targets.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";

/** Go's zero time. */
export const NEVER = "0001-01-01T00:00:00Z";

const ORDER = [
  "sourcebucket",
  "endpoint",
  "credentials",
  "targetbucket",
  "secure",
  "path",
  "api",
  "arn",
  "type",
  "region",
  "bandwidthlimit",
  "replicationSync",
  "storageclass",
  "healthCheckDuration",
  "disableProxy",
  "resetBeforeDate",
  "resetID",
  "totalDowntime",
  "lastOnline",
  "isOnline",
  "latency",
  "deploymentID",
  "edge",
  "edgeSyncBeforeExpiry",
  "offlineCount",
];

/** Fields of newer releases are kept. */
export type StoredTarget = Readonly<Record<string, unknown>>;

/** Returns the bucket's stored targets. Throws like `openTargets` if the targets cannot be decrypted. */
export async function storedTargetsOf({ transforms }: ObjectContext, bucket: Bucket): Promise<readonly StoredTarget[]> {
  const document = await openTargets(transforms, bucket.name, bucket.metadata.documents);
  return document.length === 0 ? [] : storedTargetsIn(document);
}

/** Parses the stored targets. A damaged document has none. */
export function storedTargetsIn(document: Uint8Array): readonly StoredTarget[] {
  return unlessMalformed(() => targetEntries(document)) ?? [];
}

/** Replaces the targets of a bucket. `change` gets the current ones with the current settings, and may throw. */
export async function changeStoredTargets(
  objects: ObjectContext,
  bucket: Bucket,
  change: (targets: readonly StoredTarget[], current: Bucket) => Promise<readonly StoredTarget[]>,
): Promise<void> {
  await objects.buckets.changeDocuments(bucket, async (current) => {
    const targets = await change(await storedTargetsOf(objects, current), current);

    const json = new TextEncoder().encode(targets.length === 0 ? "" : JSON.stringify({ targets }));
    return await sealTargets(objects.transforms, bucket.name, json);
  });
}

/** Returns the target as MinIO writes it: fields in MinIO's order, empty optional ones left out, counters at zero. */
export function inOrder(target: StoredTarget): StoredTarget {
  const optional = ["path", "api", "arn", "region", "bandwidthlimit", "storageclass", "healthCheckDuration", "resetID"];
  const all: StoredTarget = {
    ...Object.fromEntries(ORDER.map((name) => [name, target[name]])),
    resetBeforeDate: target["resetBeforeDate"] ?? NEVER,
    totalDowntime: 0,
    lastOnline: NEVER,
    isOnline: false,
    latency: { curr: 0, avg: 0, max: 0 },
    edge: target["edge"] === true,
    edgeSyncBeforeExpiry: target["edgeSyncBeforeExpiry"] === true,
    offlineCount: 0,
  };

  const rest = Object.entries(target).filter(([name]) => !(name in all));
  const isUnset = (name: string, value: unknown): boolean =>
    [...optional, "deploymentID"].includes(name) && (value === "" || value === 0 || value === undefined);
  return Object.fromEntries([...Object.entries(all), ...rest].filter(([name, value]) => !isUnset(name, value)));
}

/** Whether a replication rule of the bucket names the ARN. */
export function isInUse({ metadata }: Bucket, arn: string): boolean {
  return Buffer.from(metadata.documents.replication).toString("utf8").includes(arn);
}

/** Whether both lead to the same bucket, as the same user. */
export function isSameTarget(a: StoredTarget, b: StoredTarget): boolean {
  const isSamePlace = ["type", "targetbucket", "endpoint", "secure"].every((name) => a[name] === b[name]);
  return isSamePlace && accessKeyOf(a) === accessKeyOf(b);
}

function accessKeyOf({ credentials }: StoredTarget): unknown {
  return (credentials as { readonly accessKey?: unknown } | null | undefined)?.accessKey;
}
