/** A tus server for resumable uploads, which keeps its files in a bucket with @tus/s3-store. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { check, finish, installed } from "./suite.mjs";

const { Server } = installed("@tus/server");
const { S3Store } = installed("@tus/s3-store");
const { S3 } = installed("@aws-sdk/client-s3");

const MIB = 1 << 20;
const Bucket = `tus-${process.pid}`;
const connection = { endpoint: process.env.ENDPOINT, region: "us-east-1", forcePathStyle: true, maxAttempts: 1 };
const s3 = new S3(connection);

/** Sends a request to a new tus server, so that only the bucket can remember an upload. */
async function tus(method, url, headers = {}, body = undefined) {
  const datastore = new S3Store({
    partSize: 5 * MIB,
    expirationPeriodInMilliseconds: 86_400_000, // makes the store tag its objects
    s3ClientConfig: { ...connection, bucket: Bucket },
  });
  const request = new Request(url, { method, headers: { "tus-resumable": "1.0.0", ...headers }, body });
  return await new Server({ path: "/files", datastore }).handleWeb(request);
}

async function create(size) {
  const metadata = `contentType ${btoa("video/mp4")}`;
  const response = await tus("POST", "http://tus.test/files", { "upload-length": size, "upload-metadata": metadata });
  assert.equal(response.status, 201, await response.text());

  const url = response.headers.get("location");
  return { url, Key: url.split("/").pop() };
}

async function append({ url }, offset, bytes) {
  const headers = { "upload-offset": offset, "content-type": "application/offset+octet-stream" };
  const response = await tus("PATCH", url, headers, bytes);
  assert.equal(response.status, 204, await response.text());
}

async function offsetOf({ url }) {
  const response = await tus("HEAD", url);
  return Number(response.headers.get("upload-offset") ?? Number.NaN);
}

async function assertDeletes({ url, Key }) {
  const response = await tus("DELETE", url);
  assert.equal(response.status, 204, await response.text());

  assert.equal((await s3.listObjectsV2({ Bucket, Prefix: Key })).KeyCount, 0);
  assert.deepEqual((await s3.listMultipartUploads({ Bucket, Prefix: Key })).Uploads ?? [], []);
  assert.equal((await tus("HEAD", url)).status, 404);
}

await check("a bucket is created", () => s3.createBucket({ Bucket }));

await check("an upload resumes after pieces that are smaller and larger than a part", async () => {
  const content = randomBytes(7 * MIB);
  const upload = await create(content.length);

  for (const end of [MIB, 6 * MIB, content.length]) {
    const offset = await offsetOf(upload);
    await append(upload, offset, content.subarray(offset, end));
    assert.equal(await offsetOf(upload), end);
  }

  const { Body, ContentType } = await s3.getObject({ Bucket, Key: upload.Key });
  assert(content.equals(await Body.transformToByteArray()));
  assert.equal(ContentType, "video/mp4");
});

await check("a finished upload is deleted", async () => {
  const upload = await create(5);
  await append(upload, 0, Buffer.from("whole"));
  await assertDeletes(upload);
});

await check("an unfinished upload is deleted with its parts", async () => {
  const upload = await create(6 * MIB);
  await append(upload, 0, randomBytes(5 * MIB));
  await assertDeletes(upload);
});

finish();
