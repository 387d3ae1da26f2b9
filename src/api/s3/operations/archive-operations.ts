/**
 * GetObject, HeadObject and ListObjectsV2 for members of a zip archive. Source: docs/reference/s3.md §4.21.
 */

import { escapeXml } from "#base/core/formats/xml.ts";
import type { Header } from "#base/http/response.ts";
import { findMember, listMembers, openMember } from "#domain/object/archive/zip-archive.ts";
import { pressureAware } from "#domain/object/coding/pressure-aware-content.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import type { OpenedObject } from "#domain/object/context/types.ts";
import { openObject } from "#domain/object/get-object.ts";
import type { RequestedArchive } from "../call/archive-key.ts";
import { type Call, pausesOf } from "../call/call.ts";
import { readingKeyFrom } from "../call/encryption-headers.ts";
import { conditionsFrom, httpDate, isoDate, refuseUnsupported, versionIdFrom } from "../call/headers.ts";
import { contentTypeOf } from "../wire/content-types.ts";
import { pageXml } from "../wire/page-xml.ts";
import { WireError } from "../wire/wire-error.ts";
import { publishAccess, recordRead } from "./event-operations.ts";

/**
 * Serves GET or HEAD of a member. Modification time, version and conditions are those of the archive. Members have no
 * ETag.
 */
export async function serveMember(
  call: Call,
  { archive, inner }: RequestedArchive,
  deps: { readonly withBody: boolean; readonly overrideHeaders: (headers: Header[]) => void },
): Promise<null> {
  refuseUnsupported(call);
  if (call.query.get("partNumber")) {
    throw new WireError("InvalidPartNumber", "Members of an archive have no part numbers.");
  }
  if (call.request.headers.get("range")) {
    throw new WireError("InvalidRange", "Ranges of archive members are not supported.");
  }

  await using opened = await openObject(call.objects, {
    bucket: call.bucket,
    key: archive,
    versionId: versionIdFrom(call.query.get("versionId")),
    customerKey: readingKeyFrom(call),
    conditions: conditionsFrom(call),
  });

  const stored = pressureAware(opened, call.objects.transforms, call.signal);
  const member = await findMember(stored, inner, pausesOf(call), call.objects.transforms.members);
  if (member === null) throw new ObjectError("NoSuchKey", "The specified key does not exist.");
  publishAccess(call, deps.withBody ? "Get" : "Head", opened.info);

  const headers: Header[] = [
    ["Last-Modified", httpDate(opened.info.modTimeNs)],
    ["Content-Type", contentTypeOf(inner)],
  ];
  deps.overrideHeaders(headers);
  headers.push(...call.commonHeaders);

  if (!deps.withBody) {
    call.response.start(200, headers, member.sizeBytes);
    await call.response.end();
    return null;
  }

  const budget = { pool: call.objects.transforms.unpackBlocks, client: call.signal.client };
  await using content = await openMember(call.objects, stored, member, budget);
  const sink = call.response.start(200, headers, member.sizeBytes);
  for (let chunk = await content.next(); chunk !== null; chunk = await content.next()) await sink.write(chunk);
  await call.response.end();
  return null;
}

export interface MemberPage {
  readonly xml: string;
  readonly count: number;
  readonly isTruncated: boolean;
  /** Name after which the next page begins. */
  readonly nextAfter: string;
}

/** Lists members of an archive. As in MinIO, the listing is empty if the archive does not exist. */
export async function memberPage(
  call: Call,
  { archive, inner }: RequestedArchive,
  how: {
    readonly delimiter: string;
    readonly after: string;
    readonly maxKeys: number;
    readonly encode: (text: string) => string;
    readonly ownerXml: string;
  },
): Promise<MemberPage> {
  await bucketOf(call.objects, call.bucket);
  await using opened = await openForListing(call, archive);
  if (opened === null) return { xml: "", count: 0, isTruncated: false, nextAfter: "" };
  recordRead(call, opened.info);

  const below = `${archive}/`;
  const request = { prefix: inner, delimiter: how.delimiter, after: memberAfter(how.after, below), limit: how.maxKeys };
  const stored = pressureAware(opened, call.objects.transforms, call.signal);
  const { members, isTruncated } = await listMembers(stored, request, pausesOf(call));

  const modified = isoDate(opened.info.modTimeNs);
  const named = members.map(({ name, sizeBytes }) => ({ key: below + name, sizeBytes }));
  const entries = named.filter(({ sizeBytes }) => sizeBytes !== null);
  const commonPrefixes = named.filter(({ sizeBytes }) => sizeBytes === null).map(({ key }) => key);
  const { xml, count, cut } = await pageXml(
    call.signal,
    { entries, commonPrefixes, encode: how.encode },
    ({ key, sizeBytes }) =>
      `<Contents><Key>${escapeXml(how.encode(key))}</Key><LastModified>${modified}</LastModified><ETag></ETag><Size>${sizeBytes}</Size>${how.ownerXml}<StorageClass>STANDARD</StorageClass></Contents>`,
  );

  return { xml, count, isTruncated: isTruncated || cut !== null, nextAfter: cut?.name ?? named.at(-1)?.key ?? below };
}

/** Sorts after every name. */
const AFTER_ALL = "\u{10ffff}".repeat(4);

/** Translates a marker of the bucket's listing to one within the archive, whose members' keys begin with `below`. */
function memberAfter(after: string, below: string): string {
  if (after.startsWith(below)) return after.slice(below.length);
  return after < below ? "" : AFTER_ALL;
}

async function openForListing(call: Call, archive: string): Promise<OpenedObject | null> {
  const request = { bucket: call.bucket, key: archive, conditions: {} };
  try {
    return await openObject(call.objects, { ...request, customerKey: readingKeyFrom(call) });
  } catch (error) {
    if (error instanceof ObjectError && (error.code === "NoSuchKey" || error.code === "DeleteMarker")) return null;
    throw error;
  }
}
