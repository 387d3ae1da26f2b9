/** Get-, Put- and DeleteObjectTagging over HTTP, and tags given with a PUT. Source: docs/reference/s3.md §1.4. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { enableVersioning, type S3Server, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const document = (tags: readonly (readonly [string, string])[]): string =>
  `<Tagging><TagSet>${tags.map(([k, v]) => `<Tag><Key>${k}</Key><Value>${v}</Value></Tag>`).join("")}</TagSet></Tagging>`;
const many = (n: number): [string, string][] => Array.from({ length: n }, (_, i) => [`k${i}`, `v${i}`]);

test("tags are set, read, counted and removed without a change to the content", async () => {
  await s3.call("PUT", "/bucket/k", { body: "content", headers: { "x-amz-tagging": "a=1&b=x%20y" } });
  const read = (await s3.call("GET", "/bucket/k", { query: "tagging" })).text;
  expect([texts(read, "Key"), texts(read, "Value")]).toEqual([
    ["a", "b"],
    ["1", "x y"],
  ]);
  expect((await s3.call("HEAD", "/bucket/k")).headers.get("x-amz-tagging-count")).toBe("2");
  expect((await s3.call("PUT", "/bucket/k", { query: "tagging", body: document([["c", ""]]) })).status).toBe(200);
  expect(texts((await s3.call("GET", "/bucket/k", { query: "tagging" })).text, "Key")).toEqual(["c"]);
  expect((await s3.call("DELETE", "/bucket/k", { query: "tagging" })).status).toBe(204);
  const none = await s3.call("GET", "/bucket/k", { query: "tagging" });
  expect([none.status, none.text.includes("<TagSet></TagSet>")]).toEqual([200, true]);
  const head = await s3.call("GET", "/bucket/k");
  expect([head.text, head.headers.get("x-amz-tagging-count")]).toEqual(["content", undefined]);
});

test("a version keeps its own tags", async () => {
  await s3.call("PUT", "/versioned");
  await enableVersioning(s3, "versioned");
  const first = (await s3.call("PUT", "/versioned/k", { body: "1" })).headers.get("x-amz-version-id") ?? "";
  await s3.call("PUT", "/versioned/k", { body: "2" });
  const set = await s3.call("PUT", "/versioned/k", {
    query: `tagging&versionId=${first}`,
    body: document([["old", "1"]]),
  });
  expect([set.status, set.headers.get("x-amz-version-id")]).toEqual([200, first]);
  expect(texts((await s3.call("GET", "/versioned/k", { query: "tagging" })).text, "Key")).toEqual([]);
  const old = await s3.call("GET", "/versioned/k", { query: `tagging&versionId=${first}` });
  expect([texts(old.text, "Key"), old.headers.get("x-amz-version-id")]).toEqual([["old"], first]);
});

test("too many, too long, repeated and misspelled tags are refused", async () => {
  await s3.call("PUT", "/bucket/t", { body: "x" });
  const set = (body: string) => s3.call("PUT", "/bucket/t", { query: "tagging", body }).then((a) => a.code);
  expect(await set(document(many(10)))).toBeUndefined();
  expect(await set(document(many(11)))).toBe("BadRequest");
  expect(
    await set(
      document([
        ["a", "1"],
        ["a", "2"],
      ]),
    ),
  ).toBe("InvalidTag");
  expect(await set(document([["k".repeat(128), "v".repeat(256)]]))).toBeUndefined();
  expect(await set(document([["k".repeat(129), ""]]))).toBe("InvalidTag");
  expect(await set(document([["k", "v".repeat(257)]]))).toBe("InvalidTag");
  expect(await set(document([["", "v"]]))).toBe("InvalidTag");
  expect(await set("<Tagging></Tagging>")).toBeUndefined();
  for (const [header, code] of [
    ["a=1&a=2", "InvalidArgument"],
    ["a=%FF", "InvalidArgument"],
    ["a=1,b=2", "InvalidArgument"],
    ["=v", "InvalidArgument"],
  ] as const) {
    const answer = await s3.call("PUT", "/bucket/t2", { body: "x", headers: { "x-amz-tagging": header } });
    expect({ header, status: answer.status, code: answer.code }).toEqual({ header, status: 400, code });
  }
  expect((await s3.call("HEAD", "/bucket/t2")).status).toBe(404);
});

test("tags may have letters of every language, in headers, documents, copies and lifecycle filters", async () => {
  const tags = [
    ["größe", "länge"],
    ["размер", "大"],
  ] as const;
  const encoded = tags.map((tag) => tag.map(encodeURIComponent).join("=")).join("&");
  await s3.call("PUT", "/bucket/words", { body: "x", headers: { "x-amz-tagging": encoded } });
  await s3.call("PUT", "/bucket/set", { body: "x" });
  expect((await s3.call("PUT", "/bucket/set", { query: "tagging", body: document(tags) })).status).toBe(200);
  const headers = { "x-amz-copy-source": "bucket/set", "x-amz-tagging-directive": "REPLACE", "x-amz-tagging": encoded };
  expect((await s3.call("PUT", "/bucket/copy", { headers })).status).toBe(200);
  for (const key of ["words", "set", "copy"]) {
    const { text } = await s3.call("GET", `/bucket/${key}`, { query: "tagging" });
    expect(new Map(texts(text, "Key").map((k, i) => [k, texts(text, "Value")[i]]))).toEqual(new Map(tags));
  }
  const filter = `<Filter><Tag><Key>größe</Key><Value>länge</Value></Tag></Filter>`;
  const rule = `<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status>${filter}<Expiration><Days>3</Days></Expiration></Rule></LifecycleConfiguration>`;
  expect((await s3.call("PUT", "/bucket", { query: "lifecycle", body: rule })).status).toBe(200);
  expect((await s3.call("HEAD", "/bucket/words")).headers.get("x-amz-expiration")).toContain('rule-id="r"');
  await s3.call("DELETE", "/bucket", { query: "lifecycle" });
});

test("tags of a missing key and of a delete marker are an error", async () => {
  await s3.call("DELETE", "/versioned/k");
  for (const method of ["GET", "PUT", "DELETE"]) {
    const marker = await s3.call(method, "/versioned/k", {
      query: "tagging",
      body: method === "PUT" ? document([]) : "",
    });
    expect({ code: marker.code, texts: texts(marker.text, "ResourceType") }).toEqual({
      code: "MethodNotAllowed",
      texts: ["DeleteMarker"],
    });
  }
  expect((await s3.call("GET", "/bucket/none", { query: "tagging" })).code).toBe("NoSuchKey");
  expect((await s3.call("PUT", "/bucket/none", { query: "tagging", body: document([]) })).code).toBe("NoSuchKey");
});
