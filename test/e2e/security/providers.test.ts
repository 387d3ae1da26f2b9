/** Attacks by a client or an identity provider on the requests that the server sends to other services. */
import { expect, test } from "bun:test";
import { hmacHex } from "#base/core/sigv4.ts";
import { fetchJson } from "#base/sys/net/fetch-json.ts";
import { plainHttpCall } from "#base/sys/net/http-client.ts";
import { filterOf } from "#base/sys/net/ldap-directory.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { bareServer } from "../../unit/base/http/bare-server.ts";

test.each([
  ["a$'$`$&$$", "a$'$`$&$$"],
  ["%d%s", "%d%s"],
  ["*)(uid=\\", "\\2a\\29\\28uid=\\5c"],
])("the user name %j stays one value of an LDAP filter", (name, value) => {
  expect(filterOf("(&(uid=%s)(member=%d))", name, "cn=%s")).toBe(`(&(uid=${value})(member=cn=%s))`);
});

test("a response of a provider or a KMS is aborted at its size limit, not read to its end", async () => {
  const over = Promise.withResolvers<void>();
  await using server = bareServer(async ({ response }) => {
    await response.start(200, [], null).write(new Uint8Array(5 * 1024 * 1024));
    await over.promise;
  });
  const url = `http://127.0.0.1:${server.port}/`;
  const trust = new TrustStore({ elapsedMs: () => 0 }, {}, []);
  const asked = [fetchJson({ timeoutMs: 600_000, bytesMax: 1_000 }, trust)(url), plainHttpCall(trust)("GET", url)];
  expect(await Promise.allSettled(asked)).toMatchObject([
    { reason: { code: "BadAnswer" } },
    { reason: { code: "AnswerTooLarge" } },
  ]);
  over.resolve();
});

test("a provider's key that is no point of its curve does not fail the next signature of another client", async () => {
  const sign = (): string => hmacHex(Buffer.from("key"), "text");
  const right = sign();
  const x = Buffer.alloc(32, 255).toString("base64url");
  const curve = { name: "ECDSA", namedCurve: "P-256" };
  const imported = crypto.subtle.importKey("jwk", { kty: "EC", crv: "P-256", x, y: x }, curve, true, ["verify"]);
  await expect(imported).rejects.toThrow();
  expect(sign()).toBe(right);
});
