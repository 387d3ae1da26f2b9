/** Signs requests for the gateway with Signature Version 4, in JavaScript: plain http has no `crypto.subtle`. */

import { Sha256 } from "@aws-crypto/sha256-js";
import { SignatureV4 } from "@smithy/signature-v4";
import { SIGNED_HOST } from "../../protocol.ts";
import { base64UrlOf } from "./encoding.ts";
import { headerText } from "./metadata.ts";
import { region, serverNowMs } from "./server.ts";

export interface Keys {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** Query parameters, not encoded. Those that are undefined are left out. */
export type Query = Readonly<Record<string, string | string[] | undefined>>;

export interface ApiRequest {
  readonly method: string;
  /** Percent-encoded. */
  readonly path: string;
  readonly query?: Query;
  /** Names in lower case. */
  readonly headers?: Readonly<Record<string, string>>;
  /** A Blob is sent without its hash in the signature. */
  readonly body?: string | Uint8Array | Blob;
  readonly signal?: AbortSignal;
}

const UNSIGNED = { "x-amz-content-sha256": "UNSIGNED-PAYLOAD" };

/** Percent-encodes a path segment or a query value as Signature Version 4 requires. */
export function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Returns random characters of an alphabet. The default one is safe in URLs and shells. */
export function randomText(
  length: number,
  alphabet = "ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz23456789",
): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(length)), (n) => alphabet[n % alphabet.length]).join("");
}

function targetOf(path: string, query: Query): string {
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? []].flat().map((value) => `${uriEncode(name)}=${uriEncode(value)}`),
  );
  return pairs.length === 0 ? path : `${path}?${pairs.join("&")}`;
}

/** Returns the gateway's URL for a request, relative to the page. */
export function gatewayUrl(path: string, query: Query = {}): string {
  return `-/s3?t=${base64UrlOf(targetOf(path, query))}`;
}

function signerOf(credentials: Keys, service: string): SignatureV4 {
  return new SignatureV4({ service, region: region(), credentials, sha256: Sha256, uriEscapePath: false });
}

function signable({ method, path, query = {}, headers, body }: ApiRequest, host: string) {
  const defined = Object.entries(query).filter((entry): entry is [string, string | string[]] => entry[1] !== undefined);
  const all = { host, ...headers, ...(body instanceof Blob ? UNSIGNED : {}) };
  return { method, protocol: "http:", hostname: host, path, query: Object.fromEntries(defined), headers: all, body };
}

/** Returns the headers to send, including the signature. */
export async function signedHeaders(keys: Keys, request: ApiRequest, service = "s3"): Promise<Record<string, string>> {
  // The gateway drops Cache-Control unless it is signed.
  const options = { signingDate: new Date(serverNowMs()), signableHeaders: new Set(["cache-control"]) };
  // A browser sends each character of a header as one byte, and the signer would encode it as UTF-8 once more.
  const texts = Object.fromEntries(
    Object.entries(request.headers ?? {}).map(([name, value]) => [name, headerText(value)]),
  );
  const signed = await signerOf(keys, service).sign(signable({ ...request, headers: texts }, SIGNED_HOST), options);
  const { host: _, ...headers } = signed.headers;
  return { ...headers, ...request.headers };
}

/** Returns the date and the credential, as a presigned URL and a POST policy name them. */
export function scopeOf({ accessKeyId }: Keys, timeMs: number): { date: string; credential: string } {
  const date = new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "");
  return { date, credential: `${accessKeyId}/${date.slice(0, 8)}/${region()}/s3/aws4_request` };
}

/** Returns the signature of a POST policy, in hexadecimal. */
export function signatureOf(keys: Keys, policy: string, timeMs: number): Promise<string> {
  return signerOf(keys, "s3").sign(policy, { signingDate: new Date(timeMs) });
}

/**
 * Returns a presigned URL that is valid for `seconds`. It leads to the S3 API at `origin`, or without that through the
 * gateway, relative to the page. The signer's own `presign` refuses more than a week, which shared links may have.
 * The URL takes any body, unless its query has `X-Amz-Content-Sha256`.
 */
export async function presignedUrl(keys: Keys, request: ApiRequest, seconds: number, origin?: string): Promise<string> {
  const host = origin === undefined ? SIGNED_HOST : new URL(origin).host;
  const nowMs = serverNowMs();
  const { date, credential } = scopeOf(keys, nowMs);

  const query = {
    ...request.query,
    "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
    "X-Amz-Credential": credential,
    "X-Amz-Date": date,
    "X-Amz-Expires": String(seconds),
    "X-Amz-Security-Token": keys.sessionToken,
    "X-Amz-SignedHeaders": "host",
  };

  const unsignableHeaders = new Set(["x-amz-date", "x-amz-security-token", "x-amz-content-sha256"]);
  const options = { signingDate: new Date(nowMs), unsignableHeaders };
  const hash = request.query?.["X-Amz-Content-Sha256"];
  const payload = typeof hash === "string" ? { "x-amz-content-sha256": hash } : UNSIGNED;
  const { headers } = await signerOf(keys, "s3").sign(signable({ ...request, query, headers: payload }, host), options);

  const signed = { ...query, "X-Amz-Signature": headers["authorization"]?.split("Signature=")[1] };
  return origin === undefined ? gatewayUrl(request.path, signed) : origin + targetOf(request.path, signed);
}
