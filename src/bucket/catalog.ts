/**
 * BucketCatalog reads and changes buckets and their metadata files. It caches them for FRESH_MS. A bucket exists if its
 * metadata file does, and its directories follow the file. Old buckets of MinIO have directories only: they exist too,
 * with the defaults. Each change starts from what is on the drives. Source: docs/format.md §7.2.
 */

import { GO_ZERO_TIME } from "../core/go-time.ts";
import { processLocks } from "../core/process-locks.ts";
import { QuorumError } from "../core/quorum-error.ts";
import type { ChangeRegister } from "../erasure/pools/change-register.ts";
import type { Store } from "../erasure/read/store.ts";
import type { Clock } from "../sys/clock.ts";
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
  withDocument,
} from "./metadata-format.ts";
import { decodeOwnDocuments, encodeOwnDocuments, ownDocumentsPath } from "./own-documents.ts";
import { parseStoredVersioning, type Versioning } from "./versioning.ts";

const FRESH_MS = 2_000;
const CACHED_MAX = 10_000;
/** Other requests may be in the way of a removal so often. */
const REMOVE_ATTEMPTS = 4;
/** Among several nodes, drives may first have to be given removals that they missed. */
const REMOVE_ATTEMPTS_SHARED = 8;
/** Doubles with each attempt. */
const REMOVE_PAUSE_MS = 25;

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
}
interface Entry {
  readonly loading: Promise<Bucket | null>;
  /** Null until `loading` has resolved. */
  bucket: Bucket | null;
  readonly untilMs: number;
}

export class BucketCatalog {
  private readonly cache = new Map<string, Entry>();
  /** Saves removals of this process from overtaking each other. */
  private readonly removing = processLocks();

  constructor(
    private readonly store: Store,
    private readonly clock: Clock,
    private readonly register: ChangeRegister,
  ) {
    register.listen((paths) => this.forget(paths));
  }

  /** Forgets the buckets of changed documents; null = all. */
  private forget(paths: readonly string[] | null): void {
    if (paths === null) this.cache.clear();
    for (const path of paths ?? []) this.cache.delete(path.split("/")[1] as string);
  }

  /** Lets all nodes know that the bucket has changed. */
  private async announce(name: string): Promise<void> {
    this.cache.delete(name);
    await this.register.announce([documentPath(name)]);
  }

  /** Returns a cached bucket without waiting. Null means that `get` has to be called. */
  known(name: string): Bucket | null {
    const entry = this.cache.get(name);
    return entry !== undefined && entry.untilMs > this.clock.elapsedMs() ? entry.bucket : null;
  }

  /** Returns null if the bucket does not exist. */
  async get(name: string): Promise<Bucket | null> {
    const now = this.clock.elapsedMs();
    const known = this.cache.get(name);
    if (known !== undefined && known.untilMs > now) return await known.loading;
    const entry: Entry = { loading: this.load(name, known?.bucket), bucket: null, untilMs: now + FRESH_MS };
    if (this.cache.size >= CACHED_MAX) this.cache.delete(this.cache.keys().next().value as string);
    this.cache.set(name, entry);
    try {
      entry.bucket = await entry.loading;
      if (entry.bucket === null) this.cache.delete(name);
      return entry.bucket;
    } catch (error) {
      this.cache.delete(name);
      throw error;
    }
  }

  async list(): Promise<readonly Bucket[]> {
    const names = await this.store.listBuckets();
    const found = await Promise.all(names.map(({ name }) => this.get(name)));
    return found.filter((b) => b !== null);
  }

  // ---- making and removing: the metadata file decides, whoever else makes or removes the bucket at the same time

