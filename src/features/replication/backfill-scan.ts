/** One step of a backfill or resync: lists a page of the bucket and queues the versions that the target needs. */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { OperatingError } from "#base/core/errors.ts";
import { FormatError } from "#base/core/format-error.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { matchRules, type ReplicationRule } from "#domain/bucket/replication-rules.ts";
import { isExcluded } from "#domain/bucket/versioning.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { EXPIRED_KEY, isExpiryMarker, looksLikeExpiry } from "#domain/object/context/marker-origin.ts";
import { REPLICA_KEY, REPLICA_TIME_KEY, timeEntry, timeOf } from "#domain/object/context/replication-meta.ts";
import { actualSize, modTimeMs, TAGGING_KEY } from "#domain/object/context/version-info.ts";
import type { ListedKey, StoredVersion } from "#store/erasure/store.ts";
import type { TaskPass } from "#store/jobs/task.ts";
import type { Scan } from "./backfill-state.ts";
import type { RuleCache } from "./rule-cache.ts";
import { editStatusOfAll, noteOf, RESYNC_KEY, statusesOf, VERSIONS_A_COMMIT } from "./status-edits.ts";

const PAGE_KEYS = 500;
const KEYS_AT_ONCE = 8;
/** For the throttle: listing this many keys costs about as much as reading one. */
const ROWS_AN_OPERATION = 32;
/** After a pass that has skipped keys. */
const RESTART: Backoff = { firstMs: 60_000, maxMs: 86_400_000 };

export interface ScanContext {
  readonly objects: ObjectContext;
  readonly ruleCache: RuleCache;
  readonly bucket: Bucket;
  readonly signal: AbortSignal;
}

/** Returns the scan's progress after the page. Throws if the bucket cannot be listed. */
export async function scanPage(context: ScanContext, scan: Scan, pass: Pick<TaskPass, "pace">): Promise<Scan> {
  const { objects, bucket, signal } = context;
  const listing = { bucket: bucket.name, prefix: commonPrefix(context, scan.arn), delimiter: "", allVersions: true };
  const page = await objects.store.list({ ...listing, after: scan.cursor, inclusive: false, limit: PAGE_KEYS, signal });

  const candidates = page.entries.filter((entry) => mayNeedStatus(context, scan, entry));
  await pass.pace(Math.ceil(page.entries.length / ROWS_AN_OPERATION) + candidates.length);

  const queued = { ...scan.queued };
  let { skippedKeys, restartMs } = scan;
  await forEachLimit(candidates, KEYS_AT_ONCE, async ({ key }) => {
    try {
      await queueKey(context, scan, key, queued);
    } catch (error) {
      if (!(error instanceof OperatingError || error instanceof FormatError)) throw error;
      skippedKeys++;
    }
  });

  if (page.isTruncated) return { ...scan, cursor: page.next, queued, skippedKeys };

  const nowMs = objects.clock.nowMs();
  if (skippedKeys > 0) restartMs ??= nowMs + delayAfter(RESTART, scan.passes + 1);

  const cursor = page.entries.at(-1)?.key ?? scan.cursor;
  return { ...scan, cursor, queued, skippedKeys, restartMs, endedMs: nowMs, passes: scan.passes + 1 };
}

/** The rule prefix that covers all rules of the target, or "". */
export function commonPrefix({ ruleCache, bucket }: ScanContext, arn: string): string {
  const prefixes = ruleCache.rules(bucket).flatMap((rule) => (rule.arn === arn && rule.isEnabled ? [rule.prefix] : []));
  return prefixes.find((prefix) => prefixes.every((other) => other.startsWith(prefix))) ?? "";
}

/**
 * Returns when the rules of a backfill were set, in ms since 1970, or Infinity for a resync. Versions that are newer
 * than the rules are selected even without ExistingObjectReplication.
 */
function rulesSinceMs(scan: Scan): number {
  return scan.kind === "backfill" ? Number(BigInt(scan.id) / 1_000_000n) : Number.POSITIVE_INFINITY;
}

/** Returns whether a rule may select a version of the key, judging by the listing. If not, the key is not read. */
function mayNeedStatus({ ruleCache, bucket }: ScanContext, scan: Scan, { key, versions }: ListedKey): boolean {
  if (!ruleCache.match(bucket, key, null).some(({ arn }) => arn === scan.arn)) return false;

  const takesExisting = ruleCache.rules(bucket).some((rule) => rule.arn === scan.arn && rule.existingObjects);
  return takesExisting || versions.some((version) => version.modTimeMs >= rulesSinceMs(scan));
}

