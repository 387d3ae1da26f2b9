/** A bucket's tabs: lifecycle, replication, events, access and settings, and folders as zip. */
import { expect, test } from "bun:test";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { unzipSync } from "fflate";
import { callAt, md5Header } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { isClosed, isMarked } from "./form-states.ts";
import { accepts, refuses } from "./forms.ts";
import { button, clicks, inspect, link, sees, useConsole } from "./harness.ts";
import { createUser, fill, menuItem } from "./operations.ts";

const web = useConsole();
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function setting(bucket: string, name: string): Promise<string> {
  return (await web.s3("GET", `/${bucket}`, { query: `${name}=` })).body.toString();
}

test("adding a folder's expiration rule takes four clicks, shows a preview and keeps the other rules", async () => {
  await web.s3("PUT", "/exports");
  const old = ["tmp/a.csv", "tmp/b.csv", "keep.csv"].map((name) => ({
    name,
    content: "12345",
    modTimeS: 1_600_000_000,
  }));
  await web.s3("PUT", "/exports/all.tar", {
    body: tarOf(old),
    headers: { "x-amz-meta-snowball-auto-extract": "true" },
  });
  const filter = "<Filter><And><Prefix>logs/</Prefix><Tag><Key>a</Key><Value>&lt;b</Value></Tag></And></Filter>";
  const body = `<LifecycleConfiguration><Rule><ID>x</ID><Status>Enabled</Status>${filter}<Expiration><Days>90</Days></Expiration></Rule></LifecycleConfiguration>`;
  await web.s3("PUT", "/exports", { query: "lifecycle=", body, headers: md5Header(body) });
  const before = /<Rule>.*<\/Rule>/.exec(await setting("exports", "lifecycle"))?.[0] ?? "none";

  const page = await web.open("/");
  const enterRule = async () => {
    await fill(page, { "Folder or prefix": "tmp/", "After days": "soon" });
    await sees(page, "Enter a whole number from 1.");
    await fill(page, { "After days": "7" });
    await sees(page, "Today this would permanently delete 2 files or versions (10 B).");
    await inspect(page, "lifecycle-preview");
  };
  await clicks(
    4,
    link(page, "exports"),
    link(page, "Lifecycle"),
    button(page, "Add rule"),
    enterRule,
    button(page, "Save rule"),
  );
  await sees(page, "Files starting with tmp/: deleted after 7 days.");
  await sees(page, "Files starting with logs/ tagged a=<b: deleted after 90 days.");
  expect(await setting("exports", "lifecycle")).toContain(before);
  await inspect(page, "lifecycle");

  await menuItem(page, "Actions for rule 1", "Disable");
  await accepts(page, "toggle-rule", isClosed(page));
  await sees(page.getByRole("listitem"), "Disabled");
  await menuItem(page, "Actions for rule 2", "Remove");
  await accepts(page, "remove-rule", isClosed(page));
  expect(await setting("exports", "lifecycle")).not.toContain("tmp/");
});

test("setting up bucket replication takes at most six clicks, and the replication lag is shown", async () => {
  const cwd = join(web.folder, "other");
  mkdirSync(cwd);
  await using other = await ServerProcess.start({ cwd });
  const at = { host: "127.0.0.1", port: Number(new URL(other.url).port) };
  const keys = { user: USER, secret: SECRET, region: "us-east-1" };
  await callAt(at, "PUT", "/invoices", { keys });
  await callAt(at, "PUT", "/invoices", { keys, query: "versioning=", body: VERSIONED });
  await web.s3("PUT", "/invoices");
  await web.s3("PUT", "/invoices/1.pdf", { body: "paid" });

  const page = await web.open("/");
  const enterTarget = async () => {
    await fill(page, { Address: other.url, "Access key": USER, "Secret key": "not-the-secret" });
    await refuses(page, "add-replication-target", "the secret key is wrong");
    await isMarked(page, "Secret key");
    await fill(page, { "Secret key": SECRET });
  };
  const tab = link(page.getByRole("main"), "Replication");
  await clicks(
    6,
    link(page, "invoices"),
    tab,
    button(page, "Add target"),
    enterTarget,
    button(page, "Start replicating"),
  );
  await button(page, "Resync").waitFor();
  await waitFor("the replica", async () => (await callAt(at, "GET", "/invoices/1.pdf", { keys })).status === 200);
  await sees(page, "In sync");

  await other.kill();
  await web.s3("PUT", "/invoices/2.pdf", { body: "due" });
  await sees(page, /\d+ \w+ behind/);
  await inspect(page, "bucket-replication");
  await button(page, "Show waiting").click();
  await sees(page.getByRole("table", { name: "Waiting versions" }), "2.pdf");
  await button(page, "Close").click();
  await link(page.getByRole("navigation", { name: "Main" }), "Replication").click();
  await sees(page.getByRole("table", { name: "Targets" }), /behind/);
});

