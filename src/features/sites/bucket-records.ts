/**
 * BucketRecords presents each bucket's name as a subject, with the fields of bucket-fields.ts. Transitions,
 * notifications and bucket replication rules stay local, and so do expiry rules unless the group replicates them.
 */
import { type Bucket, isReplaced, type NewBucket } from "#domain/bucket/catalog.ts";
import { generationOf, policyRevocationOf } from "#domain/bucket/metadata-format.ts";
import { storedLockConfiguration } from "#domain/bucket/object-lock.ts";
import { bucketOf, type ObjectContext } from "#domain/object/context/context.ts";
import { checkBucketName } from "#domain/object/context/names.ts";
import { belongsTo } from "#domain/object/context/upload-owner.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import {
  BUCKET_PREFIX,
  decodeSetting,
  EXISTS,
  encodeSetting,
  type FieldValues,
  fieldOf,
  isAcceptable,
  newBucketOf,
  POLICY,
  parseField,
  revocationIdIn,
  SETTINGS,
  settingsOf,
  settingTimesOf,
  VERSIONING_ENABLED,
} from "./bucket-fields.ts";
import { type BucketRemovals, fromBackup } from "./bucket-removals.ts";
import { asUnreadable, SiteError } from "./errors.ts";
import { expiryOf, isExpiryField, withExpiry } from "./expiry-rules.ts";
import { meaningOfSetting } from "./meaning.ts";
import { areEqual, type Content, type Hashes, hashesOf, type RecordSource, type SubjectWrite } from "./records.ts";

const LOCK_WITHOUT_DEFAULT = encodeSetting(storedLockConfiguration({ retention: null }));
/** The settings that decide who may use a bucket's objects. */
const ACCESS_SETTINGS = [POLICY, "publicAccessBlock", "acl", "ownershipControls"];

/** A bucket that another site has and this one lacks. */
interface Arrival {
  readonly generation: number;
  readonly values: FieldValues;
}

export interface BucketRecordOptions {
  readonly replicatesExpiry: boolean;
  /** Whether a scan turns versioning on where it is off. */
  readonly enablesVersioning: boolean;
  readonly hasAccounts: () => boolean;
}

export class BucketRecords implements RecordSource {
  readonly prefix = BUCKET_PREFIX;
  private readonly hashes = new WeakMap<Bucket, Hashes>();

  constructor(
    private readonly objects: ObjectContext,
    private readonly removals: BucketRemovals,
    private readonly options: BucketRecordOptions,
  ) {}

  knows(_subject: string, field: string): boolean {
    const { name } = parseField(field);
    return name === EXISTS || SETTINGS.has(name) || isExpiryField(name);
  }

  confirms(field: string): boolean {
    return parseField(field).name === EXISTS;
  }

  async *scan(): AsyncGenerator<readonly [string, Hashes | null]> {
    for await (const { name, settings } of this.objects.buckets.list()) {
      const isReady = !this.options.enablesVersioning || settings?.versioning.status === "Enabled";
      const bucket = isReady ? settings : await this.versioned(name).catch(asUnreadable);
      if (bucket === null) {
        yield [BUCKET_PREFIX + name, null];
        continue;
      }

      const hashes = this.hashes.get(bucket) ?? hashesOf(this.contentOf(bucket));
      this.hashes.set(bucket, hashes);
      yield [BUCKET_PREFIX + name, hashes];
    }
  }

  async read(subject: string): Promise<Content> {
    return this.contentOf(await this.objects.buckets.readCurrent(nameOf(subject)));
  }

  /** Ranks buckets after the identities, which the settings may name. */
  rank(): number {
    return 9;
  }

  async write(writes: readonly SubjectWrite[]): Promise<ReadonlyMap<string, unknown>> {
    const errors = new Map<string, unknown>();
    for (const write of writes) await this.writeOne(write).catch((error: unknown) => errors.set(write.subject, error));
    return errors;
  }

  private contentOf(bucket: Bucket | null): Content {
    if (bucket === null) return { values: new Map() };

    const generation = generationOf(bucket.metadata);
    const values = settingsOf(bucket).set(EXISTS, "true");
    if (this.options.replicatesExpiry) {
      for (const [name, value] of expiryOf(bucket)) values.set(name, value);
    }

    const fields = new Map([...values].map(([name, value]) => [fieldOf(generation, name), value]));
    return {
      values: fields,
      writtenMs: settingTimesOf(bucket),
      revocationId: policyRevocationOf(bucket.metadata),
      revocableField: fieldOf(generation, POLICY),
    };
  }

  /**
   * Enables a bucket's versioning, and returns the bucket. Replicas need version ids, so every bucket of a site has
   * versioning.
   */
  private async versioned(name: string): Promise<Bucket | null> {
    const { buckets } = this.objects;
    await buckets.changeDocuments({ name }, ({ versioning }) =>
      Promise.resolve(versioning.status === "Enabled" ? {} : { versioning: VERSIONING_ENABLED }),
    );
    return await buckets.get(name);
  }

