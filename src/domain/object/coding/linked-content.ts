/**
 * Decides whether a copy onto the same key can keep the stored bytes of its source, and stages links to those bytes.
 * The new version then also keeps what describes the bytes: ETag, parts, checksum, compression and object key.
 * Source: docs/reference/s3.md §4.6.
 */
import type { Staged, StoredVersion } from "#store/erasure/store.ts";
import type { ObjectContext } from "../context/context.ts";
import { ENCRYPTED_MULTIPART, resealObjectKey } from "../context/object-key.ts";
import { remoteDataOf } from "../context/remote-data.ts";
import type { Checksum, Encryption, EncryptionInfo, OpenedObject, PutObjectRequest } from "../context/types.ts";
import { ACTUAL_SIZE_KEY, COMPRESSION_KEY, CRC_KEY, ENCRYPTION_PREFIX, OWN_CRC_KEY } from "../context/version-info.ts";
import type { VersionCoding } from "./new-coding.ts";

/** The MetaSys entries that describe the stored bytes, apart from the entries of the object key. */
const CONTENT_KEYS = [ACTUAL_SIZE_KEY, COMPRESSION_KEY, CRC_KEY, OWN_CRC_KEY, ENCRYPTED_MULTIPART];

/** Staged bytes with everything that a new version says about them. */
export interface DescribedContent {
  readonly staged: Staged;
  /** Size of the client's content. */
  readonly sizeBytes: number;
  readonly etag: { readonly stored: string; readonly shown: string };
  readonly checksum: Checksum | null;
  readonly metaSys: ReadonlyMap<string, Uint8Array>;
}

export interface LinkedContent extends DescribedContent, AsyncDisposable {
  /** False: the bytes were not read, so they may be committed only while their source is the latest version. */
  readonly isVerified: boolean;
}

/**
 * Stages links to the bytes of `source`, which is an open version of the request's key. Returns null if the content
 * must be written again. Throws ObjectError or QuorumError.
 */
export async function linkContent(
  ctx: ObjectContext,
  request: PutObjectRequest,
  source: OpenedObject,
  target: { readonly versionId: string; readonly coding: VersionCoding },
): Promise<LinkedContent | null> {
  const { version, info } = source;
  const storedEtag = version.metaUsr.get("etag");
  if (storedEtag === undefined || version.isInline || remoteDataOf(version) !== null) return null;
  if (request.storageClass !== info.storageClass) return null;
  if (target.coding.isCompressed !== version.metaSys.has(COMPRESSION_KEY)) return null;
  if (!Bun.deepEquals(target.coding.encryption, info.encryption)) return null;

  const { bucket, key, by } = request;
  const metaSys = await metaSysOfCopy(ctx, request, source);
  const verifies = needsVerification(version, target.versionId);
  const staged = await ctx.store.stageLinks({ bucket, key, version, verifies, signal: by.signal });
  if (staged === null) return null;

  return {
    staged,
    sizeBytes: info.sizeBytes,
    etag: { stored: storedEtag, shown: info.etag },
    checksum: info.checksum,
    metaSys,
    isVerified: verifies,
    [Symbol.asyncDispose]: () => staged[Symbol.asyncDispose](),
  };
}

/**
 * Returns whether the source's bytes must be verified before a copy shares them. Undetected corruption does harm if the
 * copy promises spare shards, or if it hides or replaces other content. Otherwise the key is exactly as readable after
 * the copy as before, and reading the bytes could repair nothing.
 */
function needsVerification(source: StoredVersion, newVersionId: string): boolean {
  const mayReplaceOther = newVersionId === "null" && source.versionId !== "null";
  return source.parityShards > 0 || !source.isLatest || mayReplaceOther;
}

async function metaSysOfCopy(
  ctx: ObjectContext,
  request: PutObjectRequest,
  { version, info }: OpenedObject,
): Promise<Map<string, Uint8Array>> {
  const metaSys = new Map(request.internal);
  for (const [name, value] of version.metaSys) {
    if (CONTENT_KEYS.includes(name) || name.toLowerCase().startsWith(ENCRYPTION_PREFIX)) metaSys.set(name, value);
  }
  if (info.encryption === null || info.encryption.kind === "SSE-C") return metaSys;

  // A KMS can rotate a master key under the same name. Like every new version, the copy must not need the old key.
  const resealed = await resealObjectKey(ctx.transforms, request, version.metaSys, sameKmsKey(info.encryption));
  for (const [name, value] of resealed) {
    if (value === null) metaSys.delete(name);
    else metaSys.set(name, value);
  }
  return metaSys;
}

function sameKmsKey({ kind, keyId, context }: EncryptionInfo): Encryption {
  return kind === "SSE-KMS" ? { kind, keyId, context } : { kind: "SSE-S3" };
}
