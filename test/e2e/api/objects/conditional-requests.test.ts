/** Preconditions of reads and writes over HTTP, in RFC 9110's order. Source: docs/reference/s3.md §4.1. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { beginUpload, type S3Server, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

const PAST = "Sat, 29 Oct 1994 19:43:31 GMT";
const FUTURE = "Tue, 29 Oct 2097 19:43:31 GMT";
let s3: S3Server;
let etag = "";
/** When the object was made, to the second. */
let made = "";
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
  etag =
    (await s3.call("PUT", "/bucket/k", { body: "x", headers: { "cache-control": "max-age=1" } })).headers.get("etag") ??
    "";
  made = (await s3.call("HEAD", "/bucket/k")).headers.get("last-modified") ?? "";
});
afterAll(() => s3.stop());

test.each([
  ["if-match: <etag>", 200],
  ["if-match: *", 200],
  ['if-match: "other"', 412],
  ['if-match: "other", <etag>', 200],
  ["if-none-match: <etag>", 304],
  ["if-none-match: *", 304],
  ['if-none-match: "other"', 200],
  ["if-modified-since: past", 200],
  ["if-modified-since: future", 200],
  ["if-modified-since: now", 304],
  ["if-unmodified-since: past", 412],
  ["if-unmodified-since: future", 200],
  ["if-modified-since: not a date", 200],
  ["if-match: <etag>; if-unmodified-since: past", 200],
  ['if-none-match: "other"; if-modified-since: future', 200],
  ['if-match: "other"; if-none-match: <etag>', 412],
  ["if-none-match: <etag>; if-unmodified-since: past", 412],
  ["if-match: <etag>; if-modified-since: now", 304],
] as const)("GET and HEAD with %s answer %d", async (text, status) => {
  const headers = Object.fromEntries(
    text.split("; ").map((pair) => {
      const [name = "", value = ""] = pair.split(/: (.*)/s);
      return [name, value.replace("<etag>", etag).replace("past", PAST).replace("future", FUTURE).replace("now", made)];
    }),
  );
  for (const method of ["GET", "HEAD"]) {
    const answer = await s3.call(method, "/bucket/k", { headers });
    expect({ method, status: answer.status }).toEqual({ method, status });
    expect([answer.headers.get("etag"), answer.headers.get("cache-control")]).toEqual([etag, "max-age=1"]);
    expect(answer.headers.has("last-modified")).toBe(true);
    if (status === 304) expect(answer.text).toBe("");
  }
});

test("a range is sent if If-Range names the object, else the whole object", async () => {
  const name = "/bucket/resumed";
  const first = (await s3.call("PUT", name, { body: "0123456789" })).headers.get("etag") ?? "";
  const date = (await s3.call("HEAD", name)).headers.get("last-modified") ?? "";
  const get = async (ifRange: string) => {
    const answer = await s3.call("GET", name, { headers: { range: "bytes=5-", "if-range": ifRange } });
    return [answer.status, answer.text];
  };
  for (const same of [first, date]) expect(await get(same)).toEqual([206, "56789"]);
  for (const other of ['"other"', `W/${first}`, PAST, FUTURE]) expect(await get(other)).toEqual([200, "0123456789"]);
});

test("a copy checks the conditions on its source, and names the one that fails", async () => {
  const id = await beginUpload(s3, "/bucket/parts");
  const CASES = [
    ["if-match", '"other"', "x-amz-copy-source-If-Match"],
    ["if-none-match", etag, "x-amz-copy-source-If-None-Match"],
    ["if-modified-since", made, "x-amz-copy-source-If-Modified-Since"],
    ["if-unmodified-since", PAST, "x-amz-copy-source-If-Unmodified-Since"],
    ["if-modified-since", FUTURE, undefined],
    ["if-modified-since", PAST, undefined],
  ] as const;
  for (const [name, value, condition] of CASES)
    for (const [path, query] of [
      ["/bucket/copy", ""],
      ["/bucket/parts", `partNumber=1&uploadId=${id}`],
    ] as const) {
      const headers = { "x-amz-copy-source": "/bucket/k", [`x-amz-copy-source-${name}`]: value };
      const answer = await s3.call("PUT", path, { query, headers });
      const wanted = condition === undefined ? [200, undefined] : [412, condition];
      expect([name, path, answer.status, texts(answer.text, "Condition")[0]]).toEqual([name, path, ...wanted]);
    }
  expect(texts((await s3.call("GET", "/bucket/k", { headers: { "if-match": "x" } })).text, "Condition")).toEqual([
    "If-Match",
  ]);
  const put = await s3.call("PUT", "/bucket/k", { body: "x", headers: { "if-none-match": "*" } });
  expect(texts(put.text, "Condition")).toEqual(["If-None-Match"]);
  const missing = await s3.call("PUT", "/bucket/copy", { headers: { "x-amz-copy-source": "/bucket/missing" } });
  expect({ code: missing.code, texts: texts(missing.text, "Key") }).toEqual({ code: "NoSuchKey", texts: ["missing"] });
});

test("If-Match replaces only the named object, which must exist", async () => {
  const put = (key: string, headers: Record<string, string>) =>
    s3.call("PUT", `/bucket/${key}`, { body: "new", headers });
  const first = (await put("w", {})).headers.get("etag") ?? "";
  expect((await put("w", { "if-match": '"other"' })).code).toBe("PreconditionFailed");
  expect((await put("w", { "if-match": first })).status).toBe(200);
  expect((await put("w", { "if-match": first.replaceAll('"', "") })).status).toBe(200);
  for (const value of ["*", first]) {
    const absent = await put("absent", { "if-match": value });
    expect({ status: absent.status, code: absent.code }).toEqual({ status: 404, code: "NoSuchKey" });
  }
  expect((await s3.call("HEAD", "/bucket/absent")).status).toBe(404);
});

test("If-None-Match: * lets exactly one of many writers through", async () => {
  const answers = await Promise.all(
    Array.from({ length: 8 }, (_, i) =>
      s3.call("PUT", "/bucket/once", { body: `w${i}`, headers: { "if-none-match": "*" } }),
    ),
  );
  expect(answers.map((a) => a.status).sort()).toEqual([200, 412, 412, 412, 412, 412, 412, 412]);
});

test("a presigned URL may have conditions for a write and unknown parameters", async () => {
  const put = (query: string) => s3.call("PUT", "/bucket/presigned", { body: "x", query, presignSeconds: 60 });
  const answers = [await put("If-None-Match=*"), await put("If-None-Match=*"), await put("time=1")];
  expect(answers.map((a) => a.status)).toEqual([200, 412, 200]);
});
