/** Settings: the forms of targets, receivers and providers, and backups. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { Locator, Page } from "playwright-core";
import { CONFIG_FORMS } from "#api/console/web/pages/settings/config-forms.ts";
import { Collector } from "../../support/collector.ts";
import { startLdapServer } from "../../support/ldap-server.ts";
import { md5Header } from "../../support/server.ts";
import { notificationRule, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { accepts, form, refuses } from "./forms.ts";
import { button, inspect, link, sees, useConsole } from "./harness.ts";
import { createUser, fill, menuItem } from "./operations.ts";

const web = useConsole();
const CLOSED = "127.0.0.1:1";

async function isStored(text: string): Promise<boolean> {
  return String((await web.admin.call("GET", "config")).json).includes(text);
}

/** The field with this label, together with its note. */
function field(page: Page, label: string): Locator {
  return page.locator(".field", { has: page.getByLabel(label, { exact: true }) });
}

test("every type of target says at its address that nothing answers there", async () => {
  const addresses: Record<string, string> = {
    notify_webhook: `http://${CLOSED}/`,
    notify_amqp: `amqp://${CLOSED}`,
    notify_mqtt: `tcp://${CLOSED}`,
    notify_postgres: "host=127.0.0.1 port=1 user=sherd",
    notify_mysql: `sherd:secret@tcp(${CLOSED})/events`,
    notify_elasticsearch: `http://${CLOSED}`,
  };
  const page = await web.open("/settings/targets");
  await button(page, "Add target").click();
  await fill(page, { Name: "closed" });

  for (const [type, { fields }] of Object.entries(CONFIG_FORMS).filter(([name]) => name.startsWith("notify_"))) {
    const [address = "", ...others] = fields.filter(({ isRequired }) => isRequired).map(({ label }) => label);
    await page.getByLabel("Type", { exact: true }).selectOption(type);
    await fill(page, { [address]: addresses[type] ?? CLOSED });
    for (const label of others) await fill(page, { [label]: "events" });

    await refuses(page, "config-entry", "Nothing answers at this address.");
    await sees(field(page, address), "Nothing answers at this address.");
    if (type === "notify_kafka") await inspect(page, "target-kafka");
  }
});

test("a target gets a test event, stays disabled when it is edited, and names its buckets before it goes", async () => {
  await using hook = new WebhookReceiver();
  const page = await web.open("/settings/targets");
  await button(page, "Add target").click();
  await fill(page, { Name: "hook", URL: hook.url });
  hook.respond = () => 401;
  await button(page, "Send a test event").click();
  await sees(field(page, "Token"), "The other side refuses these credentials.");

  hook.respond = () => 200;
  await fill(page, { Token: "sesame" });
  await button(page, "Send a test event").click();
  await sees(page, "The test event was accepted.");
  expect(await isStored("notify_webhook:hook")).toBe(false);
  await accepts(page, "config-entry", () => isStored("notify_webhook:hook"));

  const body = notificationRule("hook:webhook", ["ObjectCreated:*"]);
  await web.s3("PUT", "/uploads");
  await web.s3("PUT", "/uploads", { query: "notification", body, headers: md5Header(body) });
  await menuItem(page, "Actions for hook", "Edit");
  await page.getByLabel("Enabled").uncheck();
  await button(page, "Save").click();
  await sees(page.getByRole("table", { name: "Event targets" }), "Disabled");
  await menuItem(page, "Actions for hook", "Edit");
  await fill(page, { Token: "changed" });
  await accepts(page, "config-entry", () => isStored("auth_token=changed"));
  expect(await isStored("notify_webhook:hook enable=off")).toBe(true);

  await menuItem(page, "Actions for hook", "Send a test event");
  await accepts(page, "test-config-entry", () => hook.headers.get("authorization") === "Bearer changed");
  await button(page, "Close").click();
  await menuItem(page, "Actions for hook", "Remove");
  await sees(page, "1 bucket sends events to it: uploads.");
  await web.admin.call("DELETE", "del-config-kv", { sealed: "notify_webhook:hook" });
  await refuses(page, "remove-config-entry", "no such target");
  await web.s3("DELETE", "/uploads");
});

test("a receiver is tested, and a mistake under Advanced is brought into view", async () => {
  await using collector = new Collector();
  const page = await web.open("/settings/targets");
  await button(page, "Add receiver").click();
  await fill(page, { Name: "siem", URL: `http://${CLOSED}` });
  await button(page, "Send a test event").click();
  await sees(field(page, "URL"), "Nothing answers at this address.");

  await page.getByText("Advanced").click();
  await fill(page, { URL: collector.url, Timeout: "soon" });
  await page.getByText("Advanced").click();
  await refuses(page, "config-entry", "This must be a time with its unit");
  await inspect(page, "receiver");
  await fill(page, { Timeout: "10s" });
  await accepts(page, "config-entry", () => isStored("audit_webhook:siem"));

  await menuItem(page, "Actions for siem", "Remove");
  await accepts(page, "remove-config-entry", async () => !(await isStored("audit_webhook:siem")));
});

