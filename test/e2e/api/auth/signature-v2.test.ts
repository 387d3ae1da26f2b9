/** Signature V2 over HTTP, in the header and in the query. Source: docs/reference/s3.md §2.8. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { type Answer, KEYS, type S3Server, startServer } from "../../../support/server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({ SHERD_DOMAIN: "s3.test" });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const mac = (text: string, secret = KEYS.secret): string =>
  createHmac("sha1", secret).update(text, "utf8").digest("base64");

interface V2Options {
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly secret?: string;
  readonly date?: string;
  /** Sent after signing. */
  readonly more?: Readonly<Record<string, string>>;
  readonly host?: string;
  readonly resource?: string;
}
function v2(method: string, path: string, options: V2Options = {}): Promise<Answer> {
  const headers: Record<string, string> = { date: options.date ?? new Date().toUTCString(), ...options.headers };
  const amz = Object.keys(headers)
    .filter((name) => name.startsWith("x-amz-"))
    .sort()
    .map((name) => `${name}:${headers[name]}\n`)
    .join("");
  const query = options.query ?? "";
  const resource = options.resource ?? `${path}${query === "" ? "" : `?${query}`}`;
  const day = headers["x-amz-date"] === undefined ? headers["date"] : "";
  const text = `${method}\n${headers["content-md5"] ?? ""}\n${headers["content-type"] ?? ""}\n${day}\n${amz}${resource}`;
  headers["authorization"] = `AWS ${KEYS.user}:${mac(text, options.secret)}`;
  return s3.call(method, path, {
    anonymous: true,
    query,
    headers: { ...headers, ...options.more },
    ...(options.body === undefined ? {} : { body: options.body }),
    ...(options.host === undefined ? {} : { host: options.host }),
  });
}
function presigned(
  method: string,
  path: string,
  expires: number,
  extra = "",
  headers: Record<string, string> = {},
): Promise<Answer> {
  const signature = mac(`${method}\n\n\n${expires}\n${path}`);
  const query = `AWSAccessKeyId=${KEYS.user}&Expires=${expires}&Signature=${encodeURIComponent(signature)}${extra}`;
  return s3.call(method, path, { anonymous: true, query, headers });
}
const soon = (): number => Math.floor(Date.now() / 1000) + 60;

test("requests signed in the header are served, with metadata, sub-resources and encoded keys", async () => {
  const headers = { "content-type": "text/plain", "x-amz-meta-b": "2", "x-amz-meta-a": "1" };
  expect((await v2("PUT", "/bucket/a%20b%2Bc", { headers, body: "two" })).status).toBe(200);
  const read = await v2("GET", "/bucket/a%20b%2Bc");
  expect([read.text, read.headers.get("x-amz-meta-a")]).toEqual(["two", "1"]);
  expect((await v2("GET", "/bucket", { query: "versioning" })).status).toBe(200);
  expect((await v2("GET", "/bucket", { query: "prefix=a&max-keys=2", resource: "/bucket" })).text).toContain("a b+c");
  expect((await v2("GET", "/bucket", { resource: "/bucket/" })).status).toBe(200);
  const dated = { "x-amz-date": new Date().toUTCString() };
  expect((await v2("GET", "/bucket/a%20b%2Bc", { headers: dated })).text).toBe("two");
  const host = await v2("GET", "/a%20b%2Bc", { host: "bucket.s3.test", resource: "/bucket/a%20b%2Bc" });
  expect(host.text).toBe("two");
});

test("a path with raw UTF-8 can be signed as it is sent, or with escapes", async () => {
  const raw = Buffer.from("/bucket/Grüße", "utf8").toString("latin1");
  expect((await v2("PUT", raw, { resource: "/bucket/Grüße", body: "raw" })).status).toBe(200);
  expect((await v2("GET", raw, { resource: "/bucket/Gr%C3%BC%C3%9Fe" })).text).toBe("raw");
  expect((await v2("GET", "/bucket/Gr%25C3%25BC%25C3%259Fe", { resource: "/bucket/Grüße" })).status).toBe(403);
});

