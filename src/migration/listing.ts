/**
 * Lists the versions of a bucket key by key, and merges two such listings. Memory is bounded by one page and the
 * versions of one key. Throws RemoteError.
 */
import { firstChild, textOf, type XmlElement } from "../core/formats/xml.ts";
import { compareKeys } from "../core/key-order.ts";
import { RemoteError } from "../remote/errors.ts";
import { bareEtag } from "../remote/replica.ts";
import { type Place, withRetries } from "./server.ts";
import { settingsText } from "./version-details.ts";

export interface ListedVersion {
  readonly versionId: string;
  readonly isMarker: boolean;
  readonly modTimeMs: number;
  /** Empty for a marker. */
  readonly etag: string;
  readonly size: number;
  /** Tags, retention and hold as `settingsText` gives them. Null if the listing does not show them. */
  readonly settings: string | null;
}

export interface ListedKey {
  readonly key: string;
  /** Newest first. */
  readonly versions: readonly ListedVersion[];
}

export interface KeyPair {
  readonly key: string;
  readonly a: readonly ListedVersion[];
  readonly b: readonly ListedVersion[];
}

/** "current" lists what a GET would return, each object as the version "null". All S3 servers can do that. */
export type Scope = "versions" | "current";

/** 10,000 parts of 5 GiB. */
const OBJECT_BYTES_MAX = 10_000 * 5 * 1024 ** 3;
/** The versions of a key are held together, and their texts keep their pages in memory. */
const KEY_PAGES_BYTES_MAX = 256 * 1024 * 1024;

type Query = Record<string, string | undefined>;

/** Yields the keys of a place in order, beginning after the key `after`. */
export function listKeys(place: Place, scope: Scope, after = ""): AsyncGenerator<ListedKey> {
  const start = after === "" ? {} : { [scope === "versions" ? "key-marker" : "start-after"]: after };
  return keysOf(place, scope, { prefix: place.prefix, ...start });
}

export async function isEmpty(place: Place, scope: Scope): Promise<boolean> {
  const { page } = await readPage(place, scope, { prefix: place.prefix, "max-keys": "2" });
  return !page.children.some(isEntry) && textOf(page, "IsTruncated") !== "true";
}

/** Returns the versions that one key has now. */
export async function listKey(place: Place, scope: Scope, key: string): Promise<readonly ListedVersion[]> {
  // The key is the first of all that begin with it.
  for await (const listed of keysOf(place, scope, { prefix: key, delimiter: "/", "max-keys": "100" }))
    return listed.key === key ? listed.versions : [];
  return [];
}

/**
 * Pairs the keys of two listings. If a server lists a key out of order, that key comes twice, each time with one side
 * empty. So callers list a key again before they trust a difference.
 */
export async function* mergeKeys(a: AsyncIterator<ListedKey>, b: AsyncIterator<ListedKey>): AsyncGenerator<KeyPair> {
  const next = async (keys: AsyncIterator<ListedKey>): Promise<ListedKey | undefined> => (await keys.next()).value;
  let [inA, inB] = await Promise.all([next(a), next(b)]);
  for (let first = inA ?? inB; first !== undefined; first = inA ?? inB) {
    const key = inB !== undefined && compareKeys(inB.key, first.key) < 0 ? inB.key : first.key;
    yield { key, a: inA?.key === key ? inA.versions : [], b: inB?.key === key ? inB.versions : [] };
    [inA, inB] = await Promise.all([inA?.key === key ? next(a) : inA, inB?.key === key ? next(b) : inB]);
  }
}

async function* keysOf(place: Place, scope: Scope, filter: Query): AsyncGenerator<ListedKey> {
  let current = null as { key: string; versions: ListedVersion[]; pageBytes: number } | null;
  const visited = new Set<number | bigint>();
  for (let position: Query | null = {}; position !== null; ) {
    const { page, hasSettings, bytes } = await readPage(place, scope, { ...filter, ...position });
    if (current !== null) current.pageBytes += bytes;
    if (current !== null && current.pageBytes > KEY_PAGES_BYTES_MAX)
      throw badListing(place, `has too many versions of ${JSON.stringify(current.key)}`);

    const decode = textOf(page, "EncodingType") === "url" ? decodeKey : (text: string) => text;
    for (const entry of page.children.filter(isEntry)) {
      const key = decode(firstChild(entry, "Key")?.text ?? "");
      // The other side would be changed outside of the prefix that the operator has named.
      if (!key.startsWith(place.prefix)) throw badListing(place, "has a key outside of its prefix");
      if (current?.key !== key) {
        if (current !== null) yield current;
        current = { key, versions: [], pageBytes: 0 };
      }
      current.versions.push(versionOf(entry, hasSettings));
    }
    // With a delimiter a page may hold nothing but folders, which come after the one key that is looked for.
    if (filter["delimiter"] !== undefined && !page.children.some(isEntry) && firstChild(page, "CommonPrefixes")) break;
    position = nextPosition(place, page, visited, decode);
  }
  if (current !== null) yield current;
}

