/** DeleteBucket over HTTP. Source: docs/reference/s3.md §1.3. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import {
  beginUpload,
  completeDocument,
  enableVersioning,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { filesBelow } from "../drive-files.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
});
afterAll(() => s3.stop());

test("an empty bucket is removed and can be made again", async () => {
  await s3.call("PUT", "/short");
  const gone = await s3.call("DELETE", "/short");
  expect([gone.status, gone.text, gone.headers.get("content-length")]).toEqual([204, "", undefined]);
  const again = await s3.call("DELETE", "/short");
  expect(again.code).toBe("NoSuchBucket");
  // The message of AWS, which clients compare.
  expect(again.text).toContain("<Message>The specified bucket does not exist</Message>");
  expect((await s3.call("PUT", "/short")).status).toBe(200);
});

test("a bucket with an object or a delete marker cannot be removed", async () => {
  await s3.call("PUT", "/kept");
  await enableVersioning(s3, "kept");
  const version = (await s3.call("PUT", "/kept/a/b", { body: "x" })).headers.get("x-amz-version-id");
  expect((await s3.call("DELETE", "/kept")).code).toBe("BucketNotEmpty");
  const marker = (await s3.call("DELETE", "/kept/a/b")).headers.get("x-amz-version-id");
  await s3.call("DELETE", "/kept/a/b", { query: `versionId=${version}` });
  const still = await s3.call("DELETE", "/kept");
  expect({ status: still.status, code: still.code }).toEqual({ status: 409, code: "BucketNotEmpty" });
  await s3.call("DELETE", "/kept/a/b", { query: `versionId=${marker}` });
  expect((await s3.call("DELETE", "/kept")).status).toBe(204);
});

test("a bucket is removed when the last reader of a deleted object has left [slow]", async () => {
  await s3.call("PUT", "/read");
  await s3.call("PUT", "/read/large", { body: Buffer.alloc(30_000_000, "large") });
  const { promise: begun, resolve } = Promise.withResolvers<void>();
  const reader = connect(s3.port, s3.host, () => reader.write(requestOf(s3, "GET", "/read/large", {}).head));
  reader.once("data", () => {
    reader.pause();
    resolve();
  });
  await begun;
  expect((await s3.call("DELETE", "/read/large")).status).toBe(204);
  const removal = s3.call("DELETE", "/read");
  for (let i = 0; i < 20; i++) expect((await s3.call("GET", "/")).status).toBe(200); // the removal is well on its way
  reader.destroy();
  const removed = await removal;
  expect({ status: removed.status, code: removed.code }).toEqual({ status: 204, code: undefined });
});

test("a new bucket of the same name has no settings of the old one", async () => {
  await s3.call("PUT", "/again");
  await enableVersioning(s3, "again");
  await s3.call("DELETE", "/again");
  await s3.call("PUT", "/again");
  expect((await s3.call("GET", "/again", { query: "versioning" })).text).not.toContain("Enabled");
});

const partFiles = (): number =>
  filesBelow(`${s3.root}/d1/.minio.sys/multipart`).filter((path) => path.endsWith("part.1")).length;

test("uploads end with their bucket, and those of other buckets stay", async () => {
  const ids: string[] = [];
  for (const bucket of ["ending", "staying"]) {
    await s3.call("PUT", `/${bucket}`);
    ids.push(await beginUpload(s3, `/${bucket}/k`));
    await s3.call("PUT", `/${bucket}/k`, { query: `partNumber=1&uploadId=${ids.at(-1)}`, body: "secret" });
  }
  await waitFor("both parts on a drive that may lag", () => partFiles() === 2);
  expect((await s3.call("DELETE", "/ending")).status).toBe(204);
  await s3.call("PUT", "/ending");
  expect(texts((await s3.call("GET", "/ending", { query: "uploads" })).text, "UploadId")).toEqual([]);
  const body = completeDocument([{ number: 1, etag: "5ebe2294ecd0e0f08eab7690d2a6ee69" }]);
  expect((await s3.call("POST", "/ending/k", { query: `uploadId=${ids[0]}`, body })).code).toBe("NoSuchUpload");
  await waitFor("the sweep", () => partFiles() === 1); // a slow sweep continues in the background
  expect((await s3.call("POST", "/staying/k", { query: `uploadId=${ids[1]}`, body })).status).toBe(200);
});