test("values are signed as bytes: a no-break space in UTF-8 is none, and blanks inside a value stay", async () => {
  const bytes = (text: string): string => Buffer.from(text, "utf8").toString("latin1");
  const values = { "x-amz-meta-name": bytes("voil\u00e0"), "x-amz-meta-blanks": "a  b" };
  const headers = { date: new Date().toUTCString(), ...values };
  const text = `PUT\n\n\n${headers.date}\nx-amz-meta-blanks:a  b\nx-amz-meta-name:${values["x-amz-meta-name"]}\n/bucket/words`;
  const signature = createHmac("sha1", KEYS.secret).update(text, "latin1").digest("base64");
  const authorization = `AWS ${KEYS.user}:${signature}`;
  const put = await s3.call("PUT", "/bucket/words", { anonymous: true, headers: { ...headers, authorization } });
  expect(put.code).toBeUndefined();
  const head = await s3.call("HEAD", "/bucket/words");
  expect(head.headers.get("x-amz-meta-name")).toBe("=?UTF-8?q?voil=C3=A0?=");
  expect((await v2("HEAD", "/bucket/words", { headers: { "x-amz-meta-one": "a b" } })).status).toBe(200);
});

test("a request that differs from the signed one is refused", async () => {
  expect((await v2("GET", "/bucket/a", { secret: "other" })).code).toBe("SignatureDoesNotMatch");
  expect((await v2("GET", "/bucket/a", { more: { "x-amz-meta-more": "1" } })).code).toBe("SignatureDoesNotMatch");
  expect((await v2("GET", "/bucket/a", { resource: "/bucket/b" })).code).toBe("SignatureDoesNotMatch");
  expect((await v2("GET", "/bucket", { query: "location", resource: "/bucket" })).code).toBe("SignatureDoesNotMatch");
  const stale = new Date(Date.now() - 20 * 60_000).toUTCString();
  expect((await v2("GET", "/bucket/a", { date: stale })).code).toBe("RequestTimeTooSkewed");
  const uncovered = await v2("PUT", "/bucket", { query: "publicAccessBlock", resource: "/bucket" });
  expect({ status: uncovered.status, code: uncovered.code }).toEqual({ status: 403, code: "AccessDenied" });
});

test("headers that the query replaces are signed as their UTF-8", async () => {
  const disposition = 'attachment; filename="größe + 概要.txt"';
  const expires = soon();
  const signature = mac(`GET\n\n\n${expires}\n/bucket/words?response-content-disposition=${disposition}`);
  const query = `AWSAccessKeyId=${KEYS.user}&Expires=${expires}&Signature=${encodeURIComponent(signature)}`;
  const answer = await s3.call("GET", "/bucket/words", {
    anonymous: true,
    query: `${query}&response-content-disposition=${encodeURIComponent(disposition)}`,
  });
  expect(answer.status).toBe(200);
  expect(Buffer.from(answer.headers.get("content-disposition") ?? "", "latin1").toString()).toBe(disposition);
});

test("a presigned URL works until it expires, for what it was signed for", async () => {
  await s3.call("PUT", "/bucket/shared", { body: "shared" });
  expect((await presigned("GET", "/bucket/shared", soon())).text).toBe("shared");
  expect((await presigned("GET", "/bucket/shared", 1000)).code).toBe("AccessDenied");
  expect((await presigned("GET", "/bucket/shared", soon(), "&versionId=null")).code).toBe("SignatureDoesNotMatch");
  expect((await presigned("GET", "/bucket/shared", soon(), "&x-amz-meta-a=1")).code).toBe("SignatureDoesNotMatch");
  expect((await presigned("GET", "/bucket/shared", soon(), "", { "x-amz-meta-a": "1" })).code).toBe(
    "SignatureDoesNotMatch",
  );
  const both = await presigned("GET", "/bucket/shared", soon(), "", { authorization: "AWS a:b" });
  expect({ status: both.status, code: both.code }).toEqual({ status: 400, code: "InvalidRequest" });
  const half = await s3.call("GET", "/bucket/shared", { anonymous: true, query: `AWSAccessKeyId=${KEYS.user}` });
  expect({ status: half.status, code: half.code }).toEqual({ status: 400, code: "InvalidArgument" });
});

