/** Audit and log webhooks of a real server, and the speed tests of one node. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { AdminClient } from "../../support/admin-client.ts";
import { Collector } from "../../support/collector.ts";
import { KEYS, md5Header, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { fileHolds, filesBelow } from "./drive-files.ts";

const collector = new Collector();
const folder = mkdtempSync(`${tmpdir()}/sherd-audit-`);
let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  const variables = {
    ENABLE: "on",
    ENDPOINT: `${collector.url}/env`,
    AUTH_TOKEN: "token",
    QUEUE_DIR: `${folder}/queue`,
    RETRY_INTERVAL: "50ms",
  };
  const environment = Object.entries(variables).map(([key, value]) => [`MINIO_AUDIT_WEBHOOK_${key}_env`, value]);
  s3 = await startServer(Object.fromEntries(environment), folder);
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
});
afterAll(async () => {
  await s3.stop();
  await collector[Symbol.asyncDispose]();
});

test("audit and log receivers get a test entry, and its caller learns of a failure", async () => {
  const tried = async (sealed: string) => (await root.call("POST", "sherd/test-config", { sealed })).json;
  for (const type of ["audit_webhook", "logger_webhook"]) {
    expect(await tried(`${type}:tried endpoint=${collector.url}/${type}`)).toMatchObject({ ok: true });
    expect((await collector.find((_, path) => path === `/${type}`)).entry.event).toMatch(/test ?event/i);
  }

  const refused = await tried("audit_webhook:tried endpoint=http://127.0.0.1:1/HIDDEN");
  expect(refused).toEqual({ ok: false, message: expect.not.stringContaining("HIDDEN") });
});

test("a request has an entry with MinIO's fields and without secrets", async () => {
  const answer = await s3.call("PUT", "/bucket/a%20b", {
    body: "hi",
    query: "x=1&api-token=HIDDEN",
    headers: { cookie: "HIDDEN" },
  });
  const { entry, headers } = await collector.find(
    ({ requestID }) => requestID === answer.headers.get("x-amz-request-id"),
  );
  expect(entry).toMatchObject({
    ...{ version: "1", trigger: "incoming", remotehost: "127.0.0.1", requestPath: "/bucket/a b", accessKey: KEYS.user },
    api: { name: "PutObject", bucket: "bucket", object: "a b", status: "OK", statusCode: 200, rx: 2 },
    requestQuery: { x: "1" },
  });
  expect(JSON.stringify(entry)).not.toMatch(/HIDDEN|Signature=[0-9a-f]/);
  expect([headers.get("authorization"), headers.get("x-minio-deployment-id")]).toEqual(["token", entry.deploymentid]);
});

test("entries name denied requests, deleted keys and expired versions", async () => {
  await s3.call("GET", "/bucket/private", { anonymous: true });
  expect((await collector.find(({ api }) => api.object === "private")).entry.error).toBe("AccessDenied");
  const keys = "<Delete><Object><Key>one</Key></Object></Delete>";
  await s3.call("POST", "/bucket", { query: "delete", body: keys, headers: md5Header(keys) });
  const deleted = await collector.find(({ api }) => api.name === "DeleteMultipleObjects");
  expect(deleted.entry.api.objects).toEqual([{ objectName: "one" }]);
  const rule =
    "<ID>all</ID><Status>Enabled</Status><Filter/><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
  const body = `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`;
  await s3.call("PUT", "/bucket", { query: "lifecycle", body, headers: md5Header(body) });
  const expired = await collector.find(({ event }) => event === "ilm:expiry");
  expect(expired.entry).toMatchObject({ api: { object: "a b" }, tags: { "ilm-rule-id": "all" } });
});

test("targets are set and corrected without a restart, and keep their backlog", async () => {
  const set = async (line: string) =>
    expect((await root.call("PUT", "set-config-kv", { sealed: line })).status).toBe(200);
  await set(`logger_webhook:log endpoint=${collector.url}/log`);
  await set("audit_webhook:late endpoint=http://127.0.0.1:1/secret-path");
  const offline = await collector.find(({ event }, path) => path === "/log" && event === "log target offline");
  expect(JSON.stringify(offline.entry)).not.toContain("secret-path");
  await s3.call("GET", "/bucket/while-wrong");
  await set(`audit_webhook:late endpoint=${collector.url}/late`);
  await collector.find(({ api }, path) => path === "/late" && api.object === "while-wrong");
  expect((await root.call("GET", "info")).json.services.logger).toEqual([
    { "logger-log": { status: expect.any(String) } },
  ]);
});

test("entries in queue_dir survive kill -9 [slow]", async () => {
  collector.isUp = false;
  await s3.call("GET", "/bucket/before-crash");
  const hasEntry = (path: string): boolean => path.endsWith(".jsonl") && fileHolds(path, "before-crash");
  await waitFor("the entry in the queue directory", () => filesBelow(`${folder}/queue`).some(hasEntry));
  await s3.restart();
  collector.isUp = true;
  await collector.find(({ api }, path) => path === "/env" && api.object === "before-crash");
});

test("the speed tests report rates and leave nothing behind", async () => {
  const drives = (await root.call("POST", "speedtest/drive", { query: "blocksize=65536&filesize=131072" })).json;
  expect(drives.drivePerf.length).toBe(4);
  // A file system without direct I/O refuses the test.
  for (const { error, writeThroughput } of drives.drivePerf)
    expect(writeThroughput > 0 || /EINVAL/.test(error)).toBe(true);
  expect(readdirSync(`${folder}/d1/.minio.sys`).join()).not.toContain("speed");
  const objects = (await root.call("POST", "speedtest", { query: "size=300000&concurrent=2&duration=50ms" })).json;
  expect(objects).toMatchObject({ servers: 1, disks: 4, PUTStats: { servers: [{ err: "" }] } });
  expect(
    Math.min(objects.PUTStats.throughputPerSec, objects.GETStats.throughputPerSec, objects.GETStats.ttfb.max),
  ).toBeGreaterThan(0);
  const refusals = [
    ["speedtest/net", ""],
    ["speedtest/drive", "blocksize=5000&filesize=10000"],
    ["speedtest", "size=1&bucket=bucket"],
  ] as const;
  const statuses = await Promise.all(
    refusals.map(async ([path, query]) => (await root.call("POST", path, { query })).status),
  );
  expect(statuses).toEqual([501, 400, 400]);
  expect((await s3.call("GET", "/")).text).not.toContain("speed-test");
});
