/**
 * VersionWrite is the only way for an operation to create, change or remove a version. It enforces the bucket's quota
 * and the caller's current permissions, and calls the commit hooks. Heals, moves between pools, transitions and
 * restores only change where a version's data are. They commit in `erasure/`, and no hook sees them.
 */

import { assert, present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type Bucket, isReplaced } from "#domain/bucket/catalog.ts";
import { LOCK_MODE_KEY } from "#domain/bucket/object-lock.ts";
import type {
  CommitRequest,
  Committed,
  CompleteRequest,
  DamagedKeyPolicy,
  Staged,
  StoredVersion,
  VersionChange,
  VersionLookup,
  VersionPatch,
} from "#store/erasure/store.ts";
import { type ChangeDetails, eventsOf } from "./change-events.ts";
import type { CommittedChange } from "./context/commit-hooks.ts";
import { noSuchBucket, type ObjectContext } from "./context/context.ts";
import { expiryOfVersion, isExpired } from "./context/expiry.ts";
import { withinQuota } from "./context/quota.ts";
import { mustStayLocal, type RemoteData, remoteDataOf } from "./context/remote-data.ts";
import { changeBy } from "./context/replica-sender.ts";
import { isTombstone } from "./context/replication-meta.ts";
import type { ObjectTarget, Permit } from "./context/types.ts";

/** Attempts for a write that conflicts with a bucket deletion or a permission change. */
const ATTEMPTS = 3;

/** Sends a request to the store. `decide` runs under the key's lock and passes on what the store gives it. */
type Send<Extra extends readonly unknown[]> = (
  reads: CommitRequest["reads"],
  decide: Decide<Extra>,
) => Promise<Committed | null>;
type Decide<Extra extends readonly unknown[]> = (
  current: StoredVersion | null,
  versionOf: VersionLookup,
  ...extra: Extra
) => VersionChange | null;

/** What keeps a commit from being made, and can be cleared outside the key's lock. */
type Obstacle =
  /** Something that the caller's permissions depend on has changed. Checking them again may read from drives. */
  | { readonly kind: "outdated permit" }
  /** The change would drop the only references to these objects in tiers, which the tier journal must have first. */
  | { readonly kind: "unreleased data"; readonly remotes: readonly RemoteData[] }
  /** The change would put a version in a tier under COMPLIANCE. The tier journal must have its recall first. */
  | { readonly kind: "unprotected data"; readonly versionId: string }
  /** Drives lack the bucket's directory. */
  | { readonly kind: "missing bucket" };

/** Thrown under the key's lock, before anything is sent to the drives. */
class Postponed extends Error {
  constructor(readonly obstacle: Obstacle) {
    super();
  }
}

/** One change of one key. */
export class VersionWrite {
  /** Names of the remote objects that this write has journaled. */
  private released: ReadonlySet<string> | null = null;
  private hasJournaledRecall = false;
  /** Set before a put is committed, for its event. */
  shown: ChangeDetails["shown"] = null;
  /** The bucket whose settings, such as a default retention, have shaped the change. */
  private readonly admittedTo: Bucket;

  constructor(
    private readonly ctx: ObjectContext,
    private bucket: Bucket,
    private readonly target: ObjectTarget,
    /** The size of the staged content, for the bucket's quota. Null for a change that adds no content. */
    private readonly addedBytes: number | null = null,
  ) {
    this.admittedTo = bucket;
  }

  /**
   * Commits what `decide` returns. Returns null if that is null; then nothing has changed. CommitRequest explains the
   * arguments.
   */
  commit(
    reads: CommitRequest["reads"],
    decide: CommitRequest["decide"],
    isPlainRemoval = false,
  ): Promise<CommittedChange | null> {
    const { bucket, key, by } = this.target;
    const { store, hooks } = this.ctx;
    return this.run<[]>(reads, decide, (requested, decideLocked) =>
      store.commit({
        bucket,
        key,
        reads: requested,
        isPlainRemoval:
          isPlainRemoval && !hasVersionChecks(by.permit) && !hooks.rewritesRemovals(this.currentBucket(), key),
        isVersioned: this.isVersioned(),
        signal: by.signal,
        decide: decideLocked,
      }),
    );
  }

