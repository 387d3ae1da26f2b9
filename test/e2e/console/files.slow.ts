/** The object browser at work: changes by others, long folders, copying and dragging, URLs, editing, and few rights. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page, Request } from "playwright-core";
import { forEachLimit } from "#base/core/map-limit.ts";
import { texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { accepts, refuses } from "./forms.ts";
import { button, inspect, link, rowIsGone, sees, targetOf, useConsole } from "./harness.ts";
import { createUser, menuItem } from "./operations.ts";

const web = useConsole({ endpoints: ["./drive"], env: { MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` } });
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function bucketWith(bucket: string, keys: readonly string[]): Promise<void> {
  await web.s3("PUT", `/${bucket}`);
  await forEachLimit(keys, 16, async (key) => {
    await web.s3("PUT", `/${bucket}/${key}`, { body: "x" });
  });
}

async function keysIn(bucket: string): Promise<string> {
  return texts((await web.s3("GET", `/${bucket}`)).text, "Key").join(" ");
}

function goTo(page: Page, route: string): Promise<unknown> {
  return page.evaluate(`location.hash = ${JSON.stringify(route)}`);
}

test("a long folder shows what others upload, is sorted as a whole, and is deleted as a whole", async () => {
  const names = Array.from({ length: 1020 }, (_, i) => `logs/${1000 + i}`);
  await bucketWith("long", [...names, "other"]);
  await web.s3("PUT", "/long/logs/largest", { body: "the largest" });
  const page = await web.open("/buckets/long/logs/");

  await page.getByLabel("Select logs/1001").check();
  await page.evaluate(`document.querySelector(".scroll").scrollTop = 3600`);
  const row = link(page, "1105");
  const before = await row.boundingBox();
  await web.s3("PUT", "/long/logs/0-new", { body: "x" });
  await waitFor("the reload", () => page.evaluate<boolean>(`document.querySelector(".scroll").scrollTop > 3600`));
  expect(await row.boundingBox()).toEqual(before);
  await sees(page, "1 selected");
  await button(page, "Clear selection").click();
  await page.evaluate(`document.querySelector(".scroll").scrollTop = 0`);
  await link(page, "0-new").waitFor();

  await page.getByLabel("Select all").check();
  await sees(page, "The 1,000 loaded are selected.");
  await inspect(page, "select-everything");
  await button(page, "Select everything in long/logs/").click();
  await button(page, "Size").click();
  await sees(page.getByRole("row").nth(1), "largest");

  await button(page, "Delete").click();
  await sees(page, "This deletes 1,022 files");
  await refuses(page, "delete-files", "This does not match yet.");
  await page.getByLabel("Type long to confirm").fill("long");
  await accepts(page, "delete-files", async () => (await keysIn("long")) === "other");
});

test("a search is repeated by the key r, and the open file follows its row", async () => {
  await bucketWith("found", ["a/one.txt"]);
  const page = await web.open("/buckets/found/?filter=txt&search=1");
  await link(page, "a/one.txt").waitFor();

  await web.s3("PUT", "/found/two.txt", { body: "x" });
  await page.keyboard.press("r");
  await link(page, "two.txt").waitFor();

  await goTo(page, "/buckets/found/?open=two.txt");
  await sees(page.locator(".pairs"), "1 B");
  await link(page, "a/").waitFor();
  await web.s3("PUT", "/found/two.txt", { body: "longer" });
  await sees(page.locator(".pairs"), "6 B");
});

test("files are copied, moved, dragged onto the path, and dropped onto the page", async () => {
  await bucketWith("from", ["in/a", "in/b", "in/sub/c", "in/taken"]);
  await bucketWith("onto", ["taken"]);
  const page = await web.open("/buckets/from/in/");
  const target = page.getByLabel("To bucket and folder");

  await menuItem(page, "Actions for taken", "Move to…");
  await target.fill("nowhere/");
  await refuses(page, "copy-or-move", "There is no bucket nowhere.");
  await target.fill("onto");
  await refuses(page, "copy-or-move", "taken exists there already.");
  await target.fill("onto/moved");
  await accepts(page, "copy-or-move", async () => (await keysIn("from")) === "in/a in/b in/sub/c");
  await rowIsGone(page, "taken");

  await page.getByLabel("Select all").check();
  await button(page, "Copy to…").click();
  await target.fill("from/in/sub/");
  await refuses(page, "copy-or-move", "A folder cannot go into itself.");
  await target.fill("onto/");
  await accepts(page, "copy-or-move", async () => (await keysIn("onto")) === "a b moved/taken sub/c taken");

  for (const key of ["in/a", "in/b"]) await page.getByLabel(`Select ${key}`).check();
  await link(page, "a").dragTo(link(page, "from"));
  await accepts(page, "copy-or-move", async () => (await keysIn("from")) === "a b in/sub/c");
  await sees(page, /^1 folder$/);

  await menuItem(page, "Actions for sub/", "Copy to…");
  await target.fill("onto/");
  await accepts(page, "copy-or-move", () => page.getByRole("heading", { name: "1 failed" }).isVisible());
  await button(page, "Close").click();

  const file = join(web.folder, "dropped.txt");
  writeFileSync(file, "dropped");
  const browser = await page.context().newCDPSession(page);
  const data = { items: [], files: [file], dragOperationsMask: 1 };
  for (const type of ["dragEnter", "dragOver", "drop"] as const)
    await browser.send("Input.dispatchDragEvent", { type, x: 700, y: 500, data });
  await link(page, "dropped.txt").waitFor();
  expect((await web.s3("GET", "/from/in/dropped.txt")).text).toBe("dropped");
});

test("a public file is marked and has a URL; a deep path is folded; versions are counted and told apart", async () => {
  const deep = "www/2/3/4/5/6/7/8/9/10/11/12/13/14";
  await bucketWith("site", ["private.txt"]);
  await web.s3("PUT", "/site", { query: "versioning", body: VERSIONED });
  for (const body of ["1", "2", "3"]) await web.s3("PUT", `/site/${deep}/a%20b%23.txt`, { body });
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::site/www/*" }];
  await web.s3("PUT", "/site", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });

  const page = await web.open(`/buckets/site/${deep}/`);
  await page.getByRole("gridcell", { name: "3", exact: true }).waitFor();
  await link(page, "a b#.txt").click();
  await sees(page.locator(".versions"), /\d\d:\d\d:\d\d/);
  await button(page, "Delete this version").last().click();
  const versions = async () => texts((await web.s3("GET", "/site", { query: "versions" })).text, "VersionId");
  await accepts(page, "delete-version", async () => (await versions()).length === 3);

  await link(page, "Details").click();
  await sees(page, "Public: anyone can download it.");
  const url = await page.locator(".address code").first().textContent();
  expect(await (await fetch(url ?? "")).text()).toBe("3");
  await inspect(page, "public-file");

  await link(page.getByLabel("Location"), "Buckets").waitFor();
  await menuItem(page, "Folders in between", "www");
  await link(page, "2/").waitFor();
  await link(page, "site").click();
  await link(page, "private.txt").waitFor();
  expect(await page.locator(".rows tr", { hasText: "Public" }).locator("a").allInnerTexts()).toEqual(["www/"]);

  await link(page, "Access").click();
  await sees(page, `${web.server.url}/site/`);
  const block = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets>";
  await link(page, "Files").click();
  await link(page, "www/").waitFor();
  await web.s3("PUT", "/site", { query: "publicAccessBlock", body: `${block}</PublicAccessBlockConfiguration>` });
  await button(page, "Refresh").click();
  await rowIsGone(page, "Public");
});

test("a text is edited in place, keeps all that describes it, and overwrites nobody's change", async () => {
  await web.s3("PUT", "/texts");
  const kept = {
    "content-type": "text/css",
    "cache-control": "max-age=5",
    "x-amz-meta-author": "=?UTF-8?q?Zo=C3=AB?=",
    "x-amz-server-side-encryption": "aws:kms",
  };
  const put = (body: string) =>
    web.s3("PUT", "/texts/a.css", { body, headers: { ...kept, "x-amz-tagging": "k=a%20b%2B" } });
  await put("first\r\n");
  await web.s3("PUT", "/texts/latin.txt", { body: Buffer.from("Köln", "latin1") });
  const page = await web.open("/buckets/texts/");
  const text = page.getByRole("textbox", { name: "Text" });

  await menuItem(page, "Actions for latin.txt", "Edit text");
  await sees(page, "This file is not valid UTF-8 text");
  await button(page, "Close").click();

  await menuItem(page, "Actions for a.css", "Edit text");
  await text.fill("mine\n");
  await put("theirs\r\n");
  await refuses(page, "edit-text", "Somebody has changed or deleted this file");
  await refuses(page, "edit-text", "Somebody has changed or deleted this file");
  expect(await text.inputValue()).toBe("mine\n");
  await inspect(page, "edit-text");
  await button(page, "Cancel").click();

  await menuItem(page, "Actions for a.css", "Edit text");
  expect(await text.inputValue()).toBe("theirs\n");
  await text.fill("theirs\nGrüße\n");
  await accepts(page, "edit-text", async () => (await web.s3("GET", "/texts/a.css")).text === "theirs\r\nGrüße\r\n");
  expect(Object.fromEntries((await web.s3("HEAD", "/texts/a.css")).headers)).toMatchObject(kept);
  expect(texts((await web.s3("GET", "/texts/a.css", { query: "tagging" })).text, "Value")).toEqual(["a b+"]);
});

/** Signs in with a policy of these statements. Returns the page, and the growing list of its refused requests. */
async function openWith(name: string, statements: readonly object[]) {
  const body = JSON.stringify({ Version: "2012-10-17", Statement: statements });
  await web.admin.call("PUT", "add-canned-policy", { query: `name=${name}`, body });
  const page = await web.open("/links", { as: await createUser(web, name, name) });

  const refused: string[] = [];
  page.on("response", (response) => response.status() === 403 && refused.push(targetOf(response.url())));
  return { page, refused };
}

