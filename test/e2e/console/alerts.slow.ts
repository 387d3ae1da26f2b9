/** The receivers of alerts in Settings. */
import { expect, test } from "bun:test";
import { Collector } from "../../support/collector.ts";
import { SmtpServer } from "../../support/smtp-server.ts";
import { accepts, refuses } from "./forms.ts";
import { button, inspect, sees, useConsole } from "./harness.ts";
import { fill, menuItem } from "./operations.ts";

const web = useConsole();

test("a webhook and a mail address are added and tested, keep their secrets in an edit, and are removed", async () => {
  await using hook = new Collector();
  using smtp = await SmtpServer.start();
  const page = await web.open("/settings/alerts");
  const row = (name: string) => page.locator("tr", { hasText: name });
  const isClosed = () => page.getByRole("dialog").isHidden();

  await button(page, "Add receiver").click();
  await fill(page, { Name: "chat", URL: "chat.example.org" });
  await refuses(page, "alert-receiver", "This must be a URL that begins with http");
  await fill(page, { URL: `${hook.url}/s3cret` });
  await accepts(page, "alert-receiver", isClosed);

  await button(page, "Add receiver").click();
  await page.getByRole("dialog").getByText("Mail", { exact: true }).click();
  await fill(page, { Name: "office", To: "ops@a.test", From: "sherd@a.test", "Mail server": smtp.address });
  await fill(page, { "User name": "me", Password: "s3cret" });
  await inspect(page, "alert-receiver");
  await accepts(page, "alert-receiver", isClosed);

  await button(row("chat"), "Send a test").click();
  expect(await hook.find(() => true)).toMatchObject({ path: "/s3cret", entry: { type: "test", state: "safe" } });
  await button(row("office"), "Send a test").click();
  await sees(page.getByRole("alert"), /not delivered.*STARTTLS/);
  await inspect(page, "alerts");

  await menuItem(page, "Actions for office", "Edit");
  await page.getByLabel("Encryption").selectOption("none");
  expect(await page.content()).not.toContain("s3cret");
  await accepts(page, "alert-receiver", isClosed);
  await button(row("office"), "Send a test").click();
  await sees(page, "The test was delivered to office.");
  expect(smtp.mails).toMatchObject([{ login: "me:s3cret", to: ["ops@a.test"] }]);

  await menuItem(page, "Actions for chat", "Remove");
  await accepts(page, "remove-alert-receiver", async () => (await row("chat").count()) === 0);
  await menuItem(page, "Actions for office", "Remove");
  await web.admin.call("DELETE", "del-config-kv", { sealed: "alert_mail:office" });
  await refuses(page, "remove-alert-receiver", "no such target");
});
