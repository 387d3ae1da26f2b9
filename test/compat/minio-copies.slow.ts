/** A copy onto the same key has the same result as on MinIO, also for MinIO's objects and after a rollback. */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startMinio } from "../support/minio.ts";
import { type Answer, completeDocument, type S3Server, startServer, texts } from "../support/server.ts";
import { writesShards } from "../support/shard-files.ts";

type Server = Pick<S3Server, "call">;
type Headers = Record<string, string>;

const root = mkdtempSync(join(tmpdir(), "sherd-minio-copies-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const ENV = {
  MINIO_KMS_SECRET_KEY: "my-key:QaL+NF7RZ6QIBzS1WPIyovH3AwsdwjQRFQiJmRstrGU=",
  MINIO_COMPRESSION_ENABLE: "on",
};
/** MinIO indexes a compressed part above 8 MiB. */
const PARTS = [Buffer.alloc(9 * 1024 * 1024, "first part "), Buffer.alloc(300_000, "second part ")];
const CONTENT = Buffer.concat(PARTS);
const KINDS: Record<string, Headers> = {
  "/bucket/plain": { "content-type": "video/mp4" },
  "/bucket/compressed": { "content-type": "text/plain" },
  "/bucket/sse-s3": { "x-amz-server-side-encryption": "AES256" },
  "/bucket/sse-kms": { "x-amz-server-side-encryption": "aws:kms" },
};

async function upload(server: Server, path: string, headers: Headers): Promise<void> {
  const creation = { query: "uploads", headers: { ...headers, "x-amz-checksum-algorithm": "SHA1" } };
  const query = `uploadId=${texts((await server.call("POST", path, creation)).text, "UploadId")[0]}`;

  const parts = [];
  for (const [i, body] of PARTS.entries()) {
    const sha1 = createHash("sha1").update(body).digest("base64");
    const part = { query: `partNumber=${i + 1}&${query}`, body, headers: { "x-amz-checksum-sha1": sha1 } };
    const etag = (await server.call("PUT", path, part)).headers.get("etag") ?? "";
    parts.push({ number: i + 1, etag, extra: `<ChecksumSHA1>${sha1}</ChecksumSHA1>` });
  }
  expect((await server.call("POST", path, { query, body: completeDocument(parts) })).status).toBe(200);
}

async function touch(server: Server, path: string, note: string): Promise<Answer> {
  const copy = { "x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE", "x-amz-meta-note": note };
  const response = await server.call("PUT", path, { headers: { ...KINDS[path], ...copy } });
  expect(response.code, path).toBeUndefined();
  return response;
}

/** Checks the content, and returns what the server says about the object. */
async function describeObject(server: Server, path: string): Promise<Record<string, string | undefined>> {
  const whole = await server.call("GET", path, { headers: { "x-amz-checksum-mode": "ENABLED" } });
  const range = await server.call("GET", path, { headers: { range: "bytes=9000000-" } });
  const part = await server.call("HEAD", path, { query: "partNumber=2" });
  expect(CONTENT.equals(whole.body) && CONTENT.subarray(9_000_000).equals(range.body), path).toBe(true);

  return {
    etag: whole.headers.get("etag"),
    checksum: whole.headers.get("x-amz-checksum-sha1"),
    note: whole.headers.get("x-amz-meta-note"),
    partBytes: part.headers.get("content-length"),
  };
}

test.each(["d1", "d{1...4}"])("multipart objects on %s keep their files, ETag, parts and checksum", async (drives) => {
  const folder = mkdtempSync(join(root, "store-"));
  const options = { drives: join(folder, drives), env: ENV };
  const originals = new Map<string, Record<string, string | undefined>>();
  {
    await using minio = await startMinio(options);
    await minio.call("PUT", "/bucket");
    for (const [path, headers] of Object.entries(KINDS)) {
      await upload(minio, path, headers);
      originals.set(path, await describeObject(minio, path));
    }

    const path = "/bucket/plain";
    await touch(minio, path, "minio");
    expect(await describeObject(minio, path)).toEqual({ ...originals.get(path), note: "minio" });
  }

  const sherd = await startServer(ENV, folder, `./${drives}`);
  try {
    for (const [path, original] of originals) {
      expect(await writesShards(folder, path, () => touch(sherd, path, "first")), path).toBe(false);

      const { text } = await touch(sherd, path, "sherd");
      expect(texts(text, "ChecksumSHA1")[0], path).toEndWith("-2");
      expect(await describeObject(sherd, path)).toEqual({ ...original, note: "sherd" });
    }
  } finally {
    await sherd.halt();
  }

  await using minio = await startMinio(options);
  for (const [path, original] of originals) {
    expect(await describeObject(minio, path)).toEqual({ ...original, note: "sherd" });
  }
});
