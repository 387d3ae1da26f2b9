/** The forms that create a bucket, expire its files, limit it and replicate it, each with good and with bad input. */
import { expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { identityOfApiKey } from "#domain/kms/kes-api-key.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { callAt, md5Header, type Options } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { leftAfter, rulesOf } from "../../unit/api/console/ageing.ts";
import { Keys, kesOverTls } from "../../unit/domain/kms/kes-server.ts";
import { isClosed, isMarked } from "./form-states.ts";
import { accepts, form, refuses } from "./forms.ts";
import { button, consoleUrlOf, inspect, link, sees, useConsole, WITH_CONSOLE } from "./harness.ts";
import { createUser, fill, menuItem } from "./operations.ts";

const web = useConsole();
const ROOT = { user: USER, secret: SECRET, region: "us-east-1" };

async function setting(bucket: string, name: string): Promise<string> {
  return (await web.s3("GET", `/${bucket}`, { query: `${name}=` })).text;
}

function startOther(name: string, env: Record<string, string> = {}): Promise<ServerProcess> {
  const cwd = join(web.folder, name);
  mkdirSync(cwd);
  return ServerProcess.start({ cwd, env });
}

test("what expires in a bucket with the default settings leaves neither versions nor delete markers", async () => {
  const page = await web.open("/buckets");
  const left = async (bucket: string, file: Parameters<typeof leftAfter>[2]) =>
    leftAfter(45, rulesOf(await setting(bucket, "lifecycle")), file);

  expect(await page.getByLabel("Remove old versions after days").inputValue()).toBe("30");
  await fill(page, { "Bucket name": "drafts", "Remove old versions after days": "soon" });
  await refuses(page, "create-bucket", "Enter a whole number from 1.");
  await fill(page, { "Remove old versions after days": "14" });
  await accepts(page, "create-bucket", () => page.url().endsWith("/drafts/"));
  expect(await left("drafts", { key: "a" })).toEqual(["data"]);
  expect(await left("drafts", { key: "a", isDeleted: true })).toEqual([]);

  await link(page, "Lifecycle").click();
  await sees(page, "All files: old versions are removed after 14 days; leftover delete markers are removed.");
  await button(page, "Add rule").click();
  await fill(page, { "After days": "7" });
  await sees(page, "All files: deleted after 7 days; another rule removes the old versions.");
  await button(page, "Cancel").click();

  await page.goto(`${web.url}#/buckets?create=1`);
  await fill(page, { "Bucket name": "scratch", "Remove old versions after days": "" });
  await accepts(page, "create-bucket", () => page.url().endsWith("/scratch/"));
  await link(page, "Lifecycle").click();

  await button(page, "Add rule").click();
  await fill(page, { "Folder or prefix": "tmp/", "After days": "7" });
  await accepts(page, "add-lifecycle-rule", isClosed(page));
  await sees(page, "Files starting with tmp/: deleted after 7 days; old versions are removed after 30 days.");
  expect(await left("scratch", { key: "tmp/a" })).toEqual([]);

  await button(page, "Add rule").click();
  await fill(page, { "Folder or prefix": "raw/", "After days": "7" });
  await page.getByText("Only files of some size or with tags").click();
  await button(page, "Add tag").click();
  await fill(page, { Name: "kind", Value: "take", "Larger than": "1.5", "Smaller than": "1" });
  await refuses(page, "add-lifecycle-rule", "No file lies between these two sizes.");
  await isMarked(page, "Smaller than");
  await page.getByLabel("Smaller than: unit").selectOption("GiB");
  await sees(page, "Today this would change nothing.");
  await inspect(page, "lifecycle-filter");
  await accepts(page, "add-lifecycle-rule", isClosed(page));
  const take = { key: "raw/a", tagging: "kind=take", sizeBytes: 1.5 * 2 ** 20 + 1 };
  expect(await left("scratch", take)).toEqual([]);
  expect(await left("scratch", { ...take, sizeBytes: 1.5 * 2 ** 20 })).toEqual(["data"]);
  expect(await left("scratch", { ...take, tagging: "" })).toEqual(["data"]);

  await button(page, "Add rule").click();
  await fill(page, { "Folder or prefix": "logs/", "After days": "7" });
  await page.getByLabel("And remove old versions").uncheck();
  await accepts(page, "add-lifecycle-rule", isClosed(page));
  await sees(page, "Files starting with logs/: hidden after 7 days; old versions are kept for ever.");
  expect(await left("scratch", { key: "logs/a" })).toEqual(["marker", "data"]);

  await menuItem(page, "Actions for rule 4", /^Edit$/);
  await page.getByLabel("And remove old versions").check();
  await accepts(page, "edit-lifecycle-rule", isClosed(page));
  expect(await left("scratch", { key: "logs/a" })).toEqual([]);
});

test("a quota below the bucket's size needs a tick, and encryption needs a key", async () => {
  await web.s3("PUT", "/backups-of-the-office");
  await web.s3("PUT", "/backups-of-the-office/a", { body: Buffer.alloc(3 * 2 ** 20) });
  const query = "bucket=backups-of-the-office";
  const quota = async () => (await web.admin.call("GET", "get-bucket-quota", { query })).json;
  const page = await web.open("/buckets/backups-of-the-office/?tab=settings");

  await sees(page, "3.00 MiB used");
  await fill(page, { Limit: "2" });
  await page.getByLabel("Limit: unit").selectOption("MiB");
  await refuses(page, "bucket-quota", "The bucket holds 3.00 MiB.");
  await isMarked(page, "Limit");
  expect((await quota()).size).toBe(0);
  await inspect(page, "quota");

  await page.getByLabel("Refuse all uploads from now on").check();
  await web.admin.call("PUT", "set-bucket-quota", { query, plain: JSON.stringify({ size: 2 ** 30, rate: 5 }) });
  await refuses(page, "bucket-quota", "Somebody has changed this in the meantime.");
  await waitFor("their quota", async () => (await page.getByLabel("Limit", { exact: true }).inputValue()) === "1");

  await fill(page, { Limit: "2" });
  await page.getByLabel("Limit: unit").selectOption("MiB");
  await page.getByLabel("Refuse all uploads from now on").check();
  await accepts(page, "bucket-quota", async () => (await quota()).size === 2 * 2 ** 20);
  expect((await quota()).rate).toBe(5);
  await sees(page, "The bucket is full, so every upload fails.");

  expect(await page.getByRole("radio", { name: "The default key" }).isDisabled()).toBe(true);
  await page.setViewportSize({ width: 390, height: 800 });
  const tab = await link(page.getByRole("navigation", { name: "Bucket" }), "Settings").boundingBox();
  expect((tab?.x ?? 390) + (tab?.width ?? 0)).toBeLessThan(390);
  await link(page, "Set one up").click();
  await sees(page, /^SHERD_KMS_SECRET_KEY=main:[A-Za-z0-9+/]{43}=$/);
  await inspect(page, "no-master-key");

  await page.goto(`${web.url}#/buckets`);
  await sees(page.locator(".tag.red"), "150 % of quota");
  expect(await page.getByRole("columnheader", { name: /30 days|Change/ }).count()).toBe(0);
  await inspect(page, "buckets-over-quota");

  await menuItem(page, "Actions for backups-of-the-office", "Delete");
  await fill(page, { "Type backups-of-the-office to confirm": "backups-of-the-office" });
  await refuses(page, "delete-bucket", "The bucket still has files or old versions.");
  await page.getByLabel("Also delete all its files").check();
  await accepts(page, "delete-bucket", async () => (await web.s3("HEAD", "/backups-of-the-office")).status === 404);
});

test("a target is created there and copies back, and its backlog outlasts a change of its address and keys", async () => {
  await using other = await startOther("other");
  const at = { host: "127.0.0.1", port: Number(new URL(other.url).port) };
  const there = (method: string, path: string, options: Options = {}) =>
    callAt(at, method, path, { keys: ROOT, ...options });
  await web.s3("PUT", "/media", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const admin = await createUser(web, "olga", "consoleAdmin");
  // With object lock, a wildcard does not let her key replicate.
  const Statement = [
    { Effect: "Allow", Action: ["s3:ReplicateObject", "s3:ReplicateDelete"], Resource: ["arn:aws:s3:::media/*"] },
  ];
  await web.admin.call("PUT", "add-canned-policy", {
    query: "name=sender",
    plain: { Version: "2012-10-17", Statement },
  });
  await web.admin.call("POST", "idp/builtin/policy/attach", { sealed: { user: "olga", policies: ["sender"] } });
  const page = await web.open("/buckets/media/?tab=replication", { as: admin });

  await button(page, "Add target").click();
  await fill(page, { Address: other.url, "Access key": USER, "Secret key": SECRET });
  await refuses(page, "add-replication-target", "The remote bucket media does not exist");
  await isMarked(page, "Bucket there");
  await page.getByLabel("Create it there, with versions").check();
  await page.getByLabel("Replicate permanent deletions of versions").check();
  await page.getByLabel("Also copy back").check();
  await fill(page, { "How it reaches this server": "http://127.0.0.1:1" });
  await refuses(page, "add-replication-target", "copying back has not");
  await isMarked(page, "How it reaches this server");
  await inspect(page, "new-replication-target");
  await fill(page, { "How it reaches this server": web.server.url });
  await accepts(page, "add-replication-target", isClosed(page));

  const rules = await setting("media", "replication");
  expect(rules.match(/<Rule>/g)).toHaveLength(1);
  expect((await web.admin.call("GET", "list-service-accounts", { query: "user=olga" })).json.accounts).toHaveLength(1);
  await there("PUT", "/media/theirs", { body: "from there" });
  await waitFor("the copy back", async () =>
    (await web.s3("GET", "/media", { query: "versions" })).text.includes("theirs"),
  );

  // The secret of the target's user changes, so a version waits.
  const remoteAdmin = new AdminClient({ call: there }, USER, SECRET);
  const setSecret = (secretKey: string) =>
    remoteAdmin.call("POST", "update-service-account", {
      query: "accessKey=sender",
      sealed: { newSecretKey: secretKey },
    });
  await remoteAdmin.call("PUT", "add-service-account", { sealed: { accessKey: "sender", secretKey: "first-secret" } });
  await button(page, "Edit target").click();
  await fill(page, { "Access key": "sender", "Secret key": "first-secret" });
  await accepts(page, "edit-replication-target", isClosed(page));
  await setSecret("second-secret");
  const version = (await web.s3("PUT", "/media/ours", { body: "from here" })).headers.get("x-amz-version-id");
  await sees(page, "Offline");

  await button(page, "Edit target").click();
  await fill(page, {
    Address: `http://localhost:${at.port}`,
    "Secret key": "first-secret",
    "Bandwidth limit in MB/s": "5",
  });
  await refuses(page, "edit-replication-target", "at least 100");
  await isMarked(page, "Bandwidth limit in MB/s");
  await fill(page, { "Bandwidth limit in MB/s": "250" });
  await refuses(page, "edit-replication-target", "the secret key is wrong");
  await isMarked(page, "Secret key");
  await fill(page, { "Secret key": "second-secret" });
  await accepts(page, "edit-replication-target", isClosed(page));
  const isThere = async () => (await there("GET", "/media", { query: "versions" })).text.includes(`${version}`);
  await waitFor("the version that waited", isThere);
  await sees(page, `localhost:${at.port}/media`);
  await sees(page, "250 MB/s");
  expect(await setting("media", "replication")).toBe(rules);

  // A legal hold makes the target refuse a deletion.
  const hold = (status: string) => {
    const body = `<LegalHold><Status>${status}</Status></LegalHold>`;
    return there("PUT", "/media/ours", { query: "legal-hold", body, headers: md5Header(body) });
  };
  await there("DELETE", "/media", { query: "replication" });
  await hold("ON");
  await web.s3("DELETE", "/media/ours", { query: `versionId=${version}` });
  await button(page, "Show refused").click();
  await sees(form(page, "retry-refused"), "ours");
  await hold("OFF");

  const attachment = { sealed: { user: "olga", policies: ["consoleAdmin"] } };
  await web.admin.call("POST", "idp/builtin/policy/detach", attachment);
  await refuses(page, "retry-refused", "Access Denied.");
  await web.admin.call("POST", "idp/builtin/policy/attach", attachment);
  await accepts(page, "retry-refused", async () => !(await isThere()));
});

test("a master key is created at KES", async () => {
  const apiKey = "kes:v1:ABuhW1PU/dL1VL41trsQJzYYFMV5FfAcoF7NHu1U9ckk";
  const keys = new Keys();
  const kes = kesOverTls(keys, identityOfApiKey(apiKey)?.cert ?? "", join(web.folder, "kes"));
  await using _ = { [Symbol.asyncDispose]: kes.stop };
  await using server = await startOther("keyed", {
    ...WITH_CONSOLE,
    MINIO_KMS_KES_ENDPOINT: kes.endpoint,
    MINIO_KMS_KES_KEY_NAME: "first",
    MINIO_KMS_KES_API_KEY: apiKey,
    MINIO_KMS_KES_CAPATH: kes.caFile,
  });
  const page = await web.open("/settings/keys", { url: consoleUrlOf(server) });

  await button(page, "Create key").click();
  await fill(page, { Name: "second" });
  await refuses(page, "create-master-key", /exists/);
  await isMarked(page, "Name");
  await fill(page, { Name: "third" });
  await accepts(page, "create-master-key", () => keys.names.has("third"));

  await button(page, "Check which keys are needed").click();
  await sees(page, /^needed by new data/);
});
