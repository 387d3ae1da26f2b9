/**
 * Every key that AWS accepts is a key of its own in every operation. Paths are raw, as SDKs sign them for S3, and no
 * client or server normalizes them.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  beginUpload,
  completeDocument,
  enableVersioning,
  md5Header,
  type Options,
  type S3Server,
  startServer,
  texts,
} from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { filesBelow } from "../drive-files.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({ SHERD_LEADING_SLASHES: "keep" });
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/versioned");
  await enableVersioning(s3, "versioned");
});
afterAll(() => s3.stop());

/** Keys that a folder tree cannot hold beside each other, and their plain neighbors. */
const KEYS = [
  ...["a", "a/", "a/b", "/a", "//a", "a//", "a//b", "a/./b", "a/../b", "a/..", "a/.", "../a", "./a", ".", "..", "/"],
  ...["a\\b", "a\\..\\b", "a\0b", "a\u0001b", "a\nb", "a\rb", " ..", "a%2Fb", "a+b", "a b", "a=", "a+"],
  ...["xl.meta", "a/xl.meta", "a/xl.meta/b", "a/part.1", "a/part.1/b", "a__XLDIR__", "a__XLDIR__/b", "xl.json"],
  ...[".minio.sys/format.json", ".sherd-keys/a=", "buckets/bucket/.metadata.bin", "a/.sherd-keys", "ü//ü"],
  ...["x".repeat(256), "x".repeat(1024), "ü".repeat(512), "a/".repeat(512), "/".repeat(1024), `${"y".repeat(250)}/`],
];
const inOrder = [...KEYS].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
const short = (key: string): string => (key.length > 40 ? `${key.slice(0, 10)}… ${key.length}` : key);

/** Encodes a key like the SDKs: everything except unreserved characters and slashes. */
function pathOf(key: string, bucket = "bucket"): string {
  return `/${bucket}/${encodeURIComponent(key)
    .replace(/[!'()*]/g, escapeOf)
    .replaceAll("%2F", "/")}`;
}
function escapeOf(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
}
/** All keys at the same time, by one operation each. */
function each(
  method: string,
  bucket = "bucket",
  optionsOf: (key: string) => Options = () => ({}),
): Promise<(readonly [key: string, status: number, text: string])[]> {
  return Promise.all(
    KEYS.map(async (key) => {
      const { status, text } = await s3.call(method, pathOf(key, bucket), optionsOf(key));
      return [short(key), status, text] as const;
    }),
  );
}
function all(status: number, textOf: (key: string) => string = () => ""): (readonly [string, number, string])[] {
  return KEYS.map((key) => [short(key), status, textOf(key)]);
}
async function listed(query: string, element = "Key", bucket = "bucket"): Promise<string[]> {
  const { text } = await s3.call("GET", `/${bucket}`, { query: `encoding-type=url&${query}` });
  return texts(text, element).map((name) => decodeURIComponent(name.replaceAll("+", " ")));
}

test("whatever the key, it is written, read, listed in order, and survives the end of the process", async () => {
  expect(await each("PUT", "bucket", (key) => ({ body: `of ${key}` }))).toEqual(all(200));
  expect(await each("GET")).toEqual(all(200, (key) => `of ${key}`));
  expect(await each("HEAD")).toEqual(all(200));
  expect(await listed("list-type=2")).toEqual(inOrder);
  await s3.restart();
  expect(await each("GET")).toEqual(all(200, (key) => `of ${key}`));
  expect(await listed("list-type=2")).toEqual(inOrder);
});

test("prefixes, delimiters and markers may have any characters of keys", async () => {
  for (const prefix of [
    "a//",
    "/",
    "//",
    "a/.",
    "a/..",
    "..",
    "a/",
    "a\\",
    "xxx",
    `${"x".repeat(255)}x`,
    "a__XLDIR__",
  ]) {
    const wanted = inOrder.filter((key) => key.startsWith(prefix));
    expect({ prefix, listed: await listed(`list-type=2&prefix=${encodeURIComponent(prefix)}`) }).toEqual({
      prefix,
      listed: wanted,
    });
  }
  const groups = new Set(inOrder.filter((key) => key.includes("/")).map((key) => key.slice(0, key.indexOf("/") + 1)));
  const root = await s3.call("GET", "/bucket", { query: "list-type=2&encoding-type=url&delimiter=%2F" });
  const prefixes = [...root.text.matchAll(/<CommonPrefixes><Prefix>([^<]*)/g)].map((m) =>
    decodeURIComponent((m[1] as string).replaceAll("+", " ")),
  );
  expect(prefixes).toEqual([...groups]);
  const paged: string[] = [];
  for (let after = ""; ; after = paged.at(-1) as string) {
    const page = await listed(`list-type=2&max-keys=7&start-after=${encodeURIComponent(after)}`);
    if (page.length === 0) break;
    paged.push(...page);
  }
  expect(paged).toEqual(inOrder);
});