test("a target is set up, and a rule sends a bucket's events to it", async () => {
  const delivered = Promise.withResolvers<void>();
  await using hook = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      if ((await request.text()).includes("cat.jpg")) delivered.resolve();
      return new Response();
    },
  });
  await web.s3("PUT", "/uploads");
  const page = await web.open("/buckets/uploads/?tab=events");
  await link(page, "Set up a target first").click();
  await button(page, "Add target").click();
  await fill(page, { Name: "thumbnails", URL: hook.url.href });
  await inspect(page, "new-target");
  await button(page, "Save").click();
  await button(page, "Actions for thumbnails").waitFor();
  await page.goBack();
  await button(page, "Add rule").click();
  await page.getByRole("combobox", { name: "Target" }).waitFor();
  await fill(page, { Suffix: ".jpg" });
  await button(page, "Save rule").click();
  await sees(page, "All files that end in .jpg, when created or deleted: notify thumbnails (webhook)");
  await inspect(page, "bucket-events");
  await web.s3("PUT", "/uploads/cat.jpg", { body: "cat" });
  await delivered.promise;
});

test("a folder is made public and private again, and the bucket's settings are saved", async () => {
  await web.s3("PUT", "/site");
  for (const key of ["docs/a", "docs-internal/a"]) await web.s3("PUT", `/site/${key}`, { body: "text" });
  const statusOf = async (key: string) => (await web.s3("GET", `/site/${key}`, { anonymous: true })).status;
  await createUser(web, "marta", "readwrite");
  const page = await web.open("/buckets/site/?tab=access");
  await button(page, "Make public").click();
  await fill(page, { Folder: "docs" });
  await accepts(page, "make-public", () => button(page, "Make private").isVisible());
  expect([await statusOf("docs/a"), await statusOf("docs-internal/a")]).toEqual([200, 403]);
  await sees(page.getByRole("row").filter({ hasText: "marta" }), "list, read, write, delete");
  await inspect(page, "bucket-access");
  await button(page, "Edit policy").click();
  await sees(page.getByRole("dialog"), "site/docs/*");
  await button(page, "Save policy").click();
  await button(page, "Make private").click();
  await sees(page, "The bucket policy allows no public access.");
  expect(await statusOf("docs/a")).toBe(403);

  await link(page.getByRole("main"), "Settings").click();
  await page.getByLabel("Keep old versions").check();
  await accepts(page, "bucket-versioning", async () => (await setting("site", "versioning")).includes("Enabled"));

  await button(page, "Add tag").click();
  await refuses(page, "bucket-tags", "This field is required.");
  await fill(page, { Name: "a=b", Value: "c=d" });
  const tag = "<Key>a=b</Key><Value>c=d</Value>";
  await accepts(page, "bucket-tags", async () => (await setting("site", "tagging")).includes(tag));
  await sees(page.getByRole("region", { name: "Tags" }), /^Saved$/);
  await inspect(page, "bucket-settings");
});

test("a folder is downloaded as a zip archive", async () => {
  await web.s3("PUT", "/albums");
  for (const key of ["2026/summer/a.jpg", "2026/summer/raw/b.dng"])
    await web.s3("PUT", `/albums/${key}`, { body: key });
  const page = await web.open("/buckets/albums/2026/");
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    menuItem(page, /Actions for summer/, /Download/),
  ]);
  expect(download.suggestedFilename()).toBe("summer.zip");
  expect(Object.keys(unzipSync(readFileSync(await download.path())))).toEqual(["summer/a.jpg", "summer/raw/b.dng"]);
});
