/**
 * Creates, lists and deletes buckets, and reads and sets their documents. Throws ObjectError.
 */

import type { Bucket, SettingsTarget } from "#domain/bucket/catalog.ts";
import { withoutDefaultKey } from "#domain/bucket/encryption.ts";
import { readStoredLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { hasStarted, startEntry } from "#domain/bucket/lifecycle-start.ts";
import type { BucketDocument, OwnDocument, OwnDocuments } from "#domain/bucket/metadata-format.ts";
import { readStoredNotification } from "#domain/bucket/notification.ts";
import { type LockConfiguration, storedLockConfiguration } from "#domain/bucket/object-lock.ts";
import { readStoredReplication } from "#domain/bucket/replication-rules.ts";
import { placedTagging, taggingOf } from "#domain/bucket/tagging.ts";
import { NEVER_VERSIONED, storedVersioning, type Versioning } from "#domain/bucket/versioning.ts";
import { openTargets } from "./coding/sealed-targets.ts";
import { bucketOf, noSuchBucket, type ObjectContext, settingsTarget } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import { checkBucketName } from "./context/names.ts";
import type { BucketInfo } from "./context/types.ts";
import { belongsTo } from "./context/upload-owner.ts";
import { addedRules, requireRightsToSend, tieredPrefixes } from "./sent-objects.ts";

/**
 * Creates a bucket. `options.own` has the initial documents that MinIO does not know (bucket/access-settings.ts).
 * Throws like `checkBucketName`, and BucketAlreadyOwnedByYou if the bucket exists.
 */
export async function createBucket(
  ctx: ObjectContext,
  name: string,
  options: {
    readonly objectLock: boolean;
    readonly own: OwnDocuments;
    /** An XML document of type Tagging. */
    readonly tagging?: Uint8Array | null;
  } = { objectLock: false, own: new Map() },
): Promise<void> {
  checkBucketName(name);

  const locked = {
    versioning: storedVersioning({ ...NEVER_VERSIONED, status: "Enabled" }),
    objectLock: storedLockConfiguration({ retention: null }),
  };
  const versioned = ctx.hooks.requiresVersioning() ? { versioning: locked.versioning } : {};

  const { tagging, own: ownTagging } = placedTagging(options.tagging ?? new Uint8Array(0));
  const documents = { ...(options.objectLock ? locked : versioned), ...(tagging.length === 0 ? {} : { tagging }) };
  const own = new Map([...options.own, ...ownTagging].filter(([, document]) => document.length > 0));

  const generation = await ctx.hooks.nextGeneration(name);
  if (await ctx.buckets.create(name, documents, own, { generation })) return;
  throw new ObjectError(
    "BucketAlreadyOwnedByYou",
    "Your previous request to create the named bucket succeeded and you already own it.",
    { bucket: name },
  );
}

/** Returns a bucket's name and creation time. Throws ObjectError with NoSuchBucket. */
export async function headBucket(ctx: ObjectContext, name: string): Promise<BucketInfo> {
  const { createdNs } = await bucketOf(ctx, name);
  return { name, createdNs };
}

/** Deletes an empty bucket. Throws ObjectError with NoSuchBucket or BucketNotEmpty. */
export async function deleteBucket(ctx: ObjectContext, name: string): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  await ctx.hooks.checkBucketRemoval(bucket);
  await removeBucket(ctx, bucket);
}

/**
 * Removes a bucket whose removal has been checked already, here or by another site. Throws NoSuchBucket if the bucket
 * is gone, and BucketNotEmpty if it has versions or another program's files.
 */
