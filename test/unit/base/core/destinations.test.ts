/** The list of servers that users may name. */
import { expect, test } from "bun:test";
import { parseDestinations } from "#base/core/formats/destinations.ts";

const LIST = "backup.example.org:443, *.hooks.example.org, 10.1.0.0/16, [fd00::/8]:9000, ::1, minio";

test.each([
  ["https://Backup.example.org/path", true],
  ["http://backup.example.org", false],
  ["https://backup.example.org.evil.test", false],
  ["https://backup.example.org@evil.test", false],
  ["http://a.b.hooks.example.org:8080", true],
  ["http://evilhooks.example.org", false],
  ["http://0x0a.1.0.7:1", true],
  ["http://10.2.0.1", false],
  ["http://[fd00::5]:9000", true],
  ["http://[fd00::5]:9001", false],
  ["http://[::1]:22", true],
  ["http://minio:9000", true],
  ["no url", false],
])("%s is allowed: %p", (url, isAllowed) => {
  expect(parseDestinations(LIST)?.allows(url)).toBe(isAllowed);
});

test("an empty list allows everything, none nothing, and a mistake is no list", () => {
  expect(["", "none"].map((text) => parseDestinations(text)?.allows("http://none"))).toEqual([true, false]);
  for (const text of ["*", "https://example.org", "a,,b", "10.0.0.0/33", "10.0.0.256"])
    expect(parseDestinations(text)).toBeNull();
});
