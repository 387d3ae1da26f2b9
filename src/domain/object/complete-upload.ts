/**
 * CompleteMultipartUpload turns the listed parts into one version. It is idempotent: a retry after the upload has
 * completed, on any node, gets the same response for as long as the version exists. Source: docs/reference/s3.md §4.5,
 * §3.3; docs/internals/format.md §6.4.
 */
import { createHash } from "node:crypto";
import {
  type ChecksumName,
  type ChecksumRecord,
  checksumFromBase64,
  checksumToBase64,
  combineCrc,
  compositeChecksum,
  isCombinable,
} from "#base/codec/checksum.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { StoredVersion, UploadPart, UploadState } from "#store/erasure/store.ts";
import { encryptionInfo } from "./coding/content.ts";
import { completionCoding, isCiphertextUpload, maySeeChecksums, shownPartEtags } from "./coding/upload-coding.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { checksumOfParts } from "./context/default-checksum.ts";
import { ObjectError } from "./context/errors.ts";
import { expiryOfNew, expiryOfVersion } from "./context/expiry.ts";
import { etagForConditions } from "./context/known-etag.ts";
import { checkKey } from "./context/names.ts";
import { localId } from "./context/null-versions.ts";
import { encryptionKind } from "./context/object-key.ts";
import { checkQuota } from "./context/quota.ts";
import { isNew, replicaExistsError } from "./context/replica-rules.ts";
import type { ChecksumType, CompleteUploadRequest, PutObjectResult, VersionInfo } from "./context/types.ts";
import { BUCKET_CREATED_KEY } from "./context/upload-owner.ts";
import { ACTUAL_SIZE_KEY, actualSize, shownChecksum, TAGGING_KEY, versionInfo } from "./context/version-info.ts";
import { displacingNull, type RequireVacant } from "./displace-null.ts";
import { openObject } from "./get-object.ts";
import { liftingExpiry, requireUnhidden } from "./lift-expiry.ts";
import {
  CHECKSUM_KEY,
  CHECKSUM_TYPE_KEY,
  noSuchUpload,
  OWN_CHECKSUM_KEY,
  ownUploadOf,
  uploadChecksum,
} from "./multipart.ts";
import { readsForWrite, requireReplaceable } from "./object-lock.ts";
import { NULL_VERSION, needsOwnId, OBJECT_BYTES_MAX, requireConditions } from "./put-object.ts";
import { VersionWrite } from "./write-version.ts";

const PART_BYTES_MIN = 5 * 1024 * 1024;
const HEX = /^(?:[0-9a-f]{2})+$/;

interface DeclaredChecksum {
  readonly algorithm: ChecksumName;
  readonly type: ChecksumType;
}

/**
 * Commits the listed parts as one version, or repeats the result if the upload was already completed. Throws
 * ObjectError (such as NoSuchUpload) or QuorumError.
 */
export async function completeUpload(ctx: ObjectContext, request: CompleteUploadRequest): Promise<PutObjectResult> {
  checkKey(request.key);
  const bucket = await bucketOf(ctx, request.bucket);

  using _ = await ctx.ending.acquire(request.uploadId);
  try {
    return await complete(ctx, bucket, request);
  } catch (error) {
    const { key, uploadId } = request;
    const version = await ctx.store.completedVersion(bucket.name, key, uploadId);
    if (version === null) {
      const isRefused = error instanceof ObjectError && error.code === "PreconditionFailed";
      if (request.replica !== undefined && isRefused) await discard(ctx, request);
      throw error;
    }

    if (!isMadeOf(version, request)) throw noSuchUpload(request);

    request.onAccepted?.(acceptedAs(version));
    await ctx.store.ensureDurable(bucket.name, key, version);
    return await repeatedResponse(ctx, bucket, request, version);
  }
}

/** What the headers of the response say of an upload, or of the version that it has become. */
function acceptedAs({
  versionId,
  metaSys,
}: Pick<StoredVersion, "versionId" | "metaSys">): Pick<PutObjectResult, "versionId" | "encryption"> {
  return { versionId: versionId === NULL_VERSION ? null : versionId, encryption: encryptionInfo(metaSys, undefined) };
}

/** Whether the request lists exactly the parts of the version. If not, it is not a retry, and its upload is gone. */
function isMadeOf(version: StoredVersion, { parts, objectSizeBytes, replica }: CompleteUploadRequest): boolean {
  return (
    parts.length === version.parts.length &&
    parts.every(({ partNumber, etag }, i) => partNumber === version.parts[i]?.number && HEX.test(etag)) &&
    (replica?.etag || multipartEtag(parts)) === version.metaUsr.get("etag") &&
    (objectSizeBytes === null || objectSizeBytes === actualSize(version))
  );
}

