/**
 * BucketRecords presents each bucket as a subject, with one field for its existence and one for each replicated
 * setting. Lifecycle rules, notifications and bucket replication rules stay local.
 */
import { z } from "zod";
import type { Bucket } from "../bucket/catalog.ts";
import type { BucketDocument, OwnDocument } from "../bucket/metadata-format.ts";
import { NEVER_VERSIONED, parseStoredVersioning, storedVersioning } from "../bucket/versioning.ts";
import { deleteBucket } from "../object/buckets.ts";
import type { ObjectContext } from "../object/context/context.ts";
import { checkBucketName } from "../object/context/names.ts";
import { asUnreadable, SiteError } from "./errors.ts";
import { areEqual, type Content, type Hashes, hashesOf, type RecordSource, type SubjectWrite } from "./records.ts";

export const BUCKET_PREFIX = "buckets/";
export const EXISTS = "exists";

/** Where each setting is stored. Policy and tags move to an own document if MinIO could not read them. */
const SETTINGS: ReadonlyMap<string, { readonly document?: BucketDocument; readonly own?: OwnDocument }> = new Map([
  ["publicAccessBlock", { own: "publicAccessBlock" }],
  ["versioning", { document: "versioning" }],
  ["objectLock", { document: "objectLock" }],
  ["encryption", { document: "encryption" }],
  ["policy", { document: "policy", own: "ownPolicy" }],
  ["tagging", { document: "tagging", own: "ownTagging" }],
  ["quota", { document: "quota" }],
  ["cors", { own: "cors" }],
  ["website", { own: "website" }],
  ["ownershipControls", { own: "ownershipControls" }],
  ["owner", { own: "owner" }],
  ["acl", { own: "acl" }],
]);
/** A setting's value: its document and its own document, in base64. */
const Value = z.tuple([z.base64(), z.base64()]);
const EMPTY = new Uint8Array(0);
const ENABLED = storedVersioning({ ...NEVER_VERSIONED, status: "Enabled" });
const NEVER_ABORTED = new AbortController().signal;

export interface BucketRecordsDeps {
  readonly objects: ObjectContext;
  /** Drops the bucket's tombstones. Throws while a site that may still have the bucket needs one of them. */
  readonly dropTombstones: (bucket: Bucket) => Promise<void>;
  /** Called before a removal is declined. The other sites will get the bucket back, and need its objects. */
  readonly keptBucket: (bucket: Bucket) => Promise<void>;
}

export class BucketRecords implements RecordSource {
  readonly prefix = BUCKET_PREFIX;
  private readonly hashes = new WeakMap<Bucket, Hashes>();

  constructor(private readonly deps: BucketRecordsDeps) {}

  knows(_subject: string, field: string): boolean {
    return field === EXISTS || SETTINGS.has(field);
  }

  async *scan(): AsyncGenerator<readonly [string, Hashes | null]> {
    for await (const { name, settings } of this.deps.objects.buckets.list()) {
      const bucket =
        settings?.versioning.status === "Enabled" ? settings : await this.versioned(name).catch(asUnreadable);
      const hashes = bucket === null ? null : (this.hashes.get(bucket) ?? hashesOf(contentOf(bucket)));
      if (bucket !== null && hashes !== null) this.hashes.set(bucket, hashes);
      yield [BUCKET_PREFIX + name, hashes];
    }
  }

  async read(subject: string): Promise<Content> {
    return contentOf(await this.deps.objects.buckets.readCurrent(nameOf(subject)));
  }

  /** After the identities, which the settings may name. */
  rank(): number {
    return 9;
  }

  async write(writes: readonly SubjectWrite[]): Promise<ReadonlyMap<string, unknown>> {
    const errors = new Map<string, unknown>();
    for (const write of writes) await this.writeOne(write).catch((error: unknown) => errors.set(write.subject, error));
    return errors;
  }

  /** Replicas need version ids, so every bucket of a site has versioning. */
  private async versioned(name: string): Promise<Bucket | null> {
    const { buckets } = this.deps.objects;
    await buckets.changeDocuments({ name }, ({ versioning }) =>
      Promise.resolve(versioning.status === "Enabled" ? {} : { versioning: ENABLED }),
    );
    return await buckets.get(name);
  }

