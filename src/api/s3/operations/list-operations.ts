/**
 * ListObjects, ListObjectsV2 and ListObjectVersions. Source: docs/reference/s3.md §4.3.
 */

import { trimEndOf } from "#base/core/formats/trim.ts";
import { escapeXml } from "#base/core/formats/xml.ts";
import type { ListedObject } from "#domain/object/context/types.ts";
import { behindMarker, listObjects, listVersions } from "#domain/object/list-objects.ts";
import { requestedArchive } from "../call/archive-key.ts";
import { type Call, type S3Reply, xmlReply } from "../call/call.ts";
import { integerFrom, queryEscape } from "../call/headers.ts";
import { onObject } from "../rights/authorize.ts";
import { listedMetadata, type MetadataXml } from "../rights/listed-metadata.ts";
import { type OwnerXml, ownerXmlOf } from "../rights/owners.ts";
import { keyOfSlashedPrefix } from "../rights/slashed-prefix.ts";
import { pageXml } from "../wire/page-xml.ts";
import { WireError } from "../wire/wire-error.ts";
import { type XmlNode, xmlListing } from "../wire/xml.ts";
import { type MemberPage, memberPage } from "./archive-operations.ts";

const KEYS_MAX = 1000;
/** The most that an entry takes while its page is built: the longest key, as several drives have sent it. */
const ENTRY_BYTES = 8 * 1024;

export interface Common {
  readonly prefix: string;
  readonly delimiter: string;
  readonly maxKeys: number;
  /** Encodes a name if the client asked for encoding. */
  readonly encode: (text: string) => string;
  readonly encodingNode: XmlNode | null;
}

/** Parses the parameters that all listings share. `maxName` is the name of the one that limits the page. */
function commonParameters(call: Call, maxName = "max-keys"): Common {
  const encoding = call.query.get("encoding-type") ?? "";
  const isUrl = encoding !== "";
  if (isUrl && encoding.toLowerCase() !== "url") {
    throw new WireError("InvalidArgument", "Invalid Encoding Method specified in Request", {
      argumentName: "encoding-type",
      argumentValue: encoding,
    });
  }

  return {
    prefix: call.query.get("prefix") ?? "",
    delimiter: call.query.get("delimiter") ?? "",
    maxKeys: integerFrom(call.query.get(maxName), maxName, KEYS_MAX, { min: 0, max: KEYS_MAX }),
    encode: isUrl ? encodeKey : (text) => text,
    encodingNode: isUrl ? ["EncodingType", "url"] : null,
  };
}

/**
 * Makes the handler of a listing, which waits for the memory of its page. A page can have megabytes, and nothing else
 * counts it until it is sent.
 */
export function listing(build: (call: Call, common: Common) => Promise<S3Reply>, maxName?: string) {
  return async (call: Call): Promise<S3Reply> => {
    const common = commonParameters(call, maxName);
    const bytes = (common.maxKeys + 1) * ENTRY_BYTES;
    return await call.objects.transforms.listingMemory.during(bytes, call.signal, () => build(call, common));
  };
}

/** Encodes a name by URL rules. A space becomes %20, because some clients do not decode "+". */
function encodeKey(text: string): string {
  return queryEscape(text).replaceAll("+", "%20").replaceAll("%2F", "/").replaceAll("%2A", "*");
}

const nobody: OwnerXml = () => "";

interface EntryExtras {
  readonly owner: OwnerXml;
  readonly metadata: MetadataXml;
}

function objectWriter(common: Common, xml: EntryExtras): (object: ListedObject, index: number) => string {
  const isoOf = isoDates();
  return ({ key, version }, index) => {
    const name = escapeXml(common.encode(key));
    const storageClass = escapeXml(version.storageClass);
    return `<Contents><Key>${name}</Key>${shown(version, isoOf)}${xml.owner(version.owner)}<StorageClass>${storageClass}</StorageClass>${xml.metadata(index)}</Contents>`;
  };
}

