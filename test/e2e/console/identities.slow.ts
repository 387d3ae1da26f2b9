/** Users, groups, access keys and policies, and what a person with few permissions sees. */
import { beforeAll, expect, test } from "bun:test";
import type { Page } from "playwright-core";
import { accepts, refuses } from "./forms.ts";
import { button, clicks, inspect, link, rowIsGone, sees, useConsole } from "./harness.ts";
import { createUser, fill } from "./operations.ts";

const web = useConsole({ env: { MINIO_SITE_NAME: "atlas" } });
const EDITORS = {
  Version: "2012-10-17",
  Statement: [
    {
      Sid: "BrowseInterviews",
      Effect: "Allow",
      Action: ["s3:ListBucket"],
      Resource: ["arn:aws:s3:::media"],
      Condition: { StringLike: { "s3:prefix": ["interviews/*"] } },
    },
    {
      Sid: "ReadAndWrite",
      Effect: "Allow",
      Action: ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
      Resource: ["arn:aws:s3:::media/interviews/*"],
    },
    {
      Sid: "KeepFinalCuts",
      Effect: "Deny",
      Action: ["s3:DeleteObject*"],
      Resource: ["arn:aws:s3:::media/interviews/final/*"],
    },
  ],
};

beforeAll(async () => {
  await web.s3("PUT", "/media");
  await web.s3("PUT", "/media/interviews/final/cut.txt", { body: "cut" });
  await web.admin.call("PUT", "add-canned-policy", { query: "name=editors", plain: EDITORS });
  await web.admin.call("PUT", "add-user", {
    query: "accessKey=jonas",
    sealed: { secretKey: "jonas-secret", policy: "editors" },
  });
});

async function shownKeys(page: Page, nameLabel: string) {
  const value = (name: string) => page.getByRole("textbox", { name, exact: true }).inputValue();
  const secret = await value("Secret key");
  return { user: await value(nameLabel), secret, region: "us-east-1" };
}

async function act(page: Page, name: string, action: string): Promise<void> {
  await button(page, `Actions for ${name}`).click();
  await page.getByRole("menuitem", { name: action }).click();
}

test("a person gets an account with a policy, joins a group, is disabled and deleted", async () => {
  const page = await web.open();
  const dialog = page.getByRole("dialog");
  const type = async () => {
    await page.getByLabel("User name").fill("jonas");
    await sees(page, "A user with this name exists.");
    await page.getByLabel("User name").fill("marta");
    await page.getByLabel("Filter policies").fill("readonly");
    await page.keyboard.press("Enter");
    await inspect(page, "create-user");
  };
  await clicks(3, link(page, "Users and groups"), button(page, "Create user"), type, button(dialog, "Create user"));
  const keys = await shownKeys(page, "User name");
  await button(page, "Done").click();
  const statusOf = async (method: string) => (await web.s3(method, "/media/interviews/final/cut.txt", { keys })).status;
  expect([await statusOf("GET"), await statusOf("PUT")]).toEqual([200, 403]);

  await page.getByRole("link", { name: /^Groups/ }).click();
  await button(page, "Create group").click();
  await refuses(page, "group", "This field is required.");
  await page.getByLabel("Group name").fill("agency");
  for (const name of ["marta", "editors"]) await dialog.getByLabel(name).check();
  await accepts(page, "group", () => dialog.isHidden());
  await sees(page.getByRole("grid"), "editors");
  await inspect(page, "groups");
  expect(await statusOf("PUT")).toBe(200);

  await link(page, "Buckets").click();
  await clicks(2, link(page, "Users and groups"), link(page, "marta"));
  await page.getByLabel("Action", { exact: true }).fill("s3:DeleteObject");
  await page.getByLabel("On object").fill("media/interviews/final/cut.txt");
  await sees(page, "Denied by the policy editors (KeepFinalCuts");
  await inspect(page, "users");

  await act(page, "marta", "Disable");
  await sees(page.getByRole("grid"), "Disabled");
  expect(await statusOf("GET")).toBe(403);
  await act(page, "marta", "Delete");
  await accepts(page, "delete-user", () => dialog.isHidden());
  await rowIsGone(page, "marta");
});

