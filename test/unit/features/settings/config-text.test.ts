/** The text form of the configuration, as mc sends it. */
import { expect, test } from "bun:test";
import { parseConfigText } from "#features/settings/config-text.ts";

test.each([
  [
    "notify_postgres connection_string=host=db port=5432 table=t",
    { connection_string: "host=db port=5432", table: "t" },
  ],
  ["audit_webhook auth_token=Basic YTpi= endpoint=http://a", { auth_token: "Basic YTpi=", endpoint: "http://a" }],
  ["notify_redis password=two words key=k", { password: "two words", key: "k" }],
  ["notify_redis comment=the key for events", { comment: "the key for events" }],
  ['notify_redis password="a key=b" key=', { password: "a key=b", key: "" }],
])("a value with blanks needs no quotes: %s", (line, values) => {
  expect(Object.fromEntries(parseConfigText(line)[0]?.values ?? [])).toEqual(values);
});

test("a misspelled key is refused, and not taken for a part of the value before it", () => {
  expect(() => parseConfigText("notify_redis key=k pasword=secret")).toThrow("invalid keys (pasword)");
});