test("tags and copies concern exactly the named key, as source and as target", async () => {
  const tags = (key: string): string =>
    `<Tagging><TagSet><Tag><Key>length</Key><Value>${key.length}</Value></Tag></TagSet></Tagging>`;
  expect(await each("PUT", "bucket", (key) => ({ query: "tagging", body: tags(key) }))).toEqual(all(200));
  const reported = await each("GET", "bucket", () => ({ query: "tagging" }));
  expect(reported.map(([, , text]) => texts(text, "Value")[0])).toEqual(KEYS.map((key) => String(key.length)));
  const copies = await Promise.all(
    KEYS.map(async (key, i) => {
      const there = await s3.call("PUT", `/bucket/copy-${i}`, { headers: { "x-amz-copy-source": pathOf(key) } });
      await s3.call("PUT", pathOf(key), { body: "other" });
      const back = await s3.call("PUT", pathOf(key), { headers: { "x-amz-copy-source": `bucket/copy-${i}` } });
      await s3.call("DELETE", `/bucket/copy-${i}`);
      return [short(key), there.status, back.status];
    }),
  );
  expect(copies).toEqual(KEYS.map((key) => [short(key), 200, 200]));
  expect(await each("GET")).toEqual(all(200, (key) => `of ${key}`));
});

test("a delete removes one key and not its neighbors, and a bucket is empty only without all of them", async () => {
  for (const [i, key] of KEYS.entries()) {
    expect({ key: short(key), code: (await s3.call("DELETE", "/bucket")).code }).toEqual({
      key: short(key),
      code: "BucketNotEmpty",
    });
    expect((await s3.call("DELETE", pathOf(key))).status).toBe(204);
    expect({ key: short(key), status: (await s3.call("GET", pathOf(key))).status }).toEqual({
      key: short(key),
      status: 404,
    });
    const left = new Set(KEYS.slice(i + 1));
    expect(await listed("list-type=2")).toEqual(inOrder.filter((name) => left.has(name)));
  }
  expect((await s3.call("DELETE", "/bucket")).status).toBe(204);
  expect((await s3.call("PUT", "/bucket")).status).toBe(200);
  expect(await listed("list-type=2")).toEqual([]);
});

test("large objects stay whole while keys below and above them are written and deleted", async () => {
  const body = (key: string): Uint8Array => Buffer.alloc(300_000, `${key} `);
  const keys = ["n/a", "n/a/b", "n/a//b", "n/a/", "n//a", "n/a/b/c"];
  for (const key of keys) expect((await s3.call("PUT", pathOf(key), { body: body(key) })).status).toBe(200);
  const data = await waitFor("the data directory on a drive that may lag", () => {
    const names = filesBelow(`${s3.root}/d1/bucket`).flatMap(
      (path) => /\/n\/a\/([^/]{36})\/part\.1$/.exec(path)?.[1] ?? [],
    );
    return names.length > 0 && names;
  });
  expect(data.length).toBe(1);
  for (const key of [`n/a/${data[0]}`, `n/a/${data[0]}/part.1`]) {
    expect((await s3.call("PUT", pathOf(key), { body: body(key) })).status).toBe(200);
    keys.push(key); // in the way of nothing
  }
  for (const [i, key] of keys.entries()) {
    for (const left of keys.slice(i))
      expect({ left, difference: Buffer.compare((await s3.call("GET", pathOf(left))).body, body(left)) }).toEqual({
        left,
        difference: 0,
      });
    expect((await s3.call("DELETE", pathOf(key))).status).toBe(204);
  }
  expect(await listed("list-type=2")).toEqual([]);
});

