/**
 * Authenticates S3 requests: finds out who signed a request and how its body must be verified. Both results are
 * independent: a signed request can have an unsigned body. Supports Signature Version 4 and 2 in headers, presigned
 * URLs and forms. Throws WireError. Source: docs/reference/s3.md §2.
 */

import { timingSafeEqual } from "node:crypto";
import { S3_SKEW_MS_MAX } from "#base/core/cautious-time.ts";
import {
  EMPTY_SHA256,
  hmacHex,
  type Scope,
  type SignedParts,
  scopeText,
  stringToSign,
  UNSIGNED_PAYLOAD,
} from "#base/core/sigv4.ts";
import type { HttpRequest } from "#base/http/server.ts";
import { ANONYMOUS, type FoundIdentity, type Identities, type Principal } from "#domain/iam/principal.ts";
import { S3_ERRORS } from "../wire/errors.ts";
import { invalidArgument, WireError } from "../wire/wire-error.ts";
import { isSignedOtherwise } from "./signature-variants.ts";
import { claimV2, headersOfUrl, signaturesV2, signatureV2, uncoveredParameter } from "./sigv2.ts";
import {
  type CredentialError,
  canonicalRequest,
  malformedCredential,
  parseCredential,
  parseIsoBasic,
  type SigningKeys,
  sameSignature,
  signedHeadersOf,
  signRequest,
} from "./sigv4.ts";

const EXPIRES_MAX_S = 604_800;
const LINK_EXPIRES_MAX_S = 365 * 86_400;
const SHOWN_BYTES_MAX = 2_048;

export interface AuthOptions {
  readonly identities: Identities;
  /** The region that signatures must name. "" accepts any. */
  readonly region: string;
  readonly nowMs: () => number;
  readonly signingKeys: SigningKeys;
  /** Whether Signature Version 2 is accepted. */
  readonly signatureV2: boolean;
  /**
   * Whether this is a request to STS. Only then are signatures for the service `sts` accepted besides those for `s3`.
   */
  readonly isSts?: boolean;
  /** Called when a policy reads a condition key whose value is hidden by the proxy at `address`. */
  readonly onUnknownValue?: (key: string, address: string) => void;
}

/** Returns options that accept signatures for any region, for clients that do not know the region. */
export function forAnyRegion(options: AuthOptions): AuthOptions {
  return options.region === "" ? options : { ...options, region: "" };
}

/** How the body is framed and verified. */
type PayloadMode =
  /** `sha256` is in hex. If it is null, the body is not checked. */
  | { readonly kind: "plain"; readonly sha256: string | null }
  | { readonly kind: "chunked"; readonly signed: ChunkSigner | null; readonly trailer: boolean };

export interface ChunkSigner {
  readonly key: Buffer;
  readonly date: string;
  readonly scope: string;
  readonly seed: string;
}

type AuthType = "" | "REST-HEADER" | "REST-QUERY-STRING" | "POST";

export interface Identity {
  /** The caller at the time the request headers arrived. `call.access` has the current one. */
  readonly principal: Principal;
  /** The key that signed the request. Null for anonymous requests. */
  readonly found: FoundIdentity | null;
  /** How the request was signed, or "" if it was not. */
  readonly authType: AuthType;
  /** "AWS4-HMAC-SHA256", "AWS" (version 2) or "" if unsigned. */
  readonly signatureVersion: string;
  /** When the request was signed. null if it was not, or if the signature does not tell. */
  readonly signedAtMs: number | null;
  /** null for anonymous requests. */
  readonly accessKey: string | null;
  readonly payload: PayloadMode;
  readonly isPresigned: boolean;
}

type Query = readonly (readonly [string, string])[];

/**
 * Authenticates a request. `hostBucket` is the bucket of a virtual-host request, otherwise "". Throws a WireError if
 * the credentials are malformed, unknown or expired, or if the signature does not match.
 */
