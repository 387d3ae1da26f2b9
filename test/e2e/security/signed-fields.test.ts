/**
 * Everything that changes the meaning of a request is covered by its signature, however it was signed. Each test is an
 * attack that must fail.
 */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import { type Answer, KEYS, type S3Server, startServer } from "../../support/server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/folder/k", { body: "content" });
});
afterAll(() => s3.stop());

const FORCE = { "x-minio-force-delete": "true" };

test.each([
  ["a presigned URL", { presignSeconds: 60 }],
  ["a header", {}],
])("a holder of %s for a DELETE cannot add a header that deletes more", async (_, how) => {
  for (const path of ["/bucket", "/bucket/folder"])
    expect((await s3.call("DELETE", path, { ...how, unsignedHeaders: FORCE })).code).toBe("AccessDenied");
  expect((await s3.call("GET", "/bucket/folder/k")).text).toBe("content");
});

test.each(["x-minio-extract", "x-minio-source-mtime", "x-minio-meta-a", "x-sherd-anything"])(
  "%s counts when it is signed, and is refused when it is not",
  async (name) => {
    const headers = { [name]: "2026-01-01T00:00:00Z" };
    expect((await s3.call("GET", "/bucket/folder/k", { headers })).status).toBe(200);
    expect((await s3.call("GET", "/bucket/folder/k", { presignSeconds: 60, headers })).status).toBe(200);
    expect((await s3.call("GET", "/bucket/folder/k", { unsignedHeaders: headers })).code).toBe("AccessDenied");
  },
);

/** Signature V2 of a text, in the header or in the query. */
function signatureOf(text: string): string {
  return createHmac("sha1", KEYS.secret).update(text, "utf8").digest("base64");
}
function presignedV2(method: string, path: string, query: string, resource: string, headers = {}): Promise<Answer> {
  const expires = Math.floor(Date.now() / 1000) + 60;
  const signature = encodeURIComponent(signatureOf(`${method}\n\n\n${expires}\n${resource}`));
  return s3.call(method, path, {
    anonymous: true,
    query: `${query}${query === "" ? "" : "&"}AWSAccessKeyId=${KEYS.user}&Expires=${expires}&Signature=${signature}`,
    headers,
  });
}

test("Signature V2 covers no header of MinIO's: with one of them it is refused", async () => {
  expect((await presignedV2("DELETE", "/bucket", "", "/bucket", FORCE)).code).toBe("AccessDenied");
  const date = new Date().toUTCString();
  const authorization = `AWS ${KEYS.user}:${signatureOf(`DELETE\n\n\n${date}\n/bucket`)}`;
  const asked = await s3.call("DELETE", "/bucket", { anonymous: true, headers: { date, authorization, ...FORCE } });
  expect(asked.code).toBe("AccessDenied");
  expect((await s3.call("GET", "/bucket/folder/k")).text).toBe("content");
});

test("two parameters that V2 signed do not become one", async () => {
  const path = "/bucket/folder/k";
  const resource = `${path}?response-content-type=text/plain&versionId=null`;
  const signed = "response-content-type=text/plain&versionId=null";
  expect((await presignedV2("GET", path, signed, resource)).status).toBe(200);
  const joined = "response-content-type=text/plain%26versionId%3Dnull";
  expect((await presignedV2("GET", path, joined, resource)).code).toBe("AccessDenied");
  const name = 'attachment; filename="a&b=c.txt"';
  const asked = `response-content-disposition=${encodeURIComponent(name)}`;
  const answer = await presignedV2("GET", path, asked, `${path}?response-content-disposition=${name}`);
  expect([answer.status, answer.headers.get("content-disposition")]).toEqual([200, name]);
});

test("a signature for STS is not valid for S3 or the admin API", async () => {
  const keys = { ...KEYS, service: "sts" };
  expect((await s3.call("GET", "/bucket/folder/k", { keys })).status).toBe(400);
  expect((await s3.call("GET", "/bucket/folder/k", { keys, presignSeconds: 60 })).status).toBe(400);
  expect((await s3.call("GET", "/minio/admin/v3/list-users", { keys })).status).toBe(400);
  const body = "Action=AssumeRole&Version=2011-06-15";
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  for (const service of ["sts", "s3"])
    expect((await s3.call("POST", "/", { keys: { ...KEYS, service }, headers, body })).status).toBe(200);
});
