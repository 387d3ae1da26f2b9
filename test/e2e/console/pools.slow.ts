/** Pools: a rebalance, a drain and a resize, each to its end. */
import { afterAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MountedDrive, mountRefusal } from "../../support/mounted-drive.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { accepts, refuses } from "./forms.ts";
import { button, consoleUrlOf, inspect, link, sees, useConsole, WITH_CONSOLE } from "./harness.ts";

const MIB = 2 ** 20;
const LIMIT = "Speed limit for each set";
const web = useConsole({ endpoints: ["./old{1...4}", "./new{1...4}"] });

const folder = mkdtempSync(join(tmpdir(), "sherd-rebalance-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("pools on one disk need no rebalance, and one of them is drained to its end", async () => {
  await web.s3("PUT", "/videos");
  const body = randomBytes(200_000);
  await Promise.all(Array.from({ length: 40 }, (_, i) => web.s3("PUT", `/videos/${i}`, { body })));
  await web.admin.call("POST", "pools/bandwidth", { query: "bytes=1" });
  const page = await web.open("/pools");

  await button(page, "Rebalance").click();
  await refuses(page, "rebalance", "Nothing needs to move");
  await button(page, "Cancel").click();

  const first = page.getByRole("region", { name: "Pool 1" });
  await button(first, "Drain").click();
  await accepts(page, "drain-pool", () => first.getByRole("progressbar", { name: "Drain of pool 1" }).isVisible());
  await sees(first, /\d+ versions? \(/);
  const limits = await page.getByLabel(LIMIT).locator("option").allTextContents();
  expect(limits.join()).toBe("1 B/s,1 MiB/s,10 MiB/s,50 MiB/s,100 MiB/s,200 MiB/s,500 MiB/s,1 GiB/s,None");
  await inspect(page, "pools");

  await button(page.getByRole("region", { name: "Pool 2" }), "Drain").click();
  await refuses(page, "drain-pool", "No open pool would be left");
  await button(page, "Cancel").click();

  await page.getByLabel(LIMIT).selectOption("None");
  await sees(first, "This pool is empty");
  expect((await web.s3("GET", "/videos/7")).body.equals(body)).toBe(true);
  await link(page, "Health").click();
  await sees(page.getByRole("region", { name: "Recent events" }), /started to drain pool 1/);
});

test.skipIf(mountRefusal() !== null)("a rebalance runs to its end (needs mounts)", async () => {
  mkdirSync(join(folder, "cwd"));
  using old = new MountedDrive(join(folder, "old"), 512 * MIB);
  using added = new MountedDrive(join(folder, "added"), 4096 * MIB);
  const endpoints = [`${old.folder}/d{1...4}`, `${added.folder}/d{1...4}`];
  const options = { cwd: join(folder, "cwd"), env: WITH_CONSOLE };
  const body = randomBytes(4 * MIB);
  {
    await using alone = await ServerProcess.start({ ...options, endpoints: endpoints.slice(0, 1) });
    await alone.client.put("/videos", "");
    for (let i = 0; i < 12; i++) expect((await alone.client.put(`/videos/${i}`, body)).status).toBe(200);
    expect(await alone.stop()).toBe(0);
  }
  await using both = await ServerProcess.start({ ...options, endpoints });
  const page = await web.open("/pools", { url: consoleUrlOf(both) });

  await button(page, "Rebalance").click();
  await accepts(page, "rebalance", () => both.log().some(({ event }) => event === "rebalance started"));
  await sees(page, /The rebalance has finished: [1-9]\d* versions?/);
  await both.until(({ event }) => event === "rebalance finished");
  expect((await both.client.get("/videos/7")).bytes.equals(body)).toBe(true);
  await page.close();
});

test("a resize shows its progress and its end, and no order that would contradict it", async () => {
  const cwd = join(folder, "resize");
  for (const drive of [1, 2, 3, 4]) mkdirSync(`${cwd}/d${drive}`, { recursive: true });
  const flags = ["--allow-root-drive"];
  const body = randomBytes(200_000);
  {
    await using alone = await ServerProcess.start({ cwd, flags, endpoints: ["./d1"] });
    await alone.client.put("/videos", "");
    for (let i = 0; i < 40; i++) expect((await alone.client.put(`/videos/${i}`, body)).status).toBe(200);
    expect(await alone.stop()).toBe(0);
  }

  const env = { ...WITH_CONSOLE, SHERD_RESIZE_FROM: "./d1", SHERD_MOVE_BANDWIDTH: "1KiB" };
  await using grown = await ServerProcess.start({ cwd, flags, env });
  const page = await web.open("/health", { url: consoleUrlOf(grown) });
  const card = page.getByRole("region", { name: "Resize" });
  await card.getByRole("progressbar", { name: "Progress of the resize" }).waitFor();
  await inspect(page, "resize-health");

  await link(card, "Pools").click();
  await page.getByRole("region", { name: "Pool 2" }).waitFor();
  await sees(card, "From ./d1 to ./d{1...4}");
  expect(await page.getByRole("button", { name: /drain|rebalanc/i }).count()).toBe(0);
  await inspect(page, "resize-pools");

  await page.getByLabel(LIMIT).selectOption("None");
  await sees(card, "The old layout is removed at the next stop or start");
  expect(await page.getByText("Remove it from the command line").count()).toBe(0);
  await link(page, "Health").click();
  await sees(page.getByRole("region", { name: "Recent events" }), "The resize has finished");
  await page.close();
});
