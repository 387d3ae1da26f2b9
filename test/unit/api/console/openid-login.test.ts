/** The console's side of OpenID Connect, against a provider in this process. */
import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Cookie } from "#api/console/cookies.ts";
import { OpenIdLogin } from "#api/console/openid-login.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { HttpExchange } from "#base/http/server.ts";
import { realClock } from "#base/sys/clock.ts";
import type { FetchJson } from "#base/sys/net/fetch-json.ts";
import { LoginLimiter } from "#domain/iam/login-limiter.ts";
import { type OpenIdConfig, OpenIdProviders, openIdConfig } from "#domain/iam/openid.ts";
import { NO_SIGNAL } from "../../../sim/simulated-store.ts";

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
  await loginWith(() => Promise.resolve(document)).finish(exchangeOf("code", "192.0.2.1"));
}

function loginWith(fetchJson: FetchJson): OpenIdLogin {
  const settings = new Map(Object.entries({ config_url: ISSUER, client_id: "console", client_secret: SECRET }));
  const providers = new OpenIdProviders([openIdConfig("_", settings) as OpenIdConfig], fetchJson, realClock());
  return new OpenIdLogin(providers, new Cookie("refresh", ""), new LoginLimiter(() => 0));
}

function exchangeOf(code: string, remoteAddress: string): HttpExchange {
  const body = sourceOf(Buffer.from(JSON.stringify({ provider: "_", callback: ISSUER, code, verifier })));
  const request = { headers: new Map(), body, signal: NO_SIGNAL, remoteAddress };
  return { request, response: { send: () => undefined } } as unknown as HttpExchange;
}

test("a token signs in only with this sign-in's nonce, this client, this issuer and an asymmetric key", async () => {
  await finish(GOOD);

  for (const wrong of [{ nonce: "stolen" }, { nonce: undefined }, { aud: "other" }, { iss: "https://other.test" }])
    await expect(finish({ ...GOOD, ...wrong })).rejects.toMatchObject({ code: "AccessDenied" });
  await expect(finish(GOOD, "HS256")).rejects.toMatchObject({ code: "AccessDenied" });
});

test("a stranger's codes reach the provider only a few times, and those of others still do", async () => {
  const codes: (string | null)[] = [];
  const login = loginWith((_url, _headers, form) => {
    if (form !== undefined) codes.push(form.get("code"));
    return Promise.resolve({ issuer: ISSUER, jwks_uri: ISSUER, token_endpoint: ISSUER });
  });

  await Promise.allSettled(Array.from({ length: 100 }, (_, at) => login.finish(exchangeOf(`${at}`, "192.0.2.1"))));
  await Promise.allSettled([login.finish(exchangeOf("other", "192.0.2.2"))]);
  expect([codes.length, codes.at(-1)]).toEqual([31, "other"]);
});
