/**
 * Operations on objects: put, append, get, head, copy, delete. Source: docs/reference/s3.md §4.2 to §4.8.
 */

import { OperatingError } from "#base/core/errors.ts";
import { excerptOf } from "#base/core/formats/excerpt.ts";
import { forEachLimit } from "#base/core/map-limit.ts";
import { type Header, type HeaderList, headerValue } from "#base/http/response.ts";
import { appendObject as append } from "#domain/object/append-object.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { checkKey } from "#domain/object/context/names.ts";
import type {
  AcceptedWrite,
  Conditions,
  CopySource,
  DeleteObjectRequest,
  NewMetadata,
  OpenedObject,
  PutObjectResult,
  VersionInfo,
} from "#domain/object/context/types.ts";
import { copyObject as copy } from "#domain/object/copy-object.ts";
import {
  type DeletionOutcome,
  deleteVersions,
  deleteObject as remove,
  type VersionDeletion,
} from "#domain/object/delete-object.ts";
import { deletePrefix } from "#domain/object/delete-prefix.ts";
import { openObject } from "#domain/object/get-object.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import { putObject as put } from "#domain/object/put-object.ts";
import { accessOf } from "../auth/access-facts.ts";
import { requestedArchive } from "../call/archive-key.ts";
import { type Call, type HeaderValues, pausesOf, reply, type S3Reply, xmlReply } from "../call/call.ts";
import type { EarlyResponse } from "../call/early-response.ts";
import { customerKeyFrom, encryptionFrom, encryptionHeaders, readingKeyFrom } from "../call/encryption-headers.ts";
import {
  type ByteRange,
  checksumHeaders,
  checksumNameFrom,
  conditionsFrom,
  copySourceOf,
  httpDate,
  isoDate,
  metadataFrom,
  newMetadata,
  objectHeaders,
  partNumberFrom,
  quoted,
  rangeFrom,
  redirectLocationFrom,
  refuseUnsupported,
  shownValue,
  storageClassFrom,
  taggingFrom,
  versionIdFrom,
  versionIdHeader,
  WRITE_OFFSET,
} from "../call/headers.ts";
import { lockFrom } from "../call/lock-headers.ts";
import { refuseChosenVersion } from "../call/replica.ts";
import { readXmlRequest, requestBody } from "../call/request-body.ts";
import { isVeeamDocument, veeamDocument } from "../call/veeam-documents.ts";
import { requireKept } from "../rights/append-rights.ts";
import { isBypassRequested, onObject, requireDeletion } from "../rights/authorize.ts";
import { errorCodeOf, errorMessageOf } from "../wire/error-reply.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import { child, childrenOf, childText, type XmlNode, xmlDocument, xmlInPieces } from "../wire/xml.ts";
import { aclOfNewVersion } from "./acl-operations.ts";
import { serveMember } from "./archive-operations.ts";
import { publishAccess, recordRead } from "./event-operations.ts";
import { expirationHeader } from "./lifecycle-operations.ts";
import { readThrough } from "./read-through.ts";

const DELETE_DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;
/** A DeleteResult that repeats more of its request is sent in pieces. Escaping can make it five times as long. */
const ECHOED_CHARACTERS_MAX = 128 * 1024;
const DELETE_KEYS_MAX = 1000;
const DELETES_AT_ONCE = 16;

export async function putObject(call: Call): Promise<S3Reply> {
  const metadata = newMetadata(call);
  const internal = await aclOfNewVersion(call);
  const result = await put(call.objects, newObject(call, metadata, internal));
  return reply(200, putHeaders(result));
}

export async function appendObject(call: Call): Promise<S3Reply> {
  const metadata = newMetadata(call, true);
  const value = call.parameter(WRITE_OFFSET) ?? "";
  const offset = Number(value);
  if (!/^\d{1,16}$/.test(value) || !Number.isSafeInteger(offset)) {
    throw invalidArgument("The write offset is not a number of bytes.", WRITE_OFFSET, value);
  }

  const internal = await aclOfNewVersion(call);
  const authorizeKept = (current: VersionInfo): Promise<void> => requireKept(call, current);
  const result = await append(call.objects, { ...newObject(call, metadata, internal), offset, authorizeKept });
  return reply(200, { ...putHeaders(result), "x-amz-object-size": String(result.sizeBytes) });
}

