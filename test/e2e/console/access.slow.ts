/** Rights to buckets and folders without JSON: for a new user, on a bucket's Access tab, and for an access key. */
import { beforeAll, expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { accepts, form, refuses } from "./forms.ts";
import { button, inspect, link, sees, useConsole } from "./harness.ts";
import { createUser, fill, menuItem } from "./operations.ts";

const web = useConsole({ env: { SHERD_WEBSITE_DOMAIN: "web.test" } });

beforeAll(async () => {
  for (const bucket of ["logs", "media"]) await web.s3("PUT", `/${bucket}`);
  for (const path of ["/logs/a", "/media/what%3F/a", "/media/whats/a"]) await web.s3("PUT", path, { body: "text" });
});

/** Returns which of reading and writing the keys may do at a path. */
async function allowedAt(person: { user: string; secret: string }, path: string): Promise<string> {
  const keys = { ...person, region: "us-east-1" };
  const mayRead = (await web.s3("GET", path, { keys })).status === 200;
  const mayWrite = (await web.s3("PUT", path, { keys, body: "text" })).status === 200;
  return [mayRead && "read", mayWrite && "write"].filter(Boolean).join();
}

async function choosePlace(page: Page, number: number, bucket: string, folder: string, access: string): Promise<void> {
  const place = page.getByRole("group", { name: `Grant ${number}` });
  await place.getByLabel("Bucket").selectOption(bucket);
  await place.getByLabel("Folder").fill(folder);
  await place.getByLabel("Access").selectOption(access);
}

test("a user gets a folder and a bucket, and a secret of their choice, and finds the folder", async () => {
  const nora = { user: "nora", secret: "noras own secret" };
  const page = await web.open("/users");
  await button(page, "Create user").click();
  await fill(page, { "User name": nora.user, "Own secret key": "short" });
  await refuses(page, "user", "Use at least 8 characters.");
  await fill(page, { "Own secret key": nora.secret });
  await button(page, "Add a bucket or folder").click();
  await choosePlace(page, 1, "media", "what?", "write");
  await button(page, "Add a bucket or folder").click();
  await choosePlace(page, 2, "logs", "", "read");
  await inspect(page, "user-places");
  await accepts(page, "user", () => button(page, "Done").isVisible());
  await button(page, "Done").click();
  expect(await allowedAt(nora, "/media/what%3F/a")).toBe("read,write");
  expect(await allowedAt(nora, "/media/whats/a")).toBe("");
  expect(await allowedAt(nora, "/logs/a")).toBe("read");

  const own = await web.open("/", { as: nora });
  await link(own, "media/what?/").click();
  await link(own, "a").waitFor();

  await menuItem(page, "Actions for nora", "Edit");
  const ofMedia = page.locator(".grant", { has: page.locator('input[value="what?/"]') });
  await button(ofMedia, "Remove").click();
  await accepts(page, "user", async () => (await allowedAt(nora, "/media/what%3F/a")) === "");
  expect(await allowedAt(nora, "/logs/a")).toBe("read");
});

test("access is given, narrowed and taken away on the bucket's tab, and a changed policy is not given out", async () => {
  const omar = await createUser(web, "omar", "diagnostics");
  await web.admin.call("PUT", "update-group-members", { plain: { group: "auditors", members: [] } });
  const everything = { Effect: "Allow", Action: ["s3:*"], Resource: ["arn:aws:s3:::*"] };
  const changed = { Version: "2012-10-17", Statement: [everything] };
  await web.admin.call("PUT", "add-canned-policy", { query: "name=read_media_whats", plain: changed });

  const page = await web.open("/buckets/media/?tab=access");
  const dialog = form(page, "give-access");
  await button(page, "Give access").click();
  await refuses(page, "give-access", "Choose a user or a group.");
  for (const name of ["omar", "auditors"]) await dialog.getByLabel(name).check();
  await fill(page, { Folder: "whats" });
  await dialog.getByText("Read and write").click();
  await inspect(page, "give-access");
  await accepts(page, "give-access", async () => (await allowedAt(omar, "/media/whats/a")) === "read,write");
  await dialog.waitFor({ state: "detached" });

  await button(page, "Give access").click();
  await dialog.getByLabel("omar").check();
  await fill(page, { Folder: "whats/" });
  await accepts(page, "give-access", async () => (await allowedAt(omar, "/media/whats/a")) === "read");
  expect(await allowedAt(omar, "/logs/a")).toBe("");
  const row = (name: string) => page.getByRole("row").filter({ hasText: name });
  await sees(row("omar"), "Read whats/");
  await inspect(page, "bucket-holders");

  await button(row("omar"), "Take away").click();
  await accepts(page, "take-access", async () => (await allowedAt(omar, "/media/whats/a")) === "");
  await button(row("auditors"), "Take away").click();
  await web.admin.call("PUT", "update-group-members", { plain: { group: "auditors", members: [], isRemove: true } });
  await refuses(page, "take-access", /group does not exist/);
});

test("a key is named after its bucket, and its permissions are changed", async () => {
  const page = await web.open("/keys");
  await button(page, "Create key").click();
  await button(page, "Remove").click();
  await refuses(page, "new-key", "Add a bucket or folder, or choose what else the key may do.");
  await button(page, "Add a bucket or folder").click();
  await choosePlace(page, 1, "media", "whats", "read");
  await fill(page, { "Own secret key": "the key's secret" });
  await accepts(page, "new-key", () => button(page, "Done").isVisible());
  const user = await page.getByRole("textbox", { name: "Access key" }).inputValue();
  const key = { user, secret: "the key's secret" };
  await button(page, "Kubernetes Secret").click();
  await sees(page, "kind: Secret");
  await inspect(page, "new-key");
  await button(page, "Done").click();
  await sees(page, "Reads media/whats/");
  expect(await allowedAt(key, "/media/whats/a")).toBe("read");

  await menuItem(page, "Actions for media", "Edit");
  await choosePlace(page, 1, "logs", "", "write");
  await accepts(page, "edit-key", async () => (await allowedAt(key, "/logs/a")) === "read,write");
  expect(await allowedAt(key, "/media/whats/a")).toBe("");

  await menuItem(page, "Actions for media", "Edit");
  await page.getByLabel("It may").selectOption("policy");
  await page.getByLabel("Policy of the key").click();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText("{}");
  await refuses(page, "edit-key", /statement/i);
  await page.getByLabel("It may").selectOption("all");
  await accepts(page, "edit-key", async () => (await allowedAt(key, "/media/whats/a")) === "read,write");
  await sees(page, "Same as its user");

  await menuItem(page, "Actions for media", "Delete");
  await web.admin.call("DELETE", "delete-service-account", { query: `accessKey=${user}` });
  await refuses(page, "delete-key", "not found");
});

test("the public access block and the bucket's policy refuse what contradicts them", async () => {
  const isPublic = async () => (await web.s3("GET", "/logs/a", { anonymous: true })).status === 200;
  const page = await web.open("/buckets/logs/?tab=access");
  await button(page, "Edit policy").click();
  const write = async (Resource: string) => {
    const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource }];
    await page.getByLabel("Bucket policy", { exact: true }).click();
    await page.keyboard.press("Control+a");
    await page.keyboard.insertText(JSON.stringify({ Version: "2012-10-17", Statement }));
  };
  await write("arn:aws:s3:::media/*");
  await refuses(page, "bucket-policy", "MalformedPolicy");
  await write("arn:aws:s3:::logs/*");
  await accepts(page, "bucket-policy", isPublic);

  await page.getByLabel("Block all public access").check();
  await accepts(page, "public-access-block", async () => !(await isPublic()));
  await button(page, "Make public").click();
  await fill(page, { Folder: "more" });
  await refuses(page, "make-public", "Block all public access");
  await button(page, "Cancel").click();

  await page.getByLabel("Block all public access").uncheck();
  await web.s3("DELETE", "/logs/a");
  await web.s3("DELETE", "/logs");
  await refuses(page, "public-access-block", "bucket does not exist");
});