export async function removeBucket(ctx: ObjectContext, bucket: Bucket): Promise<void> {
  const { name } = bucket;
  await ctx.hooks.beforeBucketRemoval(bucket);
  const outcome = await ctx.buckets.remove(name);

  if (outcome === "not-empty") {
    const notEmpty = "The bucket you tried to delete is not empty";
    const all = bucket.versioning.status === "" ? "" : ". You must delete all versions in the bucket.";
    throw new ObjectError("BucketNotEmpty", notEmpty + all, { bucket: name });
  }
  if (outcome === "missing") throw noSuchBucket(name);
  if (outcome !== "gone") {
    const explanation = `The bucket has no objects, but its folders have files of another program, such as ${outcome.foreignFile}`;
    throw new ObjectError("BucketNotEmpty", `${explanation}. Remove them from the drives.`, { bucket: name });
  }

  await ctx.store.abortUploads(name, (upload) => belongsTo(bucket, upload));
}

/** Returns a bucket's versioning configuration. Throws ObjectError with NoSuchBucket. */
export async function getVersioning(ctx: ObjectContext, name: string): Promise<Versioning> {
  const bucket = await bucketOf(ctx, name);
  return bucket.versioning;
}

/**
 * Sets a bucket's versioning. Throws ObjectError with InvalidBucketState if object lock or replication forbids the
 * change.
 */
export async function putVersioning(ctx: ObjectContext, name: string, versioning: Versioning): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  const { objectLock, replication } = bucket.metadata.documents;
  const weakens = versioning.status === "Suspended";
  const excludes = versioning.excludeFolders || versioning.excludedPrefixes.length > 0;

  if ((weakens || excludes) && objectLock.length > 0) {
    throw new ObjectError(
      "InvalidBucketState",
      "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.",
      { bucket: name },
    );
  }
  if (weakens && ctx.hooks.requiresVersioning()) {
    throw new ObjectError("InvalidBucketState", "Site replication is enabled, so versioning cannot be suspended.", {
      bucket: name,
    });
  }
  if (weakens && replication.length > 0) {
    throw new ObjectError(
      "InvalidBucketState",
      "A replication configuration is present on this bucket, versioning cannot be suspended.",
      { bucket: name },
    );
  }

  await ctx.buckets.setDocument(settingsTarget(ctx, bucket), "versioning", storedVersioning(versioning));
}

/**
 * Sets the object lock configuration. Object lock cannot be turned off again. Throws InvalidBucketState unless
 * versioning is enabled for all keys.
 */
export async function putLockConfiguration(
  ctx: ObjectContext,
  name: string,
  configuration: LockConfiguration,
): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  const { status, excludeFolders, excludedPrefixes } = bucket.versioning;
  if (status !== "Enabled" || excludeFolders || excludedPrefixes.length > 0) {
    throw new ObjectError(
      "InvalidBucketState",
      "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration",
      { bucket: name },
    );
  }

  await ctx.buckets.setDocument(settingsTarget(ctx, bucket), "objectLock", storedLockConfiguration(configuration));
}

/**
 * Stores a document. An empty one removes it. Throws NoSuchBucket if the bucket does not exist, and QuorumError if too
 * few drives respond.
 */
export async function setBucketDocument(
  ctx: ObjectContext,
  name: string,
  which: Exclude<BucketDocument, "policy">,
  document: string | Uint8Array,
): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  const bytes = typeof document === "string" ? new TextEncoder().encode(document) : document;
  await ctx.buckets.setDocument(settingsTarget(ctx, bucket), which, bytes);
}

/**
 * Stores a policy. An empty one removes it. One that MinIO could not read goes into a document of sherd's own. Throws
 * NoSuchBucket if the bucket does not exist, and QuorumError if too few drives respond.
 */
export async function setBucketPolicy(
  ctx: ObjectContext,
  name: string,
  document: Uint8Array,
  minioReads: boolean,
): Promise<void> {
  const bucket = await bucketOf(ctx, name);

  // An administrator's change counts as a revocation: a user whom it locks out could otherwise undo it, by changing
  // the policy on another site before it arrives there.
  const revokes = ctx.hooks.hasOtherSites() && ctx.rights?.().isAdministrator() === true;
  const target = { ...settingsTarget(ctx, bucket), revocationId: revokes ? ctx.rng.uuid() : "" };

  const nothing = new Uint8Array(0);
  const own = new Map([["ownPolicy", minioReads ? nothing : document]] as const);
  await ctx.buckets.setDocument(target, "policy", minioReads ? document : nothing, own);
}