export function authenticate(request: HttpRequest, query: Query, options: AuthOptions, hostBucket = ""): Identity {
  const authorization = request.headers.get("authorization");
  const isPresignedV4 = query.length > 0 && query.some(([k]) => k === "X-Amz-Credential" || k === "X-Amz-Signature");
  const isPresignedV2 = query.length > 0 && query.some(([k]) => k === "AWSAccessKeyId");

  if (Number(isAwsScheme(authorization)) + Number(isPresignedV4) + Number(isPresignedV2) > 1) {
    throw new WireError("InvalidRequest", "Only one authentication mechanism is allowed.");
  }

  if (isPresignedV2 || authorization?.startsWith("AWS ")) return authenticateV2(request, query, options, hostBucket);
  if (isPresignedV4) return authenticatePresigned(request, query, options);
  if (authorization?.startsWith("AWS4-HMAC-SHA256")) return authenticateHeader(request, query, authorization, options);
  if (authorization === undefined || /^bearer\b/i.test(authorization)) return anonymousIdentity(request, query);
  throw unsupportedScheme(authorization);
}

/**
 * Whether an Authorization header is meant for this server. Applications and sign-in proxies add their own credentials
 * to every request. Such a header is ignored next to a presigned URL or a form, and a bearer token is always ignored.
 */
export function isAwsScheme(authorization: string | undefined): boolean {
  return authorization?.startsWith("AWS") === true;
}

/** Returns the error for an unknown scheme. It repeats the scheme but not the credentials after it. */
function unsupportedScheme(authorization: string): WireError {
  const end = authorization.indexOf(" ");
  if (end < 0) {
    const message = "Authorization header is invalid -- one and only one ' ' (space) required.";
    return new WireError("InvalidArgument", message, { argumentName: "Authorization" });
  }

  return new WireError("InvalidArgument", "Unsupported Authorization Type", {
    argumentName: "Authorization",
    argumentValue: authorization.slice(0, end),
  });
}

function anonymousIdentity(request: HttpRequest, query: Query): Identity {
  if (sessionTokenOf(request, query)) throw new WireError("AccessDenied", "Access Denied");
  return unsignedIdentity(anonymousPayload(request));
}

function unsignedIdentity(payload: PayloadMode): Identity {
  return {
    principal: ANONYMOUS,
    found: null,
    authType: "",
    signatureVersion: "",
    signedAtMs: null,
    accessKey: null,
    isPresigned: false,
    payload,
  };
}

function anonymousPayload(request: HttpRequest): PayloadMode {
  const hash = request.headers.get("x-amz-content-sha256") || UNSIGNED_PAYLOAD;
  if (isSignedStream(hash)) throw new WireError("InvalidRequest", "Signed chunks need a signed request.");
  return payloadMode(hash, null);
}

function authenticateHeader(request: HttpRequest, query: Query, authorization: string, options: AuthOptions): Identity {
  const { signingKeys } = options;
  const { signer, signature } = signingKeys.authorization(authorization);
  const date = requestDate(request, signingKeys);

  if (Math.abs(options.nowMs() - date.ms) > S3_SKEW_MS_MAX) {
    throw new WireError(
      "RequestTimeTooSkewed",
      "The difference between the request time and the server's time is too large.",
      skewOf(date.ms, options.nowMs()),
    );
  }
  if (!date.text.startsWith(signer.day)) {
    throw malformedCredential(
      "AuthorizationHeaderMalformed",
      "Invalid credential date. Date is not the same as X-Amz-Date.",
    );
  }

  const found = identityOf(signer, options, "AuthorizationHeaderMalformed");
  requireSigned(request, signer.signedHeaders);
  const hash = request.headers.get("x-amz-content-sha256") ?? EMPTY_SHA256;
  requirePayloadHash(hash);

  const key = signer.keyOf(found.secretKey, signingKeys);
  const parts = {
    method: request.method,
    rawPath: request.rawPath,
    query,
    headers: request.headers,
    signedHeaders: signer.signedHeaders,
    signedNames: signer.signedNames,
    payloadHash: hash,
  };

  const isValid =
    sameSignature(signRequest(parts, signer, date.text, key), signature) ||
    isSignedOtherwise(parts, request.rawQuery, { scope: signer, date: date.text, key, signature });
  if (!isValid) throw mismatch(explained(parts, signer, date.text, signature));

  requireSessionToken(found, sessionTokenOf(request, query));
  return {
    principal: found.principal,
    found,
    authType: "REST-HEADER",
    signatureVersion: "AWS4-HMAC-SHA256",
    signedAtMs: date.ms,
    accessKey: signer.accessKey,
    isPresigned: false,
    payload: isSignedStream(hash)
      ? payloadMode(hash, { key, date: date.text, scope: signer.text, seed: signature })
      : payloadMode(hash, null),
  };
}

