/**
 * Accepts Signature Version 4 from clients that deviate from AWS's rules for the canonical request. It is tried only
 * when the standard signature does not match. Each variant encodes the received request unambiguously, so one signature
 * never matches two different requests.
 */
import { encodeS3, type Scope, type SignedParts, signCanonical, valueBeforeProxy } from "#base/core/sigv4.ts";
import { canonicalPath, sameSignature } from "./sigv4.ts";

const SIGNATURE_PARAMETER = "X-Amz-Signature=";

/**
 * Returns whether the signature matches one of the nonstandard canonical requests that known clients sign. `rawQuery`
 * is the query as it was sent. `at.signature` is the client's.
 */
export function isSignedOtherwise(
  parts: SignedParts,
  rawQuery: string,
  at: { readonly scope: Scope; readonly date: string; readonly key: Buffer; readonly signature: string },
): boolean {
  const { rawPath } = parts;
  const path = canonicalPath(rawPath);
  const inOrder = valuesInOrder(parts);
  const asSent = rawQuery.split("&").filter((pair) => pair !== "" && !pair.startsWith(SIGNATURE_PARAMETER));

  const texts = new Set([
    canonicalOf(parts, path, inOrder, anyBlank), // minio-go keeps the order of repeated parameters
    canonicalOf(parts, path, inOrder, spacesOnly), // aws-sdk-go-v2 does not collapse tabs
    canonicalOf(parts, rawPath, asSent.join("&"), anyBlank), // curl before 8 signs the URL as it is
    canonicalOf(parts, rawPath, asSent.sort().join("&"), anyBlank), // botocore sorts the query as it is
  ]);

  for (const text of texts) {
    if (sameSignature(signCanonical(text, at.scope, at.date, at.key), at.signature)) return true;
  }
  return false;
}

/** Sorts the query by name alone, and leaves the values of a name in order. */
function valuesInOrder({ query }: SignedParts): string {
  return [...query]
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([name, value]) => `${encodeS3(name, false)}=${encodeS3(value, false)}`)
    .join("&");
}

function canonicalOf(parts: SignedParts, path: string, query: string, blanks: (value: string) => string): string {
  const signedValue = (name: string): string => parts.headers.get(name) ?? valueBeforeProxy(name, parts.headers);
  const headers = parts.signedHeaders.map((name) => `${name}:${blanks(signedValue(name))}\n`).join("");
  return `${parts.method}\n${path}\n${query}\n${headers}\n${parts.signedHeaders.join(";")}\n${parts.payloadHash}`;
}

function anyBlank(value: string): string {
  return value.replace(/[ \t]+/g, " ");
}

function spacesOnly(value: string): string {
  return value.replace(/ {2,}/g, " ");
}
