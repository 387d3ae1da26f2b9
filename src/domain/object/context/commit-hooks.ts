/**
 * Hooks around the commit of a version. VersionWrite calls them for every change, so replication, events and the like
 * attach here and touch no operation (ADR 0077).
 */

import { assert } from "#base/core/assert.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Committed, VersionChange as StoreChange, StoredVersion, VersionLookup } from "#store/erasure/store.ts";
import { type EventSink, NO_EVENTS } from "./events.ts";
import { NO_TIERS, type TierAccess } from "./remote-data.ts";
import type { Caller, Cause, Origin } from "./types.ts";

interface ChangedKey {
  /** The bucket with its settings at the time of the commit. */
  readonly bucket: Bucket;
  readonly key: string;
  readonly by: Caller;
  readonly origin: Origin;
  /** Only with the origin "server". */
  readonly cause?: Cause | undefined;
}

/** A change that an operation has decided on, and that is not committed yet. */
export interface ProposedChange extends ChangedKey {
  readonly change: StoreChange;
  /** Finds nothing if the key was not read, which only happens for a put. */
  readonly versionOf: VersionLookup;
}

/** A committed change of one key. */
export interface CommittedChange extends ChangedKey {
  /** What clients see. A version that was replaced by a tombstone counts as "delete-version". */
  readonly kind: StoreChange["kind"];
  /**
   * The version that was read to decide on the change: the named or the latest one. null if there was none, undefined
   * if none was read.
   */
  readonly before: StoredVersion | null | undefined;
  /** The version that was created, changed or removed, and the stamp of the commit. */
  readonly after: Committed;
  /** The committed change, with the additions of all hooks. Staged data must not be read any more. */
  readonly change: StoreChange;
}

export interface CommitHook {
  /**
   * Returns whether `beforeCommit` may replace a removal of a version of this key. Removals then read the key first,
   * and a batch is committed one version at a time, as "delete-version".
   */
  rewritesRemovals?(bucket: Bucket, key: string): boolean;
  /**
   * Returns the change to commit: the proposed one, the same with more metadata, or a tombstone in place of a removal.
   * It runs under the key's lock, again for every retry, and must have no side effects. If it throws, nothing changes.
   */
  beforeCommit?(proposed: ProposedChange): StoreChange;
  /**
   * Runs once after the commit, outside the key's lock and before the response. If it throws, the request fails
   * although the change is committed.
   */
  afterCommit?(change: CommittedChange): Promise<void> | void;
  /**
   * Returns whether replication still needs the version or marker, although no status says so. Such a version does not
   * expire yet.
   */
  holds?(bucket: Bucket, key: string, version: StoredVersion): boolean;
  /** Returns whether a replication rule, even a paused one, or a group of sites covers the key. */
  replicates?(bucket: Bucket, key: string): boolean;
  /** Runs first when a client deletes a bucket, and must not change it. If it throws, the bucket stays. */
  checkBucketRemoval?(bucket: Bucket): Promise<void>;
  /** The generation of a bucket that a client makes now (bucket/metadata-format.ts). */
  nextGeneration?(name: string): Promise<number>;
  /** Runs before a bucket is deleted, to remove entries that clients cannot see. If it throws, the bucket stays. */
  beforeBucketRemoval?(bucket: Bucket): Promise<void>;
  /** Returns whether new buckets must have versioning, and no bucket may suspend it. */
  requiresVersioning?(): boolean;
  /** Returns whether every bucket is shared with other sites, whose clients have the same permissions. */
  hasOtherSites?(): boolean;
}

/** The hooks of one node, called in the order in which they were added. */
export class CommitHooks {
  private readonly hooks: CommitHook[] = [];
  private eventSink = NO_EVENTS;
  private tierAccess = NO_TIERS;

  add(hook: CommitHook): void {
    this.hooks.push(hook);
  }

  /** Registers the node's event sink. Call it before the first request. */
  useEvents(events: EventSink): void {
    assert(this.eventSink === NO_EVENTS, "a node has one sink of events");
    this.eventSink = events;
  }

  /** Registers the node's access to the tiers. Call it before the first request. */
  useTiers(tiers: TierAccess): void {
    assert(this.tierAccess === NO_TIERS, "a node opens its tiers once");
    this.tierAccess = tiers;
  }

  /** Receives the events of changes, and of reads too. */
  get events(): EventSink {
    return this.eventSink;
  }

  get tiers(): TierAccess {
    return this.tierAccess;
  }

  get isEmpty(): boolean {
    return this.hooks.length === 0 && this.events === NO_EVENTS;
  }

  rewritesRemovals(bucket: Bucket, key: string): boolean {
    return this.hooks.some((hook) => hook.rewritesRemovals?.(bucket, key) === true);
  }

  holds(bucket: Bucket, key: string, version: StoredVersion): boolean {
    return this.hooks.some((hook) => hook.holds?.(bucket, key, version) === true);
  }

  replicates(bucket: Bucket, key: string): boolean {
    return this.hooks.some((hook) => hook.replicates?.(bucket, key) === true);
  }

  requiresVersioning(): boolean {
    return this.hooks.some((hook) => hook.requiresVersioning?.() === true);
  }

  hasOtherSites(): boolean {
    return this.hooks.some((hook) => hook.hasOtherSites?.() === true);
  }

  beforeCommit(proposed: ProposedChange): StoreChange {
    let current = proposed;
    for (const hook of this.hooks) {
      const change = hook.beforeCommit?.(current) ?? current.change;
      if (change !== current.change) current = { ...current, change };
    }
    return current.change;
  }

  async nextGeneration(name: string): Promise<number> {
    const hook = this.hooks.find((one) => one.nextGeneration !== undefined);
    return (await hook?.nextGeneration?.(name)) ?? 0;
  }

  async checkBucketRemoval(bucket: Bucket): Promise<void> {
    for (const hook of this.hooks) await hook.checkBucketRemoval?.(bucket);
  }

  async beforeBucketRemoval(bucket: Bucket): Promise<void> {
    for (const hook of this.hooks) await hook.beforeBucketRemoval?.(bucket);
  }

  async afterCommit(change: CommittedChange): Promise<void> {
    for (const hook of this.hooks) {
      const pending = hook.afterCommit?.(change);
      if (pending !== undefined) await pending;
    }
  }
}