/** Whether each chunk of the body is signed. */
function isSignedStream(hash: string): boolean {
  return hash.startsWith("STREAMING-AWS4-");
}

function skewOf(requestMs: number, nowMs: number): Record<string, string | number> {
  return {
    requestTime: new Date(requestMs).toISOString(),
    serverTime: new Date(nowMs).toISOString(),
    maxSkewMs: S3_SKEW_MS_MAX,
  };
}

const PAYLOAD_MODES: ReadonlySet<string> = new Set([
  UNSIGNED_PAYLOAD,
  "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
  "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
  "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
]);

function payloadMode(hash: string, signer: ChunkSigner | null): PayloadMode {
  switch (hash) {
    case UNSIGNED_PAYLOAD:
      return { kind: "plain", sha256: null };
    case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD":
      return { kind: "chunked", signed: signer, trailer: false };
    case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER":
      return { kind: "chunked", signed: signer, trailer: true };
    case "STREAMING-UNSIGNED-PAYLOAD-TRAILER":
      return { kind: "chunked", signed: null, trailer: true };
    default:
      if (!/^[0-9a-f]{64}$/i.test(hash)) throw noPayloadHash(hash);
      return { kind: "plain", sha256: hash.toLowerCase() };
  }
}

/**
 * Checks that `x-amz-content-sha256` is a hash or a payload mode, and throws a WireError otherwise. Runs before the
 * signature is verified, because the client needs this error rather than a mismatch.
 */
function requirePayloadHash(hash: string): void {
  if (hash.length !== EMPTY_SHA256.length && !PAYLOAD_MODES.has(hash)) throw noPayloadHash(hash);
}

function noPayloadHash(hash: string): WireError {
  return new WireError(
    "InvalidArgument",
    "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.",
    { argumentName: "x-amz-content-sha256", argumentValue: hash },
  );
}