  /** Creates a bucket with its first documents. Returns false if it exists. */
  async create(
    name: string,
    documents: Partial<Record<BucketDocument, Uint8Array>> = {},
    own: OwnDocuments = new Map(),
  ): Promise<boolean> {
    const now = this.clock.nowNs();
    let metadata = newBucketMetadata(name, now);
    for (const [which, document] of Object.entries(documents))
      metadata = withDocument(metadata, which as BucketDocument, document, now);
    if (own.size > 0) metadata = namingOwnDocuments(metadata);
    const bytes = encodeBucketMetadata(metadata);
    const made = await this.store.changeDocument(documentPath(name), async (current) =>
      current === null && !(await this.store.bucketExists(name)) ? bytes : current,
    );
    if (made === null) {
      if (!(await this.store.bucketExists(name))) await this.keep(name); // its creation was cut short
      return false;
    }
    if (own.size > 0) await this.store.writeDocument(ownDocumentsPath(name), encodeOwnDocuments(own, now));
    await this.store.makeBucket(name, made.modTimeNs);
    await this.announce(name);
    return true;
  }

  async remove(name: string): Promise<"gone" | "missing" | "not-empty"> {
    using _ = await this.removing.acquire(name);
    const attempts = this.store.isShared ? REMOVE_ATTEMPTS_SHARED : REMOVE_ATTEMPTS;
    for (let attempt = 1; attempt <= attempts; attempt++) {
      if (attempt > 1) await this.clock.sleep(REMOVE_PAUSE_MS * 2 ** (attempt - 2));
      const renewed = await this.renew(name);
      if (renewed === null) return "missing";
      const emptied = await this.store.removeBucket(name, renewed.modTimeNs);
      if (emptied === "not-empty") return emptied;
      if (emptied === "in-use") continue;
      // Who writes to the bucket meanwhile, or removes it too, has renewed the file.
      const removed = await this.store.changeDocument(documentPath(name), (current, modTimeNs) =>
        modTimeNs === renewed.modTimeNs ? null : current,
      );
      if (removed === null) continue;
      await this.store.changeDocument(ownDocumentsPath(name), (current) =>
        current === null || decodeOwnDocuments(current, renewed.created).size === 0 ? current : null,
      );
      await this.announce(name);
      return "gone";
    }
    return "not-empty"; // something that no listing shows, or somebody writes all the time
  }

  /**
   * Makes the directories of a bucket again, if drives refused a write because they have none: another request removes
   * the bucket, or its creation was cut short. Returns false if the bucket does not exist.
   */
  async keep(name: string): Promise<boolean> {
    const renewed = await this.renew(name);
    if (renewed === null) return false;
    await this.store.makeBucket(name, renewed.modTimeNs);
    return true;
  }

  /**
   * Writes the metadata file anew, so that a removal under way fails. Returns the creation time in it, and when it was
   * written. Null: there is no such bucket.
   */
  private async renew(name: string): Promise<{ readonly created: bigint; readonly modTimeNs: bigint } | null> {
    let created = GO_ZERO_TIME;
    const renewed = await this.store.changeDocument(documentPath(name), async (current) => {
      const bucket = await this.bucketIn(name, current);
      if (bucket === null) return null;
      created = bucket.metadata.created;
      return encodeBucketMetadata(bucket.metadata);
    });
    return renewed === null ? null : { created, modTimeNs: renewed.modTimeNs };
  }

  // ---- documents

  /**
   * Sets a document, and changes the own documents with it. Own documents are written first if one is set, and last if
   * they are only removed. A document that moves between the two places is therefore always in at least one.
   */
  async setDocument(
    { name }: Pick<Bucket, "name">,
    which: BucketDocument,
    document: Uint8Array,
    own: OwnDocuments = new Map(),
  ): Promise<void> {
    const comes = [...own.values()].some((ownDocument) => ownDocument.length > 0);
    if (comes) await this.changeOwn(name, own);
    await this.changeMetadata(name, ({ metadata }) => withDocument(metadata, which, document, this.clock.nowNs()));
    if (!comes) await this.changeOwn(name, own);
    await this.announce(name);
  }

  /**
   * Changes several documents together. `change` gets the current bucket and may throw. It is called again if another
   * request changes the bucket meanwhile.
   */
  async changeDocuments(
    { name }: Pick<Bucket, "name">,
    change: (current: Bucket) => Promise<Partial<Readonly<Record<BucketDocument, Uint8Array>>>>,
  ): Promise<void> {
    await this.changeMetadata(name, async (current) => {
      let { metadata } = current;
      for (const [which, document] of Object.entries(await change(current)))
        metadata = withDocument(metadata, which as BucketDocument, document, this.clock.nowNs());
      return metadata;
    });
    await this.announce(name);
  }

