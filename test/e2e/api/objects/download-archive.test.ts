/** Folders as one zip archive: contents, permissions, hostile keys, and ZIP64. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { unzipSync } from "fflate";
import { ZipWriter } from "#api/s3/wire/zip-writer.ts";
import { AdminClient } from "../../../support/admin-client.ts";
import { type Options, type S3Server, startServer } from "../../../support/server.ts";
import { sha256 } from "../../../support/signer.ts";

const LARGE = randomBytes(2_500_000);
let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/files");
  const small = ["top/a/small", "top/a/%C3%A9t%C3%A9", "top/b/secret", "top/c/..%5C..%5Cevil", "top/single", "outside"];
  await Promise.all(small.map((key) => s3.call("PUT", `/files/${key}`, { body: "text" })));
  await s3.call("PUT", "/files/top/a/large", { body: LARGE });
  await s3.call("PUT", "/files/top/a/empty/", { body: "" });
});
afterAll(() => s3.stop());

function download(names: unknown, options: Options = {}) {
  const body = String(new URLSearchParams({ prefix: "top/", names: JSON.stringify(names), filename: 'a"b' }));
  return s3.call("POST", "/files", { query: "x-sherd-archive=", body, ...options });
}

test("folders and objects arrive whole, under names that stay inside the archive", async () => {
  const { headers, body } = await download(["a/", "c/", "single"]);
  expect(headers.get("content-disposition")).toBe("attachment; filename*=UTF-8''a%22b.zip");
  expect(Object.keys(unzipSync(body))).toEqual(["a/empty/", "a/large", "a/small", "a/été", "c/.._.._evil", "single"]);
  // The server's reader of archives verifies the checksum, which fflate does not.
  await s3.call("PUT", "/files/saved.zip", { body });
  const member = await s3.call("GET", "/files/saved.zip/a/large", { headers: { "x-minio-extract": "true" } });
  expect(member.body.equals(LARGE)).toBe(true);
});

test("what the caller may not list or read is left out, and named", async () => {
  const root = new AdminClient(s3);
  const Statement = [
    { Effect: "Allow", Action: "s3:ListBucket", Resource: "*", Condition: { StringLike: { "s3:prefix": "top/a/*" } } },
    { Effect: "Allow", Action: "s3:GetObject", Resource: "arn:aws:s3:::files/top/*/s*" },
  ];
  const sealed = { accessKey: "narrow", secretKey: "narrow-secret", policy: { Version: "2012-10-17", Statement } };
  await root.call("PUT", "add-service-account", { sealed });
  const keys = { user: "narrow", secret: "narrow-secret", region: "us-east-1" };
  const files = unzipSync((await download(["a/", "b/", "a/stale"], { keys })).body);
  expect(Object.keys(files)).toEqual(["a/small", "MISSING-FILES.txt"]);
  const note = Buffer.from(files["MISSING-FILES.txt"] ?? []).toString();
  for (const line of ["top/a/large: Access denied.", "top/b/: Access denied.", "top/a/stale: The specified key"])
    expect(note).toContain(line);
  expect(note).not.toContain("secret");
  expect((await download(["b/", "single"], { keys })).status).toBe(403);
});

test("a presigned URL gives only the objects that it was made for", async () => {
  expect((await download(["single"], { presignSeconds: 60 })).code).toBe("AccessDenied");

  const body = "prefix=top%2F&names=%5B%22single%22%5D";
  const payload = sha256(body);
  const signed = { presignSeconds: 60, payload, query: `x-sherd-archive=&X-Amz-Content-Sha256=${payload}` };
  expect(Object.keys(unzipSync((await download(null, { ...signed, body })).body))).toEqual(["single"]);
  expect((await download(["b/secret"], signed)).code).toBe("XAmzContentSHA256Mismatch");
});

test("anonymous and malformed requests are refused, and finished archives give their memory back", async () => {
  expect((await download(["a/"], { anonymous: true })).status).toBe(403);
  expect((await download({ a: 1 })).status).toBe(400);
  for (let i = 0; i < 70; i++) expect((await download(["single"])).status).toBe(200);
});

test("offsets beyond 4 GiB use ZIP64", async () => {
  const pieces: Uint8Array[] = [];
  const start = 2 ** 32 + 5;
  const zip = new ZipWriter(
    {
      write: async (bytes) => {
        pieces.push(bytes);
      },
    },
    start,
  );
  await zip.add({ name: "a", sizeBytes: 1, modTimeMs: 0, stream: (sink) => sink.write(Uint8Array.of(7)) });
  await zip.finish();
  const bytes = Buffer.concat(pieces);
  const offsetAt = (at: number): number => Number(bytes.readBigUInt64LE(at)) - start;
  const end64 = offsetAt(bytes.length - 22 - 12);
  const directory = offsetAt(end64 + 48);
  expect([bytes.readUInt32LE(end64), bytes.readUInt32LE(directory)]).toEqual([0x06064b50, 0x02014b50]);
  expect(offsetAt(directory + 46 + 1 + 4)).toBe(0);
});
