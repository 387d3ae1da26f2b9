/**
 * Checks bearer tokens for the metrics: JWTs signed with HS512 and the secret key of the user whom they name. Claims
 * are `sub` (the access key), `iss` ("prometheus") and `exp` (seconds). Malformed tokens are invalid; nothing is
 * thrown. The caller checks the user's permissions. Source: docs/s3.md §6.2.
 */
import { createHmac, timingSafeEqual } from "node:crypto";

const TOKEN_CHARS_MAX = 4096;
const ISSUER = "prometheus";
const BASE64URL = /^[A-Za-z0-9_-]+$/;

/** Returns the access key of a valid token, or null. */
export function bearerAccessKey(
  header: string | undefined,
  secretOf: (accessKey: string) => string | undefined,
  nowMs: number,
): string | null {
  const token = tokenOf(header);
  const [head, claims, signature, ...rest] = token?.split(".") ?? [];
  if (head === undefined || claims === undefined || signature === undefined || rest.length > 0) return null;
  if (![head, claims, signature].every((part) => BASE64URL.test(part))) return null;
  if (jsonOf(head)?.["alg"] !== "HS512") return null; // with "none" or RS256, anyone could make a token

  const { sub, iss, exp, nbf } = jsonOf(claims) ?? {};
  if (typeof sub !== "string" || sub === "") return null;

  // An unknown user costs the same HMAC as a known one, so that the response time does not reveal who exists.
  const secret = secretOf(sub);
  const expected = createHmac("sha512", secret ?? "unknown")
    .update(`${head}.${claims}`)
    .digest();
  const given = Buffer.from(signature, "base64url");
  if (given.length !== expected.length || !timingSafeEqual(given, expected) || secret === undefined) return null;

  if (iss !== ISSUER || typeof exp !== "number" || exp * 1000 <= nowMs) return null;
  return typeof nbf === "number" && nbf * 1000 > nowMs ? null : sub;
}

/** Whether the token is valid, for callers that do not need the access key. */
export function bearerIsValid(
  header: string | undefined,
  secretOf: (accessKey: string) => string | undefined,
  nowMs: number,
): boolean {
  return bearerAccessKey(header, secretOf, nowMs) !== null;
}

function tokenOf(header: string | undefined): string | null {
  if (header === undefined || header.length > TOKEN_CHARS_MAX) return null;
  return /^bearer +(\S+)$/i.exec(header)?.[1] ?? null;
}

/** Parses a part of the token. Returns null if it is not a JSON object. */
function jsonOf(part: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(Buffer.from(part, "base64url").toString("utf8"));
    const isObject = typeof value === "object" && value !== null && !Array.isArray(value);
    return isObject ? (value as Record<string, unknown>) : null;
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
