/**
 * What /metrics says of requests, during and after them: each figure is what its name says. Source:
 * docs/reference/s3.md §6.2.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect } from "node:net";
import { requestOf, type S3Server, startServer } from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { bareServer, talk } from "../../../unit/base/http/bare-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer({ SHERD_PROMETHEUS_AUTH_TYPE: "public" });
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

/** Value of a series of this node, by its name and the labels that it begins with; absent = 0. */
async function figure(series: string): Promise<number> {
  const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  const line = text.split("\n").find((one) => one.startsWith(series.replace("}", ",")) || one.startsWith(`${series} `));
  return line === undefined ? 0 : Number(line.slice(line.lastIndexOf(" ") + 1));
}
const requests = (name: string, api: string): Promise<number> => figure(`minio_s3_requests_${name}{api="${api}"}`);

test("a request counts as in flight until it ends, with its real bytes, and as canceled if its client leaves", async () => {
  const { head } = requestOf(s3, "PUT", "/bucket/left", { body: "x".repeat(1_000_000), payload: "UNSIGNED-PAYLOAD" });
  const before = await figure("minio_s3_traffic_received_bytes{");
  const socket = connect(s3.port, s3.host, () => socket.write(head + "x".repeat(30_000)));
  await waitFor("the request to begin", async () => (await requests("inflight_total", "putobject")) === 1);
  expect(await requests("canceled_total", "putobject")).toBe(0);
  socket.destroy();
  await waitFor("the cancellation", async () => (await requests("canceled_total", "putobject")) === 1);
  expect(await requests("inflight_total", "putobject")).toBe(0);
  expect(await requests("4xx_errors_total", "putobject")).toBe(0);
  expect((await figure("minio_s3_traffic_received_bytes{")) - before).toBeLessThanOrEqual(30_000);
});

test("the time of a response's first byte stays when the rest is sent", async () => {
  let nowMs = 0;
  const times: number[] = [];
  await using server = bareServer(
    async ({ response }) => {
      const body = response.start(200, [], 3);
      for (const piece of "abc") {
        await body.write(Buffer.from(piece));
        times.push(response.firstByteMs);
      }
      await response.end();
    },
    { elapsedMs: () => ++nowMs },
  );

  expect(await talk(server, "GET / HTTP/1.0\r\n\r\n")).toEndWith("abc");
  expect(times[0]).not.toBeNaN();
  expect(new Set(times).size).toBe(1);
});

test("a download is in flight until its client has read it, and then counts once", async () => {
  await s3.call("PUT", "/bucket/long", { body: Buffer.alloc(32 * 1024 * 1024) });
  const { head } = requestOf(s3, "GET", "/bucket/long", {});
  const socket = connect(s3.port, s3.host, () => socket.write(head));
  await new Promise((resolve) => socket.once("data", resolve));
  socket.pause();
  expect(await requests("inflight_total", "getobject")).toBe(1);

  socket.resume();
  await waitFor("the request to end", async () => (await requests("total", "getobject")) === 1);
  expect(await figure('minio_s3_requests_ttfb_seconds_distribution{api="getobject",le="+Inf"}')).toBe(1);
  expect(await requests("canceled_total", "getobject")).toBe(0);
  socket.destroy();
});

test("refused requests are counted by their reason", async () => {
  const rejected = (): Promise<number[]> =>
    Promise.all(
      ["auth", "header", "timestamp", "invalid"].map((why) => figure(`minio_s3_requests_rejected_${why}_total{`)),
    );
  const before = await rejected();
  await s3.call("GET", "/bucket/k", { keys: { user: "wire-admin", secret: "wrong-secret", region: "us-east-1" } });
  await s3.call("GET", "/bucket/k", { headers: { "x-amz-meta-a": "x".repeat(9000) } });
  await s3.call("GET", "/bucket/k", { dateMs: Date.now() - 3_600_000 });
  await s3.call("GET", "/bucket/%FF");
  expect((await rejected()).map((count, i) => count - (before[i] as number))).toEqual([1, 1, 1, 1]);
});

test("calls of the admin API and STS do not count as S3 requests", async () => {
  await s3.call("GET", "/minio/admin/v3/info");
  await s3.call("POST", "/", { query: "Action=AssumeRole&Version=2011-06-15" });
  const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  expect(text).not.toMatch(/^minio_s3_requests_total\{api="(?:admin|assume|sts)/m);
  expect(await figure('sherd_admin_requests_total{api="admin.info"}')).toBe(1);
  expect(await figure('sherd_admin_requests_total{api="assumerole"}')).toBe(1);
  expect(await figure('sherd_admin_requests_answered_total{api="assumerole",within_seconds="+Inf"}')).toBe(1);
});

test("version 3 shows the same figures by groups, under its own names and labels", async () => {
  const get = (path: string, query = "") => s3.call("GET", `/minio/metrics/v3${path}`, { anonymous: true, query });
  await s3.call("PUT", "/bucket/counted", { body: "x" });
  const { text } = await get("/api");
  const total = /^minio_api_requests_total\{name="PutObject",type="s3",server="[^"]+"\} (\d+)$/m.exec(text)?.[1];
  expect(Number(total)).toBe(await requests("total", "putobject"));
  expect(text).not.toContain("minio_system");
  const all = (await get("/")).text;
  expect(all).toContain('minio_cluster_erasure_set_online_drives_count{pool_id="0",set_id="0"} 4\n');
  for (const name of [
    "cluster_health_drives_count 4",
    "system_memory_total{",
    "system_drive_used_bytes{",
    "system_process_uptime_seconds{",
  ])
    expect(all).toContain(`\nminio_${name}`);
  expect((await get("/bucket/api/bucket")).text).toContain('minio_bucket_api_total{bucket="bucket",name="PutObject"');
  expect((await get("/bucket/api/other")).text.trim()).toBe("");
  expect((await get("/system/drive", "list")).text).toContain("| `minio_system_drive_count` | `gauge` |");
  expect([(await get("/debug/go")).status, (await get("/sys")).status]).toEqual([501, 404]);
});
