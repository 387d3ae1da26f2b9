/**
 * BucketCatalog reads and changes buckets and their metadata files. A bucket exists if its metadata file does; its
 * directories are derived state. Old MinIO buckets have only directories, and exist with default settings. Every change
 * starts from the state on the drives. Source: docs/internals/format.md §7.2.
 *
 * Settings are reread after FRESH_MS. If that fails, the cached ones stay in use as long as the change register proves
 * that no change to them has been acknowledged since (ADR 0046). Settings are never guessed: without a cached copy, a
 * lookup throws UnreadableBucket.
 */

import { type Backoff, delayAfter } from "#base/core/backoff.ts";
import { Emitter } from "#base/core/emitter.ts";
import { FormatError } from "#base/core/format-error.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Pace } from "#base/core/pace.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import { isCorruptMetaError } from "#store/erasure/repair/clear-damage.ts";
import { bucketDocumentPath, type ForeignFile, type Store } from "#store/erasure/store.ts";
import { BucketCache, type CacheEntry } from "./bucket-cache.ts";
import { type CorsRule, parseStoredCors } from "./cors.ts";
import { DocumentError } from "./document-error.ts";
import type { LifecycleRule } from "./lifecycle.ts";
import { readStoredLifecycle } from "./lifecycle-document.ts";
import {
  type BucketDocument,
  type BucketMetadataFile,
  decodeBucketMetadata,
  encodeBucketMetadata,
  namesOwnDocuments,
  namingOwnDocuments,
  newBucketMetadata,
  type OwnDocuments,
  siloCorsOf,
  withDocument,
  withGeneration,
  withoutSiloCors,
  withPolicyRevocation,
} from "./metadata-format.ts";
import { type NotificationRule, readStoredNotification } from "./notification.ts";
import { withLegacyLock } from "./object-lock.ts";
import {
  type CounterpartTimes,
  counterpartTimes,
  decodeOwnDocuments,
  encodeOwnDocuments,
  ownDocumentsIn,
  ownDocumentsPath,
  supersededIn,
} from "./own-documents.ts";
import { type ReplicationRule, readStoredReplication } from "./replication-rules.ts";
import { parseStoredVersioning, type Versioning } from "./versioning.ts";

const FRESH_MS = 2_000;
/**
 * Listings use cached settings up to this age. Only a change that was never acknowledged can be missing from them,
 * because its node died before it wrote the change register.
 */
const LISTED_MS = 10 * 60_000;
const CACHE_BYTES_DEFAULT = 128 * 1024 * 1024;
const READS_AT_ONCE = 16;
const WARN_EVERY_MS = 60_000;
/** The sherd-specific documents that affect authorization. */
const ACCESS_DOCUMENTS = ["acl", "publicAccessBlock", "ownershipControls"] as const;
/** Attempts for a bucket deletion that conflicts with other requests, or with deletes awaiting replay. */
const REMOVE_ATTEMPTS = 8;
const REMOVE_BACKOFF: Backoff = { firstMs: 25, maxMs: 1_600 };

export interface Bucket {
  readonly name: string;
  readonly createdNs: bigint;
  readonly versioning: Versioning;
  readonly metadata: BucketMetadataFile;
  /** Creation time in the metadata file. GO_ZERO_TIME if there is none. */
  readonly storedCreated: bigint;
  /** Null if the bucket has no CORS rules. */
  readonly cors: readonly CorsRule[] | null;
  readonly lifecycle: readonly LifecycleRule[];
  readonly notification: readonly NotificationRule[];
  /** Highest priority first. */
  readonly replication: readonly ReplicationRule[];
  /** Set if these are not the bucket's settings, which cannot be read for this reason (object/context/rescue.ts). */
  readonly unreadable?: UnreadableBucket;
}