test("multipart uploads are listed, completed and aborted under their keys", async () => {
  const keys = KEYS.filter((_, i) => i % 3 === 0);
  const ids = new Map<string, string>();
  for (const key of keys) ids.set(key, await beginUpload(s3, pathOf(key)));
  expect(await listed("uploads")).toEqual(inOrder.filter((key) => ids.has(key)));
  expect(await listed("uploads&prefix=a%2F%2F")).toEqual(keys.filter((key) => key.startsWith("a//")));
  for (const [key, id] of ids) {
    const part = await s3.call("PUT", pathOf(key), { query: `partNumber=1&uploadId=${id}`, body: `part of ${key}` });
    const etag = part.headers.get("etag") ?? "";
    const done = await s3.call("POST", pathOf(key), {
      query: `uploadId=${id}`,
      body: completeDocument([{ number: 1, etag }]),
    });
    expect({ key: short(key), status: done.status }).toEqual({ key: short(key), status: 200 });
    expect((await s3.call("GET", pathOf(key))).text).toBe(`part of ${key}`);
  }
  const aborted = await beginUpload(s3, pathOf("a//b"));
  expect((await s3.call("DELETE", pathOf("a//b"), { query: `uploadId=${aborted}` })).status).toBe(204);
  expect(await listed("uploads")).toEqual([]);
  const objects = keys.map(
    (key) => `<Object><Key>${[...key].map((c) => `&#${c.codePointAt(0)};`).join("")}</Key></Object>`,
  );
  const document = `<Delete>${objects.join("")}</Delete>`;
  const answer = await s3.call("POST", "/bucket", { query: "delete", body: document, headers: md5Header(document) });
  expect({ status: answer.status, texts: texts(answer.text, "Code") }).toEqual({ status: 200, texts: [] });
  expect(await listed("list-type=2")).toEqual([]);
});

test("versions and delete markers belong to the key that is named", async () => {
  const keys = KEYS.filter((key) => !key.endsWith("/")); // those have one version, as in MinIO
  const first = new Map<string, string>();
  for (const key of keys) {
    const put = await s3.call("PUT", pathOf(key, "versioned"), { body: `first ${key}` });
    first.set(key, put.headers.get("x-amz-version-id") ?? "");
  }
  await each("PUT", "versioned", () => ({ body: "second" }));
  expect(await each("DELETE", "versioned")).toEqual(all(204));
  expect(await listed("list-type=2", "Key", "versioned")).toEqual([]);
  const { text } = await s3.call("GET", "/versioned", { query: "versions&encoding-type=url" });
  const markers = text.match(/<DeleteMarker>/g)?.length;
  expect([texts(text, "VersionId").length, markers]).toEqual([keys.length * 3, keys.length]);
  for (const key of keys) {
    const old = await s3.call("GET", pathOf(key, "versioned"), { query: `versionId=${first.get(key)}` });
    expect({ key: short(key), text: old.text }).toEqual({ key: short(key), text: `first ${key}` });
  }
});

test("a presigned URL opens exactly the signed key", async () => {
  for (const key of ["a//b", "/a", "a/../b", "..", "a\0"]) {
    expect((await s3.call("PUT", pathOf(key), { body: key, presignSeconds: 60 })).status).toBe(200);
    expect((await s3.call("GET", pathOf(key), { presignSeconds: 60 })).text).toBe(key);
  }
});

test("where leading slashes are dropped, as in MinIO, every operation drops them", async () => {
  const other = await startServer();
  await other.call("PUT", "/bucket");
  expect((await other.call("PUT", "/bucket//a", { body: "x" })).status).toBe(200);
  expect((await other.call("PUT", "/bucket//copy", { headers: { "x-amz-copy-source": "/bucket//a" } })).status).toBe(
    200,
  );
  expect(texts((await other.call("GET", "/bucket")).text, "Key")).toEqual(["a", "copy"]);
  const document = "<Delete><Object><Key>//a</Key></Object></Delete>";
  await other.call("POST", "/bucket", { query: "delete", body: document, headers: md5Header(document) });
  expect(texts((await other.call("GET", "/bucket")).text, "Key")).toEqual(["copy"]);

  await other.call("PUT", "/empty");
  expect((await other.call("DELETE", "/empty//")).status).toBe(400);
  expect((await other.call("HEAD", "/empty")).status).toBe(200);

  // Another server means the key with its slash.
  for (const kind of ["replication", "proxy"]) {
    for (const method of ["GET", "PUT", "DELETE"]) {
      const headers = { [`x-minio-source-${kind}-request`]: "true" };
      const { text } = await other.call(method, "/bucket//copy", { query: "versionId=null", headers });
      expect(text).toContain("drops leading slashes");
    }
  }
  await other.stop();
});
