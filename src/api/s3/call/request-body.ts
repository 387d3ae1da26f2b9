/**
 * Reads and verifies the body of a request: payload hash, Content-MD5, and a checksum in a header or trailer. The
 * object layer learns the length before the first byte and which digests it must compute. It calls `verify` with these
 * after the last byte. Throws WireError. Source: docs/reference/s3.md §2.7, §3.2.
 */

import {
  CHECKSUM_ALGORITHMS,
  type ChecksumAlgorithm,
  ChecksumError,
  type ChecksumName,
  checksumAlgorithmOfHeader,
  checksumFromBase64,
  DIGEST,
} from "#base/codec/checksum.ts";
import { assert } from "#base/core/assert.ts";
import { parsedBytesOf } from "#base/core/formats/xml-reader.ts";
import type { ByteSource, Scatter } from "#base/core/streams/byte-stream.ts";
import { readText } from "#base/core/streams/read-whole.ts";
import type { Digests, ObjectBody } from "#domain/object/context/types.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import { parseLongXml, type XmlElement } from "../wire/xml.ts";
import { ChunkedReader } from "./aws-chunked.ts";
import { type Call, pausesOf, type RawBody } from "./call.ts";
import { checksumNameFrom } from "./headers.ts";

const NO_NAMES: readonly string[] = [];
const NO_TRAILERS: ReadonlyMap<string, string> = new Map();
const CHECKSUM_HEADER = /^x-amz-checksum-(?!algorithm$|mode$|type$)/;
const HASH_INLINE_BYTES_MAX = 32 * 1024;

interface Declared {
  readonly algorithm: ChecksumAlgorithm;
  /** null if the value comes in a trailer. */
  readonly value: string | null;
}

/**
 * Returns the body for the object layer. `raw` replaces the request's own body. Throws a WireError if the headers that
 * describe the body are invalid.
 */
export function requestBody(
  call: Call,
  declared: Declared | null = declaredChecksum(call),
  raw: RawBody = ownBody(call),
): ObjectBody {
  return new CheckedBody(call, declared, raw);
}

class CheckedBody implements ObjectBody {
  readonly digests: number;
  private readonly md5: Buffer | null;
  private readonly sha256: string | null;
  private value: string | null;

  constructor(
    call: Call,
    private readonly declared: Declared | null,
    private readonly raw: RawBody,
  ) {
    const { request } = call;
    const { payload } = call.identity;
    this.md5 = contentMd5(request.headers.get("content-md5") ?? call.parameter("content-md5"));
    this.sha256 = payload.kind === "plain" ? payload.sha256 : null;
    this.value = declared?.value ?? null;
    this.digests =
      (this.sha256 === null ? 0 : DIGEST.sha256) |
      (this.md5 === null ? 0 : DIGEST.md5) |
      (declared === null ? 0 : declared.algorithm.flag);
  }

  get sizeBytes(): number {
    return this.raw.sizeBytes;
  }

  get sizeIsMax(): boolean {
    return this.raw.sizeIsMax;
  }

  get declares(): ChecksumName | null {
    return this.declared?.algorithm.name ?? null;
  }

  next(): Promise<Uint8Array | null> {
    return this.raw.next();
  }

  receive(into: Scatter, from: number): Promise<number> | null {
    return this.raw.receive?.(into, from) ?? null;
  }

  verify(digests: Digests): void {
    const { declared, md5, sha256, raw } = this;
    assert(raw.hasUnverifiedChunks !== true, "a body in chunks is read to its end before it is accepted");

    const computedSha256 = sha256 === null ? null : digests.sha256.toHex();
    if (computedSha256 !== sha256) {
      throw new WireError(
        "XAmzContentSHA256Mismatch",
        "The provided 'x-amz-content-sha256' header does not match what was computed.",
        { clientSha256: sha256, computedSha256 },
      );
    }

    if (md5 !== null && !md5.equals(digests.md5)) {
      throw new WireError("BadDigest", "The Content-MD5 you specified did not match what we received.", {
        expectedDigest: md5.toString("hex"),
        calculatedDigest: Buffer.from(digests.md5).toString("base64"),
      });
    }

    if (declared === null) return;
    this.value ??= raw.trailers?.get(declared.algorithm.header) ?? null;
    if (this.value === null) throw new WireError("MalformedTrailerError", S3_ERRORS.MalformedTrailerError.message);
    verifyChecksum(declared, this.value, digests);
  }