  /** Commits the put that `decide` makes of the parts of an upload. */
  async complete({ reads, decide, ...upload }: Omit<CompleteRequest, "signal">): Promise<CommittedChange> {
    const { signal } = this.target.by;
    const change = await this.run<[Staged]>(reads, decide, (requested, decideLocked) =>
      this.ctx.store.completeUpload({
        ...upload,
        reads: requested,
        isVersioned: this.isVersioned(),
        signal,
        decide: decideLocked,
      }),
    );
    return present(change, "a completed upload");
  }

  /** The one path of every change: permissions, the operation's decision, the hooks, and retries. */
  private async run<Extra extends readonly unknown[]>(
    reads: CommitRequest["reads"],
    decide: Decide<Extra>,
    send: Send<Extra>,
  ): Promise<CommittedChange | null> {
    const { key, by, cause, origin = "client" } = this.target;
    const { buckets, hooks, store } = this.ctx;
    const hasTiers = hooks.tiers.mayExist;
    let kind: VersionChange["kind"] = "put";
    let before: CommittedChange["before"];
    let final: VersionChange | undefined;
    let lookup: ChangeDetails["versionOf"] = () => null;

    // An upload can take hours, and hooks must see the settings that the bucket has now.
    if (!hooks.isEmpty) {
      this.bucket = buckets.known(this.bucket.name) ?? (await buckets.get(this.bucket.name)) ?? this.bucket;
    }

    const commit = (isGuarded: boolean): Promise<Committed | null> =>
      send(
        reads === "none" && (hasTiers || hasVersionChecks(by.permit)) ? "latest" : reads,
        (current, versionOf, ...extra) => {
          if (isGuarded && by.permit?.isCurrent() === false) throw new Postponed({ kind: "outdated permit" });
          if (hasVersionChecks(by.permit)) requireChangeable(this.target, versionOf);
          if (reads !== "none") before = current;
          const visible = reads === "latest" ? this.unlessExpired(current) : (before ?? null);
          const requested = decide(visible, versionOf, ...extra);
          if (requested === null) return null;

          lookup = (versionId) => (current?.versionId === versionId ? current : versionOf(versionId));
          assert(this.mayHaveItsTime(requested), "only a replica's sender chooses a time in a versioned bucket");
          const change = this.forSender(requested, versionOf);
          kind = isTombstone(change) ? "delete-version" : change.kind;
          if (change.kind === "patch") this.requireRecalled(change, versionOf);
          if (hasTiers || current !== null) this.requireReleased(change, current, versionOf);
          final = hooks.isEmpty ? change : this.beforeCommit(change, versionOf);
          return final;
        },
      );

    const committed = await withinQuota(this.ctx, this.bucket, this.addedBytes, () => this.retrying(commit));
    if (committed === null) {
      if (before === null) await store.clearAbsent(this.target.bucket, key); // a delete of nothing
      return null;
    }

    const outcome = { kind, before, after: reported(kind, committed), change: present(final, "a committed change") };
    const change = { bucket: this.currentBucket(), key, by, origin, cause, ...outcome };
    if (!hooks.isEmpty) await hooks.afterCommit(change);
    // The response waits for this, so every acknowledged change has its event (ADR 0100).
    if (hooks.events.isWanted(change.bucket)) {
      await hooks.events.publish(eventsOf(change, { versionOf: lookup, shown: this.shown }));
    }
    return change;
  }

