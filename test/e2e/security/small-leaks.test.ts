/** Information leaks, open redirects and leftovers of requests. Each test is an attack that must fail. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { type S3Server, startServer, texts } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ SHERD_WEBSITE_DOMAIN: "site.test" });
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

test("a website's page for errors is shown, whatever type it was given", async () => {
  const type = `=?utf-8?b?${Buffer.from("text/html\r\nset-cookie: a=b").toString("base64")}?=`;
  await s3.call("PUT", "/bucket/error.html", { body: "sorry", headers: { "content-type": type } });
  const body =
    "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><ErrorDocument><Key>error.html</Key></ErrorDocument></WebsiteConfiguration>";
  expect((await s3.call("PUT", "/bucket", { query: "website", body })).status).toBe(200);
  const page = await s3.call("GET", "/none", { host: "bucket.site.test" });
  expect([page.status, page.text, page.headers.has("set-cookie")]).toEqual([404, "sorry", false]);
});

test.each([
  "//other.test/docs",
  "/%2fother.test/docs",
  "/%5cother.test/docs",
  "/\\\\other.test/docs",
  "/docs%0d%0aa:b",
])("a website never redirects to another host: %s", async (path) => {
  const key = path.replaceAll("%5c", "\\").replaceAll("%2f", "/").slice(1);
  await s3.call("PUT", `/bucket/${encodeURIComponent(`${key}/i`)}`, { body: "x" });
  const { headers } = await s3.call("GET", path, { host: "bucket.site.test" });
  expect(headers.get("location") ?? "/").toMatch(/^(?:\/(?![/\\])|http:\/\/bucket\.site\.test\/)[^\r\n]*$/);
  expect(headers.has("a")).toBe(false);
});

test("the names inside an archive are visible only to callers who may read it", async () => {
  await s3.call("PUT", "/bucket/a.zip", { body: zipOf([{ name: "inner", content: "x" }]) });
  const resource = ["arn:aws:s3:::bucket", "arn:aws:s3:::bucket/*"];
  const names: string[][] = [];
  for (const actions of [["s3:ListBucket"], ["s3:ListBucket", "s3:GetObject"]]) {
    const name = `user-${actions.length}`;
    const plain = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action: actions, Resource: resource }] };
    await root.call("PUT", "add-canned-policy", { query: `name=${name}`, plain });
    await root.call("PUT", "add-user", { query: `accessKey=${name}`, sealed: { secretKey: "secret-of-user" } });
    await root.call("POST", "idp/builtin/policy/attach", { sealed: { policies: [name], user: name } });
    const user = new AdminClient(s3, name, "secret-of-user");
    expect((await user.s3("GET", "/bucket", { query: "list-type=2" })).status).toBe(200);
    const headers = { "x-minio-extract": "true" };
    names.push(texts((await user.s3("GET", "/bucket", { query: "list-type=2&prefix=a.zip/", headers })).text, "Key"));
  }
  expect(names).toEqual([[], ["a.zip/inner"]]);
});

test("a page in a browser is given no credentials where no rule of the bucket names its origin", async () => {
  const { headers } = await s3.call("GET", "/bucket", { headers: { origin: "http://page" } });
  expect(headers.get("access-control-allow-origin")).toBe("*");
  expect(headers.has("access-control-allow-credentials")).toBe(false);
});

test("a name with odd characters, or one that is too long, causes no drive error", async () => {
  for (const key of ["%00%0a03:00:00%20ERROR%20forged", "a%00", "a".repeat(300), "a".repeat(2000)])
    expect((await s3.call("GET", `/bucket/${key}`, { anonymous: true })).status).toBeWithin(400, 405);
});

/** Regression tests: no secret appears in anything that others can see. */
test("without credentials nobody learns of metrics or the administration", async () => {
  const paths = [
    "/minio/v2/metrics/cluster",
    "/minio/admin/v3/info",
    "/minio/admin/v3/list-users",
    "/minio/kms/v1/status",
  ];
  for (const path of paths) expect((await s3.call("GET", path, { anonymous: true })).status).toBe(403);
});

test("a website's host name leads to no other API", async () => {
  const host = "any.site.test";
  const form = { "content-type": "application/x-www-form-urlencoded" };
  const answers = [
    await s3.call("GET", "/minio/admin/v3/info", { host }),
    await s3.call("GET", "/minio/v2/metrics/cluster", { host }),
    await s3.call("POST", "/", { host, headers: form, body: "Action=AssumeRole&Version=2011-06-15" }),
  ];
  expect(answers.map(({ status }) => status)).toEqual([404, 404, 405]);
});

test("a path that a proxy would resolve to a bucket does not reach the admin API", async () => {
  for (const up of ["../", "%2e%2e%2f"]) {
    const { status, text } = await s3.call("POST", `/minio/admin/v3/heal/any/${up.repeat(5)}bucket`, { body: "{}" });
    expect([status, text]).toEqual([400, expect.stringContaining("must not contain")]);
  }
});
