/**
 * VersionWrite is the only way to create, change or remove a version. It enforces the bucket's quota and the
 * caller's present rights for all operations. It returns a VersionChange for whoever must know about the change.
 */
import type { Bucket } from "../bucket/catalog.ts";
import { QuorumError } from "../core/quorum-error.ts";
import type { CommitRequest, Committed, Remains, Store, StoredVersion, VersionLookup } from "../erasure/store.ts";
import { noSuchBucket, type ObjectContext } from "./context/context.ts";
import { expiryOfVersion, isExpired } from "./context/expiry.ts";
import { NO_ROOM, type Room, takeRoom } from "./context/quota.ts";
import type { Caller, ObjectTarget, Permit } from "./context/types.ts";
import { refuseIfInTier } from "./context/version-info.ts";

/** A change of one version of a key. */
export interface VersionChange {
  readonly bucket: Bucket;
  readonly key: string;
  readonly by: Caller;
  readonly kind: "put" | "patch" | "delete-marker" | "delete-version" | "delete-versions";
  /**
   * The version that was read to decide on the change: the named or the latest one. null if there was none, undefined
   * if none was read.
   */
  readonly before: StoredVersion | null | undefined;
  /** The version that was created, changed or removed. */
  readonly after: Committed;
}

/** A removal of the bucket, or a change of rights, may be in the way of a write so often. */
const ATTEMPTS = 3;

type Upload = Omit<Parameters<Store["completeUpload"]>[0], "signal">;

/**
 * Reserves room in the bucket's quota for a new version. `sizeBytes` may be an upper bound. Call it before the body is
 * read. Throws QuotaExceeded.
 */
export function beginWrite(
  ctx: ObjectContext,
  bucket: Bucket,
  target: ObjectTarget,
  sizeBytes: number,
): VersionWrite | Promise<VersionWrite> {
  const room = takeRoom(ctx, bucket, sizeBytes);
  return room instanceof Promise
    ? room.then((taken) => new VersionWrite(ctx, bucket, target, taken))
    : new VersionWrite(ctx, bucket, target, room);
}

/** Something that the caller's rights depend on has changed while its write waited for the key's lock. */
class PermitOutdated extends Error {}

/**
 * Returns a commit that is made only while the caller has the right to it. `commit` calls `guard` under the key's lock.
 * The checks may read from drives, so they run outside of it, and the commit begins again after them.
 */
function withPermit<T>(permit: Permit | undefined, commit: (guard?: () => void) => Promise<T>): () => Promise<T> {
  if (permit === undefined) return commit;
  return async () => {
    for (let attempt = 1; ; attempt++) {
      if (!permit.isCurrent()) await permit.renew();
      try {
        return await commit(() => {
          // Changes that concern others must not starve this write. A revoked key throws in any attempt.
          if (!permit.isCurrent() && attempt < ATTEMPTS) throw new PermitOutdated();
        });
      } catch (error) {
        if (!(error instanceof PermitOutdated)) throw error;
      }
    }
  };
}

/** One change of one key. Changes that add no content are constructed directly, others by `beginWrite`. */
export class VersionWrite implements Disposable {
  constructor(
    private readonly ctx: ObjectContext,
    private readonly bucket: Bucket,
    private readonly target: ObjectTarget,
    private readonly room: Room = NO_ROOM,
  ) {}

  /**
   * Commits what `decide` returns. Returns null if that is null; then nothing has changed. CommitRequest explains the
   * arguments.
   */
  async commit(
    reads: CommitRequest["reads"],
    decide: CommitRequest["decide"],
    isPlainRemoval = false,
  ): Promise<VersionChange | null> {
    const { bucket, key, by } = this.target;
    let kind: VersionChange["kind"] = "put";
    let before: VersionChange["before"];
    this.room.committing();
    const commit = (guard?: () => void): Promise<Committed | null> =>
      this.ctx.store.commit({
        bucket,
        key,
        reads: reads === "none" && this.ctx.hasTiers ? "latest" : reads,
        isPlainRemoval,
        signal: by.signal,
        decide: (current, versionOf) => {
          guard?.();
          if (reads !== "none") before = current;
          const change = decide(reads === "latest" ? this.unlessExpired(current) : (before ?? null), versionOf);
          if (change === null) return null;
          kind = change.kind;
          if (change.kind === "delete-versions")
            for (const id of change.versionIds) this.protectTier(id, current, versionOf);
          else if (kind !== "patch") this.protectTier(change.versionId, current, versionOf);
          return change;
        },
      });
    const permitted = withPermit(by.permit, commit);
    const after = await permitted().catch((error: unknown) => this.again(error, permitted));
    if (after === null && before === null) await this.ctx.store.clearAbsent(bucket, key); // a delete of nothing
    return after === null ? null : { bucket: this.bucket, key, by, kind, before, after };
  }

  /** Creates a version of the parts of an upload. */
  async complete(upload: Upload): Promise<VersionChange> {
    const { key, by } = this.target;
    let before: VersionChange["before"];
    this.room.committing();
    const commit = (guard?: () => void): Promise<Committed> =>
      this.ctx.store.completeUpload({
        ...upload,
        signal: by.signal,
        readsLatest: upload.readsLatest || this.ctx.hasTiers,
        check: (current, versionOf) => {
          guard?.();
          if (upload.readsLatest) before = current;
          upload.check(this.unlessExpired(before ?? null), versionOf);
          this.protectTier(upload.versionId, current, versionOf);
        },
      });
    const permitted = withPermit(by.permit, commit);
    const after = await permitted().catch((error: unknown) => this.again(error, permitted));
    return { bucket: this.bucket, key, by, kind: "put", before, after };
  }

  /** A version that readers no longer see does not exist for conditions and changes of metadata either. */
  private unlessExpired(latest: StoredVersion | null): StoredVersion | null {
    if (latest === null) return null;
    return isExpired(this.ctx, expiryOfVersion(this.ctx, this.bucket, this.target.key, latest)) ? null : latest;
  }

  /** Throws if removing or replacing the version with this id would orphan data in a remote tier. */
  private protectTier(versionId: string, current: StoredVersion | null, versionOf: VersionLookup): void {
    if (current?.versionId === versionId) refuseIfInTier(current);
    else if (this.ctx.hasTiers) refuseIfInTier(versionOf(versionId));
  }

  /**
   * Commits again if drives refused it because they lack the bucket: its directories are made first. Otherwise throws
   * the error, or NoSuchBucket if the bucket was removed.
   */
  private async again<T>(first: unknown, commit: () => Promise<T>): Promise<T> {
    let error = first;
    for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
      if (!(error instanceof QuorumError) || error.code !== "WriteQuorum" || error.detail["lacksBucket"] !== true)
        break;
      if (!(await this.ctx.buckets.keep(this.target.bucket))) throw noSuchBucket(this.target.bucket);
      try {
        return await commit();
      } catch (next) {
        error = next;
      }
    }
    throw error;
  }

  /**
   * Repairs a key whose deletion failed because of damage, or treats its versions as `remains` says. Returns whether
   * the deletion can be tried again.
   */
  clearDamage(remains: Remains): Promise<boolean> {
    return this.ctx.store.clearDamage(this.target.bucket, this.target.key, remains);
  }

  [Symbol.dispose](): void {
    this.room[Symbol.dispose]();
  }
}