async function queueKey(context: ScanContext, scan: Scan, key: string, queued: Scan["queued"]): Promise<void> {
  const { objects, bucket } = context;
  // Oldest first, because plain S3 orders versions by arrival.
  const all = (await objects.store.readAllVersions(bucket.name, key)).toReversed();
  if (await labelOldExpiries(context, key, all)) return await queueKey(context, scan, key, queued);

  const needed = all.filter((version) => needsStatus(context, scan, key, version));
  for (let from = 0; from < needed.length; from += VERSIONS_A_COMMIT) {
    const listed = new Map(needed.slice(from, from + VERSIONS_A_COMMIT).map((one) => [one.versionId, one]));
    let isDisplaced = false;
    const marked = await editStatusOfAll({ ...context, key }, [...listed.keys()], (statuses, version) => {
      isDisplaced ||= version.modTimeNs !== listed.get(version.versionId)?.modTimeNs;
      if (isDisplaced || !needsStatus(context, scan, key, version)) return;

      statuses.pending(scan.arn, objects.clock.nowNs());
      if (scan.kind === "resync") statuses.note(RESYNC_KEY, scan.arn, scan.id);
    });

    queued.count += marked.length;
    for (const [versionId, version] of listed) if (marked.includes(versionId)) queued.bytes += actualSize(version);

    // A replica has moved the null version to another id since the key was read.
    if (isDisplaced) return await queueKey(context, scan, key, queued);
  }
}

/**
 * Records which of MinIO's markers were made by lifecycle. After the next change of the
 * lifecycle rules that could not be told any more. `versions` is oldest first. Returns whether the key has changed.
 */
async function labelOldExpiries(
  context: ScanContext,
  key: string,
  versions: readonly StoredVersion[],
): Promise<boolean> {
  const { bucket } = context;
  if (bucket.lifecycle.length === 0) return false;

  const markers = versions.filter((version, at) => looksLikeExpiry(bucket, key, version, versions[at - 1]));
  const times = new Map(markers.slice(0, VERSIONS_A_COMMIT).map(({ versionId, modTimeNs }) => [versionId, modTimeNs]));
  await editStatusOfAll({ ...context, key }, [...times.keys()], (statuses, { versionId, modTimeNs }) => {
    if (times.get(versionId) === modTimeNs) statuses.entries.set(EXPIRED_KEY, timeEntry(modTimeNs));
  });

  return markers.length > 0;
}

/** Whether the scan queues this version when it reaches the key. */
export function needsStatus(
  { ruleCache, bucket }: Pick<ScanContext, "ruleCache" | "bucket">,
  scan: Scan,
  key: string,
  version: StoredVersion,
): boolean {
  const rules = ruleCache.match(bucket, key, version.metaUsr.get(TAGGING_KEY) ?? "");
  return rules.some((rule) => rule.arn === scan.arn && selects(rule, scan, version));
}

/** Whether the backfill that follows `scan` would queue this version, once a disabled rule is enabled again. */
export function awaitsPausedRule(
  { ruleCache, bucket }: Pick<ScanContext, "ruleCache" | "bucket">,
  scan: Scan,
  key: string,
  version: StoredVersion,
): boolean {
  if (scan.kind !== "backfill" || isExcluded(bucket.versioning, key)) return false;

  const resumed = ruleCache
    .rules(bucket)
    .filter((rule) => rule.arn === scan.arn && !rule.isEnabled && rule.existingObjects)
    .map((rule) => ({ ...rule, isEnabled: true }));
  return matchRules(resumed, key, version.metaUsr.get(TAGGING_KEY) ?? "").some((rule) => selects(rule, scan, version));
}

/** Whether the scan queues a version for which `rule` decides. */
function selects(rule: ReplicationRule, scan: Scan, version: StoredVersion): boolean {
  if (isExpiryMarker(version)) return false;
  if (version.isPurged || (version.isDeleteMarker && !rule.deleteMarkers)) return false;

  const { arn, olderThanMs } = scan;
  if (scan.kind === "resync") {
    const isOldEnough = olderThanMs === null || modTimeMs(version) < olderThanMs;
    return rule.existingObjects && isOldEnough && noteOf(version, RESYNC_KEY, arn) !== scan.id;
  }

  if (statusesOf(version).has(arn)) return false;
  if (!version.metaSys.has(REPLICA_KEY)) return rule.existingObjects || modTimeMs(version) >= rulesSinceMs(scan);

  const arrivedNs = timeOf(version.metaSys, REPLICA_TIME_KEY) ?? version.writeStamp;
  return rule.existingObjects && Number(arrivedNs / 1_000_000n) < scan.replicasBeforeMs;
}
