/** Operations that take long send status 200 and blanks first, and their result or error as the body (ADR 0047). */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import {
  type Answer,
  beginUpload,
  completeDocument,
  enableVersioning,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";

const CONTENT = randomBytes(6 * 1024 * 1024);
const SOURCE = { "x-amz-copy-source": "/bucket/source" };

let s3: S3Server;
let sourceVersion: string | undefined;
beforeAll(async () => {
  s3 = await startServer({
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "early-keep-alive.ts")}`,
    SHERD_KMS_SECRET_KEY: `key:${Buffer.alloc(32).toString("base64")}`,
  });
  await s3.call("PUT", "/bucket");
  await enableVersioning(s3, "bucket");
  sourceVersion = (await s3.call("PUT", "/bucket/source", { body: CONTENT })).headers.get("x-amz-version-id");
});
afterAll(() => s3.stop());

function expectEarly({ status, headers, text, isCut }: Answer, root: string): void {
  expect([status, headers.get("transfer-encoding"), isCut]).toEqual([200, "chunked", false]);
  expect(text).toMatch(new RegExp(`^<\\?xml [^>]*>\\n *<${root}\\b[^?]*</${root}>$`));
}

test("a copy sends blanks, and has the headers of its version", async () => {
  const headers = { ...SOURCE, "x-amz-server-side-encryption": "AES256" };
  const answer = await s3.call("PUT", "/bucket/copy", { headers });
  expectEarly(answer, "CopyObjectResult");
  expect(answer.text).toContain("\n ");
  const copy = await s3.call("GET", "/bucket/copy");
  expect(copy.body.equals(CONTENT)).toBe(true);
  for (const name of ["x-amz-version-id", "x-amz-server-side-encryption"])
    expect(answer.headers.get(name)).toBe(copy.headers.get(name) ?? "missing");
  expect(answer.headers.get("x-amz-copy-source-version-id")).toBe(sourceVersion ?? "missing");
});

test("so do UploadPartCopy, CompleteMultipartUpload and DeleteObjects", async () => {
  const query = `uploadId=${await beginUpload(s3, "/bucket/parts")}`;
  const part = await s3.call("PUT", "/bucket/parts", { query: `${query}&partNumber=1`, headers: SOURCE });
  expectEarly(part, "CopyPartResult");
  const body = completeDocument([{ number: 1, etag: texts(part.text, "ETag")[0] ?? "" }]);
  const completed = await s3.call("POST", "/bucket/parts", { query, body });
  expectEarly(completed, "CompleteMultipartUploadResult");
  const { headers } = await s3.call("HEAD", "/bucket/parts");
  expect(completed.headers.get("x-amz-version-id")).toBe(headers.get("x-amz-version-id") ?? "missing");
  const keys = Array.from({ length: 50 }, (_, i) => `<Object><Key>${i}</Key></Object>`).join("");
  expectEarly(await s3.call("POST", "/bucket", { query: "delete", body: `<Delete>${keys}</Delete>` }), "DeleteResult");
});

test("what is refused before the work begins has its own status", async () => {
  const copy = (headers: Record<string, string>) => s3.call("PUT", "/bucket/refused", { headers });
  expect((await copy({ "x-amz-copy-source": "/bucket/missing" })).status).toBe(404);
  expect((await copy({ ...SOURCE, "x-amz-copy-source-if-match": '"other"' })).status).toBe(412);
});

test("a later error is the body, or breaks the connection of a client that would take it for success", async () => {
  await s3.call("PUT", "/bucket/taken", { body: "x" });
  const headers = { ...SOURCE, "if-none-match": "*" };
  const answer = await s3.call("PUT", "/bucket/taken", { headers });
  expectEarly(answer, "Error");
  expect(answer.code).toBe("PreconditionFailed");
  const agent = { "user-agent": "MinIO (linux; amd64) minio-go/v7.0.80" };
  expect((await s3.call("PUT", "/bucket/taken", { headers: { ...headers, ...agent } })).isCut).toBe(true);
});