function newObject(call: Call, metadata: NewMetadata, internal: ReadonlyMap<string, Uint8Array>) {
  return {
    bucket: call.bucket,
    key: call.key,
    by: call,
    body: requestBody(call),
    conditions: conditionsFrom(call),
    metadata: metadata.metadata,
    tagging: metadata.tagging,
    storageClass: metadata.storageClass,
    encryption: metadata.encryption,
    lock: metadata.lock,
    internal,
  };
}

function putHeaders(result: PutObjectResult): Record<string, string | null> {
  const headers = {
    ETag: quoted(result.etag),
    "x-amz-version-id": result.versionId,
    "x-amz-expiration": expirationHeader(result.expiry),
  };
  if (result.checksum !== null) Object.assign(headers, checksumHeaders(result.checksum));
  if (result.encryption !== null) Object.assign(headers, encryptionHeaders(result.encryption));
  return headers;
}

export function getObject(call: Call): Promise<S3Reply | null> {
  return isVeeamDocument(call.key) ? storedOrVeeam(call, true) : serveObject(call, true);
}

export function headObject(call: Call): Promise<S3Reply | null> {
  return isVeeamDocument(call.key) ? storedOrVeeam(call, false) : serveObject(call, false);
}

/** Serves the stored object with the key of a Veeam document, or the virtual document if there is no such object. */
async function storedOrVeeam(call: Call, withBody: boolean): Promise<S3Reply | null> {
  try {
    return await serveObject(call, withBody);
  } catch (error) {
    if (errorCodeOf(error) !== "NoSuchKey") throw error;
    return await veeamDocument(call);
  }
}

/**
 * Returns whether the response includes the tags. A replicating server asks for the tags with its HEAD, to compare them
 * with its own.
 */
async function showsTags({ request, access, bucket, key, query }: Call, info: VersionInfo): Promise<boolean> {
  if (request.headers.get("x-amz-tagging-directive") !== "ACCESS") return false;
  return await access.mayUse(onObject("s3:GetObjectTagging", bucket, key, query.get("versionId")), accessOf(info));
}

async function serveObject(call: Call, withBody: boolean): Promise<S3Reply | null> {
  const archive = requestedArchive(call, call.key);
  if (archive !== null) {
    return await serveMember(call, archive, { withBody, overrideHeaders: (headers) => overrideHeaders(call, headers) });
  }

  refuseUnsupported(call);
  refuseOverridesOfAnonymous(call);
  const partNumber = requestedPart(call);

  let found: OpenedObject;
  try {
    found = await openObject(call.objects, {
      bucket: call.bucket,
      key: call.key,
      versionId: versionIdFrom(call.query.get("versionId")),
      customerKey: readingKeyFrom(call),
      conditions: conditionsFrom(call),
      withoutContent: !withBody,
    });
  } catch (error) {
    return await readThrough(call, error, withBody ? "GET" : "HEAD", (headers) => overrideHeaders(call, headers));
  }
  await using opened = found;

  const { info } = opened;
  const headers = objectHeaders(info);
  if (opened.isVersioned && info.versionId === "null") headers.push(["x-amz-version-id", "null"]);
  if (info.tagging !== "" && (await showsTags(call, info))) headers.push(["x-amz-tagging", info.tagging]);
  const expiration = expirationHeader(opened.expiry);
  if (expiration !== null) headers.push(["x-amz-expiration", expiration]);

  const part = partNumber === null ? null : partOf(info, partNumber);
  const range = part ?? requestedRange(call, info);
  const length = range === null ? info.sizeBytes : range.last - range.first + 1;
  if (range !== null && length > 0) {
    headers.push(["Content-Range", `bytes ${range.first}-${range.last}/${info.sizeBytes}`]);
  }
  if (part !== null && info.isMultipart) headers.push(["x-amz-mp-parts-count", String(info.parts.length)]);

  if (call.parameter("x-amz-checksum-mode")?.toUpperCase() === "ENABLED") {
    addChecksum(info, headers, { length, part: part?.index ?? null });
  }

  overrideHeaders(call, headers);
  for (const header of call.commonHeaders) headers.push(header);

  const status = range === null ? 200 : 206;
  try {
    if (withBody) {
      await sendContent(call, opened, { status, headers, offset: range?.first ?? 0, length });
    } else {
      call.response.start(status, headers, length);
      await call.response.end();
    }
  } finally {
    // Also for a client that disconnects before the last byte, which has got nearly all.
    if (call.response.headSent) publishAccess(call, withBody ? "Get" : "Head", info);
  }
  return null;
}

