/** Trace and logs, sites and the server's settings. */
import { expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { AdminClient } from "../../support/admin-client.ts";
import { callAt } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { isClosed, isMarked } from "./form-states.ts";
import { accepts, refuses } from "./forms.ts";
import { button, clicks, consoleUrlOf, inspect, link, sees, useConsole, WITH_CONSOLE } from "./harness.ts";
import { createUser, fill, menuItem } from "./operations.ts";

const web = useConsole({ env: { MINIO_DEFAULT_BUCKETS: "reports" } });

test("the trace shows a refused request with its reason, and the log shows the start", async () => {
  const keys = { ...(await createUser(web, "reader", "readonly")), region: "us-east-1" };
  const page = await web.open("/trace");
  const row = page.getByRole("row").filter({ hasText: "/reports/<b>.pdf" }).first();
  // The stream has no history, so the request is repeated until the page has subscribed.
  await waitFor("the trace to show a request", async () => {
    await web.s3("PUT", "/reports/2026/q3.pdf", { body: "figures" });
    await web.s3("GET", "/reports/%3Cb%3E.pdf", { anonymous: true });
    return (await row.count()) > 0;
  });
  await web.s3("PUT", "/reports/denied.pdf", { keys, body: "figures" });
  await sees(page, "/reports/denied.pdf");
  await button(page, "Pause").click();
  await inspect(page, "trace");
  await row.click();
  await sees(page.getByRole("dialog"), /^AccessDenied/);
  await sees(page.getByRole("dialog"), "The request has no key, and the bucket's policy does not make this public.");
  await button(page, "Close").click();
  await page.getByText("/reports/denied.pdf").click();
  await sees(page, "It needs s3:PutObject on reports/denied.pdf. No policy of reader allows that.");
  await inspect(page, "trace-denied");
  await button(page, "Close").click();

  const ofReader = await web.open("/buckets/reports/2026/", { as: keys });
  await button(page, "Resume").click();
  await fill(page, { "Path, user, key, status or client": "reader ListObjects" });
  await ofReader.reload();
  await page.getByRole("row").filter({ hasText: "reader" }).first().waitFor();
  await button(page, "Pause").click();
  await page.getByRole("row").filter({ hasText: "reader" }).first().click();
  await sees(page.getByRole("dialog"), `Host: ${new URL(web.url).host}`);
  await button(page, "Close").click();

  await link(page, "Logs").click();
  await fill(page, { "Text or node": "created reports" });
  await sees(page.getByRole("row"), "bucket created");
  await inspect(page, "logs");
});

/** Tries the forms of the site oslo, also after somebody else has removed it. The sites are joined again at the end. */
async function editResyncAndRemove(page: Page, berlin: ServerProcess, oslo: ServerProcess): Promise<void> {
  const at = { host: "127.0.0.1", port: Number(new URL(berlin.url).port) };
  const admin = new AdminClient(
    { call: (method, path, options = {}) => callAt(at, method, path, options) },
    USER,
    SECRET,
  );
  const sites = [
    { name: "berlin", endpoints: berlin.url, accessKey: USER, secretKey: SECRET },
    { name: "oslo", endpoints: oslo.url, accessKey: USER, secretKey: "another-secret" },
  ];
  const leave = () => admin.call("PUT", "site-replication/remove", { plain: '{"all":true}' });
  const rejoin = () => admin.call("PUT", "site-replication/add", { sealed: sites });

  const moved = oslo.url.replace("127.0.0.1", "localhost");
  await menuItem(page, "Actions for oslo", "Edit");
  await fill(page, { Address: "http://127.0.0.1:1", "Bandwidth limit in MB/s": "20" });
  await refuses(page, "edit-site", "cannot be reached");
  await fill(page, { Address: moved });
  await accepts(page, "edit-site", isClosed(page));
  expect((await admin.call("GET", "site-replication/info")).json.sites).toContainEqual(
    expect.objectContaining({
      endpoint: moved,
      defaultbandwidth: expect.objectContaining({ bandwidthLimitPerBucket: 20e6 }),
    }),
  );

  await menuItem(page, "Actions for oslo", "Resync");
  await leave();
  await refuses(page, "resync-site", "XMinioSiteReplicationInvalidRequest");
  await rejoin();
  await accepts(page, "resync-site", isClosed(page));

  await menuItem(page, "Actions for oslo", "Remove");
  await leave();
  await refuses(page, "remove-site", "XMinioSiteReplicationInvalidRequest");
  await rejoin();
  await button(page, "Cancel").click();
}

test("another server is added as a site, removed, and added as a tier", async () => {
  const start = (name: string, env = {}) => {
    mkdirSync(join(web.folder, name));
    return ServerProcess.start({ cwd: join(web.folder, name), env });
  };
  await using berlin = await start("berlin", WITH_CONSOLE);
  await using oslo = await start("oslo", { SHERD_ROOT_PASSWORD: "another-secret" });
  const page = await web.open("/replication", { url: consoleUrlOf(berlin) });
  await button(page, "Add site").click();
  await fill(page, {
    Address: oslo.url,
    "Access key": USER,
    "Secret key": "another-secret",
    "Name of the new site": "oslo",
  });
  await fill(page, {
    "Name of this site": "berlin",
    "Root user of this site": USER,
    "Root password of this site": "not-the-secret",
  });
  await refuses(page, "add-site", 'The site "berlin" cannot be added: the secret key is wrong.');
  await isMarked(page, "Root password of this site");
  await fill(page, { "Root password of this site": SECRET });
  await sees(page, /^Joining turns on versioning/);
  await accepts(page, "add-site", isClosed(page));
  await sees(page.getByRole("table", { name: "Sites" }), oslo.url);
  await inspect(page, "sites");
  await editResyncAndRemove(page, berlin, oslo);
  await callAt({ host: "127.0.0.1", port: Number(new URL(berlin.url).port) }, "PUT", "/shared", {
    keys: { user: USER, secret: SECRET, region: "us-east-1" },
  });
  await page.goto(`${consoleUrlOf(berlin)}#/buckets/shared/?tab=replication`);
  await link(page, "See how far each site is behind").click();
  await menuItem(page, "Actions for oslo", "Remove");
  await accepts(page, "remove-site", isClosed(page));
  await sees(page, "Sites share all buckets");

  const keys = { user: USER, secret: "another-secret", region: "us-east-1" };
  await callAt({ host: "127.0.0.1", port: Number(new URL(oslo.url).port) }, "PUT", "/cold", { keys });
  await link(page, "Settings").click();
  await link(page, "Tiers").click();
  await button(page, "Add tier").click();
  await fill(page, { Address: oslo.url, "Access key": USER, "Secret key": keys.secret });
  await fill(page, { Bucket: "warm", "Name of the tier": "archive" });
  await refuses(page, "add-tier", "The other server has no such bucket.");
  await fill(page, { Bucket: "cold" });
  await accepts(page, "add-tier", () => button(page, "Actions for ARCHIVE").isVisible());
  await inspect(page, "tiers");

  const atOslo = { host: "127.0.0.1", port: Number(new URL(oslo.url).port) };
  const call: typeof web.s3 = (method, path, options = {}) => callAt(atOslo, method, path, options);
  const ofOslo = new AdminClient({ call }, USER, keys.secret);
  await ofOslo.call("PUT", "add-service-account", { sealed: { accessKey: "for-tier", secretKey: "tier-secret" } });
  await menuItem(page, "Actions for ARCHIVE", "Change keys");
  await fill(page, { "Access key": "for-tier", "Secret key": "mistyped" });
  await refuses(page, "tier-keys", "The secret key is wrong.");
  await fill(page, { "Secret key": "tier-secret" });
  await accepts(page, "tier-keys", () => page.getByText("ARCHIVE uses the new keys.").isVisible());

  await callAt(atOslo, "PUT", "/cold/left", { keys, body: "text" });
  await menuItem(page, "Actions for ARCHIVE", "Remove");
  await refuses(page, "remove-tier", "The tier is not empty");
  await callAt(atOslo, "DELETE", "/cold/left", { keys });
  await accepts(page, "remove-tier", () => page.getByText("A tier is a bucket on another S3 server.").isVisible());
});

test("a batch job is started from its definition", async () => {
  const page = await web.open("/settings/jobs");
  await button(page, "Start job").click();
  const definition =
    "expire:\n  apiVersion: v1\n  bucket: reports\n  rules:\n    - type: object\n      name: '*.tmp'\n";
  // The template must not arrive while the text is being replaced.
  const field = page.getByLabel("Definition in YAML");
  await waitFor("the template", async () => (await field.inputValue()).includes("BUCKET"));
  await fill(page, { "Definition in YAML": definition.replace("reports", "absent") });
  await refuses(page, "start-batch-job", /does not exist/);
  await web.s3("PUT", "/reports/draft.tmp", { body: "draft" });
  await fill(page, { "Definition in YAML": definition });
  await accepts(page, "start-batch-job", async () => (await web.s3("HEAD", "/reports/draft.tmp")).status === 404);
  await sees(page.getByRole("table", { name: "Batch jobs" }), "expire");
  await inspect(page, "batch-jobs");
});

test("changing a setting and restarting the server takes four clicks", async () => {
  // The server must come back on the same ports, so they are fixed, on an address that no other test uses.
  const host = `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.200`;
  mkdirSync(join(web.folder, "fixed"));
  const flags = ["--address", `${host}:19400`, "--console-address", `${host}:19401`];
  await using server = await ServerProcess.start({ cwd: join(web.folder, "fixed"), env: WITH_CONSOLE, flags });
  const page = await web.open("/", { url: consoleUrlOf(server) });
  const chooseType = () => page.getByLabel("Type").selectOption("identity_tls");
  await clicks(
    4,
    link(page, "Settings"),
    button(page, "Add provider"),
    chooseType,
    button(page, "Save"),
    button(page, "Restart now"),
  );
  await sees(page, "The server has restarted.");
  await sees(page.getByRole("table", { name: "Sign-in providers" }), "Client certificates");
  await inspect(page, "settings");
  const starts = () => server.log().filter(({ event }) => event === "listening").length;
  await server.until(() => starts() === 2);
  await button(page, "Restart").click();
  await accepts(page, "restart", () => starts() === 3);
  await page.getByRole("dialog").waitFor({ state: "detached" });

  for (const [tab, text] of [
    ["Encryption", "The server has no master key"],
    ["Backup", 'identity_tls enable="on"'],
  ] as const) {
    await link(page, tab).click();
    await sees(page, text);
  }
  await inspect(page, "backup");

  await link(page, "General").click();
  await button(page, "Restart").click();
  await server.kill();
  await refuses(page, "restart", "The server cannot be reached.");
});