  checksum(): { readonly algorithm: ChecksumName; readonly value: string } | null {
    const { declared, value } = this;
    return declared === null || value === null ? null : { algorithm: declared.algorithm.name, value };
  }
}

function ownBody(call: Call): RawBody {
  const { headers, body } = call.request;
  const { payload } = call.identity;
  const sizeBytes = bodySize(call);
  if (payload.kind === "plain") return new ExactBody(body, sizeBytes);

  // No parser in C reads the bytes of a stranger, so an anonymous body offers no `receive`.
  const isAnonymous = call.identity.accessKey === null;

  // With SHA instructions, wide lanes gain nothing, so a copy and a handover would only add CPU time.
  const isBatched = payload.signed !== null && sizeBytes > HASH_INLINE_BYTES_MAX && !call.codec.hasShaInstructions;

  const chunked = new ChunkedReader({
    source: isAnonymous ? { next: () => body.next() } : body,
    codec: call.codec,
    signer: payload.signed,
    batches: isBatched ? call.objects.transforms.chunkDigests : undefined,
    trailer: payload.trailer,
    announced: announcedTrailers(headers.get("x-amz-trailer")),
    pause: pausesOf(call),
  });
  return new ExactBody(chunked, sizeBytes, chunked);
}

function verifyChecksum(declared: Declared, value: string, digests: Digests): void {
  const { algorithm } = declared;
  const given = rawChecksum(algorithm, value, declared.value === null ? "trailing header" : "header");
  if (!Buffer.from(given).equals(digests[algorithm.digest])) {
    throw new WireError("BadDigest", `The ${algorithm.name} you specified did not match the calculated checksum.`);
  }
}

/** Decodes a checksum. Throws if it is not valid for the algorithm. */
export function rawChecksum(
  algorithm: ChecksumAlgorithm,
  value: string,
  where: "header" | "trailing header" = "header",
): Uint8Array {
  try {
    return checksumFromBase64(algorithm.name, value);
  } catch (cause) {
    if (cause instanceof ChecksumError) {
      throw new WireError("InvalidRequest", `Value for ${algorithm.header} ${where} is invalid.`, {}, { cause });
    }
    throw cause;
  }
}

/**
 * Returns the checksum that the client declares for the body, in a header or a trailer. Checksums in the query of a
 * presigned URL are ignored: SDKs sign before they have the body, and put the checksum of an empty one there. Throws a
 * WireError for an unknown algorithm, a malformed value, or more than one checksum.
 */
export function declaredChecksum(call: Call): Declared | null {
  const { headers } = call.request;
  refuseUnknownChecksums(headers);

  const found: Declared[] = [];
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    const value = headers.get(algorithm.header);
    if (value === undefined || value === "") continue;
    rawChecksum(algorithm, value);
    found.push({ algorithm, value });
  }
  for (const name of announcedTrailers(headers.get("x-amz-trailer"))) {
    const algorithm = checksumAlgorithmOfHeader(name);
    if (algorithm !== undefined) found.push({ algorithm, value: null });
  }

  if (found.length > 1) throw moreThanOne();
  return found[0] ?? null;
}

export function moreThanOne(): WireError {
  return new WireError(
    "InvalidRequest",
    "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.",
  );
}

/**
 * Refuses checksums with an unknown algorithm, by throwing a WireError. Otherwise clients would take the body for
 * verified.
 */
function refuseUnknownChecksums(headers: ReadonlyMap<string, string>): void {
  for (const name of headers.keys()) refuseUnknownChecksum(name);
  for (const name of announcedTrailers(headers.get("x-amz-trailer"))) refuseUnknownChecksum(name);
}

function refuseUnknownChecksum(name: string): void {
  if (CHECKSUM_HEADER.test(name) && checksumAlgorithmOfHeader(name) === undefined) {
    checksumNameFrom(name.slice("x-amz-checksum-".length));
  }
}

/** Parses `x-amz-trailer` into names in lower case. */
export function announcedTrailers(header: string | undefined): readonly string[] {
  if (header === undefined) return NO_NAMES;
  return header
    .split(",")
    .map((name) => name.trim().toLowerCase())
    .filter((name) => name !== "");
}

/** Whether the client sent a digest of the body, which some operations require. */
export function hasBodyDigest(call: Call): boolean {
  const { headers } = call.request;
  return (
    headers.has("content-md5") ||
    [...headers.keys()].some((name) => name.startsWith("x-amz-checksum-")) ||
    announcedTrailers(headers.get("x-amz-trailer")).length > 0
  );
}

