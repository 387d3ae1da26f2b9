/** Listing, copying and deleting objects and their versions. All functions throw ApiError. */

import { ORIGINAL_HEADER_PREFIX } from "../../protocol.ts";
import { ApiError, orElse } from "./errors.ts";
import { METADATA_PREFIX } from "./metadata.ts";
import { pathOf, s3, s3Xml } from "./s3.ts";
import type { Query } from "./sign.ts";
import { parseTagging, type Tag, taggingXml } from "./tags.ts";
import { childrenOf, element, textOf } from "./xml.ts";

/** The limit of CopyObject. Larger objects are copied in parts. */
const COPY_BYTES_MAX = 5 * 1024 ** 3;
const COPY_PART_BYTES = 1024 ** 3;
/** The headers that describe an object. A copy in parts must repeat them. */
const DESCRIBING =
  /^(?:content-(?:type|encoding|language|disposition)|cache-control|expires|x-amz-(?:meta-.*|website-redirect-location))$/;
/** How an object is stored. S3 does not carry this over to a copy unless it is asked to. */
const STORING = /^x-amz-server-side-encryption(?:-aws-kms-key-id)?: |^x-amz-storage-class: REDUCED_REDUNDANCY$/;

/** An object, a version, a delete marker, or a folder (a common prefix). */
export interface Entry {
  readonly key: string;
  readonly kind: "object" | "marker" | "folder";
  readonly size: number;
  /** NaN for a folder. */
  readonly modifiedMs: number;
  readonly etag: string;
  /** Only in listings of versions. */
  readonly versionId?: string;
  readonly isLatest: boolean;
}

/** A folder. Its prefix is "" for the top of the bucket, and otherwise ends with a slash. */
export interface BucketFolder {
  readonly bucket: string;
  readonly prefix: string;
}

export interface Listing {
  readonly prefix: string;
  /** Whether to list below folders, instead of the folders themselves. */
  readonly isDeep?: boolean;
  readonly withVersions?: boolean;
  readonly startAfter?: string;
  readonly max?: number;
  /** Whether the prefix leads into a zip archive, as in "photos.zip/". */
  readonly isInArchive?: boolean;
}

export interface ListPage {
  readonly entries: readonly Entry[];
  /** The parameters that continue the listing, or null at its end. */
  readonly next: Query | null;
}

const KINDS: Readonly<Record<string, Entry["kind"]>> = {
  Contents: "object",
  Version: "object",
  DeleteMarker: "marker",
  CommonPrefixes: "folder",
};

/** Returns one page of up to 1,000 entries, folders first. */
export async function listPage(
  bucket: string,
  listing: Listing,
  from?: Query,
  signal?: AbortSignal,
): Promise<ListPage> {
  const { prefix, isDeep, withVersions, startAfter, max } = listing;
  const query = {
    ...(withVersions ? { versions: "", "key-marker": startAfter } : { "list-type": "2", "start-after": startAfter }),
    prefix,
    delimiter: isDeep ? undefined : "/",
    "encoding-type": "url",
    "max-keys": max?.toString(),
    ...from,
  };

  const headers = listing.isInArchive ? { "x-minio-extract": "true" } : undefined;
  const root = await s3Xml("GET", bucket, { query, headers, signal });
  const entries = [...root.children].flatMap((node) => entryOf(node) ?? []);
  entries.sort((a, b) => Number(b.kind === "folder") - Number(a.kind === "folder"));
  return { entries, next: continuationOf(root, listing) };
}

function continuationOf(root: Element, { withVersions }: Listing): Query | null {
  if (textOf(root, "IsTruncated") !== "true") return null;
  if (!withVersions) return { "continuation-token": textOf(root, "NextContinuationToken") };

  return {
    "key-marker": decodeURIComponent(textOf(root, "NextKeyMarker")),
    "version-id-marker": textOf(root, "NextVersionIdMarker") || undefined,
  };
}

function entryOf(node: Element): Entry | null {
  const kind = KINDS[node.localName];
  if (kind === undefined) return null;

  return {
    key: decodeURIComponent(textOf(node, kind === "folder" ? "Prefix" : "Key")),
    kind,
    size: Number(textOf(node, "Size")),
    modifiedMs: Date.parse(textOf(node, "LastModified")),
    etag: textOf(node, "ETag"),
    versionId: textOf(node, "VersionId") || undefined,
    isLatest: textOf(node, "IsLatest") !== "false",
  };
}

/** Yields all pages of a listing. */
export async function* listAll(
  bucket: string,
  listing: Listing,
  signal?: AbortSignal,
): AsyncGenerator<readonly Entry[]> {
  for (let from: Query | null = {}; from !== null; ) {
    const page: ListPage = await listPage(bucket, listing, from, signal);
    yield page.entries;
    from = page.next;
  }
}

