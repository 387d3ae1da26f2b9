/** Names the events of a committed change. Source: docs/features/events.md. */
import type { StoredVersion } from "#store/erasure/store.ts";
import type { CommittedChange } from "./context/commit-hooks.ts";
import type { EventContent, ObjectEvent } from "./context/events.ts";
import { versionInfo } from "./context/version-info.ts";

/** What the write knows besides the change itself. */
export interface ChangeDetails {
  /** The version with this id before the change, if it was read. */
  versionOf(versionId: string): StoredVersion | null;
  /** Size and ETag of a new version as clients see them; the stored ones may be compressed or encrypted. */
  readonly shown: Pick<EventContent, "sizeBytes" | "etag"> | null;
}

/**
 * Returns the events of a committed change. Replicas have no events, as in MinIO, unless any user could have sent them
 * to avoid one. Lifecycle publishes its own, because it must do so before the commit.
 */
export function eventsOf(committed: CommittedChange, { versionOf, shown }: ChangeDetails): ObjectEvent[] {
  const { bucket, key, by, origin, cause, kind, change, after } = committed;
  if ((origin === "replica" && by.sender?.isNamed !== false) || cause !== undefined) return [];

  const common = { bucket, key, by, versionId: after.versionId, sequencer: after.stamp || undefined };
  if (kind === "delete-marker") return [{ ...common, name: "s3:ObjectRemoved:DeleteMarkerCreated" }];
  if (kind === "delete-version" || kind === "delete-versions") {
    return (after.removed ?? [after.versionId]).flatMap((versionId) => {
      const version = versionOf(versionId);
      if (version === null && origin === "server") return []; // a tombstone

      // MinIO names the removal of a delete marker like its creation.
      const name =
        version?.isDeleteMarker === true ? "s3:ObjectRemoved:DeleteMarkerCreated" : "s3:ObjectRemoved:Delete";
      return [{ ...common, name, versionId }];
    });
  }

  if (origin === "server") return [];

  const name = by.source?.event;
  if (change.kind === "put") {
    const { sizeBytes, etag } = shown ?? { sizeBytes: change.staged.sizeBytes, etag: change.metaUsr.get("etag") ?? "" };
    const content = { sizeBytes, etag, metadata: change.metaUsr, internal: change.metaSys };
    return [{ ...common, name: name ?? "s3:ObjectCreated:Put", content }];
  }

  const version = versionOf(after.versionId);
  if (change.kind !== "patch" || name === undefined || version === null) return [];

  const metaUsr = new Map(version.metaUsr);
  for (const [entry, value] of change.metaUsr ?? []) {
    if (value === null) metaUsr.delete(entry);
    else metaUsr.set(entry, value);
  }
  return [{ ...common, name, content: versionInfo(bucket.name, key, { ...version, metaUsr }) }];
}
