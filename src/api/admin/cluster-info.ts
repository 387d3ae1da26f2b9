/**
 * Admin API: state and contents of the cluster (info, storageinfo, datausageinfo, accountinfo). Source:
 * docs/reference/admin.md §3.1.
 */

import { formatRfc3339, GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { type LogTargetFacts, targetName } from "#base/observe/targets/metrics.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { quotaOf } from "#domain/bucket/quota.ts";
import { taggingOf } from "#domain/bucket/tagging.ts";
import { CANNED_POLICIES, CONSOLE_ADMIN } from "#domain/iam/canned-policies.ts";
import { claimsOf, type JsonObject } from "#domain/iam/documents.ts";
import { mergedDocument } from "#domain/iam/policies.ts";
import { parsePolicy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { isPublicPolicy } from "#domain/iam/policy/public-policy.ts";
import { ROOT_ACCOUNT_ID } from "#domain/iam/principal.ts";
import { inlineDocument, NO_POLICY } from "#domain/iam/principals.ts";
import { type EqualRequest, isAllowed } from "#domain/object/context/user-rights.ts";
import type { Node } from "#features/node.ts";
import { bucketNames, totalUsage, usageOfEach } from "#store/erasure/list/bucket-usage.ts";
import { type Spaces, StoreSpace, storeParity } from "#store/erasure/pools/set-space.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { StoredUsage } from "#store/erasure/store.ts";
import { physicalDrives, secondPositionOf } from "#store/heal/drives/physical-drives.ts";
import { type HealStatus, healStatus } from "#store/heal/heal-status.ts";
import { type AdminCall, type AdminReply, jsonReply } from "./call.ts";
import type { AdminContext } from "./context.ts";
import { type Drive, withHealInfo } from "./heal-info.ts";
import { serverList } from "./server-list.ts";

interface Shape {
  readonly totalSets: readonly number[];
  readonly drivesPerSet: readonly number[];
}

function shapeOf({ pools }: Node): Shape {
  const perPool = pools.options.pools;
  return {
    totalSets: perPool.map(({ sets }) => sets.length),
    drivesPerSet: perPool.map(({ sets }) => sets[0]?.size ?? 0),
  };
}

/** Returns an entry for every position of every set. */
async function drivesOf({ node, nodes }: AdminContext): Promise<Drive[]> {
  const { pools } = node;
  const sets = pools.activeSets;
  const space = await StoreSpace.measure(pools);
  const drives = sets.flatMap((set) => drivesOfSet(set, space.sharesOf(set)));
  if (nodes === null) return drives;

  return drives.map((drive) => ({ ...drive, path: nodes.placeOf(drive.endpoint).path }));
}

/** Joins the entries of the two slots that a drive has during a resize. It is online only if both are. */
function onePerDrive({ node, nodes }: AdminContext, entries: readonly Drive[]): Drive[] {
  const bySlot = new Map(entries.map((one) => [[one.pool_index, one.set_index, one.disk_index].join(), one]));

  return physicalDrives(node.pools, nodes).flatMap((drive) => {
    const { endpoint, path, slots } = drive;
    const own = slots.flatMap(({ set, position }) => bySlot.get([set.poolIndex, set.setIndex, position].join()) ?? []);
    const [first] = own;
    if (first === undefined) return []; // its pool has joined since the entries were made

    const state = own.every((one) => one.state === "ok") ? "ok" : "offline";
    const { healing, heal_info } = own.find((one) => one.healing === true) ?? {};
    return [{ ...first, endpoint, path, state, healing, heal_info, also_at: secondPositionOf(drive) }];
  });
}

/** Like `drivesOf`, but while a drive is being rebuilt it also queries the peers for the progress. */
async function drivesWithProgress(call: AdminCall): Promise<Drive[]> {
  const { context } = call;
  const drives = await drivesOf(context);
  if (!drives.some(({ healing }) => healing === true)) return drives;

  const status = await shownHealStatus(call);
  return drives.map((drive) => withHealInfo(drive, status, context.node.clock.nowMs()));
}

async function shownHealStatus(call: AdminCall): Promise<HealStatus> {
  const status = await healStatus(call.node.pools, call.context.healReports);
  return { ...status, drives: await call.withShownKeys(status.drives) };
}

/** The status that `mc admin heal ALIAS` shows. Source: docs/reference/admin.md §3.6. */
export async function backgroundHealStatus(call: AdminCall): Promise<AdminReply> {
  const { pools, clock } = call.node;
  const { standardParity, reducedParity } = storeParity(pools);
  const [plain, status] = await Promise.all([drivesOf(call.context), shownHealStatus(call)]);
  const drives = plain.map((drive) => withHealInfo(drive, status, clock.nowMs()));
  const healing = onePerDrive(call.context, drives).filter((drive) => drive.healing === true);

  const sets = pools.activeSets.map(({ poolIndex, setIndex }) => {
    const disks = drives.filter((drive) => drive.pool_index === poolIndex && drive.set_index === setIndex);
    const isHealing = disks.some((drive) => drive.healing === true);
    return {
      id: `${poolIndex}-${setIndex}`,
      pool_index: poolIndex,
      set_index: setIndex,
      heal_status: isHealing ? "Healing" : "",
      heal_priority: isHealing ? "high" : "",
      total_objects: 0,
      disks,
    };
  });

  const state = {
    offline_nodes: status.silentNodes.length === 0 ? null : status.silentNodes,
    ScannedItemsCount: status.scanned,
    HealDisks: healing.length === 0 ? null : healing.map(({ endpoint }) => endpoint),
    sets,
    mrf: {},
    sc_parity: { REDUCED_REDUNDANCY: reducedParity, STANDARD: standardParity },
    objects_below_full_redundancy: status.belowFull,
    seconds_left: status.secondsLeft,
  };
  return jsonReply(state, "text/plain; charset=utf-8");
}

/** Describes the drives of a set. `spaces` has each drive's share of its file system, because `mc` adds them up. */
function drivesOfSet(set: ErasureSet, spaces: Spaces): Drive[] {
  return set.drives.map((drive, position) => {
    const facts = spaces[position] ?? null;
    const isThere = drive !== null && isOnline(drive) && facts !== null;
    const endpoint = drive?.endpoint ?? `pool ${set.poolIndex} set ${set.setIndex} drive ${position}`;
    const isHealing = set.rebuilding.has(position);

    return {
      endpoint,
      path: endpoint,
      state: isThere ? "ok" : "offline",
      ...(drive === null ? {} : { uuid: drive.id }),
      ...(isHealing ? { healing: true } : {}),
      major: 0,
      minor: 0,
      ...(facts === null
        ? {}
        : { totalspace: facts.totalBytes, usedspace: facts.usedBytes, availspace: facts.freeBytes }),
      metrics: {},
      used_inodes: facts === null ? 0 : facts.totalInodes - facts.freeInodes,
      free_inodes: facts?.freeInodes ?? 0,
      local: true,
      pool_index: set.poolIndex,
      set_index: set.setIndex,
      disk_index: position,
    };
  });
}

/** The number by which the admin API names an erasure-coded backend. */
const ERASURE_BACKEND = 2;
const NO_LISTING = "Too few drives are online to list the buckets.";

interface Usage {
  readonly total: Omit<StoredUsage, "sizes" | "versionCounts">;
  /** Null: too few drives are online to list the buckets. */
  readonly bucketCount: number | null;
}

/**
 * Returns the total usage and the number of buckets. Without a quorum it reports no buckets, because the list of nodes
 * and drives is needed most then.
 */
async function usageOfAll({ pools }: Node): Promise<Usage> {
  const listed = await bucketNames(pools);
  const names = listed ?? [];
  return { total: (await totalUsage(pools, names)).total, bucketCount: listed?.length ?? null };
}

/** The states of this node's audit and log targets. As in MinIO, one that has not been tried yet is offline. */
function logTargetsOf({ observers }: Node): JsonObject {
  const streams = Map.groupBy(observers.targets?.facts() ?? [], ({ stream }) => stream);
  const stateOf = (target: LogTargetFacts) => ({
    [targetName(target)]: { status: target.isOnline === true ? "online" : "offline" },
  });
  return Object.fromEntries([...streams].map(([stream, targets]) => [stream, targets.map(stateOf)]));
}

export async function serverInfo(call: AdminCall): Promise<AdminReply<"GET info">> {
  const { context } = call;
  const { server } = context;
  const drives = onePerDrive(context, await drivesWithProgress(call));
  const usage = await usageOfAll(context.node);
  const online = drives.filter(({ state }) => state === "ok").length;
  const { totalSets, drivesPerSet } = shapeOf(context.node);
  const { standardParity, reducedParity } = storeParity(context.node.pools);
  const poolNumbers = totalSets.map((_, i) => i + 1);

  const targets = await context.notifier.status();
  const notifications = [...Map.groupBy(targets, ({ type }) => type)].map(([type, ofType]) => ({
    [type]: ofType.map(({ id, failure }) => ({ [id]: { status: failure === null ? "online" : "offline" } })),
  }));
  const arns = targets.map(({ id, type }) => `arn:minio:sqs:${server.region}:${id}:${type}`);

  return jsonReply({
    mode: "online",
    ...(targets.length === 0 ? {} : { sqsARN: arns }),
    ...(server.region === "" ? {} : { region: server.region }),
    deploymentID: server.deploymentId,
    buckets: usage.bucketCount === null ? { count: 0, error: NO_LISTING } : { count: usage.bucketCount },
    objects: { count: usage.total.objects },
    versions: { count: usage.total.versions },
    deletemarkers: { count: usage.total.deleteMarkers },
    usage: { size: usage.total.bytes },
    services: { kms: {}, ldap: {}, ...logTargetsOf(context.node), ...(targets.length === 0 ? {} : { notifications }) },
    backend: {
      backendType: "Erasure",
      onlineDisks: online,
      offlineDisks: drives.length - online,
      standardSCParity: standardParity,
      rrSCParity: reducedParity,
      totalSets,
      totalDrivesPerSet: drivesPerSet,
    },
    servers: serverList(context, drives, poolNumbers),
    pools: setsOf(context.node, drives, usage.total),
  });
}

/** Returns pool → set → space and usage. Usage is not counted by set, so the first set shows the total. */
function setsOf({ pools }: Node, drives: readonly Drive[], total: Usage["total"]): JsonObject {
  const found: Record<string, Record<string, JsonObject>> = {};
  for (const set of pools.activeSets) {
    const own = drives.filter((d) => d.pool_index === set.poolIndex && d.set_index === set.setIndex);
    const sum = (field: "usedspace" | "totalspace") => own.reduce((all, drive) => all + (drive[field] ?? 0), 0);
    const isFirst = set === pools.activeSets[0];

    const pool = found[String(set.poolIndex)] ?? {};
    found[String(set.poolIndex)] = pool;
    pool[String(set.setIndex)] = {
      id: set.setIndex,
      rawUsage: sum("usedspace"),
      rawCapacity: sum("totalspace"),
      usage: isFirst ? total.bytes : 0,
      objectsCount: isFirst ? total.objects : 0,
      versionsCount: isFirst ? total.versions : 0,
      deleteMarkersCount: isFirst ? total.deleteMarkers : 0,
      healDisks: set.rebuilding.size,
    };
  }
  return found;
}

function backendInfo({ node }: AdminContext): JsonObject {
  const { totalSets, drivesPerSet } = shapeOf(node);
  const { standardParity, reducedParity } = storeParity(node.pools);
  const sets = firstSetsOf(node);
  return {
    StandardSCData: sets.map((set) => set.dataShards),
    StandardSCParities: null,
    RRSCData: sets.map((set) => set.size - set.reducedParity),
    RRSCParities: null,
    TotalSets: totalSets,
    DrivesPerSet: drivesPerSet,
    StandardSCParity: standardParity,
    RRSCParity: reducedParity,
  };
}

/** One set of each pool. The others have the same size and parity. */
function firstSetsOf({ pools }: Node): readonly ErasureSet[] {
  return pools.options.pools.map(({ sets }) => sets[0] as ErasureSet);
}

export async function storageInfo(call: AdminCall): Promise<AdminReply> {
  const { context } = call;
  const drives = onePerDrive(context, await drivesOf(context));

  const count = (state: string): JsonObject => {
    const found: Record<string, number> = { [context.server.endpoint]: 0 };
    for (const drive of drives) {
      const node = context.nodes?.placeOf(drive.endpoint).node ?? context.server.endpoint;
      found[node] = (found[node] ?? 0) + Number(drive.state === state);
    }
    return found;
  };

  const sets = firstSetsOf(context.node);
  return jsonReply({
    Disks: drives,
    Backend: {
      Type: ERASURE_BACKEND,
      GatewayOnline: false,
      OnlineDisks: count("ok"),
      OfflineDisks: count("offline"),
      ...backendInfo(context),
      StandardSCParities: sets.map((set) => set.standardParity),
      RRSCParities: sets.map((set) => set.reducedParity),
    },
  });
}

function bucketUsageInfo(usage: StoredUsage): JsonObject {
  return {
    size: usage.bytes,
    objectsPendingReplicationTotalSize: 0,
    objectsFailedReplicationTotalSize: 0,
    objectsReplicatedTotalSize: 0,
    objectsPendingReplicationCount: 0,
    objectsFailedReplicationCount: 0,
    objectsCount: usage.objects,
    objectsSizesHistogram: sizesOf(usage),
    objectsVersionsHistogram: Object.fromEntries(usage.versionCounts),
    versionsCount: usage.versions,
    deleteMarkersCount: usage.deleteMarkers,
    objectReplicaTotalSize: 0,
    objectReplicaCount: 0,
    objectsReplicationInfo: null,
  };
}

/** Adds the size range of older MinIO releases, which newer ones report as well. */
function sizesOf(usage: StoredUsage): JsonObject {
  const sizes = Object.fromEntries(usage.sizes);
  const older = [
    "BETWEEN_1024_B_AND_64_KB",
    "BETWEEN_64_KB_AND_256_KB",
    "BETWEEN_256_KB_AND_512_KB",
    "BETWEEN_512_KB_AND_1_MB",
  ];
  return { ...sizes, BETWEEN_1024B_AND_1_MB: older.reduce((sum, range) => sum + (sizes[range] ?? 0), 0) };
}

export async function dataUsageInfo(call: AdminCall): Promise<AdminReply> {
  const { context } = call;
  const names = (await context.node.pools.listBuckets()).map(({ name }) => name);
  const { buckets, total, isComplete } = await usageOfEach(context.node.pools, names);
  return jsonReply({
    // The sums are always up to date. The zero time says that some buckets are missing.
    lastUpdate: formatRfc3339(isComplete ? context.node.clock.nowNs() : GO_ZERO_TIME),
    objectsCount: total.objects,
    versionsCount: total.versions,
    deleteMarkersCount: total.deleteMarkers,
    objectsTotalSize: total.bytes,
    objectsReplicationInfo: null,
    bucketsCount: names.length,
    bucketsUsageInfo: Object.fromEntries(buckets.map((usage) => [usage.bucket, bucketUsageInfo(usage)])),
    bucketsSizes: Object.fromEntries(buckets.map(({ bucket, bytes }) => [bucket, bytes])),
  });
}

// ---- filtered by the caller's permissions

const NEW_OBJECT = { kind: "any version", key: "" } as const;

export async function accountInfo(call: AdminCall): Promise<AdminReply<"GET accountinfo">> {
  const { context } = call;
  const buckets = [];
  const isExtended = call.optional("extended") === "true";

  // Counting costs time for each bucket. With `bucket=NAME` the console asks for one, and with `bucket=` for none.
  const [only] = call.all("bucket");
  const listed = only === "" ? [] : context.node.objects.buckets.list((name) => name === (only ?? name));

  for await (const bucket of listed) {
    const { rights } = call;
    if (bucket.settings === null && !rights.mayEverything) continue; // its policy is unknown

    const settings = bucket.settings ?? bucket.name;
    const mayBucket = (action: EqualRequest["action"]): boolean => isAllowed(rights, { action, bucket: settings });
    const read = await rights.inTurn(() => mayBucket("s3:ListBucket") || mayBucket("s3:GetBucketLocation"));
    const write = await rights.inTurn(() =>
      isAllowed(rights, { action: "s3:PutObject", bucket: settings, object: NEW_OBJECT }),
    );
    if (!read && !write) continue;

    const usage = await context.node.pools.usage(bucket.name);
    buckets.push({
      name: bucket.name,
      size: usage?.bytes ?? 0,
      objects: usage?.objects ?? 0,
      objectHistogram: usage === null ? null : sizesOf(usage),
      objectsVersionsHistogram: usage === null ? null : Object.fromEntries(usage.versionCounts),
      details: bucket.settings && {
        ...detailsOf(bucket.settings),
        ...(isExtended && extrasOf(bucket.settings, mayBucket)),
      },
      prefixUsage: null,
      created: formatRfc3339(bucket.createdNs),
      access: { read, write },
    });
  }

  return jsonReply({
    AccountName: call.ownUser,
    Server: {
      Type: ERASURE_BACKEND,
      GatewayOnline: false,
      OnlineDisks: null,
      OfflineDisks: null,
      ...backendInfo(context),
    },
    Policy: effectivePolicy(call),
    Buckets: buckets.length === 0 ? null : buckets,
    HasMasterKey: isExtended ? context.node.objects.transforms.kms !== null : undefined,
  });
}

/** What the console's list of buckets shows, and MinIO does not report. */
function extrasOf({ lifecycle, metadata }: Bucket, may: (action: EqualRequest["action"]) => boolean) {
  const tagging = taggingOf(metadata);
  return {
    lifecycle: lifecycle.length > 0,
    public: isPublic(metadata.documents.policy),
    ...(tagging.length > 0 && may("s3:GetBucketTagging") && { tagging: Buffer.from(tagging).toString() }),
  };
}

function detailsOf({ versioning, metadata: { documents } }: Bucket) {
  return {
    versioning: versioning.status === "Enabled",
    versioningSuspended: versioning.status === "Suspended",
    locking: documents.objectLock.length > 0,
    replication: documents.replication.length > 0,
    tags: null,
    quota: quotaOf(documents.quota),
  };
}

function isPublic(policy: Uint8Array): boolean {
  try {
    return policy.length > 0 && isPublicPolicy(parsePolicy(policy, "resource"));
  } catch (error) {
    if (error instanceof PolicyError) return false; // such a policy allows nothing
    throw error;
  }
}

function effectivePolicy(call: AdminCall): JsonObject {
  const { iam } = call.context;
  const { accessKey, canonicalId, sessionPolicy } = call.principal;
  const identity = iam.state.find(accessKey)?.identity;
  const claims = identity === undefined ? {} : claimsOf(identity);

  // The policies of its owner would tell a restricted key about buckets that are not its business.
  if (sessionPolicy !== null) return inlineDocument(claims) ?? NO_POLICY;
  if (canonicalId === ROOT_ACCOUNT_ID) return CANNED_POLICIES.get(CONSOLE_ADMIN) as JsonObject;

  const names = iam.known.effectiveNames(call.ownUser, identity?.groups ?? [], claims);
  return mergedDocument(iam.state, names ?? []) ?? NO_POLICY;
}