test("a bucket becomes a website, keeps its redirects, and stops being a website", async () => {
  const visit = (path: string) => web.s3("GET", path, { anonymous: true, host: "blog.web.test" });
  await web.s3("PUT", "/blog");
  for (const key of ["index.html", "404.html"]) await web.s3("PUT", `/blog/${key}`, { body: key });

  const page = await web.open("/buckets/blog/?tab=access");
  await page.getByLabel("Serve as a website").check();
  await fill(page, { "Index page": "a/b" });
  await refuses(page, "website", "without a slash");
  await fill(page, { "Index page": "index.html" });
  await accepts(page, "website", async () => (await visit("/")).status === 403);
  await inspect(page, "website");

  await button(page, "Make public").click();
  await accepts(page, "make-public", async () => (await visit("/")).text === "index.html");

  const body = `<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>
    <RoutingRules><RoutingRule><Condition><KeyPrefixEquals>old</KeyPrefixEquals></Condition>
    <Redirect><HostName>example.com</HostName></Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>`;
  await web.s3("PUT", "/blog", { query: "website", body });
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await fill(page, { "Error page": "404.html" });
  await accepts(page, "website", async () => (await visit("/missing")).text === "404.html");
  expect((await visit("/old")).status).toBe(301);

  await sees(page, /^Saved$/);
  await page.getByLabel("Serve as a website").uncheck();
  await accepts(page, "website", async () => (await visit("/")).status === 404);
});
