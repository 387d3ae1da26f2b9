/** Trace, log, audit, status, inspect and speed tests over two pools of two nodes each, and with one node dead. */
import { expect, test } from "bun:test";
import { AdminClient } from "../../support/admin-client.ts";
import { AdminStream } from "../../support/admin-stream.ts";
import { Collector } from "../../support/collector.ts";
import { callAt } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { TestCluster } from "./test-cluster.ts";

test("any node shows what all nodes do, and a dead one stops nothing", async () => {
  await using cluster = await TestCluster.start({ pools: 2, drivesEach: 2 });
  await using collector = new Collector();
  const { nodes } = cluster;
  const at = { host: nodes.hostOf(1), port: nodes.port };
  const nameOf = (number: number): string => `${nodes.hostOf(number)}:${nodes.port}`;
  const admin = new AdminClient(
    { call: (method, path, options = {}) => callAt(at, method, path, options) },
    USER,
    SECRET,
  );
  const keys = { user: USER, secret: SECRET, region: "" };
  const stateIs = (wanted: string) =>
    waitFor(`the state ${wanted}`, async () => {
      const { json } = await admin.call("GET", "sherd/summary");
      return json.state === wanted && json;
    });
  expect(await stateIs("safe")).toMatchObject({ nodes: { online: 4, all: 4 }, sets: [{ pool: 0 }, { pool: 1 }] });

  await admin.call("PUT", "set-config-kv", { sealed: `audit_webhook:a endpoint=${collector.url}` });
  await using trace = await AdminStream.open(at, "trace?s3=true", keys);
  await using log = await AdminStream.open(at, `log?node=${encodeURIComponent(nameOf(2))}`, keys);
  await cluster.put(3, "/bucket/one", "9 one");
  expect(await trace.next(({ path }) => path === "/bucket/one")).toMatchObject({ nodename: nameOf(3) });
  // A node may apply the configuration a moment after the response.
  await waitFor("an audit entry of node 3", async () => {
    await cluster.client(3).get("/bucket/one");
    return collector.received.some(({ entry }) => entry.requestNode === nameOf(3));
  });
  const { sets } = (await admin.call("GET", "sherd/inspect", { query: "bucket=bucket&key=one" })).json;
  expect(sets.map(({ versionCount }: { versionCount: number }) => versionCount).sort()).toEqual([0, 1]);
  const objects = (await admin.call("POST", "speedtest", { query: "size=1000&concurrent=2&duration=200ms" })).json;
  expect(objects.GETStats.servers).toMatchObject(Array(4).fill({ err: "" }));

  await nodes.node(4).kill();
  expect(await stateIs("no-write")).toMatchObject({ nodes: { online: 3, offline: [nameOf(4)] } });
  expect(await log.next(({ event }) => event === "node not connected")).toMatchObject({ node: nameOf(2) });
  await cluster.client(2).get("/bucket/two");
  expect(await trace.next(({ path }) => path === "/bucket/two")).toMatchObject({ nodename: nameOf(2) });
  const sample = (await admin.call("GET", "metrics", { query: "types=2&n=1" })).json;
  expect(sample).toMatchObject({ errors: [expect.stringContaining(nameOf(4))], aggregated: { disk: { n_disks: 6 } } });
  const { nodeResults } = (await admin.call("POST", "speedtest/net", { query: "duration=500ms" })).json;
  expect(nodeResults.map(({ tx, error }: { tx: number; error?: string }) => error ?? tx > 0).sort()).toEqual([
    "the node did not respond",
    true,
    true,
    true,
  ]);

  await nodes.start(4);
  await stateIs("safe");
  await cluster.client(4).get("/bucket/back");
  expect(await trace.next(({ path }) => path === "/bucket/back")).toMatchObject({ nodename: nameOf(4) });
  await collector.find(({ api }) => api.object === "back");
});
