/**
 * Sends one key's pending changes to one target, oldest version first, and records the outcome in each version. Every
 * step can be repeated, so a crash or a second sender at any point costs only requests.
 */
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { ReplicaTarget } from "#base/remote/replica-target.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { SETTING_NAMES, settingOf } from "#domain/object/context/replication-meta.ts";
import { actualSize, versionInfo } from "#domain/object/context/version-info.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { isOutstanding } from "#store/storage/xl-meta/replication-status.ts";
import { DeliveryBatch } from "./delivery-batch.ts";
import { markerToSendAhead } from "./late-versions.ts";
import { sealedObstacle, UnsendableVersion } from "./replica-source.ts";
import type { RuleCache } from "./rule-cache.ts";
import { type Sent, sendVersion, type VersionTransfer } from "./send-version.ts";
import { editStatus, isDue, type KeyContext, REMOTE_ID_KEY, statusesOf } from "./status-edits.ts";
import type { TargetState } from "./target-state.ts";

/** Larger versions use the slots for large bodies, so that they cannot delay small ones. */
export const SMALL_BYTES_MAX = 1024 * 1024;
/** Large versions that may wait for a slot. Others are left in the queue. */
export const LARGE_VERSIONS_MAX = 64;
const PARTS_AT_ONCE = 4;

export interface DeliveryJob extends KeyContext {
  readonly signal: AbortSignal;
  readonly ruleCache: RuleCache;
  readonly targetState: TargetState;
  readonly remote: ReplicaTarget;
  readonly log: Log;
  /** From the queue entry that led to this key. */
  readonly hint: { readonly versionId: string; readonly bytes: number };
  readonly isFirstAttempt: boolean;
  /** Gives up the key's slot for small versions. */
  readonly releaseSlot: () => void;
}

/** "idle": nothing was due. "retry": something is still due, after a transient failure. */
export type DeliveryOutcome = "progress" | "idle" | "retry";

interface KeyJob extends DeliveryJob {
  readonly batch: DeliveryBatch;
}

/**
 * Sends the due versions of a key to a target, and commits their new statuses. Throws what reading or patching the key
 * throws. Failures of the target are outcomes.
 */
export async function deliverKey(job: DeliveryJob): Promise<DeliveryOutcome> {
  using batch = new DeliveryBatch(job);
  try {
    return await deliverVersions({ ...job, batch });
  } finally {
    // Also after an error, or one unreadable version would have those before it sent again and again.
    await batch.commit();
  }
}

async function deliverVersions(job: KeyJob): Promise<DeliveryOutcome> {
  const { objects, bucket, key, hint, targetState, remote, batch } = job;
  const { arn } = targetState.target;
  const nowNs = objects.clock.nowNs();

  if (hint.bytes <= SMALL_BYTES_MAX && remote.kind !== "s3") {
    // Most keys have one small version, which a single read yields together with its content.
    await using reader = await objects.store.openVersion(bucket.name, key, hint.versionId).catch(unlessLost);
    if (reader?.version.versionCount === 1 && reader.version.sizeBytes <= SMALL_BYTES_MAX) {
      return isDue(reader.version, arn, nowNs) ? await deliverVersion(job, reader.version, [], reader) : "idle";
    }
  }

  if (!(await sendMarkerAhead(job, nowNs))) return "retry";

  const versions = await batch.versions();
  let outcome: DeliveryOutcome = "idle";
  for (let i = versions.length - 1; i >= 0; i--) {
    const version = versions[i] as StoredVersion;
    if (!isOutstanding(statusesOf(version).get(arn))) continue;

    if (isDue(version, arn, nowNs)) {
      const newer = remote.kind === "s3" ? versions.slice(0, i) : [];
      await batch.acquireSlots(targetState.slots.versionsOfKeys, versions.length);
      const result = await deliverInSlot(job, version, newer);
      if (outcome !== "retry" && result !== "idle") outcome = result;
      if (result === "retry" && targetState.remote === null) break;
    }

    if (batch.isFull || remote.kind === "s3") await batch.commit();
    if (remote.kind === "s3" && (await blocksNewer(job, version))) break;
  }

  return outcome;
}

/**
 * Sends the delete marker that hides the due versions, in case the target has removed it. It stays queued, and is sent
 * again after them, because they can take longer than the target keeps it. Returns false if the versions must wait.
 */
