/** Lifecycle documents, their headers, and objects that expired, over HTTP. Source: docs/reference/s3.md §4.13. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  type Answer,
  beginUpload,
  completeDocument,
  enableVersioning,
  type S3Server,
  texts,
} from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const rule = (filter: string, action: string, id = "one"): string =>
  `<Rule><ID>${id}</ID><Status>Enabled</Status><Filter>${filter}</Filter>${action}</Rule>`;
const set = (bucket: string, ...rules: string[]): Promise<Answer> =>
  s3.call("PUT", `/${bucket}`, {
    query: "lifecycle",
    body: `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`,
  });
const PAST = "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
const TOMORROW = "<Expiration><Days>1</Days></Expiration>";

test("a document is set, shown and removed", async () => {
  expect((await s3.call("GET", "/bucket", { query: "lifecycle" })).code).toBe("NoSuchLifecycleConfiguration");
  expect((await set("bucket", rule("<Prefix>x</Prefix>", TOMORROW))).status).toBe(200);
  const shown = await s3.call("GET", "/bucket", { query: "lifecycle&withUpdatedAt=true" });
  expect([texts(shown.text, "ID"), texts(shown.text, "Days"), texts(shown.text, "Prefix")]).toEqual([
    ["one"],
    ["1"],
    ["x"],
  ]);
  expect(shown.headers.get("x-minio-lifecycleconfig-updatedat")).toMatch(/^\d{8}T\d{6}Z$/);
  expect((await set("bucket", rule("", "<Expiration><Days>0</Days></Expiration>"))).code).toBe("InvalidArgument");
  expect((await s3.call("DELETE", "/bucket", { query: "lifecycle" })).status).toBe(204);
  expect((await s3.call("GET", "/bucket", { query: "lifecycle" })).status).toBe(404);
  expect((await s3.call("HEAD", "/bucket")).status).toBe(200);
});

test("the minimum size for transitions is stored, for tools that compare it", async () => {
  const name = "x-amz-transition-default-minimum-object-size";
  const body = `<LifecycleConfiguration>${rule("", TOMORROW)}</LifecycleConfiguration>`;
  const put = (headers: Record<string, string>) => s3.call("PUT", "/bucket", { query: "lifecycle", body, headers });
  for (const value of ["varies_by_storage_class", "all_storage_classes_128K"]) {
    expect((await put({ [name]: value })).headers.get(name)).toBe(value);
    expect((await s3.call("GET", "/bucket", { query: "lifecycle" })).headers.get(name)).toBe(value);
  }
  await put({ [name]: "varies_by_storage_class" });
  expect((await put({})).headers.get(name)).toBe("all_storage_classes_128K");
  expect((await put({ [name]: "some" })).code).toBe("InvalidRequest");
});

test("answers name the time and the rule of an object's expiration", async () => {
  await set(
    "bucket",
    rule("<Prefix>days/</Prefix>", TOMORROW),
    rule("<Tag><Key>k</Key><Value>v</Value></Tag>", TOMORROW, "by tag"),
  );
  const made = await s3.call("PUT", "/bucket/days/a", { body: "x" });
  const madeMs = Date.parse((await s3.call("HEAD", "/bucket/days/a")).headers.get("last-modified") ?? "");
  const due = new Date((Math.floor(madeMs / 86_400_000) + 2) * 86_400_000).toUTCString();
  expect(made.headers.get("x-amz-expiration")).toBe(`expiry-date="${due}", rule-id="one"`);
  for (const method of ["GET", "HEAD"])
    expect((await s3.call(method, "/bucket/days/a")).headers.get("x-amz-expiration")).toContain('rule-id="one"');
  expect((await s3.call("PUT", "/bucket/other", { body: "x" })).headers.has("x-amz-expiration")).toBe(false);
  const tagged = await s3.call("PUT", "/bucket/tagged", { body: "x", headers: { "x-amz-tagging": "k=v" } });
  expect(tagged.headers.get("x-amz-expiration")).toContain('rule-id="by tag"');
  const copied = await s3.call("PUT", "/bucket/days/b", { headers: { "x-amz-copy-source": "/bucket/other" } });
  expect(copied.headers.get("x-amz-expiration")).toContain('rule-id="one"');
  const abort =
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
  await set("bucket", rule("", abort, "up"));
  const upload = await s3.call("POST", "/bucket/parts", { query: "uploads" });
  expect([upload.headers.get("x-amz-abort-date"), upload.headers.get("x-amz-abort-rule-id")]).toEqual([due, "up"]);
});

test("an expired object is absent at once for GET, HEAD, copies, tags, attributes and listings", async () => {
  await s3.call("PUT", "/gone");
  for (const key of ["old/a", "old/b", "kept"]) await s3.call("PUT", `/gone/${key}`, { body: "x" });
  await set("gone", rule("<Prefix>old/</Prefix>", PAST));
  const codes = [
    await s3.call("GET", "/gone/old/a"),
    await s3.call("HEAD", "/gone/old/a"),
    await s3.call("PUT", "/gone/copy", { headers: { "x-amz-copy-source": "/gone/old/a" } }),
    await s3.call("GET", "/gone/old/a", { query: "tagging" }),
    await s3.call("GET", "/gone/old/a", { query: "attributes", headers: { "x-amz-object-attributes": "ETag" } }),
  ].map((a) => [a.status, a.code]);
  expect(codes).toEqual(codes.map(() => [404, "NoSuchKey"]));
  for (const query of ["", "list-type=2"])
    expect(texts((await s3.call("GET", "/gone", { query })).text, "Key")).toEqual(["kept"]);
});

test("in a versioned bucket an expired version can be read by its id, and a held one does not expire", async () => {
  await s3.call("PUT", "/versions");
  await enableVersioning(s3, "versions");
  const id = (await s3.call("PUT", "/versions/a", { body: "x" })).headers.get("x-amz-version-id") as string;
  await set("versions", rule("", PAST));
  expect((await s3.call("GET", "/versions/a")).code).toBe("NoSuchKey");
  expect((await s3.call("GET", "/versions/a", { query: `versionId=${id}` })).text).toBe("x");
  await s3.call("PUT", "/held", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await set("held", rule("", PAST));
  await s3.call("PUT", "/held/a", { body: "x", headers: { "x-amz-object-lock-legal-hold": "ON" } });
  expect((await s3.call("GET", "/held/a")).text).toBe("x");
  expect(texts((await s3.call("GET", "/held")).text, "Key")).toEqual(["a"]);
});

test("an expired object is absent for conditions and changes of metadata, too", async () => {
  await s3.call("PUT", "/absent");
  for (const key of ["put", "copy", "parts", "other"]) await s3.call("PUT", `/absent/old/${key}`, { body: "x" });
  const etag = (await s3.call("PUT", "/absent/kept", { body: "x" })).headers.get("etag") ?? "";
  await set("absent", rule("<Prefix>old/</Prefix>", PAST));
  const query = `uploadId=${await beginUpload(s3, "/absent/old/parts")}`;
  await s3.call("PUT", "/absent/old/parts", { query: `partNumber=1&${query}`, body: "x" });
  const headers = { "if-none-match": "*" };
  const answers = [
    await s3.call("PUT", "/absent/old/put", { body: "y", headers }),
    await s3.call("PUT", "/absent/old/copy", { headers: { ...headers, "x-amz-copy-source": "/absent/kept" } }),
    await s3.call("POST", "/absent/old/parts", { query, body: completeDocument([{ number: 1, etag }]), headers }),
    await s3.call("PUT", "/absent/old/other", { body: "y", headers: { "if-match": etag } }),
    await s3.call("DELETE", "/absent/old/other", { query: "tagging" }),
  ];
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 200, 404, 404]);
  const remove = (key: string) => s3.call("DELETE", `/absent/${key}`, { headers: { "if-match": etag } });
  expect((await remove("old/other")).status).toBe((await remove("never")).status);
});
