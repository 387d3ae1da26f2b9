/** Reads of what a site does not have are served by its replication target. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { makeVersionedBucket, replicateBucket, type Site } from "../../../scripts/replicate-bucket.ts";
import { AdminStream } from "../../support/admin-stream.ts";
import { KEYS, ONE_PROCESS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const LOCAL = { "x-minio-source-proxy-request": "false" };
const LARGE = "0123456789".repeat(100_000);
let a: S3Server;
let b: S3Server;

const siteOf = ({ port }: S3Server): Site => ({
  url: `http://127.0.0.1:${port}`,
  accessKey: KEYS.user,
  secretKey: KEYS.secret,
});
const statusOf = async (path: string, headers: Record<string, string> = {}) =>
  (await a.call("GET", path, { headers })).status;
const proxied = async (server: S3Server, bucket: string): Promise<number> =>
  JSON.parse((await server.call("GET", `/${bucket}`, { query: "replication-metrics=2" })).text).proxyStats
    .getProxyTotal;

beforeAll(async () => {
  // Each process finds out by itself that a target is down.
  [a, b] = await Promise.all([startServer(ONE_PROCESS), startServer()]);
  await Promise.all(
    ["one-way", "backup", "both"].map(async (bucket) => {
      for (const server of [a, b]) await makeVersionedBucket(siteOf(server), bucket);
      await replicateBucket(siteOf(a), siteOf(b), bucket, { deletes: bucket !== "backup" });
    }),
  );
  await replicateBucket(siteOf(b), siteOf(a), "both");
  await b.call("PUT", "/one-way/k", { body: LARGE, headers: { "x-amz-meta-m": "1", "x-amz-tagging": "secret=yes" } });
});
afterAll(() => a.stop());

test("content, headers, ranges, conditions and tags come from the target", async () => {
  const got = await a.call("GET", "/one-way/k", { query: "response-content-type=text%2Fx" });
  expect([got.text === LARGE, got.headers.get("x-amz-meta-m"), got.headers.get("content-type")]).toEqual([
    true,
    "1",
    "text/x",
  ]);
  const head = await a.call("HEAD", "/one-way/k", { query: `versionId=${got.headers.get("x-amz-version-id")}` });
  expect([head.status, head.headers.get("content-length")]).toEqual([200, String(LARGE.length)]);
  expect(await a.call("GET", "/one-way/k", { headers: { range: "bytes=3-5" } })).toMatchObject({
    status: 206,
    text: "345",
  });
  expect(await statusOf("/one-way/k", { range: "bytes=2000000-" })).toBe(416);
  expect(await statusOf("/one-way/k", { "if-none-match": got.headers.get("etag") ?? "" })).toBe(304);
  expect(await statusOf("/one-way/k", { "if-match": '"other"' })).toBe(412);
  expect((await a.call("GET", "/one-way/k", { query: "tagging=" })).text).toContain("<Key>secret</Key>");
  expect(await statusOf("/one-way/k", LOCAL)).toBe(404);
});

test("a read that a target has served raises its event here", async () => {
  await using stream = await AdminStream.open(a, "/one-way?events=s3%3AObjectAccessed%3AGet&ping=10");
  await a.call("GET", "/one-way/k", { headers: { range: "bytes=3-5" } });

  const { Records } = await stream.next((line) => line.Records !== null);
  expect(Records[0].s3.object).toMatchObject({ key: "k", size: LARGE.length });
});

test("a key that no site has costs one request, which is not passed back", async () => {
  expect(await statusOf("/both/nowhere")).toBe(404);
  expect([await proxied(a, "both"), await proxied(b, "both")]).toEqual([1, 0]);
});

test("a version that was deleted here does not come back from a target that keeps it", async () => {
  const id = (await a.call("PUT", "/backup/k", { body: "x" })).headers.get("x-amz-version-id");
  await waitFor("the replica", async () => (await b.call("HEAD", "/backup/k")).status === 200);
  await a.call("DELETE", "/backup/k", { query: `versionId=${id}` });
  expect([await statusOf("/backup/k"), (await b.call("HEAD", "/backup/k")).status]).toEqual([404, 200]);
});

test("nor does it come back when the rule replicates deletes later", async () => {
  await replicateBucket(siteOf(a), siteOf(b), "backup");
  expect(await statusOf("/backup/k")).toBe(404);
});

test("nor does a version that is older than the bucket", async () => {
  const versionId = crypto.randomUUID();
  const headers = { "x-amz-replication-status": "REPLICA", "x-minio-source-mtime": "2020-01-01T00:00:00Z" };
  await b.call("PUT", "/backup/old", { query: `versionId=${versionId}`, headers, body: "x" });
  expect([await statusOf("/backup/old"), (await b.call("HEAD", "/backup/old")).status]).toEqual([404, 200]);
});

test("a caller reads through only what it could read here", async () => {
  const grant = (action: string, more: object = {}) => ({
    Effect: "Allow",
    Principal: "*",
    Action: action,
    Resource: action === "s3:ListBucket" ? "arn:aws:s3:::one-way" : "arn:aws:s3:::one-way/*",
    ...more,
  });
  const statusWith = async (...more: object[]): Promise<number> => {
    const body = JSON.stringify({ Version: "2012-10-17", Statement: [grant("s3:ListBucket"), ...more] });
    expect((await a.call("PUT", "/one-way", { query: "policy=", body })).status).toBe(204);
    return (await a.call("GET", "/one-way/k", { anonymous: true })).status;
  };
  const ifSecret = { Effect: "Deny", Condition: { StringEquals: { "s3:ExistingObjectTag/secret": "yes" } } };
  expect(await statusWith()).toBe(404);
  expect(await statusWith(grant("s3:GetObject"))).toBe(200);
  expect(await statusWith(grant("s3:GetObject"), grant("s3:GetObject", ifSecret))).toBe(404);
});

test("a target that is down is asked once, and the key is missing", async () => {
  await b.stop();
  const before = await proxied(a, "one-way");
  expect([await statusOf("/one-way/k"), await statusOf("/one-way/k")]).toEqual([404, 404]);
  expect(await proxied(a, "one-way")).toBe(before + 1);
});
