/** Four real nodes: alerts while nodes die and return, and short links on every node and at another site. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { Collector } from "../../support/collector.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { callAt, KEYS, startServer } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { SmtpServer } from "../../support/smtp-server.ts";
import { waitFor } from "../../support/wait-for.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-alerts-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("each change is sent once, also without a quorum; a link works and ends on every node", async () => {
  await using hook = new Collector();
  using smtp = await SmtpServer.start();
  const env = { SHERD_ALERT_WEBHOOK_ENDPOINT: hook.url, SHERD_ALERT_WEBHOOK_DELAY: "3s" };
  await using nodes = await NodeProcesses.create(folder, { options: () => ({ env }) });
  await nodes.start(...nodes.numbers);

  const adminOf = (number: number) => {
    const at = { host: nodes.hostOf(number), port: nodes.port };
    return new AdminClient({ call: (method, path, options = {}) => callAt(at, method, path, options) }, USER, SECRET);
  };
  const mail = `alert_mail server=${smtp.address} security=none from=sherd@a.test to=ops@a.test delay=3s`;
  expect((await adminOf(2).call("PUT", "set-config-kv", { sealed: mail })).status).toBe(200);

  await adminOf(1).s3("PUT", "/shared");
  await adminOf(1).s3("PUT", "/shared/a", { body: "a" });
  const wanted = { bucket: "shared", key: "a", expiration: new Date(Date.now() + 3_600_000).toISOString() };
  const link = (await adminOf(1).call("POST", "sherd/links", { plain: wanted })).json;
  const statuses = (...numbers: number[]) =>
    Promise.all(numbers.map(async (number) => (await fetch(nodes.urlOf(number) + link.path)).status));
  expect(await statuses(1, 2, 3, 4)).toEqual([200, 200, 200, 200]);

  const states = () => hook.received.map(({ entry }) => entry.state);
  const told = (state: string, label: string) =>
    waitFor(`the alert ${state}`, () => states().at(-1) === state && smtp.mails.at(-1)?.text.includes(label) === true);
  await nodes.node(1).kill();
  await told("at-risk", "[AT RISK]");
  expect(await statuses(2, 3, 4)).toEqual([200, 200, 200]);

  const sender = nodes.numbers.find((number) =>
    hook.received.at(-1)?.entry.node.startsWith(`${nodes.hostOf(number)}:`),
  );
  await nodes.node(sender ?? 0).kill();
  await told("no-write", "[NO WRITES]");
  expect(states().slice(-2)).toEqual(["at-risk", "no-write"]);

  await nodes.start(1, sender ?? 0);
  await told("safe", "[HEALTHY]");
  expect(states().filter((state, i, all) => state === all[i - 1])).toEqual([]);

  expect(await statuses(1, 2, 3, 4)).toEqual([200, 200, 200, 200]);
  await adminOf(3).call("DELETE", "delete-service-account", { query: `accessKey=${link.accessKey}` });
  expect(await statuses(1, 2, 3, 4)).toEqual([403, 403, 403, 403]);
});

test("a link works at another site, and ends there with its bucket", async () => {
  await using stack = new AsyncDisposableStack();
  const one = stack.adopt(await startServer(), (server) => server.stop());
  const two = stack.adopt(await startServer(), (server) => server.stop());
  const root = new AdminClient(one);
  await one.call("PUT", "/shared");
  await one.call("PUT", "/shared/a", { body: "a" });
  const wanted = { bucket: "shared", key: "a", expiration: new Date(Date.now() + 3_600_000).toISOString() };
  const { path } = (await root.call("POST", "sherd/links", { plain: wanted })).json;

  const sites = Object.entries({ one, two }).map(([name, { host, port }]) => {
    return { name, endpoints: `http://${host}:${port}`, accessKey: KEYS.user, secretKey: KEYS.secret };
  });
  const joined = await root.call("PUT", "site-replication/add", { sealed: sites });
  expect(joined.status, joined.text).toBe(200);
  const visit = () => two.call("GET", path, { anonymous: true });
  await waitFor("the link at the second site", async () => (await visit()).text === "a");

  await one.call("DELETE", "/shared", { headers: { "x-minio-force-delete": "true" } });
  await waitFor("the bucket to go", async () => (await two.call("HEAD", "/shared")).status === 404);
  await two.call("PUT", "/shared");
  expect((await two.call("PUT", "/shared/a", { body: "of the next owner" })).status).toBe(200);
  expect((await visit()).status).toBe(403);
});