  private async writeOne(write: SubjectWrite): Promise<void> {
    const { subject, values, expected, isRepeated } = write;
    const name = nameOf(subject);
    const bucket = await this.objects.buckets.readCurrent(name);
    if (!this.isAsExpected(bucket, expected, (field) => field === EXISTS)) throw changedMeanwhile();

    const arrival = arrivalIn(values);
    if (bucket === null) {
      if (arrival === null) throw ofRemovedBucket();
      return await this.create(name, this.newBucket(arrival));
    }

    const generation = generationOf(bucket.metadata);
    const changes = valuesOf(generation, values);
    const hasSuccessor = arrival !== null && arrival.generation > generation;
    const isRemoved = hasSuccessor || changes.get(EXISTS) === null;
    if (isRemoved && isRepeated === true && (await this.removals.hasData(name))) throw fromBackup();

    if (hasSuccessor) return await this.replace(bucket, arrival);
    if (isRemoved) return await this.removeOrKeep(bucket, arrival);
    if (changes.size < values.size) throw ofRemovedBucket();

    const isComplete = await this.changeSettings(bucket, changes, write);
    await this.changeExpiry(bucket, changes, expected);
    if (!isComplete) throw changedMeanwhile();
  }

  /**
   * Whether the fields with the selected names are as they were when a write was decided. A write checks only what it
   * replaces. Otherwise a user who keeps changing one setting here could keep all others from arriving.
   */
  private isAsExpected(bucket: Bucket | null, expected: Hashes, isSelected: (name: string) => boolean): boolean {
    const selected = (hashes: Hashes): Hashes =>
      new Map([...hashes].filter(([field]) => isSelected(parseField(field).name)));
    return areEqual(selected(hashesOf(this.contentOf(bucket))), selected(expected));
  }

  private newBucket({ generation, values }: Arrival): NewBucket {
    const bucket = newBucketOf(generation, values);
    const lifecycle = this.options.replicatesExpiry ? withExpiry(null, values) : null;
    if (lifecycle === null) return bucket;

    const own = [...bucket.own, ...lifecycle.own].filter(([, document]) => document.length > 0);
    return { ...bucket, documents: { ...bucket.documents, lifecycle: lifecycle.document }, own: new Map(own) };
  }

  private async create(name: string, { documents, own, ...inGroup }: NewBucket): Promise<void> {
    if (!(await this.objects.buckets.create(name, documents, own, inGroup))) throw changedMeanwhile();
  }

  /**
   * Follows another site's removal of a bucket, unless the bucket has unseen writes here. `earlier` is a bucket of a
   * lower generation that has come back. To return without a change declines the removal.
   */
  private async removeOrKeep(bucket: Bucket, earlier: Arrival | null): Promise<void> {
    const { removals } = this;
    if (await removals.hasUnseenData(bucket)) return await removals.resend(bucket);

    const outcome = await removals.remove(bucket);
    if (outcome.kind === "purges-pending") throw new SiteError("Waiting", outcome.message);
    if (earlier !== null) await this.create(bucket.name, this.newBucket(earlier));
  }

  /**
   * Lets a later bucket take the name. Writes that its site had not seen count as writes to the new bucket: they were
   * acknowledged, and the old bucket has no name to come back under.
   */
  private async replace(old: Bucket, arrival: Arrival): Promise<void> {
    const { objects, removals } = this;
    const { name } = old;
    const hasData = await removals.hasUnseenData(old);

    const values = hasData ? this.settingsForData(old, arrival.values) : arrival.values;
    const next = this.newBucket({ ...arrival, values });

    // A real removal comes first, because only that fails if a client writes meanwhile.
    if (!hasData && (await removals.remove(old)).kind === "removed") return await this.create(name, next);

    await objects.buckets.replace({ name, confirm: (current) => requireSame(old, current) }, next);
    if (hasData) await removals.resend(await bucketOf(objects, name));
    await objects.store.abortUploads(name, (upload) => belongsTo(old, upload));
  }

  /**
   * The settings of a bucket that takes over the versions of `old`. Throws SiteError if it has other access settings:
   * whoever may remove an empty bucket at one site could otherwise publish what was written at another. The old
   * settings cannot win either, because the new bucket may have versions too.
   */
  private settingsForData(old: Bucket, arriving: FieldValues): FieldValues {
    const before = settingsOf(old);
    const compared = this.options.hasAccounts() ? [...ACCESS_SETTINGS, "owner"] : ACCESS_SETTINGS;
    const differing = compared.filter((name) => !meanTheSame(before.get(name), arriving.get(name)));
    if (differing.length > 0) throw otherAccess(differing);

    const values = new Map(arriving);
    // An administrator's policy still wins over what a user sets meanwhile at a third site.
    const policy = before.get(POLICY) ?? null;
    if (revocationIdIn(policy) !== "") values.set(POLICY, policy);

    // The other sites refuse a locked version unless its bucket has object lock.
    if (hasObjectLock(old) && !values.has("objectLock")) values.set("objectLock", LOCK_WITHOUT_DEFAULT);
    return values;
  }