  /**
   * Whether the change may have the time that it names, if any. Lifecycle counts a version's noncurrent days from the
   * time of its successor, so a client that chose that time could destroy old versions without permission to delete.
   * A sender's choice is authorized by `changeBy`, and the server only keeps the times of versions that it has.
   */
  private mayHaveItsTime(change: VersionChange): boolean {
    if (change.kind !== "put" && change.kind !== "delete-marker") return true;
    if (change.modTimeNs === undefined || isTombstone(change)) return true;

    const { by, origin } = this.target;
    return by.sender !== undefined || origin === "server" || !this.isVersioned();
  }

  private forSender(change: VersionChange, versionOf: VersionLookup): VersionChange {
    const { key, by } = this.target;
    if (by.sender === undefined) return change;

    const bucket = this.ctx.buckets.known(this.bucket.name) ?? this.bucket;
    return changeBy(by.sender, change, { bucket, key, versionOf, nowMs: this.ctx.time.nowMs() });
  }

  private beforeCommit(decided: VersionChange, versionOf: VersionLookup): VersionChange {
    const { key, by, cause, origin = "client" } = this.target;
    const bucket = this.currentBucket();
    // The bucket was removed and made again while the body was on its way.
    if (origin !== "server" && isReplaced(this.admittedTo, bucket)) throw noSuchBucket(bucket.name);

    const change: VersionChange =
      decided.kind === "delete-versions" && this.ctx.hooks.rewritesRemovals(bucket, key)
        ? { kind: "delete-version", versionId: present(decided.versionIds[0], "a version to remove") }
        : decided;
    return this.ctx.hooks.beforeCommit({ bucket, key, by, origin, cause, change, versionOf });
  }

  /** Whether the bucket has versioning now, enabled or suspended. That can change while a body is on its way. */
  isVersioned(): boolean {
    return this.currentBucket().versioning.status !== "";
  }

  private currentBucket(): Bucket {
    return this.ctx.hooks.isEmpty ? this.bucket : (this.ctx.buckets.known(this.target.bucket) ?? this.bucket);
  }

  /**
   * Returns the latest version, or null if it has expired. A version that readers no longer see does not exist for
   * conditions and changes of metadata either.
   */
  private unlessExpired(latest: StoredVersion | null): StoredVersion | null {
    if (latest === null) return null;
    return isExpired(this.ctx, expiryOfVersion(this.ctx, this.bucket, this.target.key, latest)) ? null : latest;
  }

  /**
   * Checks that the tier journal has every reference to remote data that the change drops. Throws Postponed otherwise.
   */
  private requireReleased(change: VersionChange, current: StoredVersion | null, versionOf: VersionLookup): void {
    if (change.kind === "patch" || change.kind === "patch-versions") return;
    const remotes = (change.kind === "delete-versions" ? change.versionIds : [change.versionId]).flatMap((id) => {
      const version = current?.versionId === id ? current : this.ctx.hooks.tiers.mayExist ? versionOf(id, true) : null;
      const remote = version === null ? null : remoteDataOf(version);
      return remote === null || this.released?.has(remote.name) === true ? [] : [remote];
    });
    if (remotes.length > 0) throw new Postponed({ kind: "unreleased data", remotes });
  }

  /**
   * Checks that a recall is journaled where the patch needs one. Throws Postponed if the patch puts a version in a tier
   * under COMPLIANCE, and its recall is not journaled. A client is refused before this. A replica is not, because its
   * version would then have no lock at all.
   */
  private requireRecalled({ versionId, metaUsr }: VersionPatch, versionOf: VersionLookup): void {
    const isCompliance = metaUsr?.get(LOCK_MODE_KEY)?.toUpperCase() === "COMPLIANCE";
    if (!isCompliance || !this.ctx.complianceStaysLocal || this.hasJournaledRecall) return;

    // A later date changes nothing for a version that MinIO has left in a tier.
    const version = versionOf(versionId);
    if (version === null || mustStayLocal(this.ctx, version.metaUsr, this.ctx.time.nowMs())) return;
    if (remoteDataOf(version) !== null) throw new Postponed({ kind: "unprotected data", versionId });
  }