/** The bucket whose settings are changed. */
export interface SettingsTarget {
  readonly name: string;
  /**
   * Called inside the change, with the bucket as stored on the drives. Throws if the caller may not change it. This
   * stops a request that a bucket policy admitted from overwriting the policy that has just revoked its permission.
   */
  readonly confirm?: ((current: Bucket) => Promise<void> | void) | undefined;
  /** For `setDocument` of the policy: stored with it. See `policyRevocationOf`. Default: the id stays. */
  readonly revocationId?: string;
}

/** What a new bucket begins with. */
export interface NewBucket {
  readonly documents: Partial<Record<BucketDocument, Uint8Array>>;
  readonly own: OwnDocuments;
  /** See `generationOf`. */
  readonly generation: number;
  /** See `policyRevocationOf`. Default: none. */
  readonly revocationId?: string;
}

export interface ListedBucket {
  readonly name: string;
  readonly createdNs: bigint;
  /** Null if the settings cannot be read. `createdNs` is the time of the bucket's directory then. */
  readonly settings: Bucket | null;
}

/** A bucket's settings cannot be read: their set has no read quorum, or the file is corrupt. */
export class UnreadableBucket extends QuorumError {
  /** True if waiting for drives will not help. */
  readonly isDamaged: boolean;

  constructor(
    readonly bucket: string,
    cause: QuorumError | FormatError,
  ) {
    const isQuorum = cause instanceof QuorumError;
    const message = `the settings of the bucket ${bucket} cannot be read: ${cause.message}`;
    super("ReadQuorum", message, { drives: isQuorum ? cause.detail["drives"] : undefined });
    this.isDamaged = !isQuorum || isCorruptMetaError(cause) || cause.code === "ShardsLost";
  }
}

export interface CatalogOptions {
  readonly log?: Log;
  readonly cacheBytes?: number;
  /** Whether changed buckets are prefetched, so that their settings are cached if their set becomes unavailable. */
  readonly readsAhead?: boolean;
}

/** The part of the catalog that object and bucket operations use. */
export type Buckets = Omit<BucketCatalog, never>;

export class BucketCatalog {
  /** Emits the name of a bucket that any node has created, changed or removed; null if any bucket may have changed. */
  readonly changes = new Emitter<string | null>();
  private readonly cache: BucketCache<Bucket>;
  /** Serializes this process's deletions of one bucket, so that they do not conflict. */
  private readonly removing = processLocks();
  /** Buckets still to be prefetched. Null means all. */
  private readonly unread = new Set<string | null>();
  /** The buckets whose settings were damaged when they were last read. */
  private readonly damaged = new Set<string>();
  private readingAhead: Promise<void> | null = null;
  private isStopped = false;
  private nextWarningMs = 0;

  constructor(
    private readonly store: Store,
    private readonly clock: Clock,
    private readonly register: ChangeRegister,
    private readonly options: CatalogOptions = {},
  ) {
    this.cache = new BucketCache(options.cacheBytes ?? CACHE_BYTES_DEFAULT);
    register.listen((paths) => this.forget(paths));
    this.readAhead(null);
  }

  /** Stops prefetching. */
  async stop(): Promise<void> {
    this.isStopped = true;
    await this.readingAhead;
  }

  /** Invalidates the buckets that these changed documents belong to. Null invalidates all. */
  private forget(paths: readonly string[] | null): void {
    if (paths === null) {
      this.cache.clear();
      this.changes.emit(null);
      this.readAhead(null);
      return;
    }

    for (const path of paths) {
      const [folder, name = ""] = path.split("/");
      if (folder !== "buckets") continue;
      this.cache.delete(name);
      this.changes.emit(name);
      this.readAhead(name);
    }
  }

  /** Notifies all nodes that the bucket has changed. With `revokes`, also waits out the caches of unreachable nodes. */
  private async announce(name: string, revokes = false): Promise<void> {
    this.forget([bucketDocumentPath(name)]);
    await this.register.announce([bucketDocumentPath(name)], revokes);
    if (revokes) await this.register.awaitRevocations();
  }

