/** The section "The first ten minutes" of docs/start/quickstart.md, step by step, as a new user follows it. */
import { expect, test } from "bun:test";
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { callAt } from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { accepts } from "./forms.ts";
import { button, consoleUrlOf, link, sees, useConsole, WITH_CONSOLE } from "./harness.ts";
import { fill } from "./operations.ts";

const web = useConsole({ endpoints: ["./unused"] });
// The server must come back on the same ports, so they are fixed, on an address that no other test uses.
const HOST = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.202`;
const S3 = { host: HOST, port: 19400 };
const DEFAULT_ROOT = { user: "minioadmin", secret: "minioadmin" };
const OWN_ROOT = { user: "keeper", secret: "change-me-now" };
const CONTENT = "a picture of a cat\n".repeat(20_000);

/** What `make run` starts. */
function makeRun(root?: typeof OWN_ROOT): Promise<ServerProcess> {
  return ServerProcess.start({
    cwd: web.folder,
    endpoints: ["./data{1...4}"],
    flags: ["--address", `${HOST}:${S3.port}`, "--console-address", `${HOST}:${S3.port + 1}`],
    env: { ...WITH_CONSOLE, SHERD_ROOT_USER: root?.user, SHERD_ROOT_PASSWORD: root?.secret },
  });
}

async function createBucketAndUpload(page: Page): Promise<void> {
  await fill(page, { "Bucket name": "photos" });
  await accepts(page, "create-bucket", () => page.url().endsWith("/photos/"));

  const chooser = page.waitForEvent("filechooser");
  await button(page, "Upload").click();
  await (await chooser).setFiles({ name: "cat.txt", mimeType: "text/plain", buffer: Buffer.from(CONTENT) });
  await link(page, "cat.txt").waitFor();
}

async function connect(page: Page): Promise<{ user: string; secret: string; region: string }> {
  await button(page, "Connect").click();
  await accepts(page, "connect", () => button(page, "Done").isVisible());

  const user = await page.getByRole("textbox", { name: "Access key" }).inputValue();
  const secret = await page.getByRole("textbox", { name: "Secret key" }).inputValue();
  await button(page, "Done").click();
  return { user, secret, region: "us-east-1" };
}

/** Returns the short link. */
async function share(page: Page, name: string): Promise<string> {
  const field = page.getByRole("textbox", { name: "Link" });
  await button(page, `Share ${name}`).click();
  await accepts(page, "share-link", () => field.isVisible());

  await sees(page, "This address works only on this computer.");

  const url = await field.inputValue();
  await button(page.getByRole("dialog"), "Close").click();
  return url;
}

test("bucket, upload, application key, own root credentials, links, an expiry rule and a lost drive", async () => {
  await using first = await makeRun();
  const before = await web.open("/", { as: DEFAULT_ROOT, url: consoleUrlOf(first) });
  await createBucketAndUpload(before);

  const keys = await connect(before);
  expect((await callAt(S3, "PUT", "/photos/dog.txt", { keys, body: "dog" })).status).toBe(200);
  await link(before, "dog.txt").waitFor();
  const shortLink = await share(before, "cat.txt");
  await before.close();
  expect(await first.stopForWarnings()).toMatchObject([{ event: expect.stringContaining("default credentials") }]);

  // What root has made stays root's under another name.
  await using second = await makeRun(OWN_ROOT);
  expect((await callAt(S3, "GET", "/photos/cat.txt", { keys })).text).toBe(CONTENT);
  const stranger = await web.open("", { url: shortLink, as: null });
  await sees(stranger, "a picture of a cat");

  const page = await web.open("/buckets/photos/", { as: OWN_ROOT, url: consoleUrlOf(second) });
  const download = () => callAt(S3, "GET", "/photos/cat.txt", { anonymous: true });
  expect((await download()).status).toBe(403);
  await link(page, "Access").click();
  await button(page, "Make public").click();
  await accepts(page, "make-public", () => button(page, "Make private").isVisible());
  expect((await download()).text).toBe(CONTENT);

  await link(page, "Lifecycle").click();
  await sees(page, "All files: old versions are removed after 30 days; leftover delete markers are removed.");
  await button(page, "Add rule").click();
  await fill(page, { "Folder or prefix": "tmp/", "After days": "7" });
  await accepts(page, "add-lifecycle-rule", () => page.getByRole("dialog").isHidden());
  await sees(page, "deleted after 7 days; another rule removes the old versions.");

  await link(page, "Health").click();
  await sees(page, "These 4 drives are one disk: if it fails, all data is lost.");
  expect(second.warnings()).toEqual([]);

  renameSync(join(web.folder, "data3"), join(web.folder, "gone"));
  await sees(page, "All data is readable. 1 drive is offline.");
  expect((await download()).text).toBe(CONTENT);
  expect((await callAt(S3, "PUT", "/photos/bird.txt", { keys, body: "bird" })).status).toBe(200);

  mkdirSync(join(web.folder, "data3"));
  await page.getByRole("progressbar", { name: "Finished rebuild" }).waitFor();
  await page.getByRole("heading", { name: "All drives are healthy." }).waitFor();
  expect(second.warnings()).toHaveLength(1);
  await page.close();
});
