/** What an idle node sends. `make bench BENCH=macro/growth` counts larger clusters, and requests too. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Traffic } from "./traffic.ts";
import { WiredCluster, type WiredNode } from "./wired-cluster.ts";

// A node votes on four leases at any size, and one in 16 reads the change register.
test.each([
  [4, 4.2, 3],
  [16, 14, 11],
])(
  "an idle node of %d sends at most %d heartbeats and %d other messages a second",
  async (nodes, beatsMax, othersMax) => {
    const cluster = await WiredCluster.start(loadCodec(), nodes);
    const traffic = await Traffic.of(cluster);
    const { heartbeats, others } = await traffic.idle();

    expect(cluster.warnings).toEqual([]);
    expect(traffic.connections).toBe(4 * (nodes - 1));
    expect(heartbeats.mean).toBeLessThanOrEqual(beatsMax);
    expect(others.mean).toBeLessThanOrEqual(othersMax);
  },
);

test("a node whose health is probed notices a frozen peer as soon in a large cluster as in a small one", async () => {
  const { time, nodes } = await WiredCluster.start(loadCodec(), 9);
  const [probed, frozen] = nodes.slice(-2) as [WiredNode, WiredNode];
  await time.pass(4_000);
  await time.finish(probed.client.call({ method: "GET", path: "/minio/health/cluster" }));

  // Just after a ping of the longer interval.
  await time.pass(8_100 - (time.now % 4_000));
  frozen.freeze();
  await time.pass(4_500);
  expect(probed.peerNodes.cluster.node(frozen.name).isConnected).toBe(false);
});
