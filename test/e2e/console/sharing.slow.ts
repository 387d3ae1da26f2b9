/** Links for strangers, previews, metadata and locks, all with names and contents that try to break out. */
import { expect, test } from "bun:test";
import { zipSync } from "fflate";
import type { Page } from "playwright-core";
import { texts } from "../../support/server.ts";
import { accepts, refuses } from "./forms.ts";
import { button, inspect, link, rowIsGone, sees, useConsole } from "./harness.ts";
import { createUser } from "./operations.ts";

const web = useConsole({ env: { MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` } });
const HOSTILE = `<img src=x onerror="document.title='ran'">`;
const PDF = `%PDF-1.4
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/MediaBox[0 0 300 200]>> endobj
trailer <</Root 1 0 R>>`;

const pathOf = (path: string) =>
  `/${path.replace(/[^\w./-]+/g, (text) => Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&"))}`;
const keysIn = async (bucket: string) =>
  texts((await web.s3("GET", `/${bucket}`, { query: "encoding-type=url" })).text, "Key").map(decodeURIComponent);

async function choose(page: Page, opener: string, files: Record<string, string | Buffer>): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, opener).click()]);
  await chooser.setFiles(
    Object.entries(files).map(([name, content]) => ({ name, mimeType: "text/plain", buffer: Buffer.from(content) })),
  );
}

async function createLink(page: Page, ...choices: string[]): Promise<string> {
  await button(page, "Create and copy link").waitFor();
  for (const choice of choices) await page.getByRole("dialog").getByText(choice, { exact: true }).click();
  const isMade = () => page.getByRole("textbox", { name: "Link" }).isVisible();
  if (await page.getByRole("dialog", { name: "Request files" }).isVisible()) await accepts(page, "upload-link", isMade);
  else await accepts(page, "share-link", isMade);

  const url = await page.getByRole("textbox", { name: "Link" }).inputValue();
  await button(page.getByRole("dialog"), "Close").click();
  return url;
}

test("a stranger adds files to one folder, replaces none, and is locked out when the link ends", async () => {
  await web.s3("PUT", "/inbox");
  await web.s3("PUT", pathOf("inbox/für */taken.txt"), { body: "old" });
  const owner = await web.open("/buckets/inbox/");
  await button(owner, "Actions for für */").click();
  await owner.getByRole("menuitem", { name: "Request files by link" }).click();
  const [url = "", route] = (await createLink(owner, "10 MiB")).split("#");
  const stranger = await web.open(route, { url, as: null });
  await choose(stranger, "Choose files", {
    "taken.txt": "new",
    "ü.txt": "fresh",
    "large.bin": Buffer.alloc(10 * 2 ** 20 + 1),
  });
  await sees(stranger, "It is larger than 10.0 MiB.");
  await sees(stranger, "Uploaded 2 of 3 files");
  await inspect(stranger, "upload-link");
  const stored = [expect.stringMatching(/^für \*\/taken \(\w{6}\)\.txt$/), "für */taken.txt", "für */ü.txt"];
  expect(await keysIn("inbox")).toEqual(stored);

  const params = new URLSearchParams(route);
  const { conditions } = JSON.parse(Buffer.from(params.get("policy") ?? "", "base64").toString());
  const forge = async (key: string, headers: Record<string, string>, bytes = 1) => {
    const body = new FormData();
    const signed = { policy: params.get("policy"), "x-amz-signature": params.get("signature") };
    for (const [name, value] of Object.entries<string>(Object.assign({ key }, ...conditions.slice(1, 4), signed)))
      body.append(name, value);
    body.append("file", new Blob([Buffer.alloc(bytes)]));
    return (await fetch(`${web.server.url}/inbox`, { method: "POST", headers, body })).status;
  };
  const guard = { "if-none-match": "*" };
  expect(await forge("für */taken.txt", {})).toBe(403);
  expect(await forge("für */taken.txt", guard)).toBe(412);
  expect(await forge("für */taken.txt", { ...guard, "if-match": "*" })).toBeGreaterThanOrEqual(400);
  expect(await forge("für other/a", guard)).toBe(403);
  expect(await forge("für */large", guard, 10 * 2 ** 20 + 1)).toBe(400);
  expect(await keysIn("inbox")).toEqual(stored);
  expect((await web.s3("GET", pathOf("inbox/für */taken.txt"))).text).toBe("old");

  await link(owner, "Shared links").click();
  await button(owner, "End").click();
  await accepts(owner, "end-link", () => owner.getByText("No files are shared").isVisible());
  await choose(stranger, "Choose files", { "late.txt": "late" });
  await sees(stranger, "This link no longer works.");
});

test("a stranger browses a shared folder, sees its files without running any, and is told when the link ends", async () => {
  const script = "<script>document.title='ran'</script>";
  const files = {
    "plan.pdf": PDF,
    "page.html": script,
    "gone.txt": "soon",
    [`pictures/${HOSTILE}.svg`]: `<svg xmlns="http://www.w3.org/2000/svg" width="320" height="200">${script}<circle cx="160" cy="100" r="80" fill="teal"/></svg>`,
  };
  await web.s3("PUT", "/shared");
  for (const [name, body] of Object.entries(files)) await web.s3("PUT", pathOf(`shared/trip/${name}`), { body });

  const owner = await web.open("/buckets/shared/trip/");
  await button(owner, "Share gone.txt").click();
  await web.s3("DELETE", "/shared/trip/gone.txt");
  await refuses(owner, "share-link", "This file does not exist any more.");
  await button(owner, "Cancel").click();
  await link(owner, "shared").click();
  await button(owner, "Share trip/").click();
  const url = await createLink(owner);
  expect(url).toMatch(/\/-\/s\/\w{25}\/trip\/$/);

  const stranger = await web.open("", { url, as: null });
  await inspect(stranger, "link-folder");
  await link(stranger, "pictures/").click();
  await link(stranger, `${HOSTILE}.svg`).click();
  await stranger.locator("img").waitFor();
  await stranger.evaluate(`document.querySelector("img").decode()`);
  await inspect(stranger, "link-picture");

  await link(stranger, "trip").click();
  await link(stranger, "page.html").click();
  await sees(stranger.locator("pre"), script);
  const [download] = await Promise.all([stranger.waitForEvent("download"), link(stranger, "Download").click()]);
  expect(download.suggestedFilename()).toBe("page.html");
  expect(await stranger.title()).toBe("page.html");

  await link(stranger, "trip").click();
  const shown = stranger.waitForResponse(/plan\.pdf\?view$/);
  await link(stranger, "plan.pdf").click();
  expect((await shown).headers()["content-type"]).toBe("application/pdf");

  await link(owner, "Shared links").click();
  await owner.getByRole("row", { name: "shared/trip/" }).getByRole("button", { name: "End" }).click();
  const { accounts } = (await web.admin.call("GET", "list-service-accounts")).json;
  const { accessKey } = accounts.find(({ sharesFolder }: { sharesFolder?: boolean }) => sharesFolder);
  await web.admin.call("DELETE", "delete-service-account", { query: `accessKey=${accessKey}` });
  await refuses(owner, "end-link", "not found");
  await stranger.reload();
  await sees(stranger, "This link has ended");
  await inspect(stranger, "link-ended");
});

test("who may not create keys shares a file until the session ends, and cannot request files", async () => {
  await web.s3("PUT", "/keyless");
  await web.s3("PUT", "/keyless/a.txt", { body: "a" });
  await web.s3("PUT", "/keyless/in/b.txt", { body: "b" });
  const Statement = [
    { Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::keyless*"] },
    { Effect: "Deny", Action: ["admin:CreateServiceAccount"] },
  ];
  await web.admin.call("PUT", "add-canned-policy", {
    query: "name=keyless",
    plain: { Version: "2012-10-17", Statement },
  });

  const page = await web.open("/buckets/keyless/", { as: await createUser(web, "kim", "keyless") });
  await button(page, "Share a.txt").click();
  expect(await (await fetch(await createLink(page))).text()).toBe("a");
  await button(page, "Actions for in/").click();
  await page.getByRole("menuitem", { name: "Request files by link" }).click();
  await refuses(page, "upload-link", "admin:CreateServiceAccount");
});

test("hostile files are shown without running, one after the other, and a link lasts a year", async () => {
  await web.s3("PUT", "/hostile");
  const script = "<script>document.title='ran'</script>";
  const objects = {
    [`1 ${HOSTILE}.svg`]: `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="document.title='ran'">${script}</svg>`,
    "2 \u202efdp.zip": zipSync({ [HOSTILE]: Buffer.from("member") }),
    "3 page.pdf": script,
  };
  for (const [key, body] of Object.entries(objects))
    await web.s3("PUT", pathOf(`hostile/${key}`), {
      body: Buffer.from(body),
      headers: { "content-type": "text/html" },
    });
  const page = await web.open("/buckets/hostile/");
  await link(page, `1 ${HOSTILE}.svg`).click();
  await page.locator("img.preview").waitFor();
  await page.evaluate(`document.querySelector("img.preview").decode()`);
  await page.keyboard.press("ArrowRight");
  await sees(page.getByLabel("Files in the archive"), HOSTILE);
  await sees(page.getByRole("complementary"), "2 ⟨U+202E⟩fdp.zip");
  await button(page, "Next file").click();
  await page.evaluate("window.opened = new Promise((resolve) => { window.open = resolve }); null");
  await button(page, "Open the PDF").click();
  const opened = await page.evaluate<string>("window.opened");
  expect(opened).toStartWith(`${web.server.url}/hostile/`);
  expect((await fetch(opened)).headers.get("content-type")).toBe("application/pdf");

  await button(page.getByRole("complementary"), "Share").click();
  expect(await (await fetch(await createLink(page, "1 year"))).text()).toBe(script);
  expect(await page.title()).not.toBe("ran");
});

test("metadata is edited without losing tags, encryption or other headers; rows are tagged, and dragged into a folder", async () => {
  await web.s3("PUT", "/meta");
  const kept = {
    "x-amz-server-side-encryption": "aws:kms",
    "content-language": "de",
    "cache-control": "max-age=5",
    "x-amz-meta-note": HOSTILE,
    "x-amz-meta-author": "=?UTF-8?q?Zo=C3=AB?=",
  };
  await web.s3("PUT", "/meta/a.js", {
    body: "a",
    headers: { ...kept, "content-type": "text/javascript", "x-amz-tagging": "team=red" },
  });
  const page = await web.open("/buckets/meta/?open=a.js");
  await sees(page, "Zoë");
  await button(page, "Edit metadata").click();
  await page.getByLabel("Content disposition").fill("attachment");
  await page.getByLabel("Storage class").selectOption("REDUCED_REDUNDANCY");
  await button(page, "Add metadata").click();
  await page.getByLabel("Name", { exact: true }).last().fill("Bad name");
  await refuses(page, "edit-metadata", "Use lower-case letters, digits and hyphens.");
  await page.getByLabel("Name", { exact: true }).last().fill("city");
  await page.getByLabel("Value").last().fill("Köln");
  await inspect(page, "metadata");
  await accepts(page, "edit-metadata", () => page.getByRole("complementary").getByText("Köln").isVisible());
  expect(Object.fromEntries((await web.s3("HEAD", "/meta/a.js")).headers)).toMatchObject({
    ...kept,
    "content-type": "text/javascript",
    "content-disposition": "attachment",
    "x-amz-storage-class": "REDUCED_REDUNDANCY",
  });

  await choose(page, "Upload", { "b.txt": "b" });
  await link(page, "b.txt").waitFor();
  expect((await web.s3("HEAD", "/meta/b.txt")).headers.has("cache-control")).toBe(false);
  await page.getByLabel("Select all").check();
  await button(page, "Tag…").click();
  await page.getByLabel("Name", { exact: true }).fill("year?");
  await refuses(page, "tag-files", "Use only letters, digits");
  await page.getByLabel("Name", { exact: true }).fill("year");
  await accepts(page, "tag-files", () => page.getByText("Tagged 2 files.").isVisible());
  expect(texts((await web.s3("GET", "/meta/a.js", { query: "tagging" })).text, "Key").sort()).toEqual(["team", "year"]);

  await button(page, "New folder").click();
  await page.getByLabel("Folder name").fill("a/b");
  await refuses(page, "new-folder", "A name cannot contain a slash.");
  await page.getByLabel("Folder name").fill("done");
  await accepts(page, "new-folder", async () => (await keysIn("meta")).includes("done/"));
  await sees(page, "This folder is empty");
  await link(page, "meta").click();
  await link(page, "done/").waitFor(); // it moves the other rows down
  await link(page, "b.txt").dragTo(link(page, "done/"));
  await button(page.getByRole("dialog"), "Move").click();
  await rowIsGone(page, "b.txt");
  expect(await keysIn("meta")).toEqual(["a.js", "done/", "done/b.txt"]);
});

test("a bucket is made with locks and a quota; a locked version is marked, and cannot be deleted", async () => {
  await web.s3("PUT", "/not-the-first");
  const page = await web.open("/buckets?create=1");
  await page.getByLabel("Bucket name").fill("vault");
  await page.getByText("Object lock and quota").click();
  await page.getByLabel("Allow object locks").check();
  await page.getByLabel("Quota", { exact: true }).fill("2");
  await button(page.locator("form"), "Create bucket").click();
  await choose(page, "Choose files", { "deed.txt": "signed" });
  await link(page, "deed.txt").click();
  expect((await web.admin.call("GET", "get-bucket-quota", { query: "bucket=vault" })).json.size).toBe(2 * 2 ** 30);
  await button(page, "Lock…").click();
  await page.getByLabel("Protect it from deletion until").fill("2001-01-12T12:00");
  await refuses(page, "lock-version", "This time is in the past.");
  await page.getByLabel("Protect it from deletion until").fill("2099-01-12T12:00");
  await accepts(page, "lock-version", () => page.getByText("Locked until").isVisible());
  await page.getByRole("link", { name: /^Versions/ }).click();
  await sees(page, "until 12 Jan 2099");
  await button(page, "Delete this version").click();
  await refuses(page, "delete-version", "protected by object lock");
  expect((await web.s3("GET", "/vault/deed.txt")).text).toBe("signed");
});
