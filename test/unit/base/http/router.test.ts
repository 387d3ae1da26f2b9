/** Which APIs each front end reaches. */
import { expect, test } from "bun:test";
import { adminApiOf } from "#api/admin/serve.ts";
import { type Api, type Route, routerOf } from "#app/node/ports/router.ts";
import type { HttpExchange, HttpRequest } from "#base/http/server.ts";

const APIS: Api[] = ["sts", "account", "admin", "sites", "health", "metrics", "links"];

async function reachedBy(frontEnd: HttpRequest["frontEnd"], { consoleAdmin = true, isWebsite = false } = {}) {
  const reached: Api[] = [];
  const routes = APIS.map(
    (api): Route => ({
      matches: ({ rawPath }) => rawPath === api,
      apiOf: () => api,
      handle: async () => void reached.push(api),
    }),
  );
  const handle = routerOf(routes, () => Promise.resolve(), { consoleAdmin, isWebsite: () => isWebsite });

  const response = { send: () => Promise.resolve() };
  for (const rawPath of APIS) await handle({ request: { rawPath, frontEnd }, response } as unknown as HttpExchange);
  return reached;
}

test("each front end reaches only the APIs that it names", async () => {
  expect(await reachedBy(undefined, { consoleAdmin: false })).toEqual(APIS);
  expect(await reachedBy("console")).toEqual(["sts", "account", "admin", "links"]);
  expect(await reachedBy("console", { consoleAdmin: false })).toEqual(["sts", "account", "links"]);
  expect(await reachedBy("loopback")).toEqual([]);
  expect(await reachedBy(undefined, { isWebsite: true })).toEqual(["health"]);
});

test.each<[string, string, Api]>([
  ["GET", "/minio/admin/v3/accountinfo", "account"],
  ["GET", "/minio/admin/v3/accountinfo/../list-users", "admin"],
  ["POST", "/minio/admin/v3/revoke-tokens/%2e%2e", "admin"],
  ["POST", "/minio/admin/v3/site-replication/sherd/describe", "sites"],
  ["POST", "/minio/admin/v3/site-replication%2F%73herd/describe//", "sites"],
  ["GET", "/minio/kms/v1/accountinfo", "admin"],
  ["GET", "/minio/admin/v3/%", "admin"],
])("%s %s belongs to the %s API", (method, rawPath, api) => {
  expect<Api>(adminApiOf({ method, rawPath } as HttpRequest)).toBe(api);
});
