/**
 * Signs and verifies the tokens of temporary keys and service accounts: JWTs with HS512, made like MinIO's, so that
 * both servers can read them. Tokens of service accounts are signed with their own secret key, those of sessions with
 * root's. A client gets a session's token with random bytes in place of that signature, which would let it guess root's
 * password offline.
 */
import { createHmac, timingSafeEqual } from "node:crypto";
import type { Rng } from "#base/sys/rng.ts";
import type { JsonObject, StoredIdentity } from "./documents.ts";

const SIGNATURE_BYTES = 64;
const HEAD = Buffer.from('{"alg":"HS512","typ":"JWT"}').toString("base64url");

export function signToken(claims: JsonObject, secret: string): string {
  const sorted = Object.fromEntries(Object.entries(claims).sort(([a], [b]) => (a < b ? -1 : 1)));
  const body = `${HEAD}.${Buffer.from(JSON.stringify(sorted)).toString("base64url")}`;
  return resignToken(`${body}.`, secret);
}

/** Replaces the signature of a token. Its head and claims stay byte for byte, because its client has them too. */
export function resignToken(token: string, secret: string): string {
  const body = token.slice(0, token.lastIndexOf("."));
  return `${body}.${createHmac("sha512", secret).update(body).digest("base64url")}`;
}

/** Returns random bytes in the form of a signature. */
export function newClientSignature(rng: Rng): string {
  return Buffer.from(rng.fill(new Uint8Array(SIGNATURE_BYTES))).toString("base64url");
}

/** Returns the token that the client of a temporary key has. Clients of MinIO got the stored one. */
export function clientTokenOf({ sessionToken, clientSignature }: StoredIdentity): string {
  if (clientSignature === undefined) return sessionToken;
  return sessionToken.slice(0, sessionToken.lastIndexOf(".") + 1) + clientSignature;
}

/** Whether the token is signed with HS512 and this secret. The algorithm in its header is ignored. */
export function isSignedBy(token: string, secret: string): boolean {
  const [head, body, signature, ...rest] = token.split(".");
  if (head === undefined || body === undefined || signature === undefined || rest.length > 0) return false;

  const wanted = createHmac("sha512", secret).update(`${head}.${body}`).digest();
  const given = Buffer.from(signature, "base64url");
  return given.length === wanted.length && timingSafeEqual(given, wanted);
}