/** Returns the elements that objects and versions have in common. */
function shown(version: ListedObject["version"], isoOf: (ms: number) => string): string {
  const { modTimeMs, etag, sizeBytes, checksum } = version;
  const checksumXml =
    checksum === null
      ? ""
      : `<ChecksumAlgorithm>${checksum.algorithm}</ChecksumAlgorithm><ChecksumType>${checksum.type}</ChecksumType>`;
  return `<LastModified>${isoOf(modTimeMs)}</LastModified><ETag>&#34;${escapeXml(etag)}&#34;</ETag><Size>${sizeBytes}</Size>${checksumXml}`;
}

/**
 * Returns a function that formats times by ISO 8601. It reuses the text of the last second, because times in a listing
 * are often close.
 */
function isoDates(): (ms: number) => string {
  let second = Number.NaN;
  let prefix = "";
  return (ms) => {
    const now = Math.floor(ms / 1000);
    if (now !== second) {
      second = now;
      prefix = new Date(now * 1000).toISOString().slice(0, -4);
    }
    return `${prefix}${String(ms - now * 1000).padStart(3, "0")}Z`;
  };
}

function delimiterNode(common: Common): XmlNode | null {
  return common.delimiter === "" ? null : ["Delimiter", common.encode(common.delimiter)];
}

export async function listObjectsV1(call: Call, common: Common): Promise<S3Reply> {
  const marker = call.query.get("marker") ?? "";
  const after = behindMarker(marker, common);
  const page = await objectPage(call, common, after, { ownerXml: await ownerXmlOf(call), hasMetadata: false });

  return xmlReply(
    200,
    xmlListing(
      "ListBucketResult",
      [
        ["Name", call.bucket],
        ["Prefix", common.encode(common.prefix)],
        ["Marker", common.encode(marker)],
        page.isTruncated ? ["NextMarker", common.encode(page.nextAfter)] : null,
        ["MaxKeys", common.maxKeys],
        delimiterNode(common),
        ["IsTruncated", page.isTruncated],
      ],
      page.xml,
      [common.encodingNode],
    ),
  );
}

export async function listObjectsV2(call: Call, common: Common): Promise<S3Reply> {
  const token = call.query.get("continuation-token");
  const startAfter = call.query.get("start-after") ?? "";
  const hasToken = token !== undefined && token !== ""; // an empty token counts as none
  const after = hasToken ? decodeToken(token) : startAfter;
  const ownerXml = call.query.get("fetch-owner") === "true" ? await ownerXmlOf(call) : nobody;

  const archive = requestedArchive(call, common.prefix);
  if (archive !== null) {
    await call.require(() => call.access.require(onObject("s3:GetObject", call.bucket, archive.archive)));
  }

  const page =
    archive === null
      ? await objectPage(call, common, after, { ownerXml, hasMetadata: true })
      : await memberPage(call, archive, { ...common, after, ownerXml: ownerXml("") });

  return xmlReply(
    200,
    xmlListing(
      "ListBucketResult",
      [
        ["Name", call.bucket],
        ["Prefix", common.encode(common.prefix)],
        hasToken || startAfter === "" ? null : ["StartAfter", common.encode(startAfter)],
        token === undefined ? null : ["ContinuationToken", token],
        page.isTruncated ? ["NextContinuationToken", Buffer.from(page.nextAfter, "utf8").toString("base64url")] : null,
        ["KeyCount", page.count],
        ["MaxKeys", common.maxKeys],
        delimiterNode(common),
        ["IsTruncated", page.isTruncated],
      ],
      page.xml,
      [common.encodingNode],
    ),
  );
}