  private readAhead(name: string | null): void {
    if (this.options.readsAhead !== true) return;

    this.unread.add(name);
    this.readingAhead ??= this.readUnread();
  }

  private async readUnread(): Promise<void> {
    for (const name of this.unread) {
      this.unread.delete(name);
      try {
        if (name !== null) {
          await this.get(name);
        } else {
          for await (const _ of this.list()) if (this.isStopped) break;
        }
      } catch (error) {
        this.warn(name ?? "", error);
      }
      if (this.isStopped) return;
    }
    this.readingAhead = null;
  }

  /** Returns a cached bucket without waiting. Null means that `get` has to be called. */
  known(name: string): Bucket | null {
    const entry = this.cache.get(name);
    if (entry === undefined || entry.loading !== null) return null;
    return this.clock.elapsedMs() - entry.triedMs < FRESH_MS ? entry.bucket : null;
  }

  /**
   * Returns a bucket's settings, from the cache if possible, or null if the bucket does not exist. Throws
   * UnreadableBucket if the settings are damaged or lack a read quorum.
   */
  async get(name: string): Promise<Bucket | null> {
    const known = this.known(name);
    if (known !== null) return known;

    const entry = this.cache.entryOf(name);
    entry.loading ??= this.refresh(name, entry);
    return await entry.loading;
  }

  /** Reads a bucket's settings from the drives, bypassing the cache. Returns and throws like `get`. */
  readCurrent(name: string): Promise<Bucket | null> {
    return this.load(name, this.cache.get(name)?.bucket);
  }

  private async refresh(name: string, entry: CacheEntry<Bucket>): Promise<Bucket | null> {
    const beganMs = this.clock.elapsedMs();
    // A change announced during the read removes the entry. The result of the read must then not be cached.
    const isCurrent = (): boolean => this.cache.get(name) === entry;

    try {
      const bucket = await this.load(name, entry.bucket);
      this.damaged.delete(name);
      entry.bucket = bucket;
      entry.readMs = beganMs;
      entry.triedMs = beganMs;
      if (bucket !== null && isCurrent()) this.cache.filled(name, entry, documentBytes(bucket));
      return bucket;
    } catch (error) {
      if (!(error instanceof UnreadableBucket)) throw error;
      this.warn(name, error);
      if (error.isDamaged) this.damaged.add(name);

      if (entry.bucket === null || !isCurrent() || !this.register.isGood) throw error;
      entry.triedMs = this.clock.elapsedMs();
      return entry.bucket;
    } finally {
      entry.loading = null;
      if (entry.bucket === null && isCurrent()) this.cache.delete(name);
    }
  }

  /** Reads the settings again that were found damaged, and returns the names of the buckets that still are. */
  async stillDamaged(): Promise<string[]> {
    const reread = (name: string): Promise<unknown> =>
      this.get(name).catch((error: unknown) => {
        if (!(error instanceof QuorumError)) throw error;
      });

    await mapLimit([...this.damaged], READS_AT_ONCE, reread);
    return [...this.damaged].sort();
  }

  private warn(bucket: string, error: unknown): void {
    if (this.clock.elapsedMs() < this.nextWarningMs) return;

    this.nextWarningMs = this.clock.elapsedMs() + WARN_EVERY_MS;
    this.options.log?.warn("bucket settings cannot be read", { bucket, message: messageOf(error) });
  }

  /**
   * Yields the buckets whose names are wanted, sorted by name. Settings are read a few at a time as the caller
   * continues, and only those that are not cached. Throws QuorumError if no set can list the buckets.
   */
  async *list(isWanted: (name: string) => boolean = () => true): AsyncGenerator<ListedBucket> {
    const buckets = await this.store.listBuckets();
    const names = buckets.map(({ name }) => name).filter(isWanted);

    const pace = new Pace(this.clock);
    for (let at = 0; at < names.length; at += READS_AT_ONCE) {
      await pace.pause();
      const some = await Promise.all(names.slice(at, at + READS_AT_ONCE).map((name) => this.listed(name)));
      for (const bucket of some) if (bucket !== null) yield bucket;
    }
  }