function authenticatePresigned(request: HttpRequest, query: Query, options: AuthOptions): Identity {
  const code = "AuthorizationQueryParametersError";
  const of = (name: string): string => {
    const value = valueIn(query, name);
    if (value === undefined || value === "") {
      throw new WireError(
        code,
        "Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.",
      );
    }
    return value;
  };

  if (of("X-Amz-Algorithm") !== "AWS4-HMAC-SHA256") {
    throw new WireError(code, 'X-Amz-Algorithm only supports "AWS4-HMAC-SHA256"');
  }
  const scope = parseCredential(of("X-Amz-Credential"), code);

  const dateText = of("X-Amz-Date");
  const dateMs = parseIsoBasic(dateText);
  if (dateMs === null) {
    throw new WireError(code, "X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"");
  }
  if (!dateText.startsWith(scope.day)) {
    throw new WireError(
      code,
      `Invalid credential date "${scope.day}". This date is not the same as X-Amz-Date: "${dateText.slice(0, 8)}".`,
    );
  }

  const expires = secondsFrom(of("X-Amz-Expires"), () => options.identities.find(scope.accessKey)?.isLink === true);
  const signedHeaders = signedHeadersOf(of("X-Amz-SignedHeaders"), code);
  const signature = of("X-Amz-Signature");
  const found = identityOf(scope, options, code);

  const now = options.nowMs();
  if (dateMs > now + S3_SKEW_MS_MAX) throw new WireError("AccessDenied", "Request is not valid yet.");
  if (dateMs + expires * 1000 < now) {
    throw new WireError("AccessDenied", "Request has expired", {
      xAmzExpires: expires,
      expires: new Date(dateMs + expires * 1000).toISOString(),
      serverTime: new Date(now).toISOString(),
    });
  }

  requireSigned(request, signedHeaders);
  const hash =
    valueIn(query, "X-Amz-Content-Sha256") ?? request.headers.get("x-amz-content-sha256") ?? UNSIGNED_PAYLOAD;
  const rest = query.filter(([k]) => k !== "X-Amz-Signature");
  const key = options.signingKeys.get(scope, found.secretKey);
  const parts = {
    method: request.method,
    rawPath: request.rawPath,
    query: rest,
    headers: request.headers,
    signedHeaders,
    payloadHash: hash,
  };

  const isValid =
    sameSignature(signRequest(parts, scope, dateText, key), signature) ||
    isSignedOtherwise(parts, request.rawQuery, { scope, date: dateText, key, signature });
  if (!isValid) throw mismatch(explained(parts, scope, dateText, signature));

  requireSessionToken(found, sessionTokenOf(request, query));
  return {
    principal: found.principal,
    found,
    authType: "REST-QUERY-STRING",
    signatureVersion: "AWS4-HMAC-SHA256",
    signedAtMs: dateMs,
    accessKey: scope.accessKey,
    isPresigned: true,
    payload: payloadMode(hash, { key, date: dateText, scope: scopeText(scope), seed: signature }),
  };
}

/** Parses X-Amz-Expires. The key of a shared link is exempt from the limit, because the key itself expires. */
function secondsFrom(text: string, isLink: () => boolean): number {
  const code = "AuthorizationQueryParametersError";
  if (!/^-?\d+$/.test(text)) throw new WireError(code, "X-Amz-Expires should be a number");
  if (text.startsWith("-")) throw new WireError(code, "X-Amz-Expires must be non-negative");

  const seconds = Number(text);
  const isAllowed = seconds <= EXPIRES_MAX_S || (seconds <= LINK_EXPIRES_MAX_S && isLink());
  if (!isAllowed) {
    throw new WireError(
      code,
      "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds",
    );
  }
  return seconds;
}

function authenticateV2(request: HttpRequest, query: Query, options: AuthOptions, hostBucket: string): Identity {
  requireV2Allowed(options);
  const claim = claimV2(request.headers.get("authorization"), query);
  if (claim === null) throw invalidArgument("The signature, its access key or its date is missing.", "Authorization");

  const date = dateOfV2(request, claim.expires, options.nowMs());
  const isPresigned = claim.expires !== null;
  const uncovered = uncoveredParameter(query, isPresigned);
  if (uncovered !== undefined) {
    throw new WireError("AccessDenied", `Signature Version 2 does not cover the query parameter ${uncovered}.`);
  }
  requireCoveredV2(request);

  const found = identityOfKey(claim.accessKey, options);
  const { method, rawPath: path } = request;
  const headers = isPresigned ? headersOfUrl(query, request.headers) : request.headers;
  if (headers === null) throw mismatch();

  const wanted = signaturesV2({ method, path, hostBucket, query, headers, date: date.text }, found.secretKey);
  if (!wanted.some((signature) => sameSignature(signature, claim.signature))) throw mismatch();

  requireSessionToken(found, headers.get("x-amz-security-token"));
  const hash = headers.get("x-amz-content-sha256") ?? UNSIGNED_PAYLOAD;
  if (isSignedStream(hash)) throw new WireError("XAmzContentSHA256Mismatch", "Signed chunks need Signature Version 4.");
  return {
    principal: found.principal,
    found,
    authType: isPresigned ? "REST-QUERY-STRING" : "REST-HEADER",
    signatureVersion: "AWS",
    signedAtMs: date.signedAtMs,
    accessKey: claim.accessKey,
    isPresigned,
    payload: payloadMode(hash, null),
  };
}

/**
 * Checks that the signature covers every header that can change the request. Throws AccessDenied otherwise. Signature
 * Version 2 covers only `x-amz-*`, so that anyone who sees the request could add others.
 */
function requireCoveredV2(request: HttpRequest): void {
  for (const name of request.headers.keys()) {
    if (mustBeSigned(name) && !name.startsWith("x-amz-")) {
      throw new WireError("AccessDenied", `Signature Version 2 does not cover the header ${name}.`);
    }
  }
}

/** Returns the date that a version 2 signature covers: the time of the request, or the time when it expires. */
function dateOfV2(
  request: HttpRequest,
  expires: string | null,
  now: number,
): { readonly text: string; readonly signedAtMs: number | null } {
  if (expires !== null) {
    if (!/^\d{1,12}$/.test(expires) || Number(expires) * 1000 < now) {
      throw new WireError("AccessDenied", "Request has expired.");
    }
    return { text: expires, signedAtMs: null };
  }

  const { ms } = requestDate(request, { dateMs: parseIsoBasic });
  if (Math.abs(now - ms) > S3_SKEW_MS_MAX) {
    throw new WireError(
      "RequestTimeTooSkewed",
      "The difference between the request time and the server's time is too large.",
    );
  }

  const text = request.headers.has("x-amz-date") ? "" : (request.headers.get("date") ?? "");
  return { text, signedAtMs: ms };
}

function requireV2Allowed(options: AuthOptions): void {
  if (!options.signatureV2) {
    throw new WireError("InvalidRequest", "The authorization mechanism is not supported. Use AWS4-HMAC-SHA256.");
  }
}

type Fields = ReadonlyMap<string, string>;

const FORM_PAYLOAD = { kind: "plain", sha256: null } as const;
const SIGNATURE_FIELDS = ["awsaccesskeyid", "signature", "x-amz-signature", "x-amz-credential", "x-amz-security-token"];

/**
 * Authenticates a POST upload by the signature of its policy. It does not check whether the policy allows the form
 * (post-policy.ts). Throws a WireError if a field of the signature is missing or invalid, or if the signature does not
 * match.
 */
export function authenticateForm(fields: Fields, options: AuthOptions): Identity {
  const policy = fields.get("policy");
  if (policy === undefined) {
    if (SIGNATURE_FIELDS.some((name) => fields.has(name))) throw missingField("policy");
    return unsignedIdentity(FORM_PAYLOAD);
  }

  const isV4 = fields.has("x-amz-signature") || fields.has("x-amz-credential");
  const { accessKey, found, signedAtMs } = isV4
    ? signerV4(fields, policy, options)
    : { ...signerV2(fields, policy, options), signedAtMs: null };

  requireSessionToken(found, fields.get("x-amz-security-token"));
  return {
    principal: found.principal,
    found,
    authType: "POST",
    signatureVersion: isV4 ? "AWS4-HMAC-SHA256" : "AWS",
    signedAtMs,
    accessKey,
    isPresigned: false,
    payload: FORM_PAYLOAD,
  };
}

/** Returns a field that the form must have. `name` is spelled as in AWS's errors. */
function fieldOf(fields: Fields, name: string): string {
  const value = fields.get(name.toLowerCase());
  if (value === undefined || value === "") throw missingField(name);
  return value;
}

function missingField(name: string): WireError {
  return invalidArgument(
    `Bucket POST must contain a field named '${name}'.  If it is specified, please check the order of the fields.`,
    name,
    "",
  );
}

interface Signer {
  readonly accessKey: string;
  readonly found: FoundIdentity;
}

function signerV2(fields: Fields, policy: string, options: AuthOptions): Signer {
  const accessKey = fieldOf(fields, "AWSAccessKeyId");
  const signature = fieldOf(fields, "Signature");
  requireV2Allowed(options);

  const found = identityOfKey(accessKey, options);
  if (!sameSignature(signatureV2(found.secretKey, policy), signature)) {
    throw mismatch(explainedForm(accessKey, policy, signature));
  }
  return { accessKey, found };
}

function signerV4(fields: Fields, policy: string, options: AuthOptions): Signer & { readonly signedAtMs: number } {
  const code = "InvalidArgument";
  if (fieldOf(fields, "X-Amz-Algorithm") !== "AWS4-HMAC-SHA256") {
    throw new WireError(code, "x-amz-algorithm must be AWS4-HMAC-SHA256.");
  }

  const scope = parseCredential(fieldOf(fields, "X-Amz-Credential"), code);
  const date = fieldOf(fields, "X-Amz-Date");
  const signedAtMs = parseIsoBasic(date);
  if (signedAtMs === null || !date.startsWith(scope.day)) {
    throw new WireError(code, "x-amz-date is not a valid date, or differs from the date of the credential.");
  }

  // A signature is valid for a week at most, even if its policy expires later. The key of a link expires by itself.
  const isOld = options.nowMs() - signedAtMs > EXPIRES_MAX_S * 1000;
  if (isOld && options.identities.find(scope.accessKey)?.isLink !== true) {
    throw new WireError("AccessDenied", "Invalid according to Policy: Policy expired.");
  }

  const signature = fieldOf(fields, "X-Amz-Signature");
  const found = identityOf(scope, options, code);
  if (!sameSignature(hmacHex(options.signingKeys.get(scope, found.secretKey), policy), signature)) {
    throw mismatch(explainedForm(scope.accessKey, policy, signature));
  }
  return { accessKey: scope.accessKey, found, signedAtMs };
}

function mismatch(detail: Readonly<Record<string, string>> = {}): WireError {
  return new WireError(
    "SignatureDoesNotMatch",
    "The request signature we calculated does not match the signature you provided. Check your key and signing method.",
    detail,
  );
}

/** Returns what the server signed, for clients that look for the difference. It contains only what the client sent. */
function explained(parts: SignedParts, scope: Scope, date: string, signature: string): Record<string, string> {
  const canonical = canonicalRequest(parts);
  const signed = stringToSign(canonical, scope, date);
  return {
    awsAccessKeyId: scope.accessKey,
    stringToSign: signed,
    signatureProvided: signature,
    stringToSignBytes: bytesOf(signed),
    // Browsers send the console's HttpOnly cookies to this port too. An uploaded page could name them among its signed
    // headers, and read an administrator's session from this response.
    ...(/cookie/i.test(canonical) ? {} : { canonicalRequest: canonical, canonicalRequestBytes: bytesOf(canonical) }),
  };
}

function explainedForm(awsAccessKeyId: string, policy: string, signature: string): Record<string, string> {
  return { awsAccessKeyId, stringToSign: policy, signatureProvided: signature, stringToSignBytes: bytesOf(policy) };
}

/**
 * Returns a prefix of the text in hexadecimal. It is bounded because anyone who knows an access key can trigger this.
 */
function bytesOf(text: string): string {
  const hex = Buffer.from(text.slice(0, SHOWN_BYTES_MAX), "latin1").toString("hex");
  return (hex.match(/../g) ?? []).join(" ");
}

function identityOfKey(accessKey: string, options: AuthOptions): FoundIdentity {
  const found = options.identities.find(accessKey);
  if (found === null) {
    throw new WireError("InvalidAccessKeyId", S3_ERRORS.InvalidAccessKeyId.message, { awsAccessKeyId: accessKey });
  }
  return found;
}

/**
 * Headers that proxies and SDKs add after signing, for tracing and retries. sherd never reads these headers. They are
 * listed by name, so that the header of a future feature needs a signature by default.
 */
const INERT_HEADER =
  /^x-amz-(?:(?:cf|apigw|trace)-.+|sdk-(?:invocation-id|request|retry)|user-agent|api-version|request-(?:id|payer)|id-2|te)$/;

/** Whether a header can change what a request does: AWS's, MinIO's and sherd's own. */
function mustBeSigned(name: string): boolean {
  if (!name.startsWith("x-")) return false;
  return name.startsWith("x-amz-") || name.startsWith("x-minio-") || name.startsWith("x-sherd-");
}

/**
 * Checks that the signature covers `host` and every header that can change what the request does. Throws AccessDenied
 * otherwise.
 */
function requireSigned(request: HttpRequest, signedHeaders: readonly string[]): void {
  let missing = signedHeaders.includes("host") ? "" : "host";
  for (const name of request.headers.keys()) {
    if (!mustBeSigned(name) || signedHeaders.includes(name)) continue;
    if (name === "x-amz-content-sha256" || name === "x-amz-date") continue; // the signature contains both in any case
    if (INERT_HEADER.test(name)) continue;
    missing += missing === "" ? name : `, ${name}`;
  }

  if (missing !== "") {
    throw new WireError("AccessDenied", "There were headers present in the request which were not signed", {
      headersNotSigned: missing,
    });
  }
}

function sessionTokenOf(request: HttpRequest, query: Query): string | undefined {
  const token = request.headers.get("x-amz-security-token");
  return token === undefined && query.length > 0 ? valueIn(query, "X-Amz-Security-Token") : token;
}

function valueIn(query: Query, name: string): string | undefined {
  return query.find(([k]) => k === name)?.[1];
}

/**
 * Checks that a temporary key comes with its session token, and any other key without a token. Throws InvalidTokenId
 * otherwise.
 */
function requireSessionToken({ sessionToken }: FoundIdentity, given: string | undefined): void {
  if (sessionToken === null && given === undefined) return;

  const wanted = Buffer.from(sessionToken ?? "");
  const shown = Buffer.from(given ?? "");
  if (wanted.length !== shown.length || !timingSafeEqual(wanted, shown)) {
    throw new WireError("InvalidTokenId", "The security token included in the request is invalid");
  }
}

function identityOf(scope: Scope, options: AuthOptions, code: CredentialError): FoundIdentity {
  const found = identityOfKey(scope.accessKey, options);

  if (scope.service !== "s3" && options.isSts !== true) {
    throw malformedCredential(code, `incorrect service "${scope.service}". This endpoint belongs to "s3".`);
  }

  const { region } = options;
  const isRightRegion = region === "" || scope.region === region || (scope.region === "US" && region === "us-east-1");
  if (!isRightRegion) {
    throw malformedCredential(code, `the region "${scope.region}" is wrong; expecting "${region}"`, { region });
  }
  return found;
}

function requestDate(
  request: HttpRequest,
  dates: Pick<SigningKeys, "dateMs">,
): { readonly text: string; readonly ms: number } {
  const amz = request.headers.get("x-amz-date") || undefined;
  if (amz !== undefined) {
    const ms = dates.dateMs(amz);
    if (ms !== null) return { text: amz, ms };
  }

  const text = amz ?? request.headers.get("date");
  if (text === undefined) {
    throw new WireError("AccessDenied", "AWS authentication requires a valid Date or x-amz-date header");
  }

  const ms = Date.parse(text);
  if (Number.isNaN(ms)) {
    throw new WireError(
      "MalformedDate",
      "Invalid date format header, expected to be in ISO8601, RFC1123 or RFC1123Z time format.",
    );
  }
  return { text: new Date(ms).toISOString().replace(/[-:]|\.\d{3}/g, ""), ms };
}
