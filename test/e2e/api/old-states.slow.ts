/** A start does not take an old or a foreign state for the store, and its refusal says what to do. */
import { afterEach, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type S3Server, startServer } from "../../support/server.ts";

let s3: S3Server;
afterEach(() => s3.stop());

async function startOn(drives: string, environment: Record<string, string> = {}): Promise<void> {
  s3 = await startServer(environment, mkdtempSync(join(tmpdir(), "sherd-old-")), drives);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/key", { body: "content" });
  await s3.halt();
}

function at(path: string): string {
  return join(s3.root, path);
}

test.each(["stopped", "running"])("half of a mirror that was copied while %s brings nothing back", async (state) => {
  await startOn("./d{1...2}");
  if (state === "running") await s3.restart();
  cpSync(at("d1"), at("copy"), { recursive: true });
  if (state === "stopped") await s3.restart();
  await s3.call("DELETE", "/bucket/key");
  await s3.halt();

  rmSync(at("d1"), { recursive: true });
  renameSync(at("copy"), at("d1"));
  for (const _ of ["first", "again"]) expect(await s3.refusal()).toContain("restore deleted objects: ./d1");

  rmSync(at("d1"), { recursive: true });
  await s3.restart(undefined, { SHERD_ALLOW_ROOT_DRIVE: "on" });
  expect((await s3.call("GET", "/bucket/key")).status).not.toBe(200);
});

test("several sets with objects and without their formats are not formatted", async () => {
  await startOn("./d{1...4}", { SHERD_ERASURE_SET_DRIVE_COUNT: "2", SHERD_ALLOW_ROOT_DRIVE: "on" });
  const drives = ["d1", "d2", "d3", "d4"];

  for (const drive of drives) renameSync(at(`${drive}/.minio.sys`), at(`${drive}.sys`));
  expect(await s3.refusal()).toContain("no drive has its .minio.sys/format.json");

  for (const drive of drives) renameSync(at(`${drive}.sys`), at(`${drive}/.minio.sys`));
  await s3.restart();
  expect((await s3.call("GET", "/bucket/key")).text).toBe("content");
});

test("the advice for the empty format.json of the only drive keeps its objects", async () => {
  await startOn("./data");
  writeFileSync(at("data/.minio.sys/format.json"), "");
  expect(await s3.refusal()).toContain("remove only that file");

  rmSync(at("data/.minio.sys/format.json"));
  await s3.restart();
  expect((await s3.call("GET", "/bucket/key")).text).toBe("content");
});

test("a range that has moved is refused with the line that resizes", async () => {
  await startOn("./d{1...4}");
  mkdirSync(at("d5"));
  expect(await s3.refusal({}, "./d{2...5}")).toContain("--resize-from './d{1...4}'");
  await s3.restart();
});

test("a bucket that is empty but for the files of a NAS names one of them", async () => {
  await startOn("./data");
  mkdirSync(at("data/bucket/photos/@eaDir"), { recursive: true });
  writeFileSync(at("data/bucket/photos/@eaDir/index"), "");
  await s3.restart();
  await s3.call("DELETE", "/bucket/key");
  expect((await s3.call("DELETE", "/bucket")).text).toMatch(/BucketNotEmpty.*such as bucket\/photos\/@eaDir\/index/);

  rmSync(at("data/bucket/photos/@eaDir"), { recursive: true });
  expect((await s3.call("DELETE", "/bucket")).status).toBe(204);
});

test("desktop files do not keep a bucket, but objects with their names do", async () => {
  await startOn("./data");
  mkdirSync(at("data/bucket/photos"));
  for (const name of [".DS_Store", "._key", "key/.DS_Store", "photos/Thumbs.db", "photos/desktop.ini"]) {
    writeFileSync(at(`data/bucket/${name}`), "");
  }
  await s3.restart();
  await s3.call("DELETE", "/bucket/key");
  await s3.call("PUT", "/bucket/Thumbs.db", { body: "an object" });
  expect((await s3.call("DELETE", "/bucket")).status).toBe(409);

  await s3.call("DELETE", "/bucket/Thumbs.db");
  expect((await s3.call("DELETE", "/bucket")).status).toBe(204);
});

test("a server on old copies of half of a set exits when the current drives come", async () => {
  await startOn("./d{1...2}");
  cpSync(at("d1"), at("copy"), { recursive: true });
  await s3.restart();
  await s3.call("DELETE", "/bucket/key");
  await s3.halt();

  rmSync(at("d1"), { recursive: true });
  renameSync(at("copy"), at("d1"));
  renameSync(at("d2"), at("away"));
  await s3.restart();

  const exits = s3.logged(/stale drives detected/);
  renameSync(at("away"), at("d2"));
  await exits;

  await s3.halt();
  expect(await s3.refusal()).toContain("restore deleted objects: ./d1");

  rmSync(at("d1"), { recursive: true });
  await s3.restart(undefined, { SHERD_ALLOW_ROOT_DRIVE: "on" });
});