  private async listed(name: string): Promise<ListedBucket | null> {
    const entry = this.cache.get(name);
    const isRecent = entry !== undefined && this.register.isGood && this.clock.elapsedMs() - entry.readMs < LISTED_MS;

    try {
      const settings = (isRecent ? entry.bucket : null) ?? (await this.get(name));
      return settings === null ? null : { name, createdNs: settings.createdNs, settings };
    } catch (error) {
      if (!(error instanceof UnreadableBucket)) throw error;
      const createdNs = await this.store.statBucket(name);
      return createdNs === null ? null : { name, createdNs, settings: null };
    }
  }

  // ---- creating and deleting: the metadata file arbitrates between concurrent creates and deletes

  /**
   * Creates a bucket with its first documents. Returns false if it exists. Throws QuorumError if too few drives
   * respond.
   */
  async create(
    name: string,
    documents: Partial<Record<BucketDocument, Uint8Array>> = {},
    own: OwnDocuments = new Map(),
    inGroup: Pick<NewBucket, "generation" | "revocationId"> = { generation: 0 },
  ): Promise<boolean> {
    const now = this.clock.nowNs();
    const metadata = firstMetadata(name, now, { ...inGroup, documents, own });
    const bytes = encodeBucketMetadata(metadata);

    const made = await this.store.changeDocument(bucketDocumentPath(name), async (current) =>
      current === null && (await this.store.statBucket(name)) === null ? bytes : current,
    );
    if (made === null) {
      if ((await this.store.statBucket(name)) === null) await this.keep(name); // its creation was interrupted
      return false;
    }

    if (own.size > 0) await this.store.writeDocument(ownDocumentsPath(name), firstOwnDocuments(own, metadata));
    await this.store.makeBucket(name, made.modTimeNs);
    await this.announce(name);
    return true;
  }

  /**
   * Puts a new bucket in the place of one that still has versions or tombstones. These stay. All that is tied to the
   * old bucket's creation time ends with it: its settings, uploads and scans. Throws NoSuchBucket if the old bucket is
   * gone.
   */
  async replace(target: SettingsTarget, bucket: NewBucket): Promise<void> {
    const { name } = target;
    const metadata = firstMetadata(name, this.clock.nowNs(), bucket);
    await this.changeMetadata(target, () => metadata);
    await this.store.changeDocument(ownDocumentsPath(name), () =>
      bucket.own.size === 0 ? null : firstOwnDocuments(bucket.own, metadata),
    );
    await this.announce(name, true);
  }

  /** Removes a bucket if it is empty, and returns the outcome. Throws QuorumError if too few drives respond. */
  async remove(name: string): Promise<"gone" | "missing" | "not-empty" | ForeignFile> {
    using _ = await this.removing.acquire(name);
    if (await this.isDamaged(name)) return await this.removeDamaged(name);

    for (let attempt = 1; attempt <= REMOVE_ATTEMPTS; attempt++) {
      if (attempt > 1) await this.clock.sleep(delayAfter(REMOVE_BACKOFF, attempt - 1));
      const renewed = await this.renew(name);
      if (renewed === null) return "missing";

      const emptied = await this.store.removeBucket(name, renewed.modTimeNs);
      if (emptied === "in-use") continue;
      if (emptied !== "gone") return emptied;

      // A concurrent write to the bucket, or a concurrent delete, has rewritten the file, and must win.
      const removed = await this.store.changeDocument(bucketDocumentPath(name), (current, modTimeNs) =>
        modTimeNs === renewed.modTimeNs ? null : current,
      );
      if (removed === null) continue;

      await this.store.changeDocument(ownDocumentsPath(name), (current) =>
        current === null || decodeOwnDocuments(current, renewed.created).size === 0 ? current : null,
      );
      await this.announce(name);
      return "gone";
    }
    return "not-empty"; // it holds something that no listing shows, or is written to continuously
  }

