/**
 * AppendObject creates a new version from the current one and the client's bytes. The current content is read, encoded
 * and written again, like in a copy. The commit fails if a client has changed the version meanwhile, so that no other
 * write is lost. ETag and checksum are those of a PutObject of the whole content. Metadata, tags, ACL, storage class
 * and encryption are kept; if the key does not exist, those of the request are used. Source: S3's PutObject with
 * x-amz-write-offset-bytes.
 */

import { type ChecksumName, checksumAlgorithmOf, checksumToBase64, DIGEST, Digest } from "#base/codec/checksum.ts";
import type { Client } from "#base/core/client-queue.ts";
import { type PipedContent, pipeContent } from "#base/core/streams/pipe-content.ts";
import { step } from "#base/sys/disk.ts";
import { ACL_KEY } from "#domain/bucket/acl.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { withoutArn } from "#domain/bucket/encryption.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import { contentOf, type VersionContent } from "./coding/content.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import { expiryOfVersion, isExpired } from "./context/expiry.ts";
import { checkKey } from "./context/names.ts";
import { encryptionKind, KMS_CONTEXT, KMS_KEY_ID } from "./context/object-key.ts";
import { RESTORE_KEYS } from "./context/remote-data.ts";
import type {
  AppendObjectRequest,
  AppendObjectResult,
  Digests,
  Encryption,
  NewMetadata,
  ObjectBody,
  PutObjectResult,
} from "./context/types.ts";
import { actualSize, CRC_KEY, OWN_CRC_KEY } from "./context/version-info.ts";
import { copiedMetadata } from "./copy-object.ts";
import { openChecked } from "./get-object.ts";
import { putObject } from "./put-object.ts";

/**
 * Appends the body to the current version, as a new version. `request.offset` must equal the current size in bytes.
 * Throws ObjectError (Conflict if the key changed meanwhile) or QuorumError.
 */
export async function appendObject(ctx: ObjectContext, request: AppendObjectRequest): Promise<AppendObjectResult> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);
  await using base = await openBase(ctx, bucket, request);
  if (request.offset !== base.sizeBytes) throw wrongOffset(base.sizeBytes);
  if (base.content !== null) await request.authorizeKept(base.content.info);

  await using body = new AppendedBody(ctx, base, request.body, request.by.signal.client);
  const { content } = base;
  const result: PutObjectResult = await putObject(ctx, {
    ...request,
    ...(content === null ? {} : keptOf(request, content)),
    body,
    requireBase(latest) {
      const current = latest === null || latest.isDeleteMarker ? null : latest;
      if (isUnchanged(current, base.seen)) return;

      const sizeBytes = current === null ? 0 : actualSize(current);
      if (sizeBytes !== request.offset) throw wrongOffset(sizeBytes);
      throw new ObjectError("Conflict", "The object was changed while it was appended to. Please try again.");
    },
  });
  return { ...result, sizeBytes: body.sizeBytes };
}

function wrongOffset(sizeBytes: number): ObjectError {
  return new ObjectError(
    "InvalidWriteOffset",
    "The write offset value that you specified does not match the current object size.",
    { sizeBytes },
  );
}

/** The current state of the key. */
interface Base extends AsyncDisposable {
  /** The version that the commit must find. null if it must find no content. */
  readonly seen: StoredVersion | null;
  /** null if there is no content to append to: no version, a delete marker or an expired version. */
  readonly content: VersionContent | null;
  readonly sizeBytes: number;
}

const ABSENT: Base = { seen: null, content: null, sizeBytes: 0, [Symbol.asyncDispose]: () => Promise.resolve() };

async function openBase(ctx: ObjectContext, bucket: Bucket, request: AppendObjectRequest): Promise<Base> {
  const reader = await openChecked(ctx, { bucket: request.bucket, key: request.key });
  if (reader === null) return ABSENT;

  const { version } = reader;
  try {
    if (version.isDeleteMarker || isExpired(ctx, expiryOfVersion(ctx, bucket, request.key, version))) {
      await reader[Symbol.asyncDispose]();
      return ABSENT;
    }

    const { encryption } = request;
    if (encryption !== undefined && encryption.kind !== encryptionKind(version.metaSys)) {
      throw new ObjectError(
        "EncryptionMismatch",
        "The object is not encrypted in the way that the request asks for; what is appended is encrypted as the object is.",
      );
    }

    const content = await contentOf(ctx, request, reader, encryption?.kind === "SSE-C" ? encryption.key : undefined);
    let isOpen = true;
    return {
      seen: version,
      content,
      sizeBytes: content.info.sizeBytes,
      async [Symbol.asyncDispose]() {
        if (!isOpen) return;
        isOpen = false;
        content.close();
        await reader[Symbol.asyncDispose]();
      },
    };
  } catch (error) {
    await reader[Symbol.asyncDispose]();
    throw error;
  }
}

