/** Which APIs each front end reaches. */
import { expect, test } from "bun:test";
import { adminApiOf } from "#api/admin/serve.ts";
import { globalCors } from "#api/s3/operations/cors.ts";
import { type Api, type Route, routerOf } from "#app/node/ports/router.ts";
import { KeptResponse } from "#base/http/derived-exchange.ts";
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
  const handle = routerOf(routes, () => Promise.resolve(), { consoleAdmin, isWebsite: () => isWebsite, cors: [] });

  const response = { send: () => Promise.resolve() };
  for (const rawPath of APIS) {
    await handle({ request: { rawPath, frontEnd, headers: new Map() }, response } as unknown as HttpExchange);
  }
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

test.each<[string, boolean, string | undefined]>([
  ["*", false, "*"],
  ["*", true, undefined],
  ["https://app.test", true, "https://app.test"],
])("with the origins %s and a client certificate (%p), STS allows %p", async (origins, hasCertificate, allowed) => {
  const sts: Route = { matches: () => true, apiOf: () => "sts", handle: ({ response }) => response.send(200, [], "") };
  const options = { consoleAdmin: true, isWebsite: () => false, cors: globalCors([origins]) };
  const headers = new Map([["origin", "https://app.test"]]);
  const request = { method: "POST", headers, clientCertificate: hasCertificate ? {} : null };
  const response = new KeptResponse(0);

  await routerOf([sts], () => Promise.resolve(), options)({ request, response } as unknown as HttpExchange);

  const sent = new Map(response.headers);
  expect(sent.get("Access-Control-Allow-Origin")).toBe(allowed);
  if (allowed === "*") expect(sent.get("Access-Control-Expose-Headers")).toEndWith(", *");
});