/** Whether the client knows checksums. minio-java fails to parse a result with a checksum that it did not ask for. */
function mentionsChecksum({ checksum, checksumType, parts }: CompleteUploadRequest): boolean {
  return checksum !== null || checksumType !== null || parts.some((part) => part.checksum !== null);
}

/** Whether the request states a checksum that the object, or one of its parts, does not have. */
function hasOtherChecksums({ checksum, partChecksums }: VersionInfo, request: CompleteUploadRequest): boolean {
  const differs = (given: CompleteUploadRequest["checksum"], stored: string | undefined): boolean =>
    stored !== undefined && given?.algorithm === checksum?.algorithm && given?.value.replace(/-\d+$/, "") !== stored;
  return (
    differs(request.checksum, checksum?.value) ||
    request.parts.some((part, i) => differs(part.checksum, partChecksums[i]))
  );
}

/**
 * Reconstructs the response of the request that created the version. Without the client's key, an SSE-C object's
 * checksum is omitted.
 */
async function repeatedResponse(
  ctx: ObjectContext,
  bucket: Bucket,
  request: CompleteUploadRequest,
  version: StoredVersion,
): Promise<PutObjectResult> {
  const { key, customerKey } = request;
  const { versionId, modTimeNs, metaSys } = version;

  const isClosed = encryptionKind(metaSys) === "SSE-C" && customerKey === undefined;
  const requested = { bucket: bucket.name, key, versionId, customerKey, conditions: {}, withoutContent: true };
  await using opened = isClosed ? null : await openObject(ctx, requested);
  if (opened !== null && hasOtherChecksums(opened.info, request)) throw noSuchUpload(request);

  // The first request may have ended between its commit and its event.
  const event = { name: "s3:ObjectCreated:CompleteMultipartUpload", bucket, key, by: request.by, versionId };
  if (request.replica === undefined && ctx.hooks.events.isWanted(bucket)) {
    await ctx.hooks.events.publish([
      { ...event, sequencer: version.writeStamp, content: versionInfo(bucket.name, key, version) },
    ]);
  }

  // The upload is gone, so only the algorithm tells whether the client had declared a checksum.
  const checksum = opened?.info.checksum ?? null;
  const isShown = checksum?.algorithm !== ctx.defaultChecksum || mentionsChecksum(request);

  return {
    etag: version.metaUsr.get("etag") ?? "",
    ...acceptedAs(version),
    modTimeNs,
    checksum: isShown ? checksum : null,
    expiry: expiryOfVersion(ctx, bucket, key, version),
  };
}

/**
 * Aborts the upload of a refused replica. The sender of a replica that is here already takes the refusal for success,
 * and does not abort its upload.
 */
async function discard(ctx: ObjectContext, { bucket, key, uploadId }: CompleteUploadRequest): Promise<void> {
  const state = await ctx.store.openUpload(bucket, key, uploadId);
  if (state !== null) await ctx.store.abortUpload(state.ref);
}

