/**
 * The console in Chromium against a real server: what it costs while nobody uses it, how soon it appears, and how it
 * behaves with a million keys in one folder, with 10,000 buckets, users and policies, and with 10,000 small uploads.
 * `SHERD_BIN=dist/sherd bun bench/macro/console.ts [--only idle,open,keys,many,files] [--keys N] [--count N]`
 */
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Page } from "playwright-core";
import { zipped } from "#api/admin/zip-archive.ts";
import { mapLimit } from "#base/core/map-limit.ts";
import { button, ConsoleHarness, link, sees, WITH_CONSOLE } from "../../test/e2e/console/harness.ts";
import { SECRET, ServerProcess, USER } from "../../test/support/server-process.ts";
import { writeIndexes } from "./indexed-drives.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "idle,open,keys,many,files" },
    keys: { type: "string", default: "1000000" },
    count: { type: "string", default: "10000" },
  },
});
const COUNT = Number(values.count);
const NUMBERS = Array.from({ length: COUNT }, (_, i) => i);
const REPEATS = 5;

const median = (all: readonly number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1] ?? Number.NaN;
const report = (what: string, value: number, unit: string) =>
  console.log(`${what.padEnd(58)} ${value.toFixed(value < 100 ? 1 : 0).padStart(8)} ${unit}`);

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now();
  await work();
  report(what, performance.now() - beganMs, "ms");
}

/** Resolves to the page's own time at the first frame that has an element. It polls once a frame. */
function painted(page: Page, selector: string): Promise<number> {
  return page.evaluate(`new Promise(function poll(done) { requestAnimationFrame(() =>
    document.querySelector(${JSON.stringify(selector)}) ? done(performance.now()) : poll(done)) })`);
}

async function idle(web: ConsoleHarness): Promise<void> {
  report(
    "the browser application in the executable",
    statSync(join(import.meta.dir, "../../build/console.zip")).size / 1000,
    "KB",
  );
  const runs: { browser: string; ms: number; mebibytes: number }[] = [];
  for (let i = 0; i <= 2 * REPEATS; i++) {
    const [browser, beganMs] = [i % 2 === 0 ? "off" : "on", performance.now()];
    const server = await ServerProcess.start({
      cwd: web.folder,
      endpoints: ["./idle{1...4}"],
      env: { MINIO_BROWSER: browser },
    });
    const ms = performance.now() - beganMs;
    await Bun.sleep(1000);
    if (i > 0) runs.push({ browser, ms, mebibytes: server.memory().resident / 2 ** 20 }); // the first start formats
    await server.stop();
  }
  for (const [browser, all] of Map.groupBy(runs, (run) => run.browser)) {
    report(`start, console ${browser}`, median(all.map(({ ms }) => ms)), "ms");
    report(`idle memory, console ${browser}`, median(all.map(({ mebibytes }) => mebibytes)), "MiB");
  }
}

async function open(web: ConsoleHarness): Promise<void> {
  await web.s3("PUT", "/first");
  const [forms, lists] = [[] as number[], [] as number[]];
  for (let i = 0; i < REPEATS; i++) {
    const page = await web.open("/", { as: null });
    await painted(page, "#sign-in:not([hidden])");
    await page.locator("#name").pressSequentially(USER, { delay: 50 });
    await page.locator("#secret").fill(SECRET);
    forms.push(await page.evaluate(`performance.getEntriesByName("first-contentful-paint")[0].startTime`));
    const clickedMs = await page.evaluate<number>(`document.querySelector("#submit").click(), performance.now()`);
    lists.push((await painted(page, ".rows tbody a")) - clickedMs);
    await web.closePages();
  }
  report("sign-in form painted, empty cache", median(forms), "ms");
  report("buckets painted after the click", median(lists), "ms");
}