/** Decodes Content-MD5. Throws InvalidDigest. */
export function contentMd5(header: string | undefined): Buffer | null {
  if (header === undefined) return null;

  const raw = Buffer.from(header, "base64");
  if (raw.length !== 16 || raw.toString("base64") !== header) {
    throw new WireError("InvalidDigest", "The Content-Md5 you specified is not valid.", { contentMd5: header });
  }
  return raw;
}

/** Returns the length of the payload by the headers. */
function bodySize(call: Call): number {
  const { headers } = call.request;
  if (call.identity.payload.kind === "chunked") {
    const decoded = headers.get("x-amz-decoded-content-length") ?? "";
    if (!/^\d{1,16}$/.test(decoded) || !Number.isSafeInteger(Number(decoded))) {
      throw new WireError("MissingContentLength", S3_ERRORS.MissingContentLength.message);
    }
    return Number(decoded);
  }

  const length = headers.get("content-length");
  if (length !== undefined) return parseLength(length);
  if (headers.has("transfer-encoding")) {
    throw new WireError("MissingContentLength", "You must provide the Content-Length HTTP header.");
  }
  return 0;
}

function parseLength(text: string): number {
  const length = Number(text);
  if (!/^\d{1,16}$/.test(text) || !Number.isSafeInteger(length)) {
    throw invalidArgument("The content length is not a number.", "Content-Length", text);
  }
  return length;
}

/** Throws IncompleteBody if the source has fewer or more bytes than announced. */
class ExactBody implements RawBody {
  readonly sizeIsMax = false;
  private left: number;

  constructor(
    private readonly source: ByteSource,
    readonly sizeBytes: number,
    private readonly chunked: ChunkedReader | null = null,
  ) {
    this.left = sizeBytes;
  }

  get trailers(): ReadonlyMap<string, string> {
    return this.chunked?.trailers ?? NO_TRAILERS;
  }

  get hasUnverifiedChunks(): boolean {
    return this.chunked?.isVerified === false;
  }

  next(): Promise<Uint8Array | null> {
    return this.source.next().then((chunk) => this.counted(chunk));
  }

  receive(into: Scatter, from: number): Promise<number> | null {
    if (into.totalBytes - from > this.left) return null;

    const receiving = this.source.receive?.(into, from) ?? null;
    if (receiving === null) return null;
    return receiving.then((bytes) => {
      this.left -= bytes;
      return bytes;
    });
  }

  private counted(chunk: Uint8Array | null): Uint8Array | null {
    if (chunk === null) {
      if (this.left > 0) throw new WireError("IncompleteBody", S3_ERRORS.IncompleteBody.message);
      return null;
    }

    this.left -= chunk.length;
    if (this.left < 0) throw new WireError("IncompleteBody", S3_ERRORS.IncompleteBody.message);
    return chunk;
  }
}

/**
 * Reads and verifies a whole body. With `checksumOf` "object", `x-amz-checksum-*` headers describe an object instead of
 * the body and are not compared. Throws AccessDenied if the caller has lost its permissions while the body arrived.
 */
export async function readDocument(
  call: Call,
  bytesMax: number,
  checksumOf: "document" | "object" = "document",
): Promise<Uint8Array> {
  const body = checksumOf === "document" ? requestBody(call) : requestBody(call, null);
  const document = body.sizeBytes > bytesMax ? null : await readText(body, body.sizeBytes, call.signal);
  if (document === null) throw new WireError("MaxMessageLengthExceeded", S3_ERRORS.MaxMessageLengthExceeded.message);

  body.verify(call.digest(document, body.digests));
  await call.permit?.renew();
  return document;
}

/**
 * Reads an XML body and returns its root, which must have this name. Parsing a long document yields to other requests.
 * The elements count against the client's share of memory until the request ends. Throws MaxMessageLengthExceeded above
 * `bytesMax`, and MalformedXML for an invalid document.
 */
export async function readXmlRequest(call: Call, bytesMax: number, root: string): Promise<XmlElement> {
  return await xmlOf(call, await readDocument(call, bytesMax), root);
}

/** Parses an XML body that was read before. Otherwise like `readXmlRequest`. */
export async function xmlOf(call: Call, document: Uint8Array, root: string): Promise<XmlElement> {
  call.signal.holdsMore?.(parsedBytesOf(document));
  return await parseLongXml(document, root, pausesOf(call));
}
