/** A clock that jumps hides nothing and removes nothing, and every new object gets the date that the clock shows. */

import { afterEach, beforeEach, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { FROM_SOURCES } from "../../support/program.ts";
import {
  type Answer,
  beginUpload,
  enableVersioning,
  KEYS,
  type Options,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";

const DAY_MS = 86_400_000;
const RULE = "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>";

let s3: S3Server;
let aheadMs = 0;

beforeEach(async () => {
  aheadMs = 0;
  s3 = await startServer({
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "shifted-clock.ts")}`,
    SHERD_DEBUG: "on",
    SHERD_SCANNER_SPEED: "fastest",
    SHERD_SCANNER_INTERVAL: "1s",
  });
});
afterEach(() => s3.stop());

function call(method: string, path: string, options: Options = {}): Promise<Answer> {
  return s3.call(method, path, { ...options, dateMs: Date.now() + aheadMs });
}

async function restart(days: number): Promise<void> {
  aheadMs = days * DAY_MS;
  writeFileSync(join(s3.root, "ahead"), String(aheadMs));
  await s3.restart();
}

/** By how many days each listed version is dated ahead of the true time. */
async function daysAhead(bucket: string): Promise<number[]> {
  const dates = texts((await call("GET", bucket, { query: "versions" })).text, "LastModified");
  return dates.map((date) => Math.round((Date.parse(date) - Date.now()) / DAY_MS) || 0);
}

async function sherd(...words: string[]): Promise<{ code: number; text: string }> {
  const env = {
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "shifted-clock.ts")}`,
    SHERD_ROOT_USER: KEYS.user,
    SHERD_ROOT_PASSWORD: KEYS.secret,
  };
  const run = Bun.spawn([...FROM_SOURCES, ...words, `http://${s3.host}:${s3.port}`], { cwd: s3.root, env });
  return { text: await run.stdout.text(), code: await run.exited };
}

test("after a long standstill, accepting the clock expires only what is really old", async () => {
  await call("PUT", "/backups");
  await call("PUT", "/backups", {
    query: "lifecycle",
    body: `<LifecycleConfiguration>${RULE}</LifecycleConfiguration>`,
  });
  await call("PUT", "/backups/first", { body: "x" });

  await restart(360);
  await call("PUT", "/backups/second", { body: "x" });
  expect(await daysAhead("/backups")).toEqual([0, 360]);
  expect((await call("GET", "/minio/admin/v3/sherd/summary")).text).toContain("sherd clock");

  const shown = await sherd("clock");
  expect([shown.code, shown.text.match(/"(first|second)"/g)]).toEqual([1, ['"first"']]);
  expect((await call("GET", "/backups/first")).status).toBe(200);

  expect((await sherd("clock", "--accept")).code).toBe(0);
  expect(texts((await call("GET", "/backups")).text, "Key")).toEqual(["second"]);
  expect((await call("GET", "/minio/admin/v3/sherd/summary")).text).not.toContain("sherd clock");
});

test("after a start with a fast clock, new keys get the true date, and versions keep their order", async () => {
  await call("PUT", "/bucket");
  await enableVersioning(s3, "bucket");
  await restart(30);
  await call("PUT", "/bucket/a", { body: "during" });

  // The drives raise the stamps of all keys only from the second start on.
  for (const key of ["b", "c"]) {
    await restart(0);
    for (const body of ["old", "new"]) await call("PUT", `/bucket/${key}`, { body });
  }
  await call("PUT", "/bucket/a", { body: "new" });

  expect(await daysAhead("/bucket")).toEqual([30, 30, 0, 0, 0, 0]);
  for (const key of ["a", "b", "c"]) expect((await call("GET", `/bucket/${key}`)).text).toBe("new");
  await call("DELETE", "/bucket/c");
  expect((await call("GET", "/bucket/c")).status).toBe(404);
});

test("a clock that is weeks behind makes no object older, until it is accepted", async () => {
  await call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule>";
  const body = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  await call("PUT", "/bucket", { query: "object-lock", body });

  await restart(-40);
  await call("PUT", "/bucket/a", { body: "x" });
  const until = (await call("HEAD", "/bucket/a")).headers.get("x-amz-object-lock-retain-until-date");
  expect(Math.round((Date.parse(until ?? "") - Date.now()) / DAY_MS)).toBe(30);
  expect((await call("GET", "/minio/admin/v3/sherd/summary")).text).toContain("sherd clock");

  expect((await sherd("clock", "--accept")).code).toBe(0);
  await restart(-40);
  await call("PUT", "/bucket/b", { body: "x" });
  expect(await daysAhead("/bucket")).toEqual([0, -40]);
});

test("a read-only server hides nothing that has become due", async () => {
  await call("PUT", "/bucket");
  await call("PUT", "/bucket", {
    query: "lifecycle",
    body: `<LifecycleConfiguration>${RULE}</LifecycleConfiguration>`,
  });
  await call("PUT", "/bucket/key", { body: "x" });

  aheadMs = 40 * DAY_MS;
  writeFileSync(join(s3.root, "ahead"), String(aheadMs));
  await s3.restart(undefined, { SHERD_READ_ONLY: "on", SHERD_ACCEPT_CLOCK: "on" });
  expect((await call("GET", "/bucket/key")).text).toBe("x");
  expect(texts((await call("GET", "/bucket")).text, "Key")).toEqual(["key"]);
});

test("a clock that is ten years ahead is not followed", async () => {
  await call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await call("PUT", "/plain");
  await call("PUT", "/plain", {
    query: "lifecycle",
    body: `<LifecycleConfiguration>${RULE}</LifecycleConfiguration>`,
  });
  await call("PUT", "/plain/old", { body: "x" });
  const until = new Date(Date.now() + 365 * DAY_MS).toISOString();
  const lock = { "x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": until };
  const version = (await call("PUT", "/bucket/held", { body: "x", headers: lock })).headers.get("x-amz-version-id");
  const upload = { query: `uploadId=${await beginUpload(s3, "/plain/open")}` };

  await restart(3650);
  await s3.logged(/scan finished/);
  expect((await call("GET", "/plain/old")).status).toBe(200);
  expect(texts((await call("GET", "/plain")).text, "Key")).toEqual(["old"]);
  expect((await call("GET", "/plain/open", upload)).status).toBe(200);
  expect((await call("DELETE", "/bucket/held", { query: `versionId=${version}` })).status).toBe(403);
  expect((await call("PUT", "/plain/during", { body: "x" })).status).toBe(200);

  await restart(0);
  await call("PUT", "/plain/after", { body: "x" });
  expect(await daysAhead("/plain")).toEqual([0, 3650, 0]);
});

test("a long weekend raises an alarm only with rules or locks, and delays retention for three days", async () => {
  const summary = async (): Promise<string> => (await call("GET", "/minio/admin/v3/sherd/summary")).text;
  await call("PUT", "/plain");
  await restart(4);
  expect(await summary()).not.toContain("sherd clock");

  await call("PUT", "/bucket", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const until = new Date(Date.now() + 5 * DAY_MS).toISOString();
  const headers = { "x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": until };
  const held = await call("PUT", "/bucket/held", { body: "x", headers });
  const query = `versionId=${held.headers.get("x-amz-version-id")}`;

  await restart(6);
  expect(await summary()).toContain("sherd clock");
  expect((await call("DELETE", "/bucket/held", { query })).text).toContain("does not trust its clock");

  await restart(7);
  expect(await summary()).not.toContain("sherd clock");
  expect((await call("DELETE", "/bucket/held", { query })).status).toBe(204);
});
