/** The events of one lifecycle commit. They are journaled as intents before it, because no client would retry it. */
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { LifecycleStep } from "#domain/bucket/lifecycle-plan.ts";
import type { Committed, StoredVersion, VersionChange } from "#store/erasure/store.ts";
import type { Intent, ObjectEvent } from "./context/events.ts";

/** A planned commit, with the versions from which it was planned. */
export interface PlannedExpiry {
  readonly stored: readonly StoredVersion[];
  readonly steps: readonly LifecycleStep[];
  readonly change: VersionChange | null;
}

/** Returns an intent for each version that the change expires, with MinIO's names. */
export function expiryIntents(bucket: Bucket, key: string, { stored, steps, change }: PlannedExpiry): Intent[] {
  if (change === null) return [];

  const isMarker = change.kind === "delete-marker";
  const ids = new Set(change.kind === "delete-versions" ? change.versionIds : [steps[0]?.version.versionId]);
  const versions = new Map(stored.map((version) => [version.versionId, version]));

  return steps.flatMap(({ action, version: { versionId } }) => {
    const version = ids.has(versionId) ? versions.get(versionId) : undefined;
    const name = version === undefined ? null : nameOf(action, version);
    if (version === undefined || name === null) return [];

    const outcome = { state: isMarker ? "superseded" : "removed", versionId, modTimeNs: version.modTimeNs } as const;
    return [{ name, bucket, key, by: "ILM-Expiry", versionId: isMarker ? undefined : versionId, outcome }];
  });
}

/**
 * Returns the event name for a lifecycle step, or null. A rule that removes all versions has one event, with the last
 * of them.
 */
function nameOf(action: LifecycleStep["action"], { isLatest, isDeleteMarker }: StoredVersion): string | null {
  if (action !== "remove-all") {
    return isDeleteMarker ? "s3:ObjectRemoved:DeleteMarkerCreated" : "s3:ObjectRemoved:Delete";
  }
  if (!isLatest) return null;
  return isDeleteMarker ? "s3:LifecycleDelMarkerExpiration:Delete" : "s3:ObjectRemoved:DeleteAllVersions";
}

/** Returns the part of a change whose intents (`needed`) are among the journaled ones; null if there is none. */
export function journaledPart(
  change: VersionChange,
  needed: readonly Intent[],
  journaled: readonly Intent[],
): VersionChange | null {
  const idOf = ({ outcome }: Intent): string => `${outcome.state} ${outcome.versionId} ${outcome.modTimeNs}`;
  const known = new Set(journaled.map(idOf));
  const first = needed.find((intent) => !known.has(idOf(intent)));
  if (first === undefined) return change;

  if (change.kind !== "delete-versions") return null;
  const versionIds = change.versionIds.slice(0, change.versionIds.indexOf(first.outcome.versionId));
  return versionIds.length === 0 ? null : { ...change, versionIds };
}

/** Returns the events of the intents that a commit has carried out. */
export function expiryEvents(intents: readonly Intent[], after: Committed): ObjectEvent[] {
  const removed = after.removed === undefined ? null : new Set(after.removed);
  return intents
    .filter(({ outcome }) => removed?.has(outcome.versionId) ?? true)
    .map(({ outcome: _, ...event }) => ({
      ...event,
      versionId: event.versionId ?? after.versionId,
      sequencer: after.stamp,
    }));
}
