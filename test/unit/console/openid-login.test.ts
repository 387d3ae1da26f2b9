/** The console's side of OpenID Connect, against a provider in this process. */
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Cookie } from "../../../src/console/cookies.ts";
import { OpenIdLogin } from "../../../src/console/openid-login.ts";
import { sourceOf } from "../../../src/core/streams/byte-stream.ts";
import type { HttpExchange } from "../../../src/http/server.ts";
import { type OpenIdConfig, OpenIdProviders, openIdConfig } from "../../../src/iam/openid.ts";
import { realClock } from "../../../src/sys/clock.ts";
import { NO_SIGNAL } from "../../sim/simulated-store.ts";

const ISSUER = "https://provider.test";
const SECRET = "the client's secret, which is long enough for HS256";
const verifier = "v".repeat(43);
const GOOD = { iss: ISSUER, aud: "console", nonce: createHash("sha256").update(verifier).digest("base64url") };
const { privateKey, publicKey } = await generateKeyPair("ES256");

/** Finishes a sign-in for which the provider issues a token with these claims. */
async function finish(claims: object, alg = "ES256"): Promise<void> {
  const token = new SignJWT({ ...claims }).setProtectedHeader({ alg }).setSubject("17").setExpirationTime("1h");
  // One document serves as discovery document, key set and token response.
  const document = {
    issuer: ISSUER,
    jwks_uri: ISSUER,
    token_endpoint: ISSUER,
    keys: [await exportJWK(publicKey)],
    id_token: await token.sign(alg === "ES256" ? privateKey : Buffer.from(SECRET)),
  };
  const settings = new Map(Object.entries({ config_url: ISSUER, client_id: "console", client_secret: SECRET }));
  const config = openIdConfig("_", settings) as OpenIdConfig;
  const providers = new OpenIdProviders([config], () => Promise.resolve(document), realClock());

  const body = sourceOf(Buffer.from(JSON.stringify({ provider: "_", callback: ISSUER, code: "code", verifier })));
  const exchange = { request: { headers: new Map(), body, signal: NO_SIGNAL }, response: { send: () => undefined } };
  await new OpenIdLogin(providers, new Cookie("refresh", "")).finish(exchange as unknown as HttpExchange);
}

test("a token signs in only with this sign-in's nonce, this client, this issuer and an asymmetric key", async () => {
  await finish(GOOD);

  for (const wrong of [{ nonce: "stolen" }, { nonce: undefined }, { aud: "other" }, { iss: "https://other.test" }])
    await expect(finish({ ...GOOD, ...wrong })).rejects.toMatchObject({ code: "AccessDenied" });
  await expect(finish(GOOD, "HS256")).rejects.toMatchObject({ code: "AccessDenied" });
});