async function objectPage(
  call: Call,
  common: Common,
  after: string,
  { ownerXml, hasMetadata }: { readonly ownerXml: OwnerXml; readonly hasMetadata: boolean },
): Promise<MemberPage> {
  const isLookup = common.maxKeys === 1 && after === "";
  const key = isLookup ? await keyOfSlashedPrefix(call, common.prefix, "s3:ListBucket") : null;

  const { objects, commonPrefixes, isTruncated, nextAfter } = await listObjects(call.objects, {
    bucket: call.bucket,
    prefix: key ?? common.prefix,
    delimiter: common.delimiter,
    after,
    maxKeys: common.maxKeys,
    signal: call.request.signal,
  });

  const metadata = hasMetadata ? await listedMetadata(call, objects) : () => "";
  const write = objectWriter(common, { owner: ownerXml, metadata });
  if (key !== null) {
    const found = objects.filter((object) => object.key === key);
    const entries = found.map((object, i) => write({ ...object, key: common.prefix }, i));
    return { xml: entries.join(""), count: entries.length, isTruncated: false, nextAfter: "" };
  }

  const content = { entries: objects, commonPrefixes, encode: common.encode };
  const { xml, count, cut } = await pageXml(call.signal, content, write);
  return { xml, count, isTruncated: isTruncated || cut !== null, nextAfter: cut?.name ?? nextAfter };
}

/** Decodes a continuation token, which is the last name of the previous page in base64url. Throws InvalidArgument. */
export function decodeToken(token: string): string {
  const text = Buffer.from(token, "base64url").toString("utf8");
  if (text === "" || Buffer.from(text, "utf8").toString("base64url") !== trimEndOf(token, "=")) {
    throw new WireError("InvalidArgument", "The continuation token provided is incorrect", {
      argumentName: "continuation-token",
    });
  }
  return text;
}

export async function listObjectVersions(call: Call, common: Common): Promise<S3Reply> {
  const keyMarker = call.query.get("key-marker") ?? "";
  const versionIdMarker = call.query.get("version-id-marker") ?? "";
  if (keyMarker === "" && versionIdMarker !== "") {
    throw new WireError("InvalidArgument", "A version-id marker cannot be specified without a key marker.", {
      argumentName: "version-id-marker",
      argumentValue: versionIdMarker,
    });
  }

  const page = await listVersions(call.objects, {
    bucket: call.bucket,
    prefix: common.prefix,
    delimiter: common.delimiter,
    keyMarker,
    versionIdMarker,
    maxKeys: common.maxKeys,
    signal: call.request.signal,
  });

  const extras = { owner: await ownerXmlOf(call), metadata: await listedMetadata(call, page.versions) };
  const content = { entries: page.versions, commonPrefixes: page.commonPrefixes, encode: common.encode };
  const { xml, cut } = await pageXml(call.signal, content, versionWriter(common, extras));

  const isTruncated = page.isTruncated || cut !== null;
  const nextVersionId = cut === null ? page.nextVersionIdMarker : (cut.entry?.version.versionId ?? "");
  return xmlReply(
    200,
    xmlListing(
      "ListVersionsResult",
      [
        ["Name", call.bucket],
        ["Prefix", common.encode(common.prefix)],
        ["KeyMarker", common.encode(keyMarker)],
        ["VersionIdMarker", versionIdMarker],
        isTruncated ? ["NextKeyMarker", common.encode(cut?.name ?? page.nextKeyMarker)] : null,
        isTruncated && nextVersionId !== "" ? ["NextVersionIdMarker", nextVersionId] : null,
        ["MaxKeys", common.maxKeys],
        delimiterNode(common),
        ["IsTruncated", isTruncated],
      ],
      xml,
      [common.encodingNode],
    ),
  );
}

function versionWriter(common: Common, xml: EntryExtras): (object: ListedObject, index: number) => string {
  const isoOf = isoDates();
  return ({ key, isLatest, version }, index) => {
    const head = `<Key>${escapeXml(common.encode(key))}</Key><VersionId>${version.versionId}</VersionId><IsLatest>${isLatest}</IsLatest>`;
    return version.isDeleteMarker
      ? `<DeleteMarker>${head}<LastModified>${isoOf(version.modTimeMs)}</LastModified>${xml.owner("")}</DeleteMarker>`
      : `<Version>${head}${shown(version, isoOf)}${xml.owner(version.owner)}<StorageClass>${escapeXml(version.storageClass)}</StorageClass>${xml.metadata(index)}</Version>`;
  };
}
