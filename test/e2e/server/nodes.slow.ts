/** Four processes form one store: any of them serves any request, also while another is dead. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "../../support/node-processes.ts";
import type { S3Client } from "../../support/s3-client.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-nodes-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const LARGE = Buffer.alloc(3_000_000, "large ");

const PUBLIC_METRICS = { MINIO_PROMETHEUS_AUTH_TYPE: "public" };
const SIGNED_BODY = { "x-amz-content-sha256": new Bun.CryptoHasher("sha256").digest("hex") };

/** As `mc admin info` shows them. */
async function serversSeenBy(client: S3Client): Promise<readonly string[]> {
  const { servers } = JSON.parse((await client.call("GET", "/minio/admin/v3/info", { headers: SIGNED_BODY })).text) as {
    readonly servers: readonly { state: string; drives: readonly { path: string; state: string }[] }[];
  };
  const lines = servers.map(({ state, drives }) =>
    [...drives.map((drive) => `${drive.path.split("/").at(-1)} ${drive.state}`), state].join(" "),
  );
  return lines.sort();
}

test("four nodes: one dies and returns, all stop and start, one has another secret, one a foreign drive", async () => {
  await using nodes = await NodeProcesses.create(root, { options: () => ({ env: PUBLIC_METRICS }) });
  await nodes.start(3, 1, 4, 2);
  const statuses = [
    await nodes.client(1).put("/bucket", ""),
    await nodes.client(2).put("/bucket/small", "small"),
    await nodes.client(3).put("/bucket/large", LARGE),
  ].map(({ status }) => status);
  expect(statuses).toEqual([200, 200, 200]);
  expect((await nodes.client(4).get("/bucket/small")).text).toBe("small");
  expect(LARGE.equals((await nodes.client(1).get("/bucket/large")).bytes)).toBe(true);

  expect(nodes.numbers.flatMap((number) => nodes.node(number).warnings())).toEqual([]);

  await nodes.node(3).kill();
  expect(await nodes.said(1, "node not connected", nodes.hostOf(3))).toMatchObject({ level: "warn" });
  expect((await nodes.client(4).get("/bucket/small")).text).toBe("small");
  expect(LARGE.equals((await nodes.client(2).get("/bucket/large")).bytes)).toBe(true);
  expect((await nodes.client(1).put("/bucket/missed", "missed")).status).toBe(200);
  expect((await nodes.client(2).get("/bucket/missed")).text).toBe("missed");
  expect(await serversSeenBy(nodes.client(2))).toEqual([
    "d1 ok online",
    "d2 ok online",
    "d3 offline offline",
    "d4 ok online",
  ]);

  const metrics = await (await fetch(`${nodes.urlOf(2)}/minio/v2/metrics/cluster`)).text();
  const total = (name: string): string | undefined =>
    new RegExp(`^minio_${name}_total\\S* (.*)`, "m").exec(metrics)?.[1];
  expect(["node_drive_online", "node_drive_offline", "cluster_drive_offline"].map(total)).toEqual(["1", "0", "1"]);

  // With a different secret it cannot join the cluster.
  nodes.spawn(3, { env: { SHERD_CLUSTER_SECRET: "another secret" } });
  expect(await nodes.said(3, "node not connected", "cluster secret mismatch")).not.toBeNull();
  const alone = await nodes.client(3).get("/bucket/small");
  expect([alone.status, alone.text]).toEqual([503, expect.stringContaining("the node is starting")]);
  expect(await nodes.node(3).stop()).toBe(0);

  await nodes.start(3);
  expect((await nodes.client(3).get("/bucket/missed")).text).toBe("missed");
  expect(await nodes.said(1, "missed writes replayed", "/d3")).not.toBeNull();

  // One request stops all nodes. Half of them are too few to write; more than half can serve.
  const stop = { query: "action=stop&type=2", headers: SIGNED_BODY };
  const { results } = JSON.parse((await nodes.client(1).call("POST", "/minio/admin/v3/service", stop)).text) as {
    readonly results: readonly object[];
  };
  expect(results).toEqual(nodes.numbers.map((number) => ({ host: `${nodes.hostOf(number)}:${nodes.port}` })));
  expect(await Promise.all(nodes.numbers.map((number) => nodes.node(number).exited()))).toEqual([0, 0, 0, 0]);
  for (const number of [4, 2]) nodes.spawn(number);
  expect(await nodes.said(2, "listening", "")).not.toBeNull();
  expect((await nodes.client(2).put("/bucket/early", "")).status).toBe(503);
  await nodes.start(1);
  expect(await nodes.said(4, "listening", "")).not.toBeNull();
  expect((await nodes.client(4).get("/bucket/missed")).text).toBe("missed");
  expect((await nodes.client(1).put("/bucket/taken", "")).status).toBe(200);

  // The last one comes with a drive of another deployment: it serves with those of the others.
  const format = join(root, "d3/.minio.sys/format.json");
  const text = readFileSync(format, "utf8");
  const { id } = JSON.parse(text) as { readonly id: string };
  writeFileSync(format, text.replace(id, "11111111-1111-4111-8111-111111111111"));
  await nodes.start(3);
  expect(await nodes.said(3, "drive", "it belongs to another deployment")).not.toBeNull();
  expect((await nodes.client(3).get("/bucket/taken")).status).toBe(200);

  // Node 1 has started after others and before one. That and the orderly stops are worth no warning.
  await nodes.node(4).stop();
  expect(await nodes.said(1, "node stopped", nodes.hostOf(4))).not.toBeNull();
  const warnings = await nodes.node(1).stopForWarnings();
  expect(warnings.filter(({ event }) => !/drive|not flushed/.test(event))).toEqual([]);
});

test("a node warns if only its peer sets SHERD_STORAGE_CLASS_RRS, even to the default's value", async () => {
  await using nodes = await NodeProcesses.create(mkdtempSync(join(root, "classes-")), { count: 2 });
  nodes.spawn(1);
  nodes.spawn(2, { env: { SHERD_STORAGE_CLASS_RRS: "EC:1" } });

  expect(await nodes.said(1, "node configuration mismatch", "storage classes")).toMatchObject({
    message: expect.stringMatching(/reduced default here, default, reduced EC:1 there$/),
  });
});
