/** repairKey: the heal that all background work uses. A lost version does not fail it, nor the key's other versions. */

import type { Locks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { SpanSink, TraceSpan } from "#base/observe/live/trace.ts";
import type { Log } from "#base/observe/log.ts";
import { lostWithoutVerdict } from "#store/erasure/repair/find-lost.ts";
import { type HealOptions, healKey } from "#store/erasure/repair/heal-version.ts";
import { inspectKey, type KeyCondition } from "#store/erasure/repair/inspect-key.ts";
import type { HealOutcome, LostVersion } from "#store/erasure/set/damage.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isOnline } from "#store/erasure/set/quorum.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { isMinioCache, isUploadKey } from "#store/storage/drive/paths.ts";
import { forgetLost, recordLost } from "./lost-records.ts";

const NOTHING_TO_HEAL: HealOutcome = { healed: [], lacking: [], silent: [], isUndecided: false, bytes: 0 };

export interface RepairDeps {
  readonly locks: Locks;
  readonly log: Log;
}

export interface Repaired extends HealOutcome {
  readonly lost: readonly LostVersion[];
}

/** Records the versions that are lost. Throws DriveError or QuorumError if a later attempt may succeed. */
export async function repairKey(
  set: ErasureSet,
  key: ObjectPath,
  deps: RepairDeps,
  how: HealOptions,
): Promise<Repaired> {
  const healing = heal(set, key, deps, how);
  const { spans } = set.resources;
  if (spans?.wants("healing") === true) traceHeal(spans, set, key, healing);

  const repaired = await healing;
  if (isUploadKey(key)) return repaired;
  // MinIO rewrites its caches all the time, so a power failure is likely to damage them. No user's data is lost.
  if (isMinioCache(key)) return { ...repaired, lost: [] };

  const { lost, lacking, silent, isUndecided } = repaired;
  const isVerified = how.deep && lacking.length + silent.length === 0 && !isUndecided;
  if (lost.length > 0) await recordLost(set, key, lost, deps.log);
  else if (isVerified) await forgetLost(set, key, deps.log);
  return repaired;
}

/**
 * Inspects a key, and tries to repair it if it has no quorum. Returns null in that case: the key's metadata is lost,
 * which is recorded, or the key has just been healed or removed.
 */
export async function inspectOrRepair(
  set: ErasureSet,
  key: ObjectPath,
  deps: RepairDeps,
  how: HealOptions,
): Promise<KeyCondition | null> {
  try {
    return await inspectKey(set, key, how);
  } catch (error) {
    if (!(error instanceof QuorumError)) throw error;
    await repairKey(set, key, deps, how);
    return null;
  }
}

function traceHeal(spans: SpanSink, set: ErasureSet, { bucket, path }: ObjectPath, healing: Promise<Repaired>): void {
  const startedMs = set.clock.elapsedMs();
  const publish = (outcome: Pick<TraceSpan, "error" | "bytes" | "details">): void => {
    const durationMs = set.clock.elapsedMs() - startedMs;
    spans.publish({ type: "healing", name: "heal.Object", path: `${bucket}/${path}`, durationMs, ...outcome });
  };

  healing.then(
    ({ healed, bytes, lost }) => {
      const drives = healed.map((position) => set.drives[position]?.endpoint).join(",");
      publish({ bytes, details: { healed: drives }, error: lost[0]?.reason });
    },
    (error: unknown) => publish({ error: messageOf(error) }),
  );
}

async function heal(set: ErasureSet, key: ObjectPath, deps: RepairDeps, how: HealOptions): Promise<Repaired> {
  try {
    return { lost: [], ...(await healKey(set, key, deps.locks, how)) };
  } catch (error) {
    if (error instanceof QuorumError && isUploadKey(key)) return await repairUploadAgain(set, key, deps);

    const lost =
      error instanceof QuorumError && "responses" in error.detail ? await lostWithoutVerdict(set, key) : null;
    if (lost === null) throw error;
    return { ...NOTHING_TO_HEAL, lost };
  }
}

/**
 * Retries the heal of an upload. A part that lacks shards while all drives are online is lost. Its client can send it
 * again, so it is no failure.
 */
async function repairUploadAgain(set: ErasureSet, key: ObjectPath, { locks }: RepairDeps): Promise<Repaired> {
  try {
    return { ...(await healKey(set, key, locks, { deep: false })), lost: [] };
  } catch (error) {
    if (error instanceof QuorumError && set.drives.every(isOnline)) return { ...NOTHING_TO_HEAL, lost: [] };
    throw error;
  }
}