  /**
   * Deletes an empty bucket whose settings are corrupt. The settings are deleted last, because directories without them
   * would look like an old MinIO bucket, with no policy or object lock.
   */
  private async removeDamaged(name: string): Promise<"gone" | "not-empty"> {
    const discardOwn = await this.store.prepareDiscard(ownDocumentsPath(name));
    const discardMetadata = await this.store.prepareDiscard(bucketDocumentPath(name));

    // Another node may have removed the bucket and made it again, whose files must stay.
    if (!(await this.isDamaged(name))) return "not-empty";
    if ((await this.store.removeBucket(name, this.clock.nowNs())) !== "gone") return "not-empty";

    await discardOwn();
    await discardMetadata();
    await this.announce(name);
    return "gone";
  }

  private async isDamaged(name: string): Promise<boolean> {
    try {
      await this.load(name);
      return false;
    } catch (error) {
      if (error instanceof UnreadableBucket && error.isDamaged) return true;
      throw error;
    }
  }

  /**
   * Recreates a bucket's directories after drives rejected a write for lack of them, which happens if a concurrent
   * request is deleting the bucket or its creation was interrupted. Returns false if the bucket does not exist.
   */
  async keep(name: string): Promise<boolean> {
    const renewed = await this.renew(name);
    if (renewed === null) return false;

    await this.store.makeBucket(name, renewed.modTimeNs);
    return true;
  }

  /**
   * Rewrites the metadata file, so that a concurrent deletion fails. Returns the bucket's creation time and the time of
   * the write, or null if there is no such bucket.
   */
  private async renew(name: string): Promise<{ readonly created: bigint; readonly modTimeNs: bigint } | null> {
    let created = GO_ZERO_TIME;
    const renewed = await this.store.changeDocument(bucketDocumentPath(name), async (current) => {
      const bucket = await this.bucketIn(name, current);
      if (bucket === null) return null;

      created = bucket.metadata.created;
      return encodeBucketMetadata(bucket.metadata);
    });
    return renewed === null ? null : { created, modTimeNs: renewed.modTimeNs };
  }

  // ---- documents

  /**
   * Sets a document, and updates the sherd-specific documents with it. Those are written first if one is set, and last
   * if they are only removed. A document that moves between the two files is therefore always in at least one. Throws
   * NoSuchBucket if the bucket is gone.
   */
  async setDocument(
    target: SettingsTarget,
    which: BucketDocument,
    document: Uint8Array,
    own: OwnDocuments = new Map(),
  ): Promise<void> {
    const { name, revocationId = "" } = target;
    const setsOwn = setsAny(own);
    const now = this.clock.nowNs();

    // Only the first write is authorized again, because it may revoke the very permission that the second would need.
    if (setsOwn) await this.changeOwn(target, own, now);
    await this.changeMetadata(setsOwn ? { name } : target, ({ metadata }) =>
      withDocument(withPolicyRevocation(metadata, revocationId), which, document, now),
    );
    if (!setsOwn) await this.changeOwn({ name }, own);

    await this.announce(name, which === "policy");
  }

  /**
   * Changes several documents together. `change` gets the current bucket and may throw. It is called again if another
   * request changes the bucket meanwhile.
   */
  async changeDocuments(
    target: SettingsTarget,
    change: (current: Bucket) => Promise<Partial<Readonly<Record<BucketDocument, Uint8Array>>>>,
  ): Promise<void> {
    await this.changeMetadata(target, async (current) => {
      let { metadata } = current;
      for (const [which, document] of Object.entries(await change(current))) {
        metadata = withDocument(metadata, which as BucketDocument, document, this.clock.nowNs());
      }
      return metadata;
    });
    await this.announce(target.name);
  }

