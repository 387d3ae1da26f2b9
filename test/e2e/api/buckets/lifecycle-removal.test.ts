/** A running server removes what lifecycle rules make due, and `sherd lifecycle` reports on it. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROGRAM } from "../../../support/program.ts";
import { enableVersioning, KEYS, md5Header, type S3Server, startServer, texts } from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";

const PAST = "<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>";
let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({ SHERD_PROMETHEUS_AUTH_TYPE: "public" });
});
afterAll(() => s3.stop());

async function putRules(bucket: string, ...rules: string[]): Promise<void> {
  const all = rules.map((rule) => `<Rule><Status>Enabled</Status>${rule}</Rule>`).join("");
  const body = `<LifecycleConfiguration>${all}</LifecycleConfiguration>`;
  expect((await s3.call("PUT", `/${bucket}`, { query: "lifecycle", body })).status).toBe(200);
}

/** The key of every version and delete marker, once there are no more than `count`. */
async function whenAtMost(bucket: string, count: number): Promise<string[]> {
  return await waitFor(`at most ${count} versions`, async () => {
    const keys = texts((await s3.call("GET", `/${bucket}`, { query: "versions" })).text, "Key");
    return keys.length <= count && keys;
  });
}

async function sherd(verb: string, bucket: string, ...flags: string[]): Promise<string> {
  const env = { ...process.env, SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  const words = [...PROGRAM, "lifecycle", verb, ...flags, `http://${s3.host}:${s3.port}/${bucket}`];
  return await new Response(Bun.spawn(words, { env, stderr: "inherit" }).stdout).text();
}

test("a preview changes nothing, and the pass removes by prefix, tag and size", async () => {
  await s3.call("PUT", "/plain");
  for (const key of ["logs/a", "logs/dir/", "keep"]) await s3.call("PUT", `/plain/${key}`);
  await s3.call("PUT", "/plain/large", { body: new Uint8Array(300_000) });
  await s3.call("PUT", "/plain/tagged", { body: "x" });
  const tags = "<Tagging><TagSet><Tag><Key>a b</Key><Value>c</Value></Tag></TagSet></Tagging>";
  await s3.call("PUT", "/plain/tagged", { query: "tagging", body: tags });
  const file = join(s3.root, "rules.json");
  const rule = { ID: "month", Status: "Enabled", Filter: { Prefix: "l" }, Expiration: { Days: 30 } };
  writeFileSync(file, JSON.stringify({ Rules: [rule] }));
  expect(await sherd("preview", "plain", "--rules", file, "--at", "2099-01-01")).toContain(
    'rule "month": 3 versions (293 KiB) would be removed\n    "large"\n    "logs/a"\n',
  );
  expect(await whenAtMost("plain", 5)).toHaveLength(5);

  const filters = [
    "<Prefix>logs/</Prefix><Tag></Tag><ObjectSizeGreaterThan>0</ObjectSizeGreaterThan>", // unset, as MinIO takes them
    "<Tag><Key>a b</Key><Value>c</Value></Tag>",
    "<ObjectSizeGreaterThan>1000</ObjectSizeGreaterThan>",
  ];
  await putRules("plain", ...filters.map((filter) => `<Filter>${filter}</Filter>${PAST}`));
  expect(await whenAtMost("plain", 1)).toEqual(["keep"]);
  await s3.logged(/lifecycle pass finished/);
  expect(await sherd("status", "plain")).toContain("5 keys searched, 4 versions (293 KiB) removed");
  const metrics = (await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true })).text;
  expect(metrics).toMatch(/^minio_node_ilm_action_count_delete_action\S* 4$/m);
  expect(metrics).toContain('sherd_lifecycle_last_pass_timestamp_seconds{bucket="plain"');
});

test("rules that act at once follow later writes without a pass", async () => {
  await s3.call("PUT", "/history");
  await enableVersioning(s3, "history");
  await putRules(
    "history",
    "<NoncurrentVersionExpiration><NewerNoncurrentVersions>2</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
  );
  for (let i = 0; i < 6; i++) await s3.call("PUT", "/history/key", { body: `v${i}` });
  await s3.call("DELETE", "/history/never-there");
  expect(await whenAtMost("history", 3)).toEqual(["key", "key", "key"]);
  expect((await s3.call("GET", "/history/key")).text).toBe("v5");
});

test("with versioning suspended, the null version is replaced by a marker and older versions stay", async () => {
  await s3.call("PUT", "/paused");
  await enableVersioning(s3, "paused");
  await s3.call("PUT", "/paused/key", { body: "kept" });
  await enableVersioning(s3, "paused", "Suspended");
  await s3.call("PUT", "/paused/key", { body: "null" });
  await putRules("paused", PAST);
  await s3.logged(/lifecycle pass finished.*"paused"/);
  const { text } = await s3.call("GET", "/paused", { query: "versions" });
  expect([texts(text, "Size"), texts(text, "VersionId").includes("null"), text.includes("<DeleteMarker>")]).toEqual([
    ["4"],
    true,
    true,
  ]);
});

test("no rule removes a version under COMPLIANCE", async () => {
  await s3.call("PUT", "/locked", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const lock = {
    "x-amz-object-lock-mode": "COMPLIANCE",
    "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z",
  };
  for (const headers of [lock, {}, {}, {}])
    await s3.call("PUT", "/locked/k", { body: "x", headers: { ...headers, ...md5Header("x") } });
  const idsOf = async () => texts((await s3.call("GET", "/locked", { query: "versions" })).text, "VersionId");
  const [current, newer, , locked] = await idsOf();

  const keepOne = "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>";
  await putRules("locked", `<Filter></Filter><NoncurrentVersionExpiration>${keepOne}</NoncurrentVersionExpiration>`);
  await whenAtMost("locked", 3);
  expect<unknown>(await idsOf()).toEqual([current, newer, locked]);
});