/** Yields, in batches of up to 1,000, the objects among `entries` and all objects in the folders among them. */
export async function* objectsIn(
  bucket: string,
  entries: readonly Entry[],
  signal?: AbortSignal,
): AsyncGenerator<readonly Entry[]> {
  const objects = entries.filter(({ kind }) => kind === "object");
  for (let at = 0; at < objects.length; at += 1000) yield objects.slice(at, at + 1000);
  for (const { key } of entries.filter(({ kind }) => kind === "folder"))
    yield* listAll(bucket, { prefix: key, isDeep: true }, signal);
}

/** Returns the newest 1,000 versions of a key, newest first. */
export async function versionsOf(bucket: string, key: string): Promise<Entry[]> {
  const { entries } = await listPage(bucket, { prefix: key, withVersions: true, isDeep: key.endsWith("/") });
  return entries.filter((entry) => entry.key === key);
}

/** Whether every overwritten or deleted object can be restored. It asks the server: a cached answer could lose data. */
export async function keepsVersions(bucket: string): Promise<boolean> {
  const root = await orElse(s3Xml("GET", bucket, { query: { versioning: "" } }), undefined, "AccessDenied");
  return textOf(root, "Status") === "Enabled" && childrenOf(root, "ExcludedPrefixes").length === 0;
}

export type VersionName = Pick<Entry, "key" | "versionId">;

/**
 * Deletes up to 1,000 keys or versions. Returns the delete markers that this made, and the refusals. Throws ApiError if
 * a whole request fails.
 */
export async function deleteObjects(bucket: string, names: readonly VersionName[], signal?: AbortSignal) {
  const markers: VersionName[] = [];
  const errors: ApiError[] = [];
  // XML cannot carry control characters.
  const { plain = [], odd = [] } = Object.groupBy(names, ({ key }) =>
    /[\p{Cc}\ufffe\uffff]/u.test(key) ? "odd" : "plain",
  );

  for (const { key, versionId } of odd) {
    try {
      const { headers } = await s3("DELETE", bucket, { key, query: { versionId }, signal });
      if (headers.has("x-amz-delete-marker")) markers.push({ key, versionId: headers.get("x-amz-version-id") ?? "" });
    } catch (error) {
      if (!(error instanceof ApiError) || error.isTransient) throw error;
      errors.push(error);
    }
  }

  if (plain.length === 0) return { markers, errors };

  const objects = plain.map(({ key, versionId }) =>
    element("Object", [element("Key", key), versionId === undefined ? "" : element("VersionId", versionId)]),
  );
  const root = await s3Xml("POST", bucket, { query: { delete: "" }, body: element("Delete", objects), signal });

  for (const node of childrenOf(root, "Deleted")) {
    const versionId = textOf(node, "DeleteMarkerVersionId");
    if (versionId !== "") markers.push({ key: textOf(node, "Key"), versionId });
  }

  for (const node of childrenOf(root, "Error"))
    errors.push(new ApiError(400, textOf(node, "Code"), `${textOf(node, "Key")}: ${textOf(node, "Message")}`));
  return { markers, errors };
}

/** Returns the headers of an object or version, with names in lower case. */
export async function headersOf(bucket: string, { key, versionId }: VersionName, signal?: AbortSignal) {
  const headers = Object.fromEntries((await s3("HEAD", bucket, { key, query: { versionId }, signal })).headers);
  delete headers["cache-control"]; // the gateway's
  for (const [name, value] of Object.entries(headers))
    if (name.startsWith(ORIGINAL_HEADER_PREFIX)) headers[name.slice(ORIGINAL_HEADER_PREFIX.length)] = value;
  return headers;
}

/** Returns those of an object's headers that a write must repeat, so that it is described and stored as before. */
export function headersToKeep(headers: Readonly<Record<string, string>>): Record<string, string> {
  const isKept = ([name, value]: [string, string]) => DESCRIBING.test(name) || STORING.test(`${name}: ${value}`);
  return Object.fromEntries(Object.entries(headers).filter(isKept));
}

export interface CopyTarget {
  readonly bucket: string;
  readonly key: string;
  /** Without it, the copy fails with PreconditionFailed if the key exists. */
  readonly mayReplace: boolean;
  /** For a copy onto the object itself: turns the headers that it has into those that it gets. */
  readonly rewrite?: (headers: Record<string, string>) => Record<string, string>;
}

/**
 * Copies an object or version on the server, with its metadata, tags and encryption, unless it has changed. Throws
 * ApiError if the source has changed, if the target may not be replaced, or if a request fails.
 */
