/** The rules for a replicated change that depend on who sends it (ADR 0078). */
import type { Bucket } from "../../bucket/catalog.ts";
import { LOCK_MODE_KEY, mayChangeRetention, retentionOf } from "../../bucket/object-lock.ts";
import type { StoredVersion, VersionChange, VersionLookup } from "../../erasure/store.ts";
import { ObjectError } from "./errors.ts";
import { isTombstone } from "./replication-meta.ts";
import type { Sender } from "./types.ts";

/** MetaSys entry, without a value, of a version or delete marker that `sherd import` has stored here. */
const IMPORTED_KEY = "x-minio-internal-sherd-imported";

/**
 * Returns the change to commit. Throws AccessDenied if a policy denies the sender what the change does to the stored
 * version, and PreconditionFailed if an import would remove a version that no import has stored.
 */
export function changeBy(
  sender: Sender,
  change: VersionChange,
  at: { readonly bucket: Bucket; readonly versionOf: VersionLookup; readonly nowMs: number },
): VersionChange {
  if (change.kind === "delete-versions" || change.kind === "patch-versions") return change;
  const held = at.versionOf(change.versionId);
  if (held !== null) {
    if (weakensGovernance(held, change, at.nowMs)) sender.demandNotDenied("s3:BypassGovernanceRetention");
    // Without versioning, any client's write replaces the null version.
    const isKeptFromClients = held.versionId !== "null" || at.bucket.versioning.status === "Enabled";
    if (change.kind !== "patch" && isKeptFromClients) sender.demandNotDenied("s3:DeleteObjectVersion");
  }
  if (sender.kind !== "import" || change.kind === "patch") return change;
  if (change.kind !== "delete-version" && !isTombstone(change))
    return { ...change, metaSys: new Map(change.metaSys).set(IMPORTED_KEY, new Uint8Array(0)) };
  // What a client wrote at another site is a replica too, and the import's source has never had it.
  if (held !== null && !held.metaSys.has(IMPORTED_KEY))
    throw new ObjectError("PreconditionFailed", "The version was not stored by an import.");
  return change;
}

function weakensGovernance(held: StoredVersion, change: VersionChange, nowMs: number): boolean {
  const current = retentionOf(held.metaUsr);
  if (current?.mode !== "GOVERNANCE") return false;
  if (change.kind !== "patch") return !mayChangeRetention(current, null, nowMs, false);
  if (change.metaUsr?.has(LOCK_MODE_KEY) !== true) return false;
  const entries = [...change.metaUsr].flatMap(([name, value]) => (value === null ? [] : [[name, value] as const]));
  return !mayChangeRetention(current, retentionOf(new Map(entries)), nowMs, false);
}
