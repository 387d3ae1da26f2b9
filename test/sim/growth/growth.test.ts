/** What an idle node sends. `make bench-growth` counts larger clusters, and requests too. */
import { expect, test } from "bun:test";
import { loadCodec } from "../../../src/codec/native.ts";
import { Traffic } from "./traffic.ts";
import { WiredCluster } from "./wired-cluster.ts";

/** For each peer: a ping and a pong every two seconds, and every eight on the data connection. */
const HEARTBEATS_PER_PEER = 1.4;

// Three copies of the change register and four leases are the most that a node reads and votes on, at any size.
test.each([
  [4, 4],
  [16, 42],
])("an idle node of %d sends heartbeats, and at most %d other messages in a second", async (nodes, othersMax) => {
  const cluster = await WiredCluster.start(loadCodec(), nodes);
  const traffic = await Traffic.of(cluster);
  const { heartbeats, others } = await traffic.idle();

  expect(cluster.warnings).toEqual([]);
  expect(traffic.connections).toBe(4 * (nodes - 1));
  expect(heartbeats.most).toBeLessThanOrEqual(HEARTBEATS_PER_PEER * (nodes - 1));
  expect(others.mean).toBeLessThanOrEqual(othersMax);
});