test("a policy is created and deleted, and what somebody else has removed meanwhile is refused", async () => {
  const hasPolicy = async () => "uploaders" in (await web.admin.call("GET", "list-canned-policies")).json;
  const page = await web.open("/policies");
  await button(page, "Create policy").click();
  await button(page, "Save").click();
  await fill(page, { "Policy name": "editors" });
  await refuses(page, "save-policy", "A policy with this name exists.");
  await fill(page, { "Policy name": "uploaders" });
  await accepts(page, "save-policy", hasPolicy);
  await sees(page, "Saved uploaders.");

  await createUser(web, "paul", "uploaders");
  const setGroup = (plain: object) => web.admin.call("PUT", "update-group-members", { plain });
  for (const group of ["night", "day"]) await setGroup({ group, members: ["paul"] });
  await link(page.getByLabel("Main"), "Policies").click();
  await act(page, "uploaders", "Delete");
  await refuses(page, "delete-policy", "it is in use");
  await button(page, "Cancel").click();

  await page.goto(`${web.url}#/users?tab=groups`);
  await page.reload();
  await act(page, "night", "Delete");
  await sees(page, "Its one member stays a user");
  await accepts(page, "delete-group", () => page.getByRole("dialog").isHidden());
  await act(page, "day", "Delete");
  await setGroup({ group: "day", members: ["jonas"] });
  await refuses(page, "delete-group", "not empty");
  await button(page, "Cancel").click();
  await setGroup({ group: "day", members: ["jonas"], isRemove: true });

  await page.getByRole("link", { name: /^Users\s*\d/ }).click();
  await act(page, "paul", "Delete");
  await web.admin.call("DELETE", "remove-user", { query: "accessKey=paul" });
  await refuses(page, "delete-user", "does not exist");
  await button(page, "Cancel").click();

  await link(page.getByLabel("Main"), "Policies").click();
  await act(page, "uploaders", "Delete");
  await accepts(page, "delete-policy", async () => !(await hasPolicy()));
});

test("the editor finds a misspelt action, tries a request, and saves", async () => {
  const page = await web.open("/policies");
  await sees(page, "1 user");
  await inspect(page, "policies");
  await link(page, "editors").click();
  await page.getByLabel("Policy document").click();
  await page.keyboard.press("Control+a");
  await page.keyboard.insertText(
    JSON.stringify(EDITORS, null, 2).replace('"s3:PutObject"', '"s3:PutObject", "s3:GetObjectTag"'),
  );
  await sees(page, "There is no action s3:GetObjectTag.");
  expect(await button(page, "Save").isDisabled()).toBe(true);
  await page.getByLabel("As user").fill("jonas");
  await page.getByLabel("Action", { exact: true }).fill("s3:DeleteObject");
  await page.getByLabel("On object").fill("media/interviews/final/cut.txt");
  await sees(page, "Denied by KeepFinalCuts");
  await inspect(page, "policy");
  await button(page.getByLabel("Analysis"), "Use s3:GetObjectTagging").click();
  await button(page, "Save").click();
  await sees(page, /takes effect at once, for .*1 user/);
  await button(page, "Save policy").click();
  await sees(page, "Saved editors.");
  expect((await web.admin.call("GET", "info-canned-policy", { query: "name=editors" })).text).toContain(
    "s3:GetObjectTagging",
  );

  await link(page, "History").click();
  await sees(page.locator(".diff .added"), "s3:GetObjectTagging");
  await inspect(page, "policy-history");
  await button(page, "Edit the version before this").click();
  await button(page, "Compare").click();
  await sees(page.getByRole("dialog").locator(".removed"), "s3:GetObjectTagging");
});