/** Returns the metadata that an append keeps. Throws if the request would change it. */
function keptOf(request: AppendObjectRequest, { info }: VersionContent): Omit<NewMetadata, "lock"> {
  const { storageClass } = info;
  const hasUserMetadata = [...request.metadata.keys()].some((name) => /^x-(amz|minio)-meta-/i.test(name));
  const changesClass = request.storageClass !== "STANDARD" && request.storageClass !== storageClass;
  if (request.tagging !== "" || hasUserMetadata || changesClass) {
    throw new ObjectError(
      "InvalidRequest",
      "An append keeps the object's metadata, tags and storage class: the request must not give any.",
    );
  }

  const acl = info.internal.get(ACL_KEY);
  return {
    metadata: copiedMetadata(info),
    tagging: info.tagging,
    storageClass: storageClass === "REDUCED_REDUNDANCY" ? storageClass : "STANDARD",
    encryption: encryptionOf(request, info.encryption),
    internal: new Map(acl === undefined ? [] : [[ACL_KEY, acl]]),
  };
}

function encryptionOf(
  { encryption: requested }: AppendObjectRequest,
  stored: VersionContent["info"]["encryption"],
): Encryption | undefined {
  if (stored === null) return undefined;
  if (stored.kind === "SSE-C") return requested;
  if (stored.kind === "SSE-S3") return { kind: "SSE-S3" };
  return { kind: "SSE-KMS", keyId: withoutArn(stored.keyId), context: stored.context };
}

function isUnchanged(current: StoredVersion | null, seen: StoredVersion | null): boolean {
  if (current === null || seen === null) return current === seen;
  return Bun.deepEquals(clientStateOf(current), clientStateOf(seen));
}

/**
 * Returns what identifies a version's content, and the metadata that clients have set. It must cover everything that an
 * append keeps. The other entries are left out because background work changes them: moves between pools, re-encoding,
 * replication, transitions, restores and key rotation. A move also changes `writeStamp`, but keeps the id and the time.
 */
function clientStateOf({ versionId, modTimeNs, metaUsr, metaSys }: StoredVersion): object {
  const metadata = new Map(metaUsr);
  for (const name of RESTORE_KEYS) metadata.delete(name);

  const keptNames = [ACL_KEY, CRC_KEY, OWN_CRC_KEY];
  if (encryptionKind(metaSys) === "SSE-KMS") keptNames.push(KMS_KEY_ID, KMS_CONTEXT);
  const kept = keptNames.map((name) => metaSys.get(name)?.toBase64());

  return { versionId, modTimeNs, metadata, kept };
}

/**
 * AppendedBody returns the stored content and then the client's bytes. It also computes digests of the client's bytes
 * alone, because the client's checksums describe only these.
 */
class AppendedBody implements ObjectBody, AsyncDisposable {
  readonly sizeBytes: number;
  readonly digests: number;
  readonly declares: ChecksumName | null;
  private readonly digest: Digest;
  private readonly stored: PipedContent | null;
  private isStoredRead: boolean;
  /** How many of the client's bytes are still to come. */
  private left: number;
  private digesting: Promise<unknown> = Promise.resolve();
  private whole: Digests | null = null;
  /** The algorithm of the current version's checksum. null if it has none; then the request's is used. */
  private readonly algorithm: ChecksumName | null;

  constructor(
    private readonly ctx: ObjectContext,
    private readonly base: Base,
    private readonly body: ObjectBody,
    client: Client | undefined,
  ) {
    const { content } = base;
    this.sizeBytes = base.sizeBytes + body.sizeBytes;
    this.algorithm = content?.info.checksum?.algorithm ?? null;
    this.declares = this.algorithm ?? body.declares;
    this.digests = body.digests | (this.algorithm === null ? 0 : checksumAlgorithmOf(this.algorithm).flag);
    this.digest = new Digest(ctx.codec, body.digests | DIGEST.md5);
    this.stored = content === null ? null : pipeContent(content, 0, base.sizeBytes, client);
    this.isStoredRead = this.stored === null;
    this.left = body.sizeBytes;
  }

  async next(): Promise<Uint8Array | null> {
    if (!this.isStoredRead) {
      const bytes = (await this.stored?.next()) ?? null;
      if (bytes !== null) return bytes;
      this.isStoredRead = true;
      await this.base[Symbol.asyncDispose](); // a slow client must not keep the old version open
    }

    await this.digesting;
    const bytes = await this.body.next();
    if (bytes !== null && bytes.length > 0) {
      this.digesting = this.ctx.transforms.jobs.run([step.digest(this.digest.state, bytes)]);
    }
    this.left -= bytes?.length ?? 0;
    if (this.left === 0) await this.digesting; // the caller may stop after the last byte
    return bytes;
  }

  verify(digests: Digests): void {
    this.body.verify(this.digest.final());
    this.whole = digests;
  }

  checksum(): ReturnType<ObjectBody["checksum"]> {
    const algorithm = this.algorithm ?? this.body.checksum()?.algorithm ?? null;
    if (algorithm === null || this.whole === null) return null;
    return { algorithm, value: checksumToBase64(this.whole[checksumAlgorithmOf(algorithm).digest]) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.digesting;
    await this.stored?.[Symbol.asyncDispose]();
  }
}
