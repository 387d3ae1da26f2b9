/** Health and Metrics, while a drive and a node are taken away. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { type History, type HistorySample, SERIES_NAMES } from "#base/observe/history/series.ts";
import type { StatusSummary } from "#base/observe/status/status-summary.ts";
import { evaluateStatus } from "#base/observe/status/status-verdict.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { accepts, form, refuses } from "./forms.ts";
import { button, consoleUrlOf, inspect, link, sees, signIn, useConsole, WITH_CONSOLE } from "./harness.ts";
import { createUser, fill, replaceResponse } from "./operations.ts";

const web = useConsole({ endpoints: ["./d{1...8}"], flags: ["--scrub-days", "0"] }); // a scrub could heal first
const [DAY_MS, TIB] = [86_400_000, 2 ** 40];

/** A store of 350 TiB that has run for months. It has 243 TiB now, grows by one a day, and rebuilds a drive. */
async function pretendMonthsOfUse(page: Page): Promise<void> {
  const progress = { done: 6200, total: 10_000, failed: 0, bytesPerSecond: 2e8, secondsLeft: 18_000 };
  const drive = { endpoint: "./d6", node: "", path: "./d6", pool: 0, set: 0, position: 5, reason: "", progress };
  await replaceResponse(page, "sherd/summary", (real) => ({
    ...real,
    ...{ usedBytes: 243 * TIB, usableBytes: 350 * TIB, drives: [{ ...drive, state: "rebuilding" }] },
    space: { objectBytes: 240 * TIB, parityBytes: 240 * TIB, otherBytes: 6 * TIB, freeBytes: 214 * TIB },
  }));
  await replaceResponse<History>(page, "sherd/history", (real) => {
    const samples = real.series.requests.map((_, i): HistorySample => {
      const requests = 15_000 + 3_000 * Math.sin(i / 30) + 500 * Math.sin(i / 2.3) * Math.sin(i / 7);
      const usedBytes = (243 - (Date.now() - real.fromMs - i * real.stepMs) / DAY_MS) * TIB;
      const kinds = {
        reads: 0.7 * requests,
        writes: 0.2 * requests,
        lists: 900,
        deletes: 300,
        clientErrors: requests / 900,
      };
      const load = { cpuCores: requests / 4e3, memoryBytes: 4e9 + 1e4 * requests, driveLatencyMs: requests / 3e3 };
      const traffic = { sentBytes: 1.4e5 * requests, receivedBytes: 9e8 - 1e4 * requests, firstByteSeconds: 60 };
      return { requests, usedBytes, serverErrors: 0, ...kinds, ...load, ...traffic };
    });
    const series = SERIES_NAMES.map((name) => [name, samples.map((sample) => sample[name] ?? null)]);
    return { ...real, series: Object.fromEntries(series) };
  });
}

test("indexing after a takeover is shown with its progress", async () => {
  const page = await web.open("/health");
  const indexing = [{ endpoint: "./d1", keys: 12_300, keysPerSecond: 310 }];
  await replaceResponse<StatusSummary>(page, "sherd/summary", (real) => ({ ...real, indexing }));

  await page.reload();
  await page.getByText("1 drive, 12,300 keys so far, 310 keys/s").waitFor();
});

test("the health state is visible without a click, and one click shows which drive to replace", async () => {
  await web.s3("PUT", "/photos");
  for (let i = 0; i < 20; i++) await web.s3("PUT", `/photos/${i}.jpg`, { body: "picture" });
  const page = await web.open("/");
  await sees(page, "All drives are healthy");

  renameSync(join(web.folder, "d3"), join(web.folder, "d3-broken"));
  await page.getByRole("link", { name: "1 drive offline" }).click();
  await sees(page.getByRole("region", { name: "What to do" }), /Drive \S*d3 .* is offline/);
  await sees(page, "All data is readable. 1 drive is offline.");
  await page.getByRole("link", { name: /d3: Offline/ }).click();
  await sees(page.getByRole("dialog"), "Set 1, drive 3");
  await button(page, "Close").click();

  renameSync(join(web.folder, "d3-broken"), join(web.folder, "d3"));
  await page.getByRole("heading", { name: "All drives are healthy." }).waitFor();
  await sees(page.getByRole("region", { name: "Recent events" }), /d3/);
});

