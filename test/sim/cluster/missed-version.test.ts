/** A drive has missed a version and a node is dead. A writer that needs that drive does not wait for the heal queue. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { putBytes, tagKey, tagOf } from "../simulated-store.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };

test("a version that one drive missed can be tagged while another node is dead", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const { pools } = all.store(1);

  all.node(2).kill();
  await all.time.pass(5_000);
  await all.time.finish(putBytes(pools, "key", Buffer.alloc(100_000, "data")));
  await all.time.pass(1_000);

  await all.time.finish(all.node(2).start());
  await all.time.pass(5_000);
  all.node(3).kill();
  await all.time.pass(5_000);

  await all.time.finish(tagKey(pools, "key", "kept=yes"));
  expect(await all.time.finish(tagOf(pools, "key"))).toBe("kept=yes");
});
