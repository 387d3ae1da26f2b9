/** Every process of a node knows that its drives are a copy, also one that owns none of them. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeVersionedBucket, replicateBucket } from "../../../scripts/replicate-bucket.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { callAt, texts } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-copy-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const PATHS = Array.from({ length: 32 }, (_, i) => `/bucket/key-${i}`);
const RULE =
  "<Status>Enabled</Status><Filter/><Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition>";

async function start(name: string, processes: number): Promise<ServerProcess> {
  const cwd = join(root, name);
  mkdirSync(cwd, { recursive: true });

  const server = await ServerProcess.start({ cwd, endpoints: ["./d{1...2}"], flags: ["--processes", `${processes}`] });
  await server.client.put("/bucket", "");
  return server;
}

async function moveToTier({ url, client }: ServerProcess, cold: ServerProcess): Promise<void> {
  const at = { host: "127.0.0.1", port: Number(new URL(url).port) };
  const admin = new AdminClient({ call: (method, path, more = {}) => callAt(at, method, path, more) }, USER, SECRET);
  const MinIO = { Endpoint: cold.url, AccessKey: USER, SecretKey: SECRET, Bucket: "bucket" };
  await admin.call("PUT", "tier", { sealed: { Version: "v1", Type: "minio", Name: "COLD", MinIO } });

  const body = `<LifecycleConfiguration><Rule>${RULE}</Rule></LifecycleConfiguration>`;
  await client.call("PUT", "/bucket", { query: "lifecycle", body });
  for (const path of PATHS) await client.put(path, path);

  const inTier = async (): Promise<string[]> =>
    texts((await client.get("/bucket")).text, "StorageClass").filter((name) => name === "COLD");
  await waitFor("the transitions", async () => (await inTier()).length === PATHS.length);
}

test("a process without a drive deletes nothing in the tier of the original", async () => {
  await using cold = await start("cold", 1);
  await using original = await start("original", 1);
  await moveToTier(original, cold);
  await original.stop();
  cpSync(join(root, "original"), join(root, "copy"), { recursive: true });

  await using copy = await start("copy", 3);
  await Promise.all(PATHS.map((path) => copy.client.call("DELETE", path))); // on connections to all processes

  const inTier = async (): Promise<number> => texts((await cold.client.get("/bucket")).text, "Key").length;
  const hasRefused = (): boolean =>
    copy.log().some((line) => line["process"] === 2 && JSON.stringify(line).includes("this store is a copy"));
  await waitFor("a delete in the tier", async () => hasRefused() || (await inTier()) < PATHS.length);
  expect(await inTier()).toBe(PATHS.length);
});

test("a moved store keeps replicating, and holds back deletes until that move is accepted", async () => {
  const siteOf = ({ url }: ServerProcess) => ({ url, accessKey: USER, secretKey: SECRET });
  const hasWarned = (server: ServerProcess) => server.log().some(({ event }) => event === "remote deletes held back");
  const startOn = (drive: string, ...flags: string[]) => ServerProcess.start({ cwd: root, endpoints: [drive], flags });
  const move = (from: string, to: string) => cpSync(join(root, from), join(root, to), { recursive: true });

  await using target = await startOn("target");
  const replicas = async (): Promise<string[]> => texts((await target.client.get("/bucket")).text, "Key");

  await using empty = await startOn("disk0");
  await empty.stop();
  move("disk0", "disk1");

  await using source = await startOn("disk1");
  expect(hasWarned(source)).toBe(false); // it has no target yet
  for (const server of [source, target]) await makeVersionedBucket(siteOf(server), "bucket");
  await replicateBucket(siteOf(source), siteOf(target), "bucket");
  await source.client.put("/bucket/old", "x");
  await waitFor("the first replica", async () => (await replicas()).includes("old"));
  await source.stop();
  move("disk1", "disk2");

  await using moved = await startOn("disk2");
  expect(hasWarned(moved)).toBe(true);
  await moved.client.delete("/bucket/old");
  await moved.until((line) => JSON.stringify(line).includes("this store is a copy"));
  await moved.client.put("/bucket/new", "x");
  await waitFor("the second replica", async () => (await replicas()).includes("new"));
  expect(await replicas()).toEqual(["new", "old"]);
  await moved.stop();

  await using accepted = await startOn("disk2", "--accept-copy");
  await waitFor("the delete", async () => !(await replicas()).includes("old"));
  await accepted.stop();

  await using restarted = await startOn("disk2", "--accept-copy");
  expect(hasWarned(restarted)).toBe(false);
  await restarted.stop();
  move("disk2", "disk3");

  await using nextCopy = await startOn("disk3", "--accept-copy");
  expect(hasWarned(nextCopy)).toBe(true);
});
