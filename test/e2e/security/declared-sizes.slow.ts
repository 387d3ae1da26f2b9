/** A size that a client has only declared takes nothing from other clients, and a wrong size is the client's error. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { ONE_PROCESS, type Options, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { hold } from "./held-request.ts";

const MIB = 1024 * 1024;
const CONTENT = Buffer.alloc(1.25 * MIB, "a");
const EXTRACT = { "x-amz-meta-snowball-auto-extract": "true" };
const ENCRYPTION = "x-amz-server-side-encryption";
const FORM_END = "\r\n--b--\r\n";
const CHUNKED = {
  payload: "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
  chunked: { chunkBytes: 65_536, signed: true, trailer: null },
};

let s3: S3Server;
beforeAll(async () => {
  // A process knows only its own reservations.
  s3 = await startServer({ ...ONE_PROCESS, MINIO_KMS_SECRET_KEY: `k:${Buffer.alloc(32, 7).toString("base64")}` });
  await makeBucket("sizes", 0);
});
afterAll(() => s3.stop());

/** Makes a bucket to which anybody may upload. A quota of 0 is no quota. */
async function makeBucket(name: string, quota: number): Promise<void> {
  const anybody = { Effect: "Allow", Principal: "*", Action: "s3:PutObject", Resource: `arn:aws:s3:::${name}/*` };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [anybody] });
  await s3.call("PUT", `/${name}`);
  await s3.call("PUT", `/${name}`, { query: "policy", body: policy });

  const plain = { quota, quotatype: "hard" };
  await new AdminClient(s3).call("PUT", "set-bucket-quota", { query: `bucket=${name}`, plain });
}

function formOf(fields: Readonly<Record<string, string>>, end: string): Options {
  const parts = Object.entries({ key: "k", ...fields, file: CONTENT.toString() }).map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}`,
  );
  const headers = { "content-type": "multipart/form-data; boundary=b" };
  return { anonymous: true, headers, body: parts.join("\r\n") + end };
}

const ARCHIVE = tarOf([{ name: "k", content: CONTENT }]);

test.each<[string, string, string, Options]>([
  ["put", "PUT", "/k", { body: CONTENT }],
  ["chunked-put", "PUT", "/k", { body: CONTENT, ...CHUNKED }],
  ["append", "PUT", "/k", { body: CONTENT, headers: { "x-amz-write-offset-bytes": "0" } }],
  ["form", "POST", "", formOf({}, FORM_END)],
  ["signed-archive", "PUT", "/a", { body: ARCHIVE, headers: EXTRACT }],
  ["archive-member", "PUT", "/a", { body: ARCHIVE, headers: EXTRACT, payload: "UNSIGNED-PAYLOAD" }],
])("an unfinished %s holds none of the quota, and cannot exceed it later", async (bucket, method, path, options) => {
  await makeBucket(bucket, CONTENT.length + 50_000);
  const unfinished = await hold(s3, requestOf(s3, method, `/${bucket}${path}`, options), 2_000);
  expect(unfinished.isHeld).toBe(true);
  await s3.call("HEAD", `/${bucket}`); // the server has read the first bytes then

  expect((await s3.call("PUT", `/${bucket}/other`, { body: Buffer.alloc(100_000) })).status).toBe(200);
  expect(await unfinished.finish()).toBe(400);
  expect((await s3.call("HEAD", `/${bucket}/k`)).status).toBe(404);
});

test("a body that cannot fit the quota is refused before it is sent", async () => {
  await makeBucket("small", MIB);
  const upload = await hold(s3, requestOf(s3, "PUT", "/small/k", { body: CONTENT }));
  expect([upload.isHeld, await upload.finish()]).toEqual([false, 400]);
});

test.each([
  ["plain", {}],
  ["encrypted", { [ENCRYPTION]: "AES256" }],
])("%s content that is longer or shorter than declared is refused", async (_, headers) => {
  for (const end of ["", "\r\n--", "\r\n--b", "\r\n--b-"]) {
    expect((await s3.call("POST", "/sizes", formOf(headers, end))).status).toBe(400);
  }

  for (const declared of [0, 1, MIB, CONTENT.length - 1, CONTENT.length + 1]) {
    const withSize = { ...headers, "x-amz-decoded-content-length": String(declared) };
    expect((await s3.call("PUT", "/sizes/k", { body: CONTENT, headers: withSize, ...CHUNKED })).status).toBe(400);
  }

  const truncated = { body: ARCHIVE.subarray(0, MIB), headers: { ...headers, ...EXTRACT } };
  expect((await s3.call("PUT", "/sizes/a", truncated)).status).toBe(400);
  expect((await s3.call("HEAD", "/sizes/k")).status).toBe(404);

  const shortestEnd = formOf({ ...headers, key: "whole" }, FORM_END.trimEnd());
  expect((await s3.call("POST", "/sizes", shortestEnd)).status).toBe(204);
});