  /**
   * Sets own documents. Empty ones are removed. Throws NoSuchBucket if the bucket does not exist, and QuorumError if
   * too few drives respond.
   */
  async setOwnDocuments(target: SettingsTarget, documents: OwnDocuments): Promise<void> {
    await this.changeOwn(target, documents);
    const revokes = ACCESS_DOCUMENTS.some((which) => documents.has(which));
    await this.announce(target.name, revokes);
  }

  /**
   * Changes sherd-specific documents. `changedNs` is the time that their counterparts in the metadata file will get.
   */
  private async changeOwn(target: SettingsTarget, documents: OwnDocuments, changedNs = GO_ZERO_TIME): Promise<void> {
    const { name, confirm } = target;
    if (documents.size === 0) return;

    const setsOwn = setsAny(documents);
    if (setsOwn) await this.removeSuperseded(name);

    let created = GO_ZERO_TIME;
    let times: CounterpartTimes = {};
    await this.changeMetadata(target, ({ metadata, storedCreated }) => {
      created = storedCreated;
      times = counterpartTimes(documents, metadata, changedNs);

      // Silo's rules go before sherd's, which hide them. After a crash in between they must not apply again.
      const kept = documents.get("cors")?.length === 0 ? withoutSiloCors(metadata) : metadata;
      return setsOwn && !namesOwnDocuments(kept) ? namingOwnDocuments(kept) : kept;
    });

    await this.store.changeDocument(ownDocumentsPath(name), async (current) => {
      const bucket = confirm === undefined ? null : await this.load(name);
      if (bucket !== null) await confirm?.(bucket);

      const known: OwnDocuments = current === null ? new Map() : decodeOwnDocuments(current, created);
      if (!setsOwn && ![...documents.keys()].some((which) => known.has(which))) return current;

      const merged = new Map([...known, ...documents]);
      const changed = new Map([...merged].filter(([, document]) => document.length > 0));
      return changed.size === 0 ? null : encodeOwnDocuments(changed, created, known.size > 0 ? current : null, times);
    });
  }

  /** Removes what MinIO has superseded. It would count again as soon as the metadata name the own documents. */
  private async removeSuperseded(name: string): Promise<void> {
    await this.store.changeDocument(ownDocumentsPath(name), async (current) => {
      const bucket = current === null ? null : await this.load(name);
      if (current === null || bucket === null || supersededIn(current, bucket.metadata).length === 0) return current;

      const kept = ownDocumentsIn(current, bucket.metadata, bucket.storedCreated);
      return kept.size === 0 ? null : encodeOwnDocuments(kept, bucket.storedCreated, current);
    });
  }

  /** Changes the metadata file. If `change` returns the metadata that it got, nothing is written. */
  private async changeMetadata(
    { name, confirm }: SettingsTarget,
    change: (current: Bucket) => Promise<BucketMetadataFile> | BucketMetadataFile,
  ): Promise<void> {
    await this.store.changeDocument(bucketDocumentPath(name), async (bytes) => {
      const current = await this.bucketIn(name, bytes);
      if (current === null) throw new DocumentError("NoSuchBucket", "The specified bucket does not exist");

      await confirm?.(current);
      const changed = await change(current);
      return changed === current.metadata ? bytes : encodeBucketMetadata(changed);
    });
  }

  // ---- reading

  private async load(name: string, before: Bucket | null = null): Promise<Bucket | null> {
    try {
      return await this.bucketIn(name, await this.store.readDocument(bucketDocumentPath(name)), before);
    } catch (error) {
      throw error instanceof QuorumError || error instanceof FormatError ? new UnreadableBucket(name, error) : error;
    }
  }

