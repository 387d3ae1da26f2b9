/**
 * Parses and checks the AWS Signature Version 4 of a received request. `core/sigv4.ts` has the computation. Compare
 * signatures by `sameSignature`, which takes constant time. Source: docs/reference/s3.md §2.3 to §2.6.
 */
import { timingSafeEqual } from "node:crypto";
import { Generations } from "#base/core/generations.ts";
import {
  canonicalRequestAt,
  encodeS3,
  type Scope,
  type SignedParts,
  scopeText,
  signCanonical,
  signingKey,
} from "#base/core/sigv4.ts";
import { decodePercent } from "../wire/query.ts";
import { WireError } from "../wire/wire-error.ts";

const KEYS_CACHED = 256;
const SIGNATURE = "Signature=";
const SIGNED_HEADERS_MAX = 1024;

export interface Authorization extends Scope {
  readonly signedHeaders: readonly string[];
  readonly signature: string;
}

/** Parses `Authorization: AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`. */
export function parseAuthorization(value: string): Authorization {
  const rest = value.slice("AWS4-HMAC-SHA256".length).replaceAll(" ", "");
  const fields = rest.split(",");
  if (fields.length !== 3) {
    throw malformedCredential(
      "AuthorizationHeaderMalformed",
      "the authorization header requires three components: Credential, SignedHeaders, and Signature.",
    );
  }

  const credential = componentOf(fields[0] as string, "Credential");
  const signedHeaders = componentOf(fields[1] as string, "SignedHeaders");
  const signature = componentOf(fields[2] as string, "Signature");

  return {
    ...parseCredential(credential, "AuthorizationHeaderMalformed"),
    signedHeaders: signedHeadersOf(signedHeaders, "AuthorizationHeaderMalformed"),
    signature,
  };
}

/**
 * Parses SignedHeaders. Repeated names are refused: each adds its header's value to the canonical request, which could
 * become very long.
 */
export function signedHeadersOf(text: string, code: CredentialError): readonly string[] {
  const names = text.split(";");
  if (names.length > SIGNED_HEADERS_MAX || new Set(names).size !== names.length) {
    throw malformedCredential(code, "SignedHeaders names a header twice, or too many.");
  }
  return names;
}

/** Returns the value of `name=value`. */
function componentOf(field: string, name: string): string {
  const equals = field.indexOf("=");
  if (equals >= 0 && field.slice(0, equals) === name) return field.slice(equals + 1);

  throw malformedCredential(
    "AuthorizationHeaderMalformed",
    equals < 0 ? `the authorization component "${field}" is malformed.` : `missing ${name}.`,
  );
}

const WHERE: Readonly<Record<CredentialError, string>> = {
  AuthorizationHeaderMalformed: "The authorization header is malformed; ",
  AuthorizationQueryParametersError: "Error parsing the X-Amz-Credential parameter; ",
  InvalidArgument: "",
};

export function malformedCredential(
  code: CredentialError,
  what: string,
  detail: Readonly<Record<string, string>> = {},
): WireError {
  return new WireError(code, WHERE[code] + what, detail);
}

/** The error code for a malformed credential: in a header, in a query or in a form. */
export type CredentialError = "AuthorizationHeaderMalformed" | "AuthorizationQueryParametersError" | "InvalidArgument";

/** Parses `accessKey/yyyymmdd/region/service/aws4_request`. The access key may contain slashes. */
export function parseCredential(text: string, code: CredentialError): Scope {
  const parts = text.split("/");
  if (parts.length < 5) {
    throw malformedCredential(
      code,
      'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".',
    );
  }

  const [day, region, service, end] = parts.slice(-4) as [string, string, string, string];
  if (end !== "aws4_request") {
    throw malformedCredential(code, `incorrect terminal "${end}". This endpoint uses "aws4_request".`);
  }
  if (service !== "s3" && service !== "sts") {
    throw malformedCredential(code, `incorrect service "${service}". This endpoint belongs to "s3".`);
  }
  if (!/^\d{8}$/.test(day)) {
    throw malformedCredential(
      code,
      `incorrect date format "${day}". This date in the credential must be in the format "yyyyMMdd".`,
    );
  }

  return { accessKey: parts.slice(0, -4).join("/"), day, region, service };
}

