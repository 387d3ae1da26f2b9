/** Information leaks, open redirects and leftovers of requests. Each test is an attack that must fail. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import {
  beginUpload,
  completeDocument,
  md5,
  md5Header,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ SHERD_WEBSITE_DOMAIN: "site.test", SHERD_TRUSTED_PROXIES: "127.0.0.1" });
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

let keys = 0;

async function keyWith(Action: readonly string[], Condition: object = {}): Promise<AdminClient> {
  const policy = { Version: "2012-10-17", Statement: [{ Effect: "Allow", Action, Resource: "*", Condition }] };
  const sealed = { accessKey: `key-${++keys}`, secretKey: "secret-of-key", policy };
  expect((await root.call("PUT", "add-service-account", { sealed })).status).toBe(200);
  return new AdminClient(s3, sealed.accessKey, sealed.secretKey);
}

const READ_WRITE = ["s3:GetObject", "s3:PutObject"];

test.each<[Record<string, string>, string[], object]>([
  [{}, ["s3:PutObject"], {}],
  [{ "x-amz-tagging": "approved=yes" }, READ_WRITE, {}],
  [{ "x-amz-tagging": "approved=yes" }, ["s3:*"], { Null: { "s3:RequestObjectTag/approved": true } }],
  [{ "x-amz-acl": "public-read" }, READ_WRITE, {}],
  [{ "x-amz-acl": "public-read" }, ["s3:*"], { StringNotEquals: { "s3:x-amz-acl": "public-read" } }],
  [{ "x-amz-storage-class": "REDUCED_REDUNDANCY" }, ["s3:*"], { Null: { "s3:x-amz-storage-class": true } }],
])("an append to an object with %j needs more than %j if %j", async (headers, actions, condition) => {
  await s3.call("PUT", "/with-acls", { headers: { "x-amz-object-ownership": "ObjectWriter" } });
  const append = async (by: AdminClient, kept: Record<string, string>): Promise<number> => {
    await s3.call("PUT", "/with-acls/pin", { body: "1234", headers: kept });
    return (await by.s3("PUT", "/with-acls/pin", { body: "5", headers: { "x-amz-write-offset-bytes": "4" } })).status;
  };

  expect(await append(await keyWith(actions, condition), headers)).toBe(403);
  expect(await append(await keyWith(["s3:*"]), headers)).toBe(200);
  expect(await append(await keyWith(READ_WRITE, condition), {})).toBe(200);
});

test.each([
  ["s3:PutObjectTagging", "AccessDenied"],
  ["s3:GetObject", "PreconditionFailed"],
  ["s3:ListBucket", "PreconditionFailed"],
])("a writer with %s who guesses an ETag gets %s", async (action, code) => {
  await s3.call("PUT", "/bucket/pin", { body: "1234" });
  const writer = await keyWith(["s3:PutObject", "s3:DeleteObject", action]);
  const guess = md5("0000").toString("hex");
  const body = `<Delete><Object><Key>pin</Key><ETag>${guess}</ETag></Object></Delete>`;

  expect((await writer.s3("PUT", "/bucket/pin", { headers: { "if-match": guess } })).code).toBe(code);
  expect((await writer.s3("DELETE", "/bucket/pin", { headers: { "if-match": guess } })).code).toBe(code);
  expect((await writer.s3("POST", "/bucket", { query: "delete", body, headers: md5Header(body) })).code).toBe(code);
  expect((await writer.s3("PUT", "/bucket/pin", { headers: { "if-none-match": "*" } })).status).toBe(412);
});

test("the checksums of an upload with SSE-C are neither shown nor compared without its key", async () => {
  const withKey = (key: Buffer) => ({
    "x-forwarded-proto": "https",
    "x-amz-server-side-encryption-customer-algorithm": "AES256",
    "x-amz-server-side-encryption-customer-key": key.toString("base64"),
    "x-amz-server-side-encryption-customer-key-md5": md5(key).toString("base64"),
  });
  const right = withKey(Buffer.alloc(32, 1));
  const digest = Bun.SHA256.hash("1234", "base64");
  const path = "/bucket/sealed";
  const query = `uploadId=${await beginUpload(s3, path, { ...right, "x-amz-checksum-algorithm": "SHA256" })}`;
  const part = await s3.call("PUT", path, {
    query: `${query}&partNumber=1`,
    body: "1234",
    headers: { ...right, "x-amz-checksum-sha256": digest },
  });

  const listed = async (headers: Record<string, string>) =>
    texts((await s3.call("GET", path, { query, headers })).text, "ChecksumSHA256");
  expect([await listed(right), await listed({}), await listed(withKey(Buffer.alloc(32, 2)))]).toEqual([
    [digest],
    [],
    [],
  ]);

  const guess = Bun.SHA256.hash("0000", "base64");
  const body = completeDocument([
    { number: 1, etag: part.headers.get("etag") ?? "", extra: `<ChecksumSHA256>${guess}</ChecksumSHA256>` },
  ]);
  const complete = (headers: Record<string, string>) => s3.call("POST", path, { query, body, headers });
  expect((await complete(right)).code).toBe("InvalidPart");
  expect((await complete({ "x-amz-checksum-sha256": guess })).code).toBe("InvalidRequest");

  const { status, text } = await complete({});
  expect([status, texts(text, "ChecksumSHA256")]).toEqual([200, []]);
});

test("the key of a disabled user learns nothing, even from operations that need no permission", async () => {
  const secretKey = "secret-of-user";
  await root.call("PUT", "add-user", { query: "accessKey=leaver", sealed: { secretKey, policy: "readonly" } });
  await root.call("PUT", "add-service-account", { sealed: { targetUser: "leaver", accessKey: "left", secretKey } });
  const key = new AdminClient(s3, "left", secretKey);
  const statuses = async (): Promise<number[]> => [
    (await key.s3("POST", "/", { query: "Action=GetCallerIdentity&Version=2011-06-15" })).status,
    (await key.call("GET", "accountinfo")).status,
  ];

  expect(await statuses()).toEqual([200, 200]);
  await root.call("PUT", "set-user-status", { query: "accessKey=leaver&status=disabled" });
  expect(await statuses()).toEqual([403, 403]);
});