  /** Sets own documents. Empty ones are removed. */
  async setOwnDocuments({ name }: Pick<Bucket, "name">, documents: OwnDocuments): Promise<void> {
    await this.changeOwn(name, documents);
    await this.announce(name);
  }

  private async changeOwn(name: string, documents: OwnDocuments): Promise<void> {
    if (documents.size === 0) return;
    const comes = [...documents.values()].some((document) => document.length > 0);
    let created = GO_ZERO_TIME;
    const noteCreated = ({ metadata, storedCreated }: Bucket): BucketMetadataFile => {
      created = storedCreated;
      return comes && !namesOwnDocuments(metadata) ? namingOwnDocuments(metadata) : metadata;
    };
    await this.changeMetadata(name, noteCreated);
    await this.store.changeDocument(ownDocumentsPath(name), (current) => {
      const known: OwnDocuments = current === null ? new Map() : decodeOwnDocuments(current, created);
      if (!comes && ![...documents.keys()].some((which) => known.has(which))) return current;
      const changed = new Map([...new Map([...known, ...documents])].filter(([, document]) => document.length > 0));
      return changed.size === 0 ? null : encodeOwnDocuments(changed, created);
    });
  }

  /** Changes the metadata file. If `change` returns the metadata that it got, nothing is written. */
  private async changeMetadata(
    name: string,
    change: (current: Bucket) => Promise<BucketMetadataFile> | BucketMetadataFile,
  ): Promise<void> {
    await this.store.changeDocument(documentPath(name), async (bytes) => {
      const current = await this.bucketIn(name, bytes);
      if (current === null) throw new DocumentError("NoSuchBucket", "The specified bucket does not exist");
      const changed = await change(current);
      return changed === current.metadata ? bytes : encodeBucketMetadata(changed);
    });
  }

  // ---- reading

  private async load(name: string, before: Bucket | null = null): Promise<Bucket | null> {
    return await this.bucketIn(name, await this.store.readDocument(documentPath(name)), before);
  }

  /**
   * The bucket with this metadata file; null = there is no such bucket. `before`: an earlier state, whose lifecycle
   * rules are not parsed again if they are the same.
   */
  private async bucketIn(
    name: string,
    bytes: Uint8Array | null,
    before = this.cache.get(name)?.bucket,
  ): Promise<Bucket | null> {
    const stored = bytes === null ? null : decodeBucketMetadata(bytes);
    const hasTime = stored !== null && stored.created !== GO_ZERO_TIME;
    const listed = hasTime ? undefined : (await this.store.listBuckets()).find((bucket) => bucket.name === name);
    if (stored === null && listed === undefined) return null;
    const createdNs = hasTime ? stored.created : (listed?.createdNs ?? 0n);
    const metadata = stored ?? newBucketMetadata(name, createdNs);
    const storedCreated = stored?.created ?? GO_ZERO_TIME;
    const ownBytes = await this.readOwnDocuments(name, metadata);
    const own: OwnDocuments = ownBytes === null ? new Map() : decodeOwnDocuments(ownBytes, storedCreated);
    const versioning = parseStoredVersioning(metadata.documents.versioning);
    const rules = metadata.documents.lifecycle;
    const isKnown = before != null && Buffer.compare(before.metadata.documents.lifecycle, rules) === 0;
    const lifecycle = isKnown ? before.lifecycle : await readStoredLifecycle(rules, () => this.clock.yieldNow());
    const cors = parseStoredCors(own.get("cors"));
    return { name, createdNs, metadata: { ...metadata, own }, storedCreated, cors, lifecycle, versioning };
  }

  /**
   * Reads the own documents. If too few drives answer to tell whether the file exists, the metadata decide: only if
   * they name own documents is the error thrown.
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

function documentPath(bucket: string): string {
  return `buckets/${bucket}/.metadata.bin`;
}