/**
 * Returns the Tagging document, which is empty if the bucket has no tags. Throws like `bucketOf` if the bucket is
 * missing or unreadable.
 */
export async function bucketTagging(ctx: ObjectContext, name: string): Promise<Uint8Array> {
  const { metadata } = await bucketOf(ctx, name);
  return taggingOf(metadata);
}

/**
 * Stores a bucket's Tagging document. An empty one removes the tags. Throws NoSuchBucket if the bucket does not exist,
 * and QuorumError if too few drives respond.
 */
export async function setBucketTagging(ctx: ObjectContext, name: string, document: Uint8Array): Promise<void> {
  const { tagging, own } = placedTagging(document);
  await ctx.buckets.setDocument(settingsTarget(ctx, await bucketOf(ctx, name)), "tagging", tagging, own);
}

/**
 * Returns a bucket's lifecycle document, which is empty if it has none, and when it was last changed. Throws like
 * `bucketOf` if the bucket is missing or unreadable.
 */
export async function lifecycleOf(
  ctx: ObjectContext,
  name: string,
): Promise<{ readonly document: Uint8Array; readonly updatedAtMs: number; readonly transitionMinimum: string }> {
  const { metadata } = await bucketOf(ctx, name);
  const updatedAtMs = Number(metadata.updatedAt.lifecycle / 1_000_000n);
  const transitionMinimum = new TextDecoder().decode(metadata.own.get("transitionMinimum") ?? new Uint8Array(0));
  return { document: metadata.documents.lifecycle, updatedAtMs: Math.max(0, updatedAtMs), transitionMinimum };
}

/**
 * Stores lifecycle rules. `evaluate` returns the document to store or throws. `transitionMinimum` "" stands for the
 * default.
 */
export async function putLifecycle(
  ctx: ObjectContext,
  name: string,
  evaluate: (bucket: { readonly hasObjectLock: boolean; readonly tiers: ReadonlySet<string> }) => Uint8Array,
  transitionMinimum = "",
): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  const document = evaluate({
    hasObjectLock: bucket.metadata.documents.objectLock.length > 0,
    tiers: ctx.hooks.tiers.mayExist ? await ctx.hooks.tiers.names() : new Set(),
  });
  const own = new Map<OwnDocument, Uint8Array>([
    ["transitionMinimum", new TextEncoder().encode(transitionMinimum)],
    startEntry(document),
  ]);

  const target = sendingTarget(ctx, bucket, async (current) => {
    const rules = await readStoredLifecycle(document, () => ctx.clock.yieldNow());
    return tieredPrefixes(addedRules(current.lifecycle, rules));
  });
  await ctx.buckets.setDocument(target, "lifecycle", document, own);
}

/** Stores notification rules. Throws AccessDenied if the caller may not read what a new one reports. */
export async function putNotification(ctx: ObjectContext, name: string, document: Uint8Array): Promise<void> {
  const target = sendingTarget(ctx, await bucketOf(ctx, name), async (current) => {
    const rules = await readStoredNotification(document, () => ctx.clock.yieldNow());
    return addedRules(current.notification, rules).map(({ prefix }) => prefix);
  });
  await ctx.buckets.setDocument(target, "notification", document);
}

/** Like `settingsTarget`, for a change after which the keys with the prefixes of `sentOf` go to another server. */
function sendingTarget(
  ctx: ObjectContext,
  { name }: Bucket,
  sentOf: (current: Bucket) => Promise<readonly string[]>,
): SettingsTarget {
  const confirm = async (current: Bucket): Promise<void> => {
    await ctx.confirm?.(current);
    if (ctx.rights?.().mayEverything === false) await requireRightsToSend(ctx, current, await sentOf(current));
  };
  return { name, confirm };
}

