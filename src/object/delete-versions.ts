/**
 * Removes several versions of one key, usually in one commit. A commit for each would write the key's xl.meta, with the
 * inline data of all versions, once for each of them (ADR 0063).
 */
import { OperatingError } from "../core/errors.ts";
import type { StoredVersion } from "../erasure/read/store.ts";
import { isOfDamage } from "../erasure/repair/clear-damage.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { type EtagOf, etagForConditions } from "./context/known-etag.ts";
import { checkKey } from "./context/names.ts";
import type { DeleteObjectRequest, DeleteObjectResult, Permit } from "./context/types.ts";
import { refuseIfInTier } from "./context/version-info.ts";
import { deleteObject, demandDeletable, demandUnlocked } from "./delete-object.ts";
import { VersionWrite } from "./write-version.ts";

/** Bounds the record in the commit log, which names the data directory of each version. */
const VERSIONS_A_COMMIT_MAX = 1000;

export type VersionDeletion = DeleteObjectRequest & { readonly versionId: string };
export type DeletionOutcome = DeleteObjectResult | OperatingError<string>;

/**
 * Does for each request what `deleteObject` does. They must have the same bucket and key. Rights, conditions and object
 * locks are judged for each version, and one that is refused does not keep the others. Returns the outcome of every
 * request.
 */
export async function deleteVersions(
  ctx: ObjectContext,
  requests: readonly VersionDeletion[],
): Promise<ReadonlyMap<VersionDeletion, DeletionOutcome>> {
  const batch = new Batch(ctx);
  for (const request of requests) await batch.add(request);
  try {
    while (batch.pending.size > 0) await batch.commitSome();
  } catch (error) {
    // A single deletion knows how to get past a damaged key.
    for (const request of [...batch.pending.keys()])
      batch.end(request, isOfDamage(error) ? await deleteObject(ctx, request).catch(asOutcome) : asOutcome(error));
  }
  return batch.outcomes;
}

/** As a Permit it stands for those of all pending requests. */
class Batch implements Permit {
  readonly outcomes = new Map<VersionDeletion, DeletionOutcome>();
  readonly pending = new Map<VersionDeletion, EtagOf>();

  constructor(private readonly ctx: ObjectContext) {}

  async add(request: VersionDeletion): Promise<void> {
    try {
      this.pending.set(request, await etagForConditions(this.ctx, request, request.conditions, request.versionId));
    } catch (error) {
      this.end(request, asOutcome(error));
    }
  }

  end(request: VersionDeletion, outcome: DeletionOutcome): void {
    this.pending.delete(request);
    this.outcomes.set(request, outcome);
  }

  isCurrent(): boolean {
    return [...this.pending.keys()].every(({ by }) => by.permit?.isCurrent() ?? true);
  }

  async renew(): Promise<void> {
    for (const request of [...this.pending.keys()])
      await request.by.permit?.renew().catch((error: unknown) => this.end(request, asOutcome(error)));
  }

  /** Makes one commit at most, and ends one request at least. */
  async commitSome(): Promise<void> {
    const { bucket, key, by, versionId } = this.pending.keys().next().value as VersionDeletion;
    checkKey(key);
    const target = { bucket, key, by: { accessKey: by.accessKey, signal: by.signal, permit: this } };
    const write = new VersionWrite(this.ctx, await bucketOf(this.ctx, bucket), target);
    // The key may be read several times. Only the verdicts on the last reading count.
    let allowed = new Map<VersionDeletion, StoredVersion>();
    let unchanged = new Map<VersionDeletion, DeletionOutcome>();
    const change = await write.commit({ versionId }, (_, versionOf) => {
      [allowed, unchanged] = [new Map(), new Map()];
      for (const [request, etagOf] of this.pending)
        try {
          if (allowed.size === VERSIONS_A_COMMIT_MAX) break;
          const current = versionOf(request.versionId);
          demandDeletable(request.conditions, current, etagOf);
          if (current === null) unchanged.set(request, { versionId: request.versionId, isDeleteMarker: false });
          else {
            demandUnlocked(this.ctx, request, current);
            refuseIfInTier(current);
            allowed.set(request, current);
          }
        } catch (error) {
          unchanged.set(request, asOutcome(error));
        }
      const versionIds = [...new Set([...allowed.values()].map((version) => version.versionId))];
      return versionIds.length === 0 ? null : { kind: "delete-versions", versionIds };
    });
    for (const [request, outcome] of unchanged) this.end(request, outcome);
    const removed = new Set(change?.after.removed);
    for (const [request, version] of allowed)
      if (removed.has(version.versionId))
        this.end(request, { versionId: request.versionId, isDeleteMarker: version.isDeleteMarker });
  }
}

function asOutcome(error: unknown): OperatingError<string> {
  if (error instanceof OperatingError) return error;
  throw error;
}