/**
 * Returns the range that the client asks for. The range is ignored if `If-Range` names another state of the object,
 * because the client would join parts of two states (RFC 9110 §13.1.5).
 */
function requestedRange(call: Call, info: VersionInfo): ByteRange | null {
  const { headers } = call.request;
  const range = headers.get("range");
  if (range === undefined) return null;

  const ifRange = headers.get("if-range");
  const isSame = !ifRange || ifRange === quoted(info.etag) || ifRange === httpDate(info.modTimeNs);
  return isSame ? rangeFrom(range, info.sizeBytes) : null;
}

interface ContentToSend {
  readonly status: number;
  readonly headers: HeaderList;
  readonly offset: number;
  readonly length: number;
}

function sendContent(call: Call, opened: OpenedObject, what: ContentToSend): Promise<void> {
  const { inline } = opened;
  if (inline === null) return streamContent(call, opened, what);
  const isWhole = what.length === inline.length;
  const bytes = isWhole ? inline : inline.subarray(what.offset, what.offset + what.length);
  return call.response.send(what.status, what.headers, bytes);
}

async function streamContent(call: Call, opened: OpenedObject, what: ContentToSend): Promise<void> {
  const { offset, length } = what;
  call.response.start(what.status, what.headers, length);
  await call.response.stream((sink, from) => opened.stream(sink, offset + from, length - from));
  await call.response.end();
}

function requestedPart(call: Call): number | null {
  const value = call.query.get("partNumber");
  if (!value) return null;
  if (call.request.headers.get("range")) {
    throw new WireError("InvalidRequest", "Cannot specify both Range header and partNumber query parameter.");
  }
  return partNumberFrom(value);
}

/**
 * Returns the byte range of the part that was uploaded with this number. As on MinIO, 1 is the first part whatever its
 * number: clients ask for it to learn how many there are. Throws InvalidPartNumber.
 */
function partOf(info: VersionInfo, number: number): { first: number; last: number; index: number } {
  let first = 0;
  for (const [index, part] of info.parts.entries()) {
    if (part.number === number || number === 1) return { first, last: first + part.sizeBytes - 1, index };
    first += part.sizeBytes;
  }
  throw new WireError("InvalidPartNumber", "The requested partnumber is not satisfiable.");
}

/**
 * Adds the checksum of the bytes that are sent, if it is known: that of the whole object, or of one part of a
 * composite.
 */
function addChecksum(
  { checksum, sizeBytes, partChecksums }: VersionInfo,
  headers: Header[],
  sent: { readonly length: number; readonly part: number | null },
): void {
  if (checksum === null) return;

  const { algorithm, type } = checksum;
  const value = sent.part !== null && type === "COMPOSITE" ? partChecksums[sent.part] : undefined;
  if (value !== undefined) headers.push(...Object.entries(checksumHeaders({ algorithm, type, value })));
  else if (sent.length === sizeBytes) headers.push(...Object.entries(checksumHeaders(checksum)));
}

const OVERRIDES: Readonly<Record<string, string>> = {
  "response-content-type": "Content-Type",
  "response-content-language": "Content-Language",
  "response-expires": "Expires",
  "response-cache-control": "Cache-Control",
  "response-content-disposition": "Content-Disposition",
  "response-content-encoding": "Content-Encoding",
};