async function sendMarkerAhead(job: KeyJob, nowNs: bigint): Promise<boolean> {
  const { ruleCache, bucket, key, targetState, remote, batch } = job;
  const { arn } = targetState.target;
  // Plain S3 orders by arrival: there the marker would end up below the versions.
  if (remote.kind === "s3") return true;

  const marker = markerToSendAhead(await batch.versions(), arn, nowNs);
  if (marker === null) return true;

  const takesMarkers = ruleCache.match(bucket, key, "").some((rule) => rule.arn === arn && rule.deleteMarkers);
  if (!takesMarkers) return true;

  // The status comes first. Without it, a purge of the marker would not be sent on to this target.
  batch.add(marker.versionId, (statuses, now) => {
    if (!now.isPurged && now.modTimeNs === marker.modTimeNs) statuses.pending(arn, nowNs);
  });
  await batch.commit();
  if (markerToSendAhead(await batch.versions(), arn, nowNs)?.versionId !== marker.versionId) return true;

  try {
    await sendVersion({ ...job, version: marker, newer: [], reader: undefined, open: () => Promise.resolve(null) });
    return true;
  } catch (error) {
    job.signal.throwIfAborted();
    // A target that refuses the marker still gets the versions. The refusal is recorded when the marker's turn comes.
    return (await refusalIn(job, error)) !== null;
  }
}

function unlessLost(error: unknown): null {
  if (isLost(error)) return null;
  throw error;
}

function isLost(error: unknown): error is QuorumError {
  return error instanceof QuorumError && error.code === "ShardsLost";
}

/**
 * Returns whether newer versions must wait for this version. Plain S3 orders versions by arrival, so newer ones wait
 * until this one is there or can never be.
 */
async function blocksNewer(
  { objects, bucket, key, targetState }: DeliveryJob,
  version: StoredVersion,
): Promise<boolean> {
  if (version.isPurged || sealedObstacle(version, bucket.name, { ...targetState.target, kind: "s3" }) !== null)
    return false;

  const now = await objects.store.readVersion(bucket.name, key, version.versionId);
  return now !== null && isOutstanding(statusesOf(now).get(targetState.target.arn));
}

async function deliverInSlot(
  job: KeyJob,
  version: StoredVersion,
  newer: readonly StoredVersion[],
): Promise<DeliveryOutcome> {
  if (version.isPurged || actualSize(version) <= SMALL_BYTES_MAX) return await deliverVersion(job, version, newer);

  // A large version can take hours. The earlier ones must not count as lag meanwhile.
  await job.batch.commit();

  const { targetState } = job;
  const { slots } = targetState;
  if (!targetState.admitsLargeVersion(2 * LARGE_VERSIONS_MAX)) return "retry";

  const bodies = Math.max(1, Math.min(PARTS_AT_ONCE, version.parts.length));
  slots.largeVersions++;
  job.releaseSlot();
  await targetState.largeBodies.acquire(bodies);
  await slots.largeBodies.acquire(bodies);

  try {
    job.signal.throwIfAborted();
    return targetState.remote === null ? "retry" : await deliverVersion(job, version, newer);
  } finally {
    slots.largeBodies.release(bodies);
    targetState.largeBodies.release(bodies);
    slots.largeVersions--;
    await job.batch.commit();
  }
}

async function deliverVersion(
  job: KeyJob,
  version: StoredVersion,
  newer: readonly StoredVersion[],
  reader?: VersionReader,
): Promise<DeliveryOutcome> {
  const { targetState } = job;
  const open = (): Promise<VersionReader | null> => job.batch.open(version.versionId);
  const transfer: VersionTransfer = { ...job, version, newer, reader, open };
  const beganMs = job.objects.clock.elapsedMs();

  let sent: Sent;
  try {
    sent = await sendVersion(transfer);
  } catch (error) {
    job.signal.throwIfAborted();
    targetState.stats.failed(bytesOf(version));

    const reason = await refusalIn(job, error);
    if (reason === null) {
      if (targetState.health.isOnline !== false) logDelay(job, error);
      return "retry";
    }

    await recordFailure(job, version, reason);
    return "progress";
  }

  if (sent.outcome === "superseded") return "progress";

  targetState.succeeded();
  targetState.stats.confirmed(sent.outcome === "stored" ? bytesOf(version) : 0);
  if (sent.outcome === "stored" && !version.isDeleteMarker) {
    targetState.stats.uploaded(bytesOf(version), job.objects.clock.elapsedMs() - beganMs);
  }

  await recordSuccess(job, version, sent);
  return "progress";
}

