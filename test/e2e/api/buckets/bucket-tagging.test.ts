/** Get-, Put- and DeleteBucketTagging over HTTP. Source: docs/reference/s3.md §1.3. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { type S3Server, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const document = (tags: readonly (readonly [string, string])[]): string =>
  `<Tagging><TagSet>${tags.map(([k, v]) => `<Tag><Key>${k}</Key><Value>${v}</Value></Tag>`).join("")}</TagSet></Tagging>`;
const set = (body: string) => s3.call("PUT", "/bucket", { query: "tagging", body });

test("tags are set, read, replaced and removed", async () => {
  const none = await s3.call("GET", "/bucket", { query: "tagging" });
  expect({ status: none.status, code: none.code }).toEqual({ status: 404, code: "NoSuchTagSet" });
  expect(
    (
      await set(
        document([
          ["team", "a"],
          ["cost", "1"],
        ]),
      )
    ).status,
  ).toBe(200);
  const read = (await s3.call("GET", "/bucket", { query: "tagging" })).text;
  expect([texts(read, "Key"), texts(read, "Value")]).toEqual([
    ["team", "cost"],
    ["a", "1"],
  ]);
  expect((await s3.call("DELETE", "/bucket", { query: "tagging" })).status).toBe(204);
  expect((await s3.call("GET", "/bucket", { query: "tagging" })).code).toBe("NoSuchTagSet");
});

test("tags have letters of every language, and may be what only MinIO takes", async () => {
  const tags = [
    ["größe", "länge 10"],
    ["大きさ", "большой"],
  ] as const;
  expect((await set(document(tags))).status).toBe(200);
  const read = (await s3.call("GET", "/bucket", { query: "tagging" })).text;
  expect([texts(read, "Key"), texts(read, "Value")]).toEqual([tags.map(([k]) => k), tags.map(([, v]) => v)]);
  expect((await set(document([["plain", "1"]]))).status).toBe(200);
  expect(texts((await s3.call("GET", "/bucket", { query: "tagging" })).text, "Key")).toEqual(["plain"]);
  for (const key of ["a,b", "a!", "a\tb"]) expect((await set(document([[key, "v"]]))).code).toBe("InvalidTag");
  const one = (tag: string) => set(`<Tagging><TagSet><Tag>${tag}</Tag></TagSet></Tagging>`);
  expect([(await one("<Key>aws:x</Key>")).status, (await one("<Value>a</Value>")).code]).toEqual([200, "MalformedXML"]);
  expect((await set(document([]))).status).toBe(200);
  expect((await s3.call("GET", "/bucket", { query: "tagging" })).code).toBe("NoSuchTagSet");
  const created = `<CreateBucketConfiguration><Tags><Tag><Key>größe</Key><Value>1</Value></Tag></Tags></CreateBucketConfiguration>`;
  expect((await s3.call("PUT", "/created", { body: created })).status).toBe(200);
  expect(texts((await s3.call("GET", "/created", { query: "tagging" })).text, "Key")).toEqual(["größe"]);
});

test("fifty tags are accepted, and fifty-one or a repeated key are refused", async () => {
  const many = (n: number): string => document(Array.from({ length: n }, (_, i) => [`k${i}`, "v"]));
  expect((await set(many(50))).status).toBe(200);
  expect((await set(many(51))).code).toBe("BadRequest");
  expect(
    (
      await set(
        document([
          ["a", "1"],
          ["a", "2"],
        ]),
      )
    ).code,
  ).toBe("InvalidTag");
  expect((await set("<Tagging/>")).status).toBe(200);
  expect((await s3.call("GET", "/bucket", { query: "tagging" })).code).toBe("NoSuchTagSet");
  expect((await s3.call("PUT", "/missing", { query: "tagging", body: many(1) })).code).toBe("NoSuchBucket");
});
