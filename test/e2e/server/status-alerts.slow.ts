/** Real servers tell their operator about further failed drives, certificates, the KMS, a drain and a takeover. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { Collector } from "../../support/collector.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { callAt, startServer } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { expirePair, makePair } from "./certificate-pair.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-status-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const freshFolder = (): string => mkdtempSync(join(root, "store-"));
const alertingTo = ({ url }: Collector) => ({ SHERD_ALERT_WEBHOOK_ENDPOINT: url, SHERD_ALERT_WEBHOOK_DELAY: "1s" });

function told(hook: Collector, words: string): Promise<{ state: string; text: string }> {
  return waitFor(
    `an alert with "${words}"`,
    () => hook.received.find(({ entry }) => entry.text.includes(words))?.entry,
  );
}

function summaryWhen(client: S3Client, fits: (summary: StatusSummary) => boolean): Promise<StatusSummary> {
  return waitFor("a summary that fits", async () => {
    const summary: StatusSummary = JSON.parse((await client.adminGet("sherd/summary")).text);
    return fits(summary) && summary;
  });
}

test("the second and the third failed drive of 16 each send an alert", async () => {
  const cwd = freshFolder();
  await using hook = new Collector();
  await using _ = await ServerProcess.start({ cwd, endpoints: ["./d{1...16}"], env: alertingTo(hook) });

  for (const drive of ["d3", "d7", "d12"]) {
    renameSync(join(cwd, drive), join(cwd, `${drive}-away`));
    expect((await told(hook, `${drive} (pool 1, set 1`)).state).toBe("degraded");
  }
});

test("an expired certificate sends one alert from two processes, and its renewal the all-clear", async () => {
  const cwd = freshFolder();
  const certs = join(cwd, "certs");
  makePair(certs, "localhost", "DNS:localhost");
  expirePair(certs);

  await using hook = new Collector();
  const env = { ...alertingTo(hook), SHERD_PROCESSES: "2" };
  await using server = await ServerProcess.start({ cwd, env, flags: ["--certs-dir", certs] });
  expect(await told(hook, "expired at")).toMatchObject({ state: "degraded", problems: [expect.anything()] });

  makePair(certs, "localhost", "DNS:localhost");
  server.signal("SIGHUP");
  await told(hook, "[HEALTHY]");
});

test("every node reports a KMS that only one node cannot reach", async () => {
  using vault = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => new Response("{}", { status: request.headers.get("x-vault-token") === "good" ? 404 : 403 }),
  });
  await using hook = new Collector();
  const envOf = (number: number) => ({
    ...alertingTo(hook),
    SHERD_KMS_VAULT_ENDPOINT: `http://127.0.0.1:${vault.port}`,
    SHERD_KMS_VAULT_KEY_NAME: "key",
    SHERD_KMS_VAULT_TOKEN: number === 3 ? "expired" : "good",
  });
  await using nodes = await NodeProcesses.create(freshFolder(), { options: (number) => ({ env: envOf(number) }) });
  await nodes.start(...nodes.numbers);

  const headline = `Node ${nodes.hostOf(3)}:${nodes.port} cannot use the KMS`;
  await told(hook, headline);
  const isOfKms = ({ text }: { text: string }): boolean => text.includes("cannot use the KMS");
  const { problems } = await summaryWhen(nodes.client(1), (summary) => summary.problems.some(isOfKms));
  expect(problems.filter(isOfKms)).toMatchObject([{ text: expect.stringContaining(headline) }]);
});

test.each([
  ["source", ["d1", "d2", "d3"], "set 1 has"],
  ["target", ["d5", "d6"], "set 1 of pool 2 has"],
])("a drain that waits for an offline set of its %s is stuck until the set is back", async (_, drives, words) => {
  const cwd = freshFolder();
  const s3 = await startServer({}, cwd, "./d{1...4}");
  await s3.call("PUT", "/bucket");
  await s3.call("POST", "/bucket/holds-up-the-drain", { query: "uploads=" });
  await s3.halt();

  await using server = await ServerProcess.start({ cwd, endpoints: ["./d{1...4}", "./d{5...8}"] });
  const { client } = server;
  const admin = new AdminClient(
    { call: (method, path, options = {}) => callAt(addressOf(server), method, path, options) },
    USER,
    SECRET,
  );
  const drain = () => admin.call("POST", "pools/decommission", { query: "by-id=true&pool=0" });
  await waitFor("the drain to start", async () => (await drain()).status === 200);

  for (const drive of drives) renameSync(join(cwd, drive), join(cwd, `${drive}-away`));
  const text = `The drain of pool 1 is stuck: ${words} too few drives online.`;
  await summaryWhen(client, ({ problems }) => problems.some((problem) => problem.text === text));

  for (const drive of drives) renameSync(join(cwd, `${drive}-away`), join(cwd, drive));
  await summaryWhen(client, ({ moves }) => moves[0]?.isStuck === false);
});

function addressOf({ url }: ServerProcess): { host: string; port: number } {
  return { host: "127.0.0.1", port: Number(new URL(url).port) };
}

test("indexing after a takeover is not degraded, and the data is not called safe before it is compared", async () => {
  const cwd = freshFolder();
  await using first = await ServerProcess.start({ cwd });
  await first.client.put("/bucket", "");
  await first.client.put("/bucket/0/0", "content");
  await first.stop();

  // MinIO empties `tmp` when it starts, and keeps no index of what it writes.
  for (const drive of ["d1", "d2", "d3", "d4"]) {
    const bucket = join(cwd, drive, "bucket");
    for (let i = 1; i < 50; i++) cpSync(`${bucket}/0/0`, `${bucket}/0/${i}`, { recursive: true });
    for (let i = 1; i < 60; i++) cpSync(`${bucket}/0`, `${bucket}/${i}`, { recursive: true });
    rmSync(join(cwd, drive, ".minio.sys/tmp"), { recursive: true });
    mkdirSync(join(cwd, drive, ".minio.sys/tmp"));
  }

  await using server = await ServerProcess.start({ cwd });
  const seen: StatusSummary[] = [];
  await summaryWhen(server.client, (summary) => seen.push(summary) > 0 && summary.belowFullRedundancy === 0);

  expect(new Set(seen.map(({ state }) => state))).toEqual(new Set(["safe"]));
  for (const { headline, indexing } of seen.slice(0, -1)) {
    expect(headline).toContain("still being checked");
    for (const { keys } of indexing) expect(keys).toBeWithin(0, 3_001);
  }
});
