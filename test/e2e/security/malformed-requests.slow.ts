/**
 * Random operations with the parameters, headers and documents of other operations: no response is a 5xx, and the
 * server keeps running.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { OPERATIONS } from "#api/s3/operations.ts";
import { Chance } from "../../fuzz/fuzz.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { type S3Server, startServer } from "../../support/server.ts";

const REQUESTS = IS_LONG ? 1500 : 400;
const CLIENTS = 8;

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  for (const bucket of ["a", "b", "c"].map((name) => `bucket-${name}`)) {
    await s3.call("PUT", `/${bucket}`, {
      headers: { "x-amz-bucket-object-lock-enabled": String(bucket === "bucket-c") },
    });
    await s3.call("PUT", `/${bucket}/k`, { body: "a,b\n" });
  }
});
afterAll(() => s3.stop());

const VALUES = [
  "",
  "0",
  "1",
  "-1",
  "null",
  "true",
  "k",
  "bucket-a/k",
  "%00",
  "%0A",
  "%F0%9F%98%80",
  "99999999999999999999",
  "a/../b",
  "*",
  "2030-01-01T00:00:00Z",
  "AES256",
  "COMPLIANCE",
  "bytes=0-0",
  "bytes=5-",
  "SHA256",
  "text/xml",
  "%C3%28",
];
const PARAMETERS = [
  ...new Set(OPERATIONS.flatMap(({ query }) => query.map((key) => key.split("=")[0] as string))),
  ..."versionId prefix delimiter marker max-keys list-type start-after continuation-token key-marker max-parts part-number-marker select-type response-expires encoding-type".split(
    " ",
  ),
];
const HEADERS = [
  ...new Set(OPERATIONS.flatMap(({ header }) => header ?? [])),
  ..."range if-match if-none-match if-modified-since content-md5 content-encoding content-type x-amz-tagging x-amz-acl x-amz-storage-class x-amz-server-side-encryption x-amz-server-side-encryption-customer-key x-amz-object-lock-mode x-amz-object-lock-retain-until-date x-amz-object-lock-legal-hold x-amz-metadata-directive x-amz-copy-source-range x-amz-checksum-crc32 x-amz-checksum-algorithm x-amz-object-attributes x-amz-bypass-governance-retention x-minio-extract x-minio-force-delete origin".split(
    " ",
  ),
];
const BODIES = [
  "",
  "x",
  "<a/>",
  "{}",
  "[]",
  "<Tagging><TagSet/></Tagging>",
  "<Delete><Object><Key/></Object></Delete>",
  "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
  "<CompleteMultipartUpload><Part/></CompleteMultipartUpload>",
  "\u0000",
];
const PATHS = [
  "/",
  "/bucket-a",
  "/bucket-b/",
  "/bucket-c/k",
  "/bucket-a/k",
  "/bucket-b/k/",
  "/bucket-b/%00",
  "/none/k",
  "/.minio.sys/config",
  "/bucket-a/a//b",
  "/bucket-a/..%2Fk",
];
const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"];

test("no malformed request causes a server error", async () => {
  const chance = new Chance(21);
  const some = (from: readonly string[], most: number): string[] =>
    Array.from({ length: chance.below(most + 1) }, () => chance.pick(from));
  const wrong: unknown[] = [];
  const client = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) {
      const query = some(PARAMETERS, 3)
        .map((name) => `${name}=${chance.pick(VALUES)}`)
        .join("&");
      const headers = Object.fromEntries(some(HEADERS, 4).map((name) => [name, decoded(chance.pick(VALUES))]));
      const [method, path, body] = [chance.pick(METHODS), chance.pick(PATHS), chance.pick(BODIES)];
      const { status, text } = await s3.call(method, path, { query, headers, body });
      if (status >= 500 && status !== 501) wrong.push([method, path, query, headers, body, text]);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, () => client(REQUESTS / CLIENTS)));
  expect(wrong).toEqual([]);
  expect((await s3.call("GET", "/minio/health/live", { anonymous: true })).status).toBe(200);
});

/** A header's value: what no header may have is left out. */
function decoded(value: string): string {
  return value.startsWith("%") ? "" : value;
}
