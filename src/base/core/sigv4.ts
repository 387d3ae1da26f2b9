/**
 * Computes AWS Signature Version 4, for the server and for the client: canonical request, string to sign, signing key
 * and signature. Source: docs/reference/s3.md §2.3 to §2.6.
 */
import { createHmac } from "node:crypto";
import { trimBlanks } from "./formats/trim.ts";

export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";
export const EMPTY_SHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

export interface Scope {
  readonly accessKey: string;
  /** yyyymmdd */
  readonly day: string;
  readonly region: string;
  readonly service: string;
  /** The result of `scopeText`, if it is known. */
  readonly text?: string;
}

export interface SignedParts {
  readonly method: string;
  /** Percent-encoded. */
  readonly rawPath: string;
  readonly query: readonly (readonly [string, string])[];
  readonly headers: ReadonlyMap<string, string>;
  readonly signedHeaders: readonly string[];
  /** The names joined by ";", if they are known. */
  readonly signedNames?: string;
  readonly payloadHash: string;
}

/** Returns the credential scope: `yyyymmdd/region/service/aws4_request`. */
export function scopeText(scope: Scope): string {
  return scope.text ?? `${scope.day}/${scope.region}/${scope.service}/aws4_request`;
}

/** Derives the key that signs the requests of one day. It costs four HMACs, so callers cache it. */
export function signingKey(scope: Scope, secretKey: string): Buffer {
  let key: Buffer = Buffer.from(`AWS4${secretKey}`, "utf8");
  for (const part of [scope.day, scope.region, scope.service, "aws4_request"]) {
    key = createHmac("sha256", key).update(part).digest();
  }
  return key;
}

/** Returns the hex signature of a canonical request. `date` is ISO 8601 basic; `key` is from `signingKey`. */
export function signCanonical(canonical: string, scope: Scope, date: string, key: Buffer): string {
  return hmacHex(key, stringToSign(canonical, scope, date));
}

/** Returns the string to sign for a canonical request, which has one character per byte (Latin-1). */
export function stringToSign(canonical: string, scope: Scope, date: string): string {
  const isAscii = Buffer.byteLength(canonical) === canonical.length;
  const digest = sha256Hex(isAscii ? canonical : Buffer.from(canonical, "latin1"));
  return `AWS4-HMAC-SHA256\n${date}\n${scopeText(scope)}\n${digest}`;
}

/** Returns the canonical request, with one character for each byte (Latin-1). `path` is encoded by `encodeS3`. */
export function canonicalRequestAt(path: string, parts: Omit<SignedParts, "rawPath">): string {
  let text = `${parts.method}\n${path}\n${canonicalQuery(parts.query)}\n`;
  let hoisted: ReadonlyMap<string, string> | undefined;
  for (const name of parts.signedHeaders) {
    const header = parts.headers.get(name);
    if (header === undefined) hoisted ??= hoistedValues(parts);
    const value = canonicalValue(name, header, hoisted) ?? valueBeforeProxy(name, parts.headers);
    text = `${text}${name}:${value}\n`;
  }
  return `${text}\n${parts.signedNames ?? parts.signedHeaders.join(";")}\n${parts.payloadHash}`;
}

const NO_BLANKS = /^[\x21-\x7e]*$/;

/** Returns the canonical value of a signed header, or null if neither the headers nor the query have a value. */
function canonicalValue(
  name: string,
  header: string | undefined,
  hoisted?: ReadonlyMap<string, string>,
): string | null {
  if (header !== undefined && NO_BLANKS.test(header)) return header;

  const fromQuery = header === undefined;
  const value = header ?? hoisted?.get(name);
  if (value === undefined) return null;
  return /^[\x20-\x7e]*$/.test(value) ? collapse(value) : collapseBytes(value, fromQuery);
}

/**
 * Returns the value that the client signed for a header that the request lacks, or "" if the value is unknown.
 *
 * A proxy frames the body anew, and removes the framing headers that the new request does not need.
 */
export function valueBeforeProxy(name: string, headers: SignedParts["headers"]): string {
  if (name === "expect") return "100-continue";
  if (name === "transfer-encoding") return "chunked";

  // A chunked body can have any length, so a signature for an empty body must not match.
  if (name === "content-length" && !headers.has("transfer-encoding")) return "0";
  return "";
}

/** Returns the headers that are in the query, as in presigned URLs. Among repeated ones, the first wins. */
function hoistedValues({ query }: Pick<SignedParts, "query">): ReadonlyMap<string, string> {
  return new Map(query.map(([name, value]) => [name.toLowerCase(), value] as const).reverse());
}

function collapse(value: string): string {
  return value.trim().replace(/\s+/gu, " ");
}

/**
 * Collapses whitespace of a value that is not ASCII. Whitespace is recognized in the decoded text. The result has one
 * character for each byte (Latin-1), because the signature covers bytes.
 */
function collapseBytes(value: string, isText: boolean): string {
  if (isText) return Buffer.from(collapse(value), "utf8").toString("latin1");

  const text = Buffer.from(value, "latin1").toString("utf8");
  if (text.includes("\ufffd")) return trimBlanks(value).replace(/[ \t]+/g, " ");
  return Buffer.from(collapse(text), "utf8").toString("latin1");
}

/** Returns the canonical query string for decoded name-value pairs: encoded, then sorted. */
export function canonicalQuery(query: readonly (readonly [string, string])[]): string {
  if (query.length === 0) return "";

  const encoded = query.map(([k, v]) => [encodeS3(k, false), encodeS3(v, false)] as const);
  encoded.sort((a, b) => compareAscii(a[0], b[0]) || compareAscii(a[1], b[1]));
  return encoded.map(([k, v]) => `${k}=${v}`).join("&");
}

function compareAscii(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** The characters that S3 encodes and `encodeURIComponent` does not. */
const UNENCODED = Object.entries({ "!": "%21", "'": "%27", "(": "%28", ")": "%29", "*": "%2A" });

/** Percent-encodes the UTF-8 bytes of a text, except for unreserved characters and, in paths, "/". */
export function encodeS3(text: string, keepSlash: boolean): string {
  if (/^[A-Za-z0-9\-_.~]*$/.test(text)) return text;

  let out = encodeURIComponent(text.toWellFormed());
  for (const [sign, code] of UNENCODED) out = out.replaceAll(sign, code);
  return keepSlash ? out.replaceAll("%2F", "/") : out;
}

/** Returns the SHA-256 of the data in lower-case hex. Strings are hashed as UTF-8. */
export function sha256Hex(data: string | Uint8Array): string {
  return Bun.SHA256.hash(data, "hex");
}

/** Returns the HMAC-SHA256 of the text in lower-case hex. */
export function hmacHex(key: Buffer, text: string): string {
  try {
    return new Bun.CryptoHasher("sha256", key).update(text).digest("hex"); // a third of the cost of node:crypto's Hmac
  } catch {
    // Bun's HMAC throws any error that an unrelated call left in BoringSSL's queue, such as the import of a bad key.
    return createHmac("sha256", key).update(text).digest("hex");
  }
}