/**
 * Refuses, with InvalidRequest, an anonymous request that overrides how browsers show the content: anyone could make a
 * link that runs the content as a page. AWS refuses all overrides. Links that force a download are harmless, and common
 * with MinIO.
 */
function refuseOverridesOfAnonymous(call: Call): void {
  const { identity, query } = call;
  if (identity.authType !== "") return;

  const mayShow = !/^attachment\s*(?:;|$)/i.test(query.get("response-content-disposition") || "attachment");
  if (mayShow || query.get("response-content-type") || query.get("response-content-encoding")) {
    throw new WireError(
      "InvalidRequest",
      "Request specific response headers cannot be used for anonymous GET requests.",
    );
  }
}

function overrideHeaders(call: Call, headers: Header[]): void {
  if (call.query.size === 0) return;
  for (const [parameter, name] of Object.entries(OVERRIDES)) {
    const value = call.query.get(parameter);
    if (!value) continue;

    // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
    if (/[\u0000-\u0008\u000a-\u001f\u007f]/.test(value)) {
      throw invalidArgument(`${parameter} contains characters that are not allowed in headers.`, parameter, value);
    }

    const bytes = Buffer.from(value, "utf8").toString("latin1"); // headers are sent as one byte for each character
    const at = headers.findIndex(([n]) => n === name);
    if (at >= 0) headers[at] = [name, bytes];
    else headers.push([name, bytes]);
  }
}

export function sourceOf(call: Call): CopySource {
  return {
    ...copySourceOf(call),
    conditions: conditionsFrom(call, "x-amz-copy-source-"),
    customerKey: customerKeyFrom(call, "copy-source"),
    onOpened: (info) => recordRead(call, info),
  };
}

export async function copyObject(call: Call): Promise<S3Reply> {
  refuseUnsupported(call);
  refuseChosenVersion(call);

  const given = metadataFrom(call); // checked even if the directive is COPY
  const internal = await aclOfNewVersion(call);
  const result = await copy(call.objects, {
    internal,
    bucket: call.bucket,
    key: call.key,
    by: call,
    source: sourceOf(call),
    encryption: encryptionFrom(call),
    conditions: conditionsFrom(call),
    replaceMetadata: isReplaced(call, "metadata") ? given : null,
    redirectLocation: redirectLocationFrom(call),
    replaceTagging: isReplaced(call, "tagging") ? taggingFrom(call.parameter("x-amz-tagging")) : null,
    storageClass: storageClassFrom(call),
    checksumAlgorithm: checksumNameFrom(call.parameter("x-amz-checksum-algorithm")),
    lock: lockFrom(call),
    onAccepted: (write) => call.keepAlive(writeHeaders(write)),
  });

  const isWanted = call.parameter("x-amz-checksum-algorithm") !== undefined || result.sourceHasChecksum;
  const shown: XmlNode[] =
    isWanted && result.checksum !== null
      ? [
          [`Checksum${result.checksum.algorithm}`, shownValue(result.checksum)],
          ["ChecksumType", result.checksum.type],
        ]
      : [];
  const document = xmlDocument("CopyObjectResult", [
    ["LastModified", isoDate(result.modTimeNs)],
    ["ETag", quoted(result.etag)],
    ...shown,
  ]);
  return xmlReply(200, document, {
    ...writeHeaders(result),
    ETag: quoted(result.etag), // as on MinIO
    "x-amz-expiration": expirationHeader(result.expiry),
  });
}

/** Whether a copy takes its metadata or its tags from the request instead of the source. */
function isReplaced(call: Call, what: "metadata" | "tagging"): boolean {
  const name = `x-amz-${what}-directive`;
  const value = call.parameter(name) ?? "COPY";
  if (value !== "COPY" && value !== "REPLACE") throw invalidArgument(`Unknown ${what} directive.`, name, value);
  return value === "REPLACE";
}

/** Returns the headers of a copy or of a completed upload that are known before the data are written. */
export function writeHeaders({ versionId, sourceVersionId, encryption }: AcceptedWrite): HeaderValues {
  return {
    "x-amz-version-id": versionId,
    "x-amz-copy-source-version-id": sourceVersionId,
    ...encryptionHeaders(encryption),
  };
}