test("a denial is traced to the bucket's policy, or to a disabled group", async () => {
  await web.s3("PUT", "/closed");
  const deny = {
    Sid: "NotLena",
    Effect: "Deny",
    Principal: { AWS: "lena" },
    Action: "s3:GetObject",
    Resource: "arn:aws:s3:::closed/*",
  };
  await web.s3("PUT", "/closed", {
    query: "policy",
    body: JSON.stringify({ Version: "2012-10-17", Statement: [deny] }),
  });
  await web.admin.call("PUT", "add-user", {
    query: "accessKey=lena",
    sealed: { secretKey: "lena-secret", policy: "readonly" },
  });
  await web.admin.call("PUT", "update-group-members", { plain: { group: "interns", members: ["lena"] } });
  const page = await web.open("/users?open=lena");
  await page.getByLabel("On object").fill("closed/a");
  await sees(page, "Denied by the bucket policy (NotLena");
  await button(page, "More actions").click();
  await page.getByRole("menuitem", { name: "New secret key" }).click();
  await fill(page, { "Own secret key": "short" });
  await refuses(page, "new-secret", "Use at least 8 characters.");
  await fill(page, { "Own secret key": "" });
  await accepts(page, "new-secret", () => button(page, "Done").isVisible());
  const keys = await shownKeys(page, "User name");
  expect((await web.s3("GET", "/media/interviews/final/cut.txt", { keys })).status).toBe(200);
  await button(page, "Done").click();

  await page.getByRole("link", { name: /^Groups/ }).click();
  await act(page, "interns", "Disable");
  await sees(page.getByRole("grid"), "Disabled");
  await page.goBack();
  await page.getByLabel("On object").fill("media/a");
  await sees(page, "the user's group interns is disabled");
  await web.s3("DELETE", "/closed");
});

test("an access key keeps its restriction when it is renamed, can sign in, and ends when it is deleted", async () => {
  const page = await web.open("/keys");
  await button(page, "Create key").click();
  await page.getByLabel("Name", { exact: true }).fill("backup");
  await page.getByLabel("Access", { exact: true }).selectOption("read");
  await button(page.getByRole("dialog"), "Create key").click();
  const keys = await shownKeys(page, "Access key");
  await button(page, "Done").click();
  await act(page, "backup", "Edit");
  await page.getByLabel("Name", { exact: true }).fill("nightly");
  await button(page, "Save").click();
  await button(page, "Actions for nightly").waitFor();
  await inspect(page, "keys");
  expect((await web.s3("GET", "/media", { keys })).status).toBe(200);
  expect((await web.s3("PUT", "/media/x", { keys })).status).toBe(403);
  await link(await web.open("/", { as: keys }), "media").waitFor();
  await act(page, "nightly", "Delete");
  await accepts(page, "delete-key", () => page.getByText("There are no access keys yet").isVisible());
  expect((await web.s3("GET", "/media", { keys })).status).toBe(403);
});

test("a person with rights to one folder is offered it, and told what is missing elsewhere", async () => {
  const page = await web.open("/users", { as: { user: "jonas", secret: "jonas-secret" } });
  await sees(page, "You need the permission admin:ListUsers.");
  expect(await link(page, "Policies").count()).toBe(0);
  await link(page, "Buckets").click();
  await link(page, "media/interviews/").click();
  await link(page, "final/").click();
  await button(page, "Actions for cut.txt").click();
  await sees(
    page.getByRole("menuitem", { name: "Delete" }).last(),
    "You need the permission s3:DeleteObject on media/interviews/final/cut.txt. The statement KeepFinalCuts in your policies denies it.",
  );
  await page.keyboard.press("Escape");
  await link(page, "media").click();
  await sees(page, "You need the permission s3:ListBucket on media/.");
  await sees(page, "None of your policies allows it.");
  await link(page, "media/interviews/").waitFor();
  await inspect(page, "no-right");

  await button(page, "Account and appearance").click();
  await page.getByRole("menuitem", { name: "Change secret key" }).click();
  await page.getByLabel("Current secret key").fill("mistyped");
  for (const label of ["New secret key", "Repeat it"]) await page.getByLabel(label).fill("another-secret");
  await refuses(page, "change-secret", "This is not your secret key.");
  await page.getByLabel("Current secret key").fill("jonas-secret");
  await accepts(page, "change-secret", () => page.getByText("Your secret key is changed.").isVisible());
  const keys = { user: "jonas", secret: "another-secret", region: "us-east-1" };
  expect((await web.s3("GET", "/media/interviews/final/cut.txt", { keys })).status).toBe(200);
});
