/**
 * Which copies onto the same key keep the stored bytes, and that clients see an ordinary copy. docs/reference/s3.md
 * §4.6.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Answer,
  enableVersioning,
  ONE_PROCESS,
  type S3Server,
  startServer,
  texts,
} from "../../../support/server.ts";
import { shardFilesIn, writesShards } from "../../../support/shard-files.ts";

type Headers = Record<string, string>;

const ENV = {
  SHERD_KMS_SECRET_KEY: "my-key:QaL+NF7RZ6QIBzS1WPIyovH3AwsdwjQRFQiJmRstrGU=",
  SHERD_COMPRESSION_ENABLE: "on",
};
const BODY = "content ".repeat(60_000);
const VIDEO = { "content-type": "video/mp4" };
const TEXT = { "content-type": "text/plain" };
const SSE_S3 = { "x-amz-server-side-encryption": "AES256" };
const SSE_KMS = { "x-amz-server-side-encryption": "aws:kms" };
const CONTEXT = { ...SSE_KMS, "x-amz-server-side-encryption-context": btoa('{"a":"b"}') };
const COPY = { "x-amz-metadata-directive": "COPY" };

/** The name, the headers of the upload, the headers of the copy, and whether the copy writes the data. */
const CASES: [string, Headers, Headers, boolean][] = [
  ["metadata", { "x-amz-meta-old": "1", "x-amz-tagging": "a=b" }, { "x-amz-meta-new": "2" }, false],
  ["tags", { "x-amz-meta-old": "1" }, { ...COPY, "x-amz-tagging-directive": "REPLACE", "x-amz-tagging": "a=b" }, false],
  ["same-class", {}, { "x-amz-storage-class": "STANDARD" }, false],
  ["other-class", {}, { "x-amz-storage-class": "REDUCED_REDUNDANCY" }, true],
  ["same-checksum", {}, { "x-amz-checksum-algorithm": "CRC64NVME" }, false],
  ["other-checksum", {}, { "x-amz-checksum-algorithm": "SHA1" }, true],
  ["compressed", TEXT, TEXT, false],
  ["compressing", {}, TEXT, true],
  ["sse-s3", SSE_S3, SSE_S3, false],
  ["sse-kms", CONTEXT, CONTEXT, false],
  ["other-context", CONTEXT, SSE_KMS, true],
  ["other-encryption", SSE_KMS, SSE_S3, true],
  ["encrypting", {}, SSE_S3, true],
  ["decrypting", SSE_S3, {}, true],
  ["new-object-key", SSE_S3, { ...COPY, ...SSE_S3 }, true],
];

/** The name, the headers and the content of objects that many clients copy at once. */
const POPULAR: [string, Headers, string][] = [
  ["plain", {}, BODY],
  ["sse-s3", SSE_S3, BODY],
  ["sse-kms-inline", SSE_KMS, "small"],
];

let s3: S3Server;

function folderOf(path: string, drive = "d1"): string {
  return join(s3.root, drive, path);
}

/** Returns the version id. */
async function put(path: string, headers: Headers = {}, body = BODY): Promise<string> {
  const response = await s3.call("PUT", path, { body, headers: { ...VIDEO, ...headers } });
  expect(response.status).toBe(200);
  return response.headers.get("x-amz-version-id") ?? "null";
}

function copy(path: string, headers: Headers = {}): Promise<Answer> {
  const replacing = { ...VIDEO, "x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE" };
  return s3.call("PUT", path, { headers: { ...replacing, ...headers } });
}

function copyWritesShards(path: string, headers: Headers = {}): Promise<boolean> {
  return writesShards(s3.root, path, async () => expect((await copy(path, headers)).code).toBeUndefined());
}

/** Checks the content, and returns the headers that two copies of the same source must share. */
async function describeObject(path: string): Promise<Headers> {
  const { text, headers } = await s3.call("GET", path, { headers: { "x-amz-checksum-mode": "ENABLED" } });
  expect(text === BODY).toBe(true);

  const hasOpaqueEtag = headers.get("x-amz-server-side-encryption") === "aws:kms";
  const isShared = (name: string): boolean =>
    name === "etag" ? !hasOpaqueEtag : /^content-|^x-amz-(?!request-id|id-2)/.test(name);
  return Object.fromEntries([...headers].filter(([name]) => isShared(name)));
}

function corrupt(path: string, drives: readonly string[]): void {
  for (const file of drives.flatMap((drive) => shardFilesIn(folderOf(path, drive)))) {
    writeFileSync(file, Buffer.alloc(statSync(file).size, "corrupt"));
  }
}

async function expectLikeOtherCopies(name: string, upload: Headers, change: Headers, writes: boolean): Promise<void> {
  const path = `/bucket/${name}`;
  await put(path, upload);
  await copy(`${path}-elsewhere`, { ...change, "x-amz-copy-source": path });

  expect(await copyWritesShards(path, change)).toBe(writes);
  expect(await describeObject(path)).toEqual(await describeObject(`${path}-elsewhere`));
}

async function expectIndependentVersions(): Promise<void> {
  const path = "/versioned/key";
  await s3.call("PUT", "/versioned");
  await enableVersioning(s3, "versioned");
  const first = await put(path);
  expect(await copyWritesShards(path)).toBe(false);

  await put(path, {}, "other content");
  expect(await copyWritesShards(path, { "x-amz-copy-source": `${path}?versionId=${first}` })).toBe(false);
  await enableVersioning(s3, "versioned", "Suspended");
  expect(await copyWritesShards(path)).toBe(false);

  const [latest, ...older] = texts((await s3.call("GET", "/versioned", { query: "versions" })).text, "VersionId");
  expect([latest, older.length]).toEqual(["null", 4]);
  for (const id of older) await s3.call("DELETE", path, { query: `versionId=${id}` });
  await s3.restart();
  await describeObject(path);
}

