/** Headers of every response and the error document over HTTP. Source: docs/reference/s3.md §5. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type Options, type S3Server, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

test("an error document has code, message, resource and the request's id", async () => {
  const answer = await s3.call("GET", "/bucket/a%20b%26c");
  expect(answer.headers.get("content-type")).toBe("application/xml");
  expect(answer.text.startsWith('<?xml version="1.0" encoding="UTF-8"?>\n<Error>')).toBe(true);
  expect([texts(answer.text, "Code"), texts(answer.text, "Key"), texts(answer.text, "BucketName")]).toEqual([
    ["NoSuchKey"],
    ["a b&amp;c"],
    ["bucket"],
  ]);
  expect(texts(answer.text, "Resource")).toEqual(["/bucket/a%20b%26c"]);
  expect(texts(answer.text, "RequestId")).toEqual([answer.headers.get("x-amz-request-id") as string]);
  expect(texts(answer.text, "HostId")).toEqual([answer.headers.get("x-amz-id-2") as string]);
  expect(Number(answer.headers.get("content-length"))).toBe(answer.body.length);
});

test("a refused signature does not echo cookies, which a page in the browser could not read otherwise", async () => {
  const keys = { user: "wire-admin", secret: "another-secret", region: "us-east-1" };
  const { code, text } = await s3.call("GET", "/bucket/k", { keys, headers: { cookie: "sherd-session-1=hidden" } });
  expect(code).toBe("SignatureDoesNotMatch");
  expect(text).not.toMatch(/hidden|68 69 64 64 65 6e/);
});

test("a refused signature is answered with the text that the server signed, and without the secret", async () => {
  const wrong = { user: "wire-admin", secret: "another-secret", region: "us-east-1" };
  const signed = await s3.call("GET", "/bucket/k", { keys: wrong });
  expect([texts(signed.text, "AWSAccessKeyId"), texts(signed.text, "SignatureProvided")[0]?.length]).toEqual([
    ["wire-admin"],
    64,
  ]);
  expect(texts(signed.text, "StringToSign")[0]).toStartWith("AWS4-HMAC-SHA256&#xA;");
  expect(texts(signed.text, "CanonicalRequest")[0]).toStartWith("GET&#xA;/bucket/k&#xA;");
  expect(signed.text).not.toContain("another-secret");
  const unknown = await s3.call("GET", "/bucket/k", { keys: { ...wrong, user: "nobody" } });
  expect(texts(unknown.text, "AWSAccessKeyId")).toEqual(["nobody"]);
  const unsigned = await s3.call("GET", "/bucket/k", { unsignedHeaders: { "x-amz-a": "1", "x-amz-b": "2" } });
  expect(texts(unsigned.text, "HeadersNotSigned")).toEqual(["x-amz-a, x-amz-b"]);
  const put = async (headers: Record<string, string>, payload?: string) =>
    (await s3.call("PUT", "/bucket/k", { body: "x", headers, ...(payload === undefined ? {} : { payload }) })).text;
  expect(texts(await put({ "content-md5": "none" }), "Content-MD5")).toEqual(["none"]);
  const other = await put({ "content-md5": "1B2M2Y8AsgTpgAmY7PhCfg==" }); // of nothing
  expect([texts(other, "ExpectedDigest"), texts(other, "CalculatedDigest")]).toEqual([
    ["d41d8cd98f00b204e9800998ecf8427e"],
    ["ndTkYSaMgDT1yFZOFVxnpg=="],
  ]);
  const hashed = await put({}, "0".repeat(64));
  expect(texts(hashed, "ClientComputedContentSHA256")).toEqual(["0".repeat(64)]);
  expect(texts(hashed, "S3ComputedContentSHA256")[0]).toMatch(/^2d711642b726b044/);
  expect(texts(await put({ "x-amz-tagging": "a!=b" }), "ArgumentValue")).toEqual(["a!=b"]);
  const listed = await s3.call("GET", "/bucket", { query: "max-keys=x" });
  expect([texts(listed.text, "ArgumentName"), texts(listed.text, "ArgumentValue")]).toEqual([["max-keys"], ["x"]]);
  const method = await s3.call("PATCH", "/bucket/k");
  expect([texts(method.text, "Method"), texts(method.text, "ResourceType")]).toEqual([["PATCH"], ["OBJECT"]]);
  const upload = await s3.call("GET", "/bucket/k", { query: "uploadId=none" });
  expect(texts(upload.text, "UploadId")).toEqual(["none"]);
});

test("messages are AWS's where those are fixed, and the cause has an element of its own", async () => {
  const said = async (method: string, path: string, options: Parameters<S3Server["call"]>[2] = {}) => {
    const { text } = await s3.call(method, path, options);
    return [texts(text, "Message")[0], texts(text, "Cause").length];
  };
  const malformed = "The XML you provided was not well-formed or did not validate against our published schema";
  expect(await said("PUT", "/bucket", { query: "lifecycle", body: "<Other/>" })).toEqual([malformed, 1]);
  expect(await said("GET", "/absent")).toEqual(["The specified bucket does not exist", 0]);
  expect(await said("GET", "/absent", { anonymous: true })).toEqual(["The specified bucket does not exist", 0]);
  expect(await said("GET", "/bucket", { anonymous: true })).toEqual(["Access Denied", 0]);
  expect(await said("GET", "/bucket/none")).toEqual(["The specified key does not exist.", 0]);
  expect(await said("GET", "/bucket", { query: "tagging" })).toEqual(["The TagSet does not exist", 0]);
});

test("a missing bucket is reported before the document is read", async () => {
  for (const query of ["retention", "legal-hold", "tagging"])
    expect((await s3.call("PUT", "/absent/k", { query, body: "<Other/>" })).code).toBe("NoSuchBucket");
});

test("each response has an id of its own and the common headers", async () => {
  const ids = new Set<string>();
  for (const path of ["/", "/bucket", "/bucket/none", "/UPPER"]) {
    const { headers } = await s3.call("GET", path);
    ids.add(headers.get("x-amz-request-id") ?? "");
    expect(headers.get("x-amz-request-id")).toMatch(/^[0-9A-F]{16,}$/);
    expect([headers.get("x-content-type-options"), headers.get("server"), headers.has("date")]).toEqual([
      "nosniff",
      "sherd",
      true,
    ]);
    expect(headers.get("strict-transport-security")).toBeUndefined();
  }
  expect(ids.size).toBe(4);
});

test("HEAD gives the error in headers", async () => {
  const answer = await s3.call("HEAD", "/bucket/none");
  expect({ status: answer.status, bodyLength: answer.body.length }).toEqual({ status: 404, bodyLength: 0 });
  expect(answer.headers.get("x-minio-error-code")).toBe("NoSuchKey");
  expect(answer.headers.get("x-minio-error-desc")).toMatch(/^".*"$/);
});

test.each([
  ["/%zz", "", "InvalidURI"],
  ["/bucket/100%", "", "InvalidURI"],
  ["/bucket", "prefix=%2", "InvalidURI"],
  ["//bucket/key", "", "InvalidBucketName"],
  ["//bucket", "list-type=2", "InvalidBucketName"],
])("the malformed target %s?%s is not mistaken for another one", async (path, query, expected) => {
  const { status, code } = await s3.call("GET", path, { query });
  expect([status, code]).toEqual([400, expected]);
});

const website = (inner: string): Options => ({
  query: "website",
  body: `<WebsiteConfiguration>${inner}</WebsiteConfiguration>`,
});
const withHeader = (name: string, value: string): Options => ({ headers: { [name]: value } });
const DATED = "<Status>Enabled</Status><Filter/><Expiration><Date>2100-01-01T01:00:00Z</Date></Expiration>";

test.each<[string, string, string, Options]>([
  ["partNumber", "-1", "/bucket/k", { query: "uploadId=none&partNumber=-1" }],
  ["partNumber", "10001", "/bucket/k", { query: "uploadId=none&partNumber=10001" }],
  ["versionId", "invalid", "/bucket/k", withHeader("x-amz-copy-source", "bucket/k?versionId=invalid")],
  ["x-amz-copy-source", "bucket", "/bucket/k", withHeader("x-amz-copy-source", "bucket")],
  ["x-amz-tagging", "=", "/bucket/k", withHeader("x-amz-tagging", "=")],
  ["x-amz-server-side-encryption", "other", "/bucket/k", withHeader("x-amz-server-side-encryption", "other")],
  ["x-amz-object-lock-legal-hold", "MAYBE", "/bucket/k", withHeader("x-amz-object-lock-legal-hold", "MAYBE")],
  ["IndexDocument", "null", "/bucket", website("")],
  ["IndexDocument", "a/b", "/bucket", website("<IndexDocument><Suffix>a/b</Suffix></IndexDocument>")],
  ["RedirectAllRequestsTo", "not null", "/bucket", website("<RedirectAllRequestsTo/><IndexDocument/>")],
  [
    "Date",
    "2100-01-01T01:00:00Z",
    "/bucket",
    { query: "lifecycle", body: `<LifecycleConfiguration><Rule>${DATED}</Rule></LifecycleConfiguration>` },
  ],
])("InvalidArgument names %s and its value %s", async (name, value, path, options) => {
  const { code, text } = await s3.call("PUT", path, options);
  expect([code, ...texts(text, "ArgumentName"), ...texts(text, "ArgumentValue")]).toEqual([
    "InvalidArgument",
    name,
    value,
  ]);
});