test("a directory of a trial is lost, downloads go on, and following the advice rebuilds it", async () => {
  const cwd = join(web.folder, "trial");
  mkdirSync(cwd);
  await using server = await ServerProcess.start({ cwd, endpoints: ["./data{1...4}"], env: WITH_CONSOLE });
  const page = await web.open("/health", { url: consoleUrlOf(server) });
  await sees(page, "These 4 drives are one disk: if it fails, all data is lost.");
  await sees(page.getByRole("region", { name: "Capacity" }), "Objects 0 B");
  await inspect(page, "health-one-disk");

  const body = randomBytes(2 ** 20);
  await server.client.put("/photos", "");
  await server.client.put("/photos/a.jpg", body);
  renameSync(join(cwd, "data3"), join(cwd, "gone"));
  const row = page.getByRole("table", { name: "Drives" }).getByRole("row").filter({ hasText: "./data3" });
  await sees(row, "Offline");
  await sees(page, "The next failure stops writes.");
  await sees(page.getByRole("region", { name: "What to do" }), /^mkdir -p \S+\/data3$/);
  expect((await server.client.get("/photos/a.jpg")).bytes.equals(body)).toBe(true);
  await inspect(page, "health-drive-lost");

  mkdirSync(join(cwd, "data3"));
  await page.getByRole("progressbar", { name: "Finished rebuild" }).waitFor();
  await sees(row, "Healthy");
  expect(server.log().filter((line) => line.level === "warn" && /data3/.test(JSON.stringify(line)))).toHaveLength(1);

  for (const drive of ["data1", "data2"]) renameSync(join(cwd, drive), join(cwd, `${drive}-gone`));
  expect((await server.client.get("/photos/a.jpg")).bytes.equals(body)).toBe(true);
  await page.close();
});

test("the capacity forecast takes one click, and a rebuild shows its progress", async () => {
  const page = await web.open("/");
  await pretendMonthsOfUse(page);
  await link(page, "Health").click();
  await sees(page, "+1.00 TiB a day");
  await sees(page, /90 % full around \d+ \w+ \d{4}\./);

  await sees(page, "5 hours left");
  await sees(page, "Healing 1 drive, 62 %");
  await inspect(page, "health");

  await link(page, "Metrics").click();
  await button(page, "7 days").click();
  await sees(page, "Each point is the mean of 30 minutes");
  expect(await page.getByRole("region", { name: "Requests" }).locator("path.c").getAttribute("d")).toBe("");
  await inspect(page, "metrics");
  await button(page, "Memory as a table").click();
  await sees(page.getByRole("dialog"), "minio_node_process_resident_memory_bytes");
  await button(page, "Close").click();

  await web.s3("PUT", "/busy");
  await web.s3("PUT", "/busy/a", { body: "text" });
  await button(page, "1 day").click();
  await link(page.getByRole("table", { name: "Buckets" }), "busy").click();
  await button(page, "Memory as a table").waitFor({ state: "detached" });
  await button(page, "Requests as a table").click();
  await sees(page.getByRole("dialog"), "minio_bucket_requests_total");
});

test("a node that is taken away is named, and the others go on reporting", async () => {
  await using nodes = await NodeProcesses.create(join(web.folder, "nodes"), {
    drivesEach: 2,
    options: () => ({ env: WITH_CONSOLE }),
  });
  await nodes.start(...nodes.numbers);
  const page = await web.open("/health", { url: consoleUrlOf(nodes.node(1)) });
  const table = page.getByRole("table", { name: "Nodes" });
  const rowOf = (number: number) => table.getByRole("row").filter({ hasText: `${nodes.hostOf(number)}:` });
  await sees(rowOf(3), "2 of 2");

  await nodes.node(3).kill();
  await sees(page, "All data is readable. 1 node is offline.");
  await sees(page, "These 8 drives are one disk");
  await sees(page, `Node ${nodes.hostOf(3)}:${nodes.port} is offline, with 2 drives.`);
  await sees(rowOf(3), /Offline since \w+ at/);
  await page
    .getByRole("link", { name: `${nodes.hostOf(3)}:${nodes.port}: Node offline` })
    .nth(1)
    .waitFor();
  await inspect(page, "health-node-offline");

  await Promise.all([nodes.node(2).kill(), nodes.node(4).kill()]);
  // No session can be verified or stored now, and still root must be able to see what has failed.
  await button(page, "Sign in as root").click();
  await signIn(page, USER, SECRET);
  await sees(page, "Reads fail on pool 1, set 1");
  await sees(rowOf(4), "0 of 2");

  await nodes.node(1).kill();
  await sees(page, "The state of the data is not known");
  await sees(page, "This may be out of date.");
});

test("without the permission, only the state is shown", async () => {
  const page = await web.open("/health", { as: await createUser(web, "reader", "readonly") });
  await sees(page, "You need the permission admin:ServerInfo.");
  await sees(page.locator(".state"), /^All data is/);
  expect(await link(page, "Metrics").count()).toBe(0);
});

