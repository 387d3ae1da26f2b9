/** A server on one folder that operators and other programs change too. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { texts } from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-shared-folder-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test("a folder that the server may not read does not break the list of buckets", async () => {
  const cwd = mkdtempSync(join(root, "store-"));
  // Root ignores file permissions unless these capabilities are dropped.
  const dropped = "-dac_override,-dac_read_search";
  const through = process.getuid?.() === 0 ? ["setpriv", `--bounding-set=${dropped}`, `--inh-caps=${dropped}`] : [];
  await using server = await ServerProcess.start({ cwd, endpoints: ["data"], through });
  await server.client.put("/photos", "");

  mkdirSync(`${cwd}/data/postgres`, { mode: 0 });
  const listing = await server.client.get("/");
  rmdirSync(`${cwd}/data/postgres`);

  expect(texts(listing.text, "Name")).toEqual(["photos", "postgres"]);
});

test.each(["tmp", "tmp/.trash"])("uploads and deletes work after .minio.sys/%s is removed", async (folder) => {
  const cwd = mkdtempSync(join(root, "store-"));
  const large = "x".repeat(2 * 1024 * 1024);
  await using first = await ServerProcess.start({ cwd, endpoints: ["data"] });
  await first.client.put("/photos", "");
  await first.client.put("/photos/old", large);

  // The server may still be adding and removing files here. rmSync would give up as soon as a file vanishes.
  const path = `${cwd}/data/.minio.sys/${folder}`;
  await waitFor("the folder's removal", () => Bun.spawnSync(["rm", "-rf", path]).success);

  await waitFor("the trash folder", () => existsSync(`${cwd}/data/.minio.sys/tmp/.trash`));
  expect((await first.client.put("/photos/new", large)).status).toBe(200);
  expect((await first.client.delete("/photos/old")).status).toBe(204);
  await first.kill();

  await using second = await ServerProcess.start({ cwd, endpoints: ["data"] });
  expect(texts((await second.client.get("/photos")).text, "Key")).toEqual(["new"]);
  expect((await second.client.get("/photos/new")).bytes.toString()).toBe(large);
});

test.each([1, 4])("a bucket behind a symbolic link lists its older objects on %d drives", async (count) => {
  const cwd = mkdtempSync(join(root, "store-"));
  const endpoints = ["d1", "d2", "d3", "d4"].slice(0, count);
  const options = { cwd, endpoints, flags: ["--allow-root-drive"] };
  await using first = await ServerProcess.start(options);
  await first.client.put("/photos", "");
  await first.client.put("/photos/old", "text");
  await first.stop();

  for (const drive of endpoints) {
    renameSync(`${cwd}/${drive}/photos`, `${cwd}/${drive}-photos`);
    symlinkSync(`${cwd}/${drive}-photos`, `${cwd}/${drive}/photos`);
    rmSync(`${cwd}/${drive}/.minio.sys/tmp`, { recursive: true }); // as MinIO does
  }

  await using second = await ServerProcess.start(options);
  await second.until(({ event }) => event === "drive comparison finished");
  await second.client.put("/photos/new", "text");
  expect(texts((await second.client.get("/photos")).text, "Key")).toEqual(["new", "old"]);
});
