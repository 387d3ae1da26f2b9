/**
 * The tokens of temporary keys and service accounts are JWTs with HS512, made like MinIO's, so that both servers can
 * read them. Tokens of service accounts are signed with their own secret key, those of sessions with root's. A client
 * gets a session's token with random bytes in place of that signature, which would let it guess root's password.
 */
import type { Rng } from "#base/sys/rng.ts";
import type { StoredIdentity } from "./documents.ts";

const SIGNATURE_BYTES = 64;

/** Returns random bytes in the form of a signature. */
export function newClientSignature(rng: Rng): string {
  return Buffer.from(rng.fill(new Uint8Array(SIGNATURE_BYTES))).toString("base64url");
}

/** Returns the token that the client of a temporary key has. Clients of MinIO got the stored one. */
export function clientTokenOf({ sessionToken, clientSignature }: StoredIdentity): string {
  if (clientSignature === undefined) return sessionToken;
  return sessionToken.slice(0, sessionToken.lastIndexOf(".") + 1) + clientSignature;
}
