/** DeleteObjects over HTTP. Source: docs/reference/s3.md §4.8. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { enableVersioning, md5Header, type S3Server, startServer, texts } from "../../../support/server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({ MINIO_PROMETHEUS_AUTH_TYPE: "public" });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const remove = (inner: string, bucket = "bucket") => {
  const body = `<Delete>${inner}</Delete>`;
  return s3.call("POST", `/${bucket}`, { query: "delete", body, headers: md5Header(body) });
};
const object = (key: string, rest = ""): string => `<Object><Key>${key}</Key>${rest}</Object>`;

test("deleted and absent keys are reported in the order of the request, and not at all with Quiet", async () => {
  for (const key of ["a", "b", "c&amp;d", "dir/"])
    await s3.call("PUT", `/bucket/${key.replace("&amp;", "%26")}`, { body: "x" });
  const answer = await remove(["b", "none", "a", "c&amp;d", "dir/"].map((k) => object(k)).join(""));
  expect({ status: answer.status, texts: texts(answer.text, "Key") }).toEqual({
    status: 200,
    texts: ["b", "none", "a", "c&amp;d", "dir/"],
  });
  expect(answer.text).not.toContain("<Error>");
  expect(texts((await s3.call("GET", "/bucket")).text, "Key")).toEqual([]);
  await s3.call("PUT", "/bucket/q", { body: "x" });
  const quiet = await remove(`<Quiet>true</Quiet>${object("q")}${object("k".repeat(1025))}`);
  expect([texts(quiet.text, "Key"), texts(quiet.text, "Code")]).toEqual([["k".repeat(1025)], ["KeyTooLongError"]]);
});

test("a request has 1 to 1000 keys [slow]", async () => {
  const many = (n: number): string => Array.from({ length: n }, (_, i) => object(`k${i}`)).join("");
  expect(texts((await remove(many(1000))).text, "Key").length).toBe(1000);
  for (const inner of [many(1001), ""]) expect((await remove(inner)).code).toBe("MalformedXML");
  const { text } = await remove(`<Object><VersionId>null</VersionId></Object>${many(1)}`);
  expect([text.includes("<Error>"), text.includes("<Deleted>")]).toEqual([true, true]);
});

test("with a wrong digest nothing is deleted, and the digest may be missing", async () => {
  await s3.call("PUT", "/bucket/safe", { body: "x" });
  const body = `<Delete>${object("safe")}</Delete>`;
  expect((await s3.call("POST", "/bucket", { query: "delete", body, headers: md5Header("other") })).code).toBe(
    "BadDigest",
  );
  const crc = { "x-amz-checksum-crc32": "AAAAAA==" };
  expect((await s3.call("POST", "/bucket", { query: "delete", body, headers: crc })).code).toBe("BadDigest");
  expect((await s3.call("HEAD", "/bucket/safe")).status).toBe(200);
  expect(texts((await s3.call("POST", "/bucket", { query: "delete", body })).text, "Key")).toEqual(["safe"]);
  expect((await s3.call("HEAD", "/bucket/safe")).status).toBe(404);
});

test("versions and markers are distinguished, bad version ids are reported by key", async () => {
  await s3.call("PUT", "/versioned");
  await enableVersioning(s3, "versioned");
  const id = (await s3.call("PUT", "/versioned/k", { body: "1" })).headers.get("x-amz-version-id") ?? "";
  const marked = (await remove(object("k"), "versioned")).text;
  const marker = texts(marked, "DeleteMarkerVersionId")[0] ?? "";
  expect([texts(marked, "DeleteMarker"), texts(marked, "VersionId")]).toEqual([["true"], []]);
  const gone = (
    await remove(
      object("k", `<VersionId>${id}</VersionId>`) + object("k", `<VersionId>${marker}</VersionId>`),
      "versioned",
    )
  ).text;
  expect([texts(gone, "VersionId"), texts(gone, "DeleteMarkerVersionId")]).toEqual([[id, marker], [marker]]);
  expect((await s3.call("GET", "/versioned", { query: "versions" })).text).not.toContain("VersionId>");
  const bad = (await remove(object("k", "<VersionId>garbage</VersionId>"), "versioned")).text;
  expect(texts(bad, "Code")).toEqual(["NoSuchVersion"]);
});

test("conditions hold for each key alone", async () => {
  for (const key of ["one", "two", "three"]) await s3.call("PUT", `/bucket/${key}`, { body: key });
  const answer = (
    await remove(
      object("one", "<ETag>other</ETag>") + object("two", "<Size>3</Size>") + object("three", "<Size>1</Size>"),
    )
  ).text;
  expect([texts(answer, "Code"), texts(answer, "Key")]).toEqual([
    ["PreconditionFailed", "PreconditionFailed"],
    ["one", "two", "three"],
  ]);
  expect((await s3.call("HEAD", "/bucket/two")).status).toBe(404);
});

test("each invalid key has an error of its own", async () => {
  const answer = (await remove(["", "k".repeat(1025)].map((k) => object(k)).join(""))).text;
  expect(texts(answer, "Code")).toEqual(["XMinioInvalidObjectName", "KeyTooLongError"]);
  expect((await remove(object("k"), "missing")).code).toBe("NoSuchBucket");
});

const named = (key: string, id: string, rest = ""): string => object(key, `<VersionId>${id}</VersionId>${rest}`);
async function putVersion(path: string, body: string | Uint8Array, headers = {}): Promise<string> {
  const made = await s3.call("PUT", path, { body, headers });
  expect(made.status).toBe(200);
  return made.headers.get("x-amz-version-id") ?? "";
}

test("versions of one key are checked one by one: locks, conditions, markers, repeated and unknown ids [slow]", async () => {
  await s3.call("PUT", "/batch", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const large = await putVersion("/batch/k", new Uint8Array(300_000));
  const held = await putVersion("/batch/k", "held", { "x-amz-object-lock-legal-hold": "ON" });
  const [other, small] = [await putVersion("/batch/k", "other"), await putVersion("/batch/k", "small")];
  const marker = (await s3.call("DELETE", "/batch/k")).headers.get("x-amz-version-id") ?? "";
  const unknown = "11111111-1111-4111-8111-111111111111";
  const entries = [large, held, small, unknown, marker, small, "no-id"].map((id) => named("k", id));
  const answer = await remove([...entries, named("k", other, "<ETag>abc</ETag>")].join(""), "batch");
  expect(texts(answer.text, "VersionId")).toEqual([large, held, small, unknown, marker, small, "no-id", other]);
  expect(texts(answer.text, "Code")).toEqual(["AccessDenied", "NoSuchVersion", "PreconditionFailed"]);
  expect(texts(answer.text, "DeleteMarkerVersionId")).toEqual([marker]);
  await s3.restart();
  expect(texts((await s3.call("GET", "/batch", { query: "versions" })).text, "VersionId")).toEqual([other, held]);
  expect([...new Bun.Glob("*/batch/k/*/part.1").scanSync(s3.root)]).toEqual([]);
});

test("each version needs its own right, and those that are allowed go in one commit [slow]", async () => {
  await s3.call("PUT", "/rights");
  await enableVersioning(s3, "rights");
  const ids: string[] = [];
  for (let n = 0; n < 40; n++) ids.push(await putVersion("/rights/k", "x"));
  const statement = {
    Principal: "*",
    Action: ["s3:DeleteObject", "s3:DeleteObjectVersion"],
    Resource: "arn:aws:s3:::rights/*",
  };
  const denied = { ...statement, Effect: "Deny", Condition: { StringEquals: { "s3:versionid": ids[7] } } };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [{ ...statement, Effect: "Allow" }, denied] });
  expect((await s3.call("PUT", "/rights", { query: "policy", body: policy })).text).toBe("");
  const records = async (): Promise<number> => {
    const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
    return Number(/^sherd_commit_log_records_total\S* (\d+)/m.exec(text)?.[1]);
  };
  const before = await records();
  const body = `<Delete>${ids.map((id) => named("k", id)).join("")}</Delete>`;
  const answer = await s3.call("POST", "/rights", { query: "delete", body, headers: md5Header(body), anonymous: true });
  expect(texts(answer.text, "Code")).toEqual(["AccessDenied"]);
  expect((await records()) - before).toBeLessThan(10);
  expect(texts((await s3.call("GET", "/rights", { query: "versions" })).text, "VersionId")).toEqual([ids[7] as string]);
});

test("a key with many versions stops collecting inline data, and a forced delete frees all of them [slow]", async () => {
  await s3.call("PUT", "/many");
  await enableVersioning(s3, "many");
  for (let n = 0; n < 30; n++) await putVersion("/many/k", new Uint8Array(30_000).fill(n));
  const files = (pattern: string): string[] => [...new Bun.Glob(pattern).scanSync({ cwd: s3.root, absolute: true })];
  expect(files("d1/many/k/*/part.1").length).toBeGreaterThan(10);
  expect((await s3.call("GET", "/many/k")).text).toBe(String.fromCharCode(29).repeat(30_000));
  expect((await s3.call("DELETE", "/many/k", { headers: { "x-minio-force-delete": "true" } })).status).toBe(204);
  await s3.restart();
  expect(files("*/many/k/*/part.1")).toEqual([]);
});
