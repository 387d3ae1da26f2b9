/**
 * The router's table over HTTP: what is not there answers NotImplemented, and nothing becomes another operation.
 * Source: docs/reference/s3.md §1.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type S3Server, startServer } from "../../../support/server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/k", { body: "content" });
});
afterAll(() => s3.stop());
const statusOf = async (method: string, path: string, query: string, body = ""): Promise<number> =>
  (await s3.call(method, path, { query, body })).status;

test("unknown and unsupported settings are refused, and removing one does not remove the bucket", async () => {
  const keys = [
    "policy",
    "lifecycle",
    "object-lock",
    "replication",
    "notification",
    "cors",
    "website",
    "publicAccessBlock",
    "ownershipControls",
    "logging",
    "accelerate",
    "requestPayment",
    "inventory",
    "metrics",
    "analytics",
    "intelligent-tiering",
    "nonsense",
  ];
  for (const key of keys) {
    expect([400, 501]).toContain(await statusOf("PUT", "/bucket", key, "<x/>"));
    expect([200, 204, 501]).toContain(await statusOf("DELETE", "/bucket", key));
  }
  expect((await s3.call("HEAD", "/bucket")).status).toBe(200);
});

test.each([
  ["policy", "NoSuchBucketPolicy"],
  ["lifecycle", "NoSuchLifecycleConfiguration"],
  ["encryption", "ServerSideEncryptionConfigurationNotFoundError"],
  ["object-lock", "ObjectLockConfigurationNotFoundError"],
  ["replication", "ReplicationConfigurationNotFoundError"],
  ["cors", "NoSuchCORSConfiguration"],
  ["website", "NoSuchWebsiteConfiguration"],
  ["publicAccessBlock", "NoSuchPublicAccessBlockConfiguration"],
  ["tagging", "NoSuchTagSet"],
] as const)("GET ?%s of a bucket without it says %s", async (query, code) => {
  const answer = await s3.call("GET", "/bucket", { query });
  expect({ status: answer.status, code: answer.code }).toEqual({ status: 404, code });
  expect((await s3.call("GET", "/missing", { query })).code).toBe("NoSuchBucket");
});

test("settings that every bucket has are empty documents", async () => {
  for (const [query, root] of [
    ["logging", "BucketLoggingStatus"],
    ["accelerate", "AccelerateConfiguration"],
    ["requestPayment", "RequestPaymentConfiguration"],
    ["notification", "NotificationConfiguration"],
  ] as const) {
    const answer = await s3.call("GET", "/bucket", { query });
    expect([query, answer.status, answer.text.includes(`<${root}`)]).toEqual([query, 200, true]);
  }
});

test("sub-resources of an object never read, write or remove the object", async () => {
  expect((await s3.call("GET", "/bucket/k", { query: "uploads" })).code).toBe("InvalidRequest");
  expect((await s3.call("PUT", "/bucket/k", { query: "partNumber=1", body: "lost" })).code).toBe("InvalidArgument");
  expect(await statusOf("PUT", "/bucket/k", "uploadId=x", "lost")).toBe(405);
  for (const query of ["torrent", "select", "restore"]) {
    const answer = await s3.call("GET", "/bucket/k", { query });
    expect([query, answer.status, answer.text.includes("content")]).toEqual([query, 501, false]);
  }
  for (const query of ["torrent", "uploads", "restore", "policy", "lifecycle", "nonsense", "append"]) {
    expect({ query, status: await statusOf("PUT", "/bucket/k", query, "lost") }).toEqual({ query, status: 501 });
    expect({ query, status: await statusOf("DELETE", "/bucket/k", query) }).toEqual({ query, status: 501 });
  }
  expect(await statusOf("DELETE", "/bucket/k", "acl")).toBe(501);
  expect(await statusOf("HEAD", "/bucket", "acl")).toBe(501);
  for (const query of ["retention", "legal-hold"]) {
    expect({ query, status: await statusOf("PUT", "/bucket/k", query, "lost") }).toEqual({ query, status: 400 });
    expect({ query, status: await statusOf("DELETE", "/bucket/k", query) }).toEqual({ query, status: 501 });
  }
  expect(await statusOf("POST", "/bucket/k", "select&select-type=2")).toBe(400);
  expect(await statusOf("POST", "/bucket/k", "restore")).toBe(400);
  expect((await s3.call("GET", "/bucket/k")).text).toBe("content");
});

test("unknown parameters of a read are ignored", async () => {
  expect((await s3.call("GET", "/bucket/k", { query: "foo=bar&x-id=GetObject" })).text).toBe("content");
  expect(await statusOf("GET", "/bucket", "foo")).toBe(200);
});

test("methods that S3 does not define for a resource are refused", async () => {
  for (const [method, path] of [
    ["PATCH", "/bucket/k"],
    ["TRACE", "/bucket/k"],
    ["PUT", "/"],
    ["DELETE", "/"],
    ["POST", "/bucket/k"],
  ] as const) {
    const answer = await s3.call(method, path);
    expect({ method, path, status: answer.status, code: answer.code }).toEqual({
      method,
      path,
      status: 405,
      code: "MethodNotAllowed",
    });
  }
  expect(await statusOf("POST", "/bucket", "")).toBe(405);
});

const ID = "a6bf8fd7-39aa-4bb9-8bd1-237987991459";
const SOURCE = { "x-minio-source-mtime": "2024-12-19T02:12:12.903873587Z", "x-minio-source-etag": "0".repeat(32) };
test.each([
  ["a put", "PUT", `versionId=${ID}`, {}],
  ["the null version", "PUT", "versionId=null", SOURCE],
  ["a copy", "PUT", `versionId=${ID}`, { "x-amz-copy-source": "bucket/k" }],
  ["an upload", "POST", `uploads=&versionId=${ID}`, {}],
])("a client cannot choose the id of a version: %s", async (_, method, query, headers) => {
  const answer = await s3.call(method, "/bucket/k", { query, headers });
  expect({ status: answer.status, code: answer.code }).toEqual({ status: 400, code: "InvalidArgument" });
  expect((await s3.call("GET", "/bucket/k")).text).toBe("content");
});

test("headers that ordinary clients share with replication have no effect", async () => {
  expect((await s3.call("PUT", "/bucket/mirrored", { body: "x", headers: SOURCE })).status).toBe(200);
  expect((await s3.call("PUT", "/bucket/mirrored", { body: "x", query: "versionId=" })).status).toBe(200);
  expect((await s3.call("GET", "/bucket/k", { headers: { "x-minio-source-proxy-request": "true" } })).text).toBe(
    "content",
  );
  const copied = { "x-amz-replication-status": "COMPLETED" };
  expect((await s3.call("PUT", "/bucket/mirrored", { body: "x", headers: copied })).status).toBe(200);
});