test("someone with one folder works in it without a single refused request", async () => {
  await bucketWith("team", ["mine/a.txt"]);
  const { page, refused } = await openWith("one-folder", [
    { Effect: "Allow", Action: ["s3:GetObject", "s3:PutObject"], Resource: "arn:aws:s3:::team/mine/*" },
    {
      Effect: "Allow",
      Action: "s3:ListBucket",
      Resource: "arn:aws:s3:::team",
      Condition: { StringLike: { "s3:prefix": "mine/*" } },
    },
  ]);

  await goTo(page, "/buckets/team/");
  await sees(page, "You need the permission s3:ListBucket on team/.");
  await link(page, "team/mine/").click();
  await link(page, "a.txt").click();
  await sees(page, "S3 address");
  await link(page, "Tags").click();
  await sees(page, "You need the permission s3:GetObjectTagging");

  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Upload").click()]);
  await chooser.setFiles({ name: "b.txt", mimeType: "text/plain", buffer: Buffer.from("b") });
  await link(page, "b.txt").waitFor();
  expect(refused).toEqual([]);
});

test("someone who may just open each page and tab is refused nothing there", async () => {
  await bucketWith("tabs", []);
  const toPages = ["ServerInfo", "ListUsers", "ListUserPolicies", "ConfigUpdate"].map((name) => `admin:${name}`);
  const toTabs = ["ListBucket", "GetBucketPolicy", "GetLifecycleConfiguration", "PutBucketTagging"];
  const { page, refused } = await openWith("looker", [
    { Effect: "Allow", Action: toPages },
    { Effect: "Allow", Action: toTabs.map((name) => `s3:${name}`), Resource: "arn:aws:s3:::tabs" },
  ]);

  const pending = new Set<Request>();
  page.on("request", (request) => pending.add(request));
  page.on("response", (response) => pending.delete(response.request()));
  page.on("requestfailed", (request) => pending.delete(request));

  const tabs = ["access", "lifecycle", "replication", "events", "space", "settings"];
  const pages = ["buckets", "users", "policies", "keys", "health", "metrics", "replication", "pools", "settings/keys"];
  for (const route of [...tabs.map((tab) => `buckets/tabs/?tab=${tab}`), ...pages]) {
    await goTo(page, `/${route}`);
    // The page's code, its requests, and those that follow from their answers.
    for (let round = 0; round < 3; round++) {
      await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))");
      await waitFor(`the requests of ${route}`, () => pending.size === 0);
    }
  }
  expect(refused).toEqual([]);
});