export async function deleteObject(call: Call): Promise<S3Reply> {
  if (call.request.headers.get("x-minio-force-delete") === "true") return await deleteBelow(call);

  const versionId = versionIdFrom(call.query.get("versionId"));
  const result = await remove(call.objects, {
    bucket: call.bucket,
    key: call.key,
    by: call,
    conditions: conditionsOfDelete(call),
    bypassGovernance: isBypassRequested(call),
    ...(versionId === undefined ? {} : { versionId }),
  });

  return reply(204, {
    "x-amz-version-id": result.versionId,
    "x-amz-delete-marker": result.isDeleteMarker ? "true" : null,
  });
}

/** Deletes all versions of the key and of all keys below it. This is MinIO's extension. */
async function deleteBelow(call: Call): Promise<S3Reply> {
  if (hasObjectLock(await bucketOf(call.objects, call.bucket))) {
    throw invalidArgument(
      "force-delete is forbidden on Object Locking enabled buckets",
      "x-minio-force-delete",
      "true",
    );
  }

  await deletePrefix(call.objects, {
    bucket: call.bucket,
    key: call.key,
    by: call,
    authorize: (key, versionId) => call.callerFor(() => requireDeletion(call, key, versionId)),
  });
  return reply(204);
}

function conditionsOfDelete(call: Call): Conditions {
  const size = call.parameter("x-amz-if-match-size");
  const time = call.parameter("x-amz-if-match-last-modified-time");
  const common = conditionsFrom(call);
  return size === undefined && time === undefined ? common : { ...common, ...deleteConditions(size, time) };
}

/** Parses the conditions that only deletes have. Size is in bytes, and both are text. */
function deleteConditions(size: string | undefined, time: string | undefined): Conditions {
  const bytes = Number(size);
  const ms = Date.parse(time ?? "");

  if (size !== undefined && !/^\d{1,15}$/.test(size)) {
    throw invalidArgument("The size of a condition is not valid.", "x-amz-if-match-size", size);
  }
  if (time !== undefined && Number.isNaN(ms)) {
    throw invalidArgument("The time of a condition is not valid.", "x-amz-if-match-last-modified-time", time);
  }

  return {
    ...(size === undefined ? {} : { ifMatchSizeBytes: bytes }),
    ...(time === undefined ? {} : { ifMatchModTimeMs: ms }),
  };
}

export async function deleteObjects(call: Call): Promise<S3Reply | null> {
  const root = await readXmlRequest(call, DELETE_DOCUMENT_BYTES_MAX, "Delete");
  const requested = childrenOf(root, "Object");
  if (requested.length === 0 || requested.length > DELETE_KEYS_MAX) {
    throw new WireError("MalformedXML", `Between 1 and ${DELETE_KEYS_MAX} keys may be deleted at once.`);
  }

  const bucket = await call.objects.buckets.get(call.bucket);
  if (bucket === null) throw new ObjectError("NoSuchBucket", "The specified bucket does not exist");

  call.keepAlive();
  const quiet = childText(root, "Quiet") === "true";
  const pause = pausesOf(call);
  const entries = requested.map(deleteEntryOf);
  call.namedObjects = entries;

  const outcomes = new Map<DeleteEntry, DeletionOutcome>();
  // Entries that name versions of one key share a commit.
  const groups = Map.groupBy(entries, (entry) => (entry.versionText === "" ? entry : entry.key)).values();
  await forEachLimit(groups, DELETES_AT_ONCE, (group) => deleteGroup(call, group, { outcomes, pause }));

  const results = entries.map((entry) => deleteResultXml(entry, outcomes.get(entry) as DeletionOutcome, quiet));
  const characters = entries.reduce((sum, { key, versionText }) => sum + key.length + versionText.length, 0);
  if (characters <= ECHOED_CHARACTERS_MAX) return xmlReply(200, xmlDocument("DeleteResult", results));

  await (call.earlyResponse as EarlyResponse).finishInPieces(xmlInPieces("DeleteResult", results));
  return null;
}