async function keys(web: ConsoleHarness): Promise<void> {
  await web.s3("PUT", "/listed");
  await web.server.stop();
  await writeIndexes(
    [1, 2, 3, 4].map((i) => join(web.folder, `d${i}`)),
    Number(values.keys),
    new Map(),
    1,
  );
  web.server = await ServerProcess.start({ cwd: web.folder, env: WITH_CONSOLE });
  const page = await web.open("/buckets/listed/");
  await link(page, "prefix-000/").waitFor();
  await timed(`first rows of ${values.keys} keys in one folder`, async () => {
    await page.evaluate(`location.hash += "prefix-000/"`);
    await painted(page, `.rows a[href*="open="]`);
  });
  await timed("loading 50,000 rows by scrolling", () =>
    page.evaluate(`new Promise(function step(done) {
      document.querySelector(".scroll").scrollTop = 1e9;
      requestAnimationFrame(() => document.querySelector(".list .foot") ? done() : step(done)) })`),
  );
  for (const rows of [3, 100]) {
    const ms = await page.evaluate<number>(`new Promise((done) => {
      const [list, began] = [document.querySelector(".scroll"), performance.now()];
      (function step(frame) {
        list.scrollTop = frame * ${rows} * 36;
        requestAnimationFrame(() => frame === 180 ? done(performance.now() - began) : step(frame + 1)) })(1) })`);
    report(`scrolling through them, ${rows} rows a frame`, 180_000 / ms, "frames/s");
  }
  report(
    "memory of the page's scripts",
    (await page.evaluate<number>("performance.memory.usedJSHeapSize")) / 1e6,
    "MB",
  );
  const last = `object-${String(Number(values.keys) - 1).padStart(9, "0")}`;
  await timed("the last key, by typing its name", async () => {
    await page.getByLabel("Name starts with").fill(last);
    await painted(page, `.rows a[href*="open=${last}"]`);
  });
}

async function many(web: ConsoleHarness): Promise<void> {
  const each = (prefix: string, value: (i: number) => object) =>
    JSON.stringify(Object.fromEntries(NUMBERS.map((i) => [`${prefix}-${i}`, value(i)])));
  const files = {
    policies: each("policy", (i) => ({
      Version: "2012-10-17",
      Statement: [{ Effect: "Allow", Action: ["s3:*"], Resource: [`arn:aws:s3:::bucket-${i}/*`] }],
    })),
    users: each("user", () => ({ secretKey: SECRET, status: "enabled" })),
    user_mappings: each("user", (i) => ({ version: 1, policy: `policy-${i}` })),
  };
  const body = zipped(new Map(Object.entries(files).map(([name, text]) => [`iam-assets/${name}.json`, text])));
  await timed("(importing users and policies)", () => web.s3("PUT", "/minio/admin/v3/import-iam", { body }));
  await timed("(creating buckets)", () => mapLimit(NUMBERS, 16, (i) => web.s3("PUT", `/bucket-${i}`)));
  const page = await web.open("/links");
  for (const [route, name] of [
    ["buckets", "bucket"],
    ["users", "user"],
    ["policies", "policy"],
  ]) {
    await timed(`${COUNT} ${route}: a fresh tab`, async () => {
      await page.goto("about:blank");
      await page.goto(`${web.url}#/${route}`);
      await painted(page, ".rows tbody a");
    });
    await timed(`${COUNT} ${route}: filtering`, async () => {
      await page.getByRole("searchbox").fill(`${name}-${COUNT - 1}`);
      await painted(page, `.rows a[href*="${name}-${COUNT - 1}"]`);
    });
  }
  await timed("the editor of one of these policies", async () => {
    await link(page, `policy-${COUNT - 1}`).click();
    await page.getByLabel("Policy document").waitFor();
  });
  await timed("the form for a new user", async () => {
    await page.evaluate(`location.hash = "/users"`);
    await button(page, "Create user").click();
    await page.getByLabel("policy-1", { exact: true }).waitFor();
  });
}

async function files(web: ConsoleHarness): Promise<void> {
  const folder = join(web.folder, "small");
  mkdirSync(folder);
  for (const i of NUMBERS) writeFileSync(join(folder, `${i}.txt`), String(i));
  await web.s3("PUT", "/small");
  const page = await web.open("/buckets/small/");
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, "Choose a folder").click()]);
  await timed(`uploading a folder of ${COUNT} small files`, async () => {
    await chooser.setFiles(folder);
    await sees(page, `Uploaded ${COUNT.toLocaleString("en")} files`);
  });
}

for (const part of [idle, open, keys, many, files].filter(({ name }) => values.only.split(",").includes(name))) {
  const web = new ConsoleHarness();
  try {
    await web.start(part === many || part === files ? { endpoints: ["./drive"] } : {});
    await part(web);
  } finally {
    await web.stop();
  }
}