/** The Authorization header of a client without the signature, parsed. It stays the same from request to request. */
export class KnownSigner implements Scope {
  readonly accessKey: string;
  readonly day: string;
  readonly region: string;
  readonly service: string;
  readonly signedHeaders: readonly string[];
  readonly signedNames: string;
  readonly text: string;
  private key: Buffer | null = null;
  private secretKey = "";

  constructor({ accessKey, day, region, service, signedHeaders }: Omit<Authorization, "signature">) {
    this.accessKey = accessKey;
    this.day = day;
    this.region = region;
    this.service = service;
    this.signedHeaders = signedHeaders;
    this.signedNames = signedHeaders.join(";");
    this.text = scopeText({ accessKey, day, region, service });
  }

  /** Returns the signing key for `secretKey`. Computes it only if the secret has changed. */
  keyOf(secretKey: string, keys: SigningKeys): Buffer {
    if (this.key !== null && this.secretKey === secretKey) return this.key;

    this.key = keys.get(this, secretKey);
    this.secretKey = secretKey;
    return this.key;
  }
}

/**
 * SigningKeys caches what repeats in a client's requests: signing keys, each of which costs four HMACs, and the parsed
 * Authorization header.
 */
export class SigningKeys {
  private readonly keys = new Generations<Buffer>(KEYS_CACHED);
  private readonly signers = new Generations<KnownSigner>(KEYS_CACHED);
  private latest: { readonly text: string; readonly ms: number | null } = { text: "", ms: null };

  /** Parses an Authorization header like `parseAuthorization`, with a cache. */
  authorization(value: string): { readonly signer: KnownSigner; readonly signature: string } {
    const at = value.lastIndexOf(SIGNATURE) + SIGNATURE.length;
    const before = value.slice(0, at);
    const known = this.signers.get(before);
    if (known !== undefined) return { signer: known, signature: value.slice(at).trim() };

    const fresh = parseAuthorization(value);
    const signer = new KnownSigner(fresh);
    this.signers.set(before, signer);
    return { signer, signature: fresh.signature };
  }

  /** Parses a date like `parseIsoBasic`. It keeps the last result, because many requests come in the same second. */
  dateMs(text: string): number | null {
    if (text !== this.latest.text) this.latest = { text, ms: parseIsoBasic(text) };
    return this.latest.ms;
  }

  get(scope: Scope, secretKey: string): Buffer {
    const name = `${scope.accessKey}\0${scope.day}\0${scope.region}\0${scope.service}\0${secretKey}`;
    const known = this.keys.get(name);
    if (known !== undefined) return known;

    const key = signingKey(scope, secretKey);
    this.keys.set(name, key);
    return key;
  }
}

/** Returns the signature in hex. `date` is in ISO 8601 basic format. */
export function signRequest(parts: SignedParts, scope: Scope, date: string, key: Buffer): string {
  return signCanonical(canonicalRequest(parts), scope, date, key);
}

/** Returns the canonical request, with one character for each byte (Latin-1). */
export function canonicalRequest(parts: SignedParts): string {
  return canonicalRequestAt(canonicalPath(parts.rawPath), parts);
}

/** Encodes a path by S3's rules. Dots and slashes stay as they are. */
export function canonicalPath(rawPath: string): string {
  if (/^[A-Za-z0-9\-_.~/]*$/.test(rawPath)) return rawPath;
  return encodeS3(decodePercent(rawPath), true);
}

/** Compares signatures in constant time. */
export function sameSignature(a: string, b: string): boolean {
  const x = Buffer.from(a, "latin1");
  const y = Buffer.from(b, "latin1");
  return x.length === y.length && timingSafeEqual(x, y);
}

/** Parses `yyyymmddThhmmssZ` to ms since 1970, or returns null. */
export function parseIsoBasic(text: string): number | null {
  if (!/^\d{8}T\d{6}Z$/.test(text)) return null;

  const number = (from: number, to: number): number => Number(text.slice(from, to));
  const at = Date.UTC(number(0, 4), number(4, 6) - 1, number(6, 8), number(9, 11), number(11, 13), number(13, 15));
  return Number.isNaN(at) ? null : at;
}
