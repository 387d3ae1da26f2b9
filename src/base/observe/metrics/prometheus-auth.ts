/**
 * Checks bearer tokens for the metrics: JWTs signed with HS512 and the secret key of the user whom they name. Claims
 * are `sub` (the access key), `iss` ("prometheus") and `exp` (seconds). Malformed tokens are invalid; nothing is
 * thrown. The caller checks the user's permissions. Source: docs/reference/s3.md §6.2.
 */
import { isSignedBy, tokenAlgorithm, tokenClaims } from "#base/core/formats/jwt.ts";

const TOKEN_CHARS_MAX = 4096;
const ISSUER = "prometheus";
const BEARER = /^bearer +([\w-]+\.[\w-]+\.[\w-]+)$/i;

/** Whether the `Authorization` header has a valid token. */
export function bearerIsValid(
  header: string | undefined,
  secretOf: (accessKey: string) => string | undefined,
  nowMs: number,
): boolean {
  if (header === undefined || header.length > TOKEN_CHARS_MAX) return false;
  const token = BEARER.exec(header)?.[1];
  if (token === undefined || tokenAlgorithm(token) !== "HS512") return false;

  const { sub, iss, exp, nbf } = tokenClaims(token);
  if (typeof sub !== "string" || sub === "") return false;

  // An unknown user costs the same HMAC as a known one, so that the response time does not reveal who exists.
  const secret = secretOf(sub);
  if (!isSignedBy(token, secret ?? "unknown") || secret === undefined) return false;

  if (iss !== ISSUER || typeof exp !== "number" || exp * 1000 <= nowMs) return false;
  return typeof nbf !== "number" || nbf * 1000 <= nowMs;
}