test("a presigned URL may carry the headers that it was signed with, as botocore writes them", async () => {
  const expires = soon();
  const signature = encodeURIComponent(mac(`PUT\n\nimage/png\n${expires}\nx-amz-meta-a:1\n/bucket/in-url`));
  const query = `AWSAccessKeyId=${KEYS.user}&Signature=${signature}&content-type=image%2Fpng&x-amz-meta-a=1&Expires=${expires}`;
  const put = async (headers: Record<string, string>, more = "") =>
    (await s3.call("PUT", "/bucket/in-url", { anonymous: true, query: query + more, headers, body: "x" })).status;
  expect(await put({ "content-type": "image/png" })).toBe(200);
  const kept = (await s3.call("HEAD", "/bucket/in-url")).headers;
  expect([kept.get("content-type"), kept.get("x-amz-meta-a")]).toEqual(["image/png", "1"]);
  expect(await put({ "content-type": "image/png", "x-amz-meta-a": "1" })).toBe(200); // sent as well, as MinIO wants it
  expect(await put({})).toBe(200);
  expect((await s3.call("HEAD", "/bucket/in-url")).headers.get("content-type")).toBe("image/png");
  expect(await put({ "content-type": "text/html" })).toBe(403);
  expect(await put({ "content-type": "image/png", "x-amz-meta-a": "2" })).toBe(403);
  expect(await put({ "content-type": "image/png", "x-amz-meta-a": "1" }, "&x-amz-meta-a=2")).toBe(403);
  expect(await put({ "content-type": "image/png" }, "&x-amz-copy-source=bucket/other")).toBe(403);
  expect(await put({ "content-type": "image/png" }, "&X-Amz-Copy-Source=bucket/other")).toBe(403);
  expect(await put({ "content-type": "image/png" }, "&Content-Type=text%2Fhtml")).toBe(403);
  expect(await put({ "content-type": "image/png" }, "&time=1")).toBe(200); // a client's own
});

test("a header of a presigned URL cannot count for two", async () => {
  const expires = soon();
  const signature = encodeURIComponent(mac(`PUT\n\n\n${expires}\nx-amz-meta-a:1\nx-amz-meta-b:2\n/bucket/two`));
  const put = async (headers: string) => {
    const query = `AWSAccessKeyId=${KEYS.user}&Expires=${expires}&Signature=${signature}&${headers}`;
    return (await s3.call("PUT", "/bucket/two", { anonymous: true, query, body: "x" })).status;
  };
  expect(await put("x-amz-meta-a=1&x-amz-meta-b=2")).toBe(200);
  expect(await put("x-amz-meta-a=1%0Ax-amz-meta-b:2")).toBe(403);
});

test("V2 cannot sign chunks, and it can be switched off [slow]", async () => {
  const headers = { "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "x-amz-decoded-content-length": "3" };
  expect((await v2("PUT", "/bucket/c", { headers, body: "abc" })).code).toBe("XAmzContentSHA256Mismatch");
  const strict = await startServer({ SHERD_SIGNATURE_V2: "off" });
  try {
    const answer = await strict.call("GET", "/", { anonymous: true, headers: { authorization: "AWS a:b" } });
    expect({ status: answer.status, code: answer.code }).toEqual({ status: 400, code: "InvalidRequest" });
  } finally {
    await strict.stop();
  }
});