async function complete(ctx: ObjectContext, bucket: Bucket, request: CompleteUploadRequest): Promise<PutObjectResult> {
  const state = await uploadToComplete(ctx, request);
  const declared = uploadChecksum(state);
  requireType(request, declared);

  // A comparison would confirm a guess of the plaintext. The ETags suffice to identify the parts.
  const seesChecksums = await maySeeChecksums(ctx, state, request.customerKey);
  if (!seesChecksums && declared !== null && request.checksum !== null) {
    throw new ObjectError("InvalidRequest", "The checksum of an upload with SSE-C can only be verified with its key.");
  }

  const { versionId, encryption } = acceptedAs(state);
  request.onAccepted?.({ versionId, encryption });

  const stored = await ctx.transforms.partReads.during(1, request.by.signal, () => ctx.store.listParts(state.ref));
  const shown = await shownPartEtags(ctx, state, stored);
  const asShown = stored.map((part, i) => ({ ...part, etag: shown[i] as string }));
  const parts = pickParts(request, asShown, declared, seesChecksums);

  const sizeBytes = parts.reduce((sum, p) => sum + p.actualBytes, 0);
  requireSize(request, sizeBytes);
  await checkQuota(ctx, bucket, sizeBytes);
  const write = new VersionWrite(ctx, bucket, request, sizeBytes);

  const { replica } = request;
  const etag = replica?.etag || multipartEtag(parts);
  const kept = declared ?? checksumOfParts(ctx, parts);
  const record = kept === null ? null : foldChecksums(ctx, parts, kept);
  if (declared !== null) requireChecksum(request, record);

  const metaUsr = new Map(state.metaUsr);
  metaUsr.delete(CHECKSUM_KEY);
  metaUsr.delete(CHECKSUM_TYPE_KEY);
  metaUsr.set("etag", etag);

  const metaSys = new Map(state.metaSys);
  metaSys.delete(OWN_CHECKSUM_KEY);
  metaSys.delete(BUCKET_CREATED_KEY);
  metaSys.set(ACTUAL_SIZE_KEY, new TextEncoder().encode(String(sizeBytes)));

  using coding = await completionCoding(ctx, state, request.customerKey);
  for (const [name, value] of coding?.crcEntry(ctx, record) ?? []) metaSys.set(name, value);
  if (replica !== undefined && isCiphertextUpload(state)) {
    for (const [name, value] of replica.sealedChecksum) metaSys.set(name, value);
  }

  const etagOf = await etagForConditions(ctx, request, request.conditions);
  write.shown = { etag, sizeBytes };
  const commit = (requireVacant: RequireVacant) =>
    write.complete({
      ref: state.ref,
      versionId: state.versionId,
      parts,
      reads: replica === undefined ? readsForWrite(bucket, state.versionId, request.conditions) : "latest",
      decide(current, versionOf, staged) {
        const id = replica && localId(bucket, { ...request, ...replica, versionId: state.versionId }, versionOf);
        if (id !== undefined && !isNew(id, versionOf(id.versionId, true))) throw replicaExistsError();
        requireConditions(request.conditions, current, etagOf);

        if (id === undefined) {
          requireReplaceable(ctx, state.versionId, versionOf);
        } else {
          requireVacant(id.versionId, versionOf);
          requireUnhidden(bucket, id.modTimeNs, versionOf);
        }
        return { kind: "put", versionId: state.versionId, ...id, staged, metaUsr, metaSys };
      },
    });

  const { after } = await liftingExpiry(ctx, bucket, request, () => displacingNull(ctx, bucket, request, commit));

  const { modTimeNs } = after;
  const isShown = seesChecksums && (declared !== null || mentionsChecksum(request));
  const checksum = record !== null && isShown ? shownChecksum(record) : null;
  const tagging = metaUsr.get(TAGGING_KEY) ?? "";
  const expiry = expiryOfNew(bucket, request.key, { sizeBytes, tagging, modTimeNs });
  return { etag, versionId, modTimeNs, checksum, encryption, expiry };
}