  /**
   * Builds the bucket from its metadata file, or returns null if it does not exist. If `before`, an earlier state, has
   * the same lifecycle rules, they are not parsed again.
   */
  private async bucketIn(
    name: string,
    bytes: Uint8Array | null,
    before = this.cache.get(name)?.bucket,
  ): Promise<Bucket | null> {
    const stored = bytes === null ? null : decodeBucketMetadata(bytes);
    const hasTime = stored !== null && stored.created !== GO_ZERO_TIME;
    const directoryNs = hasTime ? null : await this.store.statBucket(name);
    if (stored === null && directoryNs === null) return null;

    // A deletion removes the directories before the file, and a creation writes the file first. So if the directories
    // exist, a stray copy of the file is not left over from a deletion, and using the defaults would drop the bucket's
    // policy and object lock.
    if (stored === null && (await this.store.hasStrayCopy(bucketDocumentPath(name)))) {
      throw new QuorumError("ReadQuorum", `${bucketDocumentPath(name)} is missing on most drives`, { isDamaged: true });
    }

    const createdNs = hasTime ? stored.created : (directoryNs ?? 0n);
    const metadata = stored === null ? newBucketMetadata(name, createdNs) : withLegacyLock(stored);
    const storedCreated = stored?.created ?? GO_ZERO_TIME;

    const ownBytes = await this.readOwnDocuments(name, metadata);
    const own = new Map(ownBytes === null ? [] : ownDocumentsIn(ownBytes, metadata, storedCreated));
    const siloCors = siloCorsOf(metadata);
    if (siloCors.length > 0 && !own.has("cors")) own.set("cors", siloCors);

    const versioning = parseStoredVersioning(metadata.documents.versioning);
    const { documents } = metadata;
    const unchanged = (which: BucketDocument): Bucket | null =>
      before != null && Buffer.compare(before.metadata.documents[which], documents[which]) === 0 ? before : null;
    const pause = (): Promise<void> => this.clock.yieldNow();
    const lifecycle = unchanged("lifecycle")?.lifecycle ?? (await readStoredLifecycle(documents.lifecycle, pause));
    const replication =
      unchanged("replication")?.replication ?? (await readStoredReplication(documents.replication, pause));
    const notification =
      unchanged("notification")?.notification ?? (await readStoredNotification(documents.notification, pause));

    return {
      name,
      createdNs,
      metadata: { ...metadata, own },
      storedCreated,
      cors: parseStoredCors(own.get("cors")),
      lifecycle,
      notification,
      replication,
      versioning,
    };
  }

  /**
   * Reads the sherd-specific documents. If too few drives respond to tell whether the file exists, the error is thrown
   * only if the metadata says that the bucket has such documents.
   */
  private async readOwnDocuments(name: string, metadata: BucketMetadataFile): Promise<Uint8Array | null> {
    try {
      return await this.store.readDocument(ownDocumentsPath(name));
    } catch (error) {
      if (!(error instanceof QuorumError) || namesOwnDocuments(metadata)) throw error;
      return null;
    }
  }
}

function firstMetadata(name: string, nowNs: bigint, bucket: NewBucket): BucketMetadataFile {
  const { documents, own, generation, revocationId = "" } = bucket;

  let metadata = withPolicyRevocation(withGeneration(newBucketMetadata(name, nowNs), generation), revocationId);
  for (const [which, document] of Object.entries(documents)) {
    metadata = withDocument(metadata, which as BucketDocument, document, nowNs);
  }
  return own.size > 0 ? namingOwnDocuments(metadata) : metadata;
}

function firstOwnDocuments(own: OwnDocuments, metadata: BucketMetadataFile): Uint8Array {
  return encodeOwnDocuments(own, metadata.created, null, counterpartTimes(own, metadata, metadata.created));
}

/**
 * Whether the name has passed to another bucket. An old bucket of MinIO gets a creation time with its first setting.
 */
export function isReplaced(earlier: Bucket, later: Bucket): boolean {
  return earlier.storedCreated !== later.storedCreated && earlier.storedCreated !== GO_ZERO_TIME;
}

/** Whether any document is set. Empty ones are removed. */
function setsAny(documents: OwnDocuments): boolean {
  return [...documents.values()].some((document) => document.length > 0);
}

function documentBytes({ metadata }: Bucket): number {
  return [...Object.values(metadata.documents), ...metadata.own.values()].reduce((sum, one) => sum + one.length, 0);
}