interface DeleteEntry {
  readonly key: string;
  /** "" = no version is named. */
  readonly versionText: string;
  readonly etag: string | undefined;
  readonly size: string | undefined;
  readonly time: string | undefined;
}

function deleteEntryOf(item: Parameters<typeof childText>[0]): DeleteEntry {
  return {
    key: child(item, "Key")?.text ?? "",
    versionText: childText(item, "VersionId") ?? "",
    etag: childText(item, "ETag"),
    size: childText(item, "Size"),
    time: childText(item, "LastModifiedTime"),
  };
}

/** Deletes one entry, or several versions of one key, and notes the outcome of each entry. */
async function deleteGroup(
  call: Call,
  group: readonly DeleteEntry[],
  { outcomes, pause }: { readonly outcomes: Map<DeleteEntry, DeletionOutcome>; readonly pause: () => unknown },
): Promise<void> {
  const batch = new Map<VersionDeletion, DeleteEntry>();
  for (const entry of group) {
    await pause(); // evaluating a policy for each entry takes time
    try {
      const request = await authorizedDeletion(call, entry);
      const { versionId } = request;
      if (group.length > 1 && versionId !== undefined) batch.set({ ...request, versionId }, entry);
      else outcomes.set(entry, await remove(call.objects, request));
    } catch (error) {
      if (!(error instanceof OperatingError)) throw error;
      outcomes.set(entry, error);
    }
  }

  if (batch.size === 0) return;

  const deleted = await deleteVersions(call.objects, [...batch.keys()]);
  for (const [request, outcome] of deleted) outcomes.set(batch.get(request) as DeleteEntry, outcome);
}

async function authorizedDeletion(call: Call, entry: DeleteEntry): Promise<DeleteObjectRequest> {
  const versionId = knownVersion(entry.versionText);
  const conditions = {
    ...(entry.etag === undefined ? {} : { ifMatch: [entry.etag.replaceAll('"', "")] }),
    ...deleteConditions(entry.size, entry.time),
  };

  const key = call.keyOf(entry.key);
  checkKey(key);
  const by = await call.callerFor(() => requireDeletion(call, key, versionId, entry.etag));

  const version = versionId === undefined ? {} : { versionId };
  return { bucket: call.bucket, key, by, conditions, bypassGovernance: isBypassRequested(call), ...version };
}

function deleteResultXml(entry: DeleteEntry, outcome: DeletionOutcome, quiet: boolean): XmlNode | null {
  const key = excerptOf(entry.key);
  const versionText = excerptOf(entry.versionText);
  const version: XmlNode | null = versionText === "" ? null : ["VersionId", versionText];
  if (outcome instanceof OperatingError) {
    return ["Error", [["Code", errorCodeOf(outcome)], ["Message", errorMessageOf(outcome)], ["Key", key], version]];
  }
  if (quiet) return null;

  const marker: XmlNode[] = outcome.isDeleteMarker
    ? [
        ["DeleteMarker", true],
        ["DeleteMarkerVersionId", outcome.versionId ?? "null"],
      ]
    : [];
  return ["Deleted", [["Key", key], version, ...marker]];
}

function knownVersion(text: string): string | undefined {
  try {
    return versionIdFrom(text);
  } catch (cause) {
    throw new ObjectError("NoSuchVersion", "The specified version does not exist.", {}, { cause });
  }
}

/** Returns the headers that responses with status 304 and 412 need. */
export function validatorHeaders(info: VersionInfo): [string, string][] {
  const headers: [string, string][] = [
    ["ETag", quoted(info.etag)],
    ["Last-Modified", httpDate(info.modTimeNs)],
  ];

  const id = versionIdHeader(info);
  if (id !== null) headers.push(["x-amz-version-id", id]);
  for (const name of ["cache-control", "expires"]) {
    const value = info.metadata.get(name);
    if (value !== undefined) headers.push([name === "expires" ? "Expires" : "Cache-Control", headerValue(value)]);
  }
  return headers;
}
