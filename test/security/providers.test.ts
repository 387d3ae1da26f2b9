/** What a client or an identity provider can do to the questions that the server asks of others. */
import { expect, test } from "bun:test";
import { fetchJson } from "../../src/sys/fetch-json.ts";
import { plainHttpCall } from "../../src/sys/http-client.ts";
import { filterOf } from "../../src/sys/ldap-directory.ts";
import { bareServer } from "../unit/sys/bare-server.ts";

test.each([
  ["a$'$`$&$$", "a$'$`$&$$"],
  ["%d%s", "%d%s"],
  ["*)(uid=\\", "\\2a\\29\\28uid=\\5c"],
])("the user name %j stays one value of an LDAP filter", (name, value) => {
  expect(filterOf("(&(uid=%s)(member=%d))", name, "cn=%s")).toBe(`(&(uid=${value})(member=cn=%s))`);
});

test("an answer of a provider or a KMS is given up at its limit, not at its end", async () => {
  const over = Promise.withResolvers<void>();
  await using server = bareServer(async ({ response }) => {
    await response.start(200, [], null).write(new Uint8Array(5 * 1024 * 1024));
    await over.promise;
  });
  const url = `http://127.0.0.1:${server.port}/`;
  const asked = [fetchJson({ timeoutMs: 600_000, bytesMax: 1_000 })(url), plainHttpCall("GET", url)];
  expect(await Promise.allSettled(asked)).toMatchObject([
    { reason: { code: "BadAnswer" } },
    { reason: { code: "AnswerTooLarge" } },
  ]);
  over.resolve();
});
