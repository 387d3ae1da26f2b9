/** Reads what a version has besides its content through the S3 API: headers, settings, checksum and parts. */

import { allChildren, firstChild, textOf } from "#base/core/formats/xml.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { encodeS3 } from "#base/core/sigv4.ts";
import type { RemoteRequest } from "../client.ts";
import { isMissing, isRefusal, RemoteError } from "../errors.ts";
import { PARTS_MAX } from "../remote-upload.ts";
import { NO_PROXY, type ReplicaChecksum, type ReplicaPart, type ReplicaSettings } from "../replica.ts";
import type { RemotePrefix } from "./server.ts";

export type Headers = ReadonlyMap<string, string>;

const CONTENT_HEADERS =
  /^(?:x-amz-meta-.*|content-(?:type|encoding|language|disposition)|cache-control|expires|x-amz-website-redirect-location)$/;
const ENCRYPTION_HEADERS = /^x-amz-server-side-encryption(?:-aws-kms-key-id)?$/;
const ALGORITHMS = ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"];
const HEADS_AT_ONCE = 4;

/** Returns a GET or HEAD of a version that also shows its tags and checksum, and is not passed on to another site. */
export function readRequest(
  place: RemotePrefix,
  method: "GET" | "HEAD",
  key: string,
  versionId: string | undefined,
): RemoteRequest {
  const extensions = place.kind === "s3" ? {} : { ...NO_PROXY, "x-amz-tagging-directive": "ACCESS" };
  const headers = { ...extensions, "x-amz-checksum-mode": "ENABLED" };
  return { method, bucket: place.bucket, key, query: { versionId }, headers, signal: place.signal };
}

/**
 * Returns the response headers of a version or a delete marker, or null if there is none. Throws RemoteError for any
 * other failure.
 */
