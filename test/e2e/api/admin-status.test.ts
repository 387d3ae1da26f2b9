/** `sherd status` and `sherd inspect` against a server whose drives are damaged one after the other. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, readFileSync, renameSync, rmSync, statfsSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "#app/config/version.ts";
import { LEVELS, WIRE_VERSIONS } from "#base/core/versions.ts";
import type { KeyReport } from "#base/observe/status/key-report-shape.ts";
import type { DriveDetails, StatusSummary } from "#base/observe/status/status-summary.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { Collector } from "../../support/collector.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { WebhookReceiver } from "../../support/webhook-receiver.ts";

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer({ SHERD_SCRUB_DAYS: "0" });
  root = new AdminClient(s3);
  // The first scan would heal the damage that the tests look for.
  const scanner = async () => (await root.call("GET", "metrics", { query: "types=1&n=1" })).json.aggregated.scanner;
  await waitFor("the first scan", async () => (await scanner()).cycle_complete_times.length > 0);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/large", { body: new Uint8Array(1_000_000), headers: { "x-amz-meta-a": "private" } });
});
afterAll(() => s3.stop());

async function sherd(...words: string[]): Promise<{ code: number; text: string }> {
  const keys = { SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  const env = { ...process.env, ...keys, HOME: s3.root, SHERD_ADDRESS: `127.0.0.1:${s3.port}` };
  const run = Bun.spawn([...PROGRAM, ...words], { env, stdout: "pipe", stderr: "inherit" });
  return { text: await new Response(run.stdout).text(), code: await run.exited };
}

async function summaryWhen(fits: (summary: StatusSummary) => boolean): Promise<StatusSummary> {
  return await waitFor("a summary that fits", async () => {
    const summary: StatusSummary = (await root.call("GET", "sherd/summary")).json;
    return fits(summary) && summary;
  });
}

async function copiesOf(query: string): Promise<string[] | undefined> {
  const report: KeyReport = (await root.call("GET", "sherd/inspect", { query: `bucket=bucket&${query}` })).json;
  return report.sets[0]?.versions[0]?.copies.map(({ state }) => state);
}

test("a healthy store is safe, and a user without permissions sees only that", async () => {
  const summary = await summaryWhen(({ state }) => state === "safe");
  expect(summary).toMatchObject({
    drives: [],
    builds: [{ version: VERSION, wire: WIRE_VERSIONS, levels: LEVELS }],
    sets: [{ online: 4, writeTolerance: 1, readTolerance: 2 }],
  });
  await root.call("PUT", "add-user", {
    query: "accessKey=ann",
    sealed: { secretKey: "ann-secret", policy: "readwrite" },
  });
  const ann = new AdminClient(s3, "ann", "ann-secret");
  expect(Object.keys((await ann.call("GET", "sherd/summary")).json)).toEqual(["state"]);
  expect((await ann.call("GET", "sherd/inspect", { query: "bucket=bucket&key=large" })).status).toBe(403);
});

test("--version names the release on its first line, then the commit and the versions", async () => {
  const [first, ...rest] = (await sherd("--version")).text.split("\n");
  expect(first).toBe(`sherd version ${VERSION}`);
  expect(rest.join("\n")).toMatch(/^commit \S+\nwire [\d-]+, feature level [\d-]+, drive format 3\n$/);
});

test("drives on one file system count it once, and are said to fail together", async () => {
  const { blocks, bsize } = statfsSync(s3.root);
  const summary = await summaryWhen(
    ({ space, state, notes }) => space?.objectBytes === 1_000_000 && state === "safe" && notes.length > 0,
  );
  expect(summary.usableBytes).toBeLessThanOrEqual((blocks * bsize) / 2);
  expect(summary.sets[0]?.diskTolerance).toBe(0);
  expect(summary.notes[0]).toBe("These 4 drives are one disk: if it fails, all data is lost.");

  const { pools } = (await root.call("GET", "info")).json;
  expect(pools[0][0].rawCapacity).toBeLessThanOrEqual(blocks * bsize);

  const drives: DriveDetails[] = (await root.call("GET", "sherd/drives")).json;
  expect(drives.map(({ position }) => position)).toEqual([0, 1, 2, 3]);
});

test("a stuck queue is shown with the age of its oldest item, and makes the exit code 1", async () => {
  await using hook = new WebhookReceiver();
  hook.respond = (entry) => (entry.isPoison === true ? 500 : 200);
  const folder = join(s3.root, "queues", "minio-http-audit-siem");
  const file = join(folder, "entry.http.log");
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, '{"isPoison":true}\n');
  const queued = new Date(Date.now() - 5 * 86_400_000 - 60_000);
  utimesSync(file, queued, queued);

  const target = `audit_webhook:siem endpoint=${hook.url} queue_dir=${join(s3.root, "queues")}`;
  expect((await root.call("PUT", "set-config-kv", { sealed: target })).status).toBe(200);
  await summaryWhen(({ stuckQueues }) => stuckQueues.length > 0);

  const { code, text } = await sherd("status");
  expect(code).toBe(1);
  expect(text).toMatch(/audit target audit-siem is stuck with \d+ lines?, the oldest for 120 h.* Last error: /);

  hook.respond = () => 200;
  await root.call("DELETE", "del-config-kv", { sealed: "audit_webhook:siem" });
  await summaryWhen(({ stuckQueues }) => stuckQueues.length === 0);
});

test("events, the quarantine and the traffic by bucket need permissions, and refuse bad parameters", async () => {
  await root.call("PUT", "add-user", {
    query: "accessKey=bob",
    sealed: { secretKey: "bob-secret-key", status: "enabled" },
  });
  const bob = new AdminClient(s3, "bob", "bob-secret-key");
  for (const path of ["sherd/drives", "sherd/events", "sherd/quarantine", "sherd/bucket-traffic"])
    expect([(await bob.call("GET", path)).status, (await root.call("GET", path)).status]).toEqual([403, 200]);
  expect((await root.call("GET", "sherd/events", { query: "limit=1001" })).status).toBe(400);
  expect((await root.call("GET", "sherd/bucket-traffic", { query: "seconds=700000" })).status).toBe(400);
});

test("sherd upgrade shows the level and the release, and only admin:ServerUpdate may finish", async () => {
  const text = expect.stringMatching(
    /supports feature level 1\n\nThe store is at feature level 1; nothing to finish\n$/,
  );
  expect(await sherd("upgrade", "finish")).toEqual({ code: 0, text });

  await root.call("PUT", "add-user", {
    query: "accessKey=eve",
    sealed: { secretKey: "eve-secret", status: "enabled" },
  });
  const eve = new AdminClient(s3, "eve", "eve-secret");
  expect((await eve.call("GET", "sherd/upgrade")).status).toBe(403);

  await root.call("PUT", "set-user-or-group-policy", { query: "policyName=diagnostics&userOrGroup=eve&isGroup=false" });
  expect((await eve.call("GET", "sherd/upgrade")).json).toMatchObject({ level: 1, next: 1 });
  expect((await eve.call("POST", "sherd/upgrade/finish")).status).toBe(403);
});

test("inspect finds missing and corrupt shards, and repairs nothing", async () => {
  await waitFor("the slowest drive", async () => (await copiesOf("key=large"))?.every((state) => state === "ok"));
  const intact = await sherd("inspect", "--json", "bucket/large");
  expect(intact.code).toBe(0);
  expect(intact.text).not.toContain("private");
  const { dataDir } = JSON.parse(intact.text).sets[0].versions[0];
  const part = (drive: string): string => join(s3.root, drive, "bucket/large", dataDir, "part.1");
  rmSync(part("d1"));
  writeFileSync(part("d2"), readFileSync(part("d2")).fill(1, 100, 101));
  expect(await copiesOf("key=large")).toEqual(["missing-shard", "ok", "ok", "ok"]);
  expect(await copiesOf("key=large&deep=true")).toEqual(["missing-shard", "corrupt-shard", "ok", "ok"]);
  expect(await copiesOf("key=absent")).toBeUndefined();
  const damaged = await sherd("inspect", "--deep", "bucket/large");
  expect(damaged).toEqual({ code: 1, text: expect.stringContaining("2 of 4 shards intact, 2 needed") });
});

test("status names the drives that are gone, and both commands and alerts work without a quorum", async () => {
  const remove = (drive: string): void => renameSync(join(s3.root, drive), join(s3.root, `${drive}-gone`));
  await using alerts = new Collector();
  await root.call("PUT", "set-config-kv", { sealed: `alert_webhook:a endpoint=${alerts.url} delay=0` });
  remove("d1");
  const atRisk = await summaryWhen(({ drives }) =>
    drives.some(({ state, reason }) => state === "offline" && reason.includes("does not exist")),
  );
  expect(atRisk).toMatchObject({ state: "at-risk", sets: [{ online: 3, writeTolerance: 0 }] });
  await alerts.find(({ state }) => state === "at-risk");
  await summaryWhen(({ problems }) => problems.some(({ action }) => /^Run `mkdir -p \S+\/d1` and/.test(action)));
  remove("d2");
  remove("d3");
  await summaryWhen(({ state }) => state === "no-read");
  await alerts.find(({ state }) => state === "no-read");

  // Each worker learns of the others' drives at its own time, and any of them may respond.
  const status = await waitFor("status to know all three", async () => {
    const shown = await sherd("status");
    return shown.text.includes("1 of 4 online") && shown;
  });
  expect(status).toEqual({ code: 4, text: expect.stringContaining("reads need 1 more drive") });
  expect(await copiesOf("key=large")).toEqual(["offline", "offline", "offline", "ok"]);
  const info = await waitFor("info to know all three", async () => {
    const { json } = await root.call("GET", "info");
    return json.backend.offlineDisks === 3 && json;
  });
  expect(info).toMatchObject({ buckets: { error: expect.stringContaining("Too few") } });
  expect(JSON.stringify((await root.call("GET", "sherd/events")).json)).toContain("d1");
});
