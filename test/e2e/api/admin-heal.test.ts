/** `mc admin heal` of a path, on one node: what is found, what is healed, and what is left alone. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { AdminClient } from "../../support/admin-client.ts";
import { type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { shardFiles } from "./drive-files.ts";

interface Item extends Readonly<Record<"before" | "after", { readonly drives: readonly { state: string }[] }>> {
  readonly resultId: number;
  readonly type: string;
  readonly object: string;
  readonly detail: string;
}

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ SHERD_DEBUG: "on" });
  root = new AdminClient(s3);
  await s3.logged(/scrub finished/); // its next round is days away, so it does not heal what a test damages
  for (const bucket of ["damaged", "names"]) await s3.call("PUT", `/${bucket}`);
});
afterAll(() => s3.stop());

async function heal(path: string, plain: object = {}): Promise<{ end: string; all: Item[]; objects: Item[] }> {
  const { clientToken } = (await root.call("POST", `heal/${path}`, { plain })).json;
  const query = `clientToken=${encodeURIComponent(clientToken)}&forceStart=true`;
  const all: Item[] = [];
  return await waitFor("the heal to end", async () => {
    const { Summary, Detail, Items } = (await root.call("POST", `heal/${path}`, { query })).json;
    all.push(...(Items ?? []));
    if (Summary === "running") return null;
    return { end: Detail ?? Summary, all, objects: all.filter(({ type }) => type === "object") };
  });
}
async function states(path: string, plain: object): Promise<string[]> {
  const { objects } = await heal(path, plain);
  return objects.flatMap(({ before, after }) =>
    [before, after].map(({ drives }) => drives.map((d) => d.state).join(" ")),
  );
}
/** Writes an object, and returns its file on each drive. */
async function shardsOf(key: string): Promise<[string, string, string, string]> {
  await s3.call("PUT", `/damaged/${key}`, { body: Buffer.alloc(1_000_000, key) });
  return (await shardFiles(s3.root, `damaged/${key}`)) as [string, string, string, string];
}

test("a missing and a corrupt shard are shown by a dry run, and healed by a real one", async () => {
  const [missing, rotten] = await shardsOf("one");
  const sound = [readFileSync(missing), readFileSync(rotten)];
  rmSync(missing);
  writeFileSync(rotten, readFileSync(rotten).fill(0, 999, 1_003));
  expect(await states("damaged/one", { dryRun: true })).toEqual(["missing ok ok ok", "missing ok ok ok"]);
  const deep = await states("damaged/one", { dryRun: true, scanMode: 2 });
  expect(deep).toEqual(["missing corrupt ok ok", "missing corrupt ok ok"]);
  expect(await states("damaged/one", {})).toEqual(["missing corrupt ok ok", "ok ok ok ok"]);
  expect([readFileSync(missing), readFileSync(rotten)]).toEqual(sound);
});

test("an object that cannot be healed is reported, and its last shard stays in spite of `remove`", async () => {
  const [last, ...others] = await shardsOf("lost");
  for (const file of others) rmSync(file);
  const { end, objects } = await heal("damaged/lost", { remove: true });
  expect([end, objects.length, existsSync(last)]).toEqual(["finished", 1, true]);
  expect(objects[0]?.detail).not.toBe("");
  expect(objects[0]).toMatchObject({ versionId: "null", dataBlocks: 2, parityBlocks: 2, objectSize: 1_000_000 });
});

test("a prefix names each of its keys once, and nothing outside of its bucket", async () => {
  const keys = ["a", "a/", "a//odd", "a/b", "a/c/d", "ab", "b"];
  for (const key of keys) await s3.call("PUT", `/names/${key}`, { body: "" });
  const named = async (path: string, recursive: boolean): Promise<string[]> =>
    (await heal(path, { recursive })).objects.map(({ object }) => object).sort();
  expect(await named("names", true)).toEqual(keys);
  expect(await named("names/a/", true)).toEqual(["a/", "a//odd", "a/b", "a/c/d"]);
  expect(await named("names/a/", false)).toEqual(["a/", "a/b"]);
  expect(await named("names/a", false)).toEqual(["a", "a/", "ab"]);
  expect(await named("names/../names/", true)).toEqual([]);
  const { all } = await heal("", { recursive: true, dryRun: true });
  expect([...new Set(all.map(({ type }) => type))]).toEqual(["bucket-metadata", "bucket", "object"]);
  expect(all.map(({ resultId }) => resultId)).toEqual(all.map((_, i) => i + 1));
  expect(all.filter(({ object }) => object.includes("odd")).length).toBe(1);
});

test("each version and delete marker is an item", async () => {
  await s3.call("PUT", "/versions");
  const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await s3.call("PUT", "/versions", { query: "versioning=", body });
  const ids: unknown[] = [];
  for (const method of ["PUT", "PUT", "DELETE"])
    ids.unshift((await s3.call(method, "/versions/k", { body: "" })).headers.get("x-amz-version-id"));
  expect((await heal("versions")).objects).toMatchObject(ids.map((versionId) => ({ versionId })));
});

test("a path that matches nothing is refused, and a heal that the node does not know has not finished", async () => {
  expect((await heal("nobucket")).end).toBe("the bucket nobucket does not exist");
  const answers = [
    await root.call("POST", "heal//prefix", { plain: {} }),
    await root.call("POST", "heal/names", { plain: { pool: 0, set: 1 } }),
    await root.call("POST", "heal/names", { plain: { dryRun: "true" } }),
    await root.call("POST", "heal/names", { query: `clientToken=${crypto.randomUUID()}%3A0` }),
  ];
  expect(answers.map(({ json }) => json.Code)).toEqual([
    "XMinioHealMissingBucket",
    "XMinioAdminInvalidArgument",
    "XMinioAdminConfigBadJSON",
    "XMinioHealNoSuchProcess",
  ]);
});