/** In either order of a copy and another change of the key, the other change must be visible afterwards. */
async function expectNoLostChange(bucket: string, name: string, body: string): Promise<void> {
  const path = `/race-${bucket}/${name}`;
  await s3.call("PUT", `/race-${bucket}`);
  if (bucket === "versioned") await enableVersioning(s3, `race-${bucket}`);

  const raceWith = async (change: () => Promise<unknown>): Promise<Answer> => {
    await put(path, {}, body);
    const copies = (): Promise<Answer>[] => [copy(path), copy(path)];
    const [before, changing, after] = [copies(), change(), copies()];

    await changing;
    for (const { code } of await Promise.all([...before, ...after])) expect(code).toBeOneOf([undefined, "NoSuchKey"]);
    return await s3.call("GET", path);
  };

  const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
  for (let round = 0; round < 5; round++) {
    const overwritten = await raceWith(() => put(path, {}, "new content"));
    expect(overwritten.text.slice(0, 20)).toBe("new content");

    const deleted = await raceWith(() => s3.call("DELETE", path));
    expect(deleted.status).toBe(404);

    const tagged = await raceWith(() => s3.call("PUT", path, { query: "tagging", body: tags }));
    expect(tagged.headers.get("x-amz-tagging-count")).toBe("1");
  }
}

describe.each([
  ["./d1", ["d1"]],
  ["./d{1...4}", ["d1", "d2", "d3", "d4"]],
])("on %s", (endpoints, drives) => {
  beforeAll(async () => {
    s3 = await startServer(ENV, mkdtempSync(join(tmpdir(), "sherd-copy-")), endpoints);
    await s3.call("PUT", "/bucket");
  });
  afterAll(() => s3.stop());

  test.each(CASES)("a copy onto the same key equals a copy to another key: %s", expectLikeOtherCopies);
  test("versions that share their files can be deleted separately", expectIndependentVersions);

  test("a copy has a new time, and obeys its conditions", async () => {
    const timeOf = ({ text }: Answer): number => Date.parse(texts(text, "LastModified")[0] ?? "");
    await put("/bucket/timed");
    const beforeMs = timeOf(await s3.call("GET", "/bucket", { query: "prefix=timed" }));

    expect((await copy("/bucket/timed", { "if-match": '"other"' })).status).toBe(412);
    expect(timeOf(await copy("/bucket/timed"))).toBeGreaterThan(beforeMs);
  });

  test("a copy does not inherit the lock of its source", async () => {
    await s3.call("PUT", "/locked", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
    await put("/locked/key");
    const held = await copy("/locked/key", { "x-amz-object-lock-legal-hold": "ON" });
    const free = await copy("/locked/key", { ...COPY, "x-amz-storage-class": "STANDARD" });

    const remove = ({ headers }: Answer): Promise<Answer> =>
      s3.call("DELETE", "/locked/key", { query: `versionId=${headers.get("x-amz-version-id")}` });
    expect([(await remove(held)).status, (await remove(free)).status]).toEqual([403, 204]);
    await describeObject("/locked/key");
  });

  test("corrupt bytes neither hide nor replace a good version", async () => {
    const path = "/damaged/key";
    await s3.call("PUT", "/damaged");
    await put(path, {}, "good null version");
    await enableVersioning(s3, "damaged");
    const damaged = await put(path);
    corrupt(path, drives);

    await enableVersioning(s3, "damaged", "Suspended");
    expect((await copy(path)).code).toBeDefined();
    expect((await s3.call("GET", path, { query: "versionId=null" })).text).toBe("good null version");

    await enableVersioning(s3, "damaged");
    await put(path, {}, "good latest version");
    expect((await copy(path, { "x-amz-copy-source": `${path}?versionId=${damaged}` })).code).toBeDefined();
    expect((await s3.call("GET", path)).text).toBe("good latest version");
  });

  test("corrupt bytes do not replace a concurrent upload", async () => {
    await put("/bucket/raced");
    corrupt("/bucket/raced", drives);

    const copies = (): Promise<Answer>[] => Array.from({ length: 4 }, () => copy("/bucket/raced"));
    await Promise.all([...copies(), put("/bucket/raced", {}, "good"), ...copies()]);
    expect((await s3.call("GET", "/bucket/raced")).text).toBe("good");
  });

  test.each([
    ["unversioned", "linked", BODY],
    ["unversioned", "inline", "small"],
    ["versioned", "linked", BODY],
  ])("a copy does not undo a concurrent change: %s, %s", expectNoLostChange);

  test("concurrent copies and downloads all succeed", async () => {
    await put("/bucket/busy");
    const client = async (): Promise<void> => {
      expect((await copy("/bucket/busy")).code).toBeUndefined();
      await describeObject("/bucket/busy");
    };
    await Promise.all(Array.from({ length: 6 }, client));
  });

  test.each(POPULAR)("many concurrent copies of one key all succeed: %s", async (name, headers, body) => {
    // Each SSE-KMS copy gets a new ETag, so copies in different processes can use up each other's attempts.
    if (headers === SSE_KMS) await s3.restart(undefined, ONE_PROCESS);

    const path = `/bucket/popular-${name}`;
    await put(path, headers, body);
    const touch = (_: unknown, n: number): Promise<Answer> => copy(path, { ...headers, "x-amz-meta-n": String(n) });
    const responses = await Promise.all(Array.from({ length: 40 }, touch));
    expect(responses.filter(({ code }) => code !== undefined)).toEqual([]);
  });
});
