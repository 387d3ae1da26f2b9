/**
 * GetObject and HeadObject: finds the version, checks the conditions and opens the content. All headers are known
 * before content is sent. Throws ObjectError or QuorumError.
 */

import { assert } from "#base/core/assert.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { Due } from "#domain/bucket/lifecycle.ts";
import type { StoredVersion, VersionReader } from "#store/erasure/store.ts";
import { contentOf, type VersionContent } from "./coding/content.ts";
import { bucketOf, knownBucket, type ObjectContext } from "./context/context.ts";
import { notFound, ObjectError } from "./context/errors.ts";
import { expiryOfVersion, requireAlive } from "./context/expiry.ts";
import { checkKey } from "./context/names.ts";
import { evaluateReadConditions, isNotModified, preconditionFailed } from "./context/precondition.ts";
import { replicationStatusOf } from "./context/replication-meta.ts";
import type { ObjectTarget, OpenedObject, OpenObjectRequest, VersionInfo } from "./context/types.ts";
import { modTimeMs } from "./context/version-info.ts";

/**
 * Opens a version for GET or HEAD. The caller must dispose the result. Throws ObjectError (NoSuchKey, NoSuchVersion,
 * DeleteMarker, NotModified, PreconditionFailed and others) or QuorumError.
 */
export async function openObject(ctx: ObjectContext, request: OpenObjectRequest): Promise<OpenedObject> {
  checkKey(request.key);
  const bucket = knownBucket(ctx, request.bucket) ?? (await bucketOf(ctx, request.bucket));

  const { key, versionId } = request;
  const reader =
    request.withoutContent === true ? withoutData(await readChecked(ctx, request)) : await openChecked(ctx, request);
  if (reader === null) throw notFound(versionId);

  try {
    requireVisible(reader.version, versionId);
    const expiry = expiryOfVersion(ctx, bucket, key, reader.version);
    requireAlive(ctx, expiry, versionId);

    const opening = contentOf(ctx, request, reader, request.customerKey);
    const content = opening instanceof Promise ? await opening : opening;
    requireConditions(request, content.info, reader.version);
    return new Opened(content, expiry, reader, bucket.versioning.status !== "");
  } catch (error) {
    await reader[Symbol.asyncDispose]();
    throw error;
  }
}

function requireConditions({ conditions }: OpenObjectRequest, info: VersionInfo, version: StoredVersion): void {
  const failed = evaluateReadConditions(conditions, { etag: info.etag, modTimeMs: modTimeMs(version) });
  if (failed === null) return;
  if (isNotModified(failed)) throw new ObjectError("NotModified", "Not Modified", { info });
  throw preconditionFailed(failed, { info });
}

class Opened implements OpenedObject {
  constructor(
    private readonly content: VersionContent,
    readonly expiry: Due | null,
    private readonly reader: VersionReader,
    readonly isVersioned: boolean,
  ) {}

  get info(): VersionInfo {
    return this.content.info;
  }

  get version(): StoredVersion {
    return this.reader.version;
  }

  get inline(): Uint8Array | null {
    return this.content.inline;
  }

  stream(sink: ByteSink, offset: number, length: number): Promise<void> {
    return this.content.stream(sink, offset, length);
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    this.content.close();
    return this.reader[Symbol.asyncDispose]();
  }
}

/** Wraps a version whose content will not be read. */
function withoutData(version: StoredVersion | null): VersionReader | null {
  return version === null ? null : new SingleVersionReader(version);
}

class SingleVersionReader implements VersionReader {
  readonly inline = null;

  constructor(readonly version: StoredVersion) {}

  stream(): Promise<void> {
    assert(false, "the content was not asked for");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve();
  }
}

/**
 * Checks that the version is not a delete marker. Throws DeleteMarker otherwise. The error's details have its id and
 * time for the response headers.
 */
export function requireVisible(version: StoredVersion, versionId: string | undefined): void {
  if (!version.isDeleteMarker) return;

  const named = versionId !== undefined;
  const message = named
    ? "The specified method is not allowed against this resource."
    : "The specified key does not exist.";
  throw new ObjectError("DeleteMarker", message, {
    versionId: version.versionId,
    modTimeNs: version.modTimeNs,
    named,
    replication: replicationStatusOf(version.metaSys),
  });
}

// ---- the only way for an operation to read a version: a verdict counts only for the version that it has seen

type VersionName = Pick<ObjectTarget, "bucket" | "key"> & { readonly versionId?: string | undefined };

/**
 * Reads a version's metadata, like `Store.readVersion`. Throws if the request of this context may not use the version.
 */
export function readChecked(ctx: ObjectContext, place: VersionName): Promise<StoredVersion | null> {
  const reading = ctx.store.readVersion(place.bucket, place.key, place.versionId);
  return ctx.versionChecks === undefined ? reading : checkedVersion(ctx, place, reading);
}

/** Opens a version, like `Store.openVersion`. Throws if the request of this context may not use the version. */
export function openChecked(ctx: ObjectContext, place: VersionName): Promise<VersionReader | null> {
  const opening = ctx.store.openVersion(place.bucket, place.key, place.versionId);
  return ctx.versionChecks === undefined ? opening : checkedReader(ctx, place, opening);
}

async function checkedVersion(
  ctx: ObjectContext,
  place: VersionName,
  reading: Promise<StoredVersion | null>,
): Promise<StoredVersion | null> {
  const version = await reading;
  if (version !== null) requireReadable(ctx, place, version);
  return version;
}

async function checkedReader(
  ctx: ObjectContext,
  place: VersionName,
  opening: Promise<VersionReader | null>,
): Promise<VersionReader | null> {
  const reader = await opening;
  try {
    if (reader !== null) requireReadable(ctx, place, reader.version);
    return reader;
  } catch (error) {
    await reader?.[Symbol.asyncDispose]();
    throw error;
  }
}

function requireReadable({ versionChecks = [] }: ObjectContext, place: VersionName, version: StoredVersion): void {
  if (version.isDeleteMarker) return; // the request fails as for a missing key

  // A copy onto itself has verdicts on two versions. If none is on this one, all count: it may not be used unjudged.
  const onKey = versionChecks.filter(({ bucket, key }) => bucket === place.bucket && key === place.key);
  const onVersion = onKey.filter(({ versionId }) => versionId === place.versionId);
  for (const check of onVersion.length > 0 ? onVersion : onKey) check.require(version);
}
