/** Uploads: a large one that is interrupted, many small ones, names that are taken, and a proxy's size limit. */
import { expect, test } from "bun:test";
import { closeSync, ftruncateSync, mkdirSync, openSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { texts } from "../../support/server.ts";
import { button, inspect, sees, targetOf, useConsole } from "./harness.ts";

const MIB = 1024 * 1024;
const PART_BYTES = 16 * MIB;
const web = useConsole({ endpoints: ["./drive"] });

/** Makes a sparse file with its offset written at every MiB, so that no two parts are equal. */
function largeFile(name: string, bytes: number): string {
  const path = join(web.folder, name);
  const file = openSync(path, "w");
  ftruncateSync(file, bytes);
  for (let at = 0; at < bytes; at += MIB) writeSync(file, String(at), at);
  closeSync(file);
  return path;
}

async function upload(page: Page, path: string): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Upload").click()]);
  await chooser.setFiles(path);
}

async function digestOf(stream: ReadableStream<Uint8Array> | null): Promise<string> {
  const hash = new Bun.CryptoHasher("sha1");
  for await (const chunk of stream ?? []) hash.update(chunk);
  return hash.digest("hex");
}

async function expectStored(path: string, file: string): Promise<void> {
  const { client } = web.server;
  const response = await fetch(client.urlOf(path), client.requestOf("GET", path));
  expect(await digestOf(response.body)).toBe(await digestOf(Bun.file(file).stream()));
}

const partOf = (url: URL | string): number => Number(/partNumber=(\d+)/.exec(targetOf(url))?.[1] ?? 0);

test("an upload of 1 GiB is resumed after its tab is gone, and a part that has changed is sent again", async () => {
  await web.s3("PUT", "/large");
  const file = largeFile("film.mov", 1024 * MIB);
  const first = await web.open("/buckets/large/");
  const held = Promise.withResolvers<void>();
  const hanging = new Set<number>();
  // Once all three connections hang, the parts before them are stored.
  await first.route(
    (url) => partOf(url) > 40,
    (route) => hanging.add(partOf(route.request().url())).size === 3 && held.resolve(),
  );
  await upload(first, file);
  await held.promise;
  await inspect(first, "uploading");
  const page = await first.context().newPage();
  await first.close();

  const changed = openSync(file, "r+");
  writeSync(changed, "changed", 6 * PART_BYTES + 99);
  closeSync(changed);
  const sent = new Set<number>();
  page.on("request", (request) => sent.add(partOf(request.url())));
  await page.goto(`${web.url}#/buckets/large/`);
  await sees(page, "1 upload was interrupted");
  await upload(page, file);
  await sees(page, "Uploaded 1 file");
  expect([...sent].filter((part) => part > 0 && part <= 40)).toEqual([7]);
  await expectStored("/large/film.mov", file);
});

test("a dropped folder is uploaded whole, and taken names lead to one question", async () => {
  await web.s3("PUT", "/many");
  const folder = join(web.folder, "dropped");
  mkdirSync(join(folder, "empty"), { recursive: true });
  // More than the 100 entries that the browser returns at a time.
  for (let i = 0; i < 120; i++) writeFileSync(join(folder, `${i}.txt`), "new");
  for (const i of [1, 2]) await web.s3("PUT", `/many/dropped/${i}.txt`, { body: "old" });
  const page = await web.open("/buckets/many/");
  await sees(page, "dropped/");
  const browser = await page.context().newCDPSession(page);
  const data = { items: [], files: [folder], dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const)
    await browser.send("Input.dispatchDragEvent", { type, x: 700, y: 400, data });
  await sees(page, "Uploaded 119 of 121 files");
  await sees(page, "and 1 other file exist already");
  await button(page, "Keep both").click();
  await sees(page, "Uploaded 121 files");
  expect(texts((await web.s3("GET", "/many")).text, "Key")).toHaveLength(123);
  expect((await web.s3("GET", "/many/dropped/1.txt")).text).toBe("old");
  expect((await web.s3("GET", "/many/dropped/1%20%282%29.txt")).text).toBe("new");
});

test("a lost connection is retried, and a proxy's limit leads to smaller parts", async () => {
  await web.s3("PUT", "/limited");
  const file = largeFile("medium.bin", 12 * MIB);
  const page = await web.open("/buckets/limited/");
  await page.route(
    (url) => targetOf(url) === "/limited/medium.bin",
    (route) => (route.request().method() === "PUT" ? route.fulfill({ status: 413, body: "<html>" }) : route.continue()),
  );
  await page.route(
    (url) => partOf(url) === 2,
    (route) => route.abort(),
    { times: 1 },
  );
  await upload(page, file);
  await sees(page, "Uploaded 1 file");
  expect((await web.s3("HEAD", "/limited/medium.bin")).headers.get("etag")).toEndWith('-3"');
  await expectStored("/limited/medium.bin", file);
});