  /**
   * Repeats `commit` for as long as it meets an obstacle that can be cleared. Throws NoSuchBucket if the bucket was
   * deleted. `isGuarded`: the attempt must end if the permit is outdated.
   */
  private async retrying<T>(commit: (isGuarded: boolean) => Promise<T>): Promise<T> {
    const { permit } = this.target.by;
    const settlers: (() => void)[] = [];
    const met = { "outdated permit": 0, "unreleased data": 0, "unprotected data": 0, "missing bucket": 0 };

    try {
      for (;;) {
        if (permit?.isCurrent() === false) await permit.renew();
        try {
          // Permission changes for other users must not starve this write. A revoked key throws at every renewal.
          return await commit(met["outdated permit"] < ATTEMPTS - 1);
        } catch (error) {
          const obstacle = obstacleIn(error);
          if (obstacle === null) throw error;

          met[obstacle.kind]++;
          if (met["missing bucket"] > ATTEMPTS) throw error;
          if (obstacle.kind === "missing bucket") await this.recreateBucket();
          if (obstacle.kind === "unreleased data") settlers.push(await this.release(obstacle.remotes));
          if (obstacle.kind === "unprotected data") settlers.push(await this.recall(obstacle.versionId));
        }
      }
    } finally {
      for (const settle of settlers) settle();
    }
  }

  /** Journals data in a tier. Returns what must be called once the commit has ended. */
  private async release(remotes: readonly RemoteData[]): Promise<() => void> {
    const settle = await this.ctx.hooks.tiers.release(this.target, remotes);
    this.released = new Set([...(this.released ?? []), ...remotes.map(({ name }) => name)]);
    return settle;
  }

  /** Journals a recall. Returns what must be called once the commit has ended. */
  private async recall(versionId: string): Promise<() => void> {
    const settle = await this.ctx.hooks.tiers.journalRecall(this.target, versionId);
    this.hasJournaledRecall = true;
    return settle;
  }

  private async recreateBucket(): Promise<void> {
    const { buckets } = this.ctx;
    const name = this.target.bucket;
    if (!(await buckets.keep(name))) throw noSuchBucket(name);
    this.bucket = (await buckets.get(name)) ?? this.bucket;
  }

  /**
   * Repairs a key whose deletion failed because of damage, or treats its versions as `onDamage` says. Returns whether
   * the deletion can be tried again.
   */
  clearDamage(onDamage: DamagedKeyPolicy): Promise<boolean> {
    return this.ctx.store.clearDamage(this.target.bucket, this.target.key, onDamage);
  }
}

function obstacleIn(error: unknown): Obstacle | null {
  if (error instanceof Postponed) return error.obstacle;

  const isRolledBack = error instanceof QuorumError && error.code === "WriteQuorum";
  return isRolledBack && error.detail.lacksBucket === true ? { kind: "missing bucket" } : null;
}

/**
 * Returns the result of a commit as the caller expects it. A batch that was cut to one version for a hook still reports
 * which versions it has removed.
 */
function reported(kind: VersionChange["kind"], committed: Committed): Committed {
  return kind === "delete-versions" ? { removed: [committed.versionId], ...committed } : committed;
}

/** Whether a change must read the key under its lock, for `requireChangeable`. */
function hasVersionChecks(permit: Permit | undefined): boolean {
  return (permit?.versionChecks?.length ?? 0) > 0;
}

/**
 * Repeats the permit's version checks on the key as it is now, and throws if the caller may not change the key. Call it
 * under the key's lock.
 */
export function requireChangeable({ bucket, key, by }: ObjectTarget, versionOf: VersionLookup): void {
  for (const check of by.permit?.versionChecks ?? []) {
    if (check.bucket !== bucket || check.key !== key) continue;

    const version = check.versionId === undefined ? versionOf.all().find(isShown) : versionOf(check.versionId);
    check.require(version?.isDeleteMarker === false ? version : null);
  }
}

function isShown(version: StoredVersion): boolean {
  return !version.isPurged;
}