  /** Writes each setting that has not been changed here meanwhile. Returns false if it has left one out. */
  private async changeSettings(bucket: Bucket, values: FieldValues, write: SubjectWrite): Promise<boolean> {
    const { buckets } = this.objects;
    const hasLock = settingsOf(bucket).has("objectLock") || values.get("objectLock") != null;
    let isComplete = true;

    for (const [field, place] of SETTINGS) {
      // Object lock needs a version of every key, so it ends any exclusion from versioning.
      const mustReset = field === "versioning" && !isAcceptable(field, bucket.metadata.documents.versioning, hasLock);
      const value = values.get(field);
      const [sent, ownDocument] = decodeSetting(value ?? null);
      const isTaken = value !== undefined && isAcceptable(field, sent, hasLock);
      if (!isTaken && !mustReset) continue;

      const confirm = (current: Bucket): void => {
        requireSame(bucket, current);
        // A revocation replaces whatever policy was set meanwhile, unless that is an administrator's too.
        const revokes = field === POLICY && value != null && policyRevocationOf(current.metadata) === write.overrides;
        if (mustReset || revokes) return;
        if (!this.isAsExpected(current, write.expected, (name) => name === field)) throw changedMeanwhile();
      };
      const target = { name: bucket.name, confirm, revocationId: revocationIdIn(value) };
      const own = new Map(place.own === undefined ? [] : [[place.own, ownDocument]]);

      try {
        if (place.document === undefined) await buckets.setOwnDocuments(target, own);
        else await buckets.setDocument(target, place.document, isTaken ? sent : VERSIONING_ENABLED, own);
      } catch (error) {
        if (!(error instanceof SiteError)) throw error;
        isComplete = false;
      }
    }
    return isComplete;
  }

  private async changeExpiry(bucket: Bucket, values: FieldValues, expected: Hashes): Promise<void> {
    if (![...values.keys()].some(isExpiryField)) return;
    // Declining would remove the rules on the other sites. One of the two lists of sites is about to be replaced.
    if (!this.options.replicatesExpiry) throw new SiteError("Changed", "this site does not replicate expiry rules");
    // The rules are one setting: whoever may change one of them may change all.
    if (!this.isAsExpected(bucket, expected, isExpiryField)) throw changedMeanwhile();

    const lifecycle = withExpiry(bucket, values);
    if (lifecycle === null) return;

    const confirm = (current: Bucket): void => {
      requireSame(bucket, current);
      const isSame = Buffer.compare(current.metadata.documents.lifecycle, bucket.metadata.documents.lifecycle) === 0;
      if (!isSame) throw changedMeanwhile();
    };
    const target = { name: bucket.name, confirm };
    await this.objects.buckets.setDocument(target, "lifecycle", lifecycle.document, lifecycle.own);
  }
}

/**
 * Returns the bucket that the values create, or null. A site has one bucket of a name, so its records bring at most
 * one.
 */
function arrivalIn(values: SubjectWrite["values"]): Arrival | null {
  for (const [field, value] of values) {
    const { generation, name } = parseField(field);
    if (name === EXISTS && value !== null) return { generation, values: valuesOf(generation, values) };
  }
  return null;
}

function valuesOf(generation: number, values: SubjectWrite["values"]): FieldValues {
  const own = new Map<string, string | null>();
  for (const [field, value] of values) {
    const parsed = parseField(field);
    if (parsed.generation === generation) own.set(parsed.name, value);
  }
  return own;
}

function meanTheSame(one: string | undefined, other: string | null | undefined): boolean {
  return meaningOfSetting(one ?? null) === meaningOfSetting(other ?? null);
}

function otherAccess(settings: readonly string[]): SiteError {
  return new SiteError(
    "Waiting",
    `the bucket was removed and re-created on another site, and differs in: ${settings.join(", ")}. This site keeps ` +
      "the old bucket, because it has versions that were written meanwhile. Make these settings equal on both sites, " +
      "or copy the versions elsewhere and delete them here",
  );
}

function requireSame(bucket: Bucket, current: Bucket): void {
  if (isReplaced(bucket, current)) throw changedMeanwhile();
}

function nameOf(subject: string): string {
  const name = subject.slice(BUCKET_PREFIX.length);
  checkBucketName(name);
  return name;
}

function changedMeanwhile(): SiteError {
  return new SiteError("Changed", "it was changed here meanwhile");
}

/**
 * Returns the error for records of a bucket that was removed here. The peer has yet to learn of the removal, and will
 * then follow it or bring the bucket back. Declining its records would remove these settings from a bucket that comes
 * back.
 */
function ofRemovedBucket(): SiteError {
  return new SiteError("Changed", "the bucket was removed here");
}