export async function headVersion(
  place: RemotePrefix,
  key: string,
  versionId: string | undefined,
): Promise<Headers | null> {
  try {
    return (await place.client.call(readRequest(place, "HEAD", key, versionId))).headers;
  } catch (error) {
    const isMarker = isRefusal(error, 404, 405) && error.headers.get("x-amz-delete-marker") === "true";
    if (versionId !== undefined && (isRefusal(error, 405) || isMarker)) return (error as RemoteError).headers;
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Whether `error` says that the version is encrypted with a key of its owner (SSE-C). */
export function needsCustomerKey(error: unknown): boolean {
  return isRefusal(error, 400) && /form of Server Side Encryption/i.test(error.message);
}

/**
 * Returns `headers` with `x-amz-tagging`. The tags cost a request if the server has only counted them. Throws
 * RemoteError if that request fails.
 */
export async function withTags(
  place: RemotePrefix,
  key: string,
  versionId: string | undefined,
  headers: Headers,
): Promise<Headers> {
  if (headers.has("x-amz-tagging") || Number(headers.get("x-amz-tagging-count") ?? 0) === 0) return headers;

  const request = { ...readRequest(place, "GET", key, versionId), query: { tagging: "", versionId } };
  const { xml } = await place.client.callXml(request, "Tagging");

  const tags = allChildren(firstChild(xml, "TagSet") ?? xml, "Tag").map((tag) =>
    ["Key", "Value"].map((name) => encodeS3(firstChild(tag, name)?.text ?? "", false)).join("="),
  );
  return new Map(headers).set("x-amz-tagging", tags.join("&"));
}

/** Returns tags, retention and hold as a text that is equal for equal settings, whichever server shows them. */
export function settingsText(headers: Headers): string {
  const { retention, legalHold } = settingsOf(headers, 0n);
  const tags = tagsText(headers);
  const until = retention?.value ? `${retention.value.mode} ${Date.parse(retention.value.until)}` : "";
  const hold = legalHold?.value === "ON" ? "ON" : "";
  return tags === "" && until === "" && hold === "" ? "" : `${tags}\n${until}\n${hold}`;
}

/** Whether the version is under legal hold, or under a retention that has not ended. */
export function isLocked(headers: Headers, nowMs: number): boolean {
  const { retention, legalHold } = settingsOf(headers, 0n);
  return legalHold?.value === "ON" || Date.parse(retention?.value?.until ?? "") > nowMs;
}

/** Returns the tags as a text that is equal for equal tags. */
export function tagsText(headers: Headers): string {
  const pairs = new URLSearchParams(headers.get("x-amz-tagging"));
  pairs.sort();
  return pairs.toString();
}

/** Returns the settings that are present, all changed at `timeNs`. */
export function settingsOf(headers: Headers, timeNs: bigint): ReplicaSettings {
  const tags = headers.get("x-amz-tagging");
  const mode = headers.get("x-amz-object-lock-mode");
  const until = headers.get("x-amz-object-lock-retain-until-date");
  const hold = headers.get("x-amz-object-lock-legal-hold");
  return {
    tags: tags ? { value: tags, timeNs } : null,
    retention: mode && until ? { value: { mode, until }, timeNs } : null,
    legalHold: hold ? { value: hold === "ON" ? "ON" : "OFF", timeNs } : null,
  };
}

/** Returns the headers that a client has set and gets back: content type and the like, and user metadata. */
export function contentHeaders(headers: Headers): [string, string][] {
  return [...headers].filter(([name]) => CONTENT_HEADERS.test(name));
}

/** Returns the headers with which a copy is written. Keys and storage classes of other vendors have no meaning here. */
export function headersOfCopy(from: RemotePrefix, headers: Headers): Record<string, string> {
  const encryption = from.kind === "s3" ? [] : [...headers].filter(([name]) => ENCRYPTION_HEADERS.test(name));
  const isReduced = headers.get("x-amz-storage-class") === "REDUCED_REDUNDANCY";
  return {
    ...Object.fromEntries([...contentHeaders(headers), ...encryption]),
    ...(isReduced ? { "x-amz-storage-class": "REDUCED_REDUNDANCY" } : {}),
  };
}

export function checksumOf(headers: Headers): ReplicaChecksum | null {
  for (const algorithm of ALGORITHMS) {
    const [value, partCount] = headers.get(`x-amz-checksum-${algorithm.toLowerCase()}`)?.split("-") ?? [];
    const isComposite = partCount !== undefined || headers.get("x-amz-checksum-type") === "COMPOSITE";
    if (value) return { algorithm, value, type: isComposite ? "COMPOSITE" : "FULL_OBJECT" };
  }
  return null;
}

/**
 * Returns the parts of a multipart version, or null if the server does not report them. `headers` are those of the
 * version. Throws RemoteError for any other failure.
 */
export async function partsOf(
  place: RemotePrefix,
  key: string,
  versionId: string | undefined,
  headers: Headers,
): Promise<ReplicaPart[] | null> {
  const count = Number(/-(\d+)"?$/.exec(headers.get("etag") ?? "")?.[1] ?? 0);
  if (count < 1 || count > PARTS_MAX) return null;

  const request = readRequest(place, "HEAD", key, versionId);
  const algorithm = checksumOf(headers)?.algorithm ?? "";
  const isWhole = (parts: readonly ReplicaPart[]): boolean =>
    parts.length === count &&
    parts.every(({ size }) => Number.isInteger(size) && size >= 0) &&
    parts.reduce((sum, { size }) => sum + size, 0) === Number(headers.get("content-length"));

  try {
    const attributes = { ...request, method: "GET", query: { attributes: "", versionId } } as const;
    const listed = await listParts(place, attributes, algorithm);
    if (isWhole(listed)) return listed;

    // MinIO lists the stored sizes of compressed and encrypted parts, and AWS lists only parts that have checksums.
    // Both report the size of the n-th part in a HEAD.
    const parts = await mapLimit([...Array(count).keys()], HEADS_AT_ONCE, async (index) => {
      const head = await place.client.call({ ...request, query: { versionId, partNumber: String(index + 1) } });
      const checksum = head.headers.get(`x-amz-checksum-${algorithm.toLowerCase()}`) ?? null;
      return {
        ...(listed[index] ?? { number: index + 1, checksum }),
        size: Number(head.headers.get("content-length")),
      };
    });
    return isWhole(parts) ? parts : null;
  } catch (error) {
    if (isRefusal(error, 400, 416, 501)) return null;
    throw error;
  }
}

/** Returns no parts if GetObjectAttributes is unknown or not allowed. */
async function listParts(place: RemotePrefix, request: RemoteRequest, algorithm: string): Promise<ReplicaPart[]> {
  const parts: ReplicaPart[] = [];
  const root = /^GetObjectAttributes/i; // MinIO spells it with a small g
  try {
    for (let total = 1; parts.length < total; ) {
      const before = parts.length;
      const marker = String(parts.at(-1)?.number ?? 0);
      const headers = { "x-amz-object-attributes": "ObjectParts", "x-amz-part-number-marker": marker };
      const { xml } = await place.client.callXml({ ...request, headers }, root);

      const listing = firstChild(xml, "ObjectParts") ?? xml;
      for (const part of allChildren(listing, "Part")) {
        const checksum = (algorithm && textOf(part, `Checksum${algorithm}`)) || null;
        parts.push({ number: Number(textOf(part, "PartNumber")), size: Number(textOf(part, "Size")), checksum });
      }

      total = parts.length === before ? 0 : Math.min(PARTS_MAX, Number(textOf(listing, "PartsCount")));
    }
    return parts;
  } catch (error) {
    if (error instanceof RemoteError && !error.isRetryable) return [];
    throw error;
  }
}
