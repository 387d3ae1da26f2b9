/** Damaged tokens, and damaged answers of an OpenID provider: each gives the true subject or a ProviderError. */
import { expect } from "bun:test";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { realClock } from "#base/sys/clock.ts";
import { OpenIdProviders, ProviderError } from "#domain/iam/openid.ts";
import { fuzz, latin1, samplesOf } from "./fuzz.ts";

const { publicKey, privateKey } = await generateKeyPair("ES256");
const claims = { sub: "ann", iss: "issuer", aud: "client", exp: 9_000_000_000 };
const TOKEN = await new SignJWT(claims).setProtectedHeader({ alg: "ES256", kid: "k" }).sign(privateKey);
/** Address → what the provider answers there. */
const ANSWERS = JSON.stringify({
  config: { issuer: "issuer", jwks_uri: "keys", userinfo_endpoint: "user" },
  keys: { keys: [{ ...(await exportJWK(publicKey)), kid: "k", use: "sig", key_ops: ["verify"] }] },
  user: { sub: "ann", policy: ["readonly"] },
});
const CONFIG = {
  name: "_",
  configUrl: "config",
  clientId: "client",
  claimName: "policy",
  role: null,
  takesUserInfo: true,
  login: { displayName: "", clientSecret: "", scopes: [], redirectUri: "" },
};

async function verify(token: string, answers: Record<string, unknown> | null): Promise<void> {
  const providers = new OpenIdProviders([CONFIG], (url) => Promise.resolve(answers?.[url]), realClock());
  expect((await providers.verify(token, "", "access")).subject).toBe("ann");
}

fuzz("tokens of OpenID", {
  samples: samplesOf(TOKEN),
  errors: [ProviderError],
  words: [".", "eyJhbGciOiJub25lIn0", "bnVsbA", "="],
  run: (token) => verify(latin1(token), JSON.parse(ANSWERS)),
});

fuzz("answers of an OpenID provider", {
  samples: samplesOf(ANSWERS),
  errors: [ProviderError, SyntaxError],
  words: ["null,", "{},", '"d":"AA",', '"kty":"RSA",', '"x":1,', '"alg":"none",', '"__proto__":{},'],
  run: (answers) => verify(TOKEN, JSON.parse(latin1(answers))),
});