/** Logs, at a limited rate, why a key stays in the queue. */
export function logDelay({ bucket, key, targetState, log }: DeliveryJob, error: unknown): void {
  if (!targetState.limiter.shouldLog()) return;
  log.warn("replication delayed", {
    bucket: bucket.name,
    key,
    target: targetState.target.arn,
    message: messageOf(error),
  });
}

function bytesOf(version: StoredVersion): number {
  return version.isPurged ? 0 : actualSize(version);
}

/** Returns why the version cannot be delivered, or null if the target may take it later. Rethrows local errors. */
async function refusalIn({ targetState, key, isFirstAttempt }: DeliveryJob, error: unknown): Promise<string | null> {
  if (error instanceof RemoteError)
    return (await targetState.isTransient(error, key, isFirstAttempt)) ? null : error.message;

  const isUnreadable = error instanceof ObjectError && ["NotImplemented", "ObjectTampered"].includes(error.code);
  if (error instanceof UnsendableVersion || isUnreadable || isLost(error)) return error.message;
  throw error;
}

async function recordSuccess(job: KeyJob, sentVersion: StoredVersion, sent: Sent): Promise<void> {
  const { arn } = job.targetState.target;
  if (sent.outcome !== "skipped") await publishOutcome(job, sentVersion, "COMPLETED");

  job.batch.add(sentVersion.versionId, (statuses, version) => {
    // Also if the version was purged meanwhile: its tombstone needs the id.
    if (sent.remoteId !== undefined) statuses.note(REMOTE_ID_KEY, arn, sent.remoteId);
    if (!isStillDue(version, sentVersion, arn)) return;

    if (sent.outcome === "skipped") statuses.dropped(arn);
    else statuses.completed(arn);
  });
}

async function recordFailure(job: DeliveryJob, sentVersion: StoredVersion, reason: string): Promise<void> {
  const { objects, bucket, key, targetState, log } = job;
  const { arn } = targetState.target;
  const { versionId } = sentVersion;

  await publishOutcome(job, sentVersion, "FAILED");
  const isRecorded = await editStatus(job, versionId, (statuses, version) => {
    if (isStillDue(version, sentVersion, arn)) statuses.failed(arn, reason, objects.clock.nowNs());
  });

  if (isRecorded && targetState.limiter.shouldLog()) {
    log.warn("replication failed", { bucket: bucket.name, key, versionId, target: arn, message: reason });
  }
}

/**
 * Publishes the event for a completed or failed replication. The event precedes the status. After a crash between the
 * two the version is sent again, and has another event.
 */
async function publishOutcome(job: DeliveryJob, version: StoredVersion, status: "COMPLETED" | "FAILED"): Promise<void> {
  const { objects, bucket, key } = job;
  if (!objects.hooks.events.isWanted(bucket)) return;

  const name = `s3:Replication:Operation${status === "FAILED" ? "Failed" : "Completed"}Replication`;
  const { sizeBytes, etag } = versionInfo(bucket.name, key, version);
  const metadata = new Map(version.metaUsr).set("X-Amz-Replication-Status", status);
  const content = version.isDeleteMarker ? undefined : { sizeBytes, etag, metadata, internal: new Map() };

  const { versionId, modTimeNs: sequencer } = version;
  await objects.hooks.events.publish([{ name, bucket, key, by: "Replication", versionId, sequencer, content }]);
}

/**
 * Returns whether a version is still outstanding, and unchanged since it was sent. A change that was committed while
 * the request was in flight must stay pending: the target has not seen it.
 */
function isStillDue(now: StoredVersion, sent: StoredVersion, arn: string): boolean {
  return (
    isOutstanding(statusesOf(now).get(arn)) &&
    now.isPurged === sent.isPurged &&
    now.modTimeNs === sent.modTimeNs &&
    SETTING_NAMES.every((name) => Bun.deepEquals(settingOf(now, name), settingOf(sent, name)))
  );
}