  private async writeOne({ subject, values, expected }: SubjectWrite): Promise<void> {
    const name = nameOf(subject);
    const bucket = await this.deps.objects.buckets.readCurrent(name);
    if (!areEqual(hashesOf(contentOf(bucket)), expected)) throw changedMeanwhile();
    if (bucket === null) {
      if (values.get(EXISTS) != null) await this.create(name, values);
    } else if (values.get(EXISTS) === null) await this.remove(bucket);
    else await this.changeSettings(bucket, values);
  }

  /** The bucket comes with its settings, so that no object arrives before its lock, policy or encryption. */
  private async create(name: string, values: SubjectWrite["values"]): Promise<void> {
    const documents: Partial<Record<BucketDocument, Uint8Array>> = { versioning: ENABLED };
    const own = new Map<OwnDocument, Uint8Array>();
    for (const [field, place] of SETTINGS) {
      const [document, ownDocument] = decoded(values.get(field) ?? null);
      if (!isAcceptable(field, document, values.get("objectLock") != null)) continue;
      if (place.document !== undefined && document.length > 0) documents[place.document] = document;
      if (place.own !== undefined && ownDocument.length > 0) own.set(place.own, ownDocument);
    }
    if (!(await this.deps.objects.buckets.create(name, documents, own))) throw changedMeanwhile();
  }

  private async remove(bucket: Bucket): Promise<void> {
    const { objects, dropTombstones, keptBucket } = this.deps;
    const all = { bucket: bucket.name, prefix: "", delimiter: "", after: "", inclusive: false, allVersions: true };
    const { entries } = await objects.store.list({ ...all, limit: 1, signal: NEVER_ABORTED });
    if (entries.length > 0) return await keptBucket(bucket);
    await dropTombstones(bucket);
    await deleteBucket(objects, bucket.name);
  }

  private async changeSettings(bucket: Bucket, values: SubjectWrite["values"]): Promise<void> {
    const { buckets } = this.deps.objects;
    const before = contentOf(bucket).values;
    const hasLock = before.has("objectLock") || values.get("objectLock") != null;
    for (const [field, place] of SETTINGS) {
      // Object lock needs a version of every key, so it ends any exclusion from versioning.
      const mustReset = field === "versioning" && !isAcceptable(field, bucket.metadata.documents.versioning, hasLock);
      const value = values.get(field);
      const [sent, ownDocument] = decoded(value ?? null);
      const isTaken = value !== undefined && isAcceptable(field, sent, hasLock);
      if (!isTaken && !mustReset) continue;
      const confirm = (current: Bucket): void => {
        if (contentOf(current).values.get(field) !== before.get(field)) throw changedMeanwhile();
      };
      const target = { name: bucket.name, confirm };
      const own = new Map(place.own === undefined ? [] : [[place.own, ownDocument]]);
      if (place.document === undefined) await buckets.setOwnDocuments(target, own);
      else await buckets.setDocument(target, place.document, isTaken ? sent : ENABLED, own);
    }
  }
}

/** Object lock and versioning are never switched off. */
function isAcceptable(field: string, document: Uint8Array, hasLock: boolean): boolean {
  if (field === "objectLock") return document.length > 0;
  if (field !== "versioning") return true;
  const { status, excludeFolders, excludedPrefixes } = parseStoredVersioning(document);
  return status === "Enabled" && !(hasLock && (excludeFolders || excludedPrefixes.length > 0));
}

function contentOf(bucket: Bucket | null): Content {
  const values = new Map<string, string>();
  if (bucket === null) return { values };
  values.set(EXISTS, "true");
  const { documents, own } = bucket.metadata;
  for (const [field, place] of SETTINGS) {
    const stored = [place.document && documents[place.document], place.own && own.get(place.own)];
    const texts = stored.map((document) => (document ?? EMPTY).toBase64());
    if (texts.some((text) => text !== "")) values.set(field, JSON.stringify(texts));
  }
  return { values };
}

function decoded(value: string | null): readonly [Uint8Array, Uint8Array] {
  if (value === null) return [EMPTY, EMPTY];
  const [document, own] = Value.parse(JSON.parse(value));
  return [Uint8Array.fromBase64(document), Uint8Array.fromBase64(own)];
}

function nameOf(subject: string): string {
  const name = subject.slice(BUCKET_PREFIX.length);
  checkBucketName(name);
  return name;
}

function changedMeanwhile(): SiteError {
  return new SiteError("Changed", "it was changed here meanwhile");
}
