/** Buckets and the object browser: the first steps, previews, sharing, versions, moving and deleting, long lists. */
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { SIGNED_HOST } from "#api/console/protocol.ts";
import { requestOf, texts } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { accepts, refuses } from "./forms.ts";
import { button, clicks, inspect, link, rowIsGone, sees, targetOf, useConsole } from "./harness.ts";

const web = useConsole({ env: { MINIO_SITE_NAME: "atlas", MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` } });
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function bucketWith(bucket: string, objects: Record<string, string>, { versions = false } = {}): Promise<void> {
  await web.s3("PUT", `/${bucket}`);
  if (versions) await web.s3("PUT", `/${bucket}`, { query: "versioning", body: VERSIONED });
  await Promise.all(Object.entries(objects).map(([key, body]) => web.s3("PUT", `/${bucket}/${key}`, { body })));
}
const keysIn = async (bucket: string) => texts((await web.s3("GET", `/${bucket}`)).text, "Key");

async function act(page: Page, name: string, action: string): Promise<void> {
  await button(page, `Actions for ${name}`).click();
  await page.getByRole("menuitem", { name: action }).click();
}

test("a newcomer makes a bucket, uploads a folder, and gives an application a key for this bucket alone", async () => {
  const page = await web.open();
  await page.getByLabel("Bucket name").fill("My Photos");
  await sees(page, "Use only lower-case letters");
  await inspect(page, "first-bucket");
  await clicks(2, () => page.getByLabel("Bucket name").fill("photos"), button(page, "Create bucket"));

  const folder = join(web.folder, "trip");
  mkdirSync(join(folder, "day 1"), { recursive: true });
  for (const name of ["notes.txt", "day 1/a.txt"]) writeFileSync(join(folder, name), name);
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), clicks(1, button(page, "Choose a folder"))]);
  await chooser.setFiles(folder);
  await sees(page, "Uploaded 2 files");
  await link(page, "trip/").waitFor();
  expect(await keysIn("photos")).toEqual(["trip/day 1/a.txt", "trip/notes.txt"]);

  await link(page.getByLabel("Main"), "Buckets").click();
  await clicks(3, link(page, "photos"), button(page, "Connect"), button(page, "Create key"));
  const value = (name: string) => page.getByRole("textbox", { name }).inputValue();
  const keys = { user: await value("Access key"), secret: await value("Secret key"), region: "us-east-1" };
  expect(await value("Endpoint")).toBe(web.server.url);
  await inspect(page, "connect");
  await web.s3("PUT", "/other");
  expect((await web.s3("PUT", "/photos/from-app", { keys, body: "x" })).status).toBe(200);
  expect((await web.s3("PUT", "/other/from-app", { keys, body: "x" })).status).toBe(403);
});

test("a file is found, previewed as text, downloaded and shared; an uploaded page does not run", async () => {
  const html = "<script>document.title='ran'</script><b onclick=alert(1)>bold</b>";
  await bucketWith("site", { "www/secret.html": "secret" });
  await web.s3("PUT", "/site/www/%2A.html", {
    body: html,
    headers: { "content-type": "text/html", "x-amz-meta-note": html },
  });
  const page = await web.open();
  const downloaded = page.waitForEvent("download");
  const find = () => page.keyboard.press("Control+k").then(() => page.getByRole("combobox").fill("s3://site/www/*"));
  await clicks(2, find, page.getByRole("option", { name: "site/www/*.html" }), button(page, "Download"));
  expect(readFileSync(await (await downloaded).path(), "utf8")).toBe(html);
  await sees(page.locator("pre"), html);

  await link(page.getByLabel("Main"), "Buckets").click();
  await page.evaluate(`location.hash = "/buckets/site/www/"`);
  await clicks(2, button(page, "Share *.html"), button(page, "Create and copy link"));
  const url = await page.getByRole("textbox", { name: "Link" }).inputValue();
  await inspect(page, "share");
  expect(await (await fetch(url)).text()).toBe(html);

  const inline = presignedThroughGateway("/site/www/%2A.html");
  const victim = await page.context().newPage();
  await victim.goto(inline);
  expect(await victim.title()).not.toBe("ran");
  await victim.close();

  await page.keyboard.press("Escape");
  await link(page, "Shared links").click();
  await link(page, "site/www/*.html").waitFor();
  await inspect(page, "links");
  await clicks(2, button(page, "End"), button(page, "End link"));
  await sees(page, "No files are shared");
  expect((await fetch(url)).status).toBe(403);
});

function presignedThroughGateway(path: string): string {
  const keys = { user: USER, secret: SECRET, region: "us-east-1" };
  const { head } = requestOf({ host: "", port: 0 }, "GET", path, { keys, host: SIGNED_HOST, presignSeconds: 600 });
  return `${web.url}-/s3?t=${Buffer.from(head.split(" ")[1] ?? "").toString("base64url")}`;
}

test("overwritten and deleted files come back", async () => {
  await bucketWith("docs", { "plan.txt": "first", "gone.txt": "kept", "oops.txt": "undo me" }, { versions: true });
  await web.s3("PUT", "/docs/plan.txt", { body: "second" });
  await web.s3("DELETE", "/docs/gone.txt");
  const page = await web.open();
  await clicks(3, link(page, "docs"), link(page, "plan.txt"), button(page, "Restore"));
  await sees(page.locator("pre"), "first");
  await inspect(page, "versions");

  await link(page, "Tags").click();
  await button(page, "Add tag").click();
  await refuses(page, "file-tags", "This field is required.");
  await page.getByLabel("Name", { exact: true }).fill("team");
  const tagging = async () => (await web.s3("GET", "/docs/plan.txt", { query: "tagging" })).text;
  await accepts(page, "file-tags", async () => (await tagging()).includes("<Key>team</Key>"));

  await link(page.getByLabel("Main"), "Buckets").click();
  await clicks(3, link(page, "docs"), button(page, "Show deleted"), button(page, "Restore"));
  await sees(page, "Restored 1 file.");
  await act(page, "oops.txt", "Delete");
  await sees(page.getByRole("grid"), "Deleted");
  await button(page, "Undo").click();
  await button(page, "Actions for oops.txt").waitFor();
  expect(await keysIn("docs")).toEqual(["gone.txt", "oops.txt", "plan.txt"]);
});

test("a folder is restored as it was", async () => {
  await bucketWith("ransomed", { a: "good", b: "good" }, { versions: true });
  const times = async () =>
    texts((await web.s3("GET", "/ransomed", { query: "versions" })).text, "LastModified").map(Date.parse);
  const secondMs = Math.ceil(Math.max(...(await times())) / 1000) * 1000;
  // The field has no fractions of a second, so the damage must be dated in a later one.
  await waitFor("the server's date to pass that of the good versions", async () => {
    const { headers } = await web.s3("HEAD", "/ransomed");
    return Date.parse(headers.get("date") ?? "") > secondMs;
  });
  await Promise.all([web.s3("PUT", "/ransomed/a", { body: "encrypted" }), web.s3("DELETE", "/ransomed/b")]);
  const page = await web.open("/buckets/ransomed/");
  await button(page, "Restore this folder as of…").click();
  const local = await page.evaluate<string>(
    `new Date(${secondMs}).toLocaleString("sv").replace(" ", "T").replace(/:00$/, "")`,
  );
  await page.getByLabel("As it was at").fill("2001-01-01T00:00");
  await refuses(page, "restore-folder", "There is nothing to restore from that time.");
  await page.getByLabel("As it was at").fill(local);
  await sees(page, "2 files were changed or deleted");
  await accepts(page, "restore-folder", () => link(page, "b").isVisible());
  expect((await web.s3("GET", "/ransomed/a")).text).toBe("good");
});

test("a deleted folder is marked, and is restored from its menu", async () => {
  await bucketWith("tidied", { "gone/a": "good", "kept/a": "good" }, { versions: true });
  const { headers } = await web.s3("HEAD", "/tidied/gone/a");
  const secondMs = Date.parse(headers.get("last-modified") ?? "") + 1000;
  const serverMs = async () => Date.parse((await web.s3("HEAD", "/tidied")).headers.get("date") ?? "");
  await waitFor("a later second than that of the good version", async () => (await serverMs()) > secondMs);
  await web.s3("DELETE", "/tidied/gone/a");

  const page = await web.open("/buckets/tidied/?deleted=1");
  await sees(page.locator(".rows tr", { hasText: "gone/" }), "Deleted");
  await inspect(page, "deleted-folder");

  await act(page, "gone/", "Restore as of…");
  const local = await page.evaluate<string>(
    `new Date(${secondMs}).toLocaleString("sv").replace(" ", "T").replace(/:00$/, "")`,
  );
  await page.getByLabel("As it was at").fill(local);
  await sees(page, "1 file was changed or deleted");
  await accepts(page, "restore-folder", async () => (await keysIn("tidied")).includes("gone/a"));
  await rowIsGone(page, "Deleted");
});

test("a phone shows the whole name of a public file", async () => {
  const name = "invoice-000123-january.pdf";
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::bills/*" }];
  await bucketWith("bills", { [name]: "text" });
  await web.s3("PUT", "/bills", { query: "policy", body: JSON.stringify({ Version: "2012-10-17", Statement }) });

  const page = await web.open("/buckets/bills/");
  await sees(page.getByRole("grid"), "Public");
  await inspect(page, "public-names");

  await page.setViewportSize({ width: 390, height: 800 });
  await page.getByRole("grid").getByText("Public").waitFor({ state: "hidden" });
  const isCut = await page.evaluate<boolean>(`[...document.querySelectorAll(".rows .name a")].some(
    (a) => a.scrollWidth > a.clientWidth || a.scrollHeight > a.clientHeight)`);
  expect(isCut).toBe(false);
});

test("without versions, a move keeps encryption and replaces nothing, and a deletion asks first", async () => {
  await bucketWith("plain", { "old/1": "1", "old/deep/2": "2", "a.txt": "a", "b.txt": "b", "odd%01%26": "odd" });
  await web.s3("PUT", "/plain/old/1", { body: "1", headers: { "x-amz-server-side-encryption": "aws:kms" } });
  const page = await web.open("/buckets/plain/");
  await act(page, "a.txt", "Rename");
  await page.getByLabel("New name").fill("b.txt");
  await refuses(page, "rename", "b.txt exists already.");
  await button(page, "Cancel").click();
  await act(page, "old/", "Rename");
  await page.getByLabel("New name").fill("new");
  await accepts(page, "rename", async () => !(await keysIn("plain")).some((key) => key.startsWith("old/")));
  await rowIsGone(page, "old/");
  expect((await web.s3("GET", "/plain/new/deep/2")).text).toBe("2");
  expect((await web.s3("HEAD", "/plain/new/1")).headers.get("x-amz-server-side-encryption")).toBe("aws:kms");
  expect((await web.s3("GET", "/plain/b.txt")).text).toBe("b");

  await page.getByLabel("Name starts with").fill("2");
  await button(page, "Search below this folder").click();
  await link(page, "new/deep/2").waitFor();
  await page.getByLabel("Name starts with").fill("");
  await link(page, "new/").waitFor();
  await page.getByLabel("Select all").check();
  await button(page, "Delete").click();
  await sees(page, "This deletes 5 files (7 B). This cannot be undone.");
  await inspect(page, "delete");
  await button(page.getByRole("dialog"), "Delete").click();
  await sees(page, "This bucket is empty");

  await link(page.getByLabel("Main"), "Buckets").click();
  await act(page, "plain", "Delete");
  await page.getByLabel("Type plain to confirm").fill("plain");
  await button(page, "Delete bucket").click();
  await sees(page, "Deleted plain.");
  await rowIsGone(page, "plain");
  await inspect(page, "buckets");
});

test("a folder of a million keys loads page by page, and only visible rows exist", async () => {
  await bucketWith("huge", {});
  const page = await web.open();
  const pages = new Set<number>();
  // Storing a million objects would take minutes, so their listing is made up here.
  await page.route(
    (url) => /^\/huge\?.*list-type/.test(targetOf(url)),
    (route) => {
      const from = Number(/continuation-token=(\d+)/.exec(targetOf(route.request().url()))?.[1] ?? 0);
      const rows = Array.from(
        { length: 1000 },
        (_, i) => `<Contents><Key>key-${1e6 + from + i}</Key><Size>1</Size></Contents>`,
      );
      pages.add(from);
      const next = `<IsTruncated>${from < 999_000}</IsTruncated><NextContinuationToken>${from + 1000}</NextContinuationToken>`;
      return route.fulfill({ body: `<ListBucketResult>${next}${rows.join("")}</ListBucketResult>` });
    },
  );
  await link(page, "huge").click();
  await sees(page, "1,000 and more");
  expect(pages.size).toBe(1);
  await page.getByRole("row").nth(1).focus();
  for (const count of ["2,000", "3,000", "4,000"]) {
    await page.keyboard.press("End");
    await sees(page, `${count} and more`);
  }
  expect(await page.getByRole("row").count()).toBeLessThan(60);
  await page.keyboard.press("Space");
  await sees(page, "1 selected");
  expect(await page.getByLabel("Select key-1002999").isChecked()).toBe(true);
});

test("a listing that fails says why, in its place, and can be tried again", async () => {
  await bucketWith("flaky", { here: "" });
  const page = await web.open();
  const body =
    '<?xml version="1.0"?><Error><Code>SlowDownRead</Code><Message>Too few drives are online.</Message></Error>';
  await page.route(
    (url) => targetOf(url).startsWith("/flaky?"),
    (route) => route.fulfill({ status: 503, body }),
  );
  await link(page, "flaky").click();
  await sees(page, "Too few drives are online.");
  await inspect(page, "listing-failed");
  await page.unrouteAll();
  await button(page, "Try again").click();
  await link(page, "here").waitFor();
});

test("the list of buckets shows growth, finds a tag, and says what a takeover has changed", async () => {
  await bucketWith("growing", { a: "x".repeat(3072) });
  const body = "<Tagging><TagSet><Tag><Key>Team</Key><Value>Fotografía</Value></Tag></TagSet></Tagging>";
  await web.s3("PUT", "/growing", { query: "tagging", body });
  const page = await web.open("/links");
  const respond = (path: string, json: unknown) =>
    page.route(
      (url) => targetOf(url).endsWith(path),
      (route) => route.fulfill({ json }),
    );
  // The first size is that of an earlier bucket with this name.
  await respond("sherd/bucket-sizes", {
    growing: [
      [0, 9999],
      [Date.now() + 60_000, 1024],
    ],
  });
  await respond("sherd/takeover", {
    isComplete: true,
    isFromMinio: true,
    ignored: [{ bucket: "old", settings: "a FIFO quota" }],
  });
  await link(page, "Buckets").click();
  await page.getByLabel("Filter by name or tag").fill("team=fotograf");
  await sees(page, "1 bucket, 3.00 KiB");
  await sees(page, "+2.00 KiB");
  await button(page, "What is different").click();
  await sees(page, "Bucket old: a FIFO quota");
  await button(page, "Close").click();
  await button(page, "Dismiss").click();
  await button(page, "What is different").waitFor({ state: "detached" });
  await page.keyboard.press("Control+k");
  await page.getByRole("combobox").fill("audit");
  await page
    .getByRole("option", { name: /^Settings: / })
    .first()
    .waitFor();
});
