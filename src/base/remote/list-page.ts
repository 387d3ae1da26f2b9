/** The request for one page of a bucket's listing, and the page: ListObjectsV2 and ListObjectVersions. Pure. */
import { allChildren, firstChild, textOf, type XmlElement } from "#base/core/formats/xml.ts";
import { RemoteError } from "./errors.ts";

/** "current" lists what a GET would return, each object as the version "null". All S3 servers can do that. */
export type ListScope = "versions" | "current";

/** The query parameters that continue a listing. */
export type ListPosition = Readonly<Record<string, string | undefined>>;

export interface RemoteListRequest {
  readonly scope: ListScope;
  readonly prefix: string;
  readonly delimiter?: string | undefined;
  /** The listing begins after this key. */
  readonly after?: string | undefined;
  readonly keysMax?: number | undefined;
  /** The `next` of the page before. */
  readonly position?: ListPosition | undefined;
  /** Has the server percent-encode the keys, because XML cannot carry all of them. */
  readonly encodesKeys?: boolean;
  /** Asks for the metadata and tags of each entry, by an extension of MinIO. */
  readonly hasMetadata?: boolean;
}

/** Nothing in it is validated: a time or size that is missing is NaN. */
export interface ListEntry {
  readonly key: string;
  readonly versionId: string;
  readonly isMarker: boolean;
  readonly modTimeMs: number;
  /** As the server has sent it, usually in quotes. */
  readonly etag: string;
  readonly size: number;
  readonly storageClass?: string | undefined;
  /** By the lower-case names of their headers, with the tags as `x-amz-tagging`. Null: the page does not show them. */
  readonly metadata: ReadonlyMap<string, string> | null;
}

export interface RemotePage {
  readonly entries: readonly ListEntry[];
  /** The common prefixes. */
  readonly folders: readonly string[];
  readonly isTruncated: boolean;
  /** Undefined if the server names no next page. */
  readonly next: ListPosition | undefined;
  /** The size of the response, which the texts of the page keep in memory. */
  readonly bytes: number;
}

const ENTRY_NAMES = ["Version", "DeleteMarker", "Contents"];

export function listQuery(request: RemoteListRequest): Record<string, string | undefined> {
  const { scope, after } = request;
  return {
    ...(scope === "versions" ? { versions: "", "key-marker": after } : { "list-type": "2", "start-after": after }),
    prefix: request.prefix,
    delimiter: request.delimiter,
    "max-keys": request.keysMax?.toString(),
    "encoding-type": request.encodesKeys === true ? "url" : undefined,
    metadata: request.hasMetadata === true ? "true" : undefined,
    ...request.position,
  };
}

/** Reads the root element of a response of `bytes`. Throws RemoteError if a key cannot be decoded. */
export function listPageIn(xml: XmlElement, bytes: number): RemotePage {
  const keyIn = keyReaderOf(xml);
  const elements = xml.children.filter(({ name }) => ENTRY_NAMES.includes(name));
  return {
    entries: elements.map((element) => entryOf(element, keyIn(element, "Key"))),
    folders: allChildren(xml, "CommonPrefixes").map((element) => keyIn(element, "Prefix")),
    isTruncated: textOf(xml, "IsTruncated") === "true",
    next: xml.name === "ListBucketResult" ? nextToken(xml) : nextMarkers(xml, keyIn(xml, "NextKeyMarker")),
    bytes,
  };
}

/**
 * Returns a function that reads a key from the child `name` of an element of this listing, and decodes the key. That
 * function throws RemoteError BadResponse if the key's encoding is invalid.
 */
export function keyReaderOf(listing: XmlElement): (parent: XmlElement, name: string) => string {
  const isEncoded = textOf(listing, "EncodingType") === "url";

  return (parent, name) => {
    // Not `textOf`: a key may begin or end with white space.
    const text = firstChild(parent, name)?.text ?? "";
    return isEncoded ? decodeKey(text) : text;
  };
}

function entryOf(element: XmlElement, key: string): ListEntry {
  return {
    key,
    versionId: textOf(element, "VersionId") || "null",
    isMarker: element.name === "DeleteMarker",
    modTimeMs: Date.parse(textOf(element, "LastModified") ?? ""),
    etag: textOf(element, "ETag") ?? "",
    size: Number(textOf(element, "Size")),
    storageClass: textOf(element, "StorageClass"),
    metadata: metadataOf(element),
  };
}

function metadataOf(element: XmlElement): ListEntry["metadata"] {
  const metadata = firstChild(element, "UserMetadata");
  if (metadata === undefined) return null;

  const fields = new Map(metadata.children.map(({ name, text }) => [name.toLowerCase(), text]));
  return fields.set("x-amz-tagging", textOf(element, "UserTags") ?? "");
}

function nextToken(xml: XmlElement): ListPosition | undefined {
  const token = textOf(xml, "NextContinuationToken");
  return token ? { "continuation-token": token } : undefined;
}

function nextMarkers(xml: XmlElement, key: string): ListPosition | undefined {
  if (key === "") return undefined;
  return { "key-marker": key, "version-id-marker": textOf(xml, "NextVersionIdMarker") || undefined };
}

function decodeKey(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch (cause) {
    const message = `a listing has the key ${JSON.stringify(text)}, which is not UTF-8`;
    throw new RemoteError("BadResponse", message, { cause });
  }
}
