/**
 * ListObjects, ListObjectsV2 and ListObjectVersions. Source: docs/s3.md §4.3.
 */
import { trimEndOf } from "#base/core/formats/trim.ts";
import { escapeXml } from "#base/core/formats/xml.ts";
import type { ListedObject } from "#domain/object/context/types.ts";
import { behindMarker, listObjects, listVersions } from "#domain/object/list-objects.ts";
import { requestedArchive } from "../call/archive-key.ts";
import { type Call, type S3Reply, xmlReply } from "../call/call.ts";
import { integerFrom, queryEscape } from "../call/headers.ts";
import { onObject } from "../rights/authorize.ts";
import { listedMetadata } from "../rights/listed-metadata.ts";
import { type OwnerXml, ownerXmlOf } from "../rights/owners.ts";
import { WireError } from "../wire/wire-error.ts";
import { type XmlNode, xmlListing } from "../wire/xml.ts";
import { type MemberPage, memberPage } from "./archive-operations.ts";

const KEYS_MAX = 1000;

export interface Common {
  readonly prefix: string;
  readonly delimiter: string;
  readonly maxKeys: number;
  /** Encodes a name if the client asked for encoding. */
  readonly encode: (text: string) => string;
  readonly encodingNode: XmlNode | null;
}

/** Parses the parameters that all listings share. `maxName` is the name of the one that limits the page. */
export function commonParameters(call: Call, maxName = "max-keys"): Common {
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

/** Encodes a name by URL rules. A space becomes %20, because some clients do not decode "+". */
function encodeKey(text: string): string {
  return queryEscape(text).replaceAll("+", "%20").replaceAll("%2F", "/").replaceAll("%2A", "*");
}

const nobody: OwnerXml = () => "";

interface EntryExtras {
  readonly owner: OwnerXml;
  /** XML for each entry of the page, in its order. */
  readonly metadata: readonly string[];
}

function contents(page: readonly ListedObject[], common: Common, xml: EntryExtras): string {
  const isoOf = isoDates();
  let out = "";
  for (const [i, { key, version }] of page.entries()) {
    const name = escapeXml(common.encode(key));
    const storageClass = escapeXml(version.storageClass);
    out += `<Contents><Key>${name}</Key>${shown(version, isoOf)}${xml.owner(version.owner)}<StorageClass>${storageClass}</StorageClass>${xml.metadata[i] ?? ""}</Contents>`;
  }
  return out;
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

function prefixes(common: Common, list: readonly string[]): string {
  return list
    .map((prefix) => `<CommonPrefixes><Prefix>${escapeXml(common.encode(prefix))}</Prefix></CommonPrefixes>`)
    .join("");
}

function delimiterNode(common: Common): XmlNode | null {
  return common.delimiter === "" ? null : ["Delimiter", common.encode(common.delimiter)];
}

export async function listObjectsV1(call: Call): Promise<S3Reply> {
  const common = commonParameters(call);
  const marker = call.query.get("marker") ?? "";
  const page = await listObjects(call.objects, {
    bucket: call.bucket,
    prefix: common.prefix,
    delimiter: common.delimiter,
    after: behindMarker(marker, common),
    maxKeys: common.maxKeys,
    signal: call.request.signal,
  });

  const owner = await ownerXmlOf(call);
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
      contents(page.objects, common, { owner, metadata: [] }) + prefixes(common, page.commonPrefixes),
      [common.encodingNode],
    ),
  );
}

export async function listObjectsV2(call: Call): Promise<S3Reply> {
  const common = commonParameters(call);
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
      ? await objectPage(call, common, after, ownerXml)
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

async function objectPage(call: Call, common: Common, after: string, ownerXml: OwnerXml): Promise<MemberPage> {
  const { objects, commonPrefixes, isTruncated, nextAfter } = await listObjects(call.objects, {
    bucket: call.bucket,
    prefix: common.prefix,
    delimiter: common.delimiter,
    after,
    maxKeys: common.maxKeys,
    signal: call.request.signal,
  });

  const metadata = await listedMetadata(call, objects);
  const xml = contents(objects, common, { owner: ownerXml, metadata }) + prefixes(common, commonPrefixes);
  return { xml, count: objects.length + commonPrefixes.length, isTruncated, nextAfter };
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

export async function listObjectVersions(call: Call): Promise<S3Reply> {
  const common = commonParameters(call);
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

  const xml: EntryExtras = { owner: await ownerXmlOf(call), metadata: await listedMetadata(call, page.versions) };
  return xmlReply(
    200,
    xmlListing(
      "ListVersionsResult",
      [
        ["Name", call.bucket],
        ["Prefix", common.encode(common.prefix)],
        ["KeyMarker", common.encode(keyMarker)],
        ["VersionIdMarker", versionIdMarker],
        page.isTruncated ? ["NextKeyMarker", common.encode(page.nextKeyMarker)] : null,
        page.isTruncated && page.nextVersionIdMarker !== "" ? ["NextVersionIdMarker", page.nextVersionIdMarker] : null,
        ["MaxKeys", common.maxKeys],
        delimiterNode(common),
        ["IsTruncated", page.isTruncated],
      ],
      versions(page.versions, common, xml) + prefixes(common, page.commonPrefixes),
      [common.encodingNode],
    ),
  );
}

function versions(page: readonly ListedObject[], common: Common, xml: EntryExtras): string {
  const isoOf = isoDates();
  let out = "";
  for (const [i, { key, isLatest, version }] of page.entries()) {
    const head = `<Key>${escapeXml(common.encode(key))}</Key><VersionId>${version.versionId}</VersionId><IsLatest>${isLatest}</IsLatest>`;
    out += version.isDeleteMarker
      ? `<DeleteMarker>${head}<LastModified>${isoOf(version.modTimeMs)}</LastModified>${xml.owner("")}</DeleteMarker>`
      : `<Version>${head}${shown(version, isoOf)}${xml.owner(version.owner)}<StorageClass>${escapeXml(version.storageClass)}</StorageClass>${xml.metadata[i] ?? ""}</Version>`;
  }
  return out;
}
