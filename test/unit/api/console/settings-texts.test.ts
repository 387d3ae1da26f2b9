/** The texts that the console's settings read and write: lines of the configuration, and public folders of a policy. */
import { expect, test } from "bun:test";
import { publicAccessOf, withPublic } from "#api/console/web/pages/bucket/public-folders.ts";
import { addressOf, lineOf, parseEntries } from "#api/console/web/pages/settings/config-lines.ts";
import { formatLine, parseConfigText } from "#features/settings/config-text.ts";

test("values with blanks, quotes and equals signs pass unchanged between the console and the server", () => {
  const values = { password: 'a "b" \\ user=c', address: "", key: "x=y" };
  const [sent] = parseConfigText(lineOf("notify_redis:one", values));
  expect(Object.fromEntries(sent?.values ?? [])).toEqual(values);
  expect(parseEntries(formatLine("notify_redis", "one", new Map(Object.entries(values))))[0]?.values).toEqual(values);
});

test("a variable overrides the key of the next line only, and an address is shown without its password", () => {
  const text = "# MINIO_NOTIFY_AMQP_URL_a=amqp://u:p@host\nnotify_amqp:a url= \nnotify_amqp:b url= \n";
  const entries = parseEntries(text);
  expect(entries.map(({ variables }) => variables)).toEqual([{ url: "MINIO_NOTIFY_AMQP_URL_a" }, {}]);
  expect(entries.map(addressOf)).toEqual(["amqp://REDACTED@host", ""]);
});

test("making a folder private leaves all other statements and resources alone", () => {
  const read = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: ["b/x/*", "b/y/*"] };
  const others = [
    { ...read, Effect: "Deny" },
    { ...read, Action: ["s3:GetObject", "s3:PutObject"] },
  ];
  const after = withPublic(JSON.stringify({ Id: "kept", Statement: [read, ...others] }), "b/x/*", false);
  expect(JSON.parse(after)).toEqual({ Id: "kept", Statement: [{ ...read, Resource: ["b/y/*"] }, ...others] });
  expect(publicAccessOf(after)).toEqual({ arns: ["b/y/*"], otherActions: ["s3:GetObject", "s3:PutObject"] });
  expect(withPublic(withPublic("", "b/*", true), "b/*", false)).toBe("");
});