/** Lets the rules of `bucket` remove data. Throws InvalidRequest if they have been replaced meanwhile. */
export async function startLifecycle(ctx: ObjectContext, bucket: Bucket): Promise<void> {
  if (hasStarted(bucket)) return;

  const { lifecycle } = bucket.metadata.documents;
  const confirm = async (current: Bucket): Promise<void> => {
    await ctx.confirm?.(current);
    if (Buffer.compare(current.metadata.documents.lifecycle, lifecycle) !== 0) {
      throw new ObjectError("InvalidRequest", "The lifecycle rules have changed meanwhile.");
    }
  };

  await ctx.buckets.setOwnDocuments({ name: bucket.name, confirm }, new Map([startEntry(lifecycle)]));
}

/**
 * Stores replication rules. The bucket must be versioned. `evaluate` gets the bucket's remote targets as JSON, and
 * returns the document to store or throws.
 */
export async function putReplication(
  ctx: ObjectContext,
  name: string,
  evaluate: (targets: Uint8Array) => Uint8Array,
  checkTargets?: (bucket: Bucket) => Promise<void>,
): Promise<void> {
  const bucket = await bucketOf(ctx, name);
  if (bucket.versioning.status !== "Enabled") {
    throw new ObjectError(
      "InvalidRequest",
      "Versioning must be 'Enabled' on the bucket to apply a replication configuration",
    );
  }
  if (checkTargets !== undefined) {
    evaluate(await openTargets(ctx.transforms, name, bucket.metadata.documents)); // no requests for an invalid document
    await checkTargets(bucket);
  }

  await ctx.buckets.changeDocuments(settingsTarget(ctx, bucket), async (current) => {
    const replication = evaluate(await openTargets(ctx.transforms, name, current.metadata.documents));
    const rules = await readStoredReplication(replication, () => ctx.clock.yieldNow());
    const sent = addedRules(current.replication, rules).flatMap(({ isEnabled, prefix }) => (isEnabled ? [prefix] : []));
    await requireRightsToSend(ctx, current, sent);
    return { replication };
  });
}

/**
 * Removes the rules together with the remote targets, as in MinIO. Throws NoSuchBucket if the bucket does not exist,
 * and QuorumError if too few drives respond.
 */
export async function removeReplication(ctx: ObjectContext, name: string): Promise<void> {
  const none = new Uint8Array(0);
  const removed = { replication: none, targets: none, targetsMeta: none };
  await ctx.buckets.changeDocuments(settingsTarget(ctx, await bucketOf(ctx, name)), () => Promise.resolve(removed));
}

/**
 * Returns a document that MinIO does not know. It is empty if the bucket has none. Throws like `bucketOf` if the bucket
 * is missing or unreadable.
 */
export async function ownDocument(ctx: ObjectContext, name: string, which: OwnDocument): Promise<Uint8Array> {
  const { metadata } = await bucketOf(ctx, name);
  return metadata.own.get(which) ?? new Uint8Array(0);
}

/**
 * Stores a document that MinIO does not know. An empty one removes it. Throws NoSuchBucket if the bucket does not
 * exist, and QuorumError if too few drives respond.
 */
export async function setOwnDocument(
  ctx: ObjectContext,
  name: string,
  which: OwnDocument,
  document: Uint8Array,
): Promise<void> {
  await ctx.buckets.setOwnDocuments(settingsTarget(ctx, await bucketOf(ctx, name)), new Map([[which, document]]));
}

/**
 * Returns a document as clients see it. It is empty if the bucket has none. Throws like `bucketOf` if the bucket is
 * missing or unreadable.
 */
export async function bucketDocument(ctx: ObjectContext, name: string, which: BucketDocument): Promise<Uint8Array> {
  const { metadata } = await bucketOf(ctx, name);
  return which === "encryption" ? withoutDefaultKey(metadata.documents[which]) : metadata.documents[which];
}