test("providers are added and tested before the restart, and a change is applied again", async () => {
  const lookup = { dn: "cn=lookup,dc=example", password: "lookup-password", attributes: {} };
  const alice = { dn: "uid=alice,dc=example", password: "", attributes: { uid: ["alice"] } };
  const ldap = await startLdapServer([lookup, alice]);
  await using _ = { [Symbol.asyncDispose]: async () => await ldap.stop() };
  const page = await web.open("/settings");

  await button(page, "Add provider").click();
  expect(await page.getByLabel("Redirect URI", { exact: true }).inputValue()).toBe(`${web.url}oauth_callback`);
  await fill(page, { Name: "sso", "Discovery URL": "login.example.com", "Client ID": "console" });
  await refuses(page, "config-entry", "This must be a URL that begins with http:// or https://.");
  await fill(page, { "Discovery URL": `http://${CLOSED}/` });
  await button(page, "Test").click();
  await sees(field(page, "Discovery URL"), "Nothing answers at this address.");
  await inspect(page, "provider-openid");
  await accepts(page, "config-entry", () => isStored("identity_openid:sso"));

  await button(page, "Add provider").click();
  await page.getByLabel("Type", { exact: true }).selectOption("identity_ldap");
  await fill(page, {
    Server: ldap.address,
    "Lookup account": lookup.dn,
    "Password of the lookup account": "wrong",
    "Where the users are": "dc=example",
    "Filter for a user": "(uid=%s)",
  });
  await page.getByText("Advanced", { exact: true }).click();
  await page.getByLabel("Use no TLS").check();
  await button(page, "Test").click();
  await sees(field(page, "Password of the lookup account"), "The other side refuses these credentials.");
  await fill(page, { "Password of the lookup account": lookup.password });
  await accepts(page, "config-entry", () => isStored(ldap.address));

  await menuItem(page, "Actions for LDAP", "Test");
  await fill(page, { "User to look up": "bob" });
  await refuses(page, "test-config-entry", "the search does not find bob");
  await fill(page, { "User to look up": "alice" });
  await accepts(page, "test-config-entry", () => page.getByText(`Found ${alice.dn}`).isVisible());
  await button(page, "Close").click();
  await menuItem(page, "Actions for LDAP", "Remove");
  await accepts(page, "remove-config-entry", async () => !(await isStored(ldap.address)));

  await link(page, "Backup").click();
  await button(page.getByRole("row").filter({ hasText: ldap.address }), "Apply again").click();
  await accepts(page, "apply-change-again", () => isStored(ldap.address));
  await button(page.getByRole("row").filter({ hasText: "identity_openid:sso" }), "Apply again").click();
  await web.admin.call("DELETE", "clear-config-history-kv", { query: "restoreId=all" });
  await refuses(page, "apply-change-again", "no such entry of the history");
  await button(page, "Cancel").click();

  await link(page, "General").click();
  await button(page.getByRole("region", { name: "Security headers" }), "Edit").click();
  await page.getByText("Advanced").click();
  await fill(page, { "Content security policy": "default-src *" });
  await sees(form(page, "config-entry"), 'changes from "" to "default-src *"');
  await button(page, "Save").click();
  await sees(page, "A custom content security policy replaces the console's own");
  await web.admin.call("DELETE", "del-config-kv", { sealed: "browser" });
});

test("each backup refuses another file, and brings back what was removed after its export", async () => {
  await createUser(web, "marta", "readonly");
  await web.s3("PUT", "/kept");
  await web.admin.call("PUT", "set-bucket-quota", { query: "bucket=kept", plain: { size: 12_345, quotatype: "hard" } });
  await web.admin.call("PUT", "set-config-kv", { sealed: "scanner speed=slow" });
  const backups = [
    {
      title: "Users, groups, policies and keys",
      remove: () => web.admin.call("DELETE", "remove-user", { query: "accessKey=marta" }),
      isThere: async () => "marta" in (await web.admin.call("GET", "list-users")).json,
    },
    {
      title: "Settings of all buckets",
      remove: () => web.s3("DELETE", "/kept"),
      isThere: async () =>
        (await web.admin.call("GET", "get-bucket-quota", { query: "bucket=kept" })).json.size === 12_345,
    },
    {
      title: "Server configuration",
      remove: () => web.admin.call("DELETE", "del-config-kv", { sealed: "scanner" }),
      isThere: () => isStored("speed=slow"),
    },
  ];

  const page = await web.open("/settings/backup");
  const choose = (buffer: Buffer) => page.getByLabel("File").setInputFiles({ name: "backup", mimeType: "", buffer });
  for (const { title, remove, isThere } of backups) {
    const row = page.getByRole("listitem").filter({ hasText: title });
    const [download] = await Promise.all([page.waitForEvent("download"), button(row, "Export").click()]);
    const exported = readFileSync(await download.path());
    await remove();

    await button(row, "Import").click();
    await choose(Buffer.from("shopping list"));
    await refuses(page, "import-backup", /zip|unknown sub-system/);
    await choose(exported);
    await accepts(page, "import-backup", isThere);
    await form(page, "import-backup").waitFor({ state: "detached" });
  }
});