export async function copyObject(bucket: string, from: Entry, to: CopyTarget, signal?: AbortSignal): Promise<void> {
  const source = {
    "x-amz-copy-source": pathOf(bucket, from.key) + (from.versionId ? `?versionId=${from.versionId}` : ""),
    "x-amz-copy-source-if-match": from.etag,
  };

  const guard: Record<string, string> = to.mayReplace ? {} : { "if-none-match": "*" };
  // A write that lands between reading the source and storing the copy would otherwise be undone.
  if (to.rewrite !== undefined) guard["if-match"] = from.etag;

  const kept = headersToKeep(await headersOf(bucket, from, signal));
  const headers = to.rewrite?.(kept) ?? kept;

  if (from.size > COPY_BYTES_MAX) {
    const tags = await orElse(tagsOf(bucket, from.key, from.versionId), [], "AccessDenied");
    if (tags.length > 0) headers["x-amz-tagging"] = new URLSearchParams(tags).toString();
    return await copyInParts(from.size, to, { source, headers, guard }, signal);
  }

  const storing = Object.fromEntries(Object.entries(kept).filter((header) => STORING.test(header.join(": "))));
  const own = to.rewrite === undefined ? storing : { ...headers, "x-amz-metadata-directive": "REPLACE" };
  await s3Xml("PUT", to.bucket, { key: to.key, headers: { ...source, ...own, ...guard }, signal });
}

/**
 * Copies a large object with a multipart upload. `headers` go with the request that begins the upload, `source` with
 * each part, and `guard` with the completion.
 */
async function copyInParts(
  size: number,
  { bucket, key }: CopyTarget,
  { headers, source, guard }: Record<"headers" | "source" | "guard", Record<string, string>>,
  signal?: AbortSignal,
): Promise<void> {
  const begun = await s3Xml("POST", bucket, { key, query: { uploads: "" }, headers, signal });
  const uploadId = textOf(begun, "UploadId");

  try {
    const parts: string[] = [];
    for (let at = 0; at < size; at += COPY_PART_BYTES) {
      const range = { "x-amz-copy-source-range": `bytes=${at}-${Math.min(at + COPY_PART_BYTES, size) - 1}` };
      const query = { uploadId, partNumber: String(parts.length + 1) };
      const part = await s3Xml("PUT", bucket, { key, query, headers: { ...source, ...range }, signal });
      parts.push(element("Part", [element("PartNumber", query.partNumber), element("ETag", textOf(part, "ETag"))]));
    }

    const body = element("CompleteMultipartUpload", parts);
    await s3Xml("POST", bucket, { key, query: { uploadId }, headers: guard, body, signal });
  } catch (error) {
    await Promise.allSettled([s3("DELETE", bucket, { key, query: { uploadId } })]);
    throw error;
  }
}

/**
 * Changes some headers of an object ("" removes one) and replaces its user metadata, unless it has changed. Throws
 * ApiError if the object has changed or a request fails.
 */
export async function replaceMetadata(
  bucket: string,
  entry: Entry,
  changed: Record<string, string>,
  metadata: Record<string, string>,
): Promise<void> {
  const rewrite = (old: Record<string, string>) => {
    const kept = Object.entries({ ...old, ...changed }).filter(
      ([name, value]) => value !== "" && !name.startsWith(METADATA_PREFIX),
    );
    return { ...Object.fromEntries(kept), ...metadata };
  };

  try {
    await copyObject(bucket, entry, { bucket, key: entry.key, mayReplace: true, rewrite });
  } catch (error) {
    if (!(error instanceof ApiError && error.code === "PreconditionFailed")) throw error;
    throw new ApiError(412, error.code, "Somebody has replaced this file in the meantime.", error.requestId);
  }
}

/** Makes an old version the current one by copying it, so that no version is lost. */
export function restoreVersion(bucket: string, version: Entry, signal?: AbortSignal): Promise<void> {
  return copyObject(bucket, version, { bucket, key: version.key, mayReplace: true }, signal);
}

/**
 * Brings a deleted object back by removing the delete markers on top of it. Throws if there is no version to restore,
 * and ApiError if a marker cannot be removed.
 */
export async function undelete(bucket: string, key: string): Promise<void> {
  const versions = await versionsOf(bucket, key);
  const newest = versions.findIndex(({ kind }) => kind === "object");
  if (newest < 0) throw new Error(`${key} has no version to restore.`);
  const { errors } = await deleteObjects(bucket, versions.slice(0, newest));
  if (errors[0] !== undefined) throw errors[0];
}

/** Returns the tags of an object as pairs of name and value. */
export async function tagsOf(bucket: string, key: string, versionId?: string): Promise<Tag[]> {
  return parseTagging(await s3Xml("GET", bucket, { key, query: { tagging: "", versionId } }));
}

/** Replaces the tags of an object. */
export async function putTags(bucket: string, key: string, tags: readonly Readonly<Tag>[]): Promise<void> {
  await s3("PUT", bucket, { key, query: { tagging: "" }, body: taggingXml(tags) });
}

/** Splits a key into its folder and its name: "a/b/c/" is ["a/b/", "c/"]. */
export function splitKey(key: string): [folder: string, name: string] {
  const at = key.length < 2 ? 0 : key.lastIndexOf("/", key.length - 2) + 1;
  return [key.slice(0, at), key.slice(at)];
}

/** Puts a suffix before the extension of a key: "a/b.txt" becomes "a/b (2).txt". */
export function withSuffix(key: string, suffix: string): string {
  return key.replace(/(?<=[^/])(\.[^./]*)?$/, `${suffix}$1`);
}
