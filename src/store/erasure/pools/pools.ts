/**
 * Pools: the Store over pools of erasure sets. It finds a key's sets, serializes a key's writes within this process,
 * and ties together this layer's read, write, list and repair code. A bucket is a directory on every drive of every
 * pool.
 */

import { assert, present } from "#base/core/assert.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { Emitter } from "#base/core/emitter.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  type DriveErrorCode,
  type DriveOutcome,
  nameOf,
  type ObjectPath,
  type PartNumbers,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { dataDirectoryName, storedAs } from "#store/storage/drive/key-path.ts";
import { isUploadKey, SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { KnownLayout, mayHoldKeys, type PoolState } from "../layout/layout.ts";
import type { Pool, PoolsOptions } from "../layout/pool-layout.ts";
import { bucketUsage } from "../list/bucket-usage.ts";
import { pageOverPools } from "../list/concurrent-removals.ts";
import { listPage } from "../list/list-page.ts";
import { clearAfterDelete, recheckAfterMiss, recheckUnlessLost, removeLeftoversBelow } from "../list/stale-rows.ts";
import { MARK_KEY } from "../protocol/pool-mark.ts";
import { resolveDoubtsIn } from "../protocol/resolve-doubt.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import { KeyLocator, namingOfflinePool } from "../read/key-locator.ts";
import {
  combine,
  entriesIn,
  entryIn,
  findVersion,
  hasUndecided,
  highestOf,
  indexedById,
  type LocatedKey,
  locateKey,
  placeOf,
  readPools,
  versionIn,
} from "../read/locate.ts";
import { quickRead } from "../read/quick-read.ts";
import { clearDamage, quarantineRemains } from "../repair/clear-damage.ts";
import { partParityFor, type UploadLocation } from "../repair/upload-parts.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import { reasonsOf } from "../set/drive-reasons.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { setsLeft } from "../set/health.ts";
import { SetChooser } from "../set/placement.ts";
import { majorityOf, parityFor } from "../set/quorum.ts";
import { hasSucceeded, writeToDrives, writeToQuorum } from "../set/write-to-drives.ts";
import { stageShards } from "../shards/write-shards.ts";
import type {
  CommitRequest,
  Committed,
  CompleteRequest,
  DamagedKeyPolicy,
  DocumentChange,
  ForeignFile,
  KeyReader,
  LinkRequest,
  ListPage,
  ListRequest,
  Staged,
  StageRequest,
  Store,
  StoredUsage,
  StoredVersion,
  UploadPart,
  UploadRef,
  UploadState,
  VersionChange,
  VersionReader,
} from "../store.ts";
import { Uploads } from "../uploads/uploads.ts";
import {
  changeOld,
  type LockedKey,
  patchVersions,
  putDeleteMarker,
  putVersion,
  removeVersions,
} from "../write/change-version.ts";
import { stageCopy } from "../write/copy-version.ts";
import { hasLargeMeta, inlineFits } from "../write/inline-data.ts";
import { stageLinks, waitForLateDrives } from "../write/link-version.ts";
import { purgeIfMissed, removalOfTombstones } from "../write/purge-versions.ts";
import { ensureRedundancy, StagedShards } from "../write/staged-shards.ts";
import { withTrueDate } from "../write/true-date.ts";
import { addParity } from "./add-parity.ts";
import { bucketDirectoryTime, listBucketDirectories } from "./bucket-directories.ts";
import { CommitAttempts } from "./commit-attempts.ts";
import { changed, decideOn } from "./confirm-reading.ts";
import { type DocumentFallback, Documents, fallBack } from "./documents.ts";
import type { KeyGate } from "./key-gate.ts";
import { markKey, withMark } from "./mark-key.ts";
import { openKey, openVersion } from "./open-readers.ts";
import { removeWithoutRead } from "./optimistic-removal.ts";
import { PoolChooser } from "./pool-choice.ts";
import { dropShadowed, mayHold } from "./shadowed-copies.ts";
import { ensureSpareShards } from "./spare-shards.ts";

/** How long the removal of a bucket waits for its deletes to be settled. Milliseconds. */
const SETTLED_MS = 5000;
const NO_SETS: readonly ErasureSet[] = [];
const USAGE_KEYS_MAX = 1000;
/**
 * Errors that count as success when a bucket is created or removed: the drive has already done it, or a newer request
 * has superseded it.
 */
const DONE: readonly DriveErrorCode[] = ["Exists", "NotFound"];

export class Pools implements Store {
  readonly locks = processLocks();
  readonly layout: KnownLayout;
  /** The sets of all pools of the command line, also of drained ones. */
  readonly configuredSets: readonly ErasureSet[];
  /** The sets that may hold keys: those of the pools that are not drained. It changes with the layout. */
  activeSets: readonly ErasureSet[] = NO_SETS;
  /** Emits when drives refuse to remove a bucket in which no listing shows anything. */
  readonly leftovers = new Emitter();
  /** See `Deciding`. It does nothing until `useRemovalReplay`. */
  readonly replayRemovals = (key: ObjectPath): Promise<void> => this.removalReplay?.replay(key) ?? Promise.resolve();
  private removalReplay: { replay(key: ObjectPath): Promise<void> } | null = null;
  hasSeveralPools = false;
  readonly chooser: PoolChooser;
  private readonly documents = new Documents(this);
  private fallback: DocumentFallback | null = null;
  private gate: KeyGate | null = null;
  readonly locator = new KeyLocator(() => this.markEra);
  readonly uploads: Uploads;
  /** The pools that are not drained. */
  private readable: readonly { readonly sets: readonly ErasureSet[]; readonly chooser: SetChooser }[] = [];

  /** Reads that are in flight and leave out an unlisted pool. */
  private readonly partialReads = new Set<Promise<unknown>>();
  private hasUnlistedPool = false;

  constructor(readonly options: PoolsOptions) {
    this.layout = options.layout ?? new KnownLayout();
    this.configuredSets = options.pools.flatMap((pool) => pool.sets);
    this.uploads = new Uploads(this, options);
    this.chooser = new PoolChooser((set) => ({ state: this.stateOf(set), setCount: this.poolOf(set).sets.length }));
    this.followLayout();
    this.layout.changes.listen(() => this.followLayout());
  }

  /** Installs the replay of missed removals. The replay heals keys of these pools, so it is built after them. */
  useRemovalReplay(replay: NonNullable<Pools["removalReplay"]>): void {
    assert(this.removalReplay === null, "one replay serves the pools");
    this.removalReplay = replay;
  }

  /** Installs a gate, which every later commit and new upload must pass. */
  useGate(gate: KeyGate): void {
    this.gate = gate;
  }

  /**
   * Updates the pools and sets in use from the layout. A drained pool is permanently empty, so requests that still read
   * it and those that do not see the same.
   */
  private followLayout(): void {
    const { pools, deploymentId } = this.options;
    this.readable = pools
      .filter((pool) => mayHoldKeys(this.layout.stateOf(pool)))
      .map(({ sets, placement }) => ({ sets, chooser: new SetChooser(placement, deploymentId, sets.length) }));
    this.activeSets = this.readable.flatMap(({ sets }) => sets);
    this.hasSeveralPools = this.readable.length > 1;
    this.hasUnlistedPool = pools.some((pool) => this.layout.stateOf(pool) === "unlisted");
  }

  /**
   * Resolves when the requests that began under an earlier layout have ended. If a new pool took keys before, such a
   * read could miss a key that has moved there, and such a write would not fence it. Writes hold their key's lock.
   */
  async earlierRequests(): Promise<void> {
    await Promise.allSettled([...this.partialReads, this.locks.released()]);
  }

  private tracked<T>(read: Promise<T>): Promise<T> {
    if (!this.hasUnlistedPool) return read;
    this.partialReads.add(read);
    return read.finally(() => this.partialReads.delete(read));
  }

  poolOf(set: ErasureSet): Pool {
    const pool = this.options.pools.find(({ sets }) => sets.includes(set));
    return present(pool, "the pool of a set");
  }

  /** The state of the set's pool, as far as this node knows. */
  stateOf(set: ErasureSet): PoolState {
    return this.layout.stateOf(this.poolOf(set));
  }

  /** Re-encodes what was committed without spare shards. A view of one pool must not call it: it cannot fence. */
  addParityAfterRollForward(): void {
    for (const set of this.configuredSets) {
      set.underreplicated.listen(({ key, stamp }) => {
        if (key.bucket !== SYSTEM_BUCKET) this.background.track(addParity(this, set, key, stamp), key.bucket);
      });
    }
  }

  /** The sets of the key in the pools other than that of `set`. */
  otherPoolsOf(set: ErasureSet, key: ObjectPath): readonly ErasureSet[] {
    return isUploadKey(key) ? NO_SETS : this.setsOf(key).filter((other) => other !== set);
  }

  /** The era from which on marks count; null = none does now. */
  get markEra(): number | null {
    return this.layout.needsNewEra ? null : this.layout.current.era;
  }

  get isShared(): boolean {
    return (this.activeSets[0] as ErasureSet).isShared;
  }

  get background(): BackgroundWork {
    return this.options.background;
  }

  /** The set that may hold the key in each pool, in the order of the pools. */
  setsOf(key: ObjectPath): readonly ErasureSet[] {
    return this.activeSets.length === 1 ? this.activeSets : this.chosenFor(storedAs(key).path);
  }

  private chosenFor(path: string): readonly ErasureSet[] {
    return this.readable.map(({ sets, chooser }) => sets[chooser.choose(path)] as ErasureSet);
  }

  // ---- buckets

  async makeBucket(bucket: string, stamp?: Stamp): Promise<void> {
    for (const set of this.activeSets) {
      const call = (drive: Drive): Promise<DriveOutcome<void>> => drive.makeBucket(bucket, stamp);
      await writeToQuorum(set, "make bucket", {
        positions: set.present(),
        needed: majorityOf(set.size),
        call,
        fine: DONE,
      });
    }
  }

  async removeBucket(bucket: string, stamp?: Stamp): Promise<"gone" | "not-empty" | "in-use" | ForeignFile> {
    if (await this.hasKeys(bucket)) return "not-empty";

    // Data of deleted versions are removed when the delete is settled. Readers do not keep an empty bucket alive.
    await this.background.finished(bucket, SETTLED_MS, (this.activeSets[0] as ErasureSet).clock);

    // The first set lists the buckets, so it comes last. A failure on another set then leaves it listed.
    for (const set of this.activeSets.toReversed()) {
      const needed = majorityOf(set.size);
      const call = (drive: Drive): Promise<DriveOutcome<void>> => drive.removeBucket(bucket, stamp);
      const outcomes = await writeToDrives(set, { positions: set.present(), needed, call, fine: DONE });
      // The others hold nothing committed.
      if (outcomes.filter((outcome) => hasSucceeded(outcome, DONE)).length >= needed) continue;

      if (outcomes.some((outcome) => !outcome.ok && outcome.error.code === "NotEmpty")) {
        await this.makeBucket(bucket, stamp === undefined ? undefined : stamp + 1n);
        await resolveDoubtsIn(set, bucket, this.locks);
        await removeLeftoversBelow(set, bucket);
        this.leftovers.emit();
        const foreignFile = outcomes.map((one) => (one.ok ? null : one.error.detail["foreignFile"])).find(Boolean);
        return typeof foreignFile === "string" ? { foreignFile } : "in-use";
      }

      const reasons = reasonsOf(outcomes.flatMap((o) => (o.ok ? [] : [o.error])));
      const explanation = `remove bucket: too few of ${needed} needed drives${reasons.explanation}`;
      throw new QuorumError("WriteQuorum", explanation, { needed, ...reasons.detail });
    }
    return "gone";
  }

  /** Whether a listing shows a key that is really on the drives. Corrects stale index rows. */
  private async hasKeys(bucket: string): Promise<boolean> {
    const request = { bucket, prefix: "", delimiter: "", inclusive: false, limit: 1, allVersions: true };
    for (;;) {
      const [first] = (await this.list({ ...request, after: "", signal: NEVER_ABORTED })).entries;
      if (first === undefined) return false;

      const sets = this.setsOf(await placeOf(this, bucket, first.key));
      const corrected = await Promise.all(sets.map((set) => recheckUnlessLost(set, bucket, first.key)));
      if (!corrected.includes(true)) return true;
    }
  }

  statBucket(bucket: string): Promise<bigint | null> {
    return bucketDirectoryTime(this.readable[0]?.sets ?? NO_SETS, bucket);
  }

  listBuckets(): Promise<readonly { name: string }[]> {
    return listBucketDirectories(this.readable[0]?.sets ?? NO_SETS);
  }

  // ---- system objects: documents.ts

  useFallback(fallback: DocumentFallback): void {
    this.fallback = fallback;
  }

  readDocument(path: string): Promise<Uint8Array | null> {
    return this.documents.read(path).catch((error: unknown) => fallBack(error, () => this.fallback?.read(path)));
  }

  hasStrayCopy(path: string): Promise<boolean> {
    return whenDecided(this, null, () => this.documents.hasStrayCopy(path));
  }

  writeDocument(path: string, bytes: Uint8Array): Promise<void> {
    return this.documents.write(path, bytes);
  }

  removeDocument(path: string): Promise<void> {
    return this.documents.remove(path);
  }

  prepareDiscard(path: string): Promise<() => Promise<void>> {
    return this.documents.prepareDiscard(path);
  }

  changeDocument(path: string, change: DocumentChange): Promise<Committed | null> {
    return this.documents.change(path, change);
  }

  listDocuments(prefix: string, isLeaf?: (path: string) => boolean): Promise<readonly string[]> {
    const listing = this.tracked(whenDecided(this, null, () => this.documents.list(prefix, isLeaf)));
    return listing.catch((error: unknown) => fallBack(error, () => this.fallback?.list(prefix)));
  }

  // ---- versions

  /**
   * Reads a key for a reader: in all pools, or in the one that has its mark. `isLocked`: the caller has its lock.
   * Throws QuorumError if too few drives respond, a write is in doubt, or the key changes faster than it can be read.
   */
  async locate(path: ObjectPath, isLocked = false): Promise<LocatedKey> {
    const located = await this.locateOnce(path, isLocked);
    if (isLocked || !hasUndecided(located)) return located;

    await this.replayRemovals(path);
    return await this.locateOnce(path, false);
  }

  private locateOnce(path: ObjectPath, isLocked: boolean): Promise<LocatedKey> {
    const sets = this.setsOf(path);
    const read = (): Promise<LocatedKey> =>
      sets.length === 1 ? locateKey(sets, path) : this.locator.locate(sets, path);
    return this.tracked(whenDecided(this, isLocked ? nameOf(path) : null, read));
  }

  async readVersion(bucket: string, key: string, versionId?: string): Promise<StoredVersion | null> {
    const place = placeOf(this, bucket, key);
    const path = place instanceof Promise ? await place : place;
    const sets = this.setsOf(path);

    const tried =
      sets.length === 1
        ? quickRead(sets, path, versionId, false)
        : this.locator.quickRead(sets, path, versionId, false);
    const quick = tried instanceof Promise ? await tried : tried;
    if (quick !== null) return quick.version;

    const located = await this.locate(path);
    const version = versionIn(located, versionId);
    if (located.versions.length === 0) await recheckAfterMiss(sets, bucket, key);
    return version;
  }

  async readAllVersions(bucket: string, key: string): Promise<readonly StoredVersion[]> {
    return entriesIn(await this.locate(await placeOf(this, bucket, key)));
  }

  openVersion(bucket: string, key: string, versionId?: string): Promise<VersionReader | null> {
    return openVersion(this, { bucket, key, versionId });
  }

  openKey(bucket: string, key: string): Promise<KeyReader> {
    return openKey(this, bucket, key);
  }

  async stage(request: StageRequest): Promise<Staged> {
    const place = placeOf(this, request.bucket, request.key);
    const path = place instanceof Promise ? await place : place;

    const pinned = request.upload === undefined ? null : (request.upload.handle as UploadLocation);
    const clientBytes = request.clientBytes?.() ?? request.sizeBytes ?? 0;
    const set = pinned?.set ?? (await this.setForWrite(path, clientBytes));
    const classParity = pinned?.parity ?? set.classParity(request.bucket, request.storageClass);
    const parity = pinned === null ? parityFor(set, classParity) : partParityFor(pinned);
    const dist = pinned?.dist ?? set.distribution(path);

    const inlineAllowed =
      request.inline !== "never" &&
      request.sizeIsMax !== true &&
      !(request.inline === "versioned" && hasLargeMeta(set, path)) &&
      inlineFits(set, request.inline, clientBytes, parity);

    const staging = stageShards(set, {
      body: request.body,
      sizeBytes: request.sizeBytes,
      sizeIsMax: request.sizeIsMax === true,
      digests: request.digests,
      parity,
      classParity,
      dist,
      dataDir: pinned?.dataDir ?? dataDirectoryName(set.resources.rng.uuid()),
      inlineAllowed,
      isPart: pinned !== null,
      signal: request.signal,
    });
    const body = await (this.hasSeveralPools ? this.chooser.watch(set, staging) : staging);

    const parts = [{ number: 1, sizeBytes: body.sizeBytes, actualBytes: request.clientBytes?.() ?? body.sizeBytes }];
    const content = { classParity, dist, parts, digests: body.digest.final(), keepsDataDir: pinned !== null };
    const staged = new StagedShards(set, content, body);
    return body.inline === null ? await ensureRedundancy(staged) : staged;
  }

  async stageCopy(bucket: string, key: string, source: VersionReader): Promise<Staged | null> {
    const { version, inline } = source;
    const path = await placeOf(this, bucket, key);
    const found = findVersion(await this.locate(path), version.versionId);
    if (found?.merged.header.writeStamp !== version.writeStamp) return null;

    const data = { inline, files: null, stream: source.stream.bind(source) };
    return await stageCopy(found, data, await this.setForWrite(path, version.sizeBytes), () => Promise.resolve());
  }

  async stageLinks(request: LinkRequest): Promise<Staged | null> {
    const { bucket, key, version } = request;
    const path = await placeOf(this, bucket, key);
    const target = await this.setForWrite(path, 0);
    await waitForLateDrives(target, path);

    const onAllDrives = await whenDecided(this, null, () => readPools([target], path, true));
    const found = findVersion(onAllDrives, version.versionId);
    return found === undefined ? null : await stageLinks(found, request);
  }

  async ensureDurable(bucket: string, key: string, version: StoredVersion): Promise<void> {
    await ensureSpareShards(this, await placeOf(this, bucket, key), version);
  }

  async clearAbsent(bucket: string, key: string): Promise<void> {
    const place = await placeOf(this, bucket, key);
    for (const set of this.setsOf(place)) await clearAfterDelete(set, place, key);
  }

  async clearDamage(bucket: string, key: string, onDamage: DamagedKeyPolicy): Promise<boolean> {
    const place = await placeOf(this, bucket, key);
    return await clearDamage(this.setsOf(place), place, { locks: this.locks, onDamage });
  }

  private async setForWrite(path: ObjectPath, sizeBytes: number): Promise<ErasureSet> {
    const sets = this.setsOf(path);
    if (sets.length === 1) return sets[0] as ErasureSet;
    const home = await whenDecided(this, null, () => this.locator.homeOf(sets, path));
    return await this.chooser.choose(sets, path, { sizeBytes, home });
  }

  async commit(given: CommitRequest): Promise<Committed | null> {
    const request = withTrueDate(given, (this.configuredSets[0] as ErasureSet).resources);
    const place = placeOf(this, request.bucket, request.key);
    const path = place instanceof Promise ? await place : place;

    using admission = this.gate === null ? null : await this.gate.admit(path);
    if (admission?.refusal != null) {
      // A request that leaves an absent key absent, such as a delete, still succeeds.
      if (decisionOf(request, null) === null) return null;
      throw admission.refusal;
    }

    const name = nameOf(path);
    const lock = this.locks.take(name) ?? (await this.locks.acquire(name));

    const sets = this.setsOf(path);
    using attempts = new CommitAttempts(this, path, sets, lock);
    if (request.isPlainRemoval !== true || sets.length > 1) return await attempts.run(request);

    return await removeWithoutRead(sets[0] as ErasureSet, path, request, {
      onReading: (attempt) => attempts.run(attempt),
      onGuess: (attempt, guess) => this.commitLocked(attempt, path, combine(sets, [guess])),
    });
  }

  /**
   * Implements CommitHost.commitLocked. Without a `guess`, the key is read if the request needs that. Throws like
   * `Store.commit`.
   */
  async commitLocked(request: CommitRequest, path: ObjectPath, guess: LocatedKey | null): Promise<Committed | null> {
    request.signal.throwIfAborted();

    const { hasSeveralPools } = this;
    const isBlind = request.reads === "none";
    const located = isBlind && !hasSeveralPools ? null : (guess ?? (await this.locateLocked(path)));
    const change = hasSeveralPools
      ? await decideOn(this, path, located, () => decisionOf(request, isBlind ? null : located))
      : decisionOf(request, located);
    if (change === null) return null;

    const above = located === null ? 0n : highestOf(located);
    const preserveDamaged = request.isVersioned === true ? quarantineRemains : undefined;
    const at = { key: path, located, above, background: this.background, preserveDamaged };
    if (change.kind === "put" || change.kind === "delete-marker") {
      const sets = this.setsOf(path);
      let set = sets[0] as ErasureSet;
      if (change.kind === "put") {
        set = (change.staged as StagedShards).set;
      } else if (hasSeveralPools) {
        set = await this.chooser.choose(sets, path, { sizeBytes: 0, home: located?.versions[0]?.set });
      }
      if (!this.activeSets.includes(set)) {
        throw new QuorumError("WriteQuorum", `pool ${set.poolIndex + 1} was drained during the request`);
      }

      if (located === null || !hasSeveralPools) {
        return await (change.kind === "put" ? putVersion(at, change) : putDeleteMarker(at, set, change));
      }

      // The version leaves the pool that has the mark.
      if (!located.pools.some((pool) => pool.set === set)) {
        const inAllPools = await whenDecided(this, nameOf(path), () => readPools(sets, path, true));
        return await this.commitLocked(request, path, inAllPools);
      }
      return await this.putAmongPools({ ...at, located }, set, change);
    }

    if (change.kind === "patch-versions") return await patchVersions(at, change.patches);
    if (change.kind === "patch") return await changeOld(at, change, false);
    return await this.remove(at, request, change);
  }

  private async remove(
    at: LockedKey,
    request: CommitRequest,
    change: Extract<VersionChange, { kind: "delete-version" | "delete-versions" }>,
  ): Promise<Committed> {
    const { hasSeveralPools } = this;
    const versionIds = change.kind === "delete-versions" ? change.versionIds : [change.versionId];
    if (hasSeveralPools && (await dropShadowed(at, versionIds))) throw changed(at.key);

    const purged = request.reads === "latest" ? await purgeIfMissed(at, versionIds) : null;
    if (purged !== null) {
      // Tombstones that stay are in the outbox, whose cleanup removes them.
      await this.commitLocked(removalOfTombstones(request, purged), at.key, null).catch(nullIfUnavailable);
      return purged;
    }

    if (change.kind === "delete-versions") return await removeVersions(at, versionIds);

    // A removal reaches one drive. A mover drops the version from the others, and a resolver settles the removal. The
    // version lives on in another pool, so it proves nothing to the client that it is gone from this one.
    return await changeOld(at, change, request.isPlainRemoval === true && !hasSeveralPools);
  }

  /** Commits a version with its mark if it can have one. Copies that it shadows are dropped after the response. */
  private async putAmongPools(
    at: LockedKey & { readonly located: LocatedKey },
    set: ErasureSet,
    change: Extract<VersionChange, { kind: "put" | "delete-marker" }>,
  ): Promise<Committed> {
    const { key, located } = at;
    const marked = withMark(change, located, set, this.markEra);
    const committing = marked.kind === "put" ? putVersion(at, marked) : putDeleteMarker(at, set, marked);
    const committed = await this.chooser.watch(set, committing);

    if (marked.metaSys?.has(MARK_KEY) === true) this.locator.remember(key, set);
    if (located.pools.some((pool) => pool.set !== set && mayHold(pool, change.versionId))) {
      // Without a quorum, the next write or removal of the version drops the shadowed copy.
      const dropping = markKey(this, key, true).catch(nullIfUnavailable);
      this.background.track(dropping, key.bucket);
    }
    return committed;
  }

  list(request: ListRequest): Promise<ListPage> {
    const { bucket, prefix, skipsUnreadable, signal } = request;
    const { replayRemovals } = this;
    const activeSets = this.options.isReadOnly === true ? setsLeft(this.activeSets) : this.activeSets;
    const setsOf = (key: ObjectPath): readonly ErasureSet[] => this.setsOf(key);
    const keys = { setsOf, activeSets, replayRemovals, bucket, prefix, skipsUnreadable, signal };
    const page = this.tracked(whenDecided(this, null, () => pageOverPools(keys, request, listPage)));
    return this.hasSeveralPools ? namingOfflinePool(this.activeSets, page) : page;
  }

  usage(bucket: string): Promise<StoredUsage | null> {
    const where = { bucket, prefix: "", delimiter: "", after: "", inclusive: false };
    const request = { ...where, limit: USAGE_KEYS_MAX, allVersions: true, signal: NEVER_ABORTED };
    return bucketUsage(this.activeSets, bucket, () => this.list(request));
  }

  // ---- uploads: uploads.ts

  async createUpload(request: Parameters<Store["createUpload"]>[0]): Promise<UploadState> {
    if (this.gate !== null) {
      using admission = await this.gate.admit(await placeOf(this, request.bucket, request.key));
      if (admission.refusal !== null) throw admission.refusal;
    }
    return await this.uploads.create(request);
  }

  openUpload(bucket: string, key: string, uploadId: string): Promise<UploadState | null> {
    return this.uploads.open(bucket, key, uploadId);
  }

  completedVersion(bucket: string, key: string, uploadId: string): Promise<StoredVersion | null> {
    return this.uploads.completed(bucket, key, uploadId);
  }

  listUploads(
    bucket: string,
    prefix: string,
    pause = () => Promise.resolve(),
    skips = (_: string) => false,
  ): AsyncIterable<UploadState> {
    return this.uploads.list(bucket, prefix, pause, skips);
  }

  /** Yields the MetaSys of every open upload, including MinIO's. Throws QuorumError if too few drives respond. */
  uploadMetadata(): AsyncIterable<StoredVersion["metaSys"]> {
    return this.uploads.metadata();
  }

  putPart(ref: UploadRef, staged: Staged, part: Omit<UploadPart, "modTimeNs">): Promise<UploadPart> {
    return this.uploads.putPart(ref, staged, part);
  }

  listParts(ref: UploadRef, only?: PartNumbers): Promise<readonly UploadPart[]> {
    return this.uploads.listParts(ref, only);
  }

  completeUpload(request: CompleteRequest): Promise<Committed> {
    return this.uploads.complete(request);
  }

  abortUpload(ref: UploadRef): Promise<void> {
    return this.uploads.abort(ref);
  }

  abortUploads(bucket: string, shouldAbort: (upload: UploadState) => boolean): Promise<void> {
    return this.uploads.abortAll(bucket, shouldAbort);
  }

  /** Chooses the set for a new key. Called by uploads.ts. */
  placeNew(path: ObjectPath): Promise<ErasureSet> {
    return this.setForWrite(path, 0);
  }

  /** Reads a key for a writer that holds its lock: in all pools, or in the one that has its mark. */
  locateLocked(path: ObjectPath): Promise<LocatedKey> {
    const sets = this.setsOf(path);
    if (sets.length > 1) return whenDecided(this, nameOf(path), () => this.locator.read(sets, path, true));
    return whenDecided(this, nameOf(path), () => readPools(sets, path, true));
  }
}

const SEARCHES_MAX = 8;

function decisionOf(request: CommitRequest, located: LocatedKey | null): VersionChange | null {
  const named = typeof request.reads === "string" ? undefined : request.reads.versionId;

  // A DeleteObjects looks up a thousand versions, and a search for each would be quadratic.
  let searched = located;
  let lookups = 0;
  const versionOf = (versionId: string, withPurged?: boolean): StoredVersion | null => {
    lookups++;
    if (lookups === SEARCHES_MAX && located !== null) searched = indexedById(located);
    return withPurged === true ? entryIn(searched, versionId) : versionIn(searched, versionId);
  };

  versionOf.all = (): readonly StoredVersion[] => (located === null ? [] : entriesIn(located));
  return request.decide(versionIn(located, named), versionOf);
}
