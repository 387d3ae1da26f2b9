/**
 * Files are removed or copied in while the server is stopped. The stale key index must not override what is on the
 * drives. No entry of a bucket's own folder changes, because the start would then rebuild the index.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-by-hand-"));
const DRIVES = [1, 2, 3, 4].map((n) => join(cwd, `d${n}`));
const LOGS = Array.from({ length: 20 }, (_, i) => `logs/${10 + i}`);
const LARGE = Buffer.alloc(600_000, "x");
const UUID = "0f8fad5b-d9cb-469f-a165-70867728950e";
const start = (): Promise<ServerProcess> =>
  ServerProcess.start({ cwd, flags: ["--allow-root-drive", "--scanner-speed", "slowest"] });
let server: ServerProcess;

beforeAll(async () => {
  server = await start();
  for (const bucket of ["read", "deleted", "healed", "emptied", "folders", "removed", "lost"])
    await server.client.put(`/${bucket}`, "");
  for (const bucket of ["read", "deleted", "healed", "emptied"])
    await Promise.all(LOGS.map((key) => server.client.put(`/${bucket}/${key}`, "line")));
  for (const path of ["/folders/a/big", "/folders/half", `/folders/parent/${UUID}`, "/removed/a/big"])
    await server.client.put(path, LARGE);
  for (const path of ["/lost/a/all-but-one", "/lost/a/half"]) await server.client.put(path, "line");
  expect(await server.stop()).toBe(0);

  for (const drive of DRIVES.slice(1)) rmSync(join(drive, "lost/a/all-but-one"), { recursive: true });
  for (const drive of DRIVES.slice(2)) rmSync(join(drive, "lost/a/half"), { recursive: true });
  for (const drive of DRIVES) {
    cpSync(join(drive, "healed/logs/10"), join(drive, "read/logs/10-kept"), { recursive: true });
    for (const path of ["folders/a/big/xl.meta", "removed/a/big/xl.meta"]) rmSync(join(drive, path));
    for (const key of LOGS)
      for (const bucket of ["read", "deleted", "healed", "emptied"])
        rmSync(join(drive, bucket, key), { recursive: true });
    cpSync(join(drive, "read/logs/10-kept"), join(drive, "healed/logs/restored"), { recursive: true });
  }
  server = await start();
});
afterAll(async () => {
  await server[Symbol.asyncDispose]();
  rmSync(cwd, { recursive: true, force: true });
});

async function listed(bucket: string): Promise<string[]> {
  const { text } = await server.client.get(`/${bucket}`, "list-type=2");
  return [...text.matchAll(/<Key>([^<]*)/g)].map((match) => match[1] as string);
}

async function heal(path: string, query = ""): Promise<{ clientToken: string; summary: string }> {
  const body = query === "" ? '{"recursive":true}' : "";
  const headers = { "x-amz-content-sha256": createHash("sha256").update(body).digest("hex") };
  const answer = await server.client.call("POST", `/minio/admin/v3/heal/${path}`, { query, headers, body });
  const { clientToken, summary, Summary } = JSON.parse(answer.text);
  return { clientToken, summary: summary ?? Summary };
}

test("a GET or HEAD that finds no file removes the key from listings", async () => {
  expect(await listed("read")).toEqual(LOGS);

  const reads = LOGS.map((key, i) => server.client.call(i % 2 === 0 ? "GET" : "HEAD", `/read/${key}`));
  for (const { status } of await Promise.all(reads)) expect(status).toBe(404);
  expect((await listed("read")).filter((key) => LOGS.includes(key))).toEqual([]);
});

test("so does a DELETE, alone or among many", async () => {
  await Promise.all(LOGS.slice(0, 10).map((key) => server.client.delete(`/deleted/${key}`)));
  const body = `<Delete>${LOGS.slice(10)
    .map((key) => `<Object><Key>${key}</Key></Object>`)
    .join("")}</Delete>`;
  const headers = { "content-md5": createHash("md5").update(body).digest("base64") };
  expect((await server.client.call("POST", "/deleted", { query: "delete=", headers, body })).status).toBe(200);
  expect(await listed("deleted")).toEqual([]);
});

test("a heal of a path makes the listing show what is on the drives", async () => {
  const { clientToken } = await heal("healed/logs");
  const query = `clientToken=${encodeURIComponent(clientToken)}`;
  await waitFor("the end of the heal", async () => (await heal("healed/logs", query)).summary === "finished");
  expect(await listed("healed")).toEqual(["logs/restored"]);
});

test("a DELETE removes the data folders of a key without xl.meta, and no others", async () => {
  expect((await server.client.call("HEAD", "/folders/a/big")).status).toBe(404);
  for (const key of ["a/big", "parent"]) expect((await server.client.delete(`/folders/${key}`)).status).toBe(204);
  expect((await server.client.delete("/folders/half", `versionId=${UUID}`)).status).toBe(204);
  expect(DRIVES.filter((drive) => existsSync(join(drive, "folders/a")))).toEqual([]);
  for (const key of ["half", `parent/${UUID}`])
    expect((await server.client.get(`/folders/${key}`)).bytes.equals(LARGE)).toBe(true);
});

test.each(["emptied", "removed"])(
  "the bucket %s, which has only stale rows and leftovers, is deleted",
  async (bucket) => {
    expect((await server.client.delete(`/${bucket}`)).status).toBe(204);
    expect(DRIVES.filter((drive) => existsSync(join(drive, bucket)))).toEqual([]);
  },
);

test("a key that has lost its shards is logged as lost, and not as healed", async () => {
  const eventsOf = (key: string): string[] => server.log().flatMap((line) => (line["key"] === key ? [line.event] : []));

  expect((await server.client.get("/lost/a/all-but-one")).text).toContain("1 of 2 needed shards");
  await waitFor("the loss", () => eventsOf("a/all-but-one").includes("object version lost"));

  expect((await server.client.get("/lost/a/half")).status).toBe(200);
  await waitFor("a later heal", () => eventsOf("a/half").includes("healed"));
  expect(eventsOf("a/all-but-one")).not.toContain("healed");
});