/** Returns the upload, with the id that its version gets under the bucket's present versioning. */
async function uploadToComplete(ctx: ObjectContext, request: CompleteUploadRequest): Promise<UploadState> {
  const state = await ownUploadOf(ctx, request);
  const bucket = await bucketOf(ctx, request.bucket);
  if (request.replica !== undefined || !needsOwnId(bucket, request.key, state.versionId)) return state;

  // The id is not random, because concurrent Completes on two nodes must make the same version.
  const hex = createHash("sha256").update(state.ref.uploadId).digest("hex");
  const id = `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-8${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
  return { ...state, versionId: id };
}

function requireSize({ objectSizeBytes }: CompleteUploadRequest, sizeBytes: number): void {
  if (sizeBytes > OBJECT_BYTES_MAX) {
    throw new ObjectError("EntityTooLarge", "Your proposed upload exceeds the maximum allowed object size.");
  }
  if (objectSizeBytes !== null && objectSizeBytes !== sizeBytes) {
    throw new ObjectError(
      "InvalidRequest",
      `The provided 'x-amz-mp-object-size' header value ${objectSizeBytes} does not match what was computed: ${sizeBytes}`,
    );
  }
}

/**
 * Returns the stored parts that the request lists. Throws unless they are in order, match and are large enough. A
 * listed checksum need not be of an algorithm that the upload declares: AWS's SDKs add a CRC32 to every part.
 */
function pickParts(
  request: CompleteUploadRequest,
  stored: readonly UploadPart[],
  declared: DeclaredChecksum | null,
  comparesChecksums: boolean,
): UploadPart[] {
  if (request.parts.length === 0) throw new ObjectError("InvalidRequest", "You must specify at least one part");

  const byNumber = new Map(stored.map((p) => [p.number, p]));
  const picked: UploadPart[] = [];
  for (const [i, requested] of request.parts.entries()) {
    const previous = request.parts[i - 1];
    if (previous !== undefined && previous.partNumber >= requested.partNumber) {
      throw new ObjectError(
        "InvalidPartOrder",
        "The list of parts was not in ascending order. Parts must be ordered by part number.",
        { uploadId: request.uploadId },
      );
    }
    if (declared !== null && request.replica === undefined) requirePartChecksum(declared, requested);

    const part = byNumber.get(requested.partNumber);
    // A part lacks the listed checksum if it was sent to a presigned URL, whose query had it.
    const known = requested.checksum === null ? undefined : part?.checksums.get(requested.checksum.algorithm);
    const isRight = !comparesChecksums || known === undefined || known === requested.checksum?.value;
    if (part === undefined || part.etag !== requested.etag || !isRight) {
      throw new ObjectError(
        "InvalidPart",
        "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
        { uploadId: request.uploadId, partNumber: requested.partNumber, etag: requested.etag },
      );
    }
    picked.push(part);
  }

  // A replica has the parts of its source, whatever the limits are there.
  for (const part of request.replica === undefined ? picked.slice(0, -1) : []) {
    if (part.actualBytes < PART_BYTES_MIN) {
      throw new ObjectError("EntityTooSmall", "Your proposed upload is smaller than the minimum allowed size", {
        etag: part.etag,
        partNumber: part.number,
        proposedSize: part.actualBytes,
        minSizeAllowed: PART_BYTES_MIN,
      });
    }
  }
  return picked;
}

/**
 * Checks that the request lists the upload's checksum for a part, and throws ObjectError otherwise. Uploads with a
 * checksum of the full object do not require it, but no other algorithm is accepted.
 */
function requirePartChecksum(
  { algorithm, type }: DeclaredChecksum,
  { checksum, partNumber }: CompleteUploadRequest["parts"][number],
): void {
  if (checksum === null && type === "COMPOSITE") {
    throw new ObjectError(
      "InvalidRequest",
      `The upload was created using a ${algorithm.toLowerCase()} checksum. The complete request must include the checksum for each part. It was missing for part ${partNumber} in the request.`,
    );
  }
  if (checksum !== null && checksum.algorithm !== algorithm) {
    throw new ObjectError(
      "BadDigest",
      `The ${checksum.algorithm.toLowerCase()} you specified for part ${partNumber} did not match what we received.`,
    );
  }
}

function multipartEtag(parts: readonly { readonly etag: string }[]): string {
  const hash = createHash("md5");
  for (const part of parts) hash.update(Buffer.from(part.etag, "hex"));
  return `${hash.digest("hex")}-${parts.length}`;
}

function foldChecksums(
  ctx: ObjectContext,
  parts: readonly UploadPart[],
  declared: { algorithm: ChecksumName; type: "COMPOSITE" | "FULL_OBJECT" },
): ChecksumRecord {
  const { algorithm, type } = declared;
  const partValues = parts.map((part) => {
    const text = part.checksums.get(algorithm);
    if (text === undefined) {
      throw new ObjectError("InvalidPart", `Part ${part.number} has no ${algorithm} checksum.`, {
        partNumber: part.number,
      });
    }
    return checksumFromBase64(algorithm, text);
  });

  if (type !== "FULL_OBJECT" || !isCombinable(algorithm)) {
    const value = compositeChecksum(ctx.codec, algorithm, partValues);
    return { algorithm, type, value, parts: parts.length, partValues, trailing: false };
  }

  let value = partValues[0] as Uint8Array;
  for (const [i, { actualBytes }] of parts.entries()) {
    if (i === 0) continue;
    value = combineCrc(ctx.codec, algorithm, value, { value: partValues[i] as Uint8Array, sizeBytes: actualBytes });
  }
  return { algorithm, type, value, parts: parts.length, partValues, trailing: false };
}

/** Refuses, with InvalidRequest, a checksum of another type than the upload's. A type without a checksum is ignored. */
function requireType({ checksum, checksumType }: CompleteUploadRequest, declared: DeclaredChecksum | null): void {
  if (checksum === null || checksumType === null || declared === null || checksumType === declared.type) return;
  throw new ObjectError(
    "InvalidRequest",
    `The upload was created using the ${declared.type} checksum mode. The complete request must use the same checksum mode.`,
  );
}

/**
 * Compares the request's checksum with the computed checksum, and throws ChecksumMismatch if they differ. As on AWS, it
 * is only compared if the upload declares an algorithm.
 */
function requireChecksum({ checksum }: CompleteUploadRequest, record: ChecksumRecord | null): void {
  if (checksum === null) return;

  const given = checksum.value.replace(/-\d+$/, "");
  if (record === null || checksum.algorithm !== record.algorithm || given !== checksumToBase64(record.value)) {
    throw new ObjectError(
      "ChecksumMismatch",
      `The ${checksum.algorithm} you specified did not match the calculated checksum.`,
    );
  }
}