test("of 64 sets, those in trouble come first, and the others are folded by pool", async () => {
  const page = await web.open("/");
  await replaceResponse<StatusSummary>(page, "sherd/summary", (real) => {
    const healthy = { drives: 16, parity: 4, online: 16, rebuilding: 0, writeTolerance: 4, readTolerance: 4 };
    const weak = { ...healthy, online: 15, writeTolerance: 3, readTolerance: 3 };
    const sets = Array.from({ length: 64 }, (_, i) => ({ ...(i > 57 ? weak : healthy), pool: i >> 5, set: i % 32 }));
    const drives = sets.slice(58).map(({ pool, set }) => ({
      ...{ pool, set, position: 3, endpoint: `/mnt/d${set}`, path: `/mnt/d${set}`, node: "" },
      ...{ state: "offline" as const, reason: "", progress: null },
    }));
    const facts = { ...real, sets, drives, usedBytes: 0, sharedDisks: [] };
    return { ...facts, ...evaluateStatus(facts) };
  });
  await link(page, "Health").click();
  await sees(page, "Pool 1 32 more sets, all healthy");
  const titles = page.getByRole("region", { name: "Erasure sets" }).getByRole("heading");
  expect(await titles.allTextContents()).toEqual([27, 28, 29, 30].map((set) => `Pool 2, set ${set}`));
  await inspect(page, "health-64-sets");
  await page.getByText("28 more sets, 2 not healthy").click();
  await sees(page, "Pool 2, set 26");
  await button(page, "Show all 6").click();
  await sees(page, "Drive /mnt/d31 (pool 2, set 32) is offline.");
});

/** Overwrites the start of an object's shard on this many drives. */
async function corrupt(path: string, drives: number): Promise<void> {
  const shards = () => [...new Bun.Glob(`d?${path}/*/part.1`).scanSync({ cwd: web.folder, absolute: true })];
  // A write is acknowledged before the slowest drives have it.
  await waitFor("all shards", () => shards().length >= 8);
  for (const file of shards().slice(0, drives)) writeFileSync(file, randomBytes(64), { flag: "r+" });
}

// Last, because the store does not recover from it.
test("a speed test runs, damage is healed by hand, and what cannot be healed is listed", async () => {
  await web.s3("PUT", "/scans");
  for (const key of ["a b.tif", "lost.tif"])
    await web.s3("PUT", `/scans/${key.replace(" ", "%20")}`, { body: randomBytes(2 ** 21) });
  await corrupt("/scans/a b.tif", 1);
  await corrupt("/scans/lost.tif", 5);
  const quarantined = join(web.folder, "d1/.minio.sys/sherd/quarantine/00112233aabbccdd");
  mkdirSync(quarantined, { recursive: true });
  writeFileSync(join(quarantined, "xl.meta"), "XL2 ");
  const version = { bucket: "scans", path: "half.tif", versionId: "null", movedNs: "1700000000000000000" };
  writeFileSync(join(quarantined, "version.json"), JSON.stringify({ version: 1, ...version }));

  const page = await web.open("/health");
  await button(page, "Speed test").click();
  await page.evaluate(`document.querySelector("form select").add(new Option("Too large", 2 ** 40))`);
  await page.getByLabel("Object size").selectOption("Too large");
  await refuses(page, "speed-test", /size must be/);
  await page.getByLabel("Object size").selectOption("4.00 KiB");
  await page.getByLabel("Duration").selectOption("1 second");
  await accepts(page, "speed-test", () => page.getByRole("table", { name: "Results" }).getByText("Read").isVisible());
  await inspect(page, "speed-test");
  await button(form(page, "speed-test"), "Close").click();

  await button(page, "Check and heal").click();
  await fill(page, { "Bucket, folder or object": "no-such-bucket" });
  await refuses(page, "check-and-heal", "does not exist");
  await fill(page, { "Bucket, folder or object": "scans" });
  await accepts(page, "check-and-heal", () => page.getByText("Finished", { exact: true }).isVisible());
  await sees(page.getByRole("table", { name: "Findings" }), "scans/lost.tif");
  const { sets } = (await web.admin.call("GET", "sherd/inspect", { query: "bucket=scans&key=a%20b.tif&deep=true" }))
    .json;
  expect(sets[0].versions[0].copies).toMatchObject(Array(8).fill({ state: "ok" }));
  await inspect(page, "heal");
  await button(form(page, "check-and-heal"), "Close").click();

  await button(page, "Show lost versions").click();
  await link(page, "scans/lost.tif").waitFor();
  await button(page, "Close").click();
  await button(page, "Show quarantine").click();
  await sees(page.getByRole("row").filter({ hasText: "scans/half.tif" }), "00112233aabbccdd");
  await inspect(page, "quarantine");
});
