import { expect, test } from "bun:test";
import { layoutPools } from "#app/config/endpoints.ts";
import { nodeEndpoints } from "#app/config/node-endpoints.ts";

function nodes(args: readonly string[], port = 9000) {
  return nodeEndpoints(
    layoutPools(args).flatMap(({ endpoints }) => endpoints),
    port,
  );
}

test("folders of one machine name no nodes", () => {
  expect(nodes(["/mnt/d{1...4}"])).toBeNull();
});

test("the drives of a node are spread over the sets, and its neighbors in a set are other nodes", () => {
  const args = ["http://node{1...8}:9000/mnt/drive{1...4}"];
  const [pool] = layoutPools(args);
  expect([pool?.setSize, pool?.setCount]).toEqual([16, 2]);
  const found = nodes(args);
  const first = pool?.endpoints.slice(0, 16).map((endpoint) => found?.hostOf(endpoint).name);
  expect(first?.slice(0, 9)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 1].map((n) => `node${n}:9000`));
  expect(found?.hosts.map(({ name }) => name)).toEqual([1, 2, 3, 4, 5, 6, 7, 8].map((n) => `node${n}:9000`));
  expect(found?.pathOf(pool?.endpoints[9] as string)).toBe("/mnt/drive2");
});

test("a host without a port has that of this server", () => {
  const found = nodes(["https://a/d", "https://[::1]:9001/d/", "https://B/e%20f"], 9443);
  expect(found?.isTls).toBe(true);
  expect(found?.hosts).toEqual([
    { name: "a:9443", host: "a", port: 9443 },
    { name: "[::1]:9001", host: "::1", port: 9001 },
    { name: "b:9443", host: "b", port: 9443 },
  ]);
  expect(found?.pathOf("https://B/e%20f")).toBe("/e f");
});

test.each([
  [["http://a/d", "/e"], "/e: name its node too"],
  [["http://a/d", "https://b/d"], "https://b/d: either all endpoints are https, or none"],
  [["http://a/d", "http://a:9000/d/"], "http://a:9000/d/: is the same drive as http://a/d"],
  [["http://a/d", "http://b"], "http://b: the drive's path is missing"],
  [["http://a/d", "http://b/../d"], "must not contain .."],
  [["http://a/d", "http://me:secret@b/d"], "an endpoint with a @: credentials do not belong there"],
  [["http://a/d", "http://b/d?x"], "must have the form http://HOST:PORT/PATH"],
  [["http://a/d", "ftp://b/d"], "must have the form http://HOST:PORT/PATH"],
  [["http://a/d", "http://b:0/d"], "a port is a number from 1 to 65535"],
])("%p is refused", (args, message) => {
  expect(() => nodes(args as string[])).toThrow(message as string);
});