async function readPage(
  place: Place,
  scope: Scope,
  position: Query,
): Promise<{ page: XmlElement; hasSettings: boolean; bytes: number }> {
  const { client, bucket, signal } = place;
  const read = async (hasSettings: boolean) => {
    const query = {
      ...(scope === "versions" ? { versions: "" } : { "list-type": "2" }),
      ...position,
      "encoding-type": "url",
      metadata: hasSettings ? "true" : undefined,
    };
    const root = scope === "versions" ? "ListVersionsResult" : "ListBucketResult";
    const { xml, body } = await withRetries(place, () =>
      client.callXml({ method: "GET", bucket, query, signal, timeoutMs: 600_000 }, root),
    );
    return { page: xml, hasSettings, bytes: body.length };
  };
  if (place.kind === "s3") return await read(false);
  // MinIO makes element names of metadata names, so one odd name spoils the XML of its page.
  return await read(true).catch((error: unknown) =>
    error instanceof RemoteError && error.code === "BadResponse" ? read(false) : Promise.reject(error),
  );
}

/** `visited` has the hashes of the earlier positions, and gets that of the next one. */
function nextPosition(
  place: Place,
  page: XmlElement,
  visited: Set<number | bigint>,
  decode: (text: string) => string,
): Query | null {
  if (textOf(page, "IsTruncated") !== "true") return null;
  const next: Query =
    page.name === "ListBucketResult"
      ? { "continuation-token": textOf(page, "NextContinuationToken") || undefined }
      : {
          "key-marker": decode(firstChild(page, "NextKeyMarker")?.text ?? "") || undefined,
          "version-id-marker": textOf(page, "NextVersionIdMarker") || undefined,
        };

  const hash = Bun.hash(JSON.stringify(next));
  if (Object.values(next)[0] === undefined || visited.has(hash)) throw badListing(place, "does not advance");
  visited.add(hash);
  return next;
}

function badListing({ name, bucket }: Place, fault: string): RemoteError {
  return new RemoteError("BadResponse", `the listing of ${name}/${bucket} ${fault}`);
}

function isEntry({ name }: XmlElement): boolean {
  return name === "Version" || name === "DeleteMarker" || name === "Contents";
}

function decodeKey(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch (cause) {
    throw new RemoteError("BadResponse", `a listing has the key ${JSON.stringify(text)}, which is not UTF-8`, {
      cause,
    });
  }
}

function versionOf(entry: XmlElement, hasSettings: boolean): ListedVersion {
  const isMarker = entry.name === "DeleteMarker";
  const metadata = firstChild(entry, "UserMetadata");
  const fields = new Map(metadata?.children.map(({ name, text }) => [name.toLowerCase(), text]));
  fields.set("x-amz-tagging", textOf(entry, "UserTags") ?? "");
  const modTimeMs = Date.parse(textOf(entry, "LastModified") ?? "");
  if (Number.isNaN(modTimeMs)) throw new RemoteError("BadResponse", "a listing has a version without a time");

  const size = isMarker ? 0 : Number(textOf(entry, "Size"));
  if (!Number.isInteger(size) || size < 0 || size > OBJECT_BYTES_MAX)
    throw new RemoteError("BadResponse", "a listing has a version with an impossible size");

  return {
    versionId: textOf(entry, "VersionId") || "null",
    isMarker,
    modTimeMs,
    etag: isMarker ? "" : bareEtag(textOf(entry, "ETag")),
    size,
    settings: isMarker ? "" : hasSettings && metadata !== undefined ? settingsText(fields) : null,
  };
}

/** Whether two versions have the same content, based on their listing entries. */
export function hasSameContent(a: ListedVersion, b: ListedVersion): boolean {
  return a.isMarker === b.isMarker && a.etag === b.etag && a.size === b.size;
}
